# shellcheck shell=bash
# Part of ./dev: chooses and runs the JUnit tests on real servers.

# The cluster tests that have the tag $1, as CLASS#METHOD or CLASS.
tagged() {
    awk -v tag="@Tag(\"$1\")" '
        index($0, tag) { found = 1 }
        { sub(/^public /, "") }
        /^class / { class = $2; if (found) print class; found = 0 }
        found && sub(/^    void /, "") { sub(/\(.*/, ""); print class "#" $0; found = 0 }
    ' cluster-tests/src/test/java/pgreplica/clustertests/*/*Test.java | LC_ALL=C sort
}

# What -Dtest is for the turn $1, which is 0 to 17. Of the tests with the tag "turn", every 18th runs. With $2, the
# version of a run of essential tests, every third of those runs, and all that planted bugs name for this version.
tests_of_turn() {
    if [ -z "$2" ]; then
        echo '*Test'
        tagged turn | awk -v turn="$1" 'NR % 18 != turn { print "!" $0 }'
    else
        tagged essential | awk -v turn="$1" 'NR % 3 == int(turn / 6)'
        sed -n "s/^caught $2 //p" extension/test/mutants/*.txt
    fi | paste -sd,
}

# What -Dtest is for a run that goes on: all classes but those with a report in $PGREPLICA_REPORTS.
tests_that_remain() {
    {
        # The last two need no server and read the whole tree. ./dev unit runs them.
        printf '%s\n' '*Test' '!ManualTest' '!PackagingTest'
        [ -z "${PGREPLICA_REPORTS:-}" ] ||
            grep -ls '</testsuite>' "$PGREPLICA_REPORTS"/TEST-*.clustertests.*.xml |
            sed -E 's/.*\.([A-Za-z]+Test)[-0-9]*\.xml$/!\1/' || true
    } | paste -sd,
}

# What -Dtest is for each run of Maven, one a line, if no test is named. $1 is "none" if no test is left out.
# $2, if not empty, lists classes that run elsewhere.
runs_of_all_tests() {
    # Beside the servers of three other tests, its compiler gets too little processor time to end within its limit.
    local alone=InstallByHandTest remaining
    remaining=$(tests_that_remain)${2:+,!${2//,/,!}}
    [[ $1 != none || $remaining == *"!$alone"* ]] || echo "$alone"
    echo "$remaining,!$alone"
}

# The programs without which some cluster tests are left out. Two commands at a time take turns.
need_companions() (
    flock 9
    command -v haproxy >/dev/null || (install_packages haproxy) || true
    (need_pgbouncer) || true
    (need_browser) || say "NOT TESTED: the health port's page, without Chromium"
    command -v strace >/dev/null || (install_packages strace) || true
    command -v gdb >/dev/null || (install_packages gdb) || true
    command -v arping >/dev/null || (install_packages iputils-arping) || true
    [ -f /usr/share/i18n/locales/de_DE ] || (install_packages locales) || true
) 9>"$BUILD/companions.lock"

# The cluster tests take the extension from build/; nothing is installed. With --short those with the tag "long" are
# left out, and with --turn=N also those whose turn it is not. --slower runs only those with the tag "long" or "turn".
cluster_tests() {
    local version groups='' turn='' excluded=none failed=0 properties=() traces begun reports runs=('') tests
    local basic='' layout='' without='' name speed='' slower=''
    for argument in "$@"; do
        case $argument in
            -D*) properties+=("$argument") ;;
            --essential) groups=essential ;;
            --basic) basic=$(basic_tests) excluded=long ;;
            --layout=three | --layout=five | --layout=witness | --layout=priority-0)
                layout=${argument#*=}
                properties+=("-Dpgreplica.layout=$layout")
                ;;
            --short) excluded=long ;;
            --slower) slower=',!long & !turn' ;;
            --long-loops) properties+=(-Dpgreplica.longLoops=true) ;;
            --speed) speed=only properties+=(-Dpgreplica.speed=true -Dcluster.forks=1) ;;
            --no-speed) speed=none ;;
            --without=?*) without=${argument#*=} ;;
            --turn=[0-9] | --turn=1[0-7]) excluded=long turn=${argument#*=} ;;
            --pg | --pg=* | [1-9]*) ;;
            *) die "cluster-tests does not know \"$argument\"." \
                "It takes: [--pg VERSION] [--essential] [--basic | --short | --slower | --turn=0..17] [-Dtest=NAME]" \
                "[--without=CLASSES] [--layout=three|five|witness|priority-0] [--long-loops] [--speed | --no-speed]" ;;
        esac
    done
    [[ -z $without || -z $basic$turn && ${properties[*]} != *-Dtest=* ]] ||
        die "cluster-tests takes --without only if no other option names the tests"
    version=$(versions_in "$@")
    [ "${version%%[!0-9]*}" = "$version" ] || die "cluster-tests takes one version at a time, not ${version//$'\n'/ }"
    build_for ${version:+"$version"}
    if [ -n "$basic" ]; then
        properties+=("-Dtest=$basic")
    else
        build_variants "${version:-$PGREPLICA_PG}" "$groups"
        need_companions
        pack
        [[ -n $groups || ${version:-$OWN} != "$OWN" ]] || build_debs_for_tests "${properties[*]}"
    fi
    # All copies of conda-forge's server load the library from one directory, and tests install different builds there.
    [ ! -d "$SERVERS/${version:-$PGREPLICA_PG}/conda-meta" ] || properties+=(-Dcluster.forks=1)
    # Only long tests need the backup tools and sqlsmith.
    [ "$excluded$groups" != none ] || { command -v pgbackrest && command -v barman; } >/dev/null ||
        (install_packages --no-install-recommends pgbackrest barman) || true
    [ "$excluded$groups" != none ] || command -v sqlsmith >/dev/null || (install_packages sqlsmith) || true
    # Only MigrationTest needs the other failover managers.
    [ "$excluded$groups" != none ] || [[ ${properties[*]} == *-Dtest=* && ${properties[*]} != *Migration* ]] ||
        fetch_managers || true
    [ "$excluded$groups" != none ] || [[ ${properties[*]} == *-Dtest=* && ${properties[*]} != *Ansible* ]] ||
        fetch_for_ansible_hosts || say "NOT TESTED: the Ansible role, whose packages cannot be fetched here"
    [ "$excluded$groups" != none ] || [[ ${properties[*]} == *-Dtest=* && ${properties[*]} != *Production* ]] ||
        fetch_for_production_hosts || true
    if [ "$version" = 17 ] && [ -z "$groups" ] && ! (tools/servers "$SERVERS" 17-libc); then
        say "NOT TESTED: servers with two versions of libc, of which the other cannot be fetched here"
    fi
    if [ -n "$turn" ]; then
        properties+=("-Dtest=$(tests_of_turn "$turn" "${groups:+${version:-$PGREPLICA_PG}}")")
        groups=''
    fi
    [ -z "${PGREPLICA_REPORTS:-}" ] || properties+=("-Dtests.reports=$PGREPLICA_REPORTS")
    [ "$speed" != only ] || groups="${groups:+$groups & }speed"
    [[ ${properties[*]} == *-Dtest=* ]] || mapfile -t runs < <(runs_of_all_tests "$excluded$groups" "$without")
    [ "$speed" != none ] || excluded+=,speed
    # Each stage or version has its own directory: the traces of another one may be written at this moment.
    name=$(basename "${PGREPLICA_REPORTS:-${version:-$PGREPLICA_PG}}" .reports)
    traces=$BUILD/traces/$name
    # A run that goes on answers for the traces and reports of its earlier part, too.
    [ -d "${PGREPLICA_REPORTS:-}" ] || rm -rf "$traces"
    begun=$(mktemp)
    [[ -z ${PGREPLICA_REPORTS:-} || -z ${runs[0]} ]] || touch -d @0 "$begun"
    for tests in "${runs[@]}"; do
        PGREPLICA_PG=${version:-$PGREPLICA_PG} quiet_maven -pl cluster-tests -am -Dcluster.skip=false \
            -DexcludedGroups="$excluded$slower${layout:+,not-$layout}" ${tests:+"-Dtest=$tests"} \
            -Dgroups="$groups" ${version:+-Dsurefire.reportNameSuffix="$version" -DtempDir="surefire-$name"} \
            -Dpgreplica.traces="$traces" -Dpgreplica.crashes=true \
            -Dsurefire.failIfNoSpecifiedTests=false "${properties[@]}" test || failed=1
    done
    # A name that fits no test runs none, and Maven is content with that.
    reports=(harness cluster-tests)
    [ -z "${PGREPLICA_REPORTS:-}" ] || reports=("$PGREPLICA_REPORTS")
    mapfile -t reports < <(find "${reports[@]}" -name "TEST-*${version:-Test}.xml" -newer "$begun")
    if [ ${#reports[@]} = 0 ]; then
        say "no test ran: is there one by the name that ${properties[*]} gives?"
        failed=1
    elif grep -qE '<skipped| tests="0"' "${reports[@]}"; then
        "$JAVA_HOME/bin/java" "$QUICK_JIT" tools/SkippedTests.java "${reports[@]}" >&2
    fi
    rm -f "$begun"
    replay_kept_traces "$traces" || failed=1
    # The traces of a run that went well tell nothing more.
    [ "$failed" = 1 ] || rm -rf "$traces"
    return "$failed"
}

# Replays the traces of real servers on the JVM, which must give the same answers.
replay_kept_traces() {
    local traces
    traces=$(find "$1" -type f 2>/dev/null) || return 0
    [ -n "$traces" ] || return 0
    # shellcheck disable=SC2086
    (JAVA_JIT=$QUICK_JIT java_main simulator pgreplica.simulator.trace.TraceMain replay --brief $traces)
}
