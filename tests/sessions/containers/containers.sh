# shellcheck shell=bash
# Functions for image.session. They change /etc and the network, so they need the namespaces of tests/install/image. docker is podman there.
[ -d "${PRIVATE:-}" ] || { echo "tests/install/image plays these sessions"; return 1; }
ln -s "$SOURCE/packaging" "$PACKAGES"/{SHA256SUMS,quorate-image-*-"$(uname -m)".tar} .

# inside WORD...: runs this command in a new container without a network.
inside() { podman run --rm --interactive --network none --entrypoint "$1" quorate "${@:2}"; }

# members_are TEXT: waits until the ids and roles are these, such as "1 voter 2 standby".
members_are() { eventually "quorate member list --timeout 2s | awk '\$1 + 0 { print \$1, \$2 }' | xargs | tee /dev/stderr | grep -qx '$1'" >&2; }

# ---- rows. start_rows: a client inserts numbers into the table t, and notes those that were acknowledged. more_rows: waits for 20 more.

start_rows() {
    : >acknowledged && eventually 'quorate sql "CREATE TABLE IF NOT EXISTS t (n INTEGER PRIMARY KEY)"' || return
    for ((n = 1; ; n++)); do
        [ ! -e enough ] || break
        ! quorate sql "INSERT INTO t VALUES ($n)" >/dev/null 2>>unacknowledged || echo $n >>acknowledged
        sleep 0.1
    done &
    writer=$!
}
more_rows() { eventually "[ \$(wc -l <acknowledged) -ge $(($(wc -l <acknowledged) + 20)) ]"; }
stop_rows() { touch enough && wait "$writer"; }

# check_rows: the database of each endpoint has each acknowledged row.
check_rows() {
    local endpoint
    for endpoint in ${QUORATE_ENDPOINT//,/ }; do
        eventually "quorate sql --endpoint $endpoint --level none --list --no-header 'SELECT n FROM t' >rows && grep -q . rows && ! grep -vxFf rows acknowledged" &&
            echo "$endpoint" || return
    done
}

# ---- servers. Server N has the address 10.0.0.N, and its own /etc/quorate and containers.

add_server() {
    [ -e bridge ] || { ip link add servers up type bridge && ip address add 10.0.0.254/24 dev servers && touch bridge; } || return
    mkdir -p /etc/quorate "$PRIVATE/db$1" "db$1" || return
    unshare --mount --net sh -c "mount --bind db$1 /etc/quorate && mount --bind $PRIVATE/db$1 /var/lib/containers &&
        mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /dev/shm && echo \$\$ >db$1.pid && exec sleep infinity" &
    eventually "[ -s db$1.pid ]" && ip link add "db$1" up master servers type veth peer eth0 netns "$(cat "db$1.pid")" &&
        on "$1" "ip link set lo up && ip link set eth0 up && ip address add 10.0.0.$1/24 dev eth0"
}

# on N TEXT: bash runs these commands on server N.
on() { nsenter --target "$(cat "db$1.pid")" --mount --net --wd env -i PATH="$PATH" HOME="$HOME" bash -e -c "$2"; }

# ---- pods. kubectl runs the container of the manifest with podman. DNS gives the names of the pods, as in Kubernetes.

add_pod_network() {
    podman network create --subnet 10.1.0.0/24 pods >/dev/null &&
        for n in 0 1 2; do echo "10.1.0.1$n quorate-$n.quorate.default.svc"; done >>/etc/hosts &&
        sed -i '1a base_hosts_file = "none"' /etc/containers/containers.conf
}

# A new volume and the Secret belong to root, and to the group fsGroup.
start_pod() {
    local words
    mapfile -t words < <(jq -r --arg pod "$1" '.securityContext as $context | .containers[0] |
        "--user=\($context.runAsUser):\($context.runAsGroup)", "--cap-drop=\(.securityContext.capabilities.drop[])",
        (.env[] | select(.value) | "--env=\(.name)=\(.value)"), (.command // empty | "--entrypoint=\(tojson)"), "quorate", (.args // [])[] |
        gsub("\\$\\(POD\\)"; $pod)' pod.json)
    [ -d "data-$1" ] || install -d -m 2775 -g "$(jq .securityContext.fsGroup pod.json)" "data-$1"
    podman run --detach --name "$1" --network pods --ip "10.1.0.1${1#quorate-}" --network-alias "$1.quorate.default.svc" --security-opt no-new-privileges \
        --volume "$PWD/data-$1:/var/lib/quorate" --volume "$PWD/secret:/etc/quorate:ro" "${words[@]}" >/dev/null
}

apply() {
    /usr/bin/python3 -c 'import json, sys, yaml; json.dump(list(yaml.safe_load_all(sys.stdin))[-1]["spec"]["template"]["spec"], sys.stdout)' >pod.json &&
        start_pod quorate-0 && start_pod quorate-1 && start_pod quorate-2
}

kubectl() {
    case $* in
    'create secret generic quorate --from-file '*) install -d -m 755 secret && install -m 440 -g 101 "$6"/* secret ;;
    'apply -f -') cat >applied && { [ ! -s applied ] || apply <applied; } ;;
    'apply -f packaging/kubernetes.yml') apply <"$3" ;;
    'delete statefulset quorate '*) podman rm --force --time 0 quorate-{0,1,2} >/dev/null ;;
    'exec '*) podman exec "$2" "${@:4}" ;;
    *) return 1 ;;
    esac
}
