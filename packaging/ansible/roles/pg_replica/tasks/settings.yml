---
# Values and rules can hold passwords, so the output has only names, and the server's reason for a refusal.
- name: Apply settings on the primary and on witnesses
  when: __pg_replica_state.state == 'primary' or __pg_replica_state.is_witness
  block:
    - name: Compare the settings with the inventory
      community.postgresql.postgresql_query:
        query: "{{ lookup('ansible.builtin.template', 'changes.sql.j2') }}"
        named_args:
          scopes: "{{ ([{'name': '', 'settings': __pg_replica_node.shared}] + __pg_replica_nodes) | to_json }}"
          shared_by_host: "{{ __pg_replica_shared_by_host | to_json }}"
          tls_names: "{{ __pg_replica_tls_names | join(',') }}"
      register: __pg_replica_comparison
      no_log: true

    - name: List the settings that change
      ansible.builtin.debug:
        msg: "{{ __pg_replica_changes | map(attribute='name') | list }}"
      changed_when: ansible_check_mode
      when: __pg_replica_changes | length > 0

    - name: Change the settings
      community.postgresql.postgresql_query:
        query: "{{ item.statements }}"
        autocommit: true
      # With quorum, a commit would wait until the only standby is back.
      environment:
        PGOPTIONS: >-
          -c statement_timeout=0
          {{ '-c pg_replica.allow_weaker_commit=on -c synchronous_commit=local'
             if __pg_replica_absent and __pg_replica_data_nodes | length == 1 else '' }}
      loop: "{{ __pg_replica_changes }}"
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
      when: __pg_replica_refusals | length > 0 and not __pg_replica_tries_again | default(false)

- name: Look at the nodes with their new settings
  ansible.builtin.include_tasks: wait.yml
  when: >-
    __pg_replica_managed | map('extract', hostvars, '__pg_replica_set') | select('changed') | list | length > 0
    or __pg_replica_states | map(attribute='is_ready') is not all

- name: Stop if a standby has refused a setting
  ansible.builtin.fail:
    msg: This node has refused {{ __pg_replica_state.refused_settings | join(', ') }}. Its check() says why.
  when: __pg_replica_state.refused_settings | length > 0 and not __pg_replica_tries_again | default(false)
