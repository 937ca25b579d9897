# shellcheck shell=bash
# Part of ./dev: what this machine must have, found or installed.

# A fresh machine may be installing updates of its own.
update_package_lists() {
    local said until=$((SECONDS + 600))
    while ! said=$(LC_ALL=C apt-get update -qq 2>&1); do
        if [[ $said != *"Could not get lock"* ]] || [ "$SECONDS" -gt "$until" ]; then
            echo "$said" >&2
            return 1
        fi
        sleep 1
    done
}

install_packages() {
    command -v apt-get >/dev/null || die "missing: $*. Install them and try again."
    [ "$(id -u)" = 0 ] || die "missing: $*. Install them: sudo apt-get install $*"
    say "installing $*"
    update_package_lists &&
        DEBIAN_FRONTEND=noninteractive apt-get install -qq -y -o DPkg::Lock::Timeout=600 "$@" >&2
}

jdk_25() {
    local release
    for release in ${JAVA_HOME:+"$JAVA_HOME/release"} /usr/lib/jvm/*/release "$SERVERS"/jdk/home/release; do
        if grep -qs '^JAVA_VERSION="25' "$release" && [ -x "${release%/release}/bin/javac" ]; then
            echo "${release%/release}"
            return
        fi
    done
}

# The distribution's own. Debian 12 has none, and gets that of Debian 13, unpacked into $SERVERS.
get_jdk_25() {
    local package=openjdk-25-jdk-headless
    command -v apt-get >/dev/null && [ "$(id -u)" = 0 ] && update_package_lists || return 1
    if apt-cache show "$package" >/dev/null 2>&1; then
        install_packages "$package"
    else
        tools/servers "$SERVERS" jdk
    fi
}

need_java() {
    local home
    home=$(jdk_25)
    if [ -z "$home" ]; then
        get_jdk_25 || true
        home=$(jdk_25)
        [ -n "$home" ] || die "there is no JDK 25 below /usr/lib/jvm or in JAVA_HOME: install one, or try as root"
    fi
    export JAVA_HOME=$home
    command -v mvn >/dev/null || install_packages maven
    # Maven's own libraries use what JDK 25 warns about; nothing of ours does.
    export MAVEN_OPTS="${MAVEN_OPTS:-} --sun-misc-unsafe-memory-access=allow -XX:+UseSerialGC -XX:TieredStopAtLevel=1"
}

need_c() {
    command -v gcc >/dev/null || install_packages gcc
    command -v make >/dev/null || install_packages make
    PG_CONFIG=${PG_CONFIG:-pg_config}
    if ! command -v "$PG_CONFIG" >/dev/null || [ ! -f "$("$PG_CONFIG" --includedir-server)/postgres.h" ]; then
        install_packages postgresql postgresql-server-dev-all
    fi
    local header
    for header in openssl/ssl.h:libssl-dev gssapi/gssapi.h:libkrb5-dev; do
        [ -f "/usr/include/${header%:*}" ] || install_packages "${header#*:}"
    done
    # Which server the harness runs, unless it is told another.
    OWN=$(major "$("$PG_CONFIG" --version)")
    export PGREPLICA_PG=${PGREPLICA_PG:-$OWN}
}

# "PostgreSQL 17.12 (Debian ...)" is 17.
major() { [[ $1 =~ [0-9]+ ]] && echo "${BASH_REMATCH[0]}"; }

# The pg_config of the major version $1: this machine's, that of the server that PGREPLICA_PG_BIN_$1 names, or that of a
# server of another Debian.
pg_config_of() {
    local installed=/usr/lib/postgresql/$1/bin/pg_config
    if [ "$1" = "$OWN" ]; then
        echo "$PG_CONFIG"
    elif printenv "PGREPLICA_PG_BIN_$1" >/dev/null; then
        named_pg_config "$1" "$(printenv "PGREPLICA_PG_BIN_$1")"
    elif [ -x "$installed" ] && [ -f "$("$installed" --includedir-server)/postgres.h" ]; then
        echo "$installed"
    else
        tools/servers "$SERVERS" "$1" || return 1
        echo "$SERVERS/$1/pg_config"
    fi
}

# $1 the major version, $2 the directory of its programs.
named_pg_config() {
    local pg_config=$2/pg_config found headers
    [[ -x $pg_config && -x $2/postgres ]] ||
        die "PGREPLICA_PG_BIN_$1 is \"$2\", where postgres or pg_config is missing:" \
            "name the directory with the programs of PostgreSQL $1"
    found=$("$pg_config" --version)
    [ "$(major "$found")" = "$1" ] || die "PGREPLICA_PG_BIN_$1 is \"$2\", but the server there is $found"
    headers=$("$pg_config" --includedir-server)
    [ -f "$headers/postgres.h" ] ||
        die "the server that PGREPLICA_PG_BIN_$1 names has no headers in $headers: install them"
    echo "$pg_config"
}

servers() {
    need_c
    local version
    for version in "$@"; do pg_config_of "$version" || return 1; done
}

# A whole Debian with the server of the major version $1, in $SERVERS: the suite $2, or the one that has this server.
whole_debian() {
    command -v mmdebstrap >/dev/null || install_packages mmdebstrap
    tools/servers "$SERVERS" "$1-debian${2:+-$2}"
}

# Packages of Patroni, etcd and repmgr for machines that a test makes, in build/managers. This machine gets none of
# them.
fetch_managers() {
    local into=$BUILD/managers
    [ ! -d "$into" ] || return 0
    say "fetching Patroni, etcd and repmgr for a test"
    mkdir -p "$into.new/partial" && update_package_lists &&
        apt-get install -qq -y --no-install-recommends --download-only -o Dir::Cache::archives="$into.new" \
            patroni etcd-server "postgresql-$OWN-repmgr" >&2 &&
        mv "$into.new" "$into"
}

# Installs a browser for the tests of the health port's page.
need_browser() {
    { command -v chromium && command -v chromedriver; } >/dev/null ||
        install_packages --no-install-recommends chromium chromium-driver
}

# The one that the page names first, so that its picture does not depend on the machine.
need_font() { [ -d /usr/share/fonts/opentype/inter ] || install_packages fonts-inter; }

# promtool alone: the package would start a server on this machine.
need_promtool() {
    PROMTOOL=$(command -v promtool || true)
    [ -z "$PROMTOOL" ] || return 0
    PROMTOOL=$BUILD/prometheus/usr/bin/promtool
    [ ! -x "$PROMTOOL" ] || return 0
    command -v apt-get >/dev/null || die "missing: promtool. Install it and try again."
    say "fetching promtool"
    rm -rf "$BUILD/prometheus.new" && mkdir -p "$BUILD/prometheus.new"
    [ "$(id -u)" != 0 ] || update_package_lists
    (cd "$BUILD/prometheus.new" && apt-get download -qq -o APT::Sandbox::User=root prometheus >&2 &&
        dpkg-deb --fsys-tarfile prometheus_*.deb | tar -xf - ./usr/bin/promtool && rm prometheus_*.deb) ||
        die "could not fetch promtool: install the package prometheus"
    rm -rf "$BUILD/prometheus" && mv "$BUILD/prometheus.new" "$BUILD/prometheus"
}

# Installs perf, for the measurements that say where a server's time goes.
need_pgbouncer() { [ -x /usr/sbin/pgbouncer ] || install_packages pgbouncer; }

need_perf() { command -v perf >/dev/null || install_packages linux-perf; }

# Finds or installs a clang with libFuzzer and the sanitizers.
need_clang() {
    CLANG=${CLANG:-$(compgen -c clang | grep -E '^clang(-[0-9]+)?$' | sort -V | tail -1 || true)}
    if [ -z "$CLANG" ] || ! echo 'int LLVMFuzzerTestOneInput(const char *d, long s) { return 0; }' |
        "$CLANG" -x c -fsanitize=fuzzer,address -o /dev/null - 2>/dev/null; then
        install_packages clang libclang-rt-dev
        CLANG=clang
    fi
}

# Maven says nothing with -q except what went wrong, and an escape sequence per module.
quiet_maven() { nice mvn -q -B -ntp -Dstyle.color=never "$@" 2>&1 | sed $'s/\e\\[0\\?m//g; /^$/d'; }
