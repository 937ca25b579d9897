# shellcheck shell=bash
# Part of ./dev: the container image, built by podman and run without an engine; and the Helm chart.

# The checks of the chart that need no cluster. With --write: makes the files that follow from other ones.
chart() {
    [[ $* = "" || $* = --write ]] || die "chart does not know \"$*\". It takes: [--write]"
    if ! need_helm; then
        [ $# = 0 ] || die "missing: helm. Install it, or micromamba to fetch it"
        say "NOT TESTED: the Helm chart, without helm or a micromamba that can fetch it"
        return
    fi
    need_promtool
    PATH=$PATH:${PROMTOOL%/*} packaging/test/test-chart "$@"
}

# $@: compose or kubernetes, and stories of that test. Without any: all of both.
image() {
    local store=$BUILD/image tool test
    if [ "$(id -u)" != 0 ]; then
        say "NOT TESTED: the image, which needs root for its namespaces"
        return
    fi
    for tool in jq:jq ip:iproute2 curl:curl openssl:openssl psql:postgresql-client podman:podman mkfs.ext4:e2fsprogs; do
        has "${tool%:*}" || install_packages --no-install-recommends "${tool#*:}"
    done
    build
    pack
    if ! whole_debian 17 trixie; then
        say "NOT TESTED: the image, whose base cannot be fetched here"
        return
    fi
    build_for 15
    rm -rf "$store/old"
    packaging/test/copy-server 15 "$(server_tree_of 15)" "$(build_of 15)" "$SERVERS/17-debian-trixie" "$store/old"
    packaging/test/containers/build "$store" "$SERVERS/podman" "$SERVERS/17-debian-trixie"
    if ! from_conda_forge "$SERVERS/orchestrators" docker-compose etcd kubernetes-{client,server}=1.34 ||
        ! need_helm; then
        say "NOT TESTED: the image's containers. Docker Compose and Kubernetes cannot be fetched from conda-forge here"
        return
    fi
    need_promtool
    PATH=$PATH:${PROMTOOL%/*}
    [ "$*" = compose ] || tools/servers "$SERVERS" 17-libc || true
    if [[ $# -gt 1 && $2 != compose && $2 != kubernetes ]]; then
        "packaging/test/containers/$1" "$store" "$SERVERS/orchestrators/bin" "${@:2}"
        return
    fi
    [ $# -gt 0 ] || set -- compose kubernetes
    for test in "$@"; do "packaging/test/containers/$test" "$store" "$SERVERS/orchestrators/bin"; done
}
