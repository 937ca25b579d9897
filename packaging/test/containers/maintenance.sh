# shellcheck shell=bash disable=SC2154,SC2317 # release.sh sets the variables. await calls the functions it is given.
# Stories of the test "kubernetes": new certificates, passwords and values for a running cluster.

# Puts a new key and certificate into the Secret "tls". The certificate is its own authority.
issue_certificate() {
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout tls.key -out tls.crt \
        -addext "subjectAltName=DNS:*.pg-nodes.shop.svc" 2>/dev/null
    update_secret tls --from-file=tls.key --from-file=tls.crt --from-file=ca.crt=tls.crt
}
has_certificate() { inside "$1" cat /etc/pg_replica-tls/tls.crt | cmp -s - tls.crt; }
start_times() { for pod in "${PODS[@]}"; do ask "$pod" "select pg_postmaster_start_time()"; done; }

renews_its_credentials() {
    local before pod
    issue_certificate
    printed "Add postgres_exporter" 1 >exporter.yaml
    install_pg -f exporter.yaml --set tls.existingSecret=tls,commonLabels.team=shop
    for pod in "${PODS[@]}"; do
        await "the exporter of $pod" eval "curl -sS http://$pod:9187/metrics 2>&1 | grep -x 'pg_up 1' >answer"
    done
    passed "postgres_exporter runs as a sidecar"

    before=$(start_times)
    issue_certificate
    for pod in "${PODS[@]}"; do
        await "$pod has the new files" has_certificate "$pod"
        PATIENCE=60 PGSSLMODE=verify-full PGSSLROOTCERT=tls.crt await "$pod uses them" \
            eval "PGHOSTADDR=$(getent hosts "$pod" | cut -d' ' -f1) answers $pod.pg-nodes.shop.svc 'select 1' 1"
    done
    [ "$(start_times)" = "$before" ] || fail "a server has restarted"
    passed "a renewed certificate is in use without a restart"
    rotates_passwords
}

is_locked_out() { is_refused "password authentication failed" psql "$@" -c ''; }

# The manual's release is called db.
rotate() { during eval "$(printed "Change a password" "$1" | sed 's/upgrade db/upgrade pg/')"; }

rotates_passwords() {
    local uri nodes own="host=pg-write user=app dbname=app" password=$'it\'s "100%" $a \\b'
    uri=$(secret pg-app uri) nodes=$(secret pg secret)
    during psql "$uri" -c ''
    rotate 1
    rotate 3
    is_locked_out "$uri"
    uri=$(secret pg-app uri)
    during psql "$uri" -c ''
    rotate 2
    during eval "$(printed "Change a password" 3 | sed 's/secret=pg-app role=app/secret=pg role=postgres/')"
    is_locked_out host=pg-write
    use pg
    write "insert into t values (2)"
    [ "$(secret pg secret)" = "$nodes" ] || fail "the nodes' secret has changed"
    passed "the generated passwords are changed, and the former ones fail"

    update_secret own --from-literal=password=stale
    upgrade_pg --set application.existingSecret=own,commonLabels.team=other
    await_rollout
    await_cluster
    await "the upgrade has changed no password" quietly psql "$uri" -c ''
    update_secret own "--from-literal=password=$password"
    during eval "$(printed "Change a password" 3 | sed 's/secret=pg-app/secret=own/')"
    is_locked_out "$uri"
    PGPASSWORD=$password during psql "$own" -c ''
    passed "an upgrade applies no stale Secret, and the password of an existingSecret is changed"
}

# An upgrade with the present image and an address without a mask stops at pg-2, and is rolled back.
survives_a_mistake_in_pghba() {
    local container file
    upgrade_pg --set image.tag=17 --set 'pgHba={host all all all scram-sha-256,host app app 10.78.1.5 scram-sha-256}'
    await "pg-2 names the mistake" has_logged pg-2 "could not load /etc/pg_replica-config/pg_hba.conf"
    refresh_mounts
    await_crash_loop pg-2
    updated_pods_are 1
    # The pods that are left would need their ConfigMaps after a reboot.
    for file in $(pods 'spec.volumes[*].configMap.name'); do during kubectl get configmap "$file"; done
    container=$(kubectl get pod pg-0 -o 'jsonpath={.status.containerStatuses[?(@.name=="postgres")].containerID}')
    on "$(host_of pg-0)" ctr -n k8s.io task kill --all -s KILL "${container##*/}"
    await "pg-0 has started again" is_served pg-0 pg-1
    write "insert into t values (0)"
    during helm rollback pg
    await_rollout
    await_cluster
    passed "a mistake in pgHba stops at the first pod, and another one can still restart"
}

# The pods of the host $2 ask a DNS cache of 30 s, or with -D as $1 no longer.
route_to_dns_cache() {
    on "$2" iptables -t nat "$1" PREROUTING -p udp --dport 53 -j DNAT --to-destination "$DNS:5353"
}

# pg-0 caches the address of pg-2 just before that pod is replaced. The primary pg-1 finds the new one at once.
keeps_its_majority_in_updates() {
    local host
    install_pg --set 'pgHba={host all all all scram-sha-256}'
    await_rollout
    survives_a_mistake_in_pghba
    [ "$primary" = pg-1 ] || switch_to pg-1
    await_cluster
    await_rollout
    printf '.:5353 {\nbind %s\ncache 30\nforward . %s\n}\n' "$DNS" "$DNS" >cache
    start_daemon lan coredns -conf cache
    await "the cache" grep -q :5353 lan-coredns.out
    host=$(host_of pg-0)
    upgrade_pg --set settings.work_mem=5MB
    route_to_dns_cache -I "$host"
    inside pg-0 getent ahosts pg-2.pg-nodes.shop.svc >answer || true
    is_leaving() { api GET /api/v1/namespaces/shop/pods/pg-1 | jq -e .metadata.deletionTimestamp >/dev/null; }
    await "pg-1 is being replaced" is_leaving
    expect pg-2 "select state <> 'unreachable' from pg_replica.members() where node = 'pg_0'" t
    await_rollout
    await_cluster
    route_to_dns_cache -D "$host"
    stop_daemon lan coredns
    passed "with a DNS cache of 30 s, a rolling update goes on only when all pods have found the new one"
}
