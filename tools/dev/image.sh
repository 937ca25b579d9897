# shellcheck shell=bash
# Part of ./dev: the container image, under Docker and Kubernetes on test hosts; and the Helm chart.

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

# $@: stories of the test.
image_under_compose() {
    local old=$BUILD/image/old
    build_for 15
    rm -rf "$old"
    packaging/test/copy-server 15 "$(server_tree_of 15)" "$(build_of 15)" "$SERVERS/hosts/base" "$old"
    packaging/test/containers/compose "$BUILD/image" "" "$@"
}

image_under_kubernetes() {
    if ! from_conda_forge "$SERVERS/kubernetes" etcd coredns kubernetes-{client,server,node}=1.34 \
        kubernetes-helm=4 || ! from_conda_forge "$SERVERS/seaweedfs" seaweedfs=4; then
        say "NOT TESTED: the image under Kubernetes, which cannot be fetched from conda-forge here"
        return
    fi
    need_promtool
    tools/servers "$SERVERS" 17-libc || true
    PGREPLICA_FORMER=${PGREPLICA_FORMER:-$BUILD/former/$FORMER_RELEASE/build} PATH=$PATH:${PROMTOOL%/*} \
        packaging/test/containers/kubernetes "$BUILD/image" "$SERVERS/kubernetes/bin" "$@"
}

# $@: compose or kubernetes, and stories of that test. Without any: all of both.
image() {
    local tool test why
    [ $# -gt 0 ] || set -- compose kubernetes
    [[ $1 = compose || $1 = kubernetes ]] || die "image does not know \"$1\". It takes: [compose|kubernetes [STORY...]]"
    has ip || [ "$(id -u)" != 0 ] || install_packages --no-install-recommends iproute2
    if ! why=$(packaging/test/containers/isolate); then
        say "NOT TESTED: the image, because $why"
        return
    fi
    for tool in jq curl git openssl psql:postgresql-client mmdebstrap dpkg-scanpackages:dpkg-dev mkfs.ext4:e2fsprogs; do
        has "${tool%:*}" || install_packages --no-install-recommends "${tool#*:}"
    done
    if ! packaging/test/containers/fetch "$SERVERS/hosts"; then
        say "NOT TESTED: the image, because Debian 13 and its Docker cannot be fetched here"
        return
    fi
    translate
    pack
    # The test's hosts build from source with Debian's Maven, and have only this machine's repository.
    (fetch_maven)
    packaging/test/containers/build "$BUILD/image"
    if [[ ${2:-} = compose || ${2:-} = kubernetes ]]; then
        for test in "$@"; do "image_under_$test"; done
    else
        "image_under_$1" "${@:2}"
    fi
}
