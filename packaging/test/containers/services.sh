# shellcheck shell=bash disable=SC2154,SC2317 # release.sh sets the variables. await calls the functions it is given.
# Stories of the test "kubernetes": what clients of the write service and the read service see.

timeline() { ask "$primary" "select timeline from pg_replica.status()"; }
now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# Runs the statement $3 in a new session with the connection string $2. The file $1.log gets the time and the outcome.
attempt() {
    local said
    if said=$(psql "$2" -XAtqc "$3" 2>&1); then said="ok $said"; else said="failed $said"; fi
    echo "$(now_ms) ${said//$'\n'/ }" >>"$1.log"
}

# Makes such attempts with $4 seconds between them.
declare -gA clients
start_client() {
    : >"$1.log"
    while true; do
        attempt "$@" &
        wait
        sleep "$4"
    done &
    clients[$1]=$!
}

# Like start_client, for measurements: inserts a row on the host $2 in one new session after the other. Starting psql
# that often keeps two cores busy, and delays what is measured. A connection to a service without endpoints can hang
# until TCP tries again, so it counts as failed after 10 ms.
start_probe() {
    : >"$1.log"
    # shellcheck disable=SC2016 # Perl's variables.
    perl -MIO::Socket::INET -MTime::HiRes=time,sleep -e '
        my $address = inet_ntoa(inet_aton($ARGV[0]) // die "$ARGV[0] has no address");
        sub with_length { pack("N", 4 + length $_[0]) . $_[0] }
        my $session = with_length("\0\3\0\0user\0postgres\0\0") . "Q" . with_length("insert into t values (0)\0");
        my $ready = "Z" . with_length("I");
        ($|, $SIG{PIPE}) = (1, "IGNORE");
        while (1) {
            my $answer = "";
            if (my $server = IO::Socket::INET->new(PeerAddr => "$address:5432", Timeout => 0.01)) {
                syswrite $server, $session;
                1 while $answer !~ /$ready.*$ready/s && sysread $server, $answer, 4096, length $answer;
            }
            printf "%d %s\n", 1000 * time, $answer =~ /INSERT 0 1\0$ready/ ? "ok" : "failed";
            sleep($answer ? 0.04 : 0.005);
        }' "$2" >>"$1.log" &
    clients[$1]=$!
}

stop_client() { kill "${clients[$1]}" && { wait "${clients[$1]}" || true; }; }
# Whether the last $2 attempts of the client $1 have succeeded, after the time $3.
succeeds() { [ "$(tail -n "$2" "$1.log" | awk -v since="$3" '$1 > since && $2 == "ok"' | wc -l)" = "$2" ]; }
never_failed() { ! grep failed "$1.log" >answer || fail "the $1 has failed: $(<answer)"; }
# The time of the first success of the client $1 after its last failure.
back_at() { awk '$2 != "ok" { back = "" } $2 == "ok" && !back { back = $1 } END { print back }' "$1.log"; }

survives_its_kubelet() {
    local former host before
    install_pg
    await_rollout
    former=$primary host=$(host_of "$primary") before=$(timeline)
    start_client writer host=pg-write "insert into t values (0)" 0.5
    stop_daemon "$host" kubelet
    during kubectl wait pod "$former" --for condition=Ready=false --timeout "${PATIENCE}s"
    await "writes to a pod that is not ready" succeeds writer 8 "$(now_ms)"
    start_kubelet "$host"
    during kubectl wait pod "$former" --for condition=Ready --timeout "${PATIENCE}s"
    stop_daemon "$host" kubelet
    start_kubelet "$host"
    await "the kubelet is back" is_up "$former"
    await "writes after the kubelet's restart" succeeds writer 8 "$(now_ms)"
    stop_client writer
    never_failed writer
    [ "$(timeline)" = "$before" ] || fail "the primary has moved"
    passed "the primary's kubelet stops, starts and restarts: no write fails"
}

survives_forced_deletions() {
    local former host others since
    install_pg
    await_rollout
    forget "$primary"
    await_rollout
    await_cluster
    write "insert into t values (2)"
    passed "the primary's pod is deleted by force, and comes back"

    former=$primary host=$(host_of "$primary")
    mapfile -t others < <(others_than "$former" "${PODS[@]}")
    stop_daemon "$host" kubelet
    forget "$former"
    since=$SECONDS
    has_moved() { leads_to pg-write "${others[0]}" || leads_to pg-write "${others[1]}"; }
    await "a standby has replaced the primary that has no pod" has_moved
    write "insert into t values (4)"
    passed "the same while its kubelet is down, so that its server goes on: writes after $((SECONDS - since)) s"
    [ -z "$(kubectl get pod "$former" -o 'jsonpath={.metadata.labels.pg-replica/role}')" ] ||
        fail "the deleted pod has labelled its successor"
    start_kubelet "$host"
    await_cluster
    all_have 7
}

# Whether the container "label" of the pod $1 has reported the answer $2 of the API server at least $3 times.
has_got() { [ "$(cat "$DISKS"/*/upper/var/log/pods/shop_"$1"_*/label/*.log | grep -c "with: $2")" -ge "$3" ]; }

# Each fault lasts longer than a standby takes to replace a primary without a label.
survives_the_api_server() {
    local before target
    install_pg
    before=$(timeline)
    start_client writer host=pg-write "insert into t values (0)" 0.5
    stop_daemon lan kube-apiserver
    await "the primary has missed the API server for 20 s" has_got "$primary" nothing 11
    start_api_server another
    await "its token has been refused for 20 s" has_got "$primary" 401 11
    stop_client writer
    never_failed writer
    [ "$(timeline)" = "$before" ] || fail "the primary has moved"
    passed "the API server is down, and then refuses the pods' tokens: no write fails"

    target=$(others_than "$primary" "${PODS[@]}" | sed -n 1p)
    switch_to "$target"
    stop_daemon lan kube-apiserver
    start_api_server test
    await_cluster
    write "insert into t values (2)"
    [ "$primary $(timeline)" = "$target $((before + 1))" ] || fail "the primary has moved again"
    passed "the services catch up with a switchover that the API server has missed"
}

# Sets delays and their median: how many ms after the new primary the write service takes a write, in $1 switchovers.
measure_switchovers() {
    local target client
    delays=()
    for _ in $(seq "$1"); do
        target=$(others_than "$primary" "${PODS[@]}" | sed -n 1p)
        start_probe service pg-write
        await "writes before the switchover" succeeds service 30 0
        start_probe direct "$target"
        switch_to "$target"
        for client in direct service; do
            await "the $client client writes" succeeds "$client" 15 "$(now_ms)"
            stop_client "$client"
        done
        delays+=($(($(back_at service) - $(awk '$2 == "ok" { print $1; exit }' direct.log))))
        await_cluster
    done
    median=$(printf '%s\n' "${delays[@]}" | sort -n | sed -n "$((($1 + 1) / 2))p")
}

follows_a_switchover() {
    local delays median
    # The probes send no password.
    install_pg --set 'pgHba={host all all all trust}'
    await_rollout
    measure_switchovers 5
    passed "with kube-proxy's defaults the write service follows a switchover after $median ms (${delays[*]})"
}

restart_kube_proxy() {
    stop_daemon lan kube-proxy
    start_kube_proxy lan "$@"
    await "kube-proxy has written its rules" quietly curl -fsS http://127.0.0.1:10256/livez
}

# A limit of speed, for an idle machine. kube-proxy's own wait is off: it would take a period of 0 for its default.
follows_a_switchover_in_time() {
    local delays median
    follows_a_switchover
    restart_kube_proxy --iptables-min-sync-period 1ms
    measure_switchovers 5
    restart_kube_proxy
    [ "$median" -le 1000 ] || fail "without kube-proxy's wait the write service follows after ${delays[*]} ms"
    passed "without kube-proxy's wait it follows after $median ms (${delays[*]})"
}

# Left to itself, pg-1 would choose pg-0, which is replaced next.
moves_the_primary_once() {
    local before
    install_pg
    switch_to pg-1
    await_cluster
    await_rollout
    before=$(timeline)
    upgrade_pg --set settings.work_mem=5MB
    await_rollout
    await_cluster
    [ "$primary $(timeline)" = "pg-2 $((before + 1))" ] || fail "from timeline $before to $(timeline) on $primary"
    passed "a rolling update moves the primary once"

    switch_to pg-1
    await_cluster
    expect pg-2 "alter system set pg_replica.priority = 50" ""
    expect pg-2 "select pg_reload_conf()" t
    await "both standbys could take over" answers pg-1 \
        "select sum(priority) from pg_replica.members() where can_take_over" 150
    during kubectl delete pod pg-1
    await_cluster
    [ "$primary" = pg-0 ] || fail "$primary has taken over despite its priority"
    passed "a higher priority still comes first"
}

# The writer waits for an answer when the host is lost, so only the string's timeouts end its session.
survives_a_lost_host() {
    local uri former host others since pause
    install_pg
    await_rollout
    uri=$(grep -m 1 -o 'postgresql://app:PASSWORD@pg-write.*' "$checkout/docs/kubernetes.md")
    uri=${uri/PASSWORD/$(secret pg-app password)}
    during psql "$uri" -c "create table orders as select 1 as i"
    former=$primary host=$(host_of "$primary")
    mapfile -t others < <(others_than "$former" "${PODS[@]}")
    write "insert into t values (2)"
    all_have 3
    start_client reader host=pg-read "select sum(i) from t" 0.1
    start_client writer "$uri" "insert into orders select 2 from pg_sleep(
        case current_setting('pg_replica.node_name') when '$(node_of "$former")' then 3600 else 0 end)" 0.1
    await "the writer waits" answers "$former" "select count(*) from pg_stat_activity where wait_event = 'PgSleep'" 1
    since=$(now_ms)
    off "$host"
    await "the writer commits again" succeeds writer 5 "$since"
    stop_client writer
    pause=$(($(back_at writer) - since))
    [ "$pause" -le 10000 ] || fail "the manual's connection string commits again after $pause ms"
    await "the services lead to the pods that are left" is_served "${others[@]}"
    await "reads after the failover" succeeds reader 30 "$(now_ms)"
    stop_client reader
    never_failed reader
    passed "the primary's host is lost: the manual's connection string commits after $pause ms, and no read fails"
    start_node "$host"
    await_cluster
}

serves_readers_without_a_primary() {
    local former others
    install_pg
    all_have 1
    former=$primary
    mapfile -t others < <(others_than "$former" "${PODS[@]}")
    during ask pg-write "call pg_replica.set('pg_replica.load_balance', 'off', '$(node_of "${others[0]}")')"
    await "the read service has one standby" leads_to pg-read "${others[1]}"
    during ask pg-write "call pg_replica.set('pg_replica.load_balance', null, '$(node_of "${others[0]}")')"
    await_cluster
    passed "pg_replica.load_balance takes a standby out of the read service"

    during ask pg-write "select pg_replica.pause()"
    start_client reader host=pg-read "select 1 / pg_is_in_recovery()::int from t" 0.25
    during kubectl create configmap pg-stopped "--from-literal=nodes=$former"
    during kubectl delete pod "$former"
    await "reads for longer than the readiness probe takes to fail" succeeds reader 60 "$(now_ms)"
    leads_to pg-read "${others[*]}" || fail "the read service leads to: $(<answer)"
    leads_to pg-write "" || fail "the write service leads to: $(<answer)"
    stop_client reader
    never_failed reader
    passed "both standbys stay in the read service while there is no primary"

    off "$(host_of "${others[0]}")"
    during kubectl wait pod "${others[1]}" --for condition=Ready=false --timeout "${PATIENCE}s"
    passed "a standby that reaches no majority is not ready"
    start_node "$(host_of "${others[0]}")"
}
