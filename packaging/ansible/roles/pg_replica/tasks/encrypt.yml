---
# Finds what pg_replica_encrypt has to add to this server's own TLS. tasks/tls.yml then writes the settings.
- name: Prepare the encryption between the nodes
  become: true
  become_user: postgres
  block:
    - name: Look for a certificate and options that the server has already
      community.postgresql.postgresql_query:
        # Debian's "snakeoil" key does not count: all hosts that come from one machine image may have the same.
        query: >-
          SELECT current_setting('ssl')::boolean AND current_setting('ssl_cert_file') !~ 'snakeoil'
          AND current_setting('ssl_cert_file') <> %(made)s AS has_certificate,
          coalesce((SELECT setting FROM pg_file_settings WHERE lower(name) = 'pg_replica.conninfo_options'
          ORDER BY seqno DESC LIMIT 1), '') AS options
        named_args:
          made: "{{ __pg_replica_self_signed.ssl_cert_file }}"
      register: __pg_replica_encryption
      no_log: true

    - name: Make a self-signed certificate
      ansible.builtin.command:
        cmd: >-
          openssl req -x509 -newkey rsa:3072 -nodes -days 3650 -subj /CN=pg_replica
          -keyout {{ __pg_replica_self_signed.ssl_key_file }} -out {{ __pg_replica_self_signed.ssl_cert_file }}
        creates: "{{ __pg_replica_self_signed.ssl_cert_file }}"
      when: __pg_replica_needs_certificate
