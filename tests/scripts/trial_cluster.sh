# shellcheck shell=bash
# A cluster of `quorate setup`, with HTTPS and accounts, in ./cluster. It has one node, so no election can fail a request.

# trial_setup: writes its files. A process holds two ports until the end, so that the kernel gives them to no other test. It does not listen, and with
# SO_REUSEADDR the node can bind them too.
trial_setup() {
    local http peer
    coproc trial_ports { exec python3 -c 'import socket, sys
held = [socket.socket(), socket.socket()]
for s in held:
    s.bind(("127.0.0.1", 0)); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
print(*(s.getsockname()[1] for s in held), flush=True)
sys.stdin.read()'; }
    read -r http peer <&"${trial_ports[0]}"
    quorate setup cluster db1 --trial --http-port "$http" --peer-port "$peer" >/dev/null
    export QUORATE_ENDPOINT=https://127.0.0.1:$http # so that no command asks a node at the default port
}

# trial_start [FLAG...]: starts the node with these flags of quorated, and waits until it uses the newest rules, which unix_ms() needs in a write.
trial_start() {
    local end=$((SECONDS + 60))
    quorated --config cluster/db1/quorated.ini --ballast-bytes 0 "$@" 2>cluster/db1/log &
    trial_node=$!
    # shellcheck source=/dev/null
    until (. cluster/admin/env && quorate sql --transaction "CREATE TABLE probe AS SELECT unix_ms(1)" "DROP TABLE probe") >cluster/asked 2>&1; do
        ((SECONDS < end)) || { cat cluster/asked cluster/db1/log && return 1; }
        sleep 0.1
    done
}

# trial_stop: fails unless the node ends with status 0.
trial_stop() {
    [ -n "${trial_node-}" ] || return 0
    kill "$trial_node" && wait "$trial_node"
}
