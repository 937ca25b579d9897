# shellcheck shell=bash disable=SC2154 # containers.sh sets the variables.
# Kubernetes' own API server, controllers and scheduler, for the test "kubernetes". Machines are only objects.
export KUBECONFIG=$work/kubeconfig HOME=$work
CA=$work/certificates/apiserver.crt
TOKEN=$(openssl rand -hex 16)
API=https://$GATEWAY:6443

request() { curl -sS --fail-with-body --noproxy '*' --cacert "$CA" -H "Authorization: Bearer $TOKEN" "$@"; }

# api METHOD PATH [BODY]
api() {
    local type=json
    [ "$1" != PATCH ] || type=strategic-merge-patch+json
    request -X "$1" -H "Content-Type: application/$type" ${3:+-d "$3"} "$API$2"
}
is_api_ready() { api GET /readyz >answer 2>&1; }

start_control_plane() {
    local controllers=statefulset,endpointslice,disruption,root-ca-cert-publisher,garbagecollector
    controllers+=,persistentvolume-binder,pvc-protection
    echo "$TOKEN,test,test,system:masters" >tokens
    openssl genrsa -out accounts.key 2048 2>/dev/null
    etcd --unsafe-no-fsync --data-dir etcd --listen-client-urls http://127.0.0.1:2379 \
        --advertise-client-urls http://127.0.0.1:2379 >etcd.out 2>&1 &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates --advertise-address "$GATEWAY" \
        --token-auth-file tokens --authorization-mode RBAC --service-cluster-ip-range 10.40.0.0/24 \
        --disable-admission-plugins TaintNodesByCondition \
        --service-account-issuer test --service-account-{,signing-}key-file=accounts.key >apiserver.out 2>&1 &
    await "the API server" is_api_ready
    kubectl config set-cluster test --server "$API" --certificate-authority "$CA"
    kubectl config set-credentials test --token "$TOKEN"
    kubectl config set-context test --cluster test --user test --namespace shop
    kubectl config use-context test
    kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file "$CA" \
        --pvclaimbinder-sync-period 1s --controllers "$controllers" >controllers.out 2>&1 &
    kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 >scheduler.out 2>&1 &
} >/dev/null

add_namespace() {
    kubectl create namespace "$1"
    kubectl label namespace "$1" pod-security.kubernetes.io/{enforce,warn}=restricted
    await "the namespace has its certificate" api GET "/api/v1/namespaces/$1/configmaps/kube-root-ca.crt" 2>/dev/null
} >/dev/null

# The machine $1, with $2 processors. Its zone is the first letter of its name.
add_machine() {
    api POST /api/v1/nodes "$(jq -n --arg name "$1" --arg cpu "$2" '{
        metadata: {$name, labels: {"kubernetes.io/hostname": $name, "topology.kubernetes.io/zone": $name[:1]}},
        status: {allocatable: {$cpu, memory: "\($cpu | tonumber * 4)Gi", pods: "50"}}}')" >/dev/null
}
