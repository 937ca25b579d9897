# shellcheck shell=bash disable=SC2154,SC2317 # containers.sh sets the variables. await calls the functions it is given.
# What the stories of the test "kubernetes" do with a release of the chart, and what they ask of it.
CHART=packaging/helm/pg-replica
export PGUSER=postgres PGDATABASE=postgres PGPASSWORD

# Prints the block number $2 of the section $1 of docs/kubernetes.md, or of the page that PAGE names.
printed() {
    awk -v title="$1" -v wanted="$2" '/^#+ / { here = substr($0, index($0, " ") + 1) == title }
        here && /^    / { if (!inside) block++; if (block == wanted) print substr($0, 5) } { inside = /^    / }' \
        "$checkout/docs/${PAGE:-kubernetes.md}" | grep . || fail "the section \"$1\" has no block $2"
}

# Runs that block.
recipe() {
    local commands
    commands=$(printed "$@")
    during eval "$commands"
}

is_over() { [ ! -e "/proc/$1" ]; }

# Runs the command $@, for no longer than any other wait.
during() {
    local process
    "$@" >answer 2>&1 &
    process=$!
    await "$*" is_over "$process"
    wait "$process" || fail "this has failed: $*: $(<answer)"
}

# The command $2... fails, and says $1.
is_refused() {
    if "${@:2}" >answer 2>&1 || ! grep -q "$1" answer; then fail "\"${*:2}\" does not say \"$1\": $(<answer)"; fi
}

secret() { kubectl get secret "$1" -o "jsonpath={.data.$2}" | base64 -d; }
pods() { kubectl get pods -l "app.kubernetes.io/name=$name" -o "jsonpath={.items[*].$1}"; }
node_of() { echo "pg_${1##*-}"; }

# The cluster $1 is the one that all other functions mean.
use() {
    name=$1 PODS=("$1"-{0,1,2}) PGPASSWORD=$(secret "$1" password)
    printf '%s\n' "nameserver $DNS" "search $1-nodes.shop.svc.cluster.local shop.svc.cluster.local" >resolv.conf
}

# Installs the release $1, whose objects are called pg, with the options that follow.
install_pg() {
    during helm install pg "$CHART" --set fullnameOverride=pg "$@"
    use pg
    await_cluster
    write "create table t as select 1 as i"
}
upgrade_pg() { during helm upgrade pg "$CHART" --reuse-values "$@"; }

is_empty() { [ -z "$(kubectl get pods,pvc,pv -A -o name | tee answer)" ]; }
clean_up() {
    local release
    for release in $(helm list -q); do during helm uninstall "$release"; done
    during kubectl delete statefulsets,services,secrets,pvc,pv --all --wait=false
    during kubectl delete configmap pg-stopped --ignore-not-found
    during kubectl delete pods --all --all-namespaces --now
    await "all pods are gone" is_empty
    rm -rf ./*.log volumes/db* "$DISKS"/*/upper/var/log/pods/*
}

# The pods that the service $1 leads to.
endpoints() {
    api GET "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices?labelSelector=kubernetes.io/service-name=$1" |
        jq -r '[.items[].endpoints[]? | select(.conditions.ready) | .targetRef.name] | sort | join(" ")'
}
leads_to() { [ "$(endpoints "$1" | tee answer)" = "$2" ]; }
# Whether the pods $@ are a whole cluster, one service leads to its primary, and the other one to the rest.
is_served() {
    is_whole "$@" && leads_to "$name-write" "$primary" && leads_to "$name-read" "$(others_than "$primary" "$@" | xargs)"
}
await_cluster() { await "a cluster behind its services" is_served "${PODS[@]}"; }
# Commits wait for a standby, in the mode $1.
await_mode() {
    await "the mode $1" answers "$name-write" \
        "select sync_mode, left(current_setting('synchronous_standby_names'), 5) from pg_replica.status()" "$1|ANY 1"
}
write() { await "a write" answers "$name-write" "$1" ""; }
all_have() {
    local pod
    for pod in "${PODS[@]}"; do await "$pod has the rows" answers "$pod" "select sum(i) from t" "$1"; done
}
all_are_content() {
    local pod
    for pod in "${PODS[@]}"; do await "check() of $pod is content" has_no_problem "$pod"; done
}

switch_to() { await "a switchover to $1" quietly ask "$1" "select pg_replica.switchover('$(node_of "$1")')"; }

is_rolled_out() {
    api GET "/apis/apps/v1/namespaces/shop/statefulsets/$name" | tee answer |
        jq -e '.status.observedGeneration == .metadata.generation and .status.currentRevision == .status.updateRevision
            and .status.availableReplicas == .spec.replicas' >/dev/null
}

# Fails if a pod is stopped before the one that was replaced last has been ready.
await_rollout() {
    local watch ready='{.status.conditions[?(@.type=="Ready")].status}'
    kubectl get pods -l "app.kubernetes.io/name=$name" --watch \
        -o "jsonpath={.metadata.name},$ready,{.metadata.deletionTimestamp}{'\n'}" >rollout.log &
    watch=$!
    PATIENCE=$((PATIENCE * 2)) during kubectl rollout status "statefulset/$name"
    await "all pods are available" is_rolled_out
    kill "$watch"
    awk -F, '$3 { if (away && away != $1) exit 1; away = $1 } !$3 && $2 == "True" && $1 == away { away = "" }' \
        rollout.log || fail "two pods were away at the same time"
}

updated_pods_are() {
    [ "$(kubectl get statefulset "$name" -o 'jsonpath={.status.updatedReplicas}')" = "$1" ] || fail "the update went on"
}
is_in_crash_loop() {
    api GET "/api/v1/namespaces/shop/pods/$1" | jq -e 'any(.status.containerStatuses[]?; .restartCount >= 2)' >/dev/null
}
await_crash_loop() { await "$1 has restarted twice" is_in_crash_loop "$1"; }

# A kubelet refreshes mounted Secrets and ConfigMaps within about a minute, or when the pod changes.
refresh_mounts() { during kubectl annotate pods --all --overwrite "refreshed=$EPOCHREALTIME"; }
# $@: the arguments of "kubectl create secret generic".
update_secret() {
    kubectl create secret generic "$@" --dry-run=client -o yaml | quietly kubectl apply -f -
    refresh_mounts
}

forget() { kubectl delete pod "$1" --force --grace-period 0 >/dev/null 2>&1; }

inside() { kubectl exec "$1" -- "${@:2}"; }
is_up() { quietly inside "$1" pg_isready; }
has_logged() { kubectl logs "$1" 2>&1 | grep -F "$2" >answer; }
is_stopped() { has_logged "$1" "so its server is not started"; }
await_stopped() {
    local pod
    for pod in "$@"; do await "$pod runs without its server" is_stopped "$pod"; done
}
