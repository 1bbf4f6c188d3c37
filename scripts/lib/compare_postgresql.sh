# PostgreSQL for scripts/compare: a primary and two standbys, and pgbench as their client. Sourced after conda.sh.
# shellcheck disable=SC2154 # the variables are those of scripts/compare

# PostgreSQL refuses to run as root, and the user that runs it instead cannot read root's home directory.
postgresql_place=${XDG_CACHE_HOME:-$HOME/.cache}/quorate/postgresql
[ "$(id -u)" -ne 0 ] || postgresql_place=/var/cache/quorate-postgresql
postgresql_bin=$postgresql_place/bin
postgresql_install() { (umask 022 && conda_install "$postgresql_place" postgresql=18); }

# postgresql_prepare: sets the command that runs a program of PostgreSQL. It ends with this shell, and becomes the program, so
# that $! is that.
postgresql_prepare() {
    local other_user=()
    [ "$(id -u)" -ne 0 ] || other_user=(--reuid=nobody --regid=nogroup --clear-groups)
    password=$(</proc/sys/kernel/random/uuid)
    as_postgresql=(setpriv "${other_user[@]}" --pdeathsig=KILL env PGPASSWORD="$password")
}

postgresql_start() {
    local data=$dir/postgresql ports node
    mapfile -t ports < <(free_ports 3)
    postgresql_port=${ports[0]}
    postgresql_prepare
    mkdir -m 700 "$data"
    echo "$password" >"$data/password"
    [ "$(id -u)" -ne 0 ] || chown -R nobody:nogroup "$data"
    # The standbys begin as copies of a primary that has never run.
    "${as_postgresql[@]}" "$postgresql_bin/initdb" -D "$data/node1" --username=bench --auth=scram-sha-256 --pwfile="$data/password" \
        --locale=C --encoding=UTF8 --no-sync >"$data.log"
    cat >>"$data/node1/postgresql.conf" <<END
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
max_connections = 300
synchronous_commit = on
synchronous_standby_names = 'ANY $standbys (node2, node3)'
primary_conninfo = 'host=127.0.0.1 port=$postgresql_port user=bench password=$password'
END
    for node in 2 3; do
        cp -a "$data/node1" "$data/node$node"
        touch "$data/node$node/standby.signal"
    done
    for node in 1 2 3; do
        "${as_postgresql[@]}" "$postgresql_bin/postgres" -D "$data/node$node" -p "${ports[node - 1]}" \
            -c cluster_name="node$node" >>"$data.log" 2>&1 &
        postgresql_pids+=($!)
        # A standby that finds no primary waits for seconds.
        [ $node -ne 1 ] || wait_until 60 postgresql_sql "SELECT 1" >/dev/null 2>&1
    done
    wait_until 60 postgresql_ready
}
postgresql_fill() {
    local data=$dir/postgresql
    postgresql_sql "CREATE TABLE kv (key text PRIMARY KEY, value text);
        INSERT INTO kv SELECT 'benchkey' || 10000000 + n, repeat('v', $value_size) FROM generate_series(0, $keys - 1) n;
        CREATE TABLE queue (id bigserial PRIMARY KEY, due timestamptz NOT NULL DEFAULT now(), attempts int NOT NULL DEFAULT 0, body text);
        CREATE INDEX queue_due ON queue (due, id)" >/dev/null
    # shellcheck disable=SC2016 # the colons are pgbench's
    printf '%s\n' '\set k random(10000000, 9999999 + :keys)' \
        "INSERT INTO kv VALUES ('benchkey' || :k::text, :value::text) ON CONFLICT (key) DO UPDATE SET value = excluded.value" \
        >"$data.put"
    printf '%s\n' '\set k random(10000000, 9999999 + :keys)' "SELECT value FROM kv WHERE key = 'benchkey' || :k::text" >"$data.get"
    # Three transactions. A row that another client takes is skipped, so there may be none.
    printf '%s\n' 'INSERT INTO queue (body) VALUES (:value::text);' \
        "WITH taken AS (UPDATE queue SET due = now() + interval '30 s', attempts = attempts + 1 WHERE id = (" \
        'SELECT id FROM queue WHERE due <= now() ORDER BY due, id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id, body)' \
        'SELECT coalesce(max(id), 0) AS taken FROM taken \gset' \
        'DELETE FROM queue WHERE id = :taken;' >"$data.queue"
}
postgresql_sql() {
    "${as_postgresql[@]}" "$postgresql_bin/psql" -qAtX -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$postgresql_port" -U bench -d postgres -c "$1"
}
postgresql_ready() {
    [ "$(postgresql_sql "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'" 2>/dev/null)" = 2 ]
}
postgresql_stop() {
    # All data is thrown away: an immediate end will do.
    [ ${#postgresql_pids[@]} -eq 0 ] || end_servers QUIT "${postgresql_pids[@]}"
    postgresql_pids=()
}

postgresql_logged() { [ "$(stat -c %s "$log.$client" 2>/dev/null || echo 0)" -gt "$1" ]; }

# postgresql_measure put|get|queue[_unshared] CLIENTS: each has a connection, as the protocol wants it. pgbench runs for longer than what is measured. Its log has the time and latency of each
# transaction, of which those count that ended between two readings of the CPU time.
postgresql_measure() {
    local log=$dir/postgresql/transactions client from to cpu own_cpu value size
    value=$(printf "%${value_size}s" '' | tr ' ' v)
    rm -f "$log".*
    "${as_postgresql[@]}" "$postgresql_bin/pgbench" -n -M prepared -h 127.0.0.1 -p "$postgresql_port" -U bench -c "$2" \
        -T 100000 -f "$dir/postgresql.${1%_unshared}" -D keys="$keys" -D value="$value" --log --log-prefix="$log" postgres \
        >"$dir/pgbench.log" 2>&1 &
    client=$!
    wait_until 60 postgresql_logged 0
    sleep "${warmup_ms}e-3"
    cpu=$(tree_cpu_us "${postgresql_pids[@]}") own_cpu=$(tree_cpu_us $client) from=$EPOCHREALTIME
    sleep "$seconds"
    to=$EPOCHREALTIME cpu=$(($(tree_cpu_us "${postgresql_pids[@]}") - cpu)) own_cpu=$(($(tree_cpu_us $client) - own_cpu))
    # pgbench writes its log in blocks: the next one has what ended before now.
    size=$(stat -c %s "$log.$client")
    wait_until 60 postgresql_logged "$size"
    kill -0 $client || { cat "$dir/pgbench.log" >&2; return 1; }
    kill $client
    wait $client || true
    awk -v from="$from" -v to="$to" '{ end = $5 + $6 / 1000000 } end >= from && end < to { print $3 }' "$log".* | sort -n |
        awk -v seconds="$(awk -v from="$from" -v to="$to" 'BEGIN { print to - from }')" -v cpu="$cpu" -v own="$own_cpu" '
            { took[NR] = $1 }
            END {
                if (NR == 0) exit 1
                printf "%.0f %.3f %.3f %.1f %.1f 0\n", NR / seconds, took[int(NR * 0.5) + 1] / 1000, took[int(NR * 0.99) + 1] / 1000,
                    cpu / NR, own / NR
            }'
}
