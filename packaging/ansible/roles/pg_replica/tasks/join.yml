---
- name: Check that a new cluster has a server to start from
  ansible.builtin.assert:
    that: pg_replica_founder in __pg_replica_hosts and not hostvars[pg_replica_founder]['__pg_replica_node'].witness
    fail_msg: There is no cluster yet. Set pg_replica_founder to the host whose data you keep. It cannot be a witness.
    quiet: true
  when: __pg_replica_members | length == 0

# A standby gets the extension from its primary.
- name: Create the extension
  become: true
  become_user: postgres
  community.postgresql.postgresql_query:
    query: CREATE EXTENSION pg_replica
  when: not __pg_replica_server.has_extension and not __pg_replica_server.is_standby

- name: Call found()
  become: true
  become_user: postgres
  community.postgresql.postgresql_query:
    # Its answer has the secret, so no column is selected.
    query: SELECT FROM pg_replica.found(%(nodes)s, node_name => %(name)s)
    named_args:
      nodes: "{{ __pg_replica_list }}"
      name: "{{ __pg_replica_node.name }}"
    autocommit: true
  changed_when: true
  when: not __pg_replica_server.is_member and inventory_hostname == __pg_replica_secret_host

- name: Read the cluster secret
  become: true
  become_user: postgres
  community.postgresql.postgresql_query:
    query: >-
      SELECT pg_read_file(current_setting('pg_replica.secret_file')) AS secret,
      current_setting('pg_replica.replication_user') AS replication_user
  register: __pg_replica_secret
  no_log: true
  when: inventory_hostname == __pg_replica_secret_host

- name: Join
  when: not __pg_replica_server.is_member and inventory_hostname != __pg_replica_secret_host
  vars:
    __pg_replica_login: "{{ hostvars[__pg_replica_secret_host]['__pg_replica_secret'].query_result[0] }}"
    __pg_replica_secret_file: /run/pg_replica-{{ pg_replica_port }}.secret
  block:
    # In a statement, the secret could reach the server log.
    - name: Hand over the secret in a file
      ansible.builtin.copy:
        content: "{{ __pg_replica_login.secret }}"
        dest: "{{ __pg_replica_secret_file }}"
        owner: postgres
        mode: "0600"
      no_log: true
      diff: false

    - name: Call join()
      become: true
      become_user: postgres
      community.postgresql.postgresql_query:
        query: >-
          SELECT pg_replica.join(%(nodes)s, node_name => %(name)s, secret_file => %(file)s,
          replication_user => %(user)s, witness => %(witness)s, discard => %(discard)s)
        named_args:
          nodes: "{{ __pg_replica_list }}"
          name: "{{ __pg_replica_node.name }}"
          file: "{{ __pg_replica_secret_file }}"
          user: "{{ __pg_replica_login.replication_user }}"
          witness: "{{ __pg_replica_node.witness }}"
          # From the command line it is a string, and "db1" is in "db10".
          discard: "{{ inventory_hostname in [pg_replica_discard] | flatten | join(',') | split(',') }}"
        autocommit: true
      register: __pg_replica_join
      changed_when: __pg_replica_join.query_result is defined
      failed_when: false

    - name: Remove the file with the secret
      ansible.builtin.file:
        path: "{{ __pg_replica_secret_file }}"
        state: absent

    - name: Stop if join() has refused
      ansible.builtin.fail:
        msg: >-
          {{ __pg_replica_join.msg | regex_replace('^Cannot execute SQL .*?}: |, query list: .*', '')
             | replace('call join() with discard => true', 'add -e pg_replica_discard=' ~ inventory_hostname) }}
      when: __pg_replica_join.query_result is not defined

    - name: Restart the joining servers
      ansible.builtin.systemd:
        name: "{{ __pg_replica_service }}"
        state: restarted

# It comes last, because it accepts no writes from its restart until all others have restarted.
- name: Restart the founder
  ansible.builtin.systemd:
    name: "{{ __pg_replica_service }}"
    state: restarted
  when: not __pg_replica_server.is_member and inventory_hostname == __pg_replica_secret_host
