# shellcheck shell=bash
# Part of ./dev: the test of pg_replica_upgrade.

# $1 the old major version, $2 the new one, then names of stories in packaging/upgrade/test.
major_upgrade() {
    local old=${1:-15} new=${2:-17} version arguments=() files
    [ "$(id -u)" = 0 ] || die "major-upgrade needs root for its namespaces"
    build_for "$old" "$new"
    whole_debian "$new"
    for version in "$old" "$new"; do
        files=$SERVERS/$version
        [ "$version" != "$OWN" ] || files=/
        [ "$version" != "$new" ] || files=$SERVERS/$new-debian
        arguments+=("$version" "$files" "$BUILD$([ "$version" = "$OWN" ] || echo "/$version")")
    done
    packaging/try-upgrade "${arguments[@]}" "${@:3}"
}
