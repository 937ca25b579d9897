# shellcheck shell=bash disable=SC2015,SC2153 # "A && B || refuse" is meant; the file "steps" has the variables.
# Steps of pg_replica_upgrade while writes pause: the primary is upgraded, and each standby takes the result from it.

# ---- on the primary

await_standbys() {
    local missing
    while true; do
        missing=$(not_telling ready)
        [ -n "$missing" ] || break
        say_once "waiting for pg_replica_upgrade $NEW on $missing"
        ! is_time_to_look || end_if_refused
    done
    look_at_server
    [ "$(ask 'select pg_is_in_recovery()')" = f ] || refuse "this server is not the primary any more"
    look_at_cluster
    compare_checksums
    ask checkpoint
}

# The input says whether the old server starts with the machine.
begin() {
    if [ -e start.conf ]; then cat >/dev/null; else put start.conf; fi
    mark begun
    [ ! -e primary ] || ask 'select pg_replica.pause()' >/dev/null
}

# Whether the node that "$@" asks has replayed the primary's shutdown checkpoint.
has_replayed() { [ "$("$@" -c "select pg_last_wal_replay_lsn() > '$(cut -d' ' -f3 position)'" 2>/dev/null)" = t ]; }

majority_has_replayed() {
    local address count=0
    for address in $PEERS; do
        is_majority_with "$count" || ! has_replayed peer "$address" || count=$((count + 1))
    done
    is_majority_with "$count"
}

within_a_minute() {
    local until=$((SECONDS + 60))
    until "$@"; do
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
    "$NEW_BIN/postgres" --single -D "$NEW_CONFIG" -c archive_mode=off -c "wal_level=$WAL_LEVEL" \
        -c search_path=pg_catalog -c default_transaction_read_only=off -c exit_on_error=on postgres \
        <<<"$(rewrite_shared_paths)" &>single.log || refuse "PostgreSQL $NEW does not start: $(cat single.log)"
}

upgrade() {
    [ "$(control "$OLD_BIN" "$OLD_DATA" 'Database cluster state')" = 'shut down' ] ||
        refuse "the primary was not shut down cleanly"
    control_position >position
    within_a_minute majority_has_replayed || refuse "too few standbys have replayed all WAL of the primary"
    pg_upgrade -s "$WORK"
    continue_timelines
    say "pg_upgrade is done"
}

# The archive has all that pg_upgrade has made, and the names of the relations that it has only linked.
pack() {
    local spaces
    echo "pg_replica.nodes = '$NODES'" >nodes
    cd "$NEW_DATA" || exit 1
    mapfile -d '' spaces < <(tablespaces_of . "$NEW")
    find -L base "${spaces[@]}" -type f -links +1 -regex '.*/[0-9]+' -print >"$WORK/relations"
    find -L . "${spaces[@]}" -name pg_upgrade_output.d -prune -o \( -name pg_tblspc -prune -o -type d ! -name . \
        -o -type f -links 1 ! -name '*.conf' ! -name postmaster.opts ! -name standby.signal ! -name "$MARK" \) \
        -print >"$WORK/made"
    tar -chf "$ARCHIVE" -I 'gzip -1' --no-recursion -T "$WORK/made" -C "$WORK" relations position nodes
    # With this content pg_replica knows whose data the cluster begins with.
    echo 'This server was a primary.' >standby.signal
    "$NEW_BIN/initdb" --sync-only -D . >/dev/null
    mark packed
}

# Starts the new data under the name $1, with the options $2. As a standby the server writes to no relation. It runs
# without pg_replica, or the old nodes would admit it.
start_read_only() {
    stop_helpers
    "$NEW_BIN/pg_ctl" -s -D "$NEW_CONFIG" -l serving.log start -o "-c shared_preload_libraries='$LIBRARIES' \
        -c cluster_name=$1 -c archive_mode=off -c wal_level=$WAL_LEVEL -c hot_standby=on -c wal_log_hints=on \
        -c primary_conninfo= -c restore_command= -c track_activities=on ${TLS:-} ${2:-}" 9>&- ||
        refuse "PostgreSQL $NEW does not start: $(tail -n 5 serving.log)"
}

# Waits until all standbys have linked their files, or a majority has and the others are silent.
serve() {
    local missing heard
    start_read_only "$SERVING"
    heard=$SECONDS
    while true; do
        missing=$(not_telling linked)
        [ -n "$missing" ] || break
        say_once "waiting for pg_replica_upgrade $NEW on $missing"
        is_time_to_look || continue
        case $(states) in
            *new*) break ;;
            *old_primary*) fail "another node takes writes with PostgreSQL $OLD" ;;
        esac
        end_if_refused
        [ "$(not_telling %)" = "$missing" ] || heard=$SECONDS
        if ((SECONDS - heard >= PATIENCE)) && is_majority_with $(($(wc -w <<<"$PEERS") - $(wc -w <<<"$missing"))); then
            say "going on without $missing"
            mark incomplete
            break
        fi
    done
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
    tar -xzf "$ARCHIVE" relations position nodes && sync "$ARCHIVE" relations position nodes source
}

# The others have finished without this node. Without their archive, or without all WAL, it will be cloned.
fetch_late() {
    local address
    for address in $PEERS; do
        echo "$address" >source
        download "$address" 2>/dev/null || continue
        [ "$(ask "select pg_last_wal_receive_lsn() > '$(cut -d' ' -f3 position)'")" != t ] ||
            within_a_minute has_replayed sql || true
        return 0
    done
    : >position
}

fetch_from() {
    echo "$1" >source
    {
        download "$1" || return 1
        within_a_minute has_replayed sql || is_left_behind ||
            refuse "this standby has not replayed all WAL of the primary"
    } 8> >(tell_working 9>&-)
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
                serving) fetch_from "$address" && return ;;
                new_primary) fetch_late && return ;;
            esac
        done
        case $(ask 'select pg_is_in_recovery()') in
            f) refuse "this server has become the primary. Run the command again" ;;
            '') fail "$OLD/$NAME does not answer. Start it, and run the command again" ;;
        esac
        if [ -n "$primary" ]; then
            end_if_refused
            [ -z "$stopped" ] || fail "the primary takes writes with PostgreSQL $OLD again"
            tell "$primary" ready nobody_refuses
            told=yes
        elif [ -n "$told" ] && [ -z "$stopped" ]; then
            stopped=yes
            # So that this server's own stop has little to write.
            ask checkpoint
        fi
        sleep 0.1
    done
}

# All forks and segments of the relations that pg_upgrade has linked on the primary. A standby has no unlogged ones.
# $1 is the catalog version of the old data.
link_relations() {
    local directory from
    sed 's,/[0-9]*$,,' relations | sort -u | while read -r directory; do
        from=$OLD_DATA/$(sed -E "s/PG_${NEW}_[0-9]+/PG_${OLD}_$1/" <<<"$directory")
        find "$NEW_DATA/$directory" -name '*_init' -printf '%f\n' | sed 's/_init$//' >unlogged
        sed -n "s,^$directory/,,p" relations | { grep -vxFf unlogged || true; } >wanted
        find "$from" -type f -printf '%f\n' >present
        ! grep -vxFf present wanted >missing || refuse "files are missing in $from: $(head -n 3 missing | xargs)"
        awk 'FILENAME == "wanted" { wanted[$0]; next }
            { relation = $0; sub(/(_fsm|_vm)?(\.[0-9]+)?$/, "", relation) } relation in wanted' wanted present |
            (cd "$from" && xargs -r ln -t "$NEW_DATA/$directory")
    done
}

# The only check that the files are those of the primary: no later step would notice older ones.
is_at_position() {
    [ "$(control "$OLD_BIN" "$OLD_DATA" 'Database cluster state')" = 'shut down in recovery' ] &&
        [ "$(control "$OLD_BIN" "$OLD_DATA" "Min recovery ending loc's timeline")" = "$(cut -d' ' -f2 position)" ] &&
        [ "$(control_position)" = "$(cat position)" ]
}

link_tablespaces() { find "$OLD_DATA/pg_tblspc" -maxdepth 1 -type l -exec cp -Pft "$NEW_DATA/pg_tblspc" {} +; }

# The new data directory stays as initdb has made it, so the cluster clones it. The old data stays until --finish.
give_up_data() {
    control "$OLD_BIN" "$OLD_DATA" 'Database system identifier' | put position
    echo "pg_replica.nodes = '$NODES'" | put nodes
    link_tablespaces
    "$NEW_BIN/initdb" --sync-only -D "$NEW_DATA" >/dev/null
    mv "$OLD_DATA"/global/pg_control{,.old}
    sync "$OLD_DATA/global"
    mark committed
    say "the other nodes were upgraded without this one, whose files cannot be linked. It will be cloned"
}

link() {
    local catalog
    restore_control_file
    catalog=$(control "$OLD_BIN" "$OLD_DATA" 'Catalog version number')
    if ! is_at_position && is_left_behind; then
        give_up_data
        return
    fi
    is_at_position ||
        refuse "this standby has stopped at \"$(control_position)\", and the primary at \"$(cat position)\"" \
            "(system identifier, timeline, checkpoint)"
    remove "$NEW_DATA" '*.conf'
    mkdir "$NEW_DATA/pg_tblspc"
    chmod --reference="$NEW_DATA" "$NEW_DATA/pg_tblspc"
    link_tablespaces
    tar -xzpf "$ARCHIVE" -C "$NEW_DATA" --keep-directory-symlink --anchored --exclude={relations,position,nodes}
    has_checksums "$OLD_BIN" "$OLD_DATA" || ! has_checksums "$NEW_BIN" "$NEW_DATA" ||
        refuse "the primary has data checksums, and this standby has none. $ENABLE_CHECKSUMS"
    # As pg_upgrade does: the old server must not start on files that the new one has changed.
    mv "$OLD_DATA"/global/pg_control{,.old}
    link_relations "$catalog"
    : >"$NEW_DATA/standby.signal"
    "$NEW_BIN/initdb" --sync-only -D "$NEW_DATA" >/dev/null
    sync "$OLD_DATA/global"
    mark linked
    say "the data is upgraded; waiting for the other servers"
}

# A standby does not start with lower values than those in the primary's control file.
limits_of_primary() {
    LC_ALL=C "$NEW_BIN/pg_controldata" "$NEW_DATA" |
        sed -nE 's/_xact/_transaction/; s/^(max_[a-z_]+) setting: */-c \1=/p' | paste -sd' '
}

# The status is 3 if the primary has gone back to the old version. If it stays silent, each standby starts its linked
# data for the others to see, and a majority commits the upgrade without it.
await_commit() {
    local address heard=$SECONDS linked shown=
    while true; do
        linked=0
        for address in $PEERS; do
            case $(state_of "$address") in
                new*) break 2 ;;
                serving) tell "$address" linked sleep 0.2 && heard=$SECONDS ;;
                linked) linked=$((linked + 1)) ;;
                old_primary) refusals >&2 && exit 3 ;;
                old) [ "$address" != "$(<source)" ] || { refusals >&2 && exit 3; } ;;
            esac
        done
        if ((SECONDS - heard >= PATIENCE)); then
            say_once "the primary is silent; going on without it when a majority has linked its files"
            ! is_majority_with "$linked" || break
            [ -n "$shown" ] || start_read_only "${SERVING}_linked" "$(limits_of_primary)"
            shown=yes
        fi
        sleep 0.1
    done
    mark committed
}
