# shellcheck shell=bash disable=SC2154 # containers.sh and control-plane.sh set the variables.
# The Kubernetes nodes: test hosts with containerd, a kubelet and kube-proxy, each in a zone of its own; their images
# and their local volumes. Nothing enforces a NetworkPolicy.
NODES=(db1 db2 db3)
pod_network_of() { echo "10.78.${1#db}.0/24"; }

# No process gets a lower oom_score_adj or a higher limit than the caller has.
configure_node() {
    mkdir -p "$1/cni"
    cat >"$1/cni/pods.conflist" <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp",
  "ipam": {"type": "host-local", "subnet": "$(pod_network_of "$1")", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
    cat >"$1/containerd.toml" <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:1"
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$work/$1/cni"}
END
    cat >"$1/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDomain: cluster.local
clusterDNS: [$DNS]
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
evictionHard: {memory.available: "0%"}
imageGCHighThresholdPercent: 100
failSwapOn: false
END
}

start_kubelet() {
    start_daemon "$1" kubelet --config "$1/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "$(address_of "$1")" \
        --node-labels "topology.kubernetes.io/zone=$1"
}

# Starts the node $1, also after "off".
start_node() {
    local other setting
    configure_node "$1"
    boot "$1"
    ip route replace "$(pod_network_of "$1")" via "$(address_of "$1")"
    for other in $(others_than "$1" "${NODES[@]}"); do
        on "$1" ip route add "$(pod_network_of "$other")" via "$(address_of "$other")"
    done
    # A kubelet demands these values, which count for the whole machine. It gets files of its own in their place.
    for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1}; do
        echo "${setting#*=}" >"$1/${setting#*/}"
        on "$1" mount --bind "$1/${setting#*/}" "/proc/sys/${setting%=*}"
    done
    serve "$1" containerd --config "$1/containerd.toml"
    await "containerd runs on $1" quietly on "$1" ctr version
    [ -e "$1/imported" ] || on "$1" ctr -n k8s.io images import - <"$store/pg_replica.tar" >"$1/imported"
    start_kubelet "$1"
    start_kube_proxy "$1"
}

start_nodes() {
    local host process starting=()
    for host in "${NODES[@]}"; do
        start_node "$host" &
        starting+=($!)
    done
    for process in "${starting[@]}"; do wait "$process"; done
}
await_nodes() { await "the nodes are ready" quietly kubectl wait --for condition=Ready "${NODES[@]/#/node/}"; }

# Stores the input in the OCI layout "image", and prints its descriptor, with the media type $1.
add_blob() {
    local hash
    hash=$(tee image/blob | sha256sum | cut -c-64)
    echo "{\"mediaType\": \"application/vnd.oci.image.$1\", \"digest\": \"sha256:$hash\",
        \"size\": $(wc -c <image/blob)}"
    mv image/blob "image/blobs/sha256/$hash"
}
saved_blob() { tar -xOf "$store/pg_replica.tar" "blobs/${1/://}"; }

# Gives all nodes pg_replica:$1, which is pg_replica:17, or :$3, with the files of the directory $2 as one more layer.
# The archive has only that layer, since the nodes have the others.
add_image() {
    local manifest layer config host key=io.containerd.image.name repository=docker.io/library/pg_replica
    mkdir -p image/blobs/sha256
    manifest=$(saved_blob "$(tar -xOf "$store/pg_replica.tar" index.json |
        jq -r ".manifests[] | select(.annotations[\"$key\"] == \"$repository:${3:-17}\").digest")")
    layer=$(tar -C "$2" -c . | add_blob layer.v1.tar)
    config=$(saved_blob "$(jq -r .config.digest <<<"$manifest")" | jq ".rootfs.diff_ids += [$layer.digest]" |
        add_blob config.v1+json)
    manifest=$(jq ".config = $config | .layers += [$layer]" <<<"$manifest")
    add_blob manifest.v1+json <<<"$manifest" |
        jq "{schemaVersion: 2, manifests: [.annotations[\"$key\"] = \"$repository:$1\"]}" >image/index.json
    echo '{"imageLayoutVersion": "1.0.0"}' >image/oci-layout
    for host in "${NODES[@]}"; do tar -C image -c . | on "$host" ctr -n k8s.io images import - >/dev/null; done
    rm -r image
}

# The volume $2 on the node $1: a directory in memory. With $3 and $4 it is reserved for that namespace and claim.
add_volume() {
    local reserved=''
    [ $# = 2 ] || reserved="\"claimRef\": {\"namespace\": \"$3\", \"name\": \"$4\"},"
    mkdir -p "volumes/$2"
    api POST /api/v1/persistentvolumes @- >/dev/null <<END
{"metadata": {"name": "$2"}, "spec": {$reserved "storageClassName": "local", "capacity": {"storage": "10Gi"},
 "accessModes": ["ReadWriteOnce"], "local": {"path": "$work/volumes/$2"},
 "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
   {"key": "kubernetes.io/hostname", "operator": "In", "values": ["$1"]}]}]}}}}
END
}

# Enough volumes for one story.
add_volumes() {
    local host number
    for host in "${NODES[@]}"; do
        for number in 1 2 3; do add_volume "$host" "$host-$number-$EPOCHSECONDS"; done
    done
}

# A volume on the node $1 for the claim $3 of the namespace $2, with the file system in $DISKS/NAMESPACE-CLAIM.ext4.
# A copy of that file is a snapshot.
add_block_volume() {
    local volume=$2-$3 device
    add_volume "$1" "$volume" "$2" "$3"
    # This mount has the kernel free the loop device when the test ends.
    mount --mkdir -o loop "$DISKS/$volume.ext4" "$volume"
    device=$(mountpoint -d "$volume")
    on "$1" mknod "/dev/$volume" b "${device%:*}" "${device#*:}"
    on "$1" mount "/dev/$volume" "volumes/$volume"
}

# The directory with the volume of the pod $1.
volume_of() { echo "volumes/$(kubectl get pvc "data-$1" -o 'jsonpath={.spec.volumeName}')"; }
host_of() { kubectl get pod "$1" -o 'jsonpath={.spec.nodeName}'; }

collect_logs() {
    local directory pod
    for directory in "$DISKS"/db*/upper/var/log/pods/*/*/; do
        pod=${directory#*/pods/}
        cut -d' ' -f1,4- "$directory"*.log >"${pod//\//-}container.log" 2>/dev/null || true
    done
    kubectl --request-timeout 5s events -A --types Warning >events.log 2>&1 || cp lan-kube-apiserver.{out,log}
    kubectl --request-timeout 5s get pods -A -o wide -L pg-replica/role >pods.log 2>&1
}
