{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- $image := include "pg-replica.image" . -}}
{{- $pgbackrest := or .Values.backup.enabled .Values.restore.stanza -}}
{{- $hba := include "pg-replica.hba" . -}}
{{- $scripts := include "pg-replica.scripts" . | fromJson -}}
{{- $annotations := deepCopy (.Values.podAnnotations | default dict) -}}
{{- $labels := merge (dict) (.Values.podLabels | default dict) (.Values.commonLabels | default dict) -}}
{{- $security := .Values.podSecurityContext | default dict -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- $security = omit $security "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "pg-replica.labels" $ }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No pod is ready before all have founded the cluster, or before a majority is back after an outage.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: { {{- include "pg-replica.selector" . -}} }
  template:
    metadata:
      labels:
        {{- include "pg-replica.selector" . | nindent 8 }}
        {{- with $labels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        {{- merge $annotations (dict "kubectl.kubernetes.io/default-container" "postgres") | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | int }}
      # A service called "postgres" would set variables that begin with POSTGRES_.
      enableServiceLinks: false
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      # A machine that is drained counts, too: its pod waits for it, and does not move in with another one.
      topologySpreadConstraints:
        {{- range $what, $key := dict "machines" "kubernetes.io/hostname" "zones" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ eq (get $.Values.spread $what) "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: { {{- include "pg-replica.selector" $ -}} }
        {{- end }}
      securityContext: {{- toYaml $security | nindent 8 }}
      {{- with .Values.extraInitContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: postgres
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- /* Kubernetes would expand $(NAME), and makes one dollar sign of two. */}}
            {{- range $setting, $value := include "pg-replica.settings" . | fromJson }}
            - -c
            - {{ printf "%s=%s" $setting $value | replace "$" "$$" | quote }}
            {{- end }}
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: PGREPLICA_NODES
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-config, key: nodes}
            # With the namespace in their DNS names, copies of these pods in another one do not call the originals.
            - {name: PGREPLICA_DOMAIN, value: "{{ $name }}-nodes.$(POD_NAMESPACE).svc"}
            # An operator makes this ConfigMap for a repair: pods that it names start without their server.
            - name: PGREPLICA_STOPPED
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-stopped, key: nodes, optional: true}
            {{- if .Values.witness }}
            - {name: PGREPLICA_WITNESS, value: pg_2}
            {{- end }}
            - {name: PGREPLICA_SECRET, value: /etc/pg_replica/secret}
            - {name: POSTGRES_PASSWORD_FILE, value: /etc/pg_replica/password}
            # Without a memory limit, a standby warms its cache only within this.
            - name: PGREPLICA_MEMORY_REQUEST
              valueFrom:
                resourceFieldRef: {resource: requests.memory}
            {{- if .Values.application.enabled }}
            - {name: POSTGRES_DB, value: {{ quote .Values.application.database -}} }
            {{- end }}
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            {{- if $pgbackrest }}{{ include "pg-replica.backupEnv" . | nindent 12 }}{{ end }}
            {{- if .Values.restore.stanza }}
            - {name: PGREPLICA_RESTORE, value: {{ include "pg-replica.restoreOptions" .Values.restore | quote -}} }
            {{- if .Values.application.enabled }}
            - {name: PGREPLICA_APPLICATION, value: {{ quote .Values.application.user -}} }
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: postgres, containerPort: 5432}
            - {name: votes, containerPort: 7432}
            - {name: health, containerPort: 8008}
          # Ready are the primary, a standby that streams and could take over, and a witness. There is no liveness or
          # startup probe: nobody answers while a node is rewound or cloned, and a probe would kill it again and again.
          readinessProbe:
            exec:
              command: [pg_replica-ready]
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # In a rolling update the primary switches over to a pod that is updated already.
          lifecycle:
            preStop:
              exec:
                command: [pg_replica-prestop]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: secret, mountPath: /etc/pg_replica, readOnly: true}
            - {name: memory, mountPath: /dev/shm}
            - {name: socket, mountPath: /var/run/postgresql}
            - {name: tmp, mountPath: /tmp}
            {{- if $hba }}
            - {name: pg-replica-hba, mountPath: /etc/pg_replica-config, readOnly: true}
            {{- end }}
            {{- /* One by one, so that the scripts of the base image stay. */}}
            {{- range $file, $_ := $scripts }}
            - {name: config, mountPath: /docker-entrypoint-initdb.d/{{ $file }}, subPath: {{ $file }}, readOnly: true}
            {{- end }}
            {{- if .Values.application.enabled }}
            - {name: application, mountPath: /etc/pg_replica-application, readOnly: true}
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /etc/pg_replica-tls, readOnly: true}
            {{- end }}
            {{- if and $pgbackrest .Values.backup.existingSecret }}
            - {name: pgbackrest-secret, mountPath: /etc/pgbackrest/conf.d, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        - name: label
          image: {{ $image }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [pg_replica-label, {{ include "pg-replica.pods" . }}]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: POD_UID
              valueFrom:
                fieldRef: {fieldPath: metadata.uid}
            - {name: STATEFULSET, value: {{ $name -}} }
          resources: {{- toYaml .Values.labelResources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          # The server's container has no token.
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            - {name: socket, mountPath: /var/run/postgresql}
        {{- if .Values.backup.enabled }}{{ include "pg-replica.backupContainer" . | nindent 8 }}{{ end }}
        {{- with .Values.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: secret
          secret: {secretName: {{ .Values.existingSecret | default $name | quote }}, defaultMode: 0440}
        # Parallel queries need more than the 64 MB that a container has.
        - name: memory
          emptyDir: {medium: Memory}
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- if $scripts }}
        - name: config
          configMap: {name: {{ $name }}-config}
        {{- end }}
        {{- if .Values.application.enabled }}
        - name: application
          secret:
            secretName: {{ .Values.application.existingSecret | default (print $name "-app") | quote }}
            items: [{key: password, path: password}]
            defaultMode: 0440
        {{- end }}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- if $hba }}
        - name: pg-replica-hba
          configMap: {name: {{ include "pg-replica.hbaName" . -}} }
        {{- end }}
        {{- if and $pgbackrest .Values.backup.existingSecret }}
        - name: pgbackrest-secret
          secret: {secretName: {{ quote .Values.backup.existingSecret }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size -}} }
