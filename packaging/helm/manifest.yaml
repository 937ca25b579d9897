# The values with which ./dev chart --write renders packaging/kubernetes/pg_replica.yaml. Clusters of its earlier
# releases have these names, their own Secret, no application's role, and perhaps clients in other namespaces.
fullnameOverride: pg
existingSecret: pg
application:
  enabled: false
# So the NetworkPolicy closes only the Raft port.
networkPolicy:
  clients: []
  monitoring: []
  extraIngress:
    - ports: [{port: 5432}, {port: 8008}]
