---
# meta/argument_specs.yml describes these.
pg_replica_group: pg_replica
pg_replica_founder: ""
pg_replica_discard: []
pg_replica_deb: ""
pg_replica_packages: []
pg_replica_sync_mode: null
pg_replica_settings: {}
pg_replica_hba: null
pg_replica_encrypt: null
pg_replica_restart: true
pg_replica_timeout: 600

pg_replica_node_name: "{{ inventory_hostname_short }}"
pg_replica_address: "{{ ansible_host | default(inventory_hostname) }}"
pg_replica_instance: main
pg_replica_port: 5432
pg_replica_witness: false
pg_replica_node_settings: {}
