# dqlite for scripts/compare: three voters, which the demo program of its makers runs. Sourced.
# shellcheck disable=SC2154 # the variables are those of scripts/compare

dqlite_start() {
    local ports node join=()
    mapfile -t ports < <(free_ports 6)
    dqlite_address=127.0.0.1:${ports[0]}
    as_dqlite=(setpriv --pdeathsig=KILL env LD_LIBRARY_PATH="$(echo "$dir"/debian/usr/lib/*-linux-gnu)")
    for node in 1 2 3; do
        "${as_dqlite[@]}" "$dir/debian/usr/bin/dqlite-demo" --dir "$dir/dqlite" --db "127.0.0.1:${ports[node - 1]}" \
            --api "127.0.0.1:${ports[node + 2]}" "${join[@]}" >>"$dir/dqlite.log" 2>&1 &
        dqlite_pids+=($!)
        join=(--join "$dqlite_address")
        wait_until 60 dqlite_lists $node '|'
    done
    wait_until 60 dqlite_lists 3 voter
}
dqlite_shell() { "${as_dqlite[@]}" "$dir/debian/usr/bin/dqlite" --servers "$dqlite_address" demo "$1" 2>/dev/null; }
# dqlite_lists COUNT WORD: so many members have the word in their line.
dqlite_lists() { [ "$(dqlite_shell .cluster | grep -cF "$2")" = "$1" ]; }
dqlite_stop() {
    [ ${#dqlite_pids[@]} -eq 0 ] || end_servers KILL "${dqlite_pids[@]}"
    dqlite_pids=()
}
