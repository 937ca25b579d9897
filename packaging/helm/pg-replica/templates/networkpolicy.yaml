{{- include "pg-replica.defaults" . -}}
{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "pg-replica.fullname" . }}
  {{- include "pg-replica.labels" $ }}
spec:
  podSelector:
    matchLabels: { {{- include "pg-replica.selector" . -}} }
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 5432}, {port: 7432}{{ if .Values.restore.stanza }}, {port: 8008}{{ end }}]
      from:
        - podSelector:
            matchLabels: { {{- include "pg-replica.selector" . -}} }
    {{- /* A rule with an empty "from" would admit everybody. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 5432}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 8008}{{ with include "pg-replica.metricsPort" $ }}, {port: {{ . -}} }{{ end }}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
