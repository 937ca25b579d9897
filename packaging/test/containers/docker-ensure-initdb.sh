#!/usr/bin/env bash
# Stands in for the official image's script of this name, which no test can fetch. It does what that image's manual
# promises for an empty data directory: POSTGRES_* variables and their _FILE forms, a server that listens on its socket
# alone, and the scripts of /docker-entrypoint-initdb.d. Arguments: postgres, and those of the server.
set -e
[ ! -s "$PGDATA/PG_VERSION" ] || exit 0
shift
for name in POSTGRES_{PASSWORD,USER,DB,INITDB_ARGS}; do
    file=${name}_FILE
    [ -z "${!file}" ] || export "$name=$(<"${!file}")"
done
export POSTGRES_USER=${POSTGRES_USER:-postgres}
export POSTGRES_DB=${POSTGRES_DB:-$POSTGRES_USER} PGPASSWORD=${POSTGRES_PASSWORD:?}
read -ra options <<<"$POSTGRES_INITDB_ARGS"
initdb -U "$POSTGRES_USER" --pwfile <(echo "$POSTGRES_PASSWORD") "${options[@]}" \
    ${POSTGRES_INITDB_WALDIR:+-X "$POSTGRES_INITDB_WALDIR"}
echo "host all all all ${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}" >>"$PGDATA/pg_hba.conf"

pg_ctl start -o "${*@Q} -h ''"
[ "$POSTGRES_DB" = postgres ] || createdb -U "$POSTGRES_USER" "$POSTGRES_DB"
for script in "${SCRIPTS_OF_TEST:-/docker-entrypoint-initdb.d}"/*; do
    # shellcheck disable=SC1090 # The scripts are the user's.
    case $script in
        *.sh) if [ -x "$script" ]; then "$script"; else . "$script"; fi ;;
        *.sql | *.sql.gz) gzip -cdf "$script" | psql -X -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" "$POSTGRES_DB" ;;
    esac
done
pg_ctl stop
