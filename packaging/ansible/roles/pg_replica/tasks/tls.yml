---
# set() cannot do this: it tests certificate and key one at a time, and does not share pg_replica.conninfo_options.
- name: Give this server its own settings for TLS
  become: true
  become_user: postgres
  vars:
    __pg_replica_tls: "{{ __pg_replica_tls_look.query_result[0] }}"
  block:
    - name: Compare TLS with the inventory
      community.postgresql.postgresql_query:
        query: "{{ lookup('ansible.builtin.file', 'tls.sql') }}"
        named_args:
          settings: "{{ __pg_replica_tls_settings | to_json }}"
          address: "{{ pg_replica_address }}"
          all_answer: "{{ __pg_replica_absent | length == 0 }}"
      register: __pg_replica_tls_look
      no_log: true

    - name: List what changes in TLS
      ansible.builtin.debug:
        msg: "{{ __pg_replica_tls.changes }}"
      changed_when: ansible_check_mode
      when: __pg_replica_tls.changes | length > 0

    - name: Check the certificate and its key
      ansible.builtin.command:
        argv: "{{ ['sh', '-s'] + __pg_replica_tls.to_check }}"
        stdin: "{{ lookup('ansible.builtin.file', 'check-certificate') }}"
      changed_when: false
      when: not ansible_check_mode and __pg_replica_tls.changes | length > 0 and __pg_replica_tls.has_certificate

    - name: Write the settings for TLS
      community.postgresql.postgresql_query:
        query: "{{ __pg_replica_tls.statements }}"
        autocommit: true
      no_log: true
      when: not ansible_check_mode and __pg_replica_tls.statements | length > 0

    - name: Admit the replication user only with TLS
      ansible.builtin.replace:
        path: "{{ __pg_replica_tls.hba_file }}"
        regexp: ^host(?=[ \t]+\S+[ \t]+"?{{ __pg_replica_tls.replication_user | regex_escape }}"?[ \t](?!.*reject))
        replace: hostssl
      register: __pg_replica_hostssl
      diff: false
      when: __pg_replica_tls.is_required and __pg_replica_server.is_member

    - name: Load the certificate
      community.postgresql.postgresql_query:
        query: SELECT pg_reload_conf()
      changed_when: true
      when: not ansible_check_mode and (__pg_replica_tls.changes | length > 0 or __pg_replica_hostssl is changed)
