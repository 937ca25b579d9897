# shellcheck shell=bash disable=SC2015,SC2153 # "A && B || refuse" is meant; the file "steps" has the variables.
# Steps of pg_replica_upgrade while writes pause: the primary is upgraded, and each standby takes the result from it.

# ---- on the primary

await_standbys() {
    await_all ready
    look_at_server
    [ "$(ask 'select pg_is_in_recovery()')" = f ] || refuse "this server is not the primary any more"
    look_at_cluster
    ask checkpoint
}

# The input says whether the old server starts with the machine.
begin() {
    if [ -e start.conf ]; then cat >/dev/null; else put start.conf; fi
    mark begun
    [ ! -e primary ] || ask 'select pg_replica.pause()' >/dev/null
}

# Waits a minute at most until the node that "$@" asks has replayed the primary's shutdown checkpoint.
await_replay() {
    local until=$((SECONDS + 60)) checkpoint
    checkpoint=$(cut -d' ' -f3 position)
    until [ "$("$@" -c "select pg_last_wal_replay_lsn() > '$checkpoint'")" = t ]; do
        [ "$SECONDS" -lt "$until" ] || return 1
        sleep 0.1
    done
}

# The WAL archive has files of the old timelines, so the new cluster must not use their numbers, not even for the
# history files that it archives for numbers that it has left out.
continue_timelines() {
    local last checkpoint timeline segment
    read -r _ last checkpoint <position
    timeline=$(printf %08X $((last + 1)))
    segment=$(control "$NEW_BIN" "$NEW_DATA" "Latest checkpoint's REDO WAL file")
    "$NEW_BIN/pg_resetwal" -l "$timeline${segment:8}" "$NEW_DATA" >/dev/null
    seq "$last" | sed "s,\$,\t$checkpoint\tbefore the upgrade from PostgreSQL $OLD," \
        >"$NEW_DATA/pg_wal/$timeline.history"
    # pg_resetwal has put wal_level = minimal into pg_control, with which no standby starts.
    "$NEW_BIN/postgres" --single -D "$NEW_CONFIG" -c archive_mode=off -c "wal_level=$WAL_LEVEL" postgres \
        </dev/null &>single.log || refuse "PostgreSQL $NEW does not start: $(cat single.log)"
}

upgrade() {
    local address
    [ "$(control "$OLD_BIN" "$OLD_DATA" 'Database cluster state')" = 'shut down' ] ||
        refuse "the primary was not shut down cleanly"
    control_position >position
    for address in $PEERS; do
        await_replay peer "$address" || refuse "the standby at $address has not replayed all WAL of the primary"
    done
    pg_upgrade -s "$WORK"
    continue_timelines
    say "pg_upgrade is done"
}

# The archive has all that pg_upgrade has made, and the names of the relations that it has only linked.
pack() {
    local skip=(\( -path "*/PG_${OLD}_*" -o -name pg_upgrade_output.d \) -prune -o)
    echo "pg_replica.nodes = '$NODES'" >nodes
    cd "$NEW_DATA" || exit 1
    find -L base pg_tblspc "${skip[@]}" -type f -links +1 -regex '.*/[0-9]+' -print >"$WORK/relations"
    find -L . -mindepth 1 "${skip[@]}" \( -type d ! -regex './pg_tblspc/[0-9]+' -o -type f -links 1 ! -name '*.conf' \
        ! -name postmaster.opts ! -name standby.signal ! -name "$MARK" \) -print >"$WORK/made"
    tar -chf "$ARCHIVE" -I 'gzip -1' --no-recursion -T "$WORK/made" -C "$WORK" relations position nodes
    # With this content pg_replica knows whose data the cluster begins with.
    echo 'This server was a primary.' >standby.signal
    "$NEW_BIN/initdb" --sync-only -D . >/dev/null
    mark packed
}

# As a standby the server writes to no relation. It runs without pg_replica, or the old nodes would admit it.
serve() {
    stop_helpers
    "$NEW_BIN/pg_ctl" -s -D "$NEW_CONFIG" -l serving.log start -o "-c shared_preload_libraries='$LIBRARIES' \
        -c cluster_name=$SERVING -c archive_mode=off -c wal_level=$WAL_LEVEL -c hot_standby=on -c wal_log_hints=on \
        -c primary_conninfo= -c restore_command=" 9>&- ||
        refuse "PostgreSQL $NEW does not start: $(tail -n 5 serving.log)"
    await_all linked
    mark committed
}

# ---- on a standby

download() {
    local offset=0 piece=$((32 << 20))
    : >"$ARCHIVE"
    while [ "$(stat -c %s "$ARCHIVE")" = "$offset" ]; do
        peer "$1" -c "select encode(pg_read_binary_file('$ARCHIVE', $offset, $piece, false), 'base64')" |
            base64 -d >>"$ARCHIVE" || return 1
        offset=$((offset + piece))
    done
    tar -xzf "$ARCHIVE" relations position nodes && echo "$1" >source && sync "$ARCHIVE" relations position nodes source
}

# Queries go on here while the primary works.
fetch() {
    local address told='' stopped='' primary
    say "waiting for pg_replica_upgrade $NEW on the other servers"
    while true; do
        primary=
        for address in $PEERS; do
            case $(state_of "$address") in
                old_primary) primary=$address ;;
                serving) download "$address" && break 2 ;;
                new) refuse "the node at $address runs PostgreSQL $NEW already; $BY_HAND" ;;
            esac
        done
        [ "$(ask 'select pg_is_in_recovery()')" = t ] ||
            refuse "this server has become the primary. Run the command again"
        if [ -n "$primary" ]; then
            [ -z "$stopped" ] || refuse "the primary takes writes with PostgreSQL $OLD again"
            tell "$primary" ready
            told=yes
        elif [ -n "$told" ] && [ -z "$stopped" ]; then
            stopped=yes
            # So that this server's own stop has little to write.
            ask checkpoint
        fi
        sleep 0.1
    done
    await_replay sql || refuse "this standby has not replayed all WAL of the primary"
}

# All forks and segments of the relations that pg_upgrade has linked on the primary. A standby has no unlogged ones.
link_relations() {
    local directory from
    sed 's,/[0-9]*$,,' relations | sort -u | while read -r directory; do
        from=$(compgen -G "$OLD_DATA/$(sed -E "s/PG_${NEW}_[0-9]+/PG_${OLD}_*/" <<<"$directory")")
        find "$NEW_DATA/$directory" -name '*_init' -printf '%f\n' | sed 's/_init$//' >unlogged
        sed -n "s,^$directory/,,p" relations | { grep -vxFf unlogged || true; } >wanted
        find "$from" -type f -printf '%f\n' >present
        ! grep -vxFf present wanted >missing || refuse "files are missing in $from: $(head -n 3 missing | xargs)"
        awk 'FILENAME == "wanted" { wanted[$0]; next }
            { relation = $0; sub(/(_fsm|_vm)?(\.[0-9]+)?$/, "", relation) } relation in wanted' wanted present |
            (cd "$from" && xargs -r ln -t "$NEW_DATA/$directory")
    done
}

link() {
    restore_control_file
    # The only check that the files are those of the primary: no later step would notice older ones.
    [ "$(control "$OLD_BIN" "$OLD_DATA" 'Database cluster state')" = 'shut down in recovery' ] &&
        [ "$(control "$OLD_BIN" "$OLD_DATA" "Min recovery ending loc's timeline")" = "$(cut -d' ' -f2 position)" ] &&
        [ "$(control_position)" = "$(cat position)" ] ||
        refuse "this standby has stopped at \"$(control_position)\", and the primary at \"$(cat position)\"" \
            "(system identifier, timeline, checkpoint)"
    remove "$NEW_DATA" '*.conf'
    mkdir "$NEW_DATA/pg_tblspc"
    chmod --reference="$NEW_DATA" "$NEW_DATA/pg_tblspc"
    find "$OLD_DATA/pg_tblspc" -type l -exec cp -Pt "$NEW_DATA/pg_tblspc" {} +
    tar -xzpf "$ARCHIVE" -C "$NEW_DATA" --keep-directory-symlink --anchored --exclude={relations,position,nodes}
    # As pg_upgrade does: the old server must not start on files that the new one has changed.
    mv "$OLD_DATA"/global/pg_control{,.old}
    link_relations
    : >"$NEW_DATA/standby.signal"
    "$NEW_BIN/initdb" --sync-only -D "$NEW_DATA" >/dev/null
    sync "$OLD_DATA/global"
    mark linked
    say "the data is upgraded; waiting for the other servers"
}

# The status is 3 if the primary has gone back to the old version.
await_commit() {
    local address
    while true; do
        for address in $PEERS; do
            case $(state_of "$address") in
                new) mark committed && return ;;
                serving) tell "$address" linked ;;
                old*) [ "$address" != "$(cat source)" ] || exit 3 ;;
            esac
        done
        sleep 0.1
    done
}
