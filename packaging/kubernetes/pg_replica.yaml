# A cluster of three, without an operator or Helm. docs/kubernetes.md is the manual. Put in the name of your image,
# twice. Then:
#   openssl rand -hex 32 |
#       kubectl create secret generic pg --from-literal=password='choose-one' --from-file=secret=/dev/stdin
#   kubectl apply -f pg_replica.yaml
#
# In the repository, ./dev chart --write renders this file from packaging/helm.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: pg
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: pg}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 5432}, {port: 7432}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: pg}
    - ports:
      - port: 5432
      - port: 8008
---
# A drain leaves a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pg
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: pg}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pg
automountServiceAccountToken: false
---
# A pod reads the list of nodes when it starts. Running nodes learn of new ones by themselves.
apiVersion: v1
kind: ConfigMap
metadata:
  name: pg-config
data:
  nodes: pg_0=pg-0,pg_1=pg-1,pg_2=pg-2
---
# The container "label" reads and sets the label that the services select by, and reads how many replicas there are.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pg
rules:
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [pg-0, pg-1, pg-2, pg-3, pg-4]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [pg]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pg
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: pg}
subjects:
  - {kind: ServiceAccount, name: pg}
---
# For reads: the standbys that are ready.
apiVersion: v1
kind: Service
metadata:
  name: pg-read
spec:
  type: ClusterIP
  selector: {app.kubernetes.io/name: pg, pg-replica/role: standby}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
---
# For writes: the primary.
apiVersion: v1
kind: Service
metadata:
  name: pg-write
spec:
  type: ClusterIP
  # The label alone decides. A pod whose kubelet is down counts as not ready, though its server accepts writes.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: pg, pg-replica/role: primary}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
---
# The DNS names of the nodes. A node must be found before it is ready, or it would never become ready.
apiVersion: v1
kind: Service
metadata:
  name: pg-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: pg}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
    - {name: votes, port: 7432, targetPort: votes}
    - {name: health, port: 8008, targetPort: health}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pg
spec:
  replicas: 3
  serviceName: pg-nodes
  # No pod is ready before all have founded the cluster, or before a majority is back after an outage.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: pg}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pg
      annotations:
        kubectl.kubernetes.io/default-container: postgres
    spec:
      serviceAccountName: pg
      terminationGracePeriodSeconds: 60
      # A service called "postgres" would set variables that begin with POSTGRES_.
      enableServiceLinks: false
      # A machine that is drained counts, too: its pod waits for it, and does not move in with another one.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: pg}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: pg}
      securityContext:
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: postgres
          image: pg_replica:17
          imagePullPolicy: IfNotPresent
          args:
            - -c
            - "pg_replica.http_listen=*:8008"
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: PGREPLICA_NODES
              valueFrom:
                configMapKeyRef: {name: pg-config, key: nodes}
            # With the namespace in their DNS names, copies of these pods in another one do not call the originals.
            - {name: PGREPLICA_DOMAIN, value: "pg-nodes.$(POD_NAMESPACE).svc"}
            # An operator makes this ConfigMap for a repair: pods that it names start without their server.
            - name: PGREPLICA_STOPPED
              valueFrom:
                configMapKeyRef: {name: pg-stopped, key: nodes, optional: true}
            - {name: PGREPLICA_SECRET, value: /etc/pg_replica/secret}
            - {name: POSTGRES_PASSWORD_FILE, value: /etc/pg_replica/password}
            # Without a memory limit, a standby warms its cache only within this.
            - name: PGREPLICA_MEMORY_REQUEST
              valueFrom:
                resourceFieldRef: {resource: requests.memory}
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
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
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: secret, mountPath: /etc/pg_replica, readOnly: true}
            - {name: memory, mountPath: /dev/shm}
            - {name: socket, mountPath: /var/run/postgresql}
            - {name: tmp, mountPath: /tmp}
        - name: label
          image: pg_replica:17
          imagePullPolicy: IfNotPresent
          command: [pg_replica-label, pg-0, pg-1, pg-2, pg-3, pg-4]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: POD_UID
              valueFrom:
                fieldRef: {fieldPath: metadata.uid}
            - {name: STATEFULSET, value: pg}
          resources:
            requests:
              cpu: 20m
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          # The server's container has no token.
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            - {name: socket, mountPath: /var/run/postgresql}
      volumes:
        - name: secret
          secret: {secretName: "pg", defaultMode: 0440}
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
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
