# shellcheck shell=bash
# Part of ./dev: everything that tests, each by itself.

# For a JVM that ends before its optimising compiler has paid off.
QUICK_JIT=-XX:TieredStopAtLevel=1

# Runs the main class $2 of the module $1.
java_main() {
    local module=$1 class=$2
    shift 2
    need_java
    build_java
    exec "$JAVA_HOME/bin/java" -XX:+UseSerialGC ${JAVA_MEMORY:+"$JAVA_MEMORY"} ${JAVA_JIT:+"$JAVA_JIT"} \
        -cp "$module/target/classes:$(cat "$module/target/classpath")" "$class" "$@"
}

# The C build as a plain program: $1 its name, $2 the generated C, $3 the compiler, the rest flags for it.
# Two commands at a time take turns.
build_twin() {
    local program=$BUILD/$1 generated=$2 compiler=$3 key
    shift 3
    (
        flock 9
        key=$({
            cat "$generated/KEY" simulator/src/main/c/twin.c extension/src/runtime/*.[ch]
            echo "$compiler $*"
        } |
            sha256sum)
        [ "$(cat "$program.KEY" 2>/dev/null)" != "$key" ] || exit 0
        say "compiling build/${program##*/}"
        nice "$compiler" -std=gnu11 -fwrapv -fno-strict-aliasing -w -iquote "$generated" "$@" \
            -c "$generated/all.c" -o "$program.o"
        link_twin "$compiler" "$program.o" "$program" "$@"
        echo "$key" >"$program.KEY"
    ) 9>"$program.lock"
}

# $1 the compiler, $2 the compiled generated C, $3 the program, the rest flags.
link_twin() {
    local compiler=$1 generated=$2 program=$3
    shift 3
    nice "$compiler" -std=gnu11 -O2 -Wall -Werror -Iextension/src "$@" \
        simulator/src/main/c/twin.c extension/src/runtime/core.c "$generated" -lm -o "$program"
}

# The very object that the library is made of.
build_shipped_twin() {
    build
    (
        flock 9
        [ -n "$(find "$BUILD/extension/generated.o" simulator/src/main/c/twin.c extension/src/runtime/*.[ch] \
            -newer "$BUILD/twin" 2>&1)" ] || exit 0
        link_twin gcc "$BUILD/extension/generated.o" "$BUILD/twin.new"
        mv -f "$BUILD/twin.new" "$BUILD/twin"
    ) 9>"$BUILD/twin.lock"
}

# A compiler that optimises takes longer than a run of few events ($1).
optimised() { if [ "$1" -gt 100000 ]; then echo -O1; else echo -O0; fi; }

twin() {
    build_shipped_twin
    run_twin twin "$@"
}

# The twin test with TeaVM's heap verifier, which looks at every object at every collection, and a small heap.
verify() {
    build
    build_twin twin-verified "$BUILD/generated" gcc "$(optimised "${1:-1000000}")" -DTEAVM_MEMORY_TRACE=1 \
        -DPGR_CORE_HEAP=8388608
    run_twin twin-verified "$@"
}

run_twin() {
    local program=$1
    shift
    [[ ! $* =~ ^(--promises )?[0-9]{1,6}( |$) ]] || local JAVA_JIT=$QUICK_JIT
    (java_main simulator pgreplica.simulator.twin.TwinMain "$BUILD/$program" "$@")
}

# The twin test under AddressSanitizer and UndefinedBehaviorSanitizer.
sanitized() {
    build
    need_clang
    # The sanitizer must ignore what the generated code does on purpose: shifts as Java's, casts of functions.
    build_twin twin-sanitized "$BUILD/generated" "$CLANG" "$(optimised "${1:-1000000}")" -g1 \
        -fsanitize=address,undefined \
        -fno-sanitize-recover=all -fno-sanitize=shift,alignment
    run_twin twin-sanitized "$@"
}

# The twin test with sanitizers, with another compiler, and with other heaps. $1: events for each; $2: the seed.
twins() {
    local events=${1:-1000000} seed=${2:-3} heap smallest
    need_clang
    say "AddressSanitizer and UndefinedBehaviorSanitizer"
    sanitized "$events" "$seed"
    build_twin twin-clang "$BUILD/generated" "$CLANG" -O2
    say "clang"
    run_twin twin-clang "$events" "$((seed + 1))"
    build_shipped_twin
    smallest=$(smallest_heap)
    for heap in "$smallest" $((smallest * 2)) 8192; do
        say "a heap of $heap KiB"
        link_twin gcc "$BUILD/extension/generated.o" "$BUILD/twin-heap" -DPGR_CORE_HEAP=$((heap * 1024))
        run_twin twin-heap "$events" "$((seed + 2))"
    done
}

# Prints the smallest heap, in KiB and a power of two, in which the first events run.
smallest_heap() {
    local heap
    for heap in 256 512 1024 2048 4096; do
        link_twin gcc "$BUILD/extension/generated.o" "$BUILD/twin-heap" -DPGR_CORE_HEAP=$((heap * 1024))
        if run_twin twin-heap 200000 1 >/dev/null 2>&1; then
            echo "$heap"
            return
        fi
    done
    echo 8192
}

# The decoders and the core under clang's libFuzzer. $1 seconds for each target, then targets.
fuzz() {
    local seconds=${1:-12}
    [ $# = 0 ] || shift
    build
    need_clang
    (JAVA_JIT=$QUICK_JIT java_main simulator pgreplica.simulator.trace.TraceMain fuzz-inputs "$BUILD/fuzz-inputs")
    CLANG=$CLANG PG_CONFIG=$PG_CONFIG extension/fuzz/run.sh "$BUILD/fuzz" "$BUILD/generated" "$BUILD/fuzz-inputs" \
        "$seconds" "$@"
}

# The rules for Prometheus, by its own tool.
alerts() {
    need_promtool
    (cd packaging/prometheus && "$PROMTOOL" check rules alerts.yml &&
        "$PROMTOOL" test rules ../test/alerts-test.yml) >&2
}

# A hash of all that decides whether TeaVM needs our changes, and whether they are enough.
heap_fixes_key() {
    {
        grep teavm pom.xml
        cat simulator/pom.xml tools/GeneratedCode.java tools/heap-fixes simulator/src/main/c/probe.c \
            simulator/src/main/java/pgreplica/simulator/twin/HeapProbe.java
    } | sha256sum
}

# Tries what TeaVM gets wrong without our changes, and notes in the tree for what that was shown.
heap_fixes() {
    need_java
    need_c
    rm -rf "$BUILD/probe"
    quiet_maven -P probe -pl core,codec,entry,simulator -Dteavm.output="$BUILD/probe/generated" process-classes
    tools/heap-fixes "$BUILD/probe"
    heap_fixes_key >tools/heap-fixes.shown
}

unit() {
    local reports=${PGREPLICA_REPORTS:+-Dtests.reports=$PGREPLICA_REPORTS}
    need_java
    if [ $# = 0 ]; then
        quiet_maven ${reports:+"$reports"} test
    elif [ -f "$1/pom.xml" ]; then
        quiet_maven ${reports:+"$reports"} -pl "$(
            IFS=,
            echo "$*"
        )" -am test
    else
        one_unit "$1"
    fi
}

# $1: a class of Java tests, CLASS#METHOD, or a test of extension/test.
one_unit() {
    local file module begun
    if [ -f "extension/test/${1%.c}.c" ]; then
        need_c
        [ "${1%.c}" != killed_test ] || { build && local -x GENERATED_OBJECT=$BUILD/extension/generated.o; }
        nice extension/test/run.sh "${1%.c}"
        return
    fi
    # A cluster test may have the name of a unit test. The module cluster-tests sorts first, so the other one is taken.
    file=$(find ./*/src/test/java -name "${1%%#*}.java" | sort | tail -n 1)
    module=${file#./} module=${module%%/*}
    case $module in
        '') die "there is no test $1: neither a class of Java tests nor a file of extension/test" ;;
        cluster-tests) die "$1 runs on real servers: ./dev cluster-tests -Dtest=$1" ;;
    esac
    begun=$(mktemp)
    quiet_maven -pl "$module" -am -Dtest="$1" -Dsurefire.failIfNoSpecifiedTests=false test
    file=$(find "$module/target/surefire-reports" -name 'TEST-*' -newer "$begun")
    rm -f "$begun"
    [ -n "$file" ] || die "$1 ran no test: the method is not there, or runs on real servers only (./dev cluster-tests)"
    # shellcheck disable=SC2086 # One word for each file.
    sed -n 's/^<testsuite .* time="\([^"]*\)" tests="\([^"]*\)".*/\2 tests passed in \1 s/p' $file
}

# Writes this version's missing goldens, which all later ones must read. Existing ones are never written.
goldens() {
    need_java
    need_c
    quiet_maven -pl core,codec -Dtest=GoldenTest,SharedNumbersTest -Dsurefire.failIfNoSpecifiedTests=false \
        -Dpgreplica.goldens=write test
    PGR_GOLDENS='write' extension/test/run.sh
}

# Bugs planted by hand, each run against the nets that must catch it.
mutants() {
    build_shipped_twin
    quiet_maven -pl core,codec,entry,simulator test-compile dependency:build-classpath \
        -Dmdep.outputFile=target/test.classpath -Dmdep.includeScope=test
    local classes
    classes=$(printf "%s:" {simulator,core,codec}/target/{classes,test-classes})
    exec nice "$JAVA_HOME/bin/java" -XX:+UseSerialGC "$QUICK_JIT" -cp "$classes$(cat simulator/target/test.classpath)" \
        pgreplica.simulator.mutants.MutantsMain "$BUILD/twin" "$BUILD/mutants" "$@"
}

host_mutants() {
    build
    tools/host-mutants "$BUILD/host-mutants" "$@"
}

# Mutation coverage of core, package by package, on one thread: slow. Fails below 90 %. A class by itself: node.Quorum.
# The package's own tests must do, which keeps it quick, and for node the written conversations. Those that count or
# measure over many runs are left out. Each class of ours gets a Java of its own, which ends before the better
# compiler has paid off. build/pit-PACKAGE/mutations.csv grows meanwhile.
pit() {
    local package classes tests failed=0 start
    need_java
    mkdir -p "$BUILD"
    quiet_maven -P pit -pl core,codec,entry,simulator test-compile dependency:build-classpath \
        -Dmdep.outputFile=target/test.classpath -Dmdep.includeScope=test
    printf "%s:" "$PWD"/{core,codec,simulator}/target/{classes,test-classes} "$PWD/entry/target/classes" \
        >"$BUILD/pit.classpath"
    cat simulator/target/test.classpath >>"$BUILD/pit.classpath"
    tr : '\n' <"$BUILD/pit.classpath" >"$BUILD/pit.classpath.lines"
    [ $# -gt 0 ] || set -- base failover instance cluster raft node
    for package in "$@"; do
        start=$SECONDS
        say "mutating pgreplica.$package"
        classes="pgreplica.$package*"
        [ "${package%%.*}" != "$package" ] || classes="pgreplica.$package.*"
        tests="pgreplica.${package%%.*}.*"
        [ "${package%%.*}" != node ] || tests=$tests,pgreplica.simulator.ScenarioTest
        (cd simulator && nice "$JAVA_HOME/bin/java" -XX:+UseSerialGC -cp "$(cat "$BUILD/pit.classpath")" \
            org.pitest.mutationtest.commandline.MutationCoverageReport --classPathFile "$BUILD/pit.classpath.lines" \
            --mutableCodePaths "$OLDPWD/core/target/classes" --sourceDirs ../core/src/main/java \
            --targetClasses "$classes" --targetTests "$tests" \
            --excludedTestClasses pgreplica.raft.SimulationTest,pgreplica.raft.FailoverTimeTest \
            --jvmArgs -XX:+UseSerialGC,-XX:TieredStopAtLevel=1 --threads 1 --timeoutConst 5000 \
            --reportDir "$BUILD/pit-$package" --timestampedReports=false --outputFormats CSV) \
            >"$BUILD/pit-$package.log" 2>&1 || {
            tail -20 "$BUILD/pit-$package.log"
            die "PIT failed"
        }
        "$JAVA_HOME/bin/java" tools/PitReport.java "$BUILD/pit-$package/mutations.csv" \
            core/src/test/pit-explained.txt ||
            failed=1
        say "it took $((SECONDS - start)) s"
    done
    return "$failed"
}

# The others need not wait for the build, which the one test with compiled Java needs.
wire() {
    need_c
    nice extension/test/run.sh
    one_unit killed_test
}

# The container image's entrypoint, without an engine; and the unit for systemd, where systemd is installed.
containers() {
    build
    check_unit
    if [ "$(id -u)" != 0 ]; then
        say "NOT TESTED: the container's entrypoint, which needs root for its namespaces"
        return
    fi
    has ip || install_packages iproute2
    has pgbackrest || install_packages --no-install-recommends pgbackrest
    packaging/test/test-label
    packaging/test/test-stanza "$("$PG_CONFIG" --bindir)"
    packaging/test/test-entrypoint "$BUILD" "$("$PG_CONFIG" --bindir)"
}

# Whether the compiler for arm64 takes the host, with this machine's headers of the server. There char is unsigned, and
# -Wtype-limits finds code that takes it for signed. The precompiled header saves two thirds of the time.
arm64_syntax() {
    local header=$BUILD/arm64/common.h compile
    need_c
    command -v aarch64-linux-gnu-gcc >/dev/null || (install_packages gcc-aarch64-linux-gnu libc6-dev-arm64-cross) || {
        say "NOT TESTED: whether the host compiles for arm64, without aarch64-linux-gnu-gcc"
        return
    }
    compile=(nice aarch64-linux-gnu-gcc -Wall -Wtype-limits -Werror -D_GNU_SOURCE -Iextension/src
        -isystem "$("$PG_CONFIG" --includedir-server)" -isystem "$("$PG_CONFIG" --includedir)"
        -idirafter "/usr/include/$(gcc -dumpmachine)")
    mkdir -p "${header%/*}"
    printf '#include "%s"\n' postgres.h base/compat.h >"$header"
    "${compile[@]}" "$header"
    "${compile[@]}" -fsyntax-only -include "$header" extension/src/{,*/,*/*/}*.c
}

# The C tests, the twin test and a failover on arm64, by emulation. The command calls itself where gcc is for arm64.
arm64() {
    local out=$BUILD/arm64
    case $* in
        '') ;;
        --syntax)
            arm64_syntax
            return
            ;;
        *) die "arm64 does not know \"$*\". It takes: [--syntax]" ;;
    esac
    if [[ $(gcc -dumpmachine 2>/dev/null) != aarch64-* ]]; then
        build
        command -v aarch64-linux-gnu-gcc >/dev/null || install_packages gcc-aarch64-linux-gnu
        tools/servers "$SERVERS" "$OWN-arm64"
        exec tools/on-arm64 "$SERVERS/$OWN-arm64" ./dev arm64
    fi
    [ "$(uname -m)" != aarch64 ] || die "this machine needs no emulation: run ./dev test"
    need_c
    build_extension "$out" "$PG_CONFIG"
    GENERATED_OBJECT=$out/extension/generated.o nice extension/test/run.sh
    link_twin gcc "$out/extension/generated.o" "$out/twin"
    run_twin arm64/twin 100000
    packaging/test/test-entrypoint "$out" "$("$PG_CONFIG" --bindir)"
}

# The example names a version of PostgreSQL that need not be the one that is here.
check_unit() {
    local work said
    if ! command -v systemd-analyze >/dev/null; then
        say "NOT TESTED: the unit, without systemd"
        return
    fi
    work=$(mktemp -d)
    sed "s,/usr/lib/postgresql/[0-9]*/bin,$("$PG_CONFIG" --bindir)," packaging/systemd/pg_replica-node.service \
        >"$work/pg_replica-node.service"
    said=$(systemd-analyze verify "$work/pg_replica-node.service" 2>&1) || true
    rm -rf "$work"
    [ -z "$said" ] || die "systemd does not take packaging/systemd/pg_replica-node.service: $said"
}
