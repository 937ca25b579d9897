# shellcheck shell=bash
# Part of ./dev: what this machine must have, found or installed.

# shellcheck source=packages.sh
. "${BASH_SOURCE[0]%/*}/packages.sh"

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

has() { command -v "$1" >/dev/null; }

has_server_headers() {
    has "${PG_CONFIG:-pg_config}" &&
        [ -f "$("${PG_CONFIG:-pg_config}" --includedir-server 2>/dev/null)/postgres.h" ]
}

# The functions missing_for_* print Debian's packages that this machine lacks, one a line.
missing_for_java() {
    [ -n "$(jdk_25)" ] || echo openjdk-25-jdk-headless
    has mvn || echo maven
}

missing_for_c() {
    local item
    for item in gcc make; do has "$item" || echo "$item"; done
    for item in stdio.h:libc6-dev openssl/ssl.h:libssl-dev gssapi/gssapi.h:libkrb5-dev; do
        [ -f "/usr/include/${item%:*}" ] || echo "${item#*:}"
    done
    has_server_headers || printf '%s\n' postgresql postgresql-server-dev-all
}

missing_for_tests() {
    local program
    for program in codespell cppcheck shellcheck shfmt; do has "$program" || echo "$program"; done
    compgen -G '/usr/lib/llvm-*/lib/clang/*/lib/*/libclang_rt.fuzzer*' >/dev/null || [ -n "${CLANG:-}" ] ||
        ! has apt-get || printf '%s\n' clang libclang-rt-dev
}

# Without these some tests are reported as not tested.
missing_for_more_tests() {
    local item
    for item in haproxy:haproxy chromium:chromium chromedriver:chromium-driver arping:iputils-arping \
        strace:strace gdb:gdb mkfs.ext4:e2fsprogs; do
        PATH=$PATH:/usr/sbin has "${item%:*}" || echo "${item#*:}"
    done
    [ -x /usr/sbin/pgbouncer ] || echo pgbouncer
    [ -f /usr/share/i18n/locales/de_DE ] || echo locales
    has aarch64-linux-gnu-gcc || printf '%s\n' gcc-aarch64-linux-gnu libc6-dev-arm64-cross
    # Debian 13 does not have this version.
    has clang-format-14 || ! grep -qs '^12' /etc/debian_version || echo clang-format-14
}

# Prints the names that Fedora and RHEL have for Debian's packages $@.
names_for_dnf() {
    local package
    for package in "$@"; do
        case $package in
            openjdk-25-jdk-headless) echo java-25-openjdk-devel ;;
            libc6-dev) echo glibc-devel ;;
            libssl-dev) echo openssl-devel ;;
            libkrb5-dev) echo krb5-devel ;;
            postgresql) echo postgresql-server postgresql-contrib ;;
            # The server's compiler flags name files of redhat-rpm-config.
            postgresql-server-dev-all) echo postgresql-server-devel redhat-rpm-config ;;
            shellcheck) echo ShellCheck ;;
            *) echo "$package" ;;
        esac
    done | xargs
}

# Installs the packages $2..., or names them with the one command that does: ./dev needs $1.
provide() {
    local purpose=$1 package packages=()
    shift
    [ $# -gt 0 ] || return 0
    has apt-get || ! has dnf || die "packages are missing. To install them: sudo dnf install $(names_for_dnf "$@")." \
        "PostgreSQL must be 15 or later. For one of PostgreSQL's own repository, install postgresql17-server and" \
        "postgresql17-devel instead, and set PG_CONFIG=/usr/pgsql-17/bin/pg_config"
    has apt-get || die "missing, by their names in Debian: $*. Install what has them on this system, or use" \
        "a container: ${IN_A_CONTAINER:-}"
    [ "$(id -u)" = 0 ] || die "missing: $*. To install them: sudo ./dev needs $purpose"
    say "missing: $*"
    for package in "$@"; do [ "$package" = openjdk-25-jdk-headless ] || packages+=("$package"); done
    [ ${#packages[@]} = 0 ] || install_packages --no-install-recommends "${packages[@]}" || exit 1
    [ ${#packages[@]} = $# ] || get_jdk_25 || die "could not get a JDK 25: install one, and name it in JAVA_HOME"
}

# All that the command $1 needs, at once and before it begins.
# shellcheck disable=SC2046,SC2086 # One word for each package.
needs() {
    local more
    case ${1:-} in
        build | demo | test) provide "$1" $(missing_for_java && missing_for_c) ;;
        test-more)
            provide test-more $(missing_for_java && missing_for_c && missing_for_tests)
            more=$(missing_for_more_tests | xargs)
            if [ "$(id -u)" != 0 ]; then
                say "NOT TESTED without root: network partitions, disk faults, packages, containers, and" \
                    "PostgreSQL of other Debians"
                [ -z "$more" ] || say "NOT TESTED: what needs $more. To install them: sudo ./dev needs test-more"
            elif [ -n "$more" ]; then
                (install_packages --no-install-recommends $more) || true
            fi
            ;;
        *) die "needs takes: build, demo, test or test-more" ;;
    esac
}

MAVEN=3.10.3

# Changes into a directory that then has the archive. Maven's local repository keeps it, too.
fetch_maven() {
    mkdir -p "$BUILD/maven.new" && cd "$BUILD/maven.new" &&
        quiet_maven org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -DoutputDirectory=. \
            -Dartifact="org.apache.maven:apache-maven:$MAVEN:tar.gz:bin"
}

# Debian's Maven is too old for this project, but it can fetch a newer one from Maven Central.
need_maven() {
    local home=$BUILD/apache-maven-$MAVEN
    [ -d "$home" ] || [[ ! $(mvn --version -q 2>/dev/null) =~ 3\.[0-9]\.[0-9] ]] || (
        say "fetching Maven $MAVEN"
        fetch_maven && tar -xzf ./*.tar.gz && mv "${home##*/}" "$home"
    ) || die "could not fetch Maven $MAVEN: install it, and put it first in PATH"
    [ ! -d "$home" ] || PATH=$home/bin:$PATH
}

need_java() {
    # shellcheck disable=SC2046 # One word for each package.
    provide build $(missing_for_java)
    JAVA_HOME=$(jdk_25)
    export JAVA_HOME
    # Maven's own libraries use what JDK 25 warns about; nothing of ours does.
    export MAVEN_OPTS="${MAVEN_OPTS:-} --sun-misc-unsafe-memory-access=allow -XX:+UseSerialGC -XX:TieredStopAtLevel=1"
    need_maven
}

need_c() {
    [[ ${PG_CONFIG:-pg_config} = pg_config ]] || has_server_headers ||
        die "PG_CONFIG is \"$PG_CONFIG\", which is no pg_config of a server whose headers are installed"
    # shellcheck disable=SC2046 # One word for each package.
    provide build $(missing_for_c)
    PG_CONFIG=${PG_CONFIG:-pg_config}
    # Which server the harness runs, unless it is told another.
    OWN=$(major "$("$PG_CONFIG" --version)")
    export PGREPLICA_PG=${PGREPLICA_PG:-$OWN}
    # A server that ./dev servers has fetched is found by its folder: its pg_config tells the paths of another system.
    local programs=PGREPLICA_PG_BIN_$OWN
    [[ -n ${!programs:-} || $PG_CONFIG = "$SERVERS"/* ]] || export "$programs=$("$PG_CONFIG" --bindir)"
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
        # Root may have fetched it. The server of another Debian runs in a mount namespace.
        [ "$(id -u)" = 0 ] || "$SERVERS/$1/pg_config" --version >/dev/null 2>&1 ||
            die "PostgreSQL $1 in $SERVERS can only be run by root"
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
            patroni etcd-server haproxy "postgresql-$OWN-repmgr" >&2 &&
        mv "$into.new" "$into"
}

# Packages for the machines that follow the production checklist, in build/production-hosts.
fetch_for_production_hosts() {
    local into=$BUILD/production-hosts
    ! compgen -G "$into/prometheus-node-exporter_*" >/dev/null || return 0
    rm -rf "$into"
    say "fetching a firewall, pgBackRest, Prometheus and tcpdump for a test"
    mkdir -p "$into.new/partial" && update_package_lists &&
        apt-get install -qq -y --no-install-recommends --download-only --reinstall -o Dir::Cache::archives="$into.new" \
            cron curl nftables pgbackrest prometheus prometheus-node-exporter tcpdump >&2 &&
        mv "$into.new" "$into"
}

# Installs a browser for the tests of the health port's page.
need_browser() {
    { command -v chromium && command -v chromedriver; } >/dev/null ||
        install_packages --no-install-recommends chromium chromium-driver
}

# The one that the page names first, so that its picture does not depend on the machine.
need_font() { [ -d /usr/share/fonts/opentype/inter ] || install_packages fonts-inter; }

# promtool, and prometheus beside it. They are only unpacked: the package would make a service of this machine.
need_promtool() {
    PROMTOOL=$(command -v promtool || true)
    [ -z "$PROMTOOL" ] || return 0
    PROMTOOL=$BUILD/prometheus/usr/bin/promtool
    [ ! -x "${PROMTOOL%/*}/prometheus" ] || return 0
    command -v apt-get >/dev/null || die "missing: promtool. Install it and try again."
    say "fetching promtool"
    rm -rf "$BUILD/prometheus.new" && mkdir -p "$BUILD/prometheus.new"
    [ "$(id -u)" != 0 ] || update_package_lists
    (cd "$BUILD/prometheus.new" && apt-get download -qq -o APT::Sandbox::User=root prometheus >&2 &&
        dpkg-deb --fsys-tarfile prometheus_*.deb | tar -xf - ./usr/bin && rm prometheus_*.deb) ||
        die "could not fetch promtool: install the package prometheus"
    rm -rf "$BUILD/prometheus" && mv "$BUILD/prometheus.new" "$BUILD/prometheus"
}

# Installs the packages $2... of conda-forge into the directory $1, unless they are there.
from_conda_forge() {
    local conda
    [ ! -e "$1/fetched" ] || return 0
    conda=$(command -v micromamba || command -v mamba || command -v conda) || return 1
    say "fetching from conda-forge: ${*:2}"
    rm -rf "$1"
    "$conda" create -q -y -p "$1" --override-channels -c conda-forge "${@:2}" >&2 && : >"$1/fetched"
}

# Puts helm into the PATH, or fails. Debian does not have it.
need_helm() {
    local place=$SERVERS/helm
    ! has helm || return 0
    [[ $EUID = 0 || -e $place/fetched ]] || place=$BUILD/helm
    from_conda_forge "$place" kubernetes-helm=4 && PATH=$place/bin:$PATH
}

need_pgbouncer() { [ -x /usr/sbin/pgbouncer ] || install_packages pgbouncer; }

# Installs perf, for the measurements that say where a server's time goes.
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
