---
- name: Manage the cluster
  # No server may restart after another one has refused to join.
  any_errors_fatal: true
  become: true
  environment:
    PGOPTIONS: -c statement_timeout=0
    PGCLIENTENCODING: UTF8
  module_defaults:
    community.postgresql.postgresql_query:
      login_db: postgres
      login_port: "{{ pg_replica_port }}"
      login_unix_socket: /var/run/postgresql
  block:
    # A part of the hosts cannot tell whether the cluster exists, and might create a second one.
    - name: Check that the play has all hosts of the cluster
      ansible.builtin.assert:
        that: ansible_play_batch | sort == __pg_replica_hosts | sort
        fail_msg: Run this role on exactly the hosts of the group {{ pg_replica_group }}, without --limit or serial.
        quiet: true

    - name: Describe this node to the other hosts
      vars:
        __pg_replica_name: "{{ pg_replica_node_name | lower | replace('-', '_') }}"
      ansible.builtin.set_fact:
        __pg_replica_node:
          name: "{{ __pg_replica_name }}"
          entry: >-
            {{ ('%s=[%s]:%s' if ':' in pg_replica_address else '%s=%s:%s')
               | format(__pg_replica_name, pg_replica_address, pg_replica_port) }}
          witness: "{{ pg_replica_witness | bool }}"
          settings: "{{ pg_replica_node_settings or {} }}"
      no_log: true

    - name: Install
      ansible.builtin.import_tasks: install.yml

    - name: Ask whether the server belongs to a cluster
      become: true
      become_user: postgres
      community.postgresql.postgresql_query:
        query: "{{ lookup('ansible.builtin.file', 'server.sql') }}"
        named_args:
          host: "{{ inventory_hostname }}"
      register: __pg_replica_probe
      until: __pg_replica_probe is succeeded
      retries: 15
      delay: 2
      changed_when: ansible_check_mode and __pg_replica_probe is succeeded and not __pg_replica_server.is_member

    - name: Take in new servers
      ansible.builtin.include_tasks: join.yml
      when: __pg_replica_members != __pg_replica_hosts and not ansible_check_mode

    - name: Configure the running cluster
      become: true
      become_user: postgres
      when: not ansible_check_mode or __pg_replica_members == __pg_replica_hosts
      block:
        - name: Find the primary
          ansible.builtin.import_tasks: wait.yml

        - name: Apply settings and rules
          ansible.builtin.import_tasks: settings.yml

        - name: Compare the nodes' rules
          ansible.builtin.import_tasks: rules.yml
          when: not ansible_check_mode

        - name: Roll out what needs a restart
          ansible.builtin.import_tasks: restart.yml

        - name: Show what check() reports
          ansible.builtin.debug:
            msg: "{{ __pg_replica_state.problems }}"
          when: __pg_replica_state.problems | length > 0
