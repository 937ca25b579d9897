# shellcheck shell=bash
# Part of ./dev: all that must pass on the code of a release, in a run that can be interrupted and continued.

# The stages, one a line. $@: directories with more tests, each an executable file.
release_stages() {
    # RetractRoundsTest takes as long as all other classes together, so it is a stage of its own.
    printf '%s\n' test test-more former-releases \
        "cluster-tests --pg "{15,17,18}" "{--without,-Dtest}=RetractRoundsTest \
        "cluster-tests --pg "{16,19}" --essential" \
        differential "differential --pg 17" clients major-upgrade "major-upgrade 17 18" "image "{compose,kubernetes}
    [ $# = 0 ] || find "$@" -type f -executable -printf 'script %p\n' | LC_ALL=C sort
}

# One row for each of the stages $@. Fails unless all have passed.
release_table() {
    local command files failed=0
    for command in "$@"; do
        files=$(files_of "$command")
        if [ -e "$files.passed" ]; then
            printf 'passed   %s\n' "$(cat "$files.passed")"
            [ ! -e "$files.failed" ] || echo "         after failing: see ${files#"$ROOT/"}.failures"
        else
            printf 'FAILED   %s\n         see %s.log\n' "$(tail -n 1 "$files.failed")" "${files#"$ROOT/"}"
            failed=$((failed + 1))
        fi
        sed -n 's/^[= ]*\(NOT TESTED\)/         \1/p' "$files.log" | sort -u
    done
    echo "stages: $(($# - failed)) passed, $failed failed"
    [ "$failed" = 0 ]
}

# Runs those of the stages $@ that have not passed yet, also after a failure.
run_remaining() {
    local command files
    mkdir -p "$LOGS"
    for command in "$@"; do
        files=$(files_of "$command")
        # shellcheck disable=SC2086 # A command and its arguments.
        [ -e "$files.passed" ] || run_stage $command || cat "$files.log" >>"$files.failures"
    done
    echo
    release_table "$@"
}

# Runs those of the stages from $2 on whose command matches the regular expression $1.
run_matching() {
    local stages
    mapfile -t stages < <(printf '%s\n' "${@:2}" | grep -E -- "$1")
    [ ${#stages[@]} != 0 ] || die "no stage matches \"$1\". The stages are:$(printf '\n    %s' "${@:2}")"
    run_remaining "${stages[@]}"
    [ ${#stages[@]} = $(($# - 1)) ] || echo "That is ${#stages[@]} of the $(($# - 1)) stages that a release needs."
}

release_tests() {
    local directory stages only=''
    if [[ ${1:-} == --only=* ]]; then
        only=${1#*=}
        shift
    fi
    for directory in "$@"; do
        [[ -d $directory && $directory != *[[:space:]]* ]] ||
            die "release-tests takes directories without a space in their path, and \"$directory\" is none"
    done
    [ -z "$(git status --porcelain)" ] || die "results are kept for a commit: commit your changes first"
    LOGS=$BUILD/release-tests/$(git rev-parse --short 'HEAD^{tree}')
    name_former_releases
    mapfile -t stages < <(release_stages "$@")
    run_matching "$only" "${stages[@]}"
}
