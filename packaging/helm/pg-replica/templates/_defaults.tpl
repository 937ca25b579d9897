{{/*
Gives each missing value its default. Each template begins with this. Helm takes an empty key, such as "service:", as an
order to delete the default, and "helm upgrade --reuse-values" lacks the values that an older chart did not have.
A template cannot read values.yaml, so ./dev chart --write copies it.
*/}}
{{- define "pg-replica.defaults" -}}
{{- include "pg-replica.fill" (list .Values (.Files.Get "files/defaults.yaml" | fromYaml)) -}}
{{- end }}

{{/* Takes a map of values, and their defaults. In what Kubernetes gets as it is, null is the way to delete a default. */}}
{{- define "pg-replica.fill" -}}
{{- $values := first . -}}
{{- $asItIs := list "resources" "labelResources" "podSecurityContext" "securityContext" "clients" "monitoring" "labels" -}}
{{- range $key, $value := $values }}{{ if kindIs "invalid" $value }}{{ $_ := unset $values $key }}{{ end }}{{ end -}}
{{- range $key, $default := last . -}}
{{- if not (has $key $asItIs) -}}
{{- if not (hasKey $values $key) }}{{ $_ := set $values $key $default }}{{ end -}}
{{- if kindIs "map" $default }}{{ include "pg-replica.fill" (list (get $values $key) $default) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end }}
