# shellcheck shell=bash
# Part of ./dev: all tests, in their short form, in their long form, and those that a change can break.

# Servers sync their files all the time: with plenty of memory nobody has to wait for a disk. $@ is the command that
# runs. Root starts it again with a /dev/shm of its own, which ends with it, and whose huge pages make a cluster a fifth
# cheaper. Others get the machine's, unless no program may run from there: those of the servers lie in their homes.
homes_in_memory() {
    local available free mount="mount -t tmpfs -o huge=within_size homes /dev/shm"
    available=$(sed -n 's/^MemAvailable: *\([0-9]*\) kB$/\1/p' /proc/meminfo)
    [[ -z ${PGREPLICA_HOMES:-} && $available -ge 12000000 ]] || return 0
    if [[ $ROOT != /dev/shm/* ]] && unshare --mount sh -c "$mount" 2>/dev/null; then
        PGREPLICA_HOMES=/dev/shm exec unshare --mount sh -c "$mount"' && exec ./dev "$@"' - "$@"
    fi
    free=$(df -k --output=avail /dev/shm 2>/dev/null | tail -n 1)
    [ "${free:-0}" -lt 8000000 ] || grep -q '^[^ ]* /dev/shm [^ ]* [^ ]*noexec' /proc/mounts ||
        export PGREPLICA_HOMES=/dev/shm
}

# Which of the slower tests ./dev test-more runs: 0 to 17. It follows from the committed code alone, so a rebase or a
# change of the manual keeps it.
turn_of_code() {
    local sum
    sum=$(git ls-tree HEAD core codec entry extension 2>/dev/null | cksum) || true
    echo $((${sum%% *} % 18))
}

SMALL_CHECKS=(alerts chart workflows ansible-lint first-command stages rebuild "arm64 --syntax" "lint c shell" wire)
SHORT_TWIN="twin --promises 200000 1"
SHORT_SEARCH="--short --deviations 1 --walks 50 --seed 1"
# ./dev test-more runs one of these. The first three compile the generated C once more, which costs more than their run.
CHECKS_IN_TURN=("verify 30000 1" "sanitized 15000 1" "fuzz 2" "explore split-brain $SHORT_SEARCH" containers
    "explore durability $SHORT_SEARCH")

# Runs the stages of the function $1 for the command $2... of ./dev.
run_tests() {
    need_java
    need_c
    homes_in_memory "${@:2}"
    run_stages "$1" "${@:3}"
}

# The cluster tests of ./dev test: election, failover, fencing, switchover, rejoin, and no commit lost. They need
# nothing but a server.
BASIC_TESTS=(
    ColdStartTest#nodesThatAreEqualAgreeOnOnePrimary
    KilledPrimaryTest#allProcessesKilled
    FencingTest#aFrozenPrimaryAcknowledgesNothingWhenItThaws
    RequestedFailoverTest#asynchronousCommitsAreHandedOverAsWell
    RejoinTest#aDivergedPrimaryIsRewound
    CloneTest#aWipedNodeClones
    QuorumElectionTest#theStandbyThatConfirmedIsPromoted
)

# What -Dtest is for them. Maven would pass over a name that fits no test.
basic_tests() {
    local test
    for test in "${BASIC_TESTS[@]}"; do
        grep -rqF --include="${test%#*}.java" "void ${test#*#}(" cluster-tests/src || die "there is no test $test"
    done
    with_commas "${BASIC_TESTS[@]}"
}

# The same on each commit. The seeded simulation is among the simulator's unit tests; maven-verify runs more seeds.
stages_of_test() {
    # shellcheck disable=SC2034 # For tools/run-stage: a run that passes fits on one screen.
    PROGRESS_SECONDS=90
    stage translate
    stage compile-tests
    # Two JVMs, so that both processors have work.
    WITH="JAVA_TOOL_OPTIONS=${JAVA_TOOL_OPTIONS:-} -Dseeds=3 -Draft.seeds=20 -DforkCount=2" \
        beside "unit core codec entry simulator"
    stage build
    stage cluster-tests --basic -Dpgreplica.cheap=true
}

# Without --pg: everything on the server that pg_config names, and what is essential on others.
stages_of_test_more() {
    local version versions turn
    versions=$(versions_in "$@")
    # PostgreSQL 17, 18 and 19 take turns, and so do the slower cluster tests that no planted bug names.
    turn=$(turn_of_code)
    beside "${SMALL_CHECKS[@]}"
    # The client libraries give a node 300 ms to answer. At the lowest priority their tests wait longer for a processor.
    NICE=0 beside libraries
    stage translate
    [ "$(cat tools/heap-fixes.shown)" = "$(heap_fixes_key)" ] || stage heap-fixes
    # From here on no Java is compiled that another stage runs.
    stage compile-tests
    # Lines of about the same length, so that both processors have work until the end.
    beside "lint java"
    beside maven-verify
    beside "$SHORT_TWIN" "${CHECKS_IN_TURN[turn % 6]}"
    beside "explore directed --short"
    stage build
    stage deb
    for version in $versions; do stage cluster-tests --pg "$version" --no-speed; done
    [ -n "$versions" ] || cluster_tests_of_turn "$turn"
    stage differential busy-short
    stage hardened
    for version in $versions; do
        join_stages
        stage cluster-tests --pg "$version" --speed
    done
}

# The cluster tests of the turn $1 on this machine's server, and beside them a few on 17, 18 or 19, and on 16.
cluster_tests_of_turn() {
    # Small WAL segments, a password that is quick to check, and standbys that begin without a clone.
    local version versions=() others=() cheap=-Dpgreplica.cheap=true
    for version in $(fetched $((17 + $1 % 3))); do
        versions+=("$version")
        others+=("cluster-tests --pg $version --essential --turn=$1 $cheap -Dcluster.forks=2")
    done
    for version in $(fetched 16); do
        versions+=("$version")
        others+=("cluster-tests --pg $version --essential -Dtest=KilledPrimaryTest#allProcessesKilled")
    done
    [ ${#versions[@]} = 0 ] || stage servers "${versions[@]}"
    # These few tests take less time than the compiler's optimiser would.
    NICE=0 WITH="OTHERS_CFLAGS=-O0 -g0" beside "${others[@]}"
    stage cluster-tests --turn="$1" "$cheap"
}

# Fetches the servers of the major versions $@, except this machine's own, and prints the versions that are there.
# Where nothing may be skipped it prints all, and leaves the fetching to their stages.
fetched() {
    local version
    for version in "$@"; do
        [ "$version" != "$OWN" ] || continue
        if [ -n "$LISTING${PGREPLICA_SKIPS:-}" ] || (servers "$version" >/dev/null); then
            echo "$version"
        else
            say "NOT TESTED on PostgreSQL $version, which cannot be fetched here"
        fi
    done
}

# Whether a changed file says how the library is made or run for arm64, or has barriers or atomic operations.
concerns_arm64() {
    local file
    while read -r file; do
        case $file in
            tools/on-arm64 | tools/GeneratedCode.java | extension/Makefile) return 0 ;;
            extension/src/*.[ch]) ! grep -qE '_barrier\(|pg_atomic_|__atomic_' "$file" || return 0 ;;
        esac
    done < <(changed_files 2>/dev/null)
    return 1
}

on_arm64() {
    if [ "$(uname -m)" = x86_64 ] &&
        { [ -n "$LISTING${PGREPLICA_SKIPS:-}" ] || tools/servers "$SERVERS" "$OWN-arm64"; }; then
        stage arm64
    elif [ "$(uname -m)" != aarch64 ]; then
        say "NOT TESTED on arm64, whose server cannot be fetched here"
    fi
}

# The former releases: the variable that names the build for the tests of upgrades, and the commit. The release tests
# build only the last one, and the last that is too old for a rolling upgrade. ./dev prove builds all.
RELEASES_OF_RELEASE_TESTS=(PGREPLICA_1_8_0=24a7aa4e "PGREPLICA_FORMER=$FORMER_RELEASE")
RELEASES=(PGREPLICA_1_0_0=af30305 PGREPLICA_1_1_0=2a5edf5 PGREPLICA_1_2_0=4329bba7 PGREPLICA_1_3_0=821b0d8f
    PGREPLICA_1_4_0=e158fcf9 PGREPLICA_1_5_0=f6e07a5d PGREPLICA_1_6_0=d2ae249b PGREPLICA_1_7_0=b56abcd2
    "${RELEASES_OF_RELEASE_TESTS[@]}")

name_former_releases() {
    local release
    for release in "${RELEASES[@]}"; do
        ! git cat-file -e "${release#*=}" 2>/dev/null || export "${release%=*}=$BUILD/former/${release#*=}/build"
    done
}

# The last release is built for the major versions $1, too.
build_former_releases() {
    local commit
    for commit in "${RELEASES[@]#*=}"; do
        if git cat-file -e "$commit" 2>/dev/null; then
            mkdir -p "$BUILD/former/$commit"
            git archive "$commit" | tar -xC "$BUILD/former/$commit"
            "$BUILD/former/$commit/dev" build
            [[ $commit != "$FORMER_RELEASE" || -z ${1:-} ]] || "$BUILD/former/$commit/dev" build --pg "$1"
        else
            say "NOT TESTED: an upgrade from $commit, which this clone does not have"
        fi
    done
}

# The files in which this branch differs from the one that it lands on; if there are none, those of the last commit.
changed_files() {
    local base
    base=$(git merge-base HEAD '@{upstream}' 2>/dev/null) || base=$(git rev-parse HEAD)
    [ "$base" != "$(git rev-parse HEAD)" ] || [ -n "$(git status --porcelain)" ] || base=HEAD~1
    {
        git diff --name-only --diff-filter=d "$base"
        git ls-files --others --exclude-standard
    } | sort -u
}

# The cluster tests that planted bugs name for the files $@, those that most bugs name first.
tests_of_planted_bugs() {
    local file
    for file in "$@"; do
        [ "${file#extension/src/}" = "$file" ] ||
            grep -lxF "in ${file#extension/src/}" extension/test/mutants/*.txt |
            xargs -r sed -n 's/^caught \(.*#.*\)/\1/p'
    done | grep -v ' ' | sort | uniq -c | sort -k1,1nr -k2 | sed 's/^ *[0-9]* //'
}

with_commas() { printf '%s\n' "$@" | paste -sd,; }

# test_changed runs what the change can break, in two minutes or less.
MOST_CLUSTER_TESTS=8
test_changed() {
    need_java
    need_c
    homes_in_memory test --changed
    say "changed: $(changed_files | xargs)"
    run_stages stages_of_change
}

stages_of_change() {
    local files modules tests
    mapfile -t files < <(changed_files)
    mapfile -t modules < <(printf '%s\n' "${files[@]}" |
        sed -nE 's,^(core|codec|entry|simulator|harness)/.*,\1,p' | sort -u)
    mapfile -t tests < <(tests_of_planted_bugs "${files[@]}")
    [[ ! " ${files[*]}" =~ \ (extension/|core/[^\ ]*/rejoin/) ]] || beside "arm64 --syntax" wire
    stage translate
    stage compile-tests
    beside "lint ${files[*]}"
    [ ${#modules[@]} = 0 ] || beside "unit ${modules[*]}"
    # After a change of Java this takes longer than its tests, which do not need it.
    [[ " ${files[*]}" != *" extension/"* ]] || stage build
    # Cluster tests that changed come first.
    mapfile -t tests < <(
        printf '%s\n' "${files[@]}" | sed -n 's,^cluster-tests/.*/\(.*Test\)\.java$,\1,p'
        [ ${#tests[@]} = 0 ] || printf '%s\n' "${tests[@]}"
    )
    if [ ${#tests[@]} -gt "$MOST_CLUSTER_TESTS" ]; then
        say "NOT TESTED here: ./dev cluster-tests -Dtest=$(with_commas "${tests[@]:MOST_CLUSTER_TESTS}")"
        tests=("${tests[@]:0:MOST_CLUSTER_TESTS}")
    fi
    [ -z "${tests[*]}" ] || stage cluster-tests "-Dtest=$(with_commas "${tests[@]}")"
    [[ ! " ${files[*]}" =~ \ clients/(python|go)/ ]] || stage libraries
    [[ ! " ${files[*]} " =~ (\ clients/|/(clients|proxies|commit-outcome)\.(md|sh)\ |/DriversTest\.java\ ) ]] ||
        stage clients
    ! concerns_arm64 || on_arm64
    [[ ! " ${files[*]}" =~ \ packaging/(helm|kubernetes|prometheus|grafana|test/test-chart) ]] || stage chart
    [[ ! " ${files[*]}" =~ \ (packaging/(docker|kubernetes|helm|debian|test/containers)/|tools/dev/image.sh) &&
        ! " ${files[*]}" =~ \ (compose.yaml|.dockerignore) ]] || stage image
}
