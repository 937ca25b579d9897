# A cluster of three, without an operator. docs/kubernetes.md is the manual. Put in the name of your image, twice. Then:
#   kubectl create secret generic pg --from-literal=password='choose-one' \
#       --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl apply -f pg_replica.yaml

# For writes: the primary.
apiVersion: v1
kind: Service
metadata:
  name: pg-write
spec:
  selector: {app.kubernetes.io/name: pg, pg-replica/role: primary}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
---
# For reads: the standbys that stream.
apiVersion: v1
kind: Service
metadata:
  name: pg-read
spec:
  selector: {app.kubernetes.io/name: pg, pg-replica/role: standby}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
---
# The names of the nodes: pg-0.pg-nodes. A node must be found before it is ready, or it would never become ready.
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
# Two of three nodes are a majority.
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
# The container "label" sets the label that pg-write and pg-read select by.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pg
rules:
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [pg-0, pg-1, pg-2]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: pg
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: pg}
subjects:
  - {kind: ServiceAccount, name: pg}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pg
spec:
  replicas: 3
  serviceName: pg-nodes
  # No pod is ready before all three have founded the cluster, or before two are back after an outage.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: pg}
  template:
    metadata:
      labels: {app.kubernetes.io/name: pg}
    spec:
      serviceAccountName: pg
      terminationGracePeriodSeconds: 60
      # Each pod on a machine of its own, where there are three.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: pg}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: postgres
          image: pg_replica:17
          args: [-c, "pg_replica.http_listen=*:8008"]
          env:
            - {name: PGREPLICA_NODES, value: "pg-0.pg-nodes,pg-1.pg-nodes,pg-2.pg-nodes"}
            - {name: PGREPLICA_SECRET, value: /etc/pg_replica/secret}
            - {name: POSTGRES_PASSWORD_FILE, value: /etc/pg_replica/password}
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
          ports:
            - {name: postgres, containerPort: 5432}
            - {name: votes, containerPort: 7432}
            - {name: health, containerPort: 8008}
          # Ready is the primary, and a standby that streams. There is no liveness or startup probe: nobody answers
          # while a node is rewound or cloned, and a probe would kill it again and again.
          readinessProbe:
            httpGet: {path: /readiness, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: secret, mountPath: /etc/pg_replica, readOnly: true}
            - {name: memory, mountPath: /dev/shm}
        - name: label
          image: pg_replica:17
          command: [pg_replica-label, pg-0, pg-1, pg-2]
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          resources:
            requests: {cpu: 20m, memory: 16Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          # The server's container has no token.
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: pg, defaultMode: 0440}
        # Parallel queries need more than the 64 MB that a container has.
        - name: memory
          emptyDir: {medium: Memory}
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
