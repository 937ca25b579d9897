{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- $common := .Values.commonLabels | default dict -}}
{{- if .Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (dict) (.Values.podMonitor.labels | default dict) $common | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: { {{- include "pg-replica.selector" . -}} }
  podMetricsEndpoints:
    - port: health
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ include "pg-replica.job" . -}} }
        # The address of a pod changes when it is replaced.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    {{- if include "pg-replica.metricsPort" . }}
    - port: metrics
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    {{- end }}
{{- end }}

{{- if .Values.prometheusRule.enabled }}
{{- /* Each metric is narrowed to this cluster, which is known to exist for as long as these rules do. */}}
{{- $alerts := .Files.Get "files/alerts.yml" | fromYaml }}
{{- $narrowed := printf `${1}{namespace="%s",job="%s",${3}}` .Release.Namespace (include "pg-replica.job" .) }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $expr := replace `up{job=~"pg_replica.*"}` "absent(pg_replica_primary)" .expr }}
{{- $_ := set . "expr" (regexReplaceAll `(pg_replica_\w+)(\{([^}]*)\})?` $expr $narrowed | replace ",}" "}") }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- merge (dict) (.Values.prometheusRule.labels | default dict) $common | toYaml | nindent 4 }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}

{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{- merge (dict) (.Values.dashboard.labels | default dict) $common | toYaml | nindent 4 }}
data:
  pg_replica.json: | {{- .Files.Get "files/pg_replica.json" | trim | nindent 4 }}
{{- end }}
