{{- $name := include "pg-replica.fullname" . -}}
{{- range $suffix, $role := dict "write" "primary" "read" "standby" }}
---
# {{ eq $role "primary" | ternary "For writes: the primary." "For reads: the standbys that are ready." }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $suffix }}
  {{- with $.Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.service.type }}
  {{- if eq $role "primary" }}
  # The label alone decides. A pod whose kubelet is down counts as not ready, though its server accepts writes.
  publishNotReadyAddresses: true
  {{- end }}
  selector: { {{- include "pg-replica.selector" $ }}, pg-replica/role: {{ $role -}} }
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
{{- end }}
---
# The DNS names of the nodes. A node must be found before it is ready, or it would never become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{- include "pg-replica.selector" . -}} }
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
    - {name: votes, port: 7432, targetPort: votes}
    - {name: health, port: 8008, targetPort: health}
