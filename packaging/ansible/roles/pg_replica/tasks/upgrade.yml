---
- name: Check that the cluster can restart its nodes
  community.postgresql.postgresql_query:
    query: SELECT pg_replica.restart(dry_run => true, all_servers => true)
    autocommit: true
  when: __pg_replica_state.state == 'primary'

- name: Upgrade one host at a time, the primary last
  vars:
    __pg_replica_primary: >-
      {{ __pg_replica_managed | zip(__pg_replica_states) | selectattr('1.state', 'eq', 'primary') | map('first')
         | list }}
  ansible.builtin.include_tasks: upgrade_host.yml
  loop: >-
    {{ __pg_replica_outdated | reject('in', __pg_replica_primary) | list
       + __pg_replica_outdated | select('in', __pg_replica_primary) | list }}
  loop_control:
    loop_var: __pg_replica_turn

- name: Apply the settings that needed the new packages
  ansible.builtin.import_tasks: settings.yml
