# shellcheck shell=bash
# Part of ./dev: prepares the machine for the stages of release-stages.sh, and runs them.

# Fetches and builds what many stages share. Unlike a stage it can simply be repeated, as after a failed download.
prepare_release_tests() {
    local version
    needs test-more
    need_ansible
    mkdir -p "$BUILD"
    for version in $SUPPORTED; do servers "$version" >/dev/null; done
    whole_debian 17
    tools/servers "$SERVERS" pg_failover_slots
    [ "$(uname -m)" != x86_64 ] || tools/servers "$SERVERS" "$OWN-arm64"
    need_extensions "$OWN"
    need_assertions "$OWN"
    build_former_releases 16,17
    # shellcheck disable=SC2086 # One word for each version.
    build_for $SUPPORTED
}

# $1 is the function with the stages, and $2... the command of ./dev with its arguments.
release_tests() {
    local stages=$1 name=$2 argument directories=() only='' action=run
    shift 2
    # shellcheck disable=SC2034 # For build_former_releases and name_former_releases.
    RELEASES=("${RELEASES_OF_RELEASE_TESTS[@]}")
    for argument in "$@"; do
        case $argument in
            --only=*) only=${argument#*=} ;;
            --list | --prepare) action=$argument ;;
            *)
                [[ -d $argument && $argument != *[[:space:]]* ]] ||
                    die "$name takes --list, --prepare, --only=PATTERN and directories without a space in" \
                        "their path, and \"$argument\" is none of these"
                directories+=("$argument")
                ;;
        esac
    done
    if [ "$action" = --list ]; then
        LISTING=show "$stages" "${directories[@]}"
        return
    fi
    [[ $action != run || -z $(git status --porcelain) ]] ||
        die "results are kept for a commit: commit your changes first"
    need_java
    need_c
    homes_in_memory "$name" "$@"
    [ -n "$only" ] || prepare_release_tests
    [ "$action" = run ] || return 0
    # From here on no Java is compiled that another stage runs.
    translate
    quiet_maven test-compile
    say "the preparation took $SECONDS s"
    SECONDS=0
    export PGREPLICA_SEED=1 PGREPLICA_SKIPS=release
    name_former_releases
    LOGS=$BUILD/release-tests run_remembered "$only" "$stages" "${directories[@]}"
    [ "$name" != release-tests ] || echo "A release also needs ./dev release-tests-more."
}
