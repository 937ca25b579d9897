# shellcheck shell=bash
# Part of ./dev: the search for new faults, with long loops, a fresh seed, the full matrix and planted bugs.

# $1 is the seed. No stage needs an earlier one, since a run can begin anywhere in this list.
stages_of_prove() {
    local seed=$1 seeded=PGREPLICA_SEED=$1 version layout mode part cuts=''
    [ "$EUID" != 0 ] || cuts=--netns
    stage "$seeded" JAVA_TOOL_OPTIONS=-Dpgreplica.tries=1000 unit
    for part in {0..9}; do stage sim --from $((seed + part * 2000)) --seeds 2000 --keep-going; done
    stage twin --promises 200000 "$seed"
    stage explore split-brain durability birth turning-on directed --seed "$seed"
    stage "$seeded" fuzz 600
    stages_in_turn mutants host-mutants pit
    for version in 15 17 18; do
        stage "$seeded" cluster-tests --pg "$version" --no-speed --long-loops --without=RetractRoundsTest
        stage cluster-tests --pg "$version" --speed
    done
    for layout in three five witness priority-0; do
        for version in $SUPPORTED; do stage cluster-tests --pg "$version" --essential --layout=$layout; done
        for mode in auto quorum off; do
            stage chaos --layout $layout --sync $mode --only machine --runs 40 --seed "$seed" $cuts
        done
    done
    for version in 15 17; do
        stage cluster-tests --pg "$version" --essential -Dpgreplica.production=true
        stage differential --pg "$version"
    done
    stage cluster-tests --pg 16 -Dtest=SlotExtensionTest
    stages_in_turn "differential cassert" major-upgrade "major-upgrade 17 18" image "ROUNDS=3 clients"
    [ "$(uname -m)" != x86_64 ] || stage rhel-8
    on_arm64
    for version in $SUPPORTED; do
        stage deb --pg "$version"
        stage "$seeded" cluster-tests --pg "$version" --long-loops -Dtest=RetractRoundsTest
    done
    stage verify 30000000 "$seed"
    stage twins 5000000 "$seed"
    for part in {1..6}; do stage twin 125000000 $((seed + part)); done
}

# Counts the stages, and ends with the commands of those that have failed.
report_of_prove() {
    local command files passed=0 failed=()
    for command in "${STAGES[@]}"; do
        files=$(files_of "$command")
        if [ -e "$files.passed" ]; then
            passed=$((passed + 1))
        elif [ -e "$files.failed" ] || grep -qs '^FAILED' "$files.log" ||
            grep -qsE '^ *<(failure|error)' "$files.reports"/TEST-*.xml; then
            failed+=("$command")
        elif [ -e "$files.log" ]; then
            echo "stopped: $command"
        fi
    done
    echo "stages: $passed passed, ${#failed[@]} failed," \
        "$((${#STAGES[@]} - passed - ${#failed[@]})) left for the next run"
    [ ${#failed[@]} != 0 ] || return 0
    echo "The logs are in ${LOGS#"$ROOT/"}. To repeat the failures:"
    for command in "${failed[@]}"; do echo "    $(command_of "$command")"; done
    return 1
}

# Runs the stages of the function $2... for at most $1 seconds, or all of them if that is 0. The next run begins with
# the stage that was stopped, or behind it if it had all the time.
run_within() {
    local first ended
    mkdir -p "$BUILD/prove"
    LOGS=$(mktemp -d "$BUILD/prove/$(date +%F).XXX")
    LISTING=plain plan_stages "${@:2}"
    first=$(($(cat "$BUILD/prove/next" 2>/dev/null || echo 0) % ${#STAGES[@]}))
    plan_stages stages_in_turn "${STAGES[@]:first}" "${STAGES[@]:0:first}"
    make_stages "$1" --ignore-errors || true
    ended=$(find "$LOGS" -maxdepth 1 -name '*.passed' -o -name '*.failed' | wc -l)
    echo $((ended == ${#STAGES[@]} ? 0 : first + (ended > 0 ? ended : 1))) >"$BUILD/prove/next"
    report_of_prove
}

prove() {
    local argument minutes=0 seed=$((RANDOM * 32768 + RANDOM + 1)) list=''
    for argument in "$@"; do
        [[ $argument =~ ^--(list|(minutes|seed)=[1-9][0-9]{0,9})$ ]] ||
            die "prove does not know \"$argument\". It takes: [--minutes=N] [--seed=N] [--list]"
        case $argument in
            --minutes=*) minutes=${argument#*=} ;;
            --seed=*) seed=${argument#*=} ;;
            --list) list=yes ;;
        esac
    done
    need_c
    if [ -n "$list" ]; then
        LISTING=show stages_of_prove "$seed"
        return
    fi
    build
    build_former_releases "$(fetched 16 17 18 | paste -sd,)"
    name_former_releases
    say "the seed is $seed"
    run_within $((minutes * 60)) stages_of_prove "$seed"
}
