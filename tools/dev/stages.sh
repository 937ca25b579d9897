# shellcheck shell=bash
# Part of ./dev: has make run its commands as the stages of a longer run. A function lists the stages by calling stage,
# beside and join_stages. These write the rules of $LOGS/Makefile, in which tools/run-stage makes a file for each stage.

LOGS=$BUILD/logs
PROGRESS_SECONDS=20
# While this is set, the stages are only listed, so nothing is fetched for them. With "show" they are printed.
LISTING=
# Stages that do not match this regular expression are left out.
ONLY=
# All stages and those that run; what the next stage waits for, and the last stages of the lines in the background.
ALL_STAGES=() STAGES=() AFTER='' BESIDE=''

# The path of the files of the stage $@, from the top of the clone and without an ending.
files_of() {
    local name="$*"
    name=${name//[^A-Za-z0-9]/-}
    [ ${#name} -le 100 ] || name=${name:0:80}-$(cksum <<<"$name" | cut -d' ' -f1)
    echo "${LOGS#"$ROOT/"}/$name"
}

# A stage is the arguments of ./dev, which may follow words VARIABLE=VALUE. Prints the shell's command for the stage $@.
command_of() { sed -E 's,^([A-Z_]+=[^ ]* )*,&./dev ,' <<<"$*"; }

# Each stage is a command of this script, so that it can be repeated alone. $WITH is one more VARIABLE=VALUE for it.
stage() {
    local files recipe
    if [ "$LISTING" = show ]; then
        echo "    $(command_of "$@")"
        return
    fi
    ALL_STAGES+=("$*")
    [[ $* =~ $ONLY ]] || return 0
    STAGES+=("$*")
    files=$(files_of "$@")
    ! grep -qxF "all: $files.ended" "$LOGS/Makefile" || die "the stage \"$*\" has the files of an earlier one: $files"
    printf -v recipe ' %q' nice -n "${NICE:-0}" env ${WITH:+"$WITH"} tools/run-stage "$files" "$@"
    printf 'all: %s\n%s: | %s\n\t%s\n' "$files.ended" "$files.ended" "$AFTER" "${recipe//\$/\$\$}" >>"$LOGS/Makefile"
    AFTER=$files.ended
}

# shellcheck disable=SC2086 # Each argument is a command with its own arguments.
stages_in_turn() {
    local command
    for command in "$@"; do stage $command; done
}

# Stages, each one argument, that run one after the other in the background. Each call begins another such line of
# stages. They get the processor time that the foreground leaves; with NICE=0, which servers need, a share.
beside() {
    local AFTER=$AFTER NICE=${NICE:-19}
    stages_in_turn "$@"
    BESIDE+=" $AFTER"
}

# The next stage waits for those in the background.
join_stages() { AFTER+=$BESIDE BESIDE=; }

# Writes the makefile for the stages of the function $@.
plan_stages() {
    ALL_STAGES=() STAGES=() AFTER='' BESIDE=''
    mkdir -p "$LOGS"
    printf '%s\n' 'SHELL = bash' 'all:' >"$LOGS/Makefile"
    "$@"
    export STAGES_MAKEFLAGS=${MAKEFLAGS:-} STAGES_PROGRESS=$PROGRESS_SECONDS STAGES_BEGAN=$(($(date +%s) - SECONDS))
}

# Runs the planned stages for at most $1 seconds, or all of them if that is 0. No stage begins after a failure, unless
# --ignore-errors follows. Without a limit of jobs make has no job server.
make_stages() {
    local make status=0
    # timeout has a process group of its own, and passes a signal on to all of it.
    timeout "$1" env -u MAKEFLAGS -u MAKELEVEL make --silent --no-builtin-rules --jobs \
        --file "$LOGS/Makefile" "${@:2}" </dev/null &
    make=$!
    trap 'kill "$make"' INT TERM HUP
    wait "$make" || wait "$make" 2>/dev/null || status=$?
    trap - INT TERM HUP
    return "$status"
}

# Lists the stages of the function $@, and then runs them. The last line counts the tests.
run_stages() {
    local command failed=0
    rm -rf "$LOGS"
    plan_stages "$@"
    echo "These stages run, some side by side. What they print is kept in ${LOGS#"$ROOT/"}."
    for command in "${STAGES[@]}"; do echo "    $(command_of "$command")"; done
    make_stages 0 || failed=1
    for command in "${STAGES[@]}"; do
        [ -e "$(files_of "$command").failed" ] || continue
        failed=1
        printf '\n==== ./dev %s has failed. It printed:\n' "$command"
        cat "$(files_of "$command").log"
        printf '==== To repeat it: ./dev %s\n' "$command"
    done
    echo "All of it took $SECONDS s."
    "$JAVA_HOME/bin/java" -XX:+UseSerialGC -XX:TieredStopAtLevel=1 tools/TestReport.java "$LOGS" "$failed"
    return "$failed"
}

# Runs those stages of the function $2... that match the regular expression $1 and have no result for their committed
# inputs, also after a failure. Ends with a row for each.
run_remembered() {
    local ONLY=$1 command files failed=0
    plan_stages "${@:2}"
    [ ${#STAGES[@]} != 0 ] || die "no stage matches \"$ONLY\". The stages are:$(printf '\n    %s' "${ALL_STAGES[@]}")"
    for command in "${STAGES[@]}"; do forget_outdated "$command"; done
    make_stages 0 --ignore-errors
    printf '\nThis run took %d s. The results are in %s.\n' "$SECONDS" "${LOGS#"$ROOT/"}"
    for command in "${STAGES[@]}"; do
        files=$(files_of "$command")
        if [ -e "$files.passed" ]; then
            echo "passed   $(cat "$files.passed")"
        else
            echo "FAILED   $(cat "$files.failed" 2>/dev/null || echo "$command: it has not ended")"
            echo "         see $files.log"
            failed=$((failed + 1))
        fi
    done
    echo "stages: $((${#STAGES[@]} - failed)) passed, $failed failed"
    [ ${#STAGES[@]} = ${#ALL_STAGES[@]} ] ||
        echo "That is ${#STAGES[@]} of the ${#ALL_STAGES[@]} stages of this command."
    [ "$failed" = 0 ]
}
