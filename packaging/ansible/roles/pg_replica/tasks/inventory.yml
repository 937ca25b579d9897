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
      witness: "{{ pg_replica_witness | bool }}"
      settings: "{{ pg_replica_node_settings or {} }}"
      shared: >-
        {{ (pg_replica_settings or {})
           | combine({} if pg_replica_sync_mode is none else {'pg_replica.sync_mode': pg_replica_sync_mode})
           | combine({} if pg_replica_hba is none
                     else {'pg_hba.conf': [pg_replica_hba] | flatten | join(__pg_replica_newline) or none}) }}
  no_log: true

# Otherwise the values of whichever host is the primary would win, and each switchover would change them.
- name: Check that all hosts with data have the same shared settings
  vars:
    __pg_replica_differing: >-
      {{ ansible_play_hosts | map('extract', hostvars, '__pg_replica_node') | rejectattr('witness')
         | map(attribute='shared') | map('dict2items') | flatten(1)
         | reject('in', __pg_replica_node.shared | dict2items) | map(attribute='key')
         | reject('in', __pg_replica_tls_names) | unique | list }}
  ansible.builtin.fail:
    msg: >-
      The inventory gives the hosts different values of {{ __pg_replica_differing | join(', ') }}. pg_replica_settings,
      pg_replica_sync_mode and pg_replica_hba must be the same for all. Move a setting that depends on the host into
      pg_replica_node_settings.
  when: not __pg_replica_node.witness and __pg_replica_differing | length > 0
