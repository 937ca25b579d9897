# shellcheck shell=bash
# Part of ./dev: linters and formatters.

# Every source file, one a line. Not by git: a copy without its history has the same.
sources() {
    find . \( -name .git -o -name target -o -name node_modules -o -path ./build \) -prune -o -type f -print |
        sed 's,^\./,,' | LC_ALL=C sort
}

# The sources in the language $1: java, c or shell.
sources_in() {
    local file
    sources | while read -r file; do
        case $1:${file##*/} in
            java:*.java | c:*.[ch] | shell:*.sh) echo "$file" ;;
            java:* | c:* | shell:*.*) ;;
            shell:*) [[ $file == */corpus/* ]] || ! head -c 60 "$file" | grep -aqE '^#!.*\b(ba)?sh\b' || echo "$file" ;;
        esac
    done
}

# Java's linter, from Maven Central: its class path.
java_tools() {
    local path=$BUILD/lint.classpath
    if [ ! "$path" -nt tools/lint/pom.xml ]; then
        mkdir -p "$BUILD"
        quiet_maven -f tools/lint/pom.xml dependency:build-classpath -Dmdep.outputFile="$path" >&2
    fi
    cat "$path"
}

# Error Prone, on files that are compiled once more for it. $@: the files.
lint_java() {
    local tools package class_path exports=()
    need_java
    tools=$(java_tools)
    quiet_maven test-compile dependency:build-classpath -Dmdep.outputFile=target/test.classpath -Dmdep.includeScope=test
    for package in api code comp file main model parser processing tree util; do
        exports+=("-J--add-exports=jdk.compiler/com.sun.tools.javac.$package=ALL-UNNAMED")
    done
    for package in code comp; do
        exports+=("-J--add-opens=jdk.compiler/com.sun.tools.javac.$package=ALL-UNNAMED")
    done
    class_path=$(printf '%s:' ./*/target/classes ./*/target/test-classes "$tools")
    class_path+=$(cat ./*/target/test.classpath | tr '\n' :)
    nice "$JAVA_HOME/bin/javac" "${exports[@]}" -J-XX:+UseSerialGC -J-XX:TieredStopAtLevel=1 \
        -XDcompilePolicy=simple -XDaddTypeAnnotationsToSymbol=true --should-stop=ifError=FLOW -proc:none \
        -processorpath "$tools" "-Xplugin:ErrorProne $(grep -v '^#' tools/lint/errorprone | tr '\n' ' ')" \
        -cp "$class_path" -d "$BUILD/lint" "$@" >"$BUILD/lint.log" 2>&1 || echo "javac has failed" >>"$BUILD/lint.log"
    # Not -Werror, with which javac tells of the first file alone.
    cat "$BUILD/lint.log" >&2
    [ ! -s "$BUILD/lint.log" ]
}

lint_c() {
    # Both compile on PostgreSQL 19, and do harm there.
    if grep -HnE '\(struct config_(bool|int|real|string|enum) \*\)|sa_handler\(' "$@" >&2; then
        say "use PgrSettingAs() for a setting's struct, and pgr_process_call_handler() for a former handler"
        return 1
    fi
    command -v cppcheck >/dev/null || install_packages cppcheck
    nice cppcheck --quiet --std=c11 --language=c --library=posix --enable=warning,performance,portability \
        --inline-suppr --suppressions-list=tools/lint/cppcheck --template=gcc --error-exitcode=1 -j 2 \
        -I extension/src "$@"
}

lint_shell() {
    command -v shellcheck >/dev/null || install_packages shellcheck
    nice shellcheck --external-sources --source-path=SCRIPTDIR --format=gcc "$@"
}

# Checks every line against .editorconfig.
lint_lines() {
    LC_ALL=C awk '
        function complain(what) { printf "%s:%d: %s\n", FILENAME, FNR, what; failed = 1 }
        /[ \t\r]$/ { complain("white space at the end of the line") }
        FILENAME !~ /\.[ch]$/ && /^ *\t/ { complain("indented by a tab") }
        {
            # Characters, not bytes; and a tab counts as far as it reaches.
            line = $0
            gsub(/[\200-\277]/, "", line)
            while (match(line, /\t/)) {
                spaces = sprintf("%" (4 - (RSTART - 1) % 4) "s", "")
                line = substr(line, 1, RSTART - 1) spaces substr(line, RSTART + 1)
            }
            if (length(line) > 120) complain("longer than 120 columns")
        }
        END { exit failed }' "$@"
}

lint_docs() {
    command -v codespell >/dev/null || install_packages codespell
    sources | grep '\.md$' | xargs codespell --ignore-words=tools/lint/words
}

# Runs the linter $1 on the files that follow, if there are any.
lint_with() {
    local linter=$1
    shift
    [ $# -gt 0 ] || return 0
    say "$linter: $# files"
    "$linter" "$@"
}

# Prints those lines of its input that are among $@; all of them if there is no argument.
among() { if [ $# = 0 ]; then cat; else grep -xF "$(realpath -m --relative-to=. -- "$@")" || true; fi; }

# The formatters. Each takes "write" or "check", and files. "check" names those that differ, and fails.
format_java() {
    need_java
    # Spotless takes regular expressions for whole paths.
    quiet_maven -N "spotless:${1/write/apply}" -DspotlessFiles="$(printf '.*/%s\n' "${@:2}" | paste -sd,)"
}

# Other versions of clang-format break some lines elsewhere.
format_c() {
    command -v clang-format-14 >/dev/null || (install_packages clang-format-14) || {
        say "NOT FORMATTED: C, without clang-format-14"
        return 0
    }
    if [ "$1" = check ]; then clang-format-14 --dry-run -Werror "${@:2}"; else clang-format-14 -i "${@:2}"; fi
}

format_shell() {
    command -v shfmt >/dev/null || install_packages shfmt
    if [ "$1" = check ]; then shfmt -i 4 -ci -d "${@:2}"; else shfmt -i 4 -ci -w "${@:2}"; fi
}

# $1 is "write" or "check"; then files, or none for all.
format_files() {
    local language files failed=0
    for language in java c shell; do
        mapfile -t files < <(sources_in "$language" | among "${@:2}")
        [ ${#files[@]} = 0 ] || "format_$language" "$1" "${files[@]}" || failed=1
    done
    check_libraries "$@" || failed=1
    return "$failed"
}

format() { format_files write "$@"; }

# $@: files, or languages.
lint() {
    local java c shell word files=() failed=0
    mkdir -p "$BUILD"
    for word in "$@"; do
        case $word in
            java | c | shell) mapfile -t -O ${#files[@]} files < <(sources_in "$word") ;;
            *) files+=("$word") ;;
        esac
    done
    set -- "${files[@]}"
    mapfile -t java < <(sources_in java | among "$@")
    mapfile -t c < <(sources_in c | among "$@")
    mapfile -t shell < <(sources_in shell | among "$@")
    lint_docs || failed=1
    format_files check "$@" || failed=1
    lint_with lint_lines "${java[@]}" "${c[@]}" "${shell[@]}" || failed=1
    lint_with lint_shell "${shell[@]}" || failed=1
    lint_with lint_c "${c[@]}" || failed=1
    lint_with lint_java "${java[@]}" || failed=1
    [ "$failed" = 0 ] || die "lint found what is above. ./dev format mends what is about the format"
}
