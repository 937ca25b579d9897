---
- name: Announce the restart that a run would need
  vars:
    __pg_replica_causes: >-
      {{ __pg_replica_changes | selectattr('needs_restart') | map(attribute='name') | list
         + __pg_replica_tls_look.query_result[0].changes | default([]) | select('search', 'conninfo_options') | list
         + __pg_replica_replaced | select('search', __pg_replica_postgresql) | list
         + (['the package file'] if __pg_replica_copy is changed or __pg_replica_dpkg is changed else [])
         + (['packages that apt does not know yet'] if __pg_replica_plan is failed else []) }}
  ansible.builtin.debug:
    msg: "Expect a rolling restart, with a switchover, for: {{ __pg_replica_causes | join(', ') }}"
  when: ansible_check_mode and __pg_replica_causes | length > 0

- name: Report a restart that is left for later
  ansible.builtin.debug:
    msg: >-
      {{ 'The upgrade of the packages on ' ~ __pg_replica_outdated | join(', ') if __pg_replica_outdated
         else 'A package or setting' }} waits for a rolling restart.
  changed_when: ansible_check_mode and __pg_replica_restarts
  when:
    - not __pg_replica_may_restart and __pg_replica_state.state == 'primary'
    - __pg_replica_needs_restart or __pg_replica_outdated | length > 0

- name: Restart the nodes one by one
  when: __pg_replica_may_restart and __pg_replica_needs_restart
  block:
    - name: Refuse a rolling restart from a release that needs all nodes stopped (upgrades.md)
      community.postgresql.postgresql_query:
        query: SELECT node, version FROM pg_replica.members() WHERE version ~ '^1[.]'
      register: __pg_replica_too_old
      failed_when: __pg_replica_too_old is failed or __pg_replica_too_old.rowcount > 0
      when: __pg_replica_state.state == 'primary'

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
  when: __pg_replica_may_restart and __pg_replica_needs_restart

- name: Update the extension
  community.postgresql.postgresql_query:
    query: ALTER EXTENSION pg_replica UPDATE
  when:
    - __pg_replica_state.state == 'primary' and __pg_replica_state.has_old_extension
    - not __pg_replica_runs_old_files and not ansible_check_mode and __pg_replica_absent | length == 0
