{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
# A pod reads the list of nodes when it starts. Running nodes learn of new ones by themselves.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-config
  {{- include "pg-replica.labels" $ }}
data:
  nodes: {{ range $i := until (int .Values.replicas) }}{{ if $i }},{{ end }}pg_{{ $i }}={{ $name }}-{{ $i }}{{ end }}
  {{- range $file, $text := include "pg-replica.scripts" . | fromJson }}
  {{ quote $file }}: {{ quote $text }}
  {{- end }}
