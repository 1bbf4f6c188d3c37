# shellcheck shell=bash
# Functions for sessions that run the pages of docs/run on the test bed. The operator's machine is the host admin.

# on HOST TEXT: runs shell commands there, until one fails. The operator has sourced cluster/admin/env, if it exists.
on() { host run "$1" "set -e -o pipefail; [ ! -e cluster/admin/env ] || . cluster/admin/env"$'\n'"$2"; }
admin() { on admin "$1"; }

# block PAGE TEXT: the first code block of this page that has TEXT. page PAGE TEXT: the operator runs it.
block() { printed_block "$@"; }
page() { local text && text=$(block "$@") && admin "$text" | tee "$HOME/.printed"; }
# printed: the operator runs the commands for the servers that quorate setup has printed in the last block.
printed() { admin "$(grep -E '^  (scp|ssh) ' "$HOME/.printed")"; }

# ---- a cluster

# install_packages HOST...: step 1 of install.md. apt asks before it installs dependencies.
install_packages() { for name; do on "$name" "$(block install 'apt install')" <<<y >>apt.log 2>&1 || { cat apt.log && return 1; }; done; }

# install_cluster: install.md, an account with a token for the client, and its table. The files reach the disks, as they do within a minute.
install_cluster() {
    install_packages admin db1 db2 db3 && page install 'quorate setup cluster db1' >/dev/null && eventually "page install 'quorate status'" &&
        admin "$(block security '--account cron' | sed 's/cron/client/; s/status,backup/query,execute/')" >/dev/null &&
        admin 'quorate sql "CREATE TABLE orders (id INTEGER PRIMARY KEY, number INTEGER)"' &&
        admin 'cat cluster/ca.pem' >ca.pem && admin 'cat cluster/admin/client.token' >token &&
        for name in db1 db2 db3; do on $name 'systemctl reload quorated; sync --file-system /etc' || return; done &&
        eventually 'statuses token | grep -x "200 200 200"' >&2
}

# statuses FILE: what each node responds to a client with the token in FILE.
statuses() {
    for n in 1 2 3; do
        host network admin curl -s -m 20 -o /dev/null -w '%{http_code}\n' --noproxy '*' --cacert ca.pem --oauth2-bearer "$(<"$1")" "https://10.0.0.$n:4001/db/query?q=SELECT+1" || return
    done | xargs
}

# share_backups: "Let the nodes make backups" of backup.md. Waits for the first backup.
share_backups() {
    on store "chown $(on db1 'id -u quorate') /srv/backups" && page backup ReadWritePaths &&
        eventually "admin 'quorate backup list /backups/orders' | grep -E '^[0-9]+-[0-9]+ '" >/dev/null
}

leader() { eventually "admin 'quorate status --json | jq -er \".leader as \\\$id | .nodes[] | select(.id == \\\$id) | .peers\"' 2>/dev/null" | sed 's/10.0.0./db/; s/:.*//'; }

# members_are TEXT: waits until the ids and roles are these, such as "1 voter 2 standby".
members_are() { eventually "admin 'quorate member list --timeout 2s' | awk '\$1 + 0 { print \$1, \$2 }' | xargs | tee /dev/stderr | grep -qx '$1'" >&2; }

# healthy [CHECK]: waits until the doctor finds nothing, but for that check. The hosts share one disk with all else on this machine, so it may be slow.
healthy() { eventually "admin 'quorate doctor --ignore disk-sync${1:+ --ignore $1}'" >&2; }

# ---- the client, whose list of acknowledged writes is the oracle

# start_client [URL]: on the operator's machine. By default it knows all nodes.
start_client() {
    [ $# -gt 0 ] || set -- https://10.0.0.{1,2,3}:4001
    touch sent acknowledged failures
    host network admin "$SOURCE/tests/hosts/writer" token ca.pem "$@" &
    client=$!
    more_writes
}
stop_client() { kill "$client" && ! wait "$client"; } 2>/dev/null

last_write() { tail -n 1 acknowledged; }

# more_writes: waits until 20 more writes are acknowledged.
more_writes() { local count && count=$(wc -l <acknowledged) && eventually "tail -n 3 failures; ((\$(wc -l <acknowledged) >= $count + 20))" >waited || { cat waited && false; }; }

# archived FROM [OPTION...]: waits until the archive in FROM has the write that was acknowledged last, and prints its number.
archived() {
    local number
    number=$(last_write) && eventually "admin \"quorate backup log $* --find 'VALUES ($number)'\" | grep INSERT" >&2 && echo "$number"
}

# may_lose_after NUMBER: the pages allow the loss of the writes after that one, so far.
may_lose_after() { awk -v last="$1" '$1 <= last' acknowledged >kept && mv kept acknowledged; }

# has_all_writes COMMAND: the operator's COMMAND prints numbers. It must have each write that was acknowledged before, none twice, and none that was not sent.
has_all_writes() {
    sort acknowledged >expected && [ -s expected ] && admin "$1" | sort >found && sort sent >allowed &&
        ! { comm -23 expected found | sed 's/^/lost: /' && comm -13 allowed found | sed 's/^/doubled, or never sent: /'; } | grep -m 10 ''
}

# nodes_have_all_writes: the same for the cluster, whose nodes must have equal contents.
nodes_have_all_writes() { eventually "admin 'quorate verify'" >&2 && has_all_writes 'quorate sql --list --no-header "SELECT number FROM orders"'; }
