# A demo that needs only Docker: "docker compose up -d" builds the image from this clone, and starts three nodes.
# Their status pages are http://localhost:8008/ui, and the same on 8009 and 8010. docs/containers.md is the manual.
name: pg_replica-demo

x-node: &node
  build:
    context: .
    dockerfile: packaging/docker/Dockerfile
    args:
      FROM_SOURCE: "yes"
  command: ["-c", "pg_replica.http_listen=*:8008"]
  stop_grace_period: 1m
  depends_on:
    password: {condition: service_completed_successfully}
  environment:
    POSTGRES_PASSWORD_FILE: /demo/password
    PGREPLICA_SECRET: /demo/secret
    PGREPLICA_NODES: pg-0,pg-1,pg-2

services:
  pg-0:
    <<: *node
    hostname: pg-0
    ports: ["127.0.0.1:8008:8008"]
    volumes: ["pg-0:/var/lib/postgresql/data", "password:/demo:ro"]
  pg-1:
    <<: *node
    hostname: pg-1
    ports: ["127.0.0.1:8009:8008"]
    volumes: ["pg-1:/var/lib/postgresql/data", "password:/demo:ro"]
  pg-2:
    <<: *node
    hostname: pg-2
    ports: ["127.0.0.1:8010:8008"]
    volumes: ["pg-2:/var/lib/postgresql/data", "password:/demo:ro"]
  # Gives the user postgres a random password at the first start, and the cluster a random secret.
  password:
    image: postgres:17-trixie
    entrypoint:
      - sh
      - -ec
      - |
        umask 077
        test -s /demo/password || openssl rand -hex 16 >/demo/password
        test -s /demo/secret || openssl rand -hex 32 >/demo/secret
    network_mode: none
    volumes: ["password:/demo"]

volumes:
  pg-0:
  pg-1:
  pg-2:
  password:
