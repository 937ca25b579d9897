{{- include "pg-replica.defaults" . -}}
{{- $name := include "pg-replica.fullname" . -}}
{{- $services := include "pg-replica.services" . | fromJson -}}
{{- $types := list $services.write.type $services.read.type -}}
{{- range $suffix, $role := dict "write" "primary" "read" "standby" }}
{{- $service := get $services $suffix }}
---
# {{ eq $role "primary" | ternary "For writes: the primary." "For reads: the standbys that are ready." }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $suffix }}
  {{- include "pg-replica.labels" $ }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- /* Common options pass over a service that is no load balancer. If neither is one, the API server refuses them. */}}
  {{- if or (eq (toString $service.type) "LoadBalancer") (not (has "LoadBalancer" $types)) }}
  {{- range $key := list "loadBalancerSourceRanges" "loadBalancerClass" }}
  {{- with get $service $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- end }}
  {{- if and $service.externalTrafficPolicy (ne $service.type "ClusterIP") }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq $role "primary" }}
  # The label alone decides. A pod whose kubelet is down counts as not ready, though its server accepts writes.
  publishNotReadyAddresses: true
  {{- end }}
  selector: { {{- include "pg-replica.selector" $ }}, pg-replica/role: {{ $role -}} }
  ports:
    - {name: postgres, port: 5432, targetPort: postgres{{ with $service.nodePort }}, nodePort: {{ . }}{{ end -}} }
{{- end }}
---
# The DNS names of the nodes. A node must be found before it is ready, or it would never become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "pg-replica.labels" $ }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{- include "pg-replica.selector" . -}} }
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
    - {name: votes, port: 7432, targetPort: votes}
    - {name: health, port: 8008, targetPort: health}
