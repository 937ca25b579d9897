apiVersion: v2
name: pg-replica
description: PostgreSQL with high availability and automatic failover, without an operator
type: application
version: 2.1.0
appVersion: 2.1.0
kubeVersion: ">=1.27.0-0"
keywords: [postgresql, high-availability, failover, replication]
