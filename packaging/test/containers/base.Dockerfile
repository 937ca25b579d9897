# Stands in for the official image, which no test can fetch. "tree" is the Debian with PostgreSQL 17 of "fetch".
FROM tree AS official
# Packages and Maven's libraries come from the copies in the test's network.
RUN echo 'deb [trusted=yes] http://10.77.0.1/debian ./' >/etc/apt/sources.list \
    && mkdir /root/.m2 \
    && echo '<settings><mirrors><mirror><id>copy</id><mirrorOf>central</mirrorOf>' \
        '<url>http://10.77.0.1/maven</url></mirror></mirrors></settings>' >/root/.m2/settings.xml
COPY docker-ensure-initdb.sh /usr/local/bin/docker-ensure-initdb.sh
ENV PG_MAJOR=17 LANG=en_US.utf8 PGDATA=/var/lib/postgresql/data PATH=$PATH:/usr/lib/postgresql/17/bin
VOLUME /var/lib/postgresql/data

# For the image of postgres_exporter.
FROM tree AS exporter
COPY --from=official /etc/apt/sources.list /etc/apt/
RUN cd /tmp && apt-get update && apt-get download prometheus-postgres-exporter && dpkg-deb --extract ./*.deb /
ENTRYPOINT ["prometheus-postgres-exporter"]

# And for an image that is made from it, as those of pgvector, PostGIS and ParadeDB are.
FROM official
RUN apt-get update && apt-get install -y --no-install-recommends postgresql-17-pgvector
# An image with an extension may load a library, and bring a script.
RUN echo "shared_preload_libraries = 'pg_stat_statements'" >>/usr/share/postgresql/17/postgresql.conf.sample \
    && echo 'CREATE EXTENSION vector' >/docker-entrypoint-initdb.d/10-vector.sql
