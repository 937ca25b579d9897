{{- include "pg-replica.defaults" . -}}
{{- /*
A Secret that exists keeps its values. Both outlive the release, as the volumes do. They are immutable, so the API server
refuses the new random values of a second "helm template", which would lock out nodes and application. To change a
password, the user makes the Secret anew, and the next upgrade adds the other keys.
*/ -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}

{{- if not .Values.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if and $installed (not $kept) }}
{{- fail (printf "the cluster exists, but its Secret %s does not: restore it, or set existingSecret" $name) }}
{{- else if and $installed (not (and $kept.password $kept.secret)) }}
{{- fail (printf "the Secret %s needs the keys password and secret. The pods have both in /etc/pg_replica" $name) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "pg-replica.labels" $ }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data:
  password: {{ $kept.password | default (randAlphaNum 32 | b64enc) | quote }}
  secret: {{ $kept.secret | default (randAlphaNum 64 | b64enc) | quote }}
{{- end }}

{{- with .Values.application }}
{{- if and .enabled (not .existingSecret) }}
{{- $kept := (lookup "v1" "Secret" $.Release.Namespace (print $name "-app")).data | default dict }}
{{- if and $installed (not $kept) }}
{{- fail (printf "the cluster exists, but the Secret %s-app does not. %s" $name
    "The role is created at the first start only: set application.existingSecret, or application.enabled: false") }}
{{- else if and $installed (not $kept.password) }}
{{- fail (printf "the Secret %s-app needs the key password" $name) }}
{{- else if and $kept.username (or (ne $kept.username (b64enc .user)) (ne $kept.dbname (b64enc .database))) }}
{{- fail (printf "application.user and application.database cannot be changed: the Secret %s-app has %s and %s" $name
    (b64dec $kept.username) (b64dec $kept.dbname)) }}
{{- end }}
{{- $password := $kept.password | default (randAlphaNum 32 | b64enc) | b64dec }}
{{- $escaped := urlquery $password | replace "+" "%20" }}
{{- /* The host has no namespace, so that a copy of the namespace does not write to the original. */}}
{{- $place := printf "%s-write:5432/%s" $name .database }}
{{- $uri := printf "postgresql://%s:%s@%s?target_session_attrs=read-write" .user $escaped $place }}
{{- $jdbc := printf "jdbc:postgresql://%s?user=%s&password=%s&targetServerType=primary" $place .user $escaped }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-app
  {{- include "pg-replica.labels" $ }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data:
  host: {{ print $name "-write" | b64enc | quote }}
  port: {{ b64enc "5432" | quote }}
  dbname: {{ b64enc .database | quote }}
  username: {{ b64enc .user | quote }}
  password: {{ b64enc $password | quote }}
  uri: {{ $kept.uri | default (b64enc $uri) | quote }}
  jdbc-uri: {{ get $kept "jdbc-uri" | default (b64enc $jdbc) | quote }}
{{- end }}
{{- end }}
