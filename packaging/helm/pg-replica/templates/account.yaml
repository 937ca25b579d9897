{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "pg-replica.labels" $ }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
# The container "label" reads and sets the label that the services select by, and reads how many replicas there are.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "pg-replica.labels" $ }}
rules:
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ include "pg-replica.pods" . }}]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "pg-replica.labels" $ }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name -}} }
subjects:
  - {kind: ServiceAccount, name: {{ $name -}} }
