# shellcheck shell=bash
# For sessions, behind stores.sh and releases.sh: the steps of an upgrade from the release in $OLD, from 3b0024c on.

# old_nodes: how many nodes run that release.
old_nodes() { eventually 'quorate status' | awk -v version=" $(old --version | cut -d' ' -f2) " 'index($0, version) { n++ } END { print n + 0 }'; }

# upgrade N..., downgrade N...: restarts these nodes with today's programs, or with those of the release.
upgrade() {
    local node
    for node; do quorate local restart "$node" --dir c >restarted || return; done
}
downgrade() { PATH=$OLD:$PATH upgrade "$@"; }

# ---- three nodes, while clients write

# start_old_cluster FILL: three nodes of the release get the content of fill and FILL, and a backup. Then clients use stores, files and transactions.
start_old_cluster() {
    PATH=$OLD:$PATH cluster 3 || return
    QUORATE_ENDPOINT=$(url 1),$(url 2),$(url 3)
    export QUORATE_ENDPOINT
    fill && "$1" && old backup create -q --to backups || return
    write_rounds &
    write_tickets 1 &
    write_orders &
    write_ledger old 1 &
    write_ledger quorate 2 &
}

# all_write: waits until each kind of client has committed again.
all_write() {
    local list
    for list in tickets orders ledger; do touch $list && eventually "[ \$(wc -l <$list) -gt $(wc -l <$list) ]" || return; done
}

# check_clients: stops the clients. The database must have each acknowledged write once.
check_clients() {
    touch stop && wait && has_rounds_once && value "SELECT id, round FROM tickets" | has_once tickets &&
        with_file quorate "SELECT round FROM orders" | has_once orders && value "SELECT id FROM ledger" | has_once ledger
}

# ---- one node that goes back

# start_held_back VERSION FILL: a node of the release, which archives its log, gets the content of fill and FILL. max-rules keeps this command version.
start_held_back() {
    PATH=$OLD:$PATH cluster 1 -- --max-rules "$1" --backup-dir "$HOME/archived" --backup-every 1h --backup-log-every 100ms &&
        eventually 'grep backup_made c/node1.log' && fill && "$2"
}

# back_up_and_kill: today's programs add a backup with differences to one of the release, and archive a last write. ./before gets the content.
back_up_and_kill() {
    old backup create -q --to backups && quorate sql "INSERT INTO word VALUES ('the last write', 0)" && quorate backup create -q --to backups &&
        [ "$(differences backups)" -gt 0 ] && list_tables && content >before &&
        eventually "quorate backup log archived --find 'the last write' | grep INSERT" && quorate local kill 1 --dir c
} >back_up_and_kill.log

# old_restores FROM: the release restores the content from these backups.
old_restores() { old restore --from "$1" --dir "of-$1" --id 1 --members "$(members 1)" && PATH=$OLD:$PATH start "of-$1" && same_after_restore && stop; }
