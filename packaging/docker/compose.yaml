# Three nodes on one machine, to try. In this directory, after ./dev dist:
#   echo 'POSTGRES_PASSWORD=choose-one' > .env
#   docker compose up -d
# A real cluster has each node on a machine of its own. docs/containers.md is the manual.
name: pg_replica

x-node: &node
  build:
    context: ../..
    dockerfile: packaging/docker/Dockerfile
    args:
      BASE: postgres:17-trixie
  restart: unless-stopped
  stop_grace_period: 1m
  depends_on:
    secret: {condition: service_completed_successfully}
  environment:
    POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?write POSTGRES_PASSWORD=... into the file .env}
    PGREPLICA_SECRET: /cluster/secret
    PGREPLICA_NODES: pg-0,pg-1,pg-2

# From PostgreSQL 18 on, the base image wants the volume at /var/lib/postgresql.
services:
  pg-0:
    <<: *node
    hostname: pg-0
    volumes: ["pg-0:/var/lib/postgresql/data", "secret:/cluster:ro"]
  pg-1:
    <<: *node
    hostname: pg-1
    volumes: ["pg-1:/var/lib/postgresql/data", "secret:/cluster:ro"]
  pg-2:
    <<: *node
    hostname: pg-2
    volumes: ["pg-2:/var/lib/postgresql/data", "secret:/cluster:ro"]
  # Gives the cluster a random secret at the first start.
  secret:
    image: postgres:17-trixie
    entrypoint: ["sh", "-c", "test -s /cluster/secret || openssl rand -hex 32 >/cluster/secret"]
    network_mode: none
    volumes: ["secret:/cluster"]

volumes:
  pg-0:
  pg-1:
  pg-2:
  secret:
