{{/* The stanza that this release writes to. No value can name it, so a copy with its source's values has another one. */}}
{{- define "pg-replica.stanza" -}}
{{ .Release.Namespace }}_{{ include "pg-replica.fullname" . }}
{{- end }}

{{/* The value of an option of pgBackRest, which writes booleans as y and n. */}}
{{- define "pg-replica.option" -}}
{{- if kindIs "bool" . }}{{ ternary "y" "n" . }}{{ else if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end }}

{{/* pgBackRest's configuration. As variables it belongs to one revision of the pods, unlike a ConfigMap. */}}
{{- define "pg-replica.backupEnv" -}}
{{- $options := dict "log-level-file" "off" "start-fast" "y" "compress-type" "zst" "spool-path" "/tmp/pgbackrest-spool" -}}
{{- range $option, $value := .Values.backup.options }}{{ $_ := set $options $option $value }}{{ end -}}
- {name: PGBACKREST_STANZA, value: {{ include "pg-replica.stanza" . | quote -}} }
- {name: PGBACKREST_PG1_PATH, value: /var/lib/postgresql/data/pgdata}
- {name: PGBACKREST_PG1_USER, value: postgres}
{{- if .Values.backup.enabled }}
- {name: PGREPLICA_BACKUP, value: {{ ternary "replacesSource" "own" .Values.restore.replacesSource -}} }
{{- end }}
{{- range $option, $value := $options }}
- name: PGBACKREST_{{ upper $option | replace "-" "_" }}
  value: {{ include "pg-replica.option" $value | replace "$" "$$" | quote }}
{{- end }}
{{- end }}

{{/* The options of "pgbackrest restore", one in each line, as the value of a variable. */}}
{{- define "pg-replica.restoreOptions" -}}
--stanza={{ .stanza }}
{{- with .time }}
--type=time
--target={{ regexReplaceAll " ?(Z|UTC)$" . "+00" | replace "T" " " }}
{{- end }}
{{- range $option, $value := .options }}
--{{ $option }}={{ include "pg-replica.option" $value | replace "$" "$$" }}
{{- end }}
{{- end }}

{{- define "pg-replica.backupContainer" -}}
{{- $backup := .Values.backup -}}
{{- $schedule := $backup.schedule -}}
- name: backup
  image: {{ include "pg-replica.image" . }}
  imagePullPolicy: {{ .Values.image.pullPolicy }}
  command: [pg_replica-backup]
  args: {{ list $schedule.every $schedule.fullEvery $schedule.at $schedule.afterFailover | toJson }}
  env:
    - name: POD_NAMESPACE
      valueFrom:
        fieldRef: {fieldPath: metadata.namespace}
    {{- include "pg-replica.backupEnv" . | nindent 4 }}
    {{- with .Values.extraEnv }}{{ toYaml . | nindent 4 }}{{ end }}
  # The pod is not ready before pgBackRest has accepted its options.
  startupProbe:
    exec:
      command: [test, -e, /tmp/pg_replica-backup-started]
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 60
  resources: {{- toYaml ($backup.resources | default dict) | nindent 4 }}
  securityContext: {{- toYaml .Values.securityContext | nindent 4 }}
  volumeMounts:
    - {name: data, mountPath: /var/lib/postgresql/data, readOnly: true}
    - {name: socket, mountPath: /var/run/postgresql}
    - {name: tmp, mountPath: /tmp}
    {{- if $backup.existingSecret }}
    - {name: pgbackrest-secret, mountPath: /etc/pgbackrest/conf.d, readOnly: true}
    {{- end }}
    {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}

{{- define "pg-replica.backupRefusals" -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- $backup := .Values.backup -}}
{{- $restore := .Values.restore -}}
{{- if and (or $restore.time $restore.options) (not $restore.stanza) -}}
{{- fail "restore.stanza: name the source, as NAMESPACE_FULLNAME" -}}
{{- end -}}

{{- if or $backup.enabled $restore.stanza -}}
{{- if not (or $backup.options $backup.existingSecret) -}}
{{- fail "backup.options: say where the repository is, with pgBackRest's options such as repo1-type" -}}
{{- end -}}
{{- range $setting, $_ := .Values.settings -}}
{{- if regexMatch "^archive_(mode|command|library)$" (lower $setting) -}}
{{- fail (printf "settings: remove %s, which the chart sets itself for backup and restore" $setting) -}}
{{- end -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "PGBACKREST_STANZA" }}{{ fail "extraEnv: remove PGBACKREST_STANZA, which the chart sets itself" }}{{ end -}}
{{- end -}}
{{- range $key, $values := dict "backup" $backup "restore" $restore -}}
{{- range $option, $_ := $values.options -}}
{{- if has $option (list "stanza" "pg1-path" "pg1-user") -}}
{{- fail (printf "%s.options: remove %s, which the chart sets itself" $key $option) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- if $restore.stanza -}}
{{- $pattern := `^\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+)?(Z| UTC|[-+]\d\d(:?\d\d)?)$` -}}
{{- if and $restore.time (not (regexMatch $pattern $restore.time)) -}}
{{- fail "restore.time: write it with seconds and a time zone, as in 2026-01-31 12:00:00+00" -}}
{{- end -}}
{{- /* The pods ask what the stanza holds. This only spares an installation that the first one would refuse. */ -}}
{{- $same := eq $restore.stanza (include "pg-replica.stanza" .) -}}
{{- if and .Release.IsInstall $backup.enabled $same (not $restore.replacesSource) -}}
{{- fail (printf "restore: this release would archive into %s, the stanza of its source. %s %s" $restore.stanza
    "For a copy, choose another name or namespace, or set backup.enabled: false."
    "If the source is gone for good, set restore.replacesSource: true") -}}
{{- end -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) -}}
{{- if and .Release.IsInstall (dig "metadata" "labels" "app.kubernetes.io/name" "" $claim) -}}
{{- fail (printf "restore: the claims data-%s-* of a former release exist, so nothing would be restored. %s" $name
    "Delete them, or choose another name") -}}
{{- else if dig "status" "readyReplicas" 0 $installed -}}
{{- if not (contains (include "pg-replica.restoreOptions" $restore | toJson) (toJson $installed.spec.template)) -}}
{{- fail (printf "restore: the cluster %s has its data, so nothing would be restored. Install a new release" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}
