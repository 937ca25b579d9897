# shellcheck shell=bash
# Part of ./dev: all that must pass on the code of a release. Loops are short, seeds are fixed, nothing takes turns.

# What -Dtest is for the tests that need the major version $1: the classes that skip a test on earlier ones, and what
# planted bugs name for it.
tests_that_need() {
    {
        grep -rlE --include='*Test.java' "assumeTrue\(.* >= $1," cluster-tests/src | sed 's,.*/,,; s,\.java$,,'
        sed -n "s/^caught $1 //p" extension/test/mutants/*.txt
    } | LC_ALL=C sort -u | awk -F'#' '!($1 in whole) { print; whole[$0] }' | paste -sd,
}

# $@: directories with more tests, each an executable file.
stages_of_release() {
    local script
    stage heap-fixes
    NICE=0 beside "${SMALL_CHECKS[@]}" "lint java" "explore directed --short" "sim --from 1 --seeds 200"
    stages_in_turn maven-verify "$SHORT_TWIN" "${CHECKS_IN_TURN[@]}"
    join_stages

    stage deb
    stage cluster-tests --no-speed
    stage hardened
    on_arm64
    stage cluster-tests --pg 17 --essential --layout=witness
    stage cluster-tests --pg 17 --no-speed "-Dtest=FormerReleaseTest,CollationTest,$(tests_that_need 17)"
    stage cluster-tests --pg 18 --essential --layout=five -Dcluster.forks=3
    stage cluster-tests --pg 19 --essential --layout=priority-0
    stage cluster-tests --pg 19 --no-speed "-Dtest=$(tests_that_need 19)"

    # Each of these runs one cluster at a time, and so leaves a processor free.
    NICE=0 beside "image compose" "image kubernetes" "deb --pg 17" rpm dist
    stage cluster-tests --pg 16 --essential --layout=three
    stage differential server pg_ctl promotion shutdown reload standbys failover
    stage differential commands tools pgbackrest debian extensions
    stage differential --pg 17 slots
    stage major-upgrade 15 17 refusals asked whole removals undone rhel
    join_stages

    # These have limits of speed, so nothing runs beside them.
    stage cluster-tests --speed
    stage cluster-tests --pg 17 --speed "-Dtest=$(tests_that_need 17)"
    stage clients
    stage image kubernetes follows_a_switchover_in_time

    for script in $([ $# = 0 ] || find "$@" -type f -executable | LC_ALL=C sort); do stage script "$script"; done
    # Last, since it leaves a library for another server in build/.
    stage assertions
}

# Fetches and builds what many stages share. Unlike a stage it can simply be repeated, as after a failed download.
prepare_release_tests() {
    local version
    needs test-more
    need_ansible
    mkdir -p "$BUILD"
    for version in $SUPPORTED; do servers "$version" >/dev/null; done
    whole_debian 17
    need_extensions "$OWN"
    need_assertions "$OWN"
    build_former_releases 17
    # shellcheck disable=SC2086 # One word for each version.
    build_for $SUPPORTED
}

release_tests() {
    local argument directories=() only='' action=run
    for argument in "$@"; do
        case $argument in
            --only=*) only=${argument#*=} ;;
            --list | --prepare) action=$argument ;;
            *)
                [[ -d $argument && $argument != *[[:space:]]* ]] ||
                    die "release-tests takes --list, --prepare, --only=PATTERN and directories without a space in" \
                        "their path, and \"$argument\" is none of these"
                directories+=("$argument")
                ;;
        esac
    done
    if [ "$action" = --list ]; then
        LISTING=show stages_of_release "${directories[@]}"
        return
    fi
    [[ $action != run || -z $(git status --porcelain) ]] ||
        die "results are kept for a commit: commit your changes first"
    need_java
    need_c
    homes_in_memory release-tests "$@"
    [ -n "$only" ] || prepare_release_tests
    [ "$action" = run ] || return 0
    # From here on no Java is compiled that another stage runs.
    translate
    quiet_maven test-compile
    say "the preparation took $SECONDS s"
    SECONDS=0
    export PGREPLICA_SEED=1 PGREPLICA_SKIPS=release
    name_former_releases
    LOGS=$BUILD/release-tests run_remembered "$only" stages_of_release "${directories[@]}"
}
