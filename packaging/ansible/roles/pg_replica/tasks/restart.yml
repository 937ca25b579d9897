---
- name: Report a restart that is left for later
  ansible.builtin.debug:
    msg: A package or setting waits for a rolling restart.
  changed_when: pg_replica_restart | bool
  when:
    - ansible_check_mode or not pg_replica_restart | bool
    - __pg_replica_state.state == 'primary' and __pg_replica_needs_restart

- name: Restart the nodes one by one
  when: pg_replica_restart | bool and not ansible_check_mode and __pg_replica_needs_restart
  block:
    - name: Call restart()
      community.postgresql.postgresql_query:
        query: SELECT pg_replica.restart(all_servers => %(all)s)
        named_args:
          all: "{{ __pg_replica_runs_old_files }}"
        autocommit: true
      changed_when: true
      when: __pg_replica_state.state == 'primary'

    # restart() returns at the switchover, before the former primary has restarted.
    - name: Wait for the last restart
      community.postgresql.postgresql_query:
        query: "{{ lookup('ansible.builtin.file', 'state.sql') }}"
        named_args:
          nodes: "{{ __pg_replica_nodes | map(attribute='name') | join(',') }}"
      register: __pg_replica_last
      until:
        - __pg_replica_last.query_result[0].is_ready | default(false)
        - not __pg_replica_last.query_result[0].has_pending_settings
        - not __pg_replica_last.query_result[0].runs_old_files
      retries: "{{ pg_replica_timeout | int // 2 + 1 }}"
      delay: 2
      when: __pg_replica_state.state == 'primary'

- name: Find the new primary
  ansible.builtin.include_tasks: wait.yml
  when: pg_replica_restart | bool and not ansible_check_mode and __pg_replica_needs_restart

- name: Update the extension
  community.postgresql.postgresql_query:
    query: ALTER EXTENSION pg_replica UPDATE
  when:
    - __pg_replica_state.state == 'primary' and __pg_replica_state.has_old_extension
    - not __pg_replica_runs_old_files and not ansible_check_mode
