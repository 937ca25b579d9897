image:
  repository: pg_replica
  tag: "17"
  pullPolicy: IfNotPresent
imagePullSecrets: []
fullnameOverride: ""
replicas: 3
witness: false
syncMode: ""
settings: {}
pgHba: []
existingSecret: ""
application:
  enabled: true
  user: app
  database: app
  existingSecret: ""
initScripts: {}
tls:
  existingSecret: ""
  required: true
backup:
  enabled: false
  options: {}
  existingSecret: ""
  schedule:
    every: 1d
    fullEvery: 7d
    at: "02:00"
    afterFailover: 5m
  resources:
    requests: {cpu: 20m, memory: 64Mi}
restore:
  stanza: ""
  time: null
  options: {}
  replacesSource: false
storage:
  size: 10Gi
  className: ""
resources:
  requests: {cpu: 250m, memory: 512Mi}
labelResources:
  requests: {cpu: 20m, memory: 16Mi}
terminationGracePeriodSeconds: 60
spread:
  machines: required
  zones: preferred
service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []
  loadBalancerClass: null
  externalTrafficPolicy: ""
  write: {}
  read: {}
serviceAccount:
  annotations: {}
commonLabels: {}
networkPolicy:
  enabled: true
  clients:
    - podSelector: {}
  monitoring:
    - namespaceSelector: {}
  extraIngress: []
podMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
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
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
extraVolumes: []
extraInitContainers: []
extraContainers: []
extraEnv: []
extraVolumeMounts: []
