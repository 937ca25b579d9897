# Stands in for an image that is made from the official one, as those of pgvector, PostGIS and ParadeDB are. "tree" is
# a Debian with PostgreSQL 17 (tools/servers).
FROM localhost/tree
# The official image has no cluster of Debian's, no headers, the user 999, and libnss_wrapper.
RUN apt-get update \
    && apt-get install -y --no-install-recommends libnss-wrapper postgresql-17-pgvector \
    && rm -rf /etc/postgresql/17 /var/lib/postgresql/17 /usr/include/postgresql/17 /var/lib/apt/lists/* \
    && groupmod --non-unique --gid 999 postgres && usermod --non-unique --uid 999 postgres \
    && install -d -o postgres -g postgres -m 1777 /var/lib/postgresql /var/lib/postgresql/data /run/postgresql \
    && mkdir /docker-entrypoint-initdb.d
# An image with an extension may load a library, and bring a script.
RUN echo "shared_preload_libraries = 'pg_stat_statements'" >>/usr/share/postgresql/17/postgresql.conf.sample \
    && echo 'CREATE EXTENSION vector' >/docker-entrypoint-initdb.d/10-vector.sql
COPY packaging/test/containers/docker-ensure-initdb.sh /usr/local/bin/docker-ensure-initdb.sh
ENV PG_MAJOR=17 LANG=C.UTF-8 PGDATA=/var/lib/postgresql/data PATH=$PATH:/usr/lib/postgresql/17/bin
