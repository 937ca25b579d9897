# shellcheck shell=bash
# Part of ./dev: runs its commands as the stages of a longer run. The screen gets a line when a stage begins and when it
# ends, and its progress in between. All that the stage prints goes to a file in $LOGS, and is shown if it fails.

LOGS=$BUILD/logs
PROGRESS_SECONDS=20
BESIDE_PIDS=()
# While this is set, stages are named and not run.
LISTING=

# The path of the files of the stage $@, without an ending.
files_of() {
    local name="$*"
    name=${name//[^A-Za-z0-9]/-}
    [ ${#name} -le 100 ] || name=${name:0:80}-$(cksum <<<"$name" | cut -d' ' -f1)
    echo "$LOGS/$name"
}

tell_stage() { printf '%3d:%02d  %-8s %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$1" "${*:2}"; }

# Counts the tests in JUnit's reports in the directory $1. Prints nothing if there is none.
tests_in() {
    { grep -hs -m1 '^<testsuite ' "$1"/TEST-*.xml || true; } | awk '
        function number(name) { match($0, " " name "=\""); return substr($0, RSTART + RLENGTH) + 0 }
        { tests += number("tests"); failed += number("errors") + number("failures"); skipped += number("skipped") }
        function also(count, word) { return count ? ", " count " " word : "" }
        END { if (NR) print tests " tests" also(failed, "failed") also(skipped, "skipped") }'
}

# Tells from time to time how far the stage $@ has come, if that has changed, until the standard input ends.
watch_stage() {
    local files progress told=
    files=$(files_of "$@")
    while read -rt "$PROGRESS_SECONDS" || [ $? -gt 128 ]; do
        progress=$(tests_in "$files.reports")
        [ -n "$progress" ] || progress=$(tail -n 1 "$files.log" | sed 's/^[= ]*//' | cut -c1-70)
        [ "$progress" = "$told" ] || tell_stage running "${*:1:3}: $progress"
        told=$progress
    done
}

# Runs ./dev $@, and leaves a line with its time in the file .passed or .failed. In a shell of its own, or the processor
# time of a stage that ends beside it would be counted, too.
run_stage() (
    local files outcome=passed tests
    files=$(files_of "$@")
    [[ $1 != unit && $1 != cluster-tests ]] || export PGREPLICA_REPORTS=$files.reports
    tell_stage started "$*"
    TIMEFORMAT='%0R s (processor: %0U + %0S s)'
    { time ./dev "$@" >"$files.log" 2>&1 8>&-; } 8> >(watch_stage "$@") 2>"$files.time" || outcome=FAILED
    tests=$(tests_in "$files.reports")
    echo "$*: ${tests:+$tests, }$(tail -n 1 "$files.time")" >>"$files.${outcome,,}"
    tell_stage "$outcome" "$(tail -n 1 "$files.${outcome,,}")"
    sed -n 's/^\(== \)\?\(NOT TESTED\)/                 \2/p' "$files.log" | sort -u
    [ "$outcome" = passed ]
)

has_failed() { [ -e "$LOGS/failures" ]; }

# Each stage is a command of this script, so that it can be repeated alone. None begins after a failure.
stage() {
    if [ -n "$LISTING" ]; then
        echo "    ./dev $*"
    elif ! has_failed; then
        run_stage "$@" || echo "$*" >>"$LOGS/failures"
    fi
}

# shellcheck disable=SC2086 # Each argument is a command with its own arguments.
stages_in_turn() {
    local command
    for command in "$@"; do stage $command; done
}

# Stages, each one argument, that run one after the other in the background. Each call begins another such line of
# stages. They get the processor time that the foreground leaves; with NICE=0, which servers need, a share.
beside() {
    if [ -n "$LISTING" ]; then
        stages_in_turn "$@"
        return
    fi
    # A process group of its own, so that all of it ends if the run is interrupted.
    set -m
    (
        [ "${NICE:-}" = 0 ] || renice -n 19 -p "$BASHPID" >/dev/null
        stages_in_turn "$@"
    ) </dev/null &
    BESIDE_PIDS+=($!)
    set +m
    trap 'kill -- "${BESIDE_PIDS[@]/#/-}" 2>/dev/null || true' EXIT
}

show_failure() {
    printf '\n==== ./dev %s has failed. It printed:\n' "$1"
    cat "$(files_of "$1").log"
    printf '==== To repeat it: ./dev %s\n' "$1"
}

# Lists the stages of the function $1, and then runs them. The last line counts the tests.
run_stages() {
    local pid command failed=0
    rm -rf "$LOGS"
    mkdir -p "$LOGS"
    echo "These stages run, some side by side. What they print is kept in ${LOGS#"$ROOT/"}."
    LISTING=1 "$@"
    "$@"
    for pid in "${BESIDE_PIDS[@]}"; do
        wait "$pid" || {
            tell_stage FAILED "a stage was killed"
            failed=1
        }
    done
    trap - EXIT
    if has_failed; then
        failed=1
        while read -r command; do show_failure "$command"; done <"$LOGS/failures"
    fi
    echo "All of it took $SECONDS s."
    "$JAVA_HOME/bin/java" tools/TestReport.java "$LOGS" "$failed"
    return "$failed"
}
