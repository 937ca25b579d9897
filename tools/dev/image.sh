# shellcheck shell=bash
# Part of ./dev: the container image, built and run without an engine.

# Docker Compose, and the API server and controllers of Kubernetes, from conda-forge.
fetch_orchestrators() {
    local conda
    [ ! -e "$SERVERS/orchestrators/fetched" ] || return 0
    conda=$(command -v micromamba || command -v mamba || command -v conda) || return 1
    say "fetching Docker Compose and Kubernetes"
    rm -rf "$SERVERS/orchestrators"
    "$conda" create -q -y -p "$SERVERS/orchestrators" --override-channels -c conda-forge \
        docker-compose etcd kubernetes-{client,server}=1.34 >&2 && : >"$SERVERS/orchestrators/fetched"
}

# The stand-in for the official image, as "base" in the directory $1.
build_base_image() {
    whole_debian 17 trixie || return 1
    echo "layers=$SERVERS/17-debian-trixie environment=(PATH=/usr/local/bin:/usr/sbin:/usr/bin)" >"$1/tree.image"
    packaging/docker/test/build "$1" base packaging/docker/test/base.Dockerfile
}

# $@: compose, kubernetes, or both.
image() {
    local store=$BUILD/image tool test
    [ $# -gt 0 ] || set -- compose kubernetes
    if [ "$(id -u)" != 0 ]; then
        say "NOT TESTED: the image, which needs root for its namespaces"
        return
    fi
    for tool in jq:jq ip:iproute2 curl:curl openssl:openssl psql:postgresql-client; do
        command -v "${tool%:*}" >/dev/null || install_packages "${tool#*:}"
    done
    build
    pack
    mkdir -p "$store"
    touch "$store/begun"
    if ! build_base_image "$store"; then
        say "NOT TESTED: the image, whose base cannot be fetched or mounted here"
        return
    fi
    packaging/docker/test/build "$store" pg_replica packaging/docker/Dockerfile BASE=base
    find "$store" -maxdepth 1 -name 'layer-*' ! -newer "$store/begun" -exec rm -rf {} +
    if ! fetch_orchestrators; then
        say "NOT TESTED: the image's containers. Docker Compose and Kubernetes cannot be fetched from conda-forge here"
        return
    fi
    for test in "$@"; do "packaging/docker/test/$test" "$store" "$SERVERS/orchestrators/bin"; done
}
