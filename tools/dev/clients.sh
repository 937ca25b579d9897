# shellcheck shell=bash
# Part of ./dev: the libraries in clients/, and the recipes of docs/clients.md, on a cluster that fails over.

# A copy of the package with its dependencies, so that the sources have no node_modules. $1: its directory.
fetch_node_package() {
    command -v npm >/dev/null && node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' || return 1
    mkdir -p "$1"
    find "$1" -mindepth 1 -maxdepth 1 ! -name node_modules -exec rm -rf {} +
    tar -C clients/node --exclude=node_modules -cf - . | tar -C "$1" -xf -
    cmp -s "$1/package-lock.json" "$1/node_modules/installed.json" ||
        (cd "$1" && npm ci --ignore-scripts --loglevel=error >&2 && cp package-lock.json node_modules/installed.json)
}

# $1: the package's directory. Prisma would download an engine that only migrations need, and report its use.
generate_prisma_client() {
    PRISMA_SCHEMA_ENGINE_BINARY=/bin/true CHECKPOINT_DISABLE=1 npm --prefix "$1" --silent run generate
}

# Installs the Java library into an application for Spring Boot with the manual's command, and writes the application's
# class path to the file $1. A build on another machine has no copy in Maven's local repository, so that is removed.
install_java_library() (
    local application=$1-application command
    # shellcheck disable=SC2016 # eval expands it.
    command=$(sed -n 's,^    mvn -f /path/to/pg_replica/,quiet_maven -f "$ROOT"/,p' docs/clients.md)
    rm -rf "$application"
    cp -r clients/spring "$application"
    cd "$application" || return
    eval "${command:?}"
    quiet_maven dependency:purge-local-repository -DmanualInclude=pgreplica:pg-replica-jdbc -DreResolve=false
    quiet_maven dependency:build-classpath -Dmdep.outputFile="$1"
)

# Applications through one sequence of faults: on this machine's server, on 18, and with a planted bug that they must
# notice. $@: the properties for the test.
commits_in_doubt() {
    local test=CommitsInDoubtTest#eachSuccessHasItsRowAndNoErrorHasOne
    [[ $* == *pgreplica.drivers=* ]] || return 0
    if (servers 18 >/dev/null); then
        cluster_tests --pg 18 -Dpgreplica.cheap=true "$@" -Dtest=$test
    else
        say "NOT TESTED: commits in doubt on PostgreSQL 18, which cannot be fetched here"
    fi
    # This first runs the test without the bug.
    host_mutants "$@" -Dtest=$test p17_history_is_skipped
}

# The last release's own test of commits in doubt, on this server: with the libraries of that release, and with these.
former_clients() {
    local former=$BUILD/former/$FORMER_RELEASE work=$BUILD/former-clients libraries
    [ -d "$former/build" ] || die "former-clients needs the last release: run ./dev former-releases"
    build
    fetch_node_package "$BUILD/former-clients-node" || die "former-clients needs Node.js 26"
    tools/servers "$SERVERS" drivers
    rm -rf "$work" && cp -a "$former" "$work"
    cp -a "$BUILD/former-clients-node/node_modules" "$work/clients/node"
    generate_prisma_client "$work/clients/node"
    for libraries in "$former" "$ROOT"; do
        say "the applications of $FORMER_RELEASE with the libraries in $libraries/clients"
        cp -r "$libraries/clients/java/src" "$work/clients/java"
        cp "$libraries"/clients/node/*.js "$work/clients/node"
        # Only this release can replay the traces of its servers. Its Java library needs Java 25.
        env -u PGREPLICA_REPORTS PGREPLICA_BUILD="$BUILD" "$work/dev" cluster-tests -Dpgreplica.cheap=true \
            -Dtest=CommitsInDoubtTest "-Dpgreplica.traces=$work/traces" "-Dpgreplica.node=$work/clients/node" \
            "-Dpgreplica.drivers=$SERVERS/drivers/run" -Dmaven.compiler.release=25
    done
    replay_kept_traces "$work/traces"
}

# The applications that ./dev bench calls runs. The race detector would be most of what Go costs.
prepare_callers() {
    export PGREPLICA_CALLERS=$BUILD/clients
    fetch_node_package "$PGREPLICA_CALLERS/node" || die "the case libraries needs Node.js 26"
    need_python || die "the case libraries needs Python from conda-forge: install micromamba"
    export PGREPLICA_PYTHON=$PYTHON
    (need_go && GOFLAGS=-buildvcs=false go -C clients/go build -o "$PGREPLICA_CALLERS/" ./internal/caller) ||
        die "the case libraries needs Go from conda-forge, and root to fetch pgx"
}

clients() {
    local work=$BUILD/clients drivers=$SERVERS/drivers/run properties=("-Dpgreplica.rounds=${ROUNDS:-1}")
    mkdir -p "$work"
    need_java
    install_java_library "$work/spring"
    need_pgbouncer
    command -v haproxy >/dev/null || install_packages haproxy
    if fetch_node_package "$work/node"; then
        generate_prisma_client "$work/node"
        npm --prefix "$work/node" --silent run lint || die "lint of clients/node found what is above"
        properties+=("-Dpgreplica.node=$work/node")
    else
        say "NOT TESTED: clients/node and what builds on it, without Node.js 26 and npm's registry"
    fi
    if tools/servers "$SERVERS" drivers && "$drivers" true; then
        "$drivers" env GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE="$work/go" CGO_ENABLED=0 \
            go build -o "$work/with_pgx" clients/recipes/with_pgx.go
        properties+=("-Dpgreplica.spring=$work/spring")
        properties+=("-Dpgreplica.drivers=$drivers" "-Dpgreplica.pgx=$work/with_pgx")
    else
        say "NOT TESTED: the recipes and their recovery times, because the drivers cannot be fetched here"
    fi
    if need_python; then
        test_python_of_debian
        properties+=("-Dpgreplica.python=$PYTHON")
    else
        say "NOT TESTED: clients/python, without micromamba, mamba or conda"
    fi
    if (need_go && go -C clients/go build -o "$work/go-programs/" ./internal/...); then
        properties+=("-Dpgreplica.go=$work/go-programs")
    else
        say "NOT TESTED: clients/go, whose programs cannot be built here"
    fi
    if tools/servers "$SERVERS" exporter-bookworm exporter-trixie; then
        properties+=("-Dpgreplica.exporters=$SERVERS")
    else
        say "NOT TESTED: postgres_exporter, which cannot be fetched here"
    fi
    say "NOT TESTED: Npgsql, which neither Debian nor conda-forge has"
    # One class at a time, so that no other test runs during the measurement.
    cluster_tests -Dcluster.forks=1 -Dpgreplica.speed=true "${properties[@]}" \
        -Dtest='DriversTest,ExporterTest,ClientRecipesTest,HaproxyRecipesTest,FollowPrimary*Test,HttpLibrariesTest'
    cluster_tests "${properties[@]}" -Dtest=ReadmeClientsTest
    cluster_tests -Dcluster.forks=1 "${properties[@]}" -Dtest=PlainDriverFloorTest
    commits_in_doubt "${properties[@]}"
    if [ "$EUID" = 0 ] && (servers 17 >/dev/null); then
        quiet_maven -f clients/debezium/pom.xml dependency:build-classpath -Dmdep.outputFile="$work/debezium"
        cluster_tests --pg 17 -Dtest=DebeziumTest -Dpgreplica.debezium="$work/debezium"
    else
        say "NOT TESTED: Debezium, without root and PostgreSQL 17"
    fi
}
