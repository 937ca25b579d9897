# shellcheck shell=bash disable=SC2153
# Part of ./dev: all that is handed out of a release, in build/release.

# Makes a release for the versions of --pg, or for all that a Debian has.
release() {
    local out=$BUILD/release versions key version package debian suite
    [ "$(id -u)" = 0 ] || die "release needs root: it builds each package in its own Debian"
    mapfile -t versions < <(versions_in "$@")
    # These are the versions that a Debian has.
    [ ${#versions[@]} -gt 0 ] || versions=(15 17 18)
    command -v apt-ftparchive >/dev/null || install_packages apt-utils
    command -v gpg >/dev/null || install_packages gpg
    command -v rpmbuild >/dev/null || install_packages rpm
    key=$(signing_key)
    build
    pack
    rm -rf "$out"
    mkdir -p "$out/apt"
    cp "$BUILD/pg_replica-$VERSION.tar.gz" "$out"
    pgxn_archive "$out/pg_replica-$VERSION.tar.gz" "$out/pg_replica-$VERSION.zip"
    (cd "$out" && sha256sum -- *.tar.gz *.zip) | sign "$key" --clearsign >"$out/SHA256SUMS.asc"
    try_rpm "$out/pg_replica-$VERSION.tar.gz"

    for version in "${versions[@]}"; do
        say "the package for PostgreSQL $version"
        package=$(debs_of_its_debian "$version")
        suite=$(suite_of "$version")
        mkdir -p "$out/apt/pool/$suite"
        cp "$BUILD/$package" "$out/apt/pool/$suite"
    done
    apt_repository "$out/apt" "$key"
    for package in "$out"/apt/pool/*/*.deb; do
        debian=$(dpkg-deb --field "$package" Package | tr -dc 0-9)-debian
        packaging/try-deb "$package" "$SERVERS/$debian" "$out/apt"
    done
    say "build/release: the source, PGXN's archive, and apt/ for a web server (docs/internals/releasing.md)"
}

# The name that users of the Debian with the server of the major version $1 find in its /etc/os-release.
suite_of() { sed -n 's/^VERSION_CODENAME=//p' "$SERVERS/$1-debian/etc/os-release"; }

# The key that PGREPLICA_SIGNING_KEY names, or gpg's default: its fingerprint.
signing_key() {
    local key
    key=$(gpg --batch --with-colons --list-secret-keys ${PGREPLICA_SIGNING_KEY:+"$PGREPLICA_SIGNING_KEY"} 2>/dev/null |
        sed -n 's/^fpr:*\([0-9A-F]*\):*$/\1/p' | head -1)
    [ -n "$key" ] || die "gpg has no secret key${PGREPLICA_SIGNING_KEY:+ \"$PGREPLICA_SIGNING_KEY\"} to sign with." \
        "Make one (gpg --quick-generate-key 'NAME <ADDRESS>'), or name one in PGREPLICA_SIGNING_KEY"
    echo "$key"
}

# Signs what it reads with the key $1; the rest are gpg's options.
sign() { gpg --batch --quiet --armor --local-user "$1" "${@:2}"; }

# PGXN takes the same files in another archive.
pgxn_archive() {
    local work
    work=$(mktemp -d)
    tar -C "$work" -xzf "$1"
    "$JAVA_HOME/bin/jar" --create --no-manifest --date=2026-01-01T00:00:00Z --file "$2" -C "$work" .
    rm -rf "$work"
}

# The tarball has its specification inside. Debian's rpmbuild follows it with this server instead of a packaged one.
try_rpm() {
    local work file files
    work=$(mktemp -d)
    say "building an RPM package of the release"
    nice rpmbuild -tb --nodeps --define "_topdir $work" --define "pg $OWN" \
        --define "pg_config $(command -v "$PG_CONFIG")" "$1" >"$work/log" 2>&1 || {
        tail -30 "$work/log" >&2
        die "rpmbuild fails"
    }
    files=$(rpm --query --list --package "$work"/RPMS/*/*.rpm)
    for file in "$("$PG_CONFIG" --pkglibdir)/pg_replica.so" "$("$PG_CONFIG" --sharedir)/extension/pg_replica.control" \
        "/usr/lib/systemd/system/postgresql-$OWN.service.d/10-pg_replica.conf"; do
        grep -qxF "$file" <<<"$files" || die "the RPM package has no $file"
    done
    rm -rf "$work"
}

# Makes $1, which has packages in pool/SUITE, a repository that the key $2 signs.
apt_repository() {
    local root=$1 key=$2 architecture suite lists packages
    architecture=$(dpkg --print-architecture)
    for suite in "$root"/pool/*; do
        suite=${suite##*/}
        lists=$root/dists/$suite
        packages=$lists/main/binary-$architecture
        mkdir -p "$packages"
        (cd "$root" && apt-ftparchive packages "pool/$suite") >"$packages/Packages"
        gzip --keep --no-name "$packages/Packages"
        apt-ftparchive -o APT::FTPArchive::Release::Origin=pg_replica -o APT::FTPArchive::Release::Label=pg_replica \
            -o "APT::FTPArchive::Release::Suite=$suite" -o "APT::FTPArchive::Release::Codename=$suite" \
            -o "APT::FTPArchive::Release::Architectures=$architecture" -o APT::FTPArchive::Release::Components=main \
            release "$lists" >"$root/Release"
        mv "$root/Release" "$lists"
        sign "$key" --clearsign <"$lists/Release" >"$lists/InRelease"
        sign "$key" --detach-sign <"$lists/Release" >"$lists/Release.gpg"
    done
    gpg --batch --armor --export "$key" >"$root/pg_replica.asc"
}
