{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- /* Pods of a chart before 1.6.0 mount pg_hba.conf from here. So it does not change until they are replaced. */ -}}
{{- $hba := include "pg-replica.hba" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if or (contains "pg-hba-checksum" (toJson .spec.template)) (ne .status.currentRevision .status.updateRevision) -}}
{{- $hba = lookup "v1" "ConfigMap" $.Release.Namespace (print $name "-config") | dig "data" "pg_hba.conf" $hba -}}
{{- end -}}
{{- end -}}
# A pod reads the list of nodes when it starts. Running nodes learn of new ones by themselves.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-config
  {{- include "pg-replica.labels" $ }}
data:
  nodes: {{ range $i := until (int .Values.replicas) }}{{ if $i }},{{ end }}pg_{{ $i }}={{ $name }}-{{ $i }}{{ end }}
  {{- with $hba }}
  pg_hba.conf: {{ quote . }}
  {{- end }}
  {{- range $file, $text := include "pg-replica.scripts" . | fromJson }}
  {{ quote $file }}: {{ quote $text }}
  {{- end }}
