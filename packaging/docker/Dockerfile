# A PostgreSQL image with one more package. From the repository's root, after ./dev dist:
#   docker build -f packaging/docker/Dockerfile --build-arg PG=17 -t pg_replica:17 .
# BASE is the official image in its Debian variant, or an image that is made from it:
#   --build-arg BASE=pgvector/pgvector:pg17-trixie
# With --build-arg FROM_SOURCE=yes it needs no ./dev dist, but a BASE of Debian 13 or later, which has a JDK 25.
# With --build-arg PGBACKREST=yes it also has pgBackRest, for the backups of the Helm chart.
ARG PG=17
ARG BASE=postgres:${PG}-trixie

FROM ${BASE} AS base
USER root
RUN command -v apt-get && command -v docker-ensure-initdb.sh \
    || { echo "BASE must be made from a Debian variant of the official image, of 2024 or later" >&2; exit 1; }

# The unpacked source archive. One stage serves both ways, because Docker's classic builder skips no stage.
FROM base AS source
ARG FROM_SOURCE=no
RUN [ "$FROM_SOURCE" = no ] \
    || { apt-get update && apt-get install -y --no-install-recommends openjdk-25-jdk-headless maven; }
WORKDIR /clone
COPY . .
RUN [ "$FROM_SOURCE" = no ] || { rm -rf build && ./dev archive; }
RUN ls build/pg_replica-*.tar.gz \
    || { echo "Run ./dev dist first, or add --build-arg FROM_SOURCE=yes" >&2; exit 1; }
# What the package does not need is removed, so that a change there does not cause a new compilation.
RUN mkdir /source && cd /source \
    && tar --strip-components=1 -xzf "$(ls -v /clone/build/pg_replica-*.tar.gz | tail -n 1)" \
    && rm -rf docs generated/KEY packaging/docker packaging/helm packaging/kubernetes packaging/test

# The package is built in the base image, so it fits that Debian, that server and that processor.
FROM base AS package
WORKDIR /package
# The server's headers are only unpacked: their package would install clang and LLVM.
RUN apt-get update \
    && apt-get install -y --no-install-recommends build-essential debhelper libkrb5-dev libpq-dev libssl-dev \
        postgresql-common-dev \
    && apt-get download "postgresql-server-dev-$PG_MAJOR" \
    && dpkg-deb --extract ./*.deb / \
    && rm ./*.deb
COPY --from=source /source source
RUN cd source \
    && cp -r packaging/debian . \
    && export PG_SUPPORTED_VERSIONS="$PG_MAJOR" DEB_BUILD_OPTIONS=noautodbgsym \
    && pg_buildext updatecontrol \
    && dpkg-buildpackage --build=binary --no-check-builddeps --no-sign

FROM ${BASE}
# The entrypoint goes on as the user postgres.
USER root
# The official image has no certificate authorities, which object storage needs. The package's sample configuration
# would stop pgBackRest under any user but postgres, who alone can read it.
ARG PGBACKREST=no
RUN [ "$PGBACKREST" = no ] \
    || { apt-get update && apt-get install -y --no-install-recommends pgbackrest ca-certificates \
        && rm -rf /var/lib/apt/lists/* /etc/pgbackrest.conf; }
COPY --from=package /package/*.deb /tmp/package/
COPY packaging/docker/entrypoint /usr/local/bin/pg_replica-entrypoint
COPY packaging/docker/restore.sh /usr/local/bin/pg_replica-restore.sh
COPY packaging/kubernetes/backup /usr/local/bin/pg_replica-backup
COPY packaging/kubernetes/certificates /usr/local/bin/pg_replica-certificates
COPY packaging/kubernetes/label /usr/local/bin/pg_replica-label
COPY packaging/kubernetes/prestop /usr/local/bin/pg_replica-prestop
COPY packaging/kubernetes/ready /usr/local/bin/pg_replica-ready
COPY packaging/kubernetes/stanza /usr/local/bin/pg_replica-stanza
# Docker's classic builder has no COPY --chmod.
RUN dpkg --install /tmp/package/*.deb && chmod 755 /usr/local/bin/pg_replica-* \
    && rm -rf /tmp/package /var/cache/debconf/*-old /var/lib/dpkg/*-old
# A fast shutdown; SIGTERM would wait for every client.
STOPSIGNAL SIGINT
EXPOSE 5432 7432
# Where an unhealthy container is restarted, a node that is cloned would never be done.
HEALTHCHECK NONE
ENTRYPOINT ["pg_replica-entrypoint"]
CMD ["postgres"]
