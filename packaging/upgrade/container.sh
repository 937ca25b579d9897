# shellcheck shell=bash disable=SC2034,SC2153 # pg_replica_upgrade shares the variables.
# pg_replica_upgrade in a container whose image has both versions. The entrypoint runs the version that the data has,
# and no server while the file $DATA.stopped exists. At the end the new data directory takes the old one's path.

find_cluster() {
    local other
    DATA=${PGDATA%/} NAME=main
    ! mountpoint -q "$DATA" || DATA+=/pgdata
    [[ -z ${PGREPLICA_STATE:-} && ! -d /var/lib/postgresql/node ]] ||
        fail "the state directory must be in its default place, beside the data directory"
    OLD_DATA=$DATA NEW_DATA=$DATA-$NEW
    for other in "$DATA"-[1-9][0-9]; do [[ $other = "$NEW_DATA" || ! -e $other/PG_VERSION ]] || OLD_DATA=$other; done
    OLD=$(<"$OLD_DATA/PG_VERSION")
    [ "$OLD" -lt "$NEW" ] || fail "this node runs PostgreSQL $OLD already"
    [[ $OLD_DATA = "$DATA" || -e $NEW_DATA.upgrade/committed ]] ||
        fail "$OLD_DATA is left from an earlier upgrade. Run that one with --finish"
    OLD_BIN=/usr/lib/postgresql/$OLD/bin OLD_CONFIG=$OLD_DATA NEW_BIN=/usr/lib/postgresql/$NEW/bin NEW_CONFIG=$NEW_DATA
    export SUPERUSER=${POSTGRES_USER:-postgres}
}

server() {
    if [ "$2" = stop ]; then
        as_owner "$OLD_BIN/pg_ctl" -s -D "$OLD_DATA" -t 3600 -m fast stop
    else
        until as_owner "$NEW_BIN/pg_ctl" -D "$DATA" status &>/dev/null; do sleep 0.1; done
    fi
}

boot_setting() { echo auto; }
set_boot() {
    local suffix
    if [ "$(cat)" = manual ]; then
        step put "$DATA.stopped" </dev/null
        return
    fi
    if [[ $1 = "$NEW" && -e $DATA.stopped ]]; then
        for suffix in '' .pg_replica; do
            [ -d "$NEW_DATA$suffix" ] || continue
            [ -d "$DATA-$OLD$suffix" ] || as_owner mv -T "$DATA$suffix" "$DATA-$OLD$suffix"
            as_owner mv -T "$NEW_DATA$suffix" "$DATA$suffix"
        done
        as_owner sed -Ei '/upgrade.arguments.conf/d; /^pg_replica.(state_dir|nodes) /d' "$DATA"/postgresql{,.auto}.conf
        sync -f "$DATA"
    fi
    step remove "$DATA.stopped"
}
forget_old() { :; }

# The servers that the steps start need the settings that the entrypoint passes as arguments.
copy_settings() {
    local argument value
    copy_settings_in_data
    while read -r -d '' argument; do
        [[ $argument =~ ^(-c|--)?([[:alnum:]_.-]+)=(.*) ]] || continue
        value=${BASH_REMATCH[3]//\\/\\\\}
        echo "${BASH_REMATCH[2]//-/_} = '${value//\'/\'\'}'"
    done <"/proc/$(head -n 1 "$OLD_DATA/postmaster.pid")/cmdline" >arguments.conf
    printf "include '%s'\n" "$OLD_DATA/postgresql.conf" "$WORK/arguments.conf" >old.conf
    printf "\ninclude '%s'\n" "$WORK/arguments.conf" >>"$NEW_DATA/postgresql.conf"
}
