# shellcheck shell=bash disable=SC2034,SC2153 # pg_replica_upgrade shares the variables.
# pg_replica_upgrade on Debian, where postgresql-common knows the instances and their configuration is in /etc.

find_cluster() {
    local clusters
    clusters=$(pg_lsclusters --no-header |
        awk -v new="$NEW" -v wanted="$CLUSTER" '$1 < new && (wanted == "" || wanted == $1 "/" $2) { print $1 "/" $2 }')
    [ -n "$clusters" ] || fail "there is no cluster ${CLUSTER:+$CLUSTER }of a version below $NEW. See pg_lsclusters"
    [[ $clusters != *$'\n'* ]] || fail "choose one of ${clusters//$'\n'/, } with --cluster"
    OLD=${clusters%/*} NAME=${clusters#*/}
    OLD_DATA=$(pg_conftool --short "$OLD" "$NAME" show data_directory)
    NEW_DATA=${OLD_DATA/\/$OLD\//\/$NEW\/}
    [ "$NEW_DATA" != "$OLD_DATA" ] || NEW_DATA=$OLD_DATA-$NEW
    OLD_BIN=/usr/lib/postgresql/$OLD/bin OLD_CONFIG=/etc/postgresql/$OLD/$NAME
    NEW_BIN=/usr/lib/postgresql/$NEW/bin NEW_CONFIG=/etc/postgresql/$NEW/$NAME
}

server() { pg_ctlcluster --mode fast "$1" "$NAME" "$2"; }
boot_setting() { as_owner cat "$OLD_CONFIG/start.conf"; }
set_boot() {
    step put "/etc/postgresql/$1/$NAME/start.conf" && { [ ! -d /run/systemd/system ] || systemctl daemon-reload; }
}
drop_old() { pg_dropcluster "$OLD" "$NAME"; }

copy_settings() {
    mkdir -p "$NEW_CONFIG"
    echo manual >"$NEW_CONFIG/start.conf"
    tar -C "$OLD_CONFIG" --exclude=./{start.conf,log,pgdata} -cf - . | tar -C "$NEW_CONFIG" -xpf -
    rewrite_paths
    pg_conftool "$NEW_CONFIG/postgresql.conf" set data_directory "$NEW_DATA"
}
