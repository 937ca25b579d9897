# shellcheck shell=bash disable=SC2154 # containers.sh sets the variables.
# Kubernetes' API server, controllers and scheduler, and CoreDNS, on the host "lan". The test shares that host's
# network, so it reaches pods and services as an application does.
export KUBECONFIG=$work/kubeconfig HOME=$work
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY "${!HELM_@}" "${!KUBERNETES_@}"
CA=$work/certificates/apiserver.crt
TOKEN=$(openssl rand -hex 16)
API=https://$GATEWAY:6443 DNS=10.77.0.2 SERVICES=10.79.0.0/24

# api METHOD PATH [BODY]. It costs far less than kubectl.
api() {
    curl -sS --fail-with-body --cacert "$CA" -H "Authorization: Bearer $TOKEN" -X "$1" \
        -H "Content-Type: application/json" ${3:+-d "$3"} "$API$2"
}

# Starts the daemon $2... on the host $1, so that stop_daemon HOST PROGRAM can end it.
start_daemon() {
    # shellcheck disable=SC2016 # The host's shell expands them.
    on "$1" setsid -f sh -c 'echo $$ >"/run/$0.process"; exec "$0" "$@"' "${@:2}" >>"$1-$2.out" 2>&1 </dev/null
}
stop_daemon() {
    local process
    process=$(on "$1" cat "/run/$2.process")
    on "$1" sh -c "kill -KILL $process"
    await "$2 has ended on $1" on "$1" test ! -e "/proc/$process"
}

# It accepts the pods' tokens, unless $1 names another issuer.
start_api_server() {
    start_daemon lan kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates \
        --advertise-address "$GATEWAY" --token-auth-file tokens --authorization-mode RBAC \
        --service-cluster-ip-range "$SERVICES" --service-account-issuer "${1:-test}" \
        --service-account-{,signing-}key-file=accounts.key
    await "the API server" quietly api GET /readyz
}

# On the host $1, with the further options $2.... The two here keep it from changing settings of this machine.
start_kube_proxy() {
    start_daemon "$1" kube-proxy --kubeconfig "$KUBECONFIG" --oom-score-adj 0 --conntrack-max-per-core 0 "${@:2}"
}

# Without a cache, as kubeadm sets it up for the names of the cluster.
start_dns() {
    cat >Corefile <<END
.:53 {
    bind $DNS
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {
        kubeconfig $KUBECONFIG test
        ttl 30
    }
    forward . $GATEWAY
}
END
    ip address add "$DNS/24" dev hub
    serve lan coredns -conf Corefile
    echo "nameserver $DNS" >resolv.conf
    # The file may be a link into /run, which the test has hidden.
    [ -e /etc/resolv.conf ] || install -D /dev/null "$(realpath -m /etc/resolv.conf | grep ^/run/)"
    mount --bind resolv.conf /etc/resolv.conf
}

start_control_plane() {
    local options=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
    echo "$TOKEN,test,test,system:masters" >tokens
    openssl genrsa -out accounts.key 2048 2>/dev/null
    serve lan etcd --unsafe-no-fsync --data-dir etcd
    start_api_server test
    kubectl config set-cluster test --server "$API" --certificate-authority "$CA"
    kubectl config set-credentials test --token "$TOKEN"
    kubectl config set-context test --cluster test --user test --namespace shop
    kubectl config use-context test
    serve lan kube-controller-manager "${options[@]}" --root-ca-file "$CA" --pvclaimbinder-sync-period 2s
    serve lan kube-scheduler "${options[@]}"
    start_dns
    # kube-proxy waits for a Node object of its host.
    api POST /api/v1/nodes '{"metadata": {"name": "lan"}, "spec": {"unschedulable": true},
        "status": {"addresses": [{"type": "InternalIP", "address": "'"$GATEWAY"'"}]}}'
    ip route add "$SERVICES" dev hub
    start_kube_proxy lan
    api POST /apis/storage.k8s.io/v1/storageclasses '{"provisioner": "kubernetes.io/no-provisioner",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "volumeBindingMode": "WaitForFirstConsumer"}'
} >/dev/null

add_namespace() {
    kubectl create namespace "$1"
    kubectl label namespace "$1" pod-security.kubernetes.io/{enforce,warn}=restricted
    await "the namespace has its certificate" quietly api GET "/api/v1/namespaces/$1/configmaps/kube-root-ca.crt"
} >/dev/null
