---
# Ansible evaluates these at each use, from what the tasks have registered by then.
__pg_replica_hosts: "{{ groups[pg_replica_group] | default([]) }}"
__pg_replica_service: postgresql@{{ pg_replica_postgresql_version }}-{{ pg_replica_instance }}
__pg_replica_nodes: "{{ __pg_replica_managed | map('extract', hostvars, '__pg_replica_node') | list }}"
__pg_replica_data_nodes: "{{ __pg_replica_nodes | rejectattr('witness') | list }}"
__pg_replica_list: "{{ __pg_replica_nodes | map(attribute='entry') | join(', ') }}"
__pg_replica_newline: "\n"
# What the validation of the role's variables takes for true. The filter "bool" takes fewer.
__pg_replica_true: ["true", "t", "yes", "y", "on", "1", "1.0"]
__pg_replica_restarts: "{{ pg_replica_restart | string | trim | lower in __pg_replica_true }}"

# The settings that each server gets by itself (tasks/tls.yml).
__pg_replica_tls_names: [ssl_cert_file, ssl_key_file, pg_replica.conninfo_options, pg_replica.raft_tls]
# A witness has no clients, so it may lack the certificate unless the nodes verify each other.
__pg_replica_shares_tls: >-
  {{ not __pg_replica_node.witness
     or 'pg_replica.conninfo_options' in __pg_replica_node.shared | combine(__pg_replica_node.settings) }}
__pg_replica_tls_settings: >-
  {{ __pg_replica_node.shared | dict2items
     | selectattr('key', 'in', __pg_replica_tls_names if __pg_replica_shares_tls else ['pg_replica.raft_tls']) | list
     + __pg_replica_node.settings | dict2items | selectattr('key', 'in', __pg_replica_tls_names) | list }}

# The packages (tasks/install.yml). apt prints "Inst NAME [OLD VERSION]" for one that it would replace.
__pg_replica_postgresql: postgresql-{{ pg_replica_postgresql_version }}
__pg_replica_packages: >-
  {{ [__pg_replica_postgresql ~ ('' if pg_replica_deb else '-pg-replica')]
     | reject('in', pg_replica_packages | map('split', '=') | map('first') | list) | list + pg_replica_packages }}
__pg_replica_deb: /var/cache/{{ __pg_replica_postgresql }}-pg-replica.deb
__pg_replica_replaced: "{{ __pg_replica_plan.stdout | default('') | regex_findall('(?m)^Inst ([^ ]+) [^(]') }}"
__pg_replica_is_outdated: "{{ __pg_replica_postgresql in __pg_replica_replaced }}"

# The servers as this run found them, and what it does with them (tasks/main.yml).
__pg_replica_server: "{{ __pg_replica_probe.query_result[0] }}"
__pg_replica_may_join: "{{ not ansible_check_mode and __pg_replica_absent | length == 0 }}"
__pg_replica_may_restart: "{{ __pg_replica_may_join and __pg_replica_restarts }}"
__pg_replica_joins: "{{ __pg_replica_may_join and __pg_replica_members | length < __pg_replica_hosts | length }}"
__pg_replica_upgrades: "{{ __pg_replica_may_restart and __pg_replica_outdated | length > 0 }}"
__pg_replica_managed: "{{ __pg_replica_hosts if __pg_replica_may_join else __pg_replica_members }}"
__pg_replica_secret_host: "{{ (__pg_replica_members + [pg_replica_founder]) | first }}"

# The settings that differ from the inventory (tasks/settings.yml). Without rows, newer releases of the module return {}.
__pg_replica_differences: "{{ __pg_replica_comparison.query_result | default([], true) }}"
__pg_replica_changes: "{{ __pg_replica_differences | selectattr('statements') | list }}"

# The nodes at the last look (tasks/wait.yml).
__pg_replica_state: "{{ __pg_replica_look.query_result[0] }}"
__pg_replica_states: >-
  {{ __pg_replica_managed | map('extract', hostvars, ['__pg_replica_look', 'query_result', 0]) | list }}
__pg_replica_runs_old_files: "{{ __pg_replica_states | map(attribute='runs_old_files') is any }}"
__pg_replica_needs_restart: >-
  {{ __pg_replica_runs_old_files or __pg_replica_states | map(attribute='has_pending_settings') is any }}
