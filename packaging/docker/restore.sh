# shellcheck shell=bash disable=SC2154,SC2034 # It shares variables with the entrypoint.
# Part of the entrypoint: data that comes from a backup. In all functions, $@ are the server's arguments.
#
#   PGREPLICA_RESTORE      set by the Helm chart: options of "pgbackrest restore", one in each line
#   PGREPLICA_BACKUP       set by the Helm chart if it archives: see pg_replica-stanza
#   PGREPLICA_APPLICATION  set by the Helm chart: the application's role
#   PGREPLICA_MAY_ARCHIVE  lets a copy write to its source's archive: the copy's PGREPLICA_DOMAIN, or yes without one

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

# Notes in the data, and so in its clones, that it was restored: for pg_replica-stanza. $1 is a name for this restore,
# and $2 the stanza that it is from, if that is known.
mark_as_restored() {
    local timeline
    timeline=$(LC_ALL=C pg_controldata | sed -n "s/^Latest checkpoint's TimeLineID: *//p")
    write "$data/restored" <<<"$1 $timeline ${2:-}"
}

# Marks a node's data that was restored without mark_as_restored: a volume that has run under another PGREPLICA_DOMAIN,
# or what the chart of 1.6.0 has restored without backups. Each node does that by itself, and all get the same name.
recognize_restored_volume() {
    local domain=${PGREPLICA_DOMAIN:-} former=''
    if [ -s "$state.domain" ]; then
        former=$(<"$state.domain")
        [ "$former" != "$domain" ] || return 0
    elif grep -qsF '"archive_mode=off"' "$data/postmaster.opts" && [ ! -e "$data/restored" ]; then
        former=unknown
    elif [ -s "$data/.archived_by" ]; then
        read -r _ former <"$data/.archived_by"
    fi
    if [[ -e $data/pg_replica.identity && -n $domain && ${former:-$domain} != "$domain" ]]; then
        mark_as_restored "$(cat "$state.secret" - <<<"$domain" | sha256sum | cut -c-32)"
    fi
    # A full volume does not keep the server from starting.
    write "$state.domain" <<<"$domain" || true
}

# Makes the data directory from a backup. It gets its name last, so a restore that fails or is interrupted is repeated.
restore_data() {
    local options source said final=$data data=$data.restoring
    local -x PGDATA=$data
    command -v pgbackrest >/dev/null || fail "the image has no pgBackRest. Build it with --build-arg PGBACKREST=yes"
    [ -z "$(ls -A "$final")" ] || fail "$final is neither empty nor a data directory"
    mapfile -t options <<<"$PGREPLICA_RESTORE"
    source=${options[0]#--stanza=}
    [ -z "${PGREPLICA_BACKUP:-}" ] || said=$(pg_replica-stanza may-restore "$source") || fail "$said"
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
    mark_as_restored "$(openssl rand -hex 16)" "$source"
    allow_replacement
    mv -T "$data" "$final"
    sync "${final%/*}"
}

# Sets archive_arguments for the chart's own stanza. Any node may get restored data by a clone, so each has the guard.
guard_stanza() {
    archive_arguments=(-c "archive_command=pg_replica-stanza guard $(postgres -C archive_command "$@")")
    rm -f "$data/.archived_by"
    timeout 10 pg_replica-stanza announce &
    wait $! || true
}

# Prints a hash of the settings, and of the variables of pgBackRest and WAL-G, that say where WAL is archived.
archive_hash() {
    {
        postgres -C archive_command "$@"
        postgres -C archive_library "$@"
        env | sed -En '/^(PGBACKREST_(STANZA|REPO1_(PATH|.*_BUCKET|AZURE_CONTAINER))|WAL[EG]_[A-Z0-9]+_PREFIX)=/p' |
            LC_ALL=C sort
    } | sha256sum | cut -c-12
}

# Whether the data has just been copied from a cluster that may use the archive with the hash $1. The file .archived_by
# has the archive and the domain of the last start. Backups and snapshots have it. A clone keeps its own hidden files.
is_new_copy() {
    local archive='' source=''
    # The recipe of docs/backup.md writes this line, which the server's arguments override. It counts with any archive,
    # since the source may have changed its command after the backup.
    if [ ! -e "$state.passfile" ] &&
        grep -s '^archive_mode' "$data/postgresql.auto.conf" | tail -n 1 | grep -qw off; then
        return 0
    fi
    [ ! -s "$data/.archived_by" ] || read -r archive source <"$data/.archived_by"
    [[ $archive = "$1" && -n $source && $source != "${PGREPLICA_DOMAIN:-$source}" ]]
}

# A copy that archives its own timeline beside its source's makes later restores of the source follow that timeline.
# Sets archive_arguments, which prevent that. The file no_archive.HASH marks a copy's data, so that its clones know it,
# too. A second one beside the state directory outlasts a major upgrade.
protect_archive_of_source() {
    local mode hash marks command record permit=${PGREPLICA_DOMAIN:-yes}
    local problem="this server archives no WAL, because its data is a copy, and could write to its source's archive"
    local advice="If the archive is this cluster's own, set PGREPLICA_MAY_ARCHIVE=$permit on all nodes"
    local otherwise="Otherwise set archive_mode=off."
    mode=$(postgres -C archive_mode "$@") archive_arguments=()
    # Who turns archiving on in the files later means it. An argument comes back with the source's values.
    if [[ ! $mode =~ ^(on|always)$ && $* != *archive[_-]mode=* ]]; then
        rm -f "$data/.archived_by"
        return
    fi
    hash=$(archive_hash "$@") command=$(postgres -C archive_command "$@")
    # The chart of 1.6.0 archives without pg_replica-stanza, which would later take that WAL for another cluster's.
    [[ $mode = off || $command != "pgbackrest --stanza=${PGBACKREST_STANZA:-} archive-push %p" ]] ||
        rm -f "$data/restored"
    marks=("$data/no_archive.$hash" "$state.no_archive.$hash") record="$hash ${PGREPLICA_DOMAIN:-}"
    if [ "${PGREPLICA_MAY_ARCHIVE:-}" = "$permit" ]; then
        rm -f "${marks[@]}"
    elif [[ -e ${marks[0]} || -e ${marks[1]} ]] || is_new_copy "$hash"; then
        touch "${marks[@]}"
        sync "$data"
    fi
    [ "$mode" != off ] || return 0
    if [ -e "${marks[0]}" ]; then
        [[ -e $state.passfile || -z $(postgres -C archive_library "$@") ]] ||
            fail "this data is a copy, and its clones would run archive_library. Set archive_mode=off. $advice"
        echo "pg_replica entrypoint: WARNING: $problem. $advice" >&2
        printf '%s\n' "$problem" "$advice. $otherwise" >"$data/pg_replica.not_archiving" || true
        archive_arguments=(-c archive_mode=off)
    elif [[ ! -e $data/pg_replica.identity && $* = *archive[_-]command=* && $command = *%[pf]* &&
        ${PGREPLICA_MAY_ARCHIVE:-} != "$permit" ]]; then
        # A new node may yet be cloned from a copy, and its server keeps these arguments then.
        export PGREPLICA_NOT_ARCHIVING=$problem$'\n'"$advice. $otherwise"
        command="{ printenv PGREPLICA_NOT_ARCHIVING | tee pg_replica.not_archiving >&2; exit 0; }; $command"
        archive_arguments=(-c "archive_command=test -e no_archive.$hash && $command")
    fi
    # A full volume does not keep the server from starting.
    grep -qsxF "$record" "$data/.archived_by" || write "$data/.archived_by" <<<"$record" || true
}
