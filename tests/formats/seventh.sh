# shellcheck shell=bash
# Behind stores.sh and releases.sh: what the release 6aa1e7d has added. Its nodes also need the flags in $SEVENTH_FLAGS.

# shellcheck disable=SC2034 # the scripts that make data use it
SEVENTH_FLAGS=(--read-lease 100ms)

# fill_seventh: behind fill; also fill_sixth. It makes a concurrent transaction on two tables, puts a trigger on the table of a feed, imports a table with a
# counter, and sends a REGEXP that command version 6 refuses.
fill_seventh() {
    fill_sixth && old sql "CREATE TABLE posts (id INTEGER PRIMARY KEY, title)" "CREATE TABLE edits (id INTEGER PRIMARY KEY, post)" \
        "CREATE TABLE fed (position)" && calls changes.enable '{"table":"posts"}' && add_post old &&
        old sql "CREATE TRIGGER feeding AFTER INSERT ON log_records WHEN new.log = 'changes.posts' BEGIN INSERT INTO fed VALUES (new.position); END" &&
        add_post old && old sql "DROP TRIGGER feeding" &&
        sqlite3 counted.db "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT CHECK (counted.id > 0))" \
            "INSERT INTO counted VALUES (1), (41)" "DELETE FROM counted WHERE id = 41" && old import counted.db && rm counted.db &&
        execute_each 1 letter "INSERT INTO loose (a) SELECT char(0x88f) REGEXP '\\\\w'"
} >fill_seventh.log

# add_post RELEASE: a concurrent transaction inserts into two tables.
add_post() {
    printf '%s;\n' 'BEGIN CONCURRENT' "INSERT INTO posts (title) VALUES ('a post')" 'INSERT INTO edits (post) VALUES (last_insert_rowid())' COMMIT |
        "$1" sql --interactive
}

# goes_on_seventh [RELEASE]: also goes_on_sixth. Ids continue behind the reserved ones, and behind the imported counter.
goes_on_seventh() {
    goes_on_sixth "$@" && add_post quorate && [ "$(value "SELECT count(*) FROM posts JOIN edits ON post = posts.id")" = 3 ] &&
        quorate sql "INSERT INTO counted DEFAULT VALUES" && [ "$(value "SELECT max(id) FROM counted")" = 42 ]
}
