# shellcheck shell=bash
# For sessions, behind machines.sh, stores.sh and releases.sh: three machines on which `apt install` replaces the release in $OLD by today's programs.

url() { echo "${QUORATE_ENDPOINT%%:*}://127.0.0.$1:$PORT"; }

# The stand-ins for the packages. A machine with the file "upgraded" has today's programs.
apt() { ls "${@:3}" && touch "$MACHINE/upgraded"; }
quorated() { if [ -e "$MACHINE/upgraded" ]; then exec "$PROGRAMS/quorated" "$@"; else exec "$OLD/quorated" "$@"; fi; }
export -f apt quorated
export OLD
touch quorate-server_new.deb quorate-client_new.deb server.deb client.deb

# install_with_setup: installs the release as install.md says, with HTTPS and accounts.
install_with_setup() {
    PATH=$OLD:$PATH install_cluster 1 2 3 &&
        printf 'cacert = "%s"\nuser = "admin:%s"\n' "$HOME/cluster/ca.pem" "$(<cluster/admin/password)" >.curlrc
}

# install_without_setup: for 0.1.0, which has neither.
install_without_setup() {
    local n members
    members=$(for n in 1 2 3; do echo "$n=127.0.0.$n:$((PORT + 1))"; done | paste -sd,)
    for n in 1 2 3; do
        (umask 077 && echo "$SECRET" >"$(machine db$n)/etc/secret") &&
            printf '%s\n' 'dir = /var/lib/quorate' "id = $n" "members = $members" "listen = 0.0.0.0:$((PORT + 1))" "http = 127.0.0.$n:$PORT" \
                'secret-file = /etc/quorate/secret' >"db$n/etc/quorated.ini" && ssh db$n systemctl start quorated || return
    done
    QUORATE_ENDPOINT=$(url 1),$(url 2),$(url 3)
    ready 1 2 3
}

# ---- a client

# start_writer: writes numbered rows and keys through the nodes in turn. ./acknowledged gets each number for which both were acknowledged.
start_writer() {
    eventually "old sql 'CREATE TABLE IF NOT EXISTS numbers (n INTEGER)'" && : >acknowledged || return
    local n=0
    until [ -e stop ]; do
        n=$((n + 1))
        if curl -sf -m 20 "$(url $((n % 3 + 1)))/db/execute" -d "[\"INSERT INTO numbers VALUES ($n)\"]" | grep -q '"rows_affected": *1' &&
            curl -sf -m 20 "$(url $((n % 3 + 1)))/v1/kv/numbers/$n" -X PUT -d $n; then
            echo $n >>acknowledged
        fi
        sleep 0.1
    done >writer.log &
    writer_pid=$!
    more_rounds
}

# check_writer [old]: stops it after some more writes. Each node must have all that were acknowledged, and `quorate verify` of today, or of the release, pass.
check_writer() {
    local n sql
    more_rounds && touch stop && wait "$writer_pid" || return
    for n in 1 2 3; do
        answers $n 200 '/readyz?sync&timeout=10s' || return
        for sql in "SELECT n FROM numbers" "SELECT value + 0 FROM quorate_kv WHERE ns = 'numbers'"; do
            rows_at $n "$sql" | grep -oP '\d+' | has_once acknowledged || return
        done
    done
    eventually "${1:-quorate} verify" && ! grep -E 'digests_differ|diverged|fenced' db?/node.log
}

# ---- nodes

all_are_upgraded() {
    local n
    for n in 1 2 3; do eventually "state $n rules | grep -x $NEW_VERSION" >&2 || return; done
}

# upgrade_alone N: restarts only this node with today's programs, and prints its refusal of the others. It must not be ready, and they must serve the writer.
upgrade_alone() {
    ssh "db$1" 'apt install -y ./server.deb ./client.deb && systemctl restart quorated' >&2 && eventually "grep 'stop all' db$1/node.log" && more_rounds &&
        answers "$1" 503 /readyz >&2
}

go_back() { rm "db$1/upgraded" && ssh "db$1" systemctl restart quorated && ready "$1"; }
