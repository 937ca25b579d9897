---
- name: Read the inventory
  ansible.builtin.import_tasks: inventory.yml
  any_errors_fatal: true

# This is the first contact. A host that is down leaves the play here, and the others go on.
- name: Install what Ansible needs
  become: true
  ansible.builtin.apt:
    # Without pipelining, Ansible needs acl to run a module as postgres.
    name: [acl, python3-psycopg2]
    cache_valid_time: 3600
    policy_rc_d: 101
  register: __pg_replica_tools
  # A fresh host may lack python3-apt and the package lists, and --check fetches neither.
  ignore_errors: "{{ ansible_check_mode }}"

- name: Manage the cluster
  # No server may restart after another one has refused to join, or has not come back.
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
    - name: Install
      ansible.builtin.import_tasks: install.yml

    - name: Ask whether the server belongs to a cluster
      become: true
      become_user: postgres
      community.postgresql.postgresql_query:
        query: "{{ lookup('ansible.builtin.file', 'server.sql') }}"
        named_args:
          host: "{{ inventory_hostname }}"
          is_outdated: "{{ __pg_replica_is_outdated }}"
      register: __pg_replica_probe
      until: __pg_replica_probe is succeeded
      retries: 15
      delay: 2
      ignore_errors: true
      when:
        - not ansible_check_mode or __pg_replica_tools is succeeded and __pg_replica_tools is not changed
        - not ansible_check_mode or __pg_replica_start is succeeded and __pg_replica_start is not changed

    - name: Sort the hosts by their answers
      vars:
        __pg_replica_answers: >-
          {{ ansible_play_hosts | map('extract', hostvars, '__pg_replica_probe') | selectattr('query_result', 'defined')
             | map(attribute='query_result.0') | list }}
      ansible.builtin.set_fact:
        __pg_replica_absent: >-
          {{ __pg_replica_hosts | reject('in', __pg_replica_answers | map(attribute='host') | list) | list }}
        __pg_replica_members: "{{ __pg_replica_answers | selectattr('is_member') | map(attribute='host') | list }}"
        __pg_replica_outdated: >-
          {{ __pg_replica_answers | selectattr('is_member') | selectattr('is_outdated') | map(attribute='host')
             | list }}

    - name: Announce a new server
      ansible.builtin.debug:
        msg: A run installs and starts what is missing here. Unless the server is a member, it then restarts and joins.
      changed_when: true
      when: ansible_check_mode and inventory_hostname not in __pg_replica_members

    - name: Stop if no member of a cluster answers
      ansible.builtin.fail:
        msg: A new cluster needs all hosts, and there is no answer from {{ __pg_replica_absent | join(', ') }}.
      when: not ansible_check_mode and __pg_replica_managed | length == 0

    - name: Upgrade PostgreSQL on a server that is yet to join
      ansible.builtin.include_tasks: replace_server.yml
      when: __pg_replica_may_join and not __pg_replica_server.is_member and __pg_replica_server.is_outdated

    - name: Warn of a wish for clear text
      ansible.builtin.debug:
        msg: "WARNING: pg_replica_encrypt: false has no effect. The nodes encrypt their traffic. Remove the variable."
      when:
        - inventory_hostname == ansible_play_hosts | first
        - pg_replica_encrypt is not none and pg_replica_encrypt | string | trim | lower not in __pg_replica_true

    - name: Set up TLS
      ansible.builtin.import_tasks: tls.yml
      when: inventory_hostname in __pg_replica_managed and __pg_replica_tls_settings | length > 0

    - name: Take in new servers
      ansible.builtin.include_tasks: join.yml
      when: __pg_replica_joins

    - name: Configure the running cluster
      become: true
      become_user: postgres
      when: inventory_hostname in __pg_replica_managed
      block:
        # A standby that does not stream must not delay the revocation of a rule.
        - name: Find the primary
          ansible.builtin.import_tasks: wait.yml
          vars:
            __pg_replica_awaited: "{{ 'is_ready' if __pg_replica_joins else 'has_primary' }}"

        - name: Stop if the primary is out of reach
          ansible.builtin.fail:
            msg: >-
              None of the hosts that answer is the primary, so settings and rules are unchanged. Call pg_replica.set()
              on the primary, or pg_replica.failover() here and run this again.
          when: "'primary' not in __pg_replica_states | map(attribute='state')"

        # Settings come before an upgrade, whose restarts then serve both.
        - name: Apply settings and rules
          ansible.builtin.import_tasks: settings.yml
          vars:
            __pg_replica_tries_again: "{{ __pg_replica_upgrades }}"

        - name: Compare the nodes' rules
          ansible.builtin.import_tasks: rules.yml
          when: not ansible_check_mode

        - name: Upgrade PostgreSQL
          ansible.builtin.include_tasks: upgrade.yml
          when: __pg_replica_upgrades

        - name: Roll out what needs a restart
          ansible.builtin.import_tasks: restart.yml

        - name: Report what differs from the inventory
          vars:
            __pg_replica_left: "{{ lookup('ansible.builtin.template', 'left.txt.j2') | default('', true) | trim }}"
          ansible.builtin.debug:
            msg: "{{ __pg_replica_left.splitlines() }}"
          when: __pg_replica_state.state == 'primary' and __pg_replica_left | length > 0

        - name: Show what check() reports
          ansible.builtin.debug:
            msg: "{{ __pg_replica_state.problems }}"
          when: __pg_replica_state.problems | length > 0

    - name: Fail where PostgreSQL does not answer
      ansible.builtin.fail:
        msg: "{{ __pg_replica_start.msg | default(__pg_replica_probe.msg) }}"
      when: __pg_replica_probe is failed
