{{- include "pg-replica.defaults" . -}}
{{- /* What values.schema.json cannot say, or not with a message that helps. This file renders nothing. */ -}}
{{- $name := include "pg-replica.fullname" . -}}

{{- /* toJson replaces bytes that are not UTF-8, and toYaml drops a whole value that has a control character. */ -}}
{{- range $file, $text := .Values.initScripts -}}
{{- if ne $text (list $text | toJson | fromJsonArray | first) -}}
{{- fail (printf "initScripts: %s is not in UTF-8, convert it" $file) -}}
{{- end -}}
{{- end -}}
{{- range $key, $value := omit .Values "initScripts" "settings" "pgHba" "global" -}}
{{- with regexFind `[\x{7f}-\x{9f}\x{fffe}\x{ffff}]` (toJson $value) -}}
{{- fail (printf "%s: remove the control character %q" $key .) -}}
{{- end -}}
{{- end -}}

{{- if and .Values.witness (ne (int .Values.replicas) 3) -}}
{{- fail "witness: true needs replicas: 3, which are two nodes with data and the witness" -}}
{{- end -}}

{{- $instead := dict "pg_replica.sync_mode" "syncMode" "pg_replica.witness" "witness" "hba_file" "pgHba" -}}
{{- $_ := set $instead "pg_replica.nodes" "replicas" -}}
{{- $fixed := list "port" "listen_addresses" "data_directory" "config_file" "unix_socket_directories" -}}
{{- range list "node_name" "port" "http_listen" "state_dir" "secret_file" "passfile" "replication_user" -}}
{{- $fixed = append $fixed (print "pg_replica." .) -}}
{{- end -}}
{{- range $setting, $_ := .Values.settings -}}
{{- if hasKey $instead (lower $setting) -}}
{{- fail (printf "settings: remove %s, and use the value %s" $setting (get $instead (lower $setting))) -}}
{{- else if has (lower $setting) $fixed -}}
{{- fail (printf "settings: remove %s, which the chart sets itself" $setting) -}}
{{- else if and (eq (lower $setting) "synchronous_standby_names") (ne (include "pg-replica.syncMode" $) "off") -}}
{{- fail (printf "settings: remove %s, because the cluster chooses its synchronous standbys. %s" $setting
    "To keep yours, turn that off with --set syncMode=false. A failover can then lose commits") -}}
{{- end -}}
{{- end -}}

{{- with .Values.application -}}
{{- if and .enabled (regexMatch "^(pg_.*|postgres|node_replicator|public|none)$" .user) -}}
{{- fail (printf "application.user: the name %s is reserved, choose another" .user) -}}
{{- else if and .enabled (regexMatch "^(postgres|template[01])$" .database) -}}
{{- fail (printf "application.database: the name %s is reserved, choose another" .database) -}}
{{- end -}}
{{- end -}}

{{- range list "app.kubernetes.io/name" "pg-replica/role" -}}
{{- if hasKey ($.Values.podLabels | default dict) . -}}
{{- fail (printf "podLabels: remove %s, by which the services select" .) -}}
{{- else if hasKey ($.Values.commonLabels | default dict) . -}}
{{- fail (printf "commonLabels: remove %s, by which the services select" .) -}}
{{- end -}}
{{- end -}}

{{- include "pg-replica.backupRefusals" . -}}

{{- if and .Values.prometheusRule.enabled (not .Values.podMonitor.enabled) -}}
{{- fail "prometheusRule.enabled needs podMonitor.enabled: the alerts select the job that the PodMonitor names" -}}
{{- end -}}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $has := contains "PGREPLICA_WITNESS" (toJson .spec.template.spec.containers) -}}
{{- if ne $has (not (not $.Values.witness)) -}}
{{- fail (printf "witness cannot be changed: the cluster %s was installed with witness: %t" $name $has) -}}
{{- end -}}
{{- end -}}
