# shellcheck shell=bash
# Part of ./dev: installs Debian's packages, with few lines of output and without starting a server.

# A fresh machine may be installing updates of its own.
update_package_lists() {
    local said until=$((SECONDS + 600))
    while ! said=$(LC_ALL=C apt-get update -qq 2>&1); do
        if [[ $said != *"Could not get lock"* ]] || [ "$SECONDS" -gt "$until" ]; then
            echo "$said" >&2
            return 1
        fi
        sleep 1
    done
}

# Reads apt's status lines, and prints one line for each quarter of the download and of the installation.
show_progress() {
    local kind percent step shown=''
    while IFS=: read -r kind _ percent _; do
        # The name of a package may have a colon, too.
        [[ $percent =~ ^[0-9]+ ]] || continue
        percent=$((BASH_REMATCH[0] / 25 * 25))
        [ "$percent" != 0 ] || continue
        case $kind in
            dlstatus) step="downloading: $percent %" ;;
            pmstatus) step="unpacking and setting up: $percent %" ;;
            *) continue ;;
        esac
        [[ $shown == *"$step"* ]] || echo "   $step" >&2
        shown+=$step
    done
}

# Runs the command $@, which installs packages or tries one of ours, when no other such command of this clone runs. Ours
# are tried on top of this machine's files, and would see dpkg's database half written and the files of without_servers.
one_installation_at_a_time() {
    flock 8
    "$@" 8>&-
} 8>"$BUILD/install.lock"

# Runs the command $@, during which Debian's packages start no service and make no cluster "main". A policy of the
# administrator stays. Ours applies to this command alone, so it does no harm if a kill leaves it behind.
without_servers() (
    policy=/usr/sbin/policy-rc.d no_cluster=/etc/postgresql-common/createcluster.d/pg_replica-dev.conf
    ours=("$no_cluster")
    trap 'rm -f "${ours[@]}"' EXIT
    umask 022
    if [ ! -e "$policy" ]; then
        ours+=("$policy")
        # shellcheck disable=SC2016 # The policy's shell expands it.
        printf '#!/bin/sh\n[ -z "$PGREPLICA_INSTALLS" ] || exit 101\n' >"$policy"
        chmod 755 "$policy"
    fi
    mkdir -p "${no_cluster%/*}"
    echo "create_main_cluster = false" >"$no_cluster"
    PGREPLICA_INSTALLS=yes "$@"
)

# $@: packages, and options of apt-get.
install_packages() {
    local log=$BUILD/install.log names=${*#--*-recommends} new service
    names=${names# }
    command -v apt-get >/dev/null || die "missing: $names. Install them and try again."
    [ "$(id -u)" = 0 ] || die "missing: $names. Install them: sudo apt-get install $*"
    say "installing $names"
    mkdir -p "$BUILD"
    update_package_lists || return 1
    new=$(LC_ALL=C apt-get install --simulate "$@" 2>/dev/null | sed -n 's/^Inst \([^ ]*\) (.*/\1/p') || true
    echo "   $(wc -w <<<"$new") new packages with their dependencies; apt writes to ${log#"$ROOT/"}" >&2
    DEBIAN_FRONTEND=noninteractive one_installation_at_a_time without_servers apt-get install -q -y \
        -o DPkg::Lock::Timeout=600 -o APT::Status-Fd=3 "$@" 3>&1 >>"$log" 2>&1 </dev/null | show_progress || {
        tail -n 15 "$log" >&2
        say "could not install $names"
        return 1
    }
    # The tests start these programs themselves. Their services would start at the next boot.
    for service in $(grep -xE 'haproxy|pgbouncer' <<<"$new" || true); do
        systemctl disable "$service" >>"$log" 2>&1 || true
    done
}
