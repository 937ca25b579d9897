#!/usr/bin/env bash
# Builds the fuzz targets with clang's libFuzzer and runs each for a while, beginning with the inputs in corpus/.
# Usage: run.sh WORK_DIRECTORY GENERATED_C INPUTS SECONDS_FOR_EACH [TARGET...]
# INPUTS holds what ./dev trace fuzz-inputs wrote: lives, and inputs that are as they should be.
# Failing inputs stay in WORK_DIRECTORY/TARGET-found-*; new inputs that reach new code in WORK_DIRECTORY/TARGET.
set -euo pipefail
work=$1 generated=$2 inputs=$3 seconds=$4
shift 4
targets=("$@")
[ ${#targets[@]} -gt 0 ] || targets=(frame handshake tls http actions files events pages)
cd "$(dirname "$0")"
PG_CONFIG=${PG_CONFIG:-pg_config}
CLANG=${CLANG:-clang}
mkdir -p "$work"

# The headers of a server that gcc built name a format of printf() that clang does not know.
# shellcheck disable=SC2054 # The commas belong to options.
host_flags=(-std=gnu11 -O1 -g -fwrapv -fno-strict-aliasing -Wall -Wno-unused-function -Werror -D_GNU_SOURCE
    -Wno-ignored-attributes -fsanitize=address,undefined -fno-sanitize-recover=undefined -I. -I../src
    -isystem "$("$PG_CONFIG" --includedir-server)")
libraries=(-L"$("$PG_CONFIG" --pkglibdir)" -L"$("$PG_CONFIG" --libdir)" -lpgcommon -lpgport -lssl -lcrypto -lm)

# The generated code takes a minute to compile: only when it is another, and optimised only where that pays.
core_object() {
    local key optimised=-O1
    [ "$seconds" -gt 30 ] || optimised=-O0
    key=$({
        cat "$generated/KEY" ../src/runtime/core.[ch] core.c
        echo "$optimised"
    } | sha256sum)
    [ "$(cat "$work/core.KEY" 2>/dev/null)" = "$key" ] && return
    nice "$CLANG" -std=gnu11 "$optimised" -fwrapv -fno-strict-aliasing -w -fsanitize=fuzzer-no-link \
        -iquote "$generated" -c "$generated/all.c" -o "$work/generated.o"
    nice "$CLANG" -std=gnu11 -O1 -g -fwrapv -fsanitize=fuzzer-no-link -I../src -c ../src/runtime/core.c -o \
        "$work/host_core.o"
    nice "$CLANG" -std=gnu11 -O1 -g -fwrapv -fsanitize=fuzzer-no-link -Wall -Wextra -Werror -I../src -c core.c -o \
        "$work/core.o"
    echo "$key" >"$work/core.KEY"
}

build() {
    local target=$1
    local with_core=("$work/core.o" "$work/host_core.o" "$work/generated.o")
    case $target in
        frame) set -- frame.c host.c ../src/peers/frame.c ../src/peers/auth.c ../src/base/files.c ;;
        handshake) set -- handshake.c host.c ../src/peers/{handshake,auth,tls}.c ../src/base/files.c ;;
        tls) set -- tls.c host.c ../src/peers/{handshake,auth,tls,buffer,connection_table,frame}.c \
            ../src/base/files.c ;;
        http)
            sed -f ../src/http/page.sed ../src/http/page.html >"$work/page.c"
            core_object
            set -- http.c host.c ../src/http/{answer,verdict}.c "$work/page.c" "${with_core[@]}"
            ;;
        actions) set -- actions.c host.c ../src/node/border_actions.c ;;
        files)
            core_object
            set -- files.c host.c ../src/node/border.c "${with_core[@]}"
            ;;
        events)
            core_object
            set -- events.c "${with_core[@]}"
            ;;
        pages)
            core_object
            set -- pages.c "${with_core[@]}"
            ;;
        *)
            echo "no target $target" >&2
            exit 2
            ;;
    esac
    nice "$CLANG" "${host_flags[@]}" -fsanitize=fuzzer "$@" -o "$work/$target.fuzz" "${libraries[@]}"
}

status=0
for target in "${targets[@]}"; do
    build "$target"
    # libFuzzer puts the new inputs of this run into the first of its directories.
    directories=("$work/$target")
    for known in "corpus/$target" "$inputs/$target"; do
        [ ! -d "$known" ] || directories+=("$known")
    done
    mkdir -p "$work/$target"
    log=$work/$target.log
    if PGR_FUZZ_LIVES=$inputs/lives nice "$work/$target.fuzz" -max_total_time="$seconds" -timeout=10 \
        -rss_limit_mb=1024 -seed="${PGREPLICA_SEED:-1}" \
        -max_len=65536 -print_final_stats=1 -artifact_prefix="$work/$target-found-" \
        "${directories[@]}" >"$log" 2>&1; then
        awk -v target="$target" '/number_of_executed_units/ {runs = $2}
            /cov: / {for (i = 1; i < NF; i++) if ($i == "cov:") cov = $(i + 1)}
            END {printf "   %s: %d inputs, %d branches reached, nothing found\n", target, runs, cov}' "$log"
    else
        echo "FAILED fuzz target $target; the input is in $work/$target-found-*:" >&2
        tail -40 "$log" >&2
        status=1
    fi
done
exit $status
