#include "tests/unit/storage/generated_sql.h"

#include "storage/stores/procedures.h"
#include "tests/unit/storage/kit.h"

static const char *const schema[] = {
    "CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, a UNIQUE, b DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TABLE IF NOT EXISTS w (k TEXT PRIMARY KEY ON CONFLICT ROLLBACK, v REAL) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS s (id INTEGER PRIMARY KEY AUTOINCREMENT, x)",
    "CREATE TABLE IF NOT EXISTS c (p REFERENCES t (id) ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)",
    "CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(words)",
    "CREATE VIRTUAL TABLE IF NOT EXISTS r USING rtree(id, low, high)",
    "CREATE TABLE IF NOT EXISTS g (a INTEGER, d AS (a * 2), e AS (a || 'e') STORED, UNIQUE (a))",
    "CREATE VIEW IF NOT EXISTS v AS SELECT a, d FROM g",
    "CREATE TRIGGER IF NOT EXISTS into_v INSTEAD OF INSERT ON v BEGIN INSERT INTO g (a) VALUES (NEW.a); END",
    "CREATE INDEX IF NOT EXISTS i ON t (b)",
    "CREATE INDEX IF NOT EXISTS by_more ON s (id) WHERE x < \"more\"", /* a column of that name breaks it */
    ("CREATE TRIGGER IF NOT EXISTS guard AFTER UPDATE ON t WHEN NEW.a % 7 = 0"
     " BEGIN INSERT INTO s (x) VALUES (NEW.a); SELECT RAISE(ROLLBACK, 'seven'); END"),
    "CREATE TRIGGER IF NOT EXISTS copy AFTER INSERT ON t BEGIN INSERT INTO f VALUES ('row ' || NEW.id); END",
};

static const char *const rows[] = {
    "INSERT INTO t (a) VALUES (random() % 20)",
    "INSERT OR REPLACE INTO t (id, a) VALUES (abs(random()) % 10, random() % 20)",
    "INSERT OR FAIL INTO t (a) VALUES (random() % 20), (random() % 20), (3)",
    "INSERT OR ROLLBACK INTO t (a) VALUES (random() % 20), (4)",
    "INSERT OR IGNORE INTO t (a) SELECT x FROM s",
    "UPDATE t SET a = a + 1 WHERE id % 3 = 0",
    "UPDATE t SET a = abs(random()) % 100 WHERE id = (SELECT min(id) FROM t)",
    "DELETE FROM t WHERE id = (SELECT max(id) FROM t) RETURNING *",
    "DELETE FROM t",
    "INSERT INTO w VALUES (hex(randomblob(1)), random() / 3.0)",
    "UPDATE w SET v = v * 2, k = k || 'x' WHERE k < '4'",
    "INSERT INTO s (x) VALUES (datetime('now')), (randomblob(4))",
    "DELETE FROM s WHERE id < 5",
    "INSERT INTO c SELECT id FROM t LIMIT 2",
    "INSERT INTO c VALUES (abs(random()) % 20)",
    "INSERT INTO c VALUES (5); INSERT OR IGNORE INTO t (id) VALUES (5)", /* may resolve older orphans, too */
    "INSERT INTO f VALUES ('words ' || random())",
    "DELETE FROM f WHERE rowid % 2 = 0",
    "SELECT count(*), total(v) FROM w",
    "INSERT INTO s (x) SELECT value FROM quorate_state",
    "SELECT id, a FROM t ORDER BY random()",
    "SELECT rowid FROM f WHERE f MATCH 'row OR words'",
    "INSERT INTO r VALUES (abs(random()) % 50, random() % 10, 11)",
    "INSERT OR ROLLBACK INTO r VALUES (abs(random()) % 50, 5, random() % 10)",
    "UPDATE r SET high = high + 1 WHERE id % 2 = 1",
    "DELETE FROM r WHERE low < 0",
    "INSERT INTO v (a) VALUES (abs(random()) % 50)",
    "INSERT INTO g (a) VALUES (1), (2) ON CONFLICT (a) DO UPDATE SET a = a + 100 RETURNING d, e",
    "UPDATE OR REPLACE g SET a = a % 5",
    ("WITH RECURSIVE n (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n WHERE x < 50)"
     " INSERT INTO s (x) SELECT x FROM n"),
    "SELECT * FROM nowhere",
    "INSERT INTO s (x) VALUES (1); INSERT INTO t (a) VALUES (1); INSERT INTO t (a) VALUES (1)",
};

static const char *const others[] = {
    "ALTER TABLE t ADD COLUMN more DEFAULT 7",
    "ALTER TABLE t DROP COLUMN more",
    "ALTER TABLE s ADD COLUMN more DEFAULT x'ff'",
    "PRAGMA cluster_foreign_keys = off",
    "PRAGMA cluster_foreign_keys = on",
    "DROP TABLE IF EXISTS w",
    "DROP TABLE IF EXISTS f",
    "DROP INDEX IF EXISTS i",
    "INSERT INTO f (f) VALUES ('rebuild')",
    "INSERT INTO f (f) VALUES ('optimize')",
    "INSERT INTO f (f, rank) VALUES ('integrity-check', 1)",
    "ALTER TABLE f RENAME TO f2",
    "ALTER TABLE f2 RENAME TO f",
    "DROP TABLE IF EXISTS r",
    "CREATE VIRTUAL TABLE f USING fts5(words); INSERT INTO f VALUES ('made'); nonsense",
    "ANALYZE",
    "REINDEX",
    "CREATE TABLE made AS SELECT * FROM t",
    "DROP TABLE made",
    "nonsense",
    "BEGIN",
    "PRAGMA user_version = 3",
    "-- nothing",
    "",
};

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

const char *generated_statement(struct rng *r, bool is_calm)
{
    uint64_t kind = rng_between(r, 0, is_calm ? 63 : 7);

    return kind < 2   ? schema[rng_between(r, 0, COUNT(schema) - 1)]
           : kind < 4 ? others[rng_between(r, 0, COUNT(others) - 1)]
                      : rows[rng_between(r, 0, COUNT(rows) - 1)];
}

/* ---- statements that leave state in the connection, or depend on it ---- */

const char generated_stateful_schema[] =
    "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE RESTRICT);"
    "CREATE TABLE d (p REFERENCES p DEFERRABLE INITIALLY DEFERRED); CREATE TABLE log (words);"
    "INSERT INTO c VALUES (1), (2), (3); INSERT INTO d VALUES (4), (5), (6);"
    "CREATE TRIGGER gone AFTER DELETE ON p BEGIN INSERT INTO log VALUES (changes()); END;"
    "CREATE VIRTUAL TABLE f USING fts5(words); CREATE VIRTUAL TABLE x USING fts5(words, content = log);"
    "CREATE VIRTUAL TABLE r USING rtree(id, low, high);" PROCEDURES_TABLE_SQL ";"
    "INSERT INTO stored_procedures VALUES ('child', '', 'INSERT INTO c VALUES (random() & 7)'),"
    " ('parents', '', 'REPLACE INTO p SELECT p FROM c'), ('purge', '', 'DELETE FROM p; DELETE FROM c'),"
    " ('rebuild', '', 'INSERT INTO f (f) VALUES (''rebuild'')');"
    "PRAGMA cluster_foreign_keys = on";

static const char *const stateful[] = {
    "PRAGMA defer_foreign_keys = ON",
    "PRAGMA defer_foreign_keys = OFF",
    "PRAGMA defer_foreign_keys = ON typo",
    "PRAGMA defer_foreign_keys = ON; CALL child; CALL parents",
    "EXPLAIN PRAGMA defer_foreign_keys = ON",
    "PRAGMA recursive_triggers = ON",
    "PRAGMA recursive_triggers = ON typo",
    "PRAGMA foreign_keys = OFF",
    "PRAGMA foreign_keys = OFF typo",
    "PRAGMA case_sensitive_like = ON typo",
    "CALL child",
    "CALL child; CALL parents",
    "CALL parents",
    "CALL purge",
    "CALL rebuild",
    "CALL queue.put('q', 'x')",
    "INSERT INTO c VALUES (random() & 7)",
    "INSERT INTO d VALUES (random() & 7)",
    "INSERT INTO d VALUES (random() & 7); INSERT OR IGNORE INTO p SELECT p FROM d",
    "DELETE FROM d",
    "INSERT OR ROLLBACK INTO p VALUES (random() & 7)",
    "INSERT INTO log VALUES (changes()), (total_changes()), (last_insert_rowid()), ('a' LIKE 'A')",
    "INSERT INTO log SELECT rank FROM f('tea') ORDER BY rank LIMIT 2",
    "INSERT INTO f VALUES ('tea ' || random())",
    "INSERT INTO f (rowid, words) VALUES (NULL, 'tea'), (1, 'taken')",
    "UPDATE f SET words = 'more tea' WHERE rowid = 2",
    "DELETE FROM f WHERE rowid % 3 = 0",
    "INSERT INTO f (f) VALUES ('rebuild')",
    "INSERT INTO f (f) VALUES ('optimize')",
    "INSERT INTO f (f) VALUES ('integrity-check')",
    "INSERT INTO f (f, rank) VALUES ('merge', -2)",
    "INSERT INTO f (f, rank) VALUES ('automerge', random() & 3)",
    "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(' || (random() & 3) || ')')",
    "INSERT INTO f (f, rank) VALUES ('secure-delete', random() & 1)",
    "INSERT INTO x (x, rank) VALUES ('pgsz', 64 + (random() & 63))",
    "INSERT INTO x (x) VALUES ('rebuild')",
    "INSERT INTO x (x) VALUES ('delete-all')",
    "INSERT INTO r VALUES (random() & 7, 1, 2), (NULL, 3, 4)",
    "DELETE FROM r WHERE low < 2",
    "CREATE TABLE made (a); typo",
    "CREATE TABLE made (a); CALL rebuild; DROP TABLE made",
    "DROP TABLE c; CALL child",
    "DROP TABLE r; CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
    "ALTER TABLE c RENAME TO c2; ALTER TABLE c2 RENAME TO c",
    /* Only a leader runs the checks that refuse these. */
    "INSERT INTO log VALUES (random()); DELETE FROM quorate_state",
    "INSERT INTO f VALUES ('tea ' || random()); ATTACH 'x' AS x",
    "INSERT INTO f VALUES ('tea'); CREATE INDEX i ON f_data (block)",
    "INSERT INTO log SELECT random() FROM pragma_cache_size",
    "CALL child; CALL queue.put('q', sqlite_source_id())",
    "CALL queue.put('q', hex(randomblob(2))); DROP TABLE queue_messages",
    "CALL queue.put(random(), 1, 2, 3, 4, 5, 6, 7, 8, 9)",
    "CREATE TRIGGER barred AFTER INSERT ON c BEGIN SELECT sqlite_source_id(); END",
    "DROP TRIGGER barred",
    "CALL child; CREATE TRIGGER once AFTER INSERT ON c BEGIN SELECT * FROM dbstat; END; CALL child",
    "ANALYZE p; ANALYZE quorate_state",
    "DELETE FROM sqlite_stat1 WHERE load_extension('x')",
    "CREATE TABLE copy AS SELECT * FROM p; DROP TABLE p; VACUUM",
};

struct buf generated_stateful_command(struct rng *r)
{
    static const uint16_t settings[] = {STREAM_DEFER_FOREIGN_KEYS, STREAM_RECURSIVE_TRIGGERS,
                                        STREAM_CASE_SENSITIVE_LIKE, STREAM_DESCRIBES};
    const char *sql[4] = {NULL};

    for (uint64_t i = 0, count = rng_between(r, 1, COUNT(sql)); i < count; i++) {
        sql[i] = stateful[rng_between(r, 0, COUNT(stateful) - 1)];
    }
    unsigned flags = rng_between(r, 0, 2) == 0 ? COMMAND_TRANSACTION : 0;
    struct buf command = sql_command(COMMAND_SQL_REQUEST, flags, sql[0], sql[1], sql[2], sql[3], NULL);
    uint64_t setting = rng_between(r, 0, 4 * COUNT(settings));
    if (setting < COUNT(settings)) {
        command_add_stream(&command, &(struct command_stream){.flags = settings[setting]});
    }
    return command;
}
