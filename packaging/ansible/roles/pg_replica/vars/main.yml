---
# Ansible evaluates these at each use, from what the tasks have registered by then.
__pg_replica_hosts: "{{ groups[pg_replica_group] | default([]) }}"
__pg_replica_service: postgresql@{{ pg_replica_postgresql_version }}-{{ pg_replica_instance }}
__pg_replica_nodes: "{{ __pg_replica_hosts | map('extract', hostvars, '__pg_replica_node') | list }}"
__pg_replica_list: "{{ __pg_replica_nodes | map(attribute='entry') | join(', ') }}"

# The servers as this run found them (tasks/main.yml).
__pg_replica_server: "{{ __pg_replica_probe.query_result[0] }}"
__pg_replica_members: >-
  {{ __pg_replica_hosts | map('extract', hostvars, ['__pg_replica_probe', 'query_result', 0])
     | selectattr('is_member') | map(attribute='host') | list }}
__pg_replica_secret_host: "{{ (__pg_replica_members + [pg_replica_founder]) | first }}"

# The nodes at the last look (tasks/wait.yml).
__pg_replica_state: "{{ __pg_replica_look.query_result[0] }}"
__pg_replica_states: >-
  {{ __pg_replica_hosts | map('extract', hostvars, ['__pg_replica_look', 'query_result', 0]) | list }}
__pg_replica_runs_old_files: "{{ __pg_replica_states | map(attribute='runs_old_files') is any }}"
__pg_replica_needs_restart: >-
  {{ __pg_replica_runs_old_files or __pg_replica_states | map(attribute='has_pending_settings') is any }}
