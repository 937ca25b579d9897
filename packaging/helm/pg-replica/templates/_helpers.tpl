{{/*
The name of the StatefulSet. Kubernetes adds 11 characters to it for a label of at most 63, so a longer one than 52 ends
with a hash. The name of a service begins with a letter and has no dot.
*/}}
{{- define "pg-replica.fullname" -}}
{{- $chart := .Chart.Name | lower | replace "_" "-" -}}
{{- $whole := .Release.Name -}}
{{- if ne $whole $chart }}{{ $whole = printf "%s-%s" $whole $chart }}{{ end -}}
{{- $name := regexReplaceAll "^([0-9])" (replace "." "-" $whole) "pg-${1}" -}}
{{- if or (gt (len $name) 52) (ne $name $whole) -}}
{{- $name = printf "%s-%s" (trunc 43 $name | trimAll "-") (sha256sum $whole | trunc 8) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end }}

{{/* What selects the pods of this cluster. The selector of a StatefulSet cannot be changed. */}}
{{- define "pg-replica.selector" -}}
app.kubernetes.io/name: {{ include "pg-replica.fullname" . }}
{{- end }}

{{/* The labels in an object's metadata, if there are any. */}}
{{- define "pg-replica.labels" -}}
{{- with .Values.commonLabels }}
  labels: {{- toYaml . | nindent 4 }}
{{- end }}
{{- end }}

{{- define "pg-replica.image" -}}
{{ .Values.image.repository }}:{{ toJson .Values.image.tag | trimAll `"` }}
{{- end }}

{{/* The values of the services "write" and "read", as JSON. Each has the common ones, unless it has its own. */}}
{{- define "pg-replica.services" -}}
{{- $all := dict -}}
{{- range list "write" "read" -}}
{{- $common := omit $.Values.service "write" "read" | deepCopy -}}
{{- $_ := set $all . (mergeOverwrite $common (get $.Values.service . | default dict)) -}}
{{- end -}}
{{- mustToJson $all -}}
{{- end }}

{{/* The number of a sidecar's port that is called "metrics". */}}
{{- define "pg-replica.metricsPort" -}}
{{- $port := "" -}}
{{- range concat (.Values.extraContainers | default list) (.Values.extraInitContainers | default list) -}}
{{- range .ports }}{{ if eq (.name | default "") "metrics" }}{{ $port = .containerPort }}{{ end }}{{ end -}}
{{- end -}}
{{- $port -}}
{{- end }}

{{/* The pods that the cluster can have. The list does not follow the replicas, so that scaling restarts no pod. */}}
{{- define "pg-replica.pods" -}}
{{- range $i := until 5 }}{{ if $i }}, {{ end }}{{ include "pg-replica.fullname" $ }}-{{ $i }}{{ end -}}
{{- end }}

{{/* The job of this cluster's metrics in Prometheus. */}}
{{- define "pg-replica.job" -}}
pg_replica/{{ include "pg-replica.fullname" . }}
{{- end }}

{{/* The chart's pg_hba.conf. Where it is empty, the servers use the one in their data directories. */}}
{{- define "pg-replica.hba" -}}
{{- $tls := and .Values.tls.existingSecret .Values.tls.required -}}
{{- if or .Values.pgHba $tls -}}
local all all trust
local replication all trust
{{- if $tls }}
hostnossl all all all reject
hostnossl replication all all reject
{{- end }}
host replication,postgres node_replicator all scram-sha-256
{{- range .Values.pgHba | default (list "host all all all scram-sha-256") }}
{{ . }}
{{- end }}
{{ end -}}
{{- end }}

{{/* The ConfigMap of these rules. Other rules get another one, so a mistake does not reach pods that are not replaced. */}}
{{- define "pg-replica.hbaName" -}}
{{ include "pg-replica.fullname" . }}-hba-{{ include "pg-replica.hba" . | sha256sum | trunc 10 }}
{{- end }}

{{/* The files for /docker-entrypoint-initdb.d, as JSON. The chart's own sorts before a user's of the same name. */}}
{{- define "pg-replica.scripts" -}}
{{- $scripts := deepCopy (.Values.initScripts | default dict) -}}
{{- if .Values.application.enabled -}}
{{- $own := hasKey $scripts "00-application.sql" | ternary "00-application.0-chart.sql" "00-application.sql" -}}
{{- $_ := set $scripts $own (include "pg-replica.application" .Values.application) -}}
{{- end -}}
{{- mustToJson $scripts -}}
{{- end }}

{{- define "pg-replica.application" -}}
SET log_statement = none;
SET log_min_error_statement = panic;
\set password `cat /etc/pg_replica-application/password`
CREATE ROLE "{{ .user }}" LOGIN PASSWORD :'password';
ALTER DATABASE "{{ .database }}" OWNER TO "{{ .user }}";
{{ end }}

{{/*
Not empty if syncMode may be "off" only because that is the default of the chart 1.8.0. "helm upgrade --reuse-values"
hands on that chart's defaults for ever, also to a dependency, and a template cannot tell them from the user's values.
Two other defaults give them away: they are "" there, and null in values.yaml.
*/}}
{{- define "pg-replica.inheritsOff" -}}
{{- if and (eq (toString .Values.syncMode) "off") (has "" (list .Values.restore.time .Values.service.loadBalancerClass)) -}}
true
{{- end -}}
{{- end }}

{{/* The mode that the user has chosen, if any. YAML reads an unquoted off as false, which is no chart's default. */}}
{{- define "pg-replica.syncMode" -}}
{{- if not (include "pg-replica.inheritsOff" .) }}{{ toString .Values.syncMode | replace "false" "off" }}{{ end -}}
{{- end }}

{{/* The server's settings, as JSON. */}}
{{- define "pg-replica.settings" -}}
{{- $all := dict "pg_replica.http_listen" "*:8008" -}}
{{- with include "pg-replica.syncMode" . }}{{ $_ := set $all "pg_replica.sync_mode" . }}{{ end -}}
{{- if include "pg-replica.hba" . }}{{ $_ := set $all "hba_file" "/etc/pg_replica-config/pg_hba.conf" }}{{ end -}}
{{- if .Values.tls.existingSecret -}}
{{- $_ := set $all "ssl" "on" -}}
{{- $_ = set $all "ssl_cert_file" "/etc/pg_replica-tls/tls.crt" -}}
{{- $_ = set $all "ssl_key_file" "/etc/pg_replica-tls/tls.key" -}}
{{- if .Values.tls.required -}}
{{- $_ = set $all "pg_replica.conninfo_options" "sslmode=verify-full sslrootcert=/etc/pg_replica-tls/ca.crt" -}}
{{- end -}}
{{- end -}}
{{- if .Values.backup.enabled -}}
{{- $_ := set $all "archive_mode" "on" -}}
{{- $_ = set $all "archive_command" (printf "pgbackrest --stanza=%s archive-push %%p" (include "pg-replica.stanza" .)) -}}
{{- $_ = set $all "archive_timeout" "1min" -}}
{{- else if .Values.restore.stanza -}}
{{- $_ := set $all "archive_mode" "off" -}}
{{- end -}}
{{- range $name, $value := .Values.settings -}}
{{- if kindIs "bool" $value -}}
{{- $value = ternary "on" "off" $value -}}
{{- else if not (kindIs "string" $value) -}}
{{- /* toString would write a million as 1e+06. */ -}}
{{- $value = toJson $value -}}
{{- end -}}
{{- $_ := set $all (lower $name) $value -}}
{{- end -}}
{{- mustToJson $all -}}
{{- end }}
