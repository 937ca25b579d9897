# docs/kubernetes.md is the manual of this chart.
# An empty key has its default. Only resources, security contexts, labels and networkPolicy's lists are then left empty.

# The image of docs/containers.md, from the same release of pg_replica as this chart. No public registry has it.
image:
  repository: pg_replica
  # In quotes: YAML reads 17.0 as 17. Give each image a tag of its own, or hosts keep the one that they have.
  tag: "17"
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the StatefulSet, and the beginning of all other names. By default RELEASE-pg-replica.
fullnameOverride: ""

# 3 or 5.
replicas: 3
# With 3 replicas: the last pod votes and holds no data. It cannot be changed after the installation.
witness: false

# pg_replica.sync_mode: auto, quorum, quorum_available, or off, with which a failover can lose commits. By default the
# chart sets none, and replication is synchronous. See docs/durability.md.
syncMode: ""
# Settings of PostgreSQL and pg_replica, such as {shared_buffers: 1GB}. A change replaces the pods one at a time.
settings: {}
# Lines of pg_hba.conf for clients. Without any, every role may connect to every database with its password.
pgHba: []

# A Secret of yours with the keys "password" (of the superuser postgres) and "secret" (of the nodes, 16 bytes at least).
# By default the chart generates one. With "helm template", and so with Argo CD, name one here and one below.
existingSecret: ""

# A role, and a database that it owns. They are created at the first start only.
application:
  enabled: true
  user: app
  database: app
  # A Secret of yours with the key "password". By default the chart generates FULLNAME-app, which also has the URI.
  existingSecret: ""

# Files for /docker-entrypoint-initdb.d, such as {10-schema.sql: "CREATE TABLE ..."}. They run at the first start only,
# as the superuser, in the application's database.
initScripts: {}

# The nodes encrypt all traffic between them. Without existingSecret, each makes a certificate for itself.
tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate is for *.FULLNAME-nodes.NAMESPACE.svc, and for the names
  # that clients use. The servers load a renewed one by themselves.
  existingSecret: ""
  # With that Secret: connections without TLS are refused, and the nodes verify each other's certificate.
  # To add the Secret to a running cluster, upgrade with false first.
  required: true

# WAL archiving and scheduled backups, into the stanza NAMESPACE_FULLNAME. The image needs pgBackRest.
# See docs/kubernetes-backup.md.
backup:
  enabled: false
  # Options of pgBackRest, such as {repo1-type: s3, repo1-retention-full: 2}. A restore uses them, too.
  # A failing archive fills the volume and stops writes. With {archive-push-queue-max: 4GiB} its WAL is dropped instead.
  options: {}
  # A Secret that is mounted at /etc/pgbackrest/conf.d. Its files *.conf have the options that are secret.
  existingSecret: ""
  schedule:
    # Differential and full backups, in s, m, h or d. The periods count from a Sunday, at this time in UTC.
    every: 1d
    fullEvery: 7d
    at: "02:00"
    # A new primary takes a differential backup after this time, because a failover can leave a gap in the archive.
    afterFailover: 5m
  # For the container that takes the backups.
  resources:
    requests: {cpu: 20m, memory: 64Mi}

# A new release begins with a backup from the repository of backup.options.
restore:
  # The source, as NAMESPACE_FULLNAME.
  stanza: ""
  # With a time zone: "2026-01-31 12:00:00+00". By default the end of the archive.
  time: null
  # More options of "pgbackrest restore", such as {target-timeline: 3}.
  options: {}
  # Restored data archives only into an empty stanza. This lets a release with the namespace and name of its source go
  # on in that stanza. The source must be gone for good.
  replacesSource: false

storage:
  size: 10Gi
  # By default the default storage class.
  className: ""

resources:
  requests: {cpu: 250m, memory: 512Mi}
# For the container that labels the pod with its role.
labelResources:
  requests: {cpu: 20m, memory: 16Mi}

# How long a pod may take to stop before it is killed. The primary needs the time for a switchover and a checkpoint.
terminationGracePeriodSeconds: 60

# "required": a pod stays Pending rather than make the spread uneven. "preferred": it starts anyway.
spread:
  machines: required
  # With "required" only machines with the label topology.kubernetes.io/zone are used.
  zones: preferred

# The services FULLNAME-write and FULLNAME-read.
service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []
  loadBalancerClass: null
  # Local keeps the addresses of clients from outside, for the NetworkPolicy and pgHba.
  externalTrafficPolicy: ""
  # The same keys and nodePort, for one of the two services: {type: LoadBalancer}.
  write: {}
  read: {}

serviceAccount:
  # Such as the cloud identity for backups.
  annotations: {}

# For all objects and the pods, but not for the volume claims.
commonLabels: {}

# Only the cluster's own pods reach the Raft port. The lists are "from" entries of a NetworkPolicy.
networkPolicy:
  enabled: true
  # Who reaches PostgreSQL: the pods of this namespace.
  clients:
    - podSelector: {}
  # Who reaches the health port with the metrics: the pods of all namespaces.
  monitoring:
    - namespaceSelector: {}
  # More ingress rules, as for the port of a sidecar.
  extraIngress: []

# The first two need the Prometheus Operator. "labels" are what your Prometheus selects them by.
podMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# A ConfigMap with the dashboard, for Grafana's sidecar. One release is enough for all clusters.
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}

# On OpenShift the three numbers are left out, since it assigns them itself.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# These go into the pod as they are.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
extraVolumes: []
extraInitContainers: []
# Sidecars. A port with the name "metrics" is open to networkPolicy.monitoring, and the PodMonitor scrapes it.
extraContainers: []
# These go into the containers "postgres" and "backup" as they are.
extraEnv: []
extraVolumeMounts: []
