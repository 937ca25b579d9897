# shellcheck shell=bash
# Part of ./dev: runs its commands as the stages of a longer run. The screen gets a line when a stage begins and when it
# ends, and its progress in between. All that the stage prints goes to a file in $LOGS, and is shown if it fails.

LOGS=$BUILD/logs
PROGRESS_SECONDS=20
BESIDE_PIDS=()
# While this is set, stages are named and not run: "show" is for people, "plain" for scripts.
LISTING=
STAGE_RUNNER=run_unless_failed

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

has_failed_tests() { [[ $(tests_in "$1") == *failed* ]]; }

# What the log $1 says was left out.
skips_in() { sed -n 's/^[= ]*\(NOT TESTED\)/\1/p' "$1" | sort -u; }

# What the stage $@ has left out although tools/allowed-skips does not list it for the run $PGREPLICA_SKIPS.
unlisted_skips() {
    [ -n "${PGREPLICA_SKIPS:-}" ] || return 0
    skips_in "$(files_of "$@").log" | awk -v stage="$PGREPLICA_SKIPS $*" '{ print stage ": " $0 }' |
        grep -vEf <(grep -vE '^(#|$)' tools/allowed-skips) || true
}

# A stage is the arguments of ./dev, which may follow words VARIABLE=VALUE. Prints the shell's command for the stage $@.
command_of() { sed -E 's,^([A-Z_]+=[^ ]* )*,&./dev ,' <<<"$*"; }

# Runs the stage $@, and leaves a line with its time in the file .passed or .failed, unless it is interrupted. In a
# shell of its own, or the processor time of a stage that ends beside it would be counted, too.
run_stage() (
    local stage=("$@") files outcome=passed tests unlisted
    trap 'exit 130' INT TERM HUP
    files=$(files_of "$@")
    tell_stage started "$*"
    while [[ $1 == *=* ]]; do
        export "${1?}"
        shift
    done
    [[ $1 != unit && $1 != cluster-tests ]] || export PGREPLICA_REPORTS=$files.reports
    : >"$files.log"
    if has_failed_tests "$files.reports"; then
        outcome=FAILED
        echo "These tests have failed in an earlier run, and no commit has touched them since:" >"$files.log"
        grep -HE '^ *<(failure|error)' "$files.reports"/TEST-*.xml >>"$files.log" || true
    fi
    TIMEFORMAT='%0R s (processor: %0U + %0S s)'
    { time ./dev "$@" >>"$files.log" 2>&1 8>&-; } 8> >(watch_stage "${stage[@]}") 2>"$files.time" || outcome=FAILED
    unlisted=$(unlisted_skips "${stage[@]}")
    if [ -n "$unlisted" ]; then
        printf 'tools/allowed-skips does not list:\n%s\n' "$unlisted" >>"$files.log"
        [ "$outcome" = FAILED ] || : >"$files.skipped"
        outcome=FAILED
    fi
    tests=$(tests_in "$files.reports")
    echo "${stage[*]}: ${tests:+$tests, }$(tail -n 1 "$files.time")" >>"$files.${outcome,,}"
    tell_stage "$outcome" "$(tail -n 1 "$files.${outcome,,}")"
    skips_in "$files.log" | sed 's/^/                 /'
    [ "$outcome" = passed ]
)

has_failed() { [ -e "$LOGS/failures" ]; }

# No stage begins after a failure. A skip fails the run, too, but is no reason to leave out more.
run_unless_failed() {
    local list=failures
    if has_failed || run_stage "$@"; then return; fi
    [ ! -e "$(files_of "$@").skipped" ] || list=incomplete
    echo "$*" >>"$LOGS/$list"
}

# Each stage is a command of this script, so that it can be repeated alone.
stage() {
    case $LISTING in
        show) echo "    $(command_of "$@")" ;;
        plain) echo "$*" ;;
        *) "$STAGE_RUNNER" "$@" ;;
    esac
}

# shellcheck disable=SC2086 # Each argument is a command with its own arguments.
stages_in_turn() {
    local command
    for command in "$@"; do stage $command; done
}

# Stages, each one argument, that run one after the other in the background. Each call begins another such line of
# stages. They get the processor time that the foreground leaves; with NICE=0, which servers need, a share.
beside() {
    if [ -n "$LISTING" ]; then stages_in_turn "$@"; else in_background stages_in_turn "$@"; fi
}

in_background() {
    # A process group of its own, so that all of it ends if the run is interrupted.
    set -m
    (
        [ "${NICE:-}" = 0 ] || renice -n 19 -p "$BASHPID" >/dev/null
        "$@"
    ) </dev/null &
    BESIDE_PIDS+=($!)
    set +m
    trap stop_stages EXIT
}

stop_stages() { kill -- "${BESIDE_PIDS[@]/#/-}" 2>/dev/null || true; }

# Waits for the stages in the background.
join_stages() {
    local pid failed=0
    for pid in "${BESIDE_PIDS[@]}"; do
        wait "$pid" || {
            tell_stage FAILED "a stage was killed"
            failed=1
        }
    done
    BESIDE_PIDS=()
    trap - EXIT
    return "$failed"
}

show_failure() {
    printf '\n==== ./dev %s has failed. It printed:\n' "$1"
    cat "$(files_of "$1").log"
    printf '==== To repeat it: ./dev %s\n' "$1"
}

# Lists the stages of the function $1, and then runs them. The last line counts the tests.
run_stages() {
    local command failed=0
    rm -rf "$LOGS"
    mkdir -p "$LOGS"
    echo "These stages run, some side by side. What they print is kept in ${LOGS#"$ROOT/"}."
    LISTING=show "$@"
    "$@"
    join_stages || failed=1
    [ ! -e "$LOGS/incomplete" ] || cat "$LOGS/incomplete" >>"$LOGS/failures"
    if has_failed; then
        failed=1
        while read -r command; do show_failure "$command"; done <"$LOGS/failures"
    fi
    echo "All of it took $SECONDS s."
    "$JAVA_HOME/bin/java" -XX:+UseSerialGC -XX:TieredStopAtLevel=1 tools/TestReport.java "$LOGS" "$failed"
    return "$failed"
}
