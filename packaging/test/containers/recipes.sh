# shellcheck shell=bash disable=SC2154,SC2034 # It shares variables with containers.sh and docker.sh.
# The stories of the test "compose" that run the commands of README.md and docs/containers.md as they are printed.

# Prints the first block of code in the page $2, or in docs/containers.md, that has the text $1.
printed() {
    awk -v RS= -v text="$1" '/^    / && index($0, text) { print; exit }' "$checkout/${2:-docs/containers.md}" |
        sed 's/^    //' | grep . || fail "${2:-the manual} does not print \"$1\""
}

# Runs that block in the clone.
run_printed() {
    local commands
    commands=$(printed "$@")
    on "$engine" env -C clone sh -ec "$commands" </dev/null 2>&1 | tee -a printed.log
}

# The files of the checkout, as Git for Windows clones them: with CRLF, where the repository does not forbid that.
make_clone() {
    rm -rf clone origin
    git init --quiet --bare origin
    git --git-dir=origin --work-tree="$checkout" add --all
    git --git-dir=origin --work-tree="$checkout" -c user.name=test -c user.email= commit --quiet -m test
    git clone --quiet -c core.autocrlf=true origin clone
}

# $1 is the name of the Compose project.
find_addresses() {
    for node in "${NODES[@]}"; do
        addresses["$node"]=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$1-$node-1")
    done
}

has_page() { [[ $(on "$engine" busybox wget -qO- "$1" 2>answer) = *"<title>"* ]]; }
packages_of() { docker run --rm "$1" dpkg-query -Wf '${Package}\n'; }
size_of() { docker image inspect -f '{{.Size}}' "$1"; }

adds_only_the_package() {
    local added
    added=$(comm -13 <(packages_of postgres:17-trixie | sort) <(packages_of "$1" | sort))
    [ "$added" = postgresql-17-pg-replica ] || fail "$1 adds these packages to its base: $added"
    added=$((($(size_of "$1") - $(size_of postgres:17-trixie)) / 1000))
    # Release 1.4.0 added this much, on x86-64.
    [ "$added" -le 9440 ] || fail "$1 is $added kB larger than its base"
    passed "$1 is its base with one more package, and $added kB larger"
}

needs_only_docker() {
    local engine=db0 PGPASSWORD page port
    start_builder
    make_clone
    run_printed "docker compose up" README.md >/dev/null
    PGPASSWORD=$(run_printed /demo/password)
    find_addresses pg_replica-demo
    await "a cluster" is_whole "${NODES[@]}"
    [[ $(run_printed pg_replica.overview) = *"(3 rows)"* ]] || fail "the overview does not show three nodes"
    page=$(grep -om 1 'http://localhost:8008/[a-z]*' "$checkout/README.md")
    for port in 8008 8009 8010; do await "the status page on $port" has_page "${page/8008/$port}"; done
    ! has_page "${page/localhost/$(address_of db0)}" || fail "the status page is open to other hosts"
    passed "README's command builds the image in a fresh clone, and gives three nodes with a status page"
    adds_only_the_package pg_replica-demo-pg-0

    expect "$primary" "create table t as select 8" ""
    on db0 env -C clone docker compose down >>printed.log 2>&1
    run_printed "docker compose up" README.md >/dev/null
    find_addresses pg_replica-demo
    await "the cluster is back" is_whole "${NODES[@]}"
    expect "$primary" "table t" 8
    run_printed "docker compose down" >/dev/null
    [ -z "$(docker ps -aq && docker volume ls -qf name=pg_replica)" ] || fail "the demo was not removed"
    off db0
    passed "the demo keeps its data and password until its volumes are removed"
}

is_built_from_the_archive() {
    local engine=db0 PGPASSWORD=choose-one
    start_builder
    make_clone
    # ./dev image has made the archive already, and a test host has no Java.
    printf '%s\n' '#!/bin/sh' 'mkdir build && cp /src/build/pg_replica-*.tar.gz build' >clone/dev
    run_printed "cd packaging/docker" >/dev/null
    find_addresses pg_replica
    await "a cluster" is_whole "${NODES[@]}"
    adds_only_the_package pg_replica-pg-0
    on db0 env -C clone/packaging/docker docker compose down --volumes --rmi local >>printed.log 2>&1
    off db0
    passed "packaging/docker/compose.yaml builds the image from the archive, and gives three nodes"
}

# Starts the container $1, a client that keeps a connection to $2, and opens another when that fails. Each commit is a
# line of its log, with the node's name. The rest are options of docker run.
start_client() {
    # shellcheck disable=SC2016 # The container's shell expands it.
    docker run -d --name "$1" -e PGPASSWORD="$PGPASSWORD" -e URI="$2" "${@:3}" \
        -e SQL="insert into t values (1) returning current_setting('pg_replica.node_name') \watch 0.2" pg_replica:17 \
        sh -c 'while sleep 0.1; do echo "$SQL" | /usr/lib/postgresql/17/bin/psql -XAtq "$URI"; done' >/dev/null
    await "$1 commits" has_committed "$1" "${primary/-/_}"
}

# Whether the client $1 has committed on a node that matches $2. Sets committed to the first such time, in ms.
has_committed() {
    committed=$(docker logs --timestamps "$1" 2>answer | awk -v node="^$2\$" '$2 ~ node && !seen++ { print $1 }')
    [ -n "$committed" ] && committed=$(date -d "$committed" +%s%3N)
}

# The command $2... makes the primary's host vanish. The client must then commit on a node that matches $1.
expect_commit_after() {
    local lost
    lost=$(date +%s%3N)
    "${@:2}"
    await "the client commits again" has_committed client "$1"
    pause=$((committed - lost))
    ((pause > 0 && pause <= 10000)) || fail "the client has committed on another node after $pause ms"
}

# The first host of a connection string is the worst one to lose.
make_primary() {
    [ "$primary" = "$1" ] || ask "$primary" "select pg_replica.switchover('${1/-/_}')" >/dev/null
    primary=$1
    await "$1 takes writes" answers "$1" "create table t (i int)" ""
    await "$1 has two standbys" answers "$1" "select count(*) from pg_replica.members() where state = 'streaming'" 2
}

keeps_clients_through_a_lost_host() {
    local uri cable
    uri=$(printed postgresql://)
    configure
    for node in "${NODES[@]}"; do up "$node"; done
    await "a cluster" is_whole "${NODES[@]}"
    make_primary pg-0
    start_client client "$uri" --network pg_replica_default
    start_client without-timeouts "${uri%%&*}&connect_timeout=2" --network pg_replica_default
    # A killed container would close its connections and leave DNS. One that is taken off the bridge is silent.
    cable=$(inside pg-0 cat /sys/class/net/eth0/iflink)
    cable=$(on db1 ip -json link | jq -r ".[] | select(.ifindex == $cable).ifname")
    expect_commit_after 'pg_[12]' on db1 ip link set "$cable" nomaster
    ! has_committed without-timeouts 'pg_[12]' || fail "pg-0 was not silent: a client without timeouts has noticed"
    docker rm -f client without-timeouts >/dev/null
    down
    passed "a client with the manual's connection string commits $pause ms after the primary has vanished"
}

runs_on_three_hosts() {
    local engine=db3 hosts=(db1 db2 db3) host uri command
    uri=$(printed postgresql://)
    command=$(printed "docker run -d")
    mkdir -m 700 pg
    echo "$PGPASSWORD" >pg/password
    openssl rand -hex 32 >pg/secret
    for host in "${hosts[@]}"; do provide_image "$host"; done
    for host in "${hosts[@]}"; do
        on "$host" sh -ec "cp -a pg /etc; ${command/--hostname db1/--hostname $host}" >/dev/null
    done
    await "a cluster" is_whole "${hosts[@]}"
    for host in "${hosts[@]}"; do await "check() of $host is content" has_no_problem "$host"; done
    make_primary db1
    start_client client "${uri/pg-0,pg-1,pg-2/db1,db2,db3}"
    expect_commit_after 'db[23]' off db1
    start_docker db1
    await "db1 is back after its boot" is_whole "${hosts[@]}"
    for host in "${hosts[@]}"; do on "$host" sh -c 'docker ps -aq | xargs docker rm -f' >/dev/null; done
    off db2
    off db3
    passed "docker run on three hosts: a client commits $pause ms after a power failure, and the node returns at boot"
}
