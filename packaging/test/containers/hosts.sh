# shellcheck shell=bash disable=SC2154 # containers.sh and isolate set the variables.
# Test hosts with Debian 13, Docker and containerd: db0 to db9, at 10.77.0.10 to 10.77.0.19. Part of containers.sh.
#
# Each has its own root, /dev, processes, network and firewall, and sees only its own cgroups, which lie below the
# caller's. It has $work, $PGREPLICA_SERVERS to read, and a copy-on-write view of the checkout in /src.
#
# The test's network namespace has the switch and the address $GATEWAY, and no link to this machine. The host "lan"
# shares that namespace. It serves DNS, and over HTTP Debian's packages and the libraries of this machine's Maven.
GATEWAY=10.77.0.1
address_of() { echo "10.77.0.1${1#db}"; }

join_cgroups() {
    local group
    while read -r group; do echo "$BASHPID" >"$group/cgroup.procs" || return; done <"$DISKS/$1/cgroups"
}

first_process() {
    local holder
    [ -e "$DISKS/$1/pid" ] && read -r holder <"$DISKS/$1/pid" &&
        grep -so '[0-9]\+' "/proc/$holder/task/$holder/children"
}

# Runs the command $2... on the host $1, in $work. It gets no variable of the caller, such as DOCKER_HOST.
on() (
    process=$(first_process "$1") && [ -e "/proc/$process/root/run/up" ] && join_cgroups "$1" &&
        exec nsenter -t "$process" -m -u -i -n -p -C /usr/bin/env -i -C "$work" HOME=/root \
            PATH="/usr/sbin:/usr/bin${tools:+:$tools}" "${@:2}"
)

# The same for a daemon. Its log is $work/HOST-PROGRAM.out.
serve() { on "$1" setsid -f "${@:2}" >>"$work/$1-${2##*/}.out" 2>&1 </dev/null; }

make_cgroups() {
    local controller group file
    for controller in $CONTROLLERS; do
        group=/sys/fs/cgroup/$controller$(sed -n "s/^[0-9]*:$controller://p" /proc/self/cgroup)/${DISKS##*/}-$1
        echo "$group"
        mkdir "$group"
        [ "$controller" != cpuset ] || for file in cpuset.{cpus,mems}; do cat "$group/../$file" >"$group/$file"; done
    done >"$DISKS/$1/cgroups"
}

# Starts the host $1, unless it runs. It runs no daemon yet.
boot() {
    local namespaces=-muinpC
    ! first_process "$1" >/dev/null || return 0
    [ "$1" != lan ] || namespaces=-muipC
    mkdir -p "$DISKS/$1"
    make_cgroups "$1"
    # shellcheck disable=SC2086 # One word for each controller.
    (join_cgroups "$1" && exec setsid unshare "$namespaces" --fork --kill-child \
        "$tests/host-init" "$1" "$DISKS/$1" "$checkout" $CONTROLLERS) >"$work/$1-init.log" 2>&1 </dev/null &
    echo $! >"$DISKS/$1/pid"
    disown
    await "$1 has booted" on "$1" true
    rm "$work/$1-init.log"
    [ "$1" != lan ] || return 0
    ip link add "$1" up master hub type veth \
        peer name eth0 address "02:00:00:00:00:1${1#db}" netns "$(first_process "$1")"
    printf '%s\n' "address add $(address_of "$1")/24 dev eth0" "link set eth0 up" "route add default via $GATEWAY" |
        on "$1" ip -batch -
}

# The host $1 loses power: no last packet leaves it. Its disk stays.
off() {
    local process group
    process=$(first_process "$1")
    ip link delete "$1"
    kill -KILL "$process"
    await "$1 is off" test ! -e "/proc/$process"
    while read -r group; do
        await "$group is empty" quietly find "$group" -depth -type d -delete
    done <"$DISKS/$1/cgroups"
    rm "$DISKS/$1"/{pid,cgroups}
}

start_lan() {
    local host records=("--host-record=s3.example.com,$GATEWAY")
    # Without an address of its own, a bridge changes it when hosts come and go.
    ip link add hub address 02:00:00:00:00:01 up type bridge
    ip address add "$GATEWAY/24" dev hub
    mkdir "$work/www"
    [ ! -d ~/.m2/repository ] || mount --mkdir --bind -o ro ~/.m2/repository "$work/www/maven"
    ln -s "$PGREPLICA_SERVERS/hosts/mirror" "$work/www/debian"
    boot lan
    serve lan busybox httpd -f -p "$GATEWAY:80" -h "$work/www"
    for host in db{0..9}; do records+=("--host-record=$host,$(address_of "$host")"); done
    serve lan dnsmasq --keep-in-foreground --user=root --no-resolv --no-hosts --bind-interfaces \
        --listen-address="$GATEWAY" --local=/#/ "${records[@]}"
}

start_docker() {
    boot "$1"
    serve "$1" dockerd --group root
    await "Docker runs on $1" quietly on "$1" docker version
}

# Docker on db0, whose /var/lib outlives the test, for the sake of the build cache. Tests take turns with it.
start_builder() {
    local kept=$PGREPLICA_SERVERS/hosts/builder
    mkdir -p "$kept" "$DISKS/db0"
    ln -sfn "$kept" "$DISKS/db0/lib"
    # The host's processes inherit the lock, and hold it until it is off.
    { flock 9 && start_docker db0; } 9>"$kept.lock"
    # What a failed test has left. Compose would not build an image that exists.
    on db0 sh -ec 'docker ps -aq | xargs -r docker rm -f; docker volume prune -af; docker network prune -f
        docker image prune -af --filter label=com.docker.compose.project' >/dev/null
}
