{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- $files := dict -}}
{{- /* A pod that is not replaced yet needs its rules again when its host reboots. Argo CD, without lookup, prunes last. */ -}}
{{- range $i := until 5 -}}
{{- range lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) | dig "spec" "volumes" list -}}
{{- if and (eq .name "pg-replica-hba") .configMap -}}
{{- $file := .configMap.name -}}
{{- with lookup "v1" "ConfigMap" $.Release.Namespace $file }}{{ $_ := set $files $file (get .data "pg_hba.conf") }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with include "pg-replica.hba" . }}{{ $_ := set $files (include "pg-replica.hbaName" $) . }}{{ end -}}
{{- range $file, $rules := $files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $file }}
  {{- include "pg-replica.labels" $ }}
  annotations: {argocd.argoproj.io/sync-options: PruneLast=true}
data:
  pg_hba.conf: {{ quote $rules }}
{{- end }}
