# etcd for scripts/compare: three members, and tests/bench/etcd_bench as their client. Sourced.
# shellcheck disable=SC2154 # the variables are those of scripts/compare

etcd_start() {
    local ports node members=''
    mapfile -t ports < <(free_ports 6)
    for node in 1 2 3; do
        members+=${members:+,}node$node=http://127.0.0.1:${ports[node + 2]}
    done
    etcd_endpoints=http://127.0.0.1:${ports[0]},http://127.0.0.1:${ports[1]},http://127.0.0.1:${ports[2]}
    mkdir -m 700 "$dir/etcd"
    for node in 1 2 3; do
        setpriv --pdeathsig=KILL "$dir/debian/usr/bin/etcd" --name node$node --data-dir "$dir/etcd/node$node" \
            --listen-client-urls "http://127.0.0.1:${ports[node - 1]}" --advertise-client-urls "http://127.0.0.1:${ports[node - 1]}" \
            --listen-peer-urls "http://127.0.0.1:${ports[node + 2]}" --initial-advertise-peer-urls "http://127.0.0.1:${ports[node + 2]}" \
            --initial-cluster "$members" --initial-cluster-token "quorate-compare-$$" --log-level error >>"$dir/etcd.log" 2>&1 &
        etcd_pids+=($!)
    done
    wait_until 60 etcd_leader >/dev/null
    etcd_endpoint=$(etcd_leader)
}
# etcd_leader: prints its endpoint.
etcd_leader() {
    "$dir/debian/usr/bin/etcdctl" --endpoints "$etcd_endpoints" endpoint status 2>/dev/null | sed -n 's/^\([^,]*\),.*, true, .*/\1/p' | grep .
}
etcd_stop() {
    [ ${#etcd_pids[@]} -eq 0 ] || end_servers KILL "${etcd_pids[@]}"
    etcd_pids=()
}
etcd_bench() { "$programs/etcd_bench" --endpoint "$etcd_endpoint" --keys "$keys" --value-size "$value_size" "$@"; }
etcd_fill() { etcd_bench --mix get --clients 256 --warmup 1ms --seconds 100ms >/dev/null; }
# etcd_measure put|get[_unshared] CLIENTS
etcd_measure() {
    local connections=$((($2 + 31) / 32))
    [[ $1 != *_unshared ]] || connections=$2
    etcd_bench --pids "$(IFS=,; echo "${etcd_pids[*]}")" --mix "${1%_unshared}" --clients "$2" \
        --connections $connections --filled --warmup "${warmup_ms}ms" --seconds "${seconds}s" | bench_figures
}
