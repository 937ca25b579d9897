# shellcheck shell=bash disable=SC2034,SC2153 # pg_replica_upgrade shares the variables.
# pg_replica_upgrade with PGDG's packages for RHEL. The instance 15/main is the unit postgresql-15, and any other,
# 15/NAME, is postgresql-15-NAME. A unit names its data directory, which has the configuration files.

unit() { if [ "$NAME" = main ]; then echo "postgresql-$1"; else echo "postgresql-$1-$NAME"; fi; }
data_of() { systemctl show --value -p Environment "$(unit "$1")" | sed -nE 's,(^|.* )PGDATA=([^ ]*[^ /]).*,\2,p'; }

find_cluster() {
    local version found=()
    NAME=main
    [ -z "$CLUSTER" ] || NAME=${CLUSTER#*/}
    for version in $(seq 15 $((NEW - 1))); do
        [[ -z $CLUSTER || $CLUSTER = "$version/$NAME" ]] || continue
        [ ! -e "$(data_of "$version")/PG_VERSION" ] || found+=("$version")
    done
    [ ${#found[@]} != 0 ] || fail "no unit $(unit VERSION) of a version below $NEW has a data directory"
    [ ${#found[@]} = 1 ] || fail "choose one of ${found[*]/%//$NAME} with --cluster"
    OLD=${found[0]} OLD_DATA=$(data_of "${found[0]}") NEW_DATA=$(data_of "$NEW")
    [ -n "$NEW_DATA" ] || fail "there is no unit $(unit "$NEW") that sets PGDATA"
    OLD_BIN=/usr/pgsql-$OLD/bin OLD_CONFIG=$OLD_DATA NEW_BIN=/usr/pgsql-$NEW/bin NEW_CONFIG=$NEW_DATA
}

server() { systemctl "$2" "$(unit "$1")"; }
boot_setting() { systemctl is-enabled "$(unit "$OLD")" || true; }
set_boot() {
    if [ "$(cat)" = enabled ]; then systemctl -q enable "$(unit "$1")"; else systemctl -q disable "$(unit "$1")"; fi
}
forget_old() { :; }

copy_settings() {
    copy_settings_in_data
    rewrite_paths
}
