# shellcheck shell=bash disable=SC2154,SC2317 # release.sh sets the variables. await calls the functions it is given.
# Stories of the test "kubernetes": docs/kubernetes-backup.md as it is printed, with SeaweedFS as s3.example.com.

s3() {
    curl -sS --fail-with-body --cacert s3/tls.crt --aws-sigv4 aws:amz:us-east-1:s3 --user ACCESS_KEY:SECRET_KEY \
        -H "x-amz-content-sha256: $(sha256sum </dev/null | cut -c-64)" -X "$1" "https://s3.example.com/$2"
}

# The image gets the server's certificate as its only authority.
start_s3() {
    mkdir -p s3/{data,layer/etc/ssl/certs}
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s3.example.com -addext subjectAltName=DNS:s3.example.com \
        -keyout s3/tls.key -out s3/tls.crt 2>/dev/null
    cp s3/tls.crt s3/layer/etc/ssl/certs/ca-certificates.crt
    add_image 17-pgbackrest s3/layer 17-pgbackrest
    echo '{"identities": [{"name": "test", "actions": ["Admin", "Read", "Write", "List"],
        "credentials": [{"accessKey": "ACCESS_KEY", "secretKey": "SECRET_KEY"}]}]}' >s3/keys.json
    tools=$PGREPLICA_SERVERS/seaweedfs/bin start_daemon lan weed server -ip=127.0.0.1 -dir=s3/data \
        -master.telemetry=false -master.volumeSizeLimitMB=200 -volume.max=30 -s3 -s3.ip.bind="$GATEWAY" -s3.port=443 \
        -s3.config=s3/keys.json -s3.cert.file=s3/tls.crt -s3.key.file=s3/tls.key
    await "the bucket" quietly s3 PUT backups
}

backrest() { kubectl exec "svc/$name-write" -- pgbackrest "$@" 2>answer; }
# Whether the release has at least $2 backups of the type $1 from its present timeline.
has_backups() {
    backrest info --output=json | jq -e --arg type "$1" --arg timeline "$(printf %08X "$(timeline)")" \
        "[.[].backup[] | select(.type == \$type and .archive.start[:8] == \$timeline)] | length >= $2" >/dev/null
}
await_backups() { await "$2 $1 backups of $name" eval "has_backups $* || ! sleep 3"; }
files_of_production() { backrest repo-ls --recurse | grep shop_db-pg-replica; }

# Prints the sum of the rows that a plain restore of the stanza $1 gives. It runs beside the second pod's server.
rows_in() {
    kubectl exec -i "$name-1" -- sh -es "$1" 2>&1 <<'END' | tee answer | tail -n 1
export PGDATA=/tmp/restored PGPORT=5999
rm -rf $PGDATA && pgbackrest --stanza=$1 --pg1-path=$PGDATA restore
cd $PGDATA && rm -f pg_replica.* standby.signal && sed -i '/^pg_replica\./d' postgresql.auto.conf
options="--archive_mode=off --shared_preload_libraries= --listen_addresses= --hot_standby=off"
pg_ctl -s -t 200 -l /tmp/log -o "$options" start
until psql -Atc 'select sum(i) from t' >/tmp/rows 2>&1; do
    pg_ctl status >/dev/null || { cat /tmp/log; exit 1; }
    sleep 0.5
done
pg_ctl -s -m immediate stop && rm -rf $PGDATA && cat /tmp/rows
END
}

# Each stanza gives the rows of the cluster that owns it. With $1, the present release owns its stanza, with that sum.
stanzas_are_right() {
    local stanza
    if [ $# = 1 ]; then
        owned[shop_$name]=$1
        during backrest check
    fi
    for stanza in "${!owned[@]}"; do
        [ "$(rows_in "$stanza")" = "${owned[$stanza]}" ] || fail "$stanza lacks the sum ${owned[$stanza]}: $(<answer)"
    done
}

# Uninstalls the release $1, and deletes all that it leaves.
destroy() {
    during helm uninstall "$1"
    during kubectl delete secrets "$name"{,-app}
    during kubectl delete pods,pvc -l "app.kubernetes.io/name=$name" --now
}

is_backed_up_and_restored() {
    # shellcheck disable=SC2034 # printed and recipe read PAGE.
    local PAGE=kubernetes-backup.md target before
    local -A owned=()
    start_s3
    backs_up_through_a_failover
    restores_a_copy
    restores_a_second_time
    restores_under_the_names_of_production
    replaces_a_lost_cluster
    stop_daemon lan weed
    rm -r s3
}

# Sets target, a time at which the rows add up to 3. In the end they add up to 7.
backs_up_through_a_failover() {
    local former host others
    printed "Back up" 1 | sed s/SECRET_KEY/mistake/ >s3.conf
    printed "Back up" 2 >backup.yaml
    recipe "Back up" 3
    use db-pg-replica
    await_cluster
    write "create table t as select 1 as i"
    await "the log names the wrong key" eval "kubectl logs $primary -c backup | grep '403 (Forbidden)' >answer"
    printed "Back up" 1 >s3.conf
    update_secret s3 --from-file=s3.conf
    await_backups full 1
    recipe "Back up" 4
    all_are_content
    stanzas_are_right 1
    passed "the manual's values archive WAL and take a full backup, as soon as the Secret has the right key"

    during helm upgrade db "$CHART" -f backup.yaml --set backup.options.repo1-retension-full=2
    await "the mistake is named" eval "kubectl logs $name-2 -c backup 2>&1 | grep 'invalid option.*retension' >answer"
    await_crash_loop "$name-2"
    updated_pods_are 1
    during helm upgrade db "$CHART" -f backup.yaml --set backup.schedule.every=30s
    await_rollout
    await_cluster
    former=$primary host=$(host_of "$primary")
    mapfile -t others < <(others_than "$former" "${PODS[@]}")
    off "$host"
    await "the two that are left have a primary" is_served "${others[@]}"
    await_backups diff 2
    start_node "$host"
    await_cluster
    write "insert into t values (2)"
    target=$(ask "$primary" "select now()")
    write "insert into t values (4)"
    recipe "Back up" 4
    recipe "Find a copy's timeline in an archive" 1
    [ "$(tail -n 2 answer | grep -o '[0-9A-F]\{8\}' | uniq -d)" ] || fail "the newest timeline is foreign: $(<answer)"
    stanzas_are_right 7
    passed "a misspelled option stops at the first pod, and the schedule goes on after a failover"
}

# Production is gone first, so that any new file in its stanza would be the copy's.
restores_a_copy() {
    printed "Restore to a point in time" 1 | sed "s/2026-01-31 12:00:00+00/$target/" >restore.yaml
    is_refused "nothing would be restored" helm upgrade db "$CHART" -f backup.yaml --set restore.stanza=other
    destroy db
    during helm install copy "$CHART" -f backup.yaml -f restore.yaml --set "restore.time=$(date -u +%FT%TZ)"
    use copy-pg-replica
    await "a time after the archive's end is refused" has_logged "$name-0" "before configured recovery target"
    ! has_logged "$name-1" "could not archive" || fail "a node archives the WAL of its initdb: $(<answer)"
    before=$(inside "$name-1" pgbackrest repo-ls --recurse | grep shop_db-pg-replica)
    during helm upgrade copy "$CHART" -f backup.yaml -f restore.yaml --set backup.enabled=false
    during kubectl delete pods --all
    await_cluster
    all_have 3
    during helm uninstall copy
    is_refused "of a former release exist" helm install copy "$CHART" -f backup.yaml -f restore.yaml
    during kubectl delete pods,pvc --all --now
    passed "a restore that has failed is repeated with a corrected time"

    add_volumes
    recipe "Restore to a point in time" 2
    await_cluster
    all_have 3
    all_are_content
    during psql "$(secret "$name-app" uri)" -c "create table orders ()"
    write "insert into t values (100)"
    await_backups full 1
    during kubectl delete pvc "data-$name-0" --wait=false
    during kubectl delete pod "$name-0"
    await_cluster
    all_have 103
    ! has_logged "$name-0" "restore command begin" || fail "a new volume has got the backup again"
    stanzas_are_right 103
    [ "$(files_of_production)" = "$before" ] || fail "the copy has written to production's stanza"
    destroy copy
    passed "a copy with the same values has the rows of its time, and writes only to its own stanza"
}

# The time of the first attempt was not the right one. The stanza of "copy" has that attempt.
restores_a_second_time() {
    add_volumes
    recipe "Restore to a point in time" 2
    use copy-pg-replica
    await "the first pod refuses" has_logged "$name-0" "only into an empty stanza"
    await "the second pod is up" is_up "$name-1"
    stanzas_are_right
    recipe "Restore again" 1
    await_cluster
    all_have 3
    write "insert into t values (200)"
    await_backups full 1
    stanzas_are_right 203
    destroy copy
    passed "a second restore under one name waits until the first one's stanza is deleted"
}

is_not_archiving() { curl -sS "http://$primary:8008/metrics" | grep 'check_problem{check="archiving"} 1' >answer; }

# Staging has production's names, and later gets production's values. Then it gets a repository of its own.
restores_under_the_names_of_production() {
    add_volumes
    during helm install db "$CHART" -f backup.yaml -f restore.yaml --set backup.enabled=false
    use db-pg-replica
    await_cluster
    write "insert into t values (300)"
    await_rollout
    during helm upgrade db "$CHART" -f backup.yaml
    await_rollout
    await_cluster
    has_logged "$name-2" "only into an empty stanza" || fail "the first pod does not say what to do"
    await "the metric of the alert" is_not_archiving
    expect "$primary" "select fix ~ 'replacesSource' from pg_replica.check() where setting = 'archiving'" t
    await "no backup is taken" eval "kubectl logs $primary -c backup | grep 'nothing is archived' >answer"
    stanzas_are_right
    [ "$(files_of_production)" = "$before" ] || fail "the copy has written to production's stanza"

    # Pods that are replaced late find WAL in the stanza.
    during helm upgrade db "$CHART" -f backup.yaml --set backup.options.repo1-path=/staging
    await_rollout
    await_cluster
    await_backups full 1
    switch_to "$(others_than "$primary" "${PODS[@]}" | head -n 1)"
    await_cluster
    write "insert into t values (1)"
    during backrest check
    [ "$(rows_in "shop_$name")" = 304 ] || fail "staging's own stanza gives: $(<answer)"
    all_are_content
    destroy db
    passed "a copy with production's names and values archives nothing, says so, and can get a repository of its own"
}

replaces_a_lost_cluster() {
    add_volumes
    is_refused replacesSource helm install db "$CHART" -f backup.yaml -f restore.yaml
    sed -i 's/schedule: {/&afterFailover: 1s, /' backup.yaml
    recipe "Replace a lost cluster" 1
    use db-pg-replica
    await_cluster
    all_have 7
    await_backups diff 1
    recipe "Find a copy's timeline in an archive" 1
    grep -q "$(tail -n 1 answer).history" answer || fail "the archive lacks the new timeline: $(<answer)"
    await_rollout
    during helm upgrade db "$CHART" -f backup.yaml
    await_rollout
    await_cluster
    write "insert into t values (8)"
    stanzas_are_right 15
    all_are_content
    passed "production is restored with its own rows, and goes on in its stanza"
}
