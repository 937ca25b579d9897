# The image NEW with the PostgreSQL and the extensions of the image OLD, for pg_replica_upgrade. Both must be made from
# the same release of Debian.
#   docker build -f packaging/docker/upgrade.Dockerfile --build-arg OLD=pg_replica:17 --build-arg NEW=pg_replica:18 \
#       -t pg_replica:17-18 .
ARG OLD
ARG NEW
FROM ${OLD} AS old
FROM ${NEW}
COPY --from=old /usr/lib/postgresql /usr/lib/postgresql
COPY --from=old /usr/share/postgresql /usr/share/postgresql
