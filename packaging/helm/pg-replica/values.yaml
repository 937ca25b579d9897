# docs/kubernetes.md is the manual of this chart.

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

# pg_replica.sync_mode: "off" (asynchronous replication), quorum or quorum_available. See docs/durability.md.
syncMode: "off"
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

tls:
  # A Secret with tls.crt, tls.key and ca.crt. The certificate is for *.FULLNAME-nodes.NAMESPACE.svc, and for the names
  # that clients use.
  existingSecret: ""
  # With that Secret: connections without TLS are refused, and the nodes verify each other's certificate.
  required: true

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

# Only the cluster's own pods reach the Raft port. The lists are "from" entries of a NetworkPolicy.
networkPolicy:
  enabled: true
  # Who reaches PostgreSQL: the pods of this namespace.
  clients:
    - podSelector: {}
  # Who reaches the health port with the metrics: the pods of all namespaces.
  monitoring:
    - namespaceSelector: {}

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
# These go into the container "postgres" as they are.
extraEnv: []
extraVolumeMounts: []
