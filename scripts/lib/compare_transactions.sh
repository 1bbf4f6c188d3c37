# Open transactions for scripts/compare, from tests/bench/transactions_bench.c. Sourced.
# shellcheck disable=SC2154 # the variables are those of scripts/compare

# The pause is 1 ms between two statements. In the mixed work, 16 clients make transactions, and 16 others single INSERTs.
transactions_work=()
for clients in 1 16 64; do
    for kind in tpcb update reading compute; do transactions_work+=("$kind $clients" "${kind}_paused $clients"); done
done
transactions_work+=("single 16" "tpcb_mixed 16" "single_mixed 16")

transactions_address() {
    local url
    case $1 in
    postgresql) echo "host=127.0.0.1 port=$postgresql_port user=bench password=$password dbname=postgres" ;;
    dqlite) dqlite_shell .leader ;;
    quorate)
        for url in $(sed -n 's/^export QUORATE_ENDPOINT=//p' "$dir/quorate.started" | tr , ' '); do
            [ "$(curl -s "$url/status?key=quorate.state")" != '"leader"' ] || echo "${url#http://}"
        done
        ;;
    esac
}

transactions_cpu_us() {
    local pids=("${postgresql_pids[@]}" "${dqlite_pids[@]}")
    [ "$1" != quorate ] || mapfile -t pids < <(cat "$dir"/quorate/node*.pid)
    tree_cpu_us "${pids[@]}"
}

transactions_prepare() {
    "$programs/transactions_bench" "$1" "$(transactions_address "$1")"
    [ "$1" != postgresql ] || postgresql_sql "VACUUM ANALYZE"
}

# transactions_measure SYSTEM KIND CLIENTS: the errors are the conflicts. The CPU time of the servers includes the warm-up of 0.3 s.
transactions_measure() {
    local pause=0 beside=() address cpu figures
    [[ $2 != *_paused ]] || pause=1000
    [ "$2" != tpcb_mixed ] || beside=(single)
    [ "$2" != single_mixed ] || beside=(tpcb)
    address=$(transactions_address "$1") cpu=$(transactions_cpu_us "$1")
    figures=$("$programs/transactions_bench" "$1" "$address" "${2%_*}" "$3" $pause "$seconds" "${beside[@]}")
    awk -v cpu=$(($(transactions_cpu_us "$1") - cpu)) -v seconds="$seconds" \
        '{ printf "%s %s %s %.1f %s %s\n", $1, $2, $3, cpu / (($1 + $7) * (seconds + 0.3) + 1), $5, $6 }' <<<"$figures"
}
