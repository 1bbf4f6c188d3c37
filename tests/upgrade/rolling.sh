# shellcheck shell=bash
# For sessions, behind stores.sh and releases.sh: nodes of nodes.sh change between the release in $OLD and today's programs, while clients write.

programs_of=()

# ---- nodes

# old_nodes COUNT [FLAG...]: starts a cluster of the release.
old_nodes() {
    local n
    plan_nodes "$@"
    programs_of[1]=$OLD
    for n in $(seq 2 "$1"); do programs_of[n]=$OLD QUORATE_ENDPOINT+=,http://127.0.0.1:$((PORT + n - 1)); done
    start_installed
}

# start_installed: starts each node that is down with its programs, and waits until all have caught up.
start_installed() {
    local n
    for n in "${!programs_of[@]}"; do [ -n "${node_pids[n]}" ] || PATH=${programs_of[n]}:$PATH start_node "$n" || return; done
    for n in "${!programs_of[@]}"; do eventually "curl -sf -m 20 '$(url "$n")/readyz?sync&timeout=10s'" >&2 || return; done
}

# upgrade N [FLAG...], downgrade N: restarts node N with today's programs, or with those of the release. The node keeps the flags. If clients run, they
# must be served while it is down.
upgrade() { replace_programs "$PROGRAMS" "$@"; }
downgrade() { replace_programs "$OLD" "$@"; }
replace_programs() {
    [ -z "${node_pids[$2]}" ] || stop_nodes "$2" || return
    [ -z "$retrying_pid" ] || more_responses 4 || return
    programs_of[$2]=$1 node_flags[$2]+=" ${*:3}"
    start_installed
}

# kill_all [N PROGRAMS]: kills all nodes, and starts them again; node N with these programs.
kill_all() {
    kill_nodes "${!node_pids[@]}" || return
    [ $# = 0 ] || programs_of[$1]=$2
    start_installed
}

lead() { eventually "at $1 member transfer $1; [ \"\$(state $1 '{state,ready}')\" = 'leader true' ]" >&2; }

# uses_version VERSION: waits until all nodes apply their entries with this command version.
uses_version() {
    local n
    for n in "${!node_pids[@]}"; do eventually "state $n rules | grep -x $1" >&2 || return; done
}

never_differed() { eventually 'quorate verify' && ! grep -E 'digests_differ|diverged|fenced' node?.log; }

# ---- statements

# statements NAME...: sends each line of NAME.sql as a request, and NAME_transactions.sql through a connection. They may fail. A write precedes each
# line, so that it enters the log, and an idempotency key makes its response a part of the digest.
statements() {
    local name lines
    for name; do
        mapfile -t lines < <(sed 's/[\\"]/\\&/g' "$SOURCE/tests/upgrade/$name.sql") || return
        execute_each 1 "$name-$EPOCHREALTIME" "${lines[@]}" >answer || return
        [ ! -e "$SOURCE/tests/upgrade/${name}_transactions.sql" ] || quorate sql --interactive <"$SOURCE/tests/upgrade/${name}_transactions.sql" || true
    done
}

# ---- clients

# start_retrying_client: after fill. It turns the audit on, which makes each failure a part of the digest.
start_retrying_client() {
    old audit --keep 1d && old sql "CREATE TABLE receipts (request INTEGER)" && : >responses || return
    "$SOURCE/tests/upgrade/retrying_client" run "$(url 1)" "$(url 2)" "$(url 3)" 2>complaints &
    retrying_pid=$!
}

# more_responses [COUNT]: waits until that client has so many more. The default covers each of its failures.
more_responses() { eventually "[ \$(wc -l <responses) -ge $(($(wc -l <responses) + ${1:-20})) ] || [ -s complaints ]" && ! grep '' complaints; }

# start_clients: after fill_fifth. Besides that client, others use the stores, a file, and each mode of transactions, with the programs of both releases.
start_clients() {
    start_retrying_client || return
    write_rounds &
    other_pids=($!)
    write_tickets 1 &
    other_pids+=($!)
    write_orders &
    other_pids+=($!)
    write_ledger old 1 &
    other_pids+=($!)
    write_ledger quorate 2 &
    other_pids+=($!)
    LEDGER_MODE=exclusive write_ledger quorate 3 &
    other_pids+=($!)
}

# all_write: waits until each kind of client has committed again.
all_write() {
    local list
    for list in acknowledged tickets orders ledger; do touch $list && eventually "[ \$(wc -l <$list) -gt $(wc -l <$list) ]" || return; done
    more_responses
}

# check_retrying_client, check_clients: stop the clients. The nodes must agree, and have each acknowledged write once.
check_retrying_client() {
    touch stop
    wait "$retrying_pid" "${other_pids[@]}"
    retrying_pid=
    ! grep '' complaints && settled && "$SOURCE/tests/upgrade/retrying_client" check "$(url 1)" && never_differed
}
check_clients() {
    check_retrying_client && has_rounds_once && value "SELECT id, round FROM tickets" | has_once tickets &&
        with_file quorate "SELECT round FROM orders" | has_once orders && value "SELECT id FROM ledger" | has_once ledger
}

# ---- backups

# old_restores FROM: the release restores the content in ./before from these backups.
old_restores() {
    old restore --from "$1" --dir "of-$1" --id 1 --members "$(members 1)" && PATH=$OLD:$PATH start_node 1 --dir "of-$1" && ready 1 && same_after_restore &&
        stop_nodes
}
