# shellcheck shell=bash disable=SC2154 # containers.sh sets the variables.
# Docker and Compose for the test "compose". They run on the test host $engine, and so does psql.
engine=db1 last_address=1 overrides=()
docker() { on "$engine" docker "$@"; }
psql() {
    on "$engine" env PGUSER="$PGUSER" PGPASSWORD="$PGPASSWORD" PGDATABASE="$PGDATABASE" PGCONNECT_TIMEOUT=5 \
        /usr/lib/postgresql/17/bin/psql "$@"
}

collect_logs() {
    local host name
    for host in db{0..3}; do
        for name in $(on "$host" docker ps -a --format '{{.Names}}'); do
            on "$host" docker logs "$name" >"$work/$host-$name.log" 2>&1
        done
    done
}

# Makes sure that the host $1 runs Docker, and has the image.
provide_image() {
    on "$1" true || start_docker "$1"
    quietly on "$1" docker image inspect pg_replica:17 || on "$1" docker load <"$store/pg_replica.tar" >/dev/null
}

compose() {
    on "$engine" env POSTGRES_PASSWORD="$PGPASSWORD" docker compose -f /src/packaging/docker/compose.yaml \
        "${overrides[@]}" "$@" >>compose.log 2>&1
}
container_of() { echo "pg_replica-$1-1"; }

# Begins a story on packaging/docker/compose.yaml, with Compose's options $@. volumes/SERVICE leads into a volume.
configure() {
    local node
    provide_image "$engine"
    echo 'networks: {default: {ipam: {config: [{subnet: 10.39.0.0/23, ip_range: 10.39.1.0/24, gateway: 10.39.0.1}]}}}' \
        >network.yaml
    echo 'services: {secret: {image: "pg_replica:17"}}' >>network.yaml
    overrides=(-f network.yaml "$@")
    mkdir volumes
    for node in "${NODES[@]}"; do ln -s "$DISKS/$engine/lib/docker/volumes/pg_replica_$node/_data" "volumes/$node"; done
}

# Starts a new container of the service $1, at an address that nobody has had. The rest are further lines of YAML for
# the service. IMAGE may name another image.
up() {
    addresses[$1]=10.39.0.$((++last_address))
    {
        printf 'services:\n  %s:\n' "$1"
        # A restart by Docker would hide that a container has ended.
        printf '    %s\n' "image: ${IMAGE:-pg_replica:17}" 'restart: "no"' \
            "networks: {default: {ipv4_address: ${addresses[$1]}}}" "${@:2}"
    } >service.yaml
    compose -f service.yaml up --detach --force-recreate --no-build --pull never "$1"
}

stop() {
    compose stop "$1"
    [ "$(docker wait "$(container_of "$1")")" = 0 ] || fail "$1 has not ended with the status 0"
}
crash() { compose kill "$1"; }
inside() { docker exec "$(container_of "$1")" "${@:2}"; }

down() {
    compose down --volumes --timeout 0
    rm -r volumes ./*.log
}

# Runs the shell command $1 as postgres, in a container with the options that follow.
prepare() {
    docker run --rm -u postgres -e POSTGRES_PASSWORD="$PGPASSWORD" "${@:2}" pg_replica:17 sh -ec "$1" >prepare.log 2>&1
}
