# shellcheck shell=bash
# For sessions: rows that show which SQLite has written them, and nodes of nodes.sh that change their release. The system's program sqlite3 is the judge.

COMPUTED="json_array(0.1 + 0.2) || ' ' || quote(0.1 + 0.2) || ' ' || round(2.675, 2) || ' ' || (SELECT quote(sum(column1)) FROM (VALUES (0.1), (0.2), (0.3)))"
declare -A computed_by=([pinned]='[0.30000000000000004] 0.30000000000000004 2.67 0.6')

# two_sqlites: skips the session unless the system's SQLite gives other rows than the pinned one.
two_sqlites() {
    needs sqlite3 && computed_by[system]=$(sqlite3 :memory: "SELECT $COMPUTED") || return
    if [[ ${computed_by[system]} == "${computed_by[pinned]}"* ]]; then
        echo "needs an older SQLite in the system"
        return 77
    fi
}

# old_release: as release, for the commit in $SESSION_RELEASE or else 4be7cd9, the last one with the system's SQLite.
old_release() { release "${SESSION_RELEASE:=4be7cd9}"; }

# old COMMAND...: runs it with the programs of that release.
old() { PATH=$OLD:$PATH "$@"; }

# old_has OPTION: skips the session if the nodes of that release lack the option.
old_has() { [[ $("$OLD/quorated" --help) == *"$1 "* ]] || { echo "release $SESSION_RELEASE has no $1"; return 77; }; }

# ---- nodes

# restart N [FLAG...]: stops node N if it runs, starts it, and waits until it has caught up.
restart() { { [ -z "${node_pids[$1]}" ] || stop_nodes "$1"; } && start_node "$@" && eventually "curl -sf -m 20 '$(url "$1")/readyz?sync&timeout=10s'" >&2; }

lead() { eventually "at $1 member transfer $1; [ \"\$(state $1 '{state,ready}')\" = 'leader true' ]" >&2; }

# computes system|pinned N...: waits until reads on these nodes give the values of that SQLite.
computes() {
    local n
    for n in "${@:2}"; do eventually "rows_at $n \"SELECT \$COMPUTED\" | grep -F ${computed_by[$1]@Q}" >&2 || return; done
}

# agree: no node has ever had other rows than another one, and none reports another SQLite now.
agree() {
    local n
    for n in "${!node_pids[@]}"; do eventually "answers $n 200 /metrics >metrics && ! grep -x 'quorate_sqlite_differs 1' metrics" >&2 || return; done
    ! grep -E 'digests_differ|diverged|fenced' node?.log
}

# shellcheck disable=SC2034 # the sessions use it
SHORT_LOG='--compact-bytes 256K --log-keep-bytes 256K --segment-bytes 256K --request-max 64K'

# drop_log: the nodes that run, with the flags in $SHORT_LOG, drop the entries that they have now. Other nodes then need a snapshot.
drop_log() {
    local n last
    last=$(state "$(leading)" log.last) && head -c 60000 /dev/urandom >filler || return
    for n in "${!node_pids[@]}"; do
        eventually "answers $n 200 /v1/kv/filler/key -X PUT --data-binary @filler && ((\$(state $n log.first) > $last + 1))" >&2 || return
    done
}

# ---- writes

# execute SQL...: one transaction that can be repeated. Asks nodes 1 to 3 in turn while the answer is 503, none, or an unknown outcome. Any other error fails.
execute() {
    local end=$((SECONDS + 60)) statements got
    printf -v statements '"%s",' "$@"
    until ((turn = turn % 3 + 1)) && got=$(curl -s -m 20 -w '%{http_code}' "$(url "$turn")/db/execute?transaction&timeout=5s" -d "[${statements%,}]")
        [[ $got != *503 && $got != *000 && $got != *'"outcome":"unknown"'* ]] || ((SECONDS >= end)); do
        sleep 0.05
    done
    [[ $got == *200 && $got != *'"error"'* ]] || { echo "$*: $got" >&2 && return 1; }
}

# create_reals: the table, with an index on an expression, one on a generated column, and a partial one.
create_reals() {
    expect system && execute "CREATE TABLE IF NOT EXISTS reals (tag TEXT UNIQUE, computed TEXT, x REAL DEFAULT (0.1 + 0.2), shown AS (quote(x)))" \
        "CREATE INDEX IF NOT EXISTS by_expression ON reals (quote(x))" "CREATE INDEX IF NOT EXISTS by_column ON reals (shown)" \
        "CREATE INDEX IF NOT EXISTS by_condition ON reals (x) WHERE quote(x) = '0.30000000000000004'"
}

# expect system|pinned|either: the SQLite that must run the writes from now on.
expect() { echo "$1" >expected.new && mv expected.new expected; }

# write TAG...: inserts a row for each. ./acknowledged gets "TAG|SQLITE".
write() {
    local tag before after
    for tag; do
        read -r before <expected && execute "INSERT OR IGNORE INTO reals (tag, computed) VALUES ('$tag', $COMPUTED)" && read -r after <expected || return
        [ "$before" = "$after" ] || after=either
        echo "$tag|$after" >>acknowledged
    done
}

# start_writers: two clients write until stop_writers, which fails if a write has failed. more_writes: waits for a few more.
start_writers() {
    local name
    touch acknowledged && writer_pids=()
    for name in a b; do
        (until [ -e stop ]; do write "$name$((++count))" && sleep 0.1 || exit; done) 2>>complaints &
        writer_pids+=($!)
    done
    more_writes
}
more_writes() { eventually "[ \$(wc -l <acknowledged) -ge $(($(wc -l <acknowledged) + 6)) ] || [ -s complaints ]" && ! grep '' complaints; }
stop_writers() { touch stop && wait "${writer_pids[@]}" && ! grep '' complaints; }

# ---- files

# has_rows FILE [LIST]: the database has exactly the rows of the list, or of ./acknowledged, each from its SQLite. The SQLite changes only once.
has_rows() {
    sqlite3 -bail "$1" "CREATE TEMP TABLE list (tag, sqlite)" ".import ${2:-acknowledged} list" \
        "CREATE TEMP VIEW found AS SELECT rowid AS id, tag,
            CASE computed WHEN '${computed_by[system]}' THEN 'system' WHEN '${computed_by[pinned]}' THEN 'pinned' ELSE computed END AS sqlite FROM reals" \
        "SELECT 'row ' || tag || ': expected ' || ifnull(list.sqlite, 'none') || ', found ' || ifnull(found.sqlite, 'none') FROM list FULL JOIN found USING (tag)
            WHERE NOT ifnull(found.sqlite IN ('system', 'pinned') AND list.sqlite IN (found.sqlite, 'either'), 0)" \
        "SELECT 'row ' || tag || ' is from the system, after the change' FROM found
            WHERE sqlite = 'system' AND id > (SELECT min(id) FROM found WHERE sqlite = 'pinned')" >wrong && ! sed "s|^|$1: |" wrong | grep ''
}

# has_indexes FILE system|pinned: the indexes of the database have each row as that SQLite computes it.
has_indexes() {
    local key rows counts
    read -r _ key _ <<<"${computed_by[$2]}"
    rows=$(sqlite3 "$1" "SELECT count(*) FROM reals NOT INDEXED") &&
        counts=$(sqlite3 "$1" "SELECT count(*) FROM reals INDEXED BY by_expression WHERE quote(x) = '$key'" \
            "SELECT count(*) FROM reals INDEXED BY by_column WHERE shown = '$key'" "SELECT sum(ncell) FROM dbstat WHERE name = 'by_condition'" | xargs) || return
    [ "$counts" = "$rows $rows $([ "$2" = pinned ] && echo "$rows" || echo 0)" ] || { echo "$1 has $rows rows, and its indexes have $counts" && return 1; }
}

# copy_of N: copies the database of node N, which does not run, and prints the name of the copy.
copy_of() { rm -rf "copy$1" && mkdir "copy$1" && cp "node$1"/db.sqlite* "copy$1" && echo "copy$1/db.sqlite"; }

# stop_and_check system|pinned: stops the nodes. Each must have the acknowledged rows, and indexes of that SQLite.
stop_and_check() {
    local n copy running=("${!node_pids[@]}")
    settled && stop_nodes || return
    for n in "${running[@]}"; do copy=$(copy_of "$n") && has_rows "$copy" && has_indexes "$copy" "$1" || return; done
}

# ---- backups

# archived: waits until ./backups has all that node 1 has applied.
archived() { eventually "((\$(state 1 backup.log.last_index) >= \$(state 1 applied)))"; }

# moment NAME: notes the newest entry of node 1, and the rows up to it. restores NAME [OPTION...]: ./backups gives these rows for that moment.
moment() { settled && state 1 applied >"$1.index" && cp acknowledged "$1.rows"; }
restores() { quorate restore --from backups --before $(($(<"$1.index") + 1)) --file "$1.db" "${@:2}" && has_rows "$1.db" "$1.rows"; }
