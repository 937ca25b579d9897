# shellcheck shell=bash disable=SC2153
# Part of ./dev: all that is handed out of a release, in build/release.

# The oldest comes first: what is compiled there from Java serves in the later ones, too.
DEBIANS="bookworm trixie sid"
ARCHITECTURES="amd64 arm64"

# Makes a release for the versions of --pg and the suites of --debian, or for all.
release() {
    local out=$BUILD/release versions suites key version suite tree status built=() left_out=()
    versions=$(versions_in "$@" | xargs) suites=$(values_of --debian "$@" | xargs)
    for version in $versions; do [[ " $SUPPORTED " == *" $version "* ]] || die "--pg takes: $SUPPORTED"; done
    for suite in $suites; do [[ " $DEBIANS " == *" $suite "* ]] || die "--debian takes: $DEBIANS"; done
    [ "$(id -u)" = 0 ] || die "release needs root: it builds each package in its own Debian"
    command -v apt-ftparchive >/dev/null || install_packages apt-utils
    command -v gpg >/dev/null || install_packages gpg
    command -v npm >/dev/null || die "release needs npm, for the package of clients/node"
    key=$(signing_key)
    rpm_package
    rm -rf "$out" "$BUILD"/generated-*.o
    mkdir -p "$out/apt"
    cp "$BUILD/pg_replica-$VERSION.tar.gz" "$out"
    pgxn_archive "$out/pg_replica-$VERSION.tar.gz" "$out/pg_replica-$VERSION.zip"
    release_libraries "$out"
    (cd "$out" && sha256sum -- *.tar.gz *.zip *.whl *.jar *.tgz) | sign "$key" --clearsign >"$out/SHA256SUMS.asc"

    for suite in $DEBIANS; do
        [[ " ${suites:-$DEBIANS} " == *" $suite "* ]] || continue
        for version in ${versions:-$SUPPORTED}; do
            status=0
            whole_debian "$version" "$suite" || status=$?
            case $status in
                0) built+=("$version-debian-$suite") ;;
                3) left_out+=("$version on $suite") ;;
                *) die "Debian $suite with PostgreSQL $version cannot be installed" ;;
            esac
            [ "$status" != 0 ] || release_debs "${built[-1]}"
        done
    done
    [ ${#built[@]} != 0 ] || die "none of these servers can be had"
    apt_repository "$out/apt" "$key"
    for tree in "${built[@]}"; do try_released "$tree"; done
    say "build/release: the source, PGXN's archive, the client libraries, and apt/ (docs/internals/releasing.md)"
    [ ${#left_out[@]} = 0 ] || say "LEFT OUT, for want of the server: PostgreSQL $(with_commas "${left_out[@]}" |
        sed 's/,/, /g')"
}

# Builds the wheel, the jar and the npm tarball into the directory $1, and loads each from there.
release_libraries() (
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    say "the client libraries"
    build_wheel "$1"
    PYTHONPATH=$(echo "$1"/*.whl) "$PYTHON" -P -c 'import pg_replica.psycopg'
    mkdir "$work/java" "$work/node"
    cp -r clients/java/{pom.xml,src} "$work/java"
    quiet_maven -f "$work/java/pom.xml" package
    cp "$work"/java/target/pg-replica-jdbc-*[0-9].jar "$1"
    "$JAVA_HOME/bin/javap" -cp "$(echo "$1"/*.jar)" pgreplica.jdbc.ResolvingDriver >/dev/null
    npm pack --silent --pack-destination "$1" "$ROOT/clients/node" >/dev/null
    cd "$work/node" || exit
    npm install --prefix . --ignore-scripts --loglevel=error "$1"/*.tgz >/dev/null
    node --input-type=module -e 'import { Pool } from "pg-replica-pool"'
)

# The folder, below build/, for the packages of the tree $1. It has the name that users find in their /etc/os-release.
pool_of() { echo "release/apt/pool/$(sed -n 's/^VERSION_CODENAME=//p' "$SERVERS/$1/etc/os-release")"; }

# Builds the package for each processor in the tree $1 of $SERVERS.
release_debs() {
    local architecture
    mkdir -p "$BUILD/builder"
    for architecture in $ARCHITECTURES; do
        say "the package for PostgreSQL ${1/-debian-/ on }, $architecture"
        # shellcheck disable=SC2016 # The inner shell expands it.
        nice tools/machine "$SERVERS/$1" "$BUILD/builder" "$ROOT" builder \
            sh -ec '[ ! -d "/srv/$0" ] || cp -a "/srv/$0/usr" /; exec "$@"' "$architecture" \
            /shared/packaging/test/test-deb "/shared/build/pg_replica-$VERSION.tar.gz" "/shared/build/$(pool_of "$1")" \
            "$architecture" "/shared/build/generated-$architecture.o"
    done
}

# Installs this processor's package for the tree $1 from the repository. A package that demands no minor release is held
# against an early one.
try_released() {
    local version=${1%%-*} package library=$BUILD/released.so
    package=$(echo "$BUILD/$(pool_of "$1")/postgresql-$version-"*"_$(dpkg --print-architecture).deb")
    packaging/test/try-deb "$package" "$SERVERS/$1" "$BUILD/release/apt"
    [[ $(dpkg-deb --field "$package" Depends) != *"postgresql-$version ("* ]] || return 0
    if tools/servers "$SERVERS" "$version.1"; then
        dpkg-deb --fsys-tarfile "$package" | tar -xO "./usr/lib/postgresql/$version/lib/pg_replica.so" >"$library"
        packaging/test/test-symbols "$library" "$SERVERS/$version.1/bin/postgres"
    else
        say "NOT TESTED: whether PostgreSQL $version.1 can load the package, since it cannot be fetched here"
    fi
}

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

# The tarball has its specification inside. Debian's rpmbuild follows it with this server instead of a packaged one, so
# the package is only good for its test.
rpm_package() {
    local work=$BUILD/rpm
    command -v rpmbuild >/dev/null || install_packages rpm
    build
    pack
    say "building an RPM package of the release"
    rm -rf "$work"
    nice rpmbuild -tb --nodeps --define "_topdir $work" --define "pg $OWN" \
        --define "pg_config $(command -v "$PG_CONFIG")" "$BUILD/pg_replica-$VERSION.tar.gz" >"$work.log" 2>&1 || {
        tail -30 "$work.log" >&2
        die "rpmbuild fails"
    }
    if can_boot; then
        one_installation_at_a_time packaging/test/try-rpm "$work"/RPMS/*/*.rpm "$("$PG_CONFIG" --bindir)"
    else
        say "NOT TESTED: the package's installation, which needs root, namespaces, cgroup2 and systemd"
    fi
}

# Makes $1, which has packages in pool/SUITE, a repository that the key $2 signs.
apt_repository() {
    local root=$1 key=$2 architecture suite lists packages
    for suite in "$root"/pool/*; do
        suite=${suite##*/}
        lists=$root/dists/$suite
        for architecture in $ARCHITECTURES; do
            packages=$lists/main/binary-$architecture
            mkdir -p "$packages"
            (cd "$root" && apt-ftparchive --arch "$architecture" packages "pool/$suite") >"$packages/Packages"
            gzip --keep --no-name "$packages/Packages"
        done
        apt-ftparchive -o APT::FTPArchive::Release::Origin=pg_replica -o APT::FTPArchive::Release::Label=pg_replica \
            -o "APT::FTPArchive::Release::Suite=$suite" -o "APT::FTPArchive::Release::Codename=$suite" \
            -o "APT::FTPArchive::Release::Architectures=$ARCHITECTURES" -o APT::FTPArchive::Release::Components=main \
            release "$lists" >"$root/Release"
        mv "$root/Release" "$lists"
        sign "$key" --clearsign <"$lists/Release" >"$lists/InRelease"
        sign "$key" --detach-sign <"$lists/Release" >"$lists/Release.gpg"
    done
    gpg --batch --armor --export "$key" >"$root/pg_replica.asc"
}
