# shellcheck shell=bash disable=SC2034,SC2153 # pg_replica_upgrade shares the variables.
# pg_replica_upgrade on Debian, where postgresql-common knows the instances and their configuration is in /etc.

find_cluster() {
    local clusters
    clusters=$(pg_lsclusters --no-header |
        awk -v new="$NEW" -v wanted="$CLUSTER" '$1 < new && (wanted == "" || wanted == $1 "/" $2) { print $1 "/" $2 }')
    [ -n "$clusters" ] || fail "there is no cluster ${CLUSTER:+$CLUSTER }of a version below $NEW. See pg_lsclusters"
    [[ $clusters != *$'\n'* ]] || fail "choose one of ${clusters//$'\n'/, } with --cluster"
    OLD=${clusters%/*} NAME=${clusters#*/}
    OLD_DATA=$(pg_conftool --short "$OLD" "$NAME" show data_directory | sed 's,/*$,,')
    NEW_DATA=${OLD_DATA/\/$OLD\//\/$NEW\/}
    [ "$NEW_DATA" != "$OLD_DATA" ] || NEW_DATA=$OLD_DATA-$NEW
    OLD_BIN=/usr/lib/postgresql/$OLD/bin OLD_CONFIG=/etc/postgresql/$OLD/$NAME
    NEW_BIN=/usr/lib/postgresql/$NEW/bin NEW_CONFIG=/etc/postgresql/$NEW/$NAME
}

# After its default of a minute pg_ctl would fail, and leave a server that still seems to run and then stops.
server() { PGCTLTIMEOUT=3600 pg_ctlcluster --mode fast "$1" "$NAME" "$2"; }
boot_setting() { as_owner cat "$OLD_CONFIG/start.conf"; }
set_boot() {
    step put "/etc/postgresql/$1/$NAME/start.conf" && { [ ! -d /run/systemd/system ] || systemctl daemon-reload; }
}

# pg_dropcluster would remove the operator's files with the data directory, so it gets an empty one. Without a
# PID file to look at, it would take the new server on the same port for the old one.
forget_old() {
    as_owner mkdir -p "$WORK/empty"
    printf "%s = '%s'\n" data_directory "$WORK/empty" external_pid_file "$WORK/empty/pid" |
        step put "$OLD_CONFIG/postgresql.conf"
    pg_dropcluster "$OLD" "$NAME"
}

copy_settings() {
    make_marked "$NEW_CONFIG" 755
    echo manual >"$NEW_CONFIG/start.conf"
    tar -C "$OLD_CONFIG" --exclude=./{start.conf,log,pgdata,"$MARK"} -cf - . | tar -C "$NEW_CONFIG" -xpf -
    rewrite_paths
    pg_conftool "$NEW_CONFIG/postgresql.conf" set data_directory "$NEW_DATA"
}
