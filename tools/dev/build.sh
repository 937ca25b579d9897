# shellcheck shell=bash disable=SC2153 # ./dev sets the variables in capitals.
# Part of ./dev: Java to bytecode, bytecode to C, C to one library for each server; and the release.

# True when something the Java build reads is newer than its last success.
java_is_stale() {
    [ -f "$BUILD/java.done" ] || return 0
    [ -n "$(find pom.xml ./*/pom.xml core codec entry simulator harness cluster-tests \
        -name target -prune -o -type f -newer "$BUILD/java.done" -print -quit)" ]
}

build_java() {
    java_is_stale || return 0
    say "compiling Java (the first time Maven fetches its libraries: up to a minute)"
    mkdir -p "$BUILD"
    touch "$BUILD/java.started"
    quiet_maven process-classes dependency:build-classpath \
        -Dmdep.outputFile=target/classpath -Dmdep.includeScope=runtime
    mv "$BUILD/java.started" "$BUILD/java.done"
}

# A hash of all that decides the generated C: the bytecode, the way TeaVM is run, and our changes to what it writes.
generated_key() {
    {
        find core/target/classes codec/target/classes entry/target/classes -name '*.class' -print0 2>/dev/null |
            LC_ALL=C sort -z | xargs -0 sha256sum
        sha256sum pom.xml entry/pom.xml tools/GeneratedCode.java tools/notice/*
    } | sha256sum | cut -d' ' -f1
}

# Java evaluates arguments from left to right, and C in any order. $1 is the directory of the generated C.
refuse_reads_as_arguments() {
    local files
    files=$(grep -rlE 'ByteReader_\w+\(([^()]|\([^()]*\))*\)\)+, .*ByteReader_' "$1/classes") || return 0
    die "two reads of a ByteReader are arguments of one call, which C may swap. Read them in a loop: $files"
}

# Java to C.
build_generated() {
    local out=$BUILD/generated key
    key=$(generated_key)
    [ "$(cat "$out/KEY" 2>/dev/null)" = "$key" ] && return
    say "translating Java to C (up to a minute)"
    rm -rf "$out"
    quiet_maven -P native -pl core,codec,entry -Dteavm.output="$out" process-classes
    "$JAVA_HOME/bin/java" tools/GeneratedCode.java "$out"
    refuse_reads_as_arguments "$out"
    cp tools/notice/* "$out"
    echo "$key" >"$out/KEY"
}

# The compiler that server wants whose pg_config is $1: one of another Debian brings what knows its libraries.
compiler_for() {
    if [ "$1" != "$PG_CONFIG" ] && [ -x "${1%/*}/cc" ]; then echo "${1%/*}/cc"; else echo gcc; fi
}

# make in the directory $1 for the server whose pg_config is $2; from $SOURCES, if they are not ours.
make_extension() {
    local out=$1 pg_config=$2
    shift 2
    [ "$(compiler_for "$pg_config")" = gcc ] || set -- CC="$(compiler_for "$pg_config")" "$@"
    nice make -s -j "$(nproc)" -C "$out/extension" -f "${SOURCES:-$ROOT/extension}/Makefile" PG_CONFIG="$pg_config" \
        GENERATED="$BUILD/generated" WERROR="${PGREPLICA_WERROR:+-Werror}" "$@"
}

# Objects in the directory $1 whose source has moved or gone would be linked all the same.
remove_orphans() {
    local object source
    for object in "$1"/src/{,*/,*/*/}*.o; do
        source=extension/${object#"$1/"}
        [ ! -f "$object" ] || [ -f "${source%.o}.c" ] || rm -f "$object" "$1/pg_replica.so"
    done
}

# Copies files into the directory $1. Tests of another command may be reading what lies there, or have it mapped: they
# find the old file or the new one, and never half of one.
put() {
    local file
    for file in "${@:2}"; do
        cp "$file" "$1/${file##*/}.$BASHPID"
        mv -f "$1/${file##*/}.$BASHPID" "$1/${file##*/}"
    done
}

# The extension for the server whose pg_config is $2, into the directory $1. The rest is for make.
build_extension() {
    local out=$1 pg_config=$2 server
    server=$("$pg_config" --version)${TARGET_ARCH:+ with $TARGET_ARCH}
    mkdir -p "$out/extension"
    # Objects of an earlier build that let warnings pass would hide them from one that does not.
    if [[ $(cat "$out/SERVER" 2>/dev/null) != "$server" || -n ${PGREPLICA_WERROR:-} && -s $out/warnings ]]; then
        # PGXS calls objects intermediate files, so make would not miss them beside a library that is up to date.
        rm -rf "$out"/extension/{src,pg_replica.so} "$out/warnings"
        echo "$server" >"$out/SERVER"
    fi
    remove_orphans "$out/extension"
    set -- "$@" -f "$ROOT/tools/dev/precompiled.mk"
    if ! make_extension "$out" "$pg_config" "${@:3}" -q all; then
        say "compiling C for $server (about a minute after a translation)"
        if [ -n "${PGREPLICA_WERROR:-}" ]; then
            make_extension "$out" "$pg_config" "${@:3}" all
        else
            make_extension "$out" "$pg_config" "${@:3}" all 2>&1 | tee -a "$out/warnings" >&2
        fi
    fi
    # With the script in test/sql, which does not ship, tests can create each former version of the extension.
    put "$out" extension/pg_replica.control extension/{,test/}sql/*.sql "$out/extension/pg_replica.so"
}

# Writes build/compile_commands.json, from which an editor learns how each C file of the extension is compiled.
write_compile_commands() {
    local file=$BUILD/compile_commands.json command source separator='['
    [[ ! -f $file || -n $(find extension/Makefile extension/src "$BUILD/SERVER" ! -name '*.[ch]' -newer "$file") ]] ||
        return 0
    # shellcheck disable=SC2016 # The variables are make's.
    command=$(make_extension "$BUILD" "$PG_CONFIG" --eval='command: ; @: $(info $(COMPILE.c))' command |
        sed 's/["\\]/\\&/g')
    for source in "$ROOT"/extension/src/{,*/,*/*/}*.c; do
        printf '%s\n{"directory": "%s", "file": "%s", "command": "%s %s"}' \
            "$separator" "$BUILD/extension" "$source" "$command" "$source"
        separator=,
    done >"$file.new"
    printf '\n]\n' >>"$file.new"
    mv -f "$file.new" "$file"
}

# Two commands at a time take turns here, and in build.
translate() {
    need_java
    mkdir -p "$BUILD"
    (
        flock 9
        build_java
        build_generated
    ) 9>"$BUILD/lock"
}

build() {
    need_c
    translate
    (
        flock 9
        build_extension "$BUILD" "$PG_CONFIG"
        write_compile_commands
    ) 9>"$BUILD/lock"
}

# Builds for these major versions, too: each has a directory of its own, such as build/17. The compiler gets
# $OTHERS_CFLAGS for them.
build_for() {
    local version pg_config
    build
    for version in "$@"; do
        [ "${version:-$OWN}" != "$OWN" ] || continue
        pg_config=$(pg_config_of "$version")
        # The object that comes from Java does not depend on the server.
        mkdir -p "$BUILD/$version/extension"
        (
            flock 9
            cp -u --preserve=timestamps "$BUILD/extension/generated.o" "$BUILD/$version/extension"
            # Only this variable of make comes after all of the server's own flags.
            TARGET_ARCH=${OTHERS_CFLAGS:-} build_extension "$BUILD/$version" "$pg_config"
        ) 9>"$BUILD/$version/lock"
    done
}

# The values of the option $1 among the other arguments, one a line: "--pg 15,17" and "--pg=15,17" have two.
values_of() {
    local argument before=
    for argument in "${@:2}"; do
        case $before$argument in
            "$1="*) echo "${argument#"$1="}" ;;
            "$1"?*) echo "$argument" ;;
        esac
        before=
        [ "$argument" != "$1" ] || before=$1
    done | tr ',' '\n'
}

versions_in() { values_of --pg "$@"; }

# Extensions that only tests want, made from that for the server of the major version $1. With $2: only those that
# the essential tests want.
build_variants() {
    local build=$BUILD
    [ "$1" = "$OWN" ] || build=$BUILD/$1
    build_retracting "$build" "$(pg_config_of "$1")"
    build_for_tests shared_setting "$build" "$(pg_config_of "$1")"
    build_for_tests chained_handler "$build" "$(pg_config_of "$1")"
    [ -z "${2:-}" ] || return 0
    build_breakable "$build" "$(pg_config_of "$1")"
    build_later "$build" "$(pg_config_of "$1")"
    build_other_extension "$build" "$(pg_config_of "$1")"
    build_for_tests lost_writes "$build" "$(pg_config_of "$1")"
}

# Whether the variant $1 is not older than the library $2 nor than what else it is made from.
is_fresh() {
    local out=$1 library=$2
    shift 2
    [ "$out/pg_replica.so" -nt "$library" ] && [ -z "$(find "$@" -newer "$out/pg_replica.so" -print -quit)" ]
}

# Builds the extension with a core that can be told to die, for the tests of what becomes of the server then.
build_breakable() {
    local build=$1 out=$1/breakable compiler objects
    compiler=$(compiler_for "$2")
    mkdir -p "$out"
    put "$out" "$build"/pg_replica.control "$build"/*.sql
    ! is_fresh "$out" "$build/extension/pg_replica.so" extension/test/breakable_core.c || return 0
    say "compiling the extension with a core that can be broken"
    nice "$compiler" -std=gnu11 -O2 -fPIC -fvisibility=hidden -Wall -Werror -Iextension/src \
        -c extension/test/breakable_core.c -o "$out/breakable_core.o"
    mapfile -t objects < <(find "$build/extension" -name '*.o' ! -path '*/src/runtime/core.o' | sort)
    nice "$compiler" -shared "${objects[@]}" "$out/breakable_core.o" -L"$("$2" --libdir)" -lpq -lm \
        -o "$out/pg_replica.so"
}

# Builds the part that cuts a crashed primary's WAL as a library of its own, to be tested on ordinary servers.
build_retracting() {
    local out=$1/retracting compiler objects
    compiler=$(compiler_for "$2")
    mkdir -p "$out"
    [ ! "$out/retracting.so" -nt "$1/extension/pg_replica.so" ] ||
        [ -n "$(find extension/test/retract -newer "$out/retracting.so" -print -quit)" ] || return 0
    say "compiling what cuts WAL, for ordinary servers"
    mapfile -t objects < <(find "$1/extension" -name '*.o' ! -path '*/src/pg_replica.o' | sort)
    nice "$compiler" -std=gnu11 -O2 -fPIC -Wall -Werror -D_GNU_SOURCE -Iextension/src -I"$("$2" --includedir-server)" \
        -shared -Wl,-Bsymbolic,--wrap=pwrite,--wrap=fsync,--wrap=unlink \
        extension/test/retract/*.c "${objects[@]}" -L"$("$2" --libdir)" -lpq -lm -o "$out/retracting.so.new"
    mv -f "$out/retracting.so.new" "$out/retracting.so"
}

# The library of extension/test/$1.c, which tests load into a server.
build_for_tests() {
    local library=$2/retracting/$1.so source=extension/test/$1.c
    [ ! "$library" -nt "$source" ] || return 0
    nice "$(compiler_for "$3")" -std=gnu11 -O2 -fPIC -Wall -Werror -D_GNU_SOURCE -I"$("$3" --includedir-server)" \
        -shared "$source" -ldl -o "$library"
}

# Builds the extension as a later release could be, for the tests of upgrades.
build_later() {
    local build=$1 out=$1/later
    ! is_fresh "$out" "$build/extension/pg_replica.so" extension/{test/later,sql,pg_replica.control} || return 0
    say "compiling the extension as a later release"
    rm -rf "$out"
    mkdir -p "$out/sources"
    # Copy the objects, too, so that only what differs is compiled.
    cp -a extension/{Makefile,pg_replica.control,src,sql} "$out/sources"
    cp -a "$build/extension" "$out/extension"
    # The *.d files name the sources by a path that leads elsewhere from here.
    find "$out/extension" -name '*.d' -delete
    extension/test/later/change "$out/sources"
    SOURCES=$out/sources make_extension "$out" "$2" all
    cp "$out"/sources/pg_replica.control "$out"/sources/sql/*.sql "$out/extension/pg_replica.so" "$out"
}

# Builds an extension that is loaded beside ours, into the directory $1.
build_other_extension() {
    local library=$1/pre_commit_writer.so source=extension/test/pre_commit_writer.c
    [ ! "$library" -nt "$source" ] || return 0
    nice "$(compiler_for "$2")" -std=gnu11 -O2 -fPIC -Wall -Werror -I"$("$2" --includedir-server)" \
        -shared "$source" -o "$library"
}

install() {
    build
    make_extension "$BUILD" "$PG_CONFIG" install
    say "installed into ${DESTDIR:-}$("$PG_CONFIG" --pkglibdir)"
}

# The source archive has no ./dev. Its README has a beginning of its own, and goes on with that of the repository from
# where the package is installed.
readme_of_archive() {
    cat packaging/README.in
    awk -v RS= 'installed && !/\.\/dev/ { print "\n" $0 } /apt install .*pg-replica/ { installed = 1 }' README.md
}

# The release, as a tarball.
pack() {
    local name=pg_replica-$VERSION work file
    work=$(mktemp -d)
    mkdir "$work/$name"
    cp -r extension/Makefile extension/pg_replica.control extension/src extension/sql "$BUILD/generated" "$work/$name"
    for file in LICENSE META.json ARCHITECTURE.md CONTRIBUTING.md CHANGELOG.md docs packaging; do
        [ ! -e "$file" ] || cp -r "$file" "$work/$name"
    done
    readme_of_archive >"$work/$name/README.md"
    # rpmbuild -ta looks for the spec file here.
    sed "s/@VERSION@/$VERSION/" packaging/pg_replica.spec.in >"$work/$name/pg_replica.spec"
    # .env has the password of somebody's trial with Docker Compose.
    find "$work" \( -name '*.o' -o -name .env \) -delete
    # Another command may read it, or write it too.
    file=$BUILD/$name.tar.gz.$BASHPID
    tar -C "$work" --sort=name --owner=0 --group=0 --mtime=2026-01-01 -czf "$file" "$name"
    mv -f "$file" "$BUILD/$name.tar.gz"
    rm -rf "$work"
}

dist() {
    build
    pack
    local name=pg_replica-$VERSION work
    work=$(mktemp -d)
    say "building the release as its users will"
    tar -C "$work" -xzf "$BUILD/$name.tar.gz"
    nice make -s -C "$work/$name" PG_CONFIG="$PG_CONFIG"
    nice make -s -C "$work/$name" PG_CONFIG="$PG_CONFIG" DESTDIR="$work/installed" install
    rm -rf "$work"
    say "build/$name.tar.gz"
}

# Makes packages for the servers that are installed here, or for each version that is asked for, in its Debian.
deb() {
    local version versions
    versions=$(versions_in "$@")
    build
    pack
    [ -n "$versions" ] || deb_here
    for version in $versions; do
        if [ "$version" = "$OWN" ]; then deb_here; else deb_in_its_debian "$version"; fi
    done
}

# Packages are tried on a machine of tools/boot. Root in an ordinary container cannot start one.
can_boot() {
    [[ $EUID = 0 && -x /lib/systemd/systemd ]] && findmnt -t cgroup2 >/dev/null && unshare --mount true 2>/dev/null
}

deb_here() {
    build_debs
    if can_boot; then
        one_installation_at_a_time try_debs / "$(cat "$BUILD/debs")"
    else
        say "NOT TESTED: the packages' installation, which needs root, namespaces, cgroup2 and systemd"
    fi
}

# A hash of all that decides the packages: the source archive without the deployments, and the servers.
debs_key() {
    {
        tar -xzOf "$BUILD/pg_replica-$VERSION.tar.gz" --exclude={ansible,docker,helm,kubernetes,containers}
        cat "$BUILD/SERVER" "$BUILD/extension/generated.o" /usr/include/postgresql/*/server/pg_config.h
    } | sha256sum
}

# Builds the packages for the servers here from the source archive, unless they are up to date, and lists them in
# build/debs. Only the object that comes from Java is taken from the build. Two commands at a time take turns.
build_debs() (
    flock 9
    cd "$BUILD" || exit
    key=$(debs_key)
    [ "$(cat debs.key 2>/dev/null)" != "$key" ] || ! xargs -a debs ls >/dev/null 2>&1 || return 0
    command -v dh >/dev/null || install_packages build-essential fakeroot debhelper
    command -v pg_buildext >/dev/null || install_packages postgresql-server-dev-all
    say "building the Debian package"
    rm -f debs.key
    nice "$ROOT/packaging/test/test-deb" "pg_replica-$VERSION.tar.gz" "$BUILD" '' "$BUILD/extension/generated.o" \
        >debs && echo "$key" >debs.key
) 9>"$BUILD/debs.lock"

# Builds the packages if a cluster test that installs one may run. $1 is Maven's -Dtest=..., or has none for all tests.
build_debs_for_tests() {
    local classes
    classes=$(grep -rlE 'offerPackage\(|extends OnAnsibleHosts' cluster-tests/src | sed 's,.*/,,; s,\.java,,')
    [[ $EUID = 0 && -d /usr/include/postgresql/$OWN ]] || return 0
    if [[ $1 != *-Dtest=* || $1 == *[=,]'*Test'* ]] || grep -qwF "$classes" <<<"$1"; then build_debs; fi
}

deb_in_its_debian() {
    local packages
    packages=$(debs_of_its_debian "$1")
    try_debs "$SERVERS/$1-debian" "$packages"
}

# Builds the packages on a machine of its own, where ours is /shared, and names the files in build/.
debs_of_its_debian() {
    whole_debian "$1"
    mkdir -p "$BUILD/builder"
    nice tools/machine "$SERVERS/$1-debian" "$BUILD/builder" "$ROOT" builder \
        /shared/packaging/test/test-deb "/shared/build/pg_replica-$VERSION.tar.gz" /shared/build
}

# $1 the files of a machine, $2 packages in build/, one a line.
try_debs() {
    local package
    for package in $2; do packaging/test/try-deb "$BUILD/$package" "$1"; done
}
