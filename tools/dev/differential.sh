# shellcheck shell=bash
# Part of ./dev: the same acts on a cluster and on plain streaming replication, held against docs/differences.md.

# Debian's packages, without "postgresql-VERSION-", of what DifferentialExtensions.java loads.
EXTENSION_PACKAGES="postgis-3 postgis-3-scripts cron pgaudit pg-qualstats pg-stat-kcache pg-wait-sampling hypopg \
set-user plpgsql-check pllua partman"

# $@: [--pg VERSIONS] [PART...]. Without a part, all but busy-short and cassert.
differential() {
    local argument version versions part parts=()
    need_c
    homes_in_memory differential "$@"
    for argument in "$@"; do
        case $argument in
            server | suites | pg_ctl | promotion | commands | tools | pgbackrest | debian | extensions | slots | \
                standbys | failover | shutdown | reload | disk | counters | busy | busy-short | cassert)
                parts+=("$argument")
                ;;
            --pg | --pg=* | [1-9]*) ;;
            *) die "differential does not know \"$argument\". It takes: [--pg VERSIONS]" \
                "[server|suites|pg_ctl|promotion|commands|tools|pgbackrest|debian|extensions|slots|" \
                "standbys|failover|shutdown|reload|disk|counters|busy|busy-short|cassert...]" ;;
        esac
    done
    [ ${#parts[@]} != 0 ] ||
        parts=(server pg_ctl promotion shutdown reload standbys failover commands tools pgbackrest debian extensions
            slots disk counters busy suites)
    versions=$(versions_in "$@")
    for version in ${versions:-$OWN}; do
        for part in "${parts[@]}"; do
            say "differential: $part on PostgreSQL $version"
            differential_part "$version" "$part"
        done
    done
}

# $1 the major version, $2 the part.
differential_part() {
    local test
    case $2 in
        server) test=DifferentialTest ;;
        pg_ctl) test=DifferentialStops#pgCtlDoesWhatThePageSays ;;
        promotion) test=DifferentialStops#aSlowPromotionDoesWhatThePageSays ;;
        shutdown) test=DifferentialStops#aShutdownKeepsTheWalThatThePageSays ;;
        reload) test=DifferentialReload ;;
        standbys) test=DifferentialStandbys ;;
        failover) test=DifferentialFailover ;;
        counters) test=DifferentialCounters ;;
        commands) test=DifferentialCommands#commandsAreTreatedAsThePageSays ;;
        disk) test=DifferentialCommands#aFailingArchiveIsTreatedAsThePageSays ;;
        slots)
            test=DifferentialSlots
            [ "$1" -ge 17 ] || return 0
            ;;
        busy-short) test=DifferentialBusy#inShort ;;
        busy) test=DifferentialBusy#threeNodes+fiveNodesWithUnequalDelays+twoNodesAndAWitness ;;
        tools) test=DifferentialTools#tools ;;
        pgbackrest | debian)
            test=DifferentialTools#$2
            if [ "$1" != "$OWN" ]; then
                say "NOT TESTED: $2 on PostgreSQL $1, since these programs are for this machine's server"
                return
            fi
            command -v pgbackrest >/dev/null || install_packages --no-install-recommends pgbackrest
            ;;
        suites)
            test=DifferentialSuites
            tools/servers "$SERVERS" "$1-source"
            ;;
        extensions)
            test=DifferentialExtensions,FirstWritesTest
            need_extensions "$1"
            [ "$1" = "$OWN" ] || local -x PGREPLICA_SERVERS=$SERVERS/extensions
            ;;
        cassert)
            with_assertions "$1" --short
            return
            ;;
    esac
    cluster_tests --pg "$1" --short -Dtest="$test" -Dpgreplica.cheap=true
}

# For the major version $1.
need_extensions() {
    local package missing=()
    if [ "$1" != "$OWN" ]; then
        # Debian has TimescaleDB for 17.
        [ "$1" != 17 ] || local EXTENSION_PACKAGES="$EXTENSION_PACKAGES timescaledb"
        EXTENSIONS=$EXTENSION_PACKAGES tools/servers "$SERVERS" "$1-extensions"
        return
    fi
    for package in $EXTENSION_PACKAGES; do
        [ -d "/usr/share/doc/postgresql-$1-$package" ] || missing+=("postgresql-$1-$package")
    done
    [ ${#missing[@]} = 0 ] || install_packages --no-install-recommends "${missing[@]}"
}

# Builds a server of the major version $1 with --enable-cassert.
need_assertions() {
    [ -d "$SERVERS/$1-cassert/bin" ] || install_packages bison flex pkg-config libicu-dev libsystemd-dev zlib1g-dev
    tools/servers "$SERVERS" "$1-cassert"
}

# The cluster tests that the option $2 chooses, on a server of the major version $1 with assertions.
with_assertions() {
    local programs=$SERVERS/$1-cassert/bin
    need_assertions "$1"
    env PG_CONFIG="$programs/pg_config" "PGREPLICA_PG_BIN_$1=$programs" PGREPLICA_PG="$1" ./dev cluster-tests "$2"
}
