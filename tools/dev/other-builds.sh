# shellcheck shell=bash
# Part of ./dev: how others build the project: with Maven alone, with their distribution's flags, on GitHub.

# In a copy without anything built: as in a fresh clone, and out of the way of other stages.
maven_verify() (
    need_java
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    sources | grep -v '\.jqwik-database$' | tar -cf - -T - | tar -C "$work" -xf -
    cd "$work" && quiet_maven verify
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

# Debian does not have actionlint.
workflows() {
    local place=$BUILD/actionlint
    if has actionlint || from_conda_forge "$place" actionlint; then
        PATH=$PATH:$place/bin actionlint .github/workflows/*.yml
    else
        say "NOT TESTED: the workflow for GitHub Actions, without actionlint"
    fi
}
