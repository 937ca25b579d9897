---
# A part of the hosts cannot tell whether the cluster exists, and might create a second one.
- name: Check that the play has all hosts of the cluster
  ansible.builtin.assert:
    that:
      - ansible_play_hosts_all | sort == __pg_replica_hosts | sort
      - ansible_play_batch | sort == ansible_play_hosts | sort
    fail_msg: >-
      Run this role on exactly the hosts of the group {{ pg_replica_group }}, without --limit or serial. That includes
      a host that is down.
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
      address: "{{ pg_replica_address }}:{{ pg_replica_port }}"
      witness: "{{ pg_replica_witness | string | trim | lower in __pg_replica_true }}"
      settings: "{{ pg_replica_node_settings or {} }}"
      shared: >-
        {{ (pg_replica_settings or {})
           | combine({} if pg_replica_sync_mode is none else {'pg_replica.sync_mode': pg_replica_sync_mode})
           | combine({} if pg_replica_hba is none
                     else {'pg_hba.conf': [pg_replica_hba] | flatten | join(__pg_replica_newline) or none}) }}
  no_log: true

# A value can depend on the host, as one that is computed from its memory does. A host that is down counts too,
# unless an earlier task has found it unreachable.
- name: Collect the shared settings of all hosts with data
  ansible.builtin.set_fact:
    __pg_replica_shared_by_host: >-
      {{ ansible_play_hosts | map('extract', hostvars, '__pg_replica_node') | rejectattr('witness')
         | map(attribute='shared') | list }}
  no_log: true
