# shellcheck shell=bash
# For sessions, behind stores.sh: the steps with the data and the nodes of the release in $OLD, from 5aa4fa1 on.
# shellcheck source=tests/files/files.sh
. "$SOURCE/tests/files/files.sh"

# ---- acknowledged writes

# has_once FILE: the input has each line of FILE, and none twice. Prints the others.
has_once() { sort >found && [ -s "$1" ] && ! { sort "$1" | comm -13 found -; uniq -d found; } | grep ''; }
has_rounds_once() { value "SELECT body FROM log_records WHERE log = 'rounds'" | has_once acknowledged; }

# ---- what 4be7cd9 has added

# with_file RELEASE SQL...: runs SQL on the link shop.db, with the library of "old" or of "quorate". It uses Python, because
# some distributions link the program sqlite3 statically, and `quorate run` does not reach such a program.
with_file() {
    local runtime=()
    [ "$1" = old ] || runtime=(sanitized)
    "${runtime[@]}" "$1" run -- /usr/bin/python3 -c '
import sqlite3, sys
db = sqlite3.connect("shop.db", timeout=60, isolation_level=None)
for sql in sys.argv[1:]:
    for (value,) in db.execute(sql):
        print(value)
db.close()' "${@:2}"
}

# fill_fourth: behind fill; also fill_third. The concurrent transaction that is rolled back leaves a gap in the ids.
fill_fourth() {
    fill_third && old sql "CREATE TABLE tickets (id INTEGER PRIMARY KEY, round INTEGER)" &&
        printf 'BEGIN CONCURRENT;\nINSERT INTO tickets (round) VALUES (0);\n%s;\n' COMMIT ROLLBACK COMMIT | old sql --interactive &&
        old file link shop shop.db && with_file old "CREATE TABLE orders (round INTEGER, note)" "INSERT INTO orders VALUES (0, zeroblob(20000))"
} >fill_fourth.log

# goes_on_fourth [RELEASE]: the link of that release works with today's library and with that of RELEASE, by default "old". Ids go on behind the highest.
goes_on_fourth() {
    goes_on_third && with_file quorate "INSERT INTO orders VALUES (-1, 'new')" && with_file "${1:-old}" "INSERT INTO orders VALUES (-1, 'old')" &&
        [ "$(with_file quorate "SELECT sum(length(note)) FROM orders WHERE round <= 0" "PRAGMA integrity_check" | xargs)" = "20006 ok" ] &&
        printf 'BEGIN CONCURRENT;\nINSERT INTO tickets (round) VALUES (-1);\nCOMMIT;\n' | quorate sql --interactive &&
        [ "$(value "SELECT round FROM tickets ORDER BY id DESC LIMIT 1")" = -1 ]
}

# write_tickets NODE: concurrent transactions with reserved ids, until there is a file ./stop. ./tickets gets "ID|ROUND" of each that has committed.
write_tickets() {
    local round=$(($1 * 1000000)) id
    while [ ! -e stop ]; do
        round=$((round + 1))
        if id=$(printf 'BEGIN CONCURRENT;\nINSERT INTO tickets (round) VALUES (%s) RETURNING id;\nCOMMIT;\n' $round |
            quorate sql --interactive --list --no-header --endpoint "$(url "$1")" 2>"ticket$1.error") && [ ! -s "ticket$1.error" ]; then
            echo "$id|$round" >>tickets
        fi
        sleep 0.1
    done
}

# write_orders: commits to the file with the library of that release, until there is a file ./stop. ./orders gets the round of each.
write_orders() {
    local round=0
    while [ ! -e stop ]; do
        round=$((round + 1))
        if with_file old "INSERT INTO orders VALUES ($round, randomblob(3000))" 2>>orders.error; then
            echo $round >>orders
        fi
        sleep 0.2
    done
}

# ---- what 3b0024c has added

# fill_fifth: behind fill; also fill_fourth. It sets the limit of instructions, migrates a table that has rows, and makes a long write. Only the
# built-in SQLite gives these entries of the index.
fill_fifth() {
    fill_fourth && old sql "PRAGMA cluster_sql_instructions = 5000000000" \
        "CREATE TABLE ledger (id INTEGER PRIMARY KEY, total INTEGER, rate REAL DEFAULT (0.1 + 0.2))" "INSERT INTO ledger (total) VALUES (1)" &&
        printf '%s;\n' 'BEGIN IMMEDIATE' "ALTER TABLE ledger ADD COLUMN note TEXT DEFAULT 'none'" 'ALTER TABLE ledger RENAME COLUMN total TO balance' \
            'CREATE INDEX by_rate ON ledger (quote(rate))' COMMIT | old sql --interactive &&
        old sql "INSERT INTO loose (a) WITH RECURSIVE c (x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT 500000) SELECT sum(x) FROM c" &&
        add_to_ledger old
} >fill_fifth.log

# add_to_ledger RELEASE [OPTION...]: a transaction reads the ledger, and adds a row with the next balance. Prints its id. Its mode is $LEDGER_MODE, by
# default deferred.
add_to_ledger() {
    printf '%s;\n' "PRAGMA transactions = ${LEDGER_MODE:-deferred}" BEGIN 'SELECT id FROM ledger WHERE balance < 0' \
        'INSERT INTO ledger (balance) SELECT max(balance) + 1 FROM ledger RETURNING id' COMMIT | "$1" sql --interactive --list --no-header "${@:2}" | tail -n 1
}

# goes_on_fifth [RELEASE]: also goes_on_fourth. The limit holds, and the migrated table takes a row and another migration.
goes_on_fifth() {
    goes_on_fourth "$@" && [ "$(value "PRAGMA cluster_sql_instructions")" = 5000000000 ] && add_to_ledger quorate &&
        quorate sql "ALTER TABLE ledger ADD COLUMN later DEFAULT 7" && [ "$(value "SELECT count(*) > 2 AND sum(balance = id AND note = 'none' AND later = 7) = count(*)
            FROM ledger INDEXED BY by_rate WHERE quote(rate) = quote(0.1 + 0.2)")" = 1 ] && quorate verify
}

# write_ledger RELEASE NODE: transactions of add_to_ledger, until there is a file ./stop. ./ledger gets the id of each that has committed.
write_ledger() {
    local id
    while [ ! -e stop ]; do
        if id=$(add_to_ledger "$1" --endpoint "$(url "$2")" 2>"ledger$2.error") && [ ! -s "ledger$2.error" ]; then
            echo "$id" >>ledger
        fi
        sleep 0.1
    done
}

# differences DIR: how many chunks of these backups are differences.
differences() { find "$1/chunks" -name '*d1ffd1ff' | wc -l; }

# ---- what d6dd540 has added

# rebuild_authors DEFINITION: a client of libSQL, which has foreign keys on, rebuilds the parent table with this second column, as Knex does.
rebuild_authors() {
    rm -f baton
    "$SOURCE/tests/sessions/hrana_client" "$(url 1)" 'PRAGMA foreign_keys = OFF' 'PRAGMA foreign_keys = ON' BEGIN \
        "CREATE TABLE new_authors (id INTEGER PRIMARY KEY, $1)" 'INSERT INTO new_authors SELECT * FROM authors' 'DROP TABLE authors' \
        'ALTER TABLE new_authors RENAME TO authors' COMMIT close >rebuild.log && ! grep ^SQLITE_ rebuild.log
}

# mixed_values COUNT: an UPDATE whose VALUES has COUNT times three rows. SQLite 3.46 and later recurse for each of them, and 0.5.0 then refuses more than
# about 13,000. The row keeps its values, so a replay with an older SQLite gives the same content.
mixed_values() {
    printf 'UPDATE loose SET a = a WHERE rowid = last_insert_rowid() AND 3 IN (VALUES (0)'
    awk -v count="$1" 'BEGIN { while (count--) printf ", (1), (2), ((SELECT 3))"; printf ")" }'
}

BYTE_ORDER_MARK='\ufeff' # in JSON

# execute_each NODE KEY SQL...: sends a request for each text, and prints a line for each response. A write precedes the text, so that the request enters the
# log also if the text fails. Its idempotency key begins with KEY, and makes the response a part of the digest.
execute_each() {
    local sql number=0
    for sql in "${@:3}"; do
        number=$((number + 1))
        printf '["INSERT INTO loose (a) VALUES (%s)", "%s"]' $number "$sql" >request.json &&
            answers "$1" 200 /db/execute -d @request.json -H "Idempotency-Key: $2-$number" || return
    done
    rm request.json
}

# frozen_results NODE KEY: statements that command version 6 reads or limits differently. Prints the start of each result, which older versions must keep.
frozen_results() {
    execute_each "$1" "$2" "${BYTE_ORDER_MARK}PRAGMA user_version = 6" "${BYTE_ORDER_MARK}ANALYZE" "$(mixed_values 1000)" "$(mixed_values 20000)" |
        grep -oP '"rows_affected":1},{(\K"error":".*?(?= quorate_|[:"])|.*\K"rows_affected":\d+|\K})'
}

# marked_control NODE KEY: a byte order mark before BEGIN and CREATE TRIGGER. The release of that node decides which of these enter the log, so the results
# vary. All nodes must apply those entries alike.
marked_control() {
    local mark=$BYTE_ORDER_MARK trigger="CREATE TRIGGER IF NOT EXISTS marked AFTER DELETE ON books BEGIN SELECT 1;"
    local insert="INSERT INTO loose (a) VALUES ('marked')"
    execute_each "$1" "$2-control" "${mark}BEGIN; $insert" "${mark}BEGIN; $insert; COMMIT" "${mark}BEGIN; $insert; ${mark}COMMIT" \
        "$mark$trigger END" "$mark$trigger ${mark}END" "DROP TRIGGER IF EXISTS marked"
}

# fill_sixth: behind fill; also fill_fifth. It allows table rebuilds, and rebuilds a parent table. ./frozen gets the output of frozen_results.
fill_sixth() {
    fill_fifth && old sql "PRAGMA cluster_table_rebuilds = on" "CREATE TABLE authors (id INTEGER PRIMARY KEY, name)" \
        "CREATE TABLE books (author REFERENCES authors ON DELETE CASCADE)" "INSERT INTO authors VALUES (1, 'ada'), (2, 'bob')" \
        "INSERT INTO books VALUES (1), (2), (2)" && rebuild_authors 'name TEXT' && marked_control 1 fill && frozen_results 1 fill >frozen
} >fill_sixth.log

# goes_on_sixth [RELEASE]: also goes_on_fifth. Another rebuild keeps the child rows, and a retry gets the response that the release has stored.
goes_on_sixth() {
    goes_on_fifth "$@" && [ "$(value "PRAGMA cluster_table_rebuilds")" = on ] && rebuild_authors 'name TEXT NOT NULL' &&
        [ "$(value "SELECT name FROM books JOIN authors ON id = author ORDER BY name" | xargs)" = "ada bob bob" ] &&
        frozen_results 1 fill | diff frozen - && quorate verify
}
