# shellcheck shell=bash
# Part of ./dev: the test of pg_replica_upgrade.

# The tree that has the server of the major version $1, and the directory of its build.
server_tree_of() { if [ "$1" = "$OWN" ]; then echo /; else echo "$SERVERS/$1"; fi; }
build_of() { if [ "$1" = "$OWN" ]; then echo "$BUILD"; else echo "$BUILD/$1"; fi; }

# $1 the old major version, $2 the new one, then names of stories in packaging/test/upgrade/test.
major_upgrade() {
    local old=${1:-15} new=${2:-17}
    [ "$(id -u)" = 0 ] || die "major-upgrade needs root for its namespaces"
    build_for "$old" "$new"
    whole_debian "$new"
    packaging/test/try-upgrade "$old" "$(server_tree_of "$old")" "$(build_of "$old")" \
        "$new" "$SERVERS/$new-debian" "$(build_of "$new")" "${@:3}"
}
