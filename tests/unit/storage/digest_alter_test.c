/* ALTER TABLE keeps the sums of tables, and a write of one row reads no other rows. Each test runs with both
 * SQLites, because their preupdate hooks differ. */
#include "base/rng.h"
#include "storage/sqlite/dispatch.h"
#include "tests/unit/storage/hashed.h"

enum { SEEDS = 40, STEPS = 60, ROWS = 2000, STEPS_COUNTED = 100 };

#define PICK(r, list) (list)[rng_between(r, 0, sizeof(list) / sizeof((list)[0]) - 1)]

static void with_each_sqlite(void (*test)(void))
{
    struct error e;

    test();
    if (dispatch_load(&e) == Q_OK) {
        WITH_SQLITE(LOADED_SQLITE);
        test();
    }
}

#define TEST_WITH_EACH_SQLITE(name)                                                                          \
    static void name##_body(void);                                                                           \
    TEST_CASE(name)                                                                                          \
    {                                                                                                        \
        with_each_sqlite(name##_body);                                                                       \
    }                                                                                                        \
    static void name##_body(void)

/* As a restart: only the saved sums remain. */
static void reopen(struct hashed *h, uint8_t command_version)
{
    uint8_t kept[DIGEST_BYTES], saved_value[DIGEST_BYTES];
    struct buf saved = {.max = SIZE_MAX};
    struct error e;

    hashed_value(h, kept);
    digest_save(h->digest, &saved);
    assert_true(digest_saved_value(saved.data, saved.len, saved_value));
    assert_digests(true, kept, saved_value);
    digest_free(h->digest);
    must(digest_new(h->db, saved.data, saved.len, &h->digest, &e), &e);
    must(digest_use_version(h->digest, command_version, NULL, &e), &e);
    buf_close(&saved);
}

/* ---- what is read ---- */

static int count_steps(void *steps)
{
    *(unsigned *)steps += STEPS_COUNTED;
    return 0;
}

/* Runs each statement, and fails if it takes as many instructions as a pass over ROWS rows. */
static void run_free(struct hashed *h, const char *const *statements)
{
    for (; *statements != NULL; statements++) {
        unsigned steps = 0;

        sqlite3_progress_handler(h->db, STEPS_COUNTED, count_steps, &steps);
        int rc = hashed_try_quietly(h, *statements);
        sqlite3_progress_handler(h->db, 0, NULL, NULL);
        if (rc != SQLITE_OK || steps >= 2 * ROWS) {
            fail_msg("%s: %u instructions with SQLite %s. %s", *statements, steps, sqlite3_libversion(),
                     h->message);
        }
        hashed_check(h, *statements);
    }
}

#define RUN_FREE(h, ...) run_free(h, (const char *const[]){__VA_ARGS__, NULL})

/* Opens H with the table t of this DEFINITION, as the previous command version leaves it. Its ROWS rows have
 * their number in k, and 1 in a. */
static void open_filled(struct hashed *h, const char *definition)
{
    char sql[300];
    struct error e;

    h->db = plain_open(":memory:");
    must(digest_new(h->db, NULL, 0, &h->digest, &e), &e);
    must(digest_use_version(h->digest, COMMAND_VERSION_3, NULL, &e), &e);
    snprintf(sql, sizeof sql, "CREATE TABLE t %s", definition);
    hashed_run(h, sql);
    snprintf(sql, sizeof sql,
             "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c LIMIT %d)"
             " INSERT INTO t (k, a) SELECT x, 1 FROM c",
             ROWS);
    hashed_run(h, sql);
    reopen(h, COMMAND_VERSION_MAX);
}

TEST_WITH_EACH_SQLITE(new_columns_and_names_and_single_rows_read_no_table)
{
    static const char *const definitions[] = {
        "(k INTEGER PRIMARY KEY, a, b)",
        "(k TEXT COLLATE NOCASE PRIMARY KEY, a, b) WITHOUT ROWID",
        "(v AS (a + 1), a INT, k INT, b, PRIMARY KEY (k)) WITHOUT ROWID",
        "(b REAL, a INT, k INT, PRIMARY KEY (a, k)) WITHOUT ROWID",
        "(rowid, oid, _rowid_, k INT PRIMARY KEY, a, b) WITHOUT ROWID",
        "(v AS (a + 1), rowid, oid, _rowid_, k INTEGER PRIMARY KEY, a, b)",
        "(v REAL AS (a + 1), rowid, oid, _rowid_, k UNIQUE, a, b)",
    };

    for (size_t i = 0; i < sizeof definitions / sizeof definitions[0]; i++) {
        struct hashed h;

        open_filled(&h, definitions[i]);
        hashed_run(&h, "CREATE INDEX i ON t (b)");
        RUN_FREE(&h, "ALTER TABLE t ADD c", "ALTER TABLE t ADD d TEXT NOT NULL DEFAULT 5",
                 "ALTER TABLE t ADD e REAL DEFAULT -0.0", "ALTER TABLE t ADD f REFERENCES t (k)",
                 "ALTER TABLE t ADD g AS (a * 2)", "ALTER TABLE t ADD h DEFAULT 'longer than sixteen bytes'",
                 "ALTER TABLE t RENAME b TO bb", "ALTER TABLE t RENAME TO u",
                 "INSERT INTO u (k, a, h) VALUES (-1, 1, NULL)",
                 "UPDATE u SET bb = 2 WHERE a = 1 AND k = 1999",
                 "UPDATE u SET k = -2 WHERE a = 1 AND k = 1998", "DELETE FROM u WHERE a = 1 AND k = 1997",
                 "DELETE FROM u WHERE a = 1 AND k = -1", "ALTER TABLE u RENAME TO t", "DROP INDEX i",
                 "DROP TABLE t");
        hashed_close(&h);
    }
}

TEST_WITH_EACH_SQLITE(a_rename_reads_neither_children_nor_shadow_tables)
{
    struct hashed h;

    open_filled(&h, "(k INTEGER PRIMARY KEY, a REFERENCES parent)");
    RUN(&h, "CREATE TABLE parent (id INTEGER PRIMARY KEY)", "CREATE VIRTUAL TABLE f USING fts5(k)",
        "INSERT INTO f SELECT k FROM t", "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)",
        "INSERT INTO r SELECT k, k, k FROM t");

    RUN_FREE(&h, "ALTER TABLE parent RENAME TO p", "ALTER TABLE f RENAME TO ff", "ALTER TABLE r RENAME TO rr",
             "INSERT INTO ff VALUES ('one')", "INSERT INTO rr VALUES (0, 0, 0)");
    hashed_close(&h);
}

/* ---- what is found ---- */

/* Fails unless the digest notices SQL, which runs behind its back. */
static void expect_found(struct hashed *h, const char *sql)
{
    uint8_t kept[DIGEST_BYTES], found[DIGEST_BYTES];
    struct buf saved = {.max = SIZE_MAX}, names = {.max = SIZE_MAX};
    struct error e;

    hashed_value(h, kept);
    digest_save(h->digest, &saved);
    digest_free(h->digest);
    plain_run(h->db, "BEGIN");
    plain_run(h->db, sql);
    must(digest_check(h->db, saved.data, saved.len, found, &names, NULL, &e), &e);
    assert_true(names.len > 0);
    assert_digests(false, kept, found);
    plain_run(h->db, "ROLLBACK");
    must(digest_new(h->db, saved.data, saved.len, &h->digest, &e), &e);
    buf_close(&saved);
    buf_close(&names);
}

TEST_WITH_EACH_SQLITE(a_changed_row_of_an_altered_table_is_found)
{
    struct hashed h;

    hashed_open(&h);
    RUN(&h, "CREATE TABLE t (a)", "INSERT INTO t VALUES (1), (2)", "ALTER TABLE t ADD b DEFAULT 5",
        "ALTER TABLE t ADD c DEFAULT 'longer than sixteen bytes'", "ALTER TABLE t ADD d",
        "CREATE TABLE x (a)", "INSERT INTO x VALUES (1)", "ALTER TABLE x RENAME TO y", "CREATE TABLE x (a)");

    expect_found(&h, "UPDATE t SET a = NULL WHERE a = 1");
    expect_found(&h, "UPDATE t SET b = NULL WHERE a = 1");
    expect_found(&h, "UPDATE t SET b = '5' WHERE a = 1");
    expect_found(&h, "UPDATE t SET c = 'longer than sixteen byteS' WHERE a = 1");
    expect_found(&h, "UPDATE t SET d = 5 WHERE a = 1");
    expect_found(&h, "INSERT INTO x SELECT * FROM y; DELETE FROM y"); /* they have one seed */
    hashed_close(&h);
}

/* ---- random histories ---- */

static const char *value(struct rng *r)
{
    static const char *const values[] = {
        "NULL",
        "NULL",
        "0",
        "1",
        "2",
        "3",
        "1.0",
        "0.5",
        "-0.0",
        "'1'",
        "'a'",
        "'A'",
        "x'61'",
        "TRUE",
        "9007199254740993",
        "1790000000000000001",
        "1790000000000000002",
        "'longer than sixteen bytes'",
    };

    return PICK(r, values);
}

static const char *type(struct rng *r)
{
    static const char *const types[] = {
        "", "INT", "INTEGER", "REAL", "REAL", "TEXT", "TEXT COLLATE NOCASE", "NUMERIC"};

    return PICK(r, types);
}

static void put_create(struct rng *r, const char *table, struct buf *sql)
{
    static const char *const ends[] = {
        ")",
        ", PRIMARY KEY (b))",
        ", PRIMARY KEY (a)) WITHOUT ROWID",
        ", PRIMARY KEY (c, a)) WITHOUT ROWID",
        ", PRIMARY KEY (b COLLATE NOCASE, c DESC)) WITHOUT ROWID",
    };
    static const char *const others[] = {
        "", "", "", "v AS (a || 1), ", "v REAL AS (b), ", "s AS (c) STORED, "};
    static const char *const hiding[] = {"", "", "rowid, oid, ", "rowid REAL, oid, _rowid_, "};
    int other = (int)rng_between(r, 0, 2);

    buf_printf(sql, "CREATE TABLE %s (%s", table, PICK(r, hiding));
    for (int i = 0; i < 3; i++) {
        buf_printf(sql, "%s", i == other ? PICK(r, others) : "");
        buf_printf(sql, "%c %s%s", 'a' + i, type(r), i < 2 ? ", " : "");
    }
    buf_printf(sql, "%s", rng_between(r, 0, 2) == 0 ? " DEFAULT 1 REFERENCES t" : "");
    buf_printf(sql, "%s", PICK(r, ends));
}

/* Many statements fail, which is fine. */
static void put_statement(struct rng *r, struct buf *sql)
{
    static const char *const tables[] = {"t", "t", "t", "u"};
    static const char *const added[] = {"x", "y", "z", "_rowid_"};
    static const char *const columns[] = {"a", "b", "c", "x", "y", "z"};
    const char *t = PICK(r, tables), *other = t[0] == 't' ? "u" : "t";
    const char *x = PICK(r, added), *y = PICK(r, added), *c = PICK(r, columns), *d = PICK(r, columns);
    const char *v = value(r), *w = value(r), *u = value(r), *kind = type(r);

    switch (rng_between(r, 0, 23)) {
    case 0:
    case 1: put_create(r, t, sql); break;
    case 2: buf_printf(sql, "DROP TABLE u"); break;
    case 3: buf_printf(sql, "ALTER TABLE %s RENAME TO %s", t, other); break;
    case 4: buf_printf(sql, "ALTER TABLE %s RENAME %s TO %s", t, x, y); break;
    case 5: buf_printf(sql, "ALTER TABLE %s ADD %s %s", t, x, kind); break;
    case 6:
    case 7:
    case 8: buf_printf(sql, "ALTER TABLE %s ADD %s %s DEFAULT %s", t, x, kind, v); break;
    case 9: buf_printf(sql, "ALTER TABLE %s ADD %s %s AS (a)", t, x, kind); break;
    case 10: buf_printf(sql, "ALTER TABLE %s DROP %s", t, x); break;
    case 11: buf_printf(sql, "DELETE FROM %s WHERE %s IS %s", t, c, v); break;
    case 12: buf_printf(sql, "UPDATE OR REPLACE %s SET %s = %s", t, c, d); break;
    case 13:
    case 14:
    case 15: buf_printf(sql, "UPDATE OR REPLACE %s SET %s = %s WHERE %s > %s", t, c, v, d, w); break;
    case 16: buf_printf(sql, "INSERT INTO %s SELECT * FROM %s", t, other); break;
    case 17: buf_printf(sql, "REPLACE INTO %s (a, b, c, %s) VALUES (%s, %s, 1, %s)", t, x, v, w, u); break;
    default: buf_printf(sql, "REPLACE INTO %s (a, b, c) VALUES (%s, %s, %s), (%s, 2, %s)", t, v, w, u, u, v);
    }
}

static void run_random(struct hashed *h, const char *sql, uint64_t seed)
{
    struct error e;

    hashed_try_quietly(h, sql);
    if (digest_verify(h->digest, h->db, &e) != Q_OK) {
        fail_msg("seed %llu, SQLite %s, after %s: %s\n%s", (unsigned long long)seed, sqlite3_libversion(),
                 sql, e.text, plain_ask(h->db, "SELECT sql FROM sqlite_schema"));
    }
}

/* The leader also tries statements that it rolls back. The follower restarts and recounts. */
static void wander(struct hashed *leader, struct hashed *follower, uint64_t seed)
{
    uint8_t a[DIGEST_BYTES], b[DIGEST_BYTES];
    struct buf sql = {.max = SIZE_MAX}, wrong = {.max = SIZE_MAX};
    unsigned tried = 0;
    struct error e;
    struct rng r;

    rng_init(&r, seed);
    for (unsigned i = 0; i < STEPS || tried > 0; i++) {
        if (i > 0 && tried == 0 && rng_between(&r, 0, 9) == 0) {
            tried = (unsigned)rng_between(&r, 1, 4);
            hashed_savepoint(leader);
        }
        buf_clear(&sql);
        if (i == 0) {
            put_create(&r, "t", &sql);
        } else {
            put_statement(&r, &sql);
        }
        buf_put_u8(&sql, 0);
        run_random(leader, (char *)sql.data, seed);
        if (tried == 0) {
            hashed_try_quietly(follower, (char *)sql.data);
        } else if (--tried == 0) {
            hashed_rollback(leader);
            hashed_release(leader);
        }
        if (rng_between(&r, 0, 4) == 0) {
            reopen(follower, COMMAND_VERSION_MAX);
            must(digest_recount(follower->digest, NULL, 0, &wrong, &e), &e);
            assert_int_equal(wrong.len, 0);
        }
        hashed_value(leader, a);
        hashed_value(follower, b);
        assert_true(tried > 0 || memcmp(a, b, sizeof a) == 0);
    }
    buf_close(&sql);
    buf_close(&wrong);
}

TEST_WITH_EACH_SQLITE(after_random_changes_the_sums_are_those_of_a_scan_and_equal_on_two_nodes)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct hashed leader, follower;

        hashed_open(&leader);
        hashed_open(&follower);
        wander(&leader, &follower, seed);
        hashed_close(&leader);
        hashed_close(&follower);
    }
}
