# shellcheck shell=bash
# Part of ./dev: how others build the project: with Maven alone, with their distribution's flags, on GitHub.

# In a copy without anything built: as in a fresh clone, and out of the way of other stages.
maven_verify() (
    need_java
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    sources | tar -cf - -T - | tar -C "$work" -xf -
    cd "$work" || return
    # ./dev test has run the tests of these four modules, but the simulations with fewer seeds.
    quiet_maven verify -Dtest=SimulationTest -Dsurefire.failIfNoSpecifiedTests=false
    quiet_maven verify -pl '!core,!codec,!entry,!simulator'
)

# Ubuntu's server hands these flags to every extension.
hardened() {
    local out=$BUILD/hardened
    build
    mkdir -p "$out/extension"
    cp -u --preserve=timestamps "$BUILD/extension/generated.o" "$out/extension"
    TARGET_ARCH='-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3' build_extension "$out" "$PG_CONFIG" \
        COPT='-flto=auto -ffat-lto-objects'
    PGREPLICA_BUILD=$out cluster_tests --basic -Dpgreplica.cheap=true
}

# The source archive with the compiler, the libc and the OpenSSL of RHEL 8, which conda-forge has. Its server runs on
# this machine's libc.
rhel_8() {
    local place=$SERVERS/rhel-8 out=$BUILD/rhel-8
    [ "$(uname -m)" = x86_64 ] || die "rhel-8 needs an x86-64 machine"
    from_conda_forge "$place" gcc_impl_linux-64=8.5 sysroot_linux-64=2.28 openssl=1.1.1 postgresql=15 ||
        die "rhel-8 needs micromamba, mamba or conda"
    translate
    pack
    rm -rf "$out" && mkdir "$out"
    tar -C "$out" --strip-components=1 -xzf "$BUILD/pg_replica-$VERSION.tar.gz"
    say "compiling C with gcc 8.5, glibc 2.28 and OpenSSL 1.1.1"
    if ! PATH=$place/bin:$PATH nice make -s -j "$(nproc)" -C "$out" CC=x86_64-conda-linux-gnu-gcc \
        PG_CONFIG="$place/bin/pg_config" 2>"$out/warnings" || [ -s "$out/warnings" ]; then
        die "the build fails or has warnings:"$'\n'"$(cat "$out/warnings")"
    fi
    [[ $(readelf -d "$out/pg_replica.so") == *libssl.so.1.1* ]] || die "the library does not use OpenSSL 1.1.1"
    cp "$out"/sql/*.sql "$out"
    PGREPLICA_PG=15 PGREPLICA_PG_BIN_15=$place/bin PGREPLICA_BUILD=$out cluster_tests -Dcluster.forks=1 \
        -Dtest='EncryptionTest#aNewClusterIsEncrypted*+aCaptureShowsNothing*'
}

# Debian does not have actionlint.
workflows() {
    local place=$BUILD/actionlint
    if has actionlint || from_conda_forge "$place" actionlint; then
        PATH=$PATH:$place/bin actionlint .github/workflows/*.yml
    else
        say "NOT TESTED: the workflow for GitHub Actions, without actionlint"
    fi
}
