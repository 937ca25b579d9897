---
argument_specs:
  main:
    short_description: Create, extend and configure a pg_replica cluster
    options:
      pg_replica_postgresql_version:
        description: The major version of PostgreSQL.
        type: int
        required: true
      pg_replica_group:
        description: The inventory group that has all hosts of this cluster.
        type: str
      pg_replica_founder:
        description: The host whose data a new cluster starts from. Ignored once the cluster exists.
        type: str
      pg_replica_discard:
        description: Joining hosts whose tables, databases and roles may be deleted.
        type: list
        elements: str
      pg_replica_deb:
        description: The package file on the control node. Without it, the package comes from an apt repository.
        type: str
      pg_replica_packages:
        description: More packages, or versions of packages, as apt takes them.
        type: list
        elements: str
      pg_replica_sync_mode:
        description: >-
          The value of pg_replica.sync_mode. By default the role sets none, and replication is synchronous. YAML reads
          a bare "off" as false, which works too.
        type: raw
      pg_replica_settings:
        description: Shared settings, applied in this order. The value null removes one.
        type: dict
      pg_replica_hba:
        description: All shared rules of pg_hba.conf. An empty list revokes them, and null leaves them.
        type: list
        elements: str
      pg_replica_encrypt:
        description: Has no effect, because the nodes encrypt their traffic. A false value gets a warning.
        type: raw
      pg_replica_restart:
        description: Whether to do a rolling restart when a package or setting needs one, and to upgrade PostgreSQL.
        type: bool
      pg_replica_timeout:
        description: For how many seconds to wait, at least, until all nodes are ready. This includes clones.
        type: int
      pg_replica_node_name:
        description: The name of this host's node.
        type: str
      pg_replica_address:
        description: The host name or address at which the other nodes reach this host.
        type: str
      pg_replica_instance:
        description: The name of the PostgreSQL instance, as pg_lsclusters shows it.
        type: str
      pg_replica_port:
        description: The port that this instance has.
        type: int
      pg_replica_witness:
        description: Whether this host joins as a witness.
        type: bool
      pg_replica_node_settings:
        description: Settings for this node only.
        type: dict
