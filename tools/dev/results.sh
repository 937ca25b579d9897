# shellcheck shell=bash
# Part of ./dev: runs stages whose results are kept in $LOGS. A result, good or bad, stands until a commit changes a
# file that can touch its stage.

# Prints the files that differ between the tree $1 and HEAD, except those that the stage $2... certainly does not read.
changes_for() {
    local unread=(tools/{allowed-skips,test-stages} tools/dev/{help,prove,release-stages,results}.sh)
    [[ $2 = image || $2 = containers || $2 = arm64 ]] || unread+=(packaging/test/containers)
    [[ $2 != image && $2 != major-upgrade ]] || unread+=(CHANGELOG.md)
    case $2 in
        lint | maven-verify | stages | first-command | script) unread=(tools/allowed-skips) ;;
        cluster-tests | differential | clients | hardened | assertions)
            unread+=({core,codec,simulator}/src/test simulator/src/{mutants,scenarios} CHANGELOG.md CONTRIBUTING.md
                packaging/helm packaging/test/{test-entrypoint,upgrade}
                docs/internals/{performance,releasing,testing}.md 'simulator/*'{Check,History,Incident}.java)
            # Only the differential tests read a page from there.
            [[ $2 != clients && $* != *" --speed"* ]] || unread+=(docs/internals)
            ;;
        sim | explore) unread+=(cluster-tests harness extension clients packaging '*.md') ;;
        twin | verify | sanitized | fuzz | heap-fixes)
            unread+=({cluster-tests,harness}/src clients packaging '*.md')
            ;;
        arm64 | wire) unread+=({cluster-tests,harness}/src '*.md') ;;
        *) unread+=({core,codec,cluster-tests}/src/test {simulator,harness}/src docs/internals CONTRIBUTING.md) ;;
    esac
    git diff --name-only --no-renames "$1" HEAD -- . "${unread[@]/#/:!}" || echo "a tree that git no longer has"
}

# Prints the classes of the files $@, and all classes that use them, directly or not. Fails unless all files are Java
# sources of the cluster tests or of ./dev chaos, which no other part of the harness uses.
touched_classes() {
    local file classes known=
    for file in "$@"; do [[ $file == cluster-tests/*.java || $file == harness/*/chaos/*.java ]] || return 1; done
    classes=$(basename -s .java "$@")
    while [ "$classes" != "$known" ]; do
        known=$classes
        classes=$({
            echo "$known"
            git grep -lwF "$known" -- 'cluster-tests/*.java' 'harness/*/chaos/*.java' || true
        } | xargs basename -s .java | sort -u)
    done
    echo "$classes"
}

# Forgets what the commits since the stage $@ began have outdated. The logs of its failures are kept.
forget_outdated() {
    local files changes classes class
    files=$(files_of "$@")
    [ -e "$files.tree" ] || return 0
    mapfile -t changes < <(changes_for "$(cat "$files.tree")" "$@")
    [ ${#changes[@]} != 0 ] || return 0
    if classes=$(touched_classes "${changes[@]}"); then
        # These stages run only the classes that their scripts or arguments name.
        case $* in
            differential* | clients) grep -qwF "$classes" "tools/dev/$1.sh" || return 0 ;;
            hardened | assertions) grep -qwF "$classes" <<<"${BASIC_TESTS[*]}" || return 0 ;;
            cluster-tests*-Dtest=*) grep -qwF "$classes" <<<"$*" || return 0 ;;
        esac
    fi
    if [[ $1 = cluster-tests && -n $classes ]]; then
        for class in $classes; do rm -f "$files.reports"/TEST-*."$class"[-.]*; done
    else
        rm -rf "$files.reports"
        [ ! -d "$BUILD/traces/${files##*/}" ] || mv "$BUILD/traces/${files##*/}" "$(mktemp -d "$files.traces.XXX")"
    fi
    [ ! -e "$files.failed" ] || cat "$files.log" >>"$files.failures"
    rm -f "$files".{passed,failed,skipped,tree}
}

# Runs the stage $@ if it matches $ONLY and has no result.
run_if_open() {
    local files
    files=$(files_of "$@")
    grep -qE -- "$ONLY" <<<"$*" || return 0
    # What was skipped has not been judged. It may run now that the machine has what was missing.
    if [ -e "$files.skipped" ]; then
        grep -lsZE '<skipped| tests="0"' "$files.reports"/TEST-*.xml | xargs -0r rm || true
        rm -f "$files".{failed,skipped}
    fi
    [[ ! -e $files.passed && ! -e $files.failed ]] || return 0
    git rev-parse 'HEAD^{tree}' >"$files.tree"
    run_stage "$@" || true
}

# One row for each of the stages $@. Fails unless all have passed.
table_of_results() {
    local command files failed=0
    for command in "$@"; do
        files=$(files_of "$command")
        if [ -e "$files.passed" ]; then
            printf 'passed   %s\n' "$(cat "$files.passed")"
            [ ! -e "$files.failures" ] || echo "         after failing on other code: see ${files#"$ROOT/"}.failures"
        else
            printf 'FAILED   %s\n' "$(cat "$files.failed" 2>/dev/null || echo "$command: it has not ended")"
            echo "         see ${files#"$ROOT/"}.log"
            failed=$((failed + 1))
        fi
        [ ! -e "$files.log" ] || skips_in "$files.log" | sed 's/^/         /'
    done
    [ "$failed" = 0 ] || echo "A stage that has failed runs again after a commit that can touch it."
    echo "stages: $(($# - failed)) passed, $failed failed"
    [ "$failed" = 0 ]
}

# Runs those stages of the function $2... that match the regular expression $1, also after a failure.
run_remembered() {
    local ONLY=$1 all chosen command
    mapfile -t all < <(LISTING=plain "${@:2}")
    mapfile -t chosen < <(printf '%s\n' "${all[@]}" | grep -E -- "$ONLY")
    [ ${#chosen[@]} != 0 ] || die "no stage matches \"$ONLY\". The stages are:$(printf '\n    %s' "${all[@]}")"
    mkdir -p "$LOGS"
    trap 'exit 130' INT
    # shellcheck disable=SC2086 # A command and its arguments.
    for command in "${chosen[@]}"; do forget_outdated $command; done
    STAGE_RUNNER=run_if_open "${@:2}"
    join_stages
    printf '\nThis run took %d s.\n' "$SECONDS"
    table_of_results "${chosen[@]}"
    [ ${#chosen[@]} = ${#all[@]} ] || echo "That is ${#chosen[@]} of the ${#all[@]} stages that a release needs."
}
