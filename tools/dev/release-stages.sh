# shellcheck shell=bash
# Part of ./dev: what a release must pass besides .ci/run. Loops are short, seeds are fixed, nothing takes turns.

# What -Dtest is for the tests that need the major version $1: the classes that skip a test on earlier ones, and what
# planted bugs name for it.
tests_that_need() {
    {
        grep -rlE --include='*Test.java' "assumeTrue\(.* >= $1," cluster-tests/src | sed 's,.*/,,; s,\.java$,,'
        sed -n "s/^caught $1 //p" extension/test/mutants/*.txt
    } | LC_ALL=C sort -u | awk -F'#' '!($1 in whole) { print; whole[$0] }' | paste -sd,
}

# What every site does with the image and the chart. ./dev prove plays all stories.
COMPOSE_STORIES=(founds_with_one_password runs_on_three_hosts)
KUBERNETES_STORIES=(serves_an_application follows_a_switchover survives_a_lost_host is_backed_up_and_restored
    renews_its_credentials keeps_its_majority_in_updates upgrades_the_former_chart replaces_the_former_manifest)

# $@: directories with more tests, each an executable file.
scripts_in() {
    local script
    for script in $([ $# = 0 ] || find "$@" -type f -executable | LC_ALL=C sort); do stage script "$script"; done
}

# ./dev release-tests: whatever can lose data, or make two primaries. $@ is for scripts_in.
stages_that_guard_data() {
    # Small WAL segments, a password that is quick to check, and standbys that begin without a clone. The tests that
    # need 17 or 19 do without.
    local cheap=-Dpgreplica.cheap=true
    stage heap-fixes

    # Tests on servers often wait. These use the processor time that they leave.
    beside "sim --from 1 --seeds 200" "${CHECKS_IN_TURN[@]}"
    NICE=0 beside "differential "{server,pg_ctl,promotion,shutdown,reload,standbys,failover} \
        "differential "{commands,disk,tools,pgbackrest,debian,extensions} "differential --pg 17 slots"
    # Ansible needs much processor time. AnsibleTlsTest and AnsibleUpgradeTest stay, and ./dev prove runs all.
    stage cluster-tests --slower --no-speed $cheap --without=AnsibleTest,AnsibleInventoryTest,AnsibleMinorUpgradeTest
    stage cluster-tests --pg 17 --essential --layout=witness $cheap
    stage cluster-tests --pg 17 --no-speed "-Dtest=FormerReleaseTest,CollationTest,$(tests_that_need 17)"
    stage cluster-tests --pg 18 --essential --layout=five $cheap -Dcluster.forks=3

    # These run one cluster at a time, and so leave a processor free.
    NICE=0 beside "cluster-tests --pg 16 --essential --layout=three $cheap"
    NICE=0 beside "major-upgrade 15 17 refusals asked whole removals undone rhel"
    stage cluster-tests --pg 19 --essential --layout=priority-0 $cheap -Dcluster.forks=3
    stage cluster-tests --pg 19 --no-speed "-Dtest=$(tests_that_need 19)"
    join_stages

    scripts_in "$@"
    # Last, since it leaves a library for another server in build/.
    stage assertions
}

# ./dev release-tests-more: speed, clients and packages. $@ is for scripts_in.
stages_of_the_rest() {
    stage deb
    # These have limits of speed, so nothing runs beside them.
    # The stage clients runs that class.
    stage cluster-tests --speed --without=FollowPrimarySpeedTest
    stage cluster-tests --pg 17 --speed "-Dtest=$(tests_that_need 17)"
    stage clients
    stage differential --pg 15,18 busy

    # These run one cluster at a time, and so leave a processor free.
    beside "${SMALL_CHECKS[@]}" dist
    NICE=0 beside "image compose ${COMPOSE_STORIES[*]}" "image kubernetes ${KUBERNETES_STORIES[*]}"
    stages_in_turn rpm former-clients
    join_stages

    # This has a limit of speed, too, and needs the image.
    stage image kubernetes follows_a_switchover_in_time
    scripts_in "$@"
}
