#!/usr/bin/env bash
# Builds and runs the tests of the C host that need no server, or the one that is named, or those that
# are made of one source: run.sh [NAME | src/FOLDER/FILE.c]
# killed_test runs only if GENERATED_OBJECT names the compiled Java.
set -euo pipefail
cd "$(dirname "$0")"
PG_CONFIG=${PG_CONFIG:-pg_config}
only=${1:-}
work=$(mktemp -d)
# For a test that makes and removes some hundred thousand files.
memory=$(mktemp -d -p /dev/shm 2>/dev/null || mktemp -d)
trap 'rm -rf "$work" "$memory"' EXIT

# $1 a test, then what it is built of.
is_wanted() {
    [[ -z $only || $only = "$1" || " $* " = *" ../$only "* ]] ||
        sed -n 's/^#include "\([a-z_]*\.h\)"$/\1/p' "$1.c" | xargs grep -sqF "#include \"../$only\"" "$1.c"
}

# Code that a test includes but does not reach may refer to symbols that are missing.
build() {
    local program=$1
    shift
    if ! is_wanted "$program" "$@"; then
        # The line that runs it finds a program that does nothing.
        ln -s "$(type -P true)" "$work/$program"
        return
    fi
    gcc -std=gnu11 -O1 -g -fsanitize=undefined -fno-sanitize-recover=undefined -fwrapv -fno-strict-aliasing \
        -ffunction-sections -fdata-sections -Wl,--gc-sections \
        -Wall -Werror -D_GNU_SOURCE -I../src -I"$("$PG_CONFIG" --includedir-server)" \
        -I"$("$PG_CONFIG" --includedir)" \
        "$@" -o "$work/$program" \
        -L"$("$PG_CONFIG" --pkglibdir)" -L"$("$PG_CONFIG" --libdir)" -lpgcommon -lpgport -lssl -lcrypto -lm
}

# Each of these calls of the system goes through the test.
through() { echo "-Wl$(printf ',--wrap=%s' "$@")"; }

build wire_test wire_test.c ../src/peers/frame.c ../src/peers/auth.c ../src/state/state_directory.c \
    ../src/base/files.c "$(through fsync read renameat)"
"$work/wire_test" "$work"
build handshake_test handshake_test.c ../fuzz/host.c ../src/peers/{handshake,auth}.c ../src/base/files.c \
    "$(through errstart)"
"$work/handshake_test" "$work" "$PWD/goldens"
build tls_test tls_test.c ../fuzz/host.c \
    ../src/peers/{tls,handshake,buffer,connections,connection_table,frame,auth}.c
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=stranger -keyout "$work/tls.pem" \
    -out "$work/tls.pem" 2>/dev/null
"$work/tls_test" "$work" "$PWD/goldens"
build golden_test golden_test.c ../src/peers/frame.c ../src/peers/auth.c ../src/state/state_directory.c \
    ../src/rejoin/job_file.c ../src/state/identity.c ../src/base/files.c ../src/base/text.c
"$work/golden_test" "$work" "$PWD/goldens"
build golden_files_test golden_files_test.c ../src/state/{state_directory,identity,consent,node_table,machine_crash}.c \
    ../src/rejoin/{job_file,backup_label}.c ../src/wal/{timeline_history,standby_signal}.c ../src/settings/nodes.c \
    ../src/base/{files,text,shared_text}.c ../src/peers/socket.c ../src/state/{former_limits,data_verdict}.c
"$work/golden_files_test" "$work" "$PWD/goldens"
build golden_notes_test golden_notes_test.c ../src/remote/other_servers.c ../src/install/secret.c \
    ../src/base/{files,text}.c -lpq
"$work/golden_notes_test" "$work" "$PWD/goldens"
build golden_token_test golden_token_test.c
"$work/golden_token_test" "$PWD/goldens"
build data_verdict_test data_verdict_test.c ../src/state/data_verdict.c
"$work/data_verdict_test"
build sync_test sync_test.c ../src/node/sync_setting.c ../src/base/text.c
"$work/sync_test"
build http_test http_test.c ../src/http/verdict.c
"$work/http_test"
build disk_test disk_test.c ../src/base/files.c "$(through open pwrite fdatasync nanosleep)"
"$work/disk_test" "$work"
build segments_test segments_test.c ../src/wal/fork_segment.c ../src/base/files.c
"$work/segments_test" "$work"
build histories_test histories_test.c ../src/wal/timeline_history.c ../src/base/files.c "$(through read pread)"
"$work/histories_test" "$work"
# A test says how long a program may do nothing.
build tool_test tool_test.c ../fuzz/host.c ../src/base/{program,files}.c \
    '-DSTALL_LIMIT_MS=({ extern int stall_limit_ms; stall_limit_ms; })'
# If this test waited in vain, it would never end.
timeout 60 "$work/tool_test" "$work"
build query_test query_test.c "$(through pgr_conninfo_limit_ms pgr_conninfo_limit_was_short)" \
    ../src/remote/{other_servers,conninfo}.c ../src/remote/query.c ../src/remote/outcome.c \
    ../src/base/libpq_options.c -lpq
"$work/query_test"
build outcome_test outcome_test.c ../src/remote/outcome.c
"$work/outcome_test"
build conninfo_test conninfo_test.c ../fuzz/host.c ../src/base/libpq_options.c -lpq
"$work/conninfo_test"
build service_file_test service_file_test.c ../src/remote/service_file.c -lpq
"$work/service_file_test" "$work"
build modes_test modes_test.c ../src/base/files.c
"$work/modes_test" "$work"
build job_test job_test.c ../fuzz/host.c ../src/rejoin/job.c ../src/rejoin/order.c "$(through clock_gettime _exit)"
"$work/job_test"
build start_test start_test.c ../fuzz/host.c ../src/start_children.c ../src/base/{process,program,files,text}.c \
    "$(through poll)"
"$work/start_test"
build promote_test promote_test.c ../fuzz/host.c ../src/node/promote.c ../src/receiver/gate.c \
    ../src/node/loop_state.c ../src/wal/timeline_history.c ../src/base/files.c "$(through fsync)"
"$work/promote_test" "$work"
build role_test role_test.c ../fuzz/host.c ../src/base/text.c
"$work/role_test"
build gate_test gate_test.c ../fuzz/host.c ../src/base/text.c ../src/receiver/dead_stream.c "$(through pfree)"
"$work/gate_test"
build addresses_test addresses_test.c ../fuzz/host.c ../src/peers/socket.c
"$work/addresses_test"
build receivers_test receivers_test.c ../fuzz/host.c ../src/fence/admission.c
"$work/receivers_test"
build fence_test fence_test.c ../fuzz/host.c ../src/base/shared_text.c
"$work/fence_test"
build archived_test archived_test.c ../fuzz/host.c ../src/wal/archive_status.c ../src/base/files.c
"$work/archived_test" "$work"
build options_test options_test.c ../src/base/command_line.c ../src/base/files.c
"$work/options_test"
build install_test install_test.c ../src/install/{node_list,secret,restart_command,installed_files}.c \
    ../src/settings/nodes.c ../src/base/text.c
"$work/install_test"
build password_test password_test.c ../src/remote/password.c ../src/peers/auth.c ../src/base/files.c ../src/base/text.c
"$work/password_test" "$work"
build differences_test differences_test.c ../src/state/facts.c
"$work/differences_test"
build session_test session_test.c ../src/base/text.c
"$work/session_test"
build retract_test retract_test.c ../src/rejoin/retract_decision.c
"$work/retract_test"
build repair_test repair_test.c ../src/rejoin/retract_repair.c ../src/base/files.c "$(through pwrite fsync close)"
"$work/repair_test" "$work"
build cut_test cut_test.c ../src/rejoin/retract_cut.c ../src/base/files.c "$(through pwrite fsync unlink)"
"$work/cut_test" "$work"
# ThreadSanitizer's calls in this object go to the model, not to its library.
! is_wanted memory_order_test ||
    gcc -std=gnu11 -O0 -g -fsanitize=thread --param=tsan-instrument-func-entry-exit=0 -ffunction-sections \
        -fdata-sections -Wall -Werror -D_GNU_SOURCE -I../src -I"$("$PG_CONFIG" --includedir-server)" \
        -I"$("$PG_CONFIG" --includedir)" \
        -c memory_order_test.c -o "$work/memory_order_test.o"
build memory_order_test weak_memory.c "$work/memory_order_test.o"
"$work/memory_order_test"
[ -n "${GENERATED_OBJECT:-}" ] || exit 0
# The functions that these stories never reach are left out.
build killed_test killed_test.c ../src/base/{files,text}.c ../src/state/{identity,state_directory}.c \
    ../src/rejoin/{job,job_file,order,attempt,file_calls,server_calls,backup_label}.c ../src/runtime/*.c \
    "$GENERATED_OBJECT" -DPGR_CORE_HEAP=393216 -no-pie -Wl,--unresolved-symbols=ignore-all \
    "$(through rename renameat renameat2 unlink unlinkat rmdir mkdir symlink link chmod write fsync fdatasync _exit)"
"$work/killed_test" "$memory"
