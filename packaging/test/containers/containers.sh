# shellcheck shell=bash
# What an engine would do for the tests of the image: a network, and containers in it. A test takes the arguments
# STORE, where test/build has described the image pg_replica, and TOOLS, the directory of docker-compose and Kubernetes.
set -Eeuo pipefail
# The test is process 1 of namespaces of its own, so its processes, mounts and networks end with it.
[ $$ = 1 ] || exec unshare --mount --net --pid --mount-proc --fork --kill-child "$0" "$@"
store=$1 PATH=$2:$PATH
tests=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mount -t tmpfs -o mode=755 tmpfs /run
work=/run/test
mkdir "$work" && cd "$work"
GATEWAY=10.39.0.1 PATIENCE=${PATIENCE:-120}
ip link set lo up
# Without an address of its own, a bridge changes it when containers come and go.
ip link add bridge0 address 02:00:00:00:00:01 up type bridge
ip address add "$GATEWAY/24" dev bridge0
last_address=1
declare -A addresses holders
echo "127.0.0.1 localhost" >hosts
: >resolv.conf

# A failure is also shown from a function whose output goes to a file.
exec {screen}>&2
fail() {
    echo "${0##*/}: $*" >&"$screen"
    tail -n 25 "$work"/*.log >&"$screen"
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

# Gives the host $1 a network namespace with an address that nobody has had.
connect() {
    local device=veth$((++last_address))
    addresses[$1]=${GATEWAY%.*}.$last_address
    [ ! -e "/run/netns/$1" ] || ip netns delete "$1"
    ip netns add "$1"
    ip link add "$device" master bridge0 up type veth peer name eth0 netns "$1"
    printf '%s\n' "address add ${addresses[$1]}/24 dev eth0" "link set eth0 up" "link set lo up" | ip -n "$1" -batch -
}

# Starts a new container, as docker run does: run NAME HOST [OPTION...] -- [ARGUMENT...]. It has the options of
# test/enter, and --entrypoint PROGRAM. HOST has been connected. IMAGE may name another file than that of pg_replica.
run() {
    local name=$1 host=$2 options=() layers environment entrypoint cmd
    # shellcheck disable=SC1090 # The image's variables, made local.
    . <(sed 's/^declare -g/local/' "${IMAGE:-$store/pg_replica.image}")
    while [ "$3" != -- ]; do
        if [ "$3" = --entrypoint ]; then entrypoint=("$4") cmd=(); else options+=("$3" "$4"); fi
        shift 2
    done
    [ $# -le 3 ] || cmd=("${@:4}")
    rm -rf "$work/containers/$name"
    ip netns exec "$host" "$tests/enter" "$layers" "$work/containers/$name" "${environment[@]/#/-e}" \
        -v "$work/hosts:/etc/hosts:ro" -v "$work/resolv.conf:/etc/resolv.conf:ro" "${options[@]}" \
        -- "${entrypoint[@]}" "${cmd[@]}" >>"$work/$name.log" 2>&1 &
    holders[$name]=$!
}

first_process() { tr -d ' ' <"/proc/${holders[$1]}/task/${holders[$1]}/children"; }
has_ended() { [ ! -e "/proc/${holders[$1]}" ]; }
# Sends the container $1 the signal $2, or the image's.
signal() {
    # shellcheck disable=SC1091,SC2154
    kill -s "${2:-$(. "$store/pg_replica.image" && echo "$stop_signal")}" "$(first_process "$1")"
}
stop() { signal "$@" && await "$1 has ended" has_ended "$1"; }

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
