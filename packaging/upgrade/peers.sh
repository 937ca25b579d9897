# shellcheck shell=bash disable=SC2034,SC2153 # The file "steps" shares the variables.
# How the commands of pg_replica_upgrade learn of each other: by queries on PostgreSQL's port, as the nodes' role.

# After so many seconds of silence a majority goes on without a node.
PATIENCE=30
# In the old data directory, where the other nodes can read it: why the last command here has refused.
REFUSAL=pg_replica_upgrade.refused

# $1 is the host:port of another node.
peer() {
    local limits='keepalives_idle=5 keepalives_interval=5 keepalives_count=3 tcp_user_timeout=20000'
    PGPASSFILE=$PASSFILE sql -h "$(tr -d '[]' <<<"${1%:*}")" -p "${1##*:}" -U "$ROLE" \
        -d "$OPTIONS dbname=postgres options='$SESSION' $limits" "${@:2}"
}

# Prints what the node $1 is: old_primary, old, serving, linked, new, new_primary, or silent.
state_of() {
    peer "$1" -c "select case current_setting('cluster_name') when '$SERVING' then 'serving'
        when '${SERVING}_linked' then 'linked'
        else case current_setting('server_version_num')::int / 10000 when $NEW then 'new' else 'old' end
            || case when current_setting('in_hot_standby')::bool then '' else '_primary' end end" 2>/dev/null ||
        echo silent
}

states() { for address in $PEERS; do state_of "$address"; done; }
is_left_behind() { [[ $(states) = *new_primary* ]]; }
# Whether this node and $1 others are a majority.
is_majority_with() { [ $((2 * $1)) -ge "$(wc -w <<<"$PEERS")" ]; }

# A standby tells the node $1 that it is $2 by a session, which lasts while the command $3... succeeds.
tell() {
    while echo 'select;' && "${@:3}"; do :; done 2>/dev/null |
        PGAPPNAME="$SERVING $2 $NODE" peer "$1" &>/dev/null || true
}
input_is_open() { read -r -t 1 || [ $? -gt 128 ]; }
# Keeps the primary waiting for this standby, until the input ends.
tell_working() { [ ! -e source ] || tell "$(<source)" working input_is_open; }

# Prints the standbys that do not tell this server the pattern $1. The session of a lost host stays, but is idle.
not_telling() {
    ask "select string_agg(node, ', ') from unnest(string_to_array('$STANDBYS', ',')) node
        where not exists (select from pg_stat_activity where application_name like '$SERVING $1 ' || node
            and usename = '$ROLE' and coalesce(state_change > now() - interval '10 s', true))"
}

forget_refusal() { remove "$OLD_DATA/$REFUSAL"; }
# An empty refusal ends no other command. It tells the next one here that Ctrl-C has undone the last.
note_interruption() { (umask 077 && : >"$OLD_DATA/$REFUSAL"); }
was_interrupted() { [[ ! -e $OLD_DATA/$REFUSAL || -s $OLD_DATA/$REFUSAL ]] || echo yes; }
# Only the first reason of a run is kept.
publish_refusal() {
    [[ $ACTION = upgrade && -e $OLD_DATA/pg_replica.identity && ! -e $OLD_DATA/$REFUSAL ]] || return 0
    (umask 077 && put "$OLD_DATA/$REFUSAL" <<<"$*") || true
}

# Prints the refusals of other nodes. One from before this command began counts only after a minute, in which the
# operator can run the command there again.
refusals() {
    local address why seconds=$(($(date +%s) - BEGAN + 1))
    for address in $PEERS; do
        why=$(peer "$address" -c "select encode(pg_read_binary_file('$REFUSAL', 0, 2000, true), 'base64')
            from pg_stat_file('$REFUSAL', true) where $seconds > 60 or modification > now() - interval '$seconds s'" \
            2>/dev/null | base64 -d) || continue
        [ -z "$why" ] || echo "the command at $address has refused: $why"
    done
}

# Waits a moment, and is true every other second: a look at all nodes costs a connection to each.
is_time_to_look() {
    sleep 0.1
    [ "$SECONDS" -ge "${NEXT_LOOK:-1}" ] && NEXT_LOOK=$((SECONDS + 2))
}
nobody_refuses() { ! is_time_to_look || [ -z "$(refusals)" ]; }
end_if_refused() {
    local why
    why=$(refusals)
    [ -z "$why" ] || fail "$why"
}
