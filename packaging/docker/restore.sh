# shellcheck shell=bash disable=SC2154 # The entrypoint sets the variables.
# Part of the entrypoint: data that comes from a backup. In all functions, $@ are the server's arguments.
#
#   PGREPLICA_RESTORE      set by the Helm chart: options of "pgbackrest restore", one in each line
#   PGREPLICA_APPLICATION  set by the Helm chart: the application's role
#   PGREPLICA_MAY_ARCHIVE  the PGREPLICA_DOMAIN of a copy that may archive with the settings of its source

# Whether another node says on its HTTP port that it belongs to a cluster.
has_cluster() {
    local entry host
    for entry in ${nodes//,/ }; do
        host=${entry#*=}
        # shellcheck disable=SC2016 # The inner shell expands it.
        if timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/8008" && printf "GET /overview HTTP/1.0\r\n\r\n" >&3 &&
            grep -q "\"cluster_id\": \"[^\"]" <&3' "${host%:*}" 2>/dev/null; then return; fi
    done
    return 1
}

# The first node restores, and the others are cloned. So is the first one when it gets a new volume later.
is_to_restore() { [[ -n ${PGREPLICA_RESTORE:-} && $nodes = "$node="* ]] && ! has_cluster; }

# Recovers a backup up to its target, and makes it an ordinary server's data, as docs/backup.md does for a copy. Nobody
# can connect meanwhile. Nothing is archived, but the new timeline's files are marked for a later archive_command.
finish_recovery() {
    local server socket libraries prepared
    echo "pg_replica entrypoint: recovering the backup in $data"
    socket=$(mktemp -d -p /dev/shm)
    libraries=$(postgres -C shared_preload_libraries "$@" | tr , '\n' | sed '/\bpg_replica\b/d' | paste -sd,)
    prepared=$(LC_ALL=C pg_controldata | sed -n 's/^max_prepared_xacts setting: *//p')
    ((prepared <= $(postgres -C max_prepared_transactions "$@"))) ||
        set -- "$@" -c "max_prepared_transactions=$prepared"
    set -- "$@" -c "shared_preload_libraries=$libraries" -c archive_mode=on -c archive_command= -c archive_library=
    rm -f "$data/postmaster.pid"
    with_user_name postgres "$@" -c listen_addresses= -c "unix_socket_directories=$socket" -c hot_standby=off \
        -c recovery_target_action=promote -c archive_cleanup_command= -c recovery_end_command= \
        -c max_logical_replication_workers=0 &
    server=$!
    until grep -qsE '^ready *$' "$data/postmaster.pid"; do
        kill -0 "$server" 2>/dev/null || fail "the recovery has failed: see the server's messages above"
        sleep 0.2
    done
    pg_ctl -s --no-wait stop
    wait "$server"
    rm -r "$socket"
    sed -Ei '/^(restore_command|recovery_target)/d' "$data/postgresql.auto.conf"
    # The source's shared settings go with the extension. If other objects depend on that, they go alone.
    paste -sd' ' <<SQL | run_sql "$@"
DO 'BEGIN DROP EXTENSION IF EXISTS pg_replica; EXCEPTION WHEN dependent_objects_still_exist THEN
    DROP USER MAPPING IF EXISTS FOR PUBLIC SERVER pg_replica_settings; END'
SQL
}

# Prints the statement that gives the role $1, if it exists, the password in the file $2.
password_statement() {
    local hex
    hex=$(printf %s "$(<"$2")" | od -An -v -tx1 | tr -d ' \n')
    echo "DO \$\$ BEGIN IF to_regrole('\"$1\"') IS NOT NULL THEN" \
        "EXECUTE format('ALTER ROLE \"$1\" PASSWORD %L', convert_from(decode('$hex', 'hex'), 'UTF8')); END IF; END \$\$"
}

# Makes the data directory from a backup. It gets its name last, so a restore that fails or is interrupted is repeated.
restore_data() {
    local options final=$data data=$data.restoring
    local -x PGDATA=$data
    command -v pgbackrest >/dev/null || fail "the image has no pgBackRest. Build it with --build-arg PGBACKREST=yes"
    [ -z "$(ls -A "$final")" ] || fail "$final is neither empty nor a data directory"
    mapfile -t options <<<"$PGREPLICA_RESTORE"
    mkdir -p "$data"
    chmod go= "$data"
    rm -f "$data/postmaster.pid"
    if [[ -e $data/PG_VERSION || -e $data/backup.manifest ]]; then
        options+=(--delta)
    else
        find "$data" -mindepth 1 -delete
    fi
    # A signal interrupts only a wait for the background.
    PGBACKREST_LOG_LEVEL_CONSOLE=info pgbackrest --pg1-path="$data" "${options[@]}" restore &
    wait $! || fail "pgBackRest could not restore the backup: see its messages above"
    rm -rf "$data"/pg_replica.* "$data/standby.signal"
    sed -Ei '/^(pg_replica\.|archive_(mode|command|library)|synchronous_standby_names)/d' "$data/postgresql.auto.conf"
    admit_nodes "$@"
    {
        password_statement postgres "$POSTGRES_PASSWORD_FILE"
        [ -z "${PGREPLICA_APPLICATION:-}" ] ||
            password_statement "$PGREPLICA_APPLICATION" /etc/pg_replica-application/password
    } | run_sql "$@"
    allow_replacement
    mv -T "$data" "$final"
    sync "${final%/*}"
}

# A copy that archives its own timeline beside its source's makes later restores of the source follow that timeline.
# Turning archiving off here would not help, since the other nodes have the same arguments. So the copy does not start.
#
# The file .archived_by says which cluster has archived this data, and how. Backups and snapshots have it. A clone does
# not get it, because a node keeps its own hidden files.
protect_archive_of_source() {
    local record=$data/.archived_by domain=${PGREPLICA_DOMAIN:-} way source source_way
    local advice="Start all nodes with archive_mode=off: with Helm, set that in settings, and delete all pods."
    if [[ ! $(postgres -C archive_mode "$@") =~ ^(on|always)$ ]]; then
        rm -f "$record"
        return
    fi
    if [[ ! -e $state.passfile ]] &&
        grep -s '^archive_mode' "$data/postgresql.auto.conf" | tail -n 1 | grep -qw off; then
        fail "postgresql.auto.conf turns archiving off, as for a copy, but the server's arguments turn it on." \
            "$advice If the archive is this cluster's own, remove that line from the file"
    fi
    [ -n "$domain" ] || return 0
    way=$({ postgres -C archive_command "$@" && echo "${PGBACKREST_STANZA:-}"; } | sha256sum | cut -c-64)
    if [ -e "$record" ] && read -r source_way source <"$record" &&
        [[ $source != "$domain" && $source_way = "$way" && ${PGREPLICA_MAY_ARCHIVE:-} != "$domain" ]]; then
        fail "this data is a copy from $source, and has the same archive_command." \
            "$advice If the archive is this cluster's own, set the variable PGREPLICA_MAY_ARCHIVE to $domain"
    fi
    # A full volume does not keep the server from starting.
    grep -qsxF "$way $domain" "$record" || write "$record" <<<"$way $domain" || true
}
