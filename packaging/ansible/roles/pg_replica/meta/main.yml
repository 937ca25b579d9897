---
galaxy_info:
  author: the pg_replica developers
  description: A PostgreSQL cluster with automatic failover by pg_replica
  license: PostgreSQL
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
dependencies: []
