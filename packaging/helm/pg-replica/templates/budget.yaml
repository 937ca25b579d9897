{{- include "pg-replica.defaults" . -}}
# A drain leaves a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "pg-replica.fullname" . }}
  {{- include "pg-replica.labels" $ }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { {{- include "pg-replica.selector" . -}} }
