# shellcheck shell=bash
# What the tests of the image share: their hosts, waiting, failing, and questions to servers. A test takes the arguments
# STORE, where "build" has saved the images, and TOOLS, a directory of further programs in $PGREPLICA_SERVERS, or "".
set -Eeuo pipefail
tests=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[[ $$ = 1 && -n ${DISKS:-} ]] || exec "$tests/isolate" "$0" "$@"
# shellcheck disable=SC2034 # The tests use them.
store=$1 tools=${2:-} checkout=${tests%/packaging/*}
PATH=${tools:+$tools:}$PATH PATIENCE=${PATIENCE:-$((240 * ${PGREPLICA_TIMEOUT_SCALE:-1}))}
# This also hides the sockets of this machine's daemons.
mount -t tmpfs -o mode=755 tmpfs /run
work=/run/test
mkdir "$work" && cd "$work"
declare -A addresses

# A failure is also shown from a function whose output goes to a file.
exec {screen}>&2
# A test may define how its containers' logs get into $work/*.log.
collect_logs() { :; }
fail() {
    echo "${0##*/}: $*" >&"$screen"
    collect_logs || true
    tail -n 25 "$work"/*.log >&"$screen" || true
    exit 1
}
trap '[ "$BASH_SUBSHELL" != 0 ] || fail "line $LINENO of ${BASH_SOURCE[0]##*/} has failed: $BASH_COMMAND"' ERR
passed() { echo "${0##*/}, $SECONDS s: $*"; }

# $1 is what is awaited, the rest is the command that tells. A test may define what happens meanwhile.
meanwhile() { :; }
await() {
    local until=$((SECONDS + PATIENCE))
    while meanwhile && ! "${@:2}"; do
        [ "$SECONDS" -lt "$until" ] || fail "waited $PATIENCE s for: $1. The last answer: $(cat "$work/answer" 2>&1)"
        sleep 0.3
    done
}
quietly() { "$@" >"$work/answer" 2>&1; }

# Asks the server of the host $1 over the network, as a client with the variables PGUSER, PGPASSWORD and PGDATABASE.
ask() { PGCONNECT_TIMEOUT=5 psql -h "${addresses[$1]:-$1}" -p 5432 -XAtqc "$2" 2>&1 | tee "$work/answer"; }
answers() { [ "$(ask "$1" "$2")" = "$3" ]; }
expect() { answers "$@" || fail "$1 answers \"$2\" with \"$(cat "$work/answer")\", not with \"$3\""; }

# Whether one of the hosts $@ is the primary and sees the others stream. Sets primary. members() can be a second old,
# so the WAL senders are counted too.
is_whole() {
    for primary in "$@"; do
        ! answers "$primary" "select count(*) filter (where state = 'streaming'), bool_or(pg_is_in_recovery()),
            (select count(*) >= $# - 1 from pg_stat_replication where state = 'streaming')
            from pg_replica.members()" "$(($# - 1))|f|t" || return 0
    done 2>/dev/null
    return 1
}
others_than() { printf '%s\n' "${@:2}" | grep -vx "$1"; }
has_no_problem() { answers "$1" "select string_agg(problem, '; ') from pg_replica.check() where not ok" ""; }

# shellcheck source=hosts.sh
. "$tests/hosts.sh"
start_lan
