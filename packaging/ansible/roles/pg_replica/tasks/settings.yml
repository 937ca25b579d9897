---
# Values and rules can hold passwords, so the output has only names, and the server's reason for a refusal.
- name: Apply settings on the primary and on witnesses
  when: __pg_replica_state.state in ['primary', 'witness']
  block:
    - name: Compare the settings with the inventory
      vars:
        __pg_replica_rules: "{{ {'pg_hba.conf': [pg_replica_hba] | flatten | join('\n') or none} }}"
        __pg_replica_shared: >-
          {{ (pg_replica_settings or {})
             | combine({} if pg_replica_sync_mode is none else {'pg_replica.sync_mode': pg_replica_sync_mode})
             | combine({} if pg_replica_hba is none else __pg_replica_rules) }}
      community.postgresql.postgresql_query:
        query: "{{ lookup('ansible.builtin.template', 'changes.sql.j2') }}"
        named_args:
          scopes: "{{ ([{'name': '', 'settings': __pg_replica_shared}] + __pg_replica_nodes) | to_json }}"
      register: __pg_replica_changes
      no_log: true

    - name: List the settings that change
      ansible.builtin.debug:
        msg: "{{ __pg_replica_changes.query_result | map(attribute='name') | list }}"
      changed_when: ansible_check_mode
      when: __pg_replica_changes.rowcount > 0

    - name: Change the settings
      community.postgresql.postgresql_query:
        query: "{{ item.statements }}"
        autocommit: true
      # Without rows, newer releases of the module return {}.
      loop: "{{ __pg_replica_changes.query_result | default([], true) }}"
      register: __pg_replica_set
      failed_when: false
      no_log: true
      when: not ansible_check_mode

    - name: Warn of changes that lack their full effect
      vars:
        __pg_replica_warnings: >-
          {{ __pg_replica_set.results | default([]) | map(attribute='query_result', default=[]) | flatten
             | selectattr('warning', 'defined') | map(attribute='warning') | list }}
      ansible.builtin.debug:
        msg: "{{ __pg_replica_warnings }}"
      when: __pg_replica_warnings | length > 0

    - name: Stop if a setting was refused
      vars:
        __pg_replica_refusals: "{{ __pg_replica_set.results | default([]) | selectattr('msg', 'defined') | list }}"
      ansible.builtin.fail:
        # The module quotes the statement before and after the server's message.
        msg: >-
          {% for refusal in __pg_replica_refusals %}{{ refusal.item.name }}:
          {{ refusal.msg | split(refusal.item.statements[0] ~ "' None: ") | last | split(', query list: ') | first }}
          {% endfor %}
      when: __pg_replica_refusals | length > 0

- name: Look at the nodes with their new settings
  ansible.builtin.include_tasks: wait.yml
  when: __pg_replica_hosts | map('extract', hostvars, '__pg_replica_set') | select('changed') | list | length > 0

- name: Stop if a standby has refused a setting
  ansible.builtin.fail:
    msg: This node has refused {{ __pg_replica_state.refused_settings | join(', ') }}. Its check() says why.
  when: __pg_replica_state.refused_settings | length > 0
