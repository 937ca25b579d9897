# shellcheck shell=bash disable=SC2154 # containers.sh and control-plane.sh set the variables.
# Plays the kubelet, the storage driver and the DNS for the test "kubernetes", in a process of its own.
#
# A pod is called NAME.NAMESPACE here, and has the directory pods/NAME.NAMESPACE. A claim has a file system of its own
# in disks/CLAIM.NAMESPACE. The image pg_replica:TAG is the file images/TAG, and a pod without an image is not started.
declare -A started ready failures next_probe stopping claim_of

# The options of "run" for the container $name. $objects has the ConfigMaps of the pod's namespace.
# shellcheck disable=SC2016 # The variables are jq's.
CONTAINER_OPTIONS='. as $pod | .spec.containers[] | select(.name == $name) |
    def expand($env): gsub("\\$(?<what>\\$|\\(\\w+\\))";
        if .what == "$" then "$" else $env[.what[1:-1]] // "$" + .what end);
    def value_from: .fieldRef as $field | .configMapKeyRef as $key |
        if $field then $pod | getpath($field.fieldPath | split("."))
        else [$objects[0].items[] | select(.metadata.name == $key.name) | .data[$key.key]][0]
            // if $key.optional then null else error("no ConfigMap \($key.name)") end end;
    (reduce .env[] as $it ({}; . as $env | .[$it.name] =
        if $it.valueFrom then $it.valueFrom | value_from else $it.value | expand($env) end)) as $env |
    "-h", $pod.spec.hostname, "-e", "HOSTNAME=\($pod.spec.hostname)",
    "-u", ($pod.spec.securityContext | "\(.runAsUser):\(.runAsGroup)"),
    "-m", (if .securityContext.readOnlyRootFilesystem then "ro" else "rw" end),
    ($env | to_entries[] | select(.value) | "-e", "\(.key)=\(.value)"),
    (.volumeMounts[] | "-v", "\($home)/\([.name, .subPath // empty] | join("/")):\(.mountPath)" +
        if .readOnly then ":ro" else "" end),
    (.command[0] // empty | "--entrypoint", .), "--", (.command[1:][]?, .args[]? | expand($env))'

# Mounts the disk $1. A new one is empty.
attach_disk() {
    [ -e "disks/$1.ext4" ] || { truncate -s 4G "disks/$1.ext4" && mkfs.ext4 -q -J size=4 "disks/$1.ext4"; }
    mkdir -p "disks/$1"
    mountpoint -q "disks/$1" || mount -o loop "disks/$1.ext4" "disks/$1"
}
remove_disk() { ! mountpoint -q "disks/$1" || umount -l "disks/$1" && rm -rf "disks/$1" "disks/$1.ext4"; }

# Makes the directory $1 for a volume of the kind $2, whose source is called $3. $place is the namespace's path.
fill_volume() {
    local key value
    if [ "$2" = persistentVolumeClaim ]; then
        attach_disk "$3.${pod#*.}"
        ln -s "$work/disks/$3.${pod#*.}" "$1"
        # The kubelet may open all files of a volume to the group, at each start.
        chmod -R g+rwX "$1/"
        return
    fi
    mkdir -m 777 "$1"
    case $2 in
        secret | configMap)
            api GET "$place/${2,,}s/$3" | jq -r '.kind as $kind | .data | to_entries[] |
                "\(.key) \(if $kind == "Secret" then .value else .value | @base64 end)"' |
                while read -r key value; do base64 -d <<<"$value" >"$1/$key"; done
            chmod "$(printf %o "$4")" "$1"/*
            ;;
        projected)
            api POST "$place/serviceaccounts/$(jq -r .spec.serviceAccountName "$home/pod.json")/token" '{}' |
                jq -j .status.token >"$1/token"
            api GET "$place/configmaps/kube-root-ca.crt" | jq -j '.data["ca.crt"]' >"$1/ca.crt"
            ;;
    esac
}

start_pod() {
    local pod=$1 home=$work/pods/$1 place=/api/v1/namespaces/${1#*.} volume kind source mode container arguments
    local server=$GATEWAY group
    rm -rf "$home" && mkdir -p "$home"
    api GET "$place/pods/${pod%.*}" >"$home/pod.json"
    api GET "$place/configmaps" >"$home/configmaps.json"
    while read -r volume kind source mode group; do
        fill_volume "$home/$volume" "$kind" "$source" "$mode"
        chgrp -R "$group" "$home/$volume/"
    done < <(jq -r '.spec | .securityContext.fsGroup as $group | .volumes[] | (keys - ["name"])[0] as $kind |
        [.name, $kind, (.[$kind] | .claimName // .secretName // .name, .defaultMode), $group] |
        map(tostring) | join(" ")' "$home/pod.json")
    connect "$pod"
    # Some providers give the API server by a name.
    [[ $pod != *-1.* ]] || server=kubernetes.default.svc
    for container in postgres label; do
        mapfile -t arguments < <(jq -r --arg name "$container" --arg home "$home" \
            --slurpfile objects "$home/configmaps.json" "$CONTAINER_OPTIONS" "$home/pod.json")
        IMAGE=images/$2 run "$pod-$container" "$pod" -e KUBERNETES_SERVICE_HOST="$server" \
            -e KUBERNETES_SERVICE_PORT=6443 "${arguments[@]}"
        echo "${holders["$pod-$container"]}" >"$home/$container.holder"
    done
    ready[$pod]='' failures[$pod]=0 next_probe[$pod]=0 stopping[$pod]=''
    report "$pod" False
}

# Process 1 of the container $2 of the pod $1.
process_of() {
    local holder
    holder=$(<"$work/pods/$1/$2.holder") && tr -d ' ' <"/proc/$holder/task/$holder/children"
}

# Runs the command $2... in the container "postgres" of the pod $1, with its user and its variables.
inside() {
    local process variables
    process=$(process_of "$1" postgres) && [ -n "$process" ] || return 1
    mapfile -d '' variables <"/proc/$process/environ"
    nsenter -t "$process" -m -u -i -n -p -r -w -S "$(stat -c %u "/proc/$process")" \
        -G "$(stat -c %g "/proc/$process")" env -i "${variables[@]}" "${@:2}"
}

report() {
    [ "${ready[$1]}" != "$2" ] || return 0
    ready[$1]=$2
    api PATCH "/api/v1/namespaces/${1#*.}/pods/${1%.*}/status" "{\"status\": {\"phase\": \"Running\",
        \"podIP\": \"${addresses[$1]}\", \"podIPs\": [{\"ip\": \"${addresses[$1]}\"}], \"conditions\": [{
        \"type\": \"Ready\", \"status\": \"$2\", \"lastTransitionTime\": \"$(date -u +%FT%TZ)\"}]}}" >/dev/null || true
}

passes() {
    if [[ $2 = *:* ]]; then
        curl -sf --noproxy '*' -m "$3" "http://${addresses[$1]}$2"
    else
        inside "$1" timeout "$3" "$2"
    fi >"pods/$1/probe" 2>&1 </dev/null
}

# Asks the readiness probe of the pod $1 when it is due. The rest are the probe's values.
probe() {
    local pod=$1 what=$2 period=$3 timeout=$4 threshold=$5
    [ "$SECONDS" -ge "${next_probe[$pod]}" ] || return 0
    next_probe[$pod]=$((SECONDS + period))
    if passes "$pod" "$what" "$timeout"; then
        failures[$pod]=0
        : >"pods/$pod/in-service"
        report "$pod" True
    elif [ $((++failures[$pod])) -ge "$threshold" ]; then
        report "$pod" False
    fi
}

# Tells the API server that the pod $1 with the UID $2 has ended. Somebody else may have removed it.
remove_pod() {
    api DELETE "/api/v1/namespaces/${1#*.}/pods/${1%.*}" \
        "{\"gracePeriodSeconds\": 0, \"preconditions\": {\"uid\": \"$2\"}}" >/dev/null 2>&1 || true
}

# A container that ignores the image's signal would be killed after a minute. Here the test waits in vain.
stop_pod() {
    [ -n "${stopping[$1]}" ] || { signal "$1-postgres" && signal "$1-label"; } || true
    stopping[$1]=yes
    rm -f "pods/$1/in-service"
    has_ended "$1-postgres" && has_ended "$1-label" || return 0
    remove_pod "$1" "${started[$1]}"
}

# Nobody reports on a pod whose machine is lost.
tend_pod() {
    local pod=$1 uid=$2 deleted=$3 tag=$4
    if [ ! -e "images/$tag" ]; then
        [ "$deleted" = null ] || remove_pod "$pod" "$uid"
    elif [ "${started[$pod]:-}" != "$uid" ]; then
        started[$pod]=$uid
        start_pod "$pod" "$tag"
    elif [ -e "pods/$pod/lost" ]; then
        return
    elif [ "$deleted" != null ]; then
        stop_pod "$pod"
    elif has_ended "$pod-postgres" || has_ended "$pod-label"; then
        echo "a container of $pod has ended" >&2
        exit 1
    else
        probe "$pod" "${@:5}"
    fi
}

# Makes a volume for the claim $1 with the UID $2. A claim that was deleted has lost its disk.
provision() {
    [ "${claim_of[$1]:-}" != "$2" ] || return 0
    [ -z "${claim_of[$1]:-}" ] || remove_disk "$1"
    claim_of[$1]=$2
    api POST /api/v1/persistentvolumes "{\"metadata\": {\"name\": \"$2\"}, \"spec\": {\"capacity\": {\"storage\":
        \"10Gi\"}, \"accessModes\": [\"ReadWriteOnce\"], \"hostPath\": {\"path\": \"/none\"}, \"claimRef\":
        {\"name\": \"${1%.*}\", \"namespace\": \"${1#*.}\", \"uid\": \"$2\"}}}" >/dev/null
}

# A line for each claim, pod, and address that a service leads to. Short names are those of the namespace shop. The
# file hidden/NAMESPACE keeps the names of a namespace from resolving.
# shellcheck disable=SC2016
OBJECTS='def key: "\(.metadata.name).\(.metadata.namespace)";
    (.[0].items[] | ["claim", key, .metadata.uid]),
    (.[1].items[] | select(.spec.nodeName) | ["pod", key, .metadata.uid, .metadata.deletionTimestamp] +
        (.spec.containers[0] | (.ports // [] | map({(.name): .containerPort}) | add) as $ports |
            [.image | sub(".*:"; "")] + (.readinessProbe |
                [.exec.command[0] // ":\($ports[.httpGet.port // ""])\(.httpGet.path)",
                    .periodSeconds, .timeoutSeconds, .failureThreshold]))),
    (.[2].items[] | .metadata.namespace as $space | .metadata.labels["kubernetes.io/service-name"] as $service |
        .endpoints[]? | select(.conditions.ready and .targetRef) | ["name", $space, .addresses[0]] +
        if .hostname then ["\(.hostname).\($service).\($space).svc"] +
            if $space == "shop" then ["\(.hostname).\($service)", .hostname] else [] end
        elif $space == "shop" then [$service] else [] end) |
    map(tostring) | join(" ")'

turn() {
    local kind key rest objects names="127.0.0.1 localhost"$'\n'"$GATEWAY kubernetes.default.svc"
    objects=$(request "$API"/api/v1/{persistentvolumeclaims,pods} "$API/apis/discovery.k8s.io/v1/endpointslices" |
        jq -rs "$OBJECTS")
    # shellcheck disable=SC2086 # Several values.
    while read -r kind key rest; do
        case $kind in
            claim) provision "$key" "$rest" ;;
            pod) tend_pod "$key" $rest ;;
            name) [[ -e hidden/$key || $rest != *" "* ]] || names+=$'\n'$rest ;;
        esac
    done <<<"$objects"
    # Overwritten in place and never shorter, so that nobody reads an empty file.
    printf '%-8000s\n' "$names"$'\n' 1<>hosts
}

start_kubelet() {
    mkdir -p disks hidden images pods
    cp "$store/pg_replica.image" images/17
    mount --bind hosts /etc/hosts
    mount --bind resolv.conf /etc/resolv.conf
    while true; do
        turn
        sleep 0.5
    done >kubelet.log 2>&1 &
    kubelet=$!
}
meanwhile() { [[ -z ${kubelet:-} || -e /proc/$kubelet ]] || fail "the kubelet has failed"; }

# The real kubectl would ask a kubelet for "exec".
kubectl() {
    if [ "$1" != exec ]; then
        command kubectl "$@"
    elif [ "$2" = -i ]; then
        inside "$3.shop" "${@:5}"
    elif [[ $2 = svc/* ]]; then
        inside "$(endpoints "${2#svc/}").shop" "${@:4}" </dev/null
    else
        inside "$2.shop" "${@:4}" </dev/null
    fi
}

# The pods that the service $1 leads to.
endpoints() {
    api GET "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices?labelSelector=kubernetes.io/service-name=$1" |
        jq -r '[.items[].endpoints[]? | select(.conditions.ready) | .targetRef.name] | sort | join(" ")'
}
