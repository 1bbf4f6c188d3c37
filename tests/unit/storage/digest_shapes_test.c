/* Tables of random shapes, and random statements over them: after each the digest is what a full scan finds.
 * The shapes are those in which SQLite's preupdate hook may show another value than the one that is stored.
 */
#include "base/rng.h"
#include "storage/sql/build.h"
#include "tests/unit/storage/hashed.h"

enum { TABLES = 60, STATEMENTS = 40, COLUMNS_MAX = 5 };

/* Values that lose something on the way through a double, an integer or a collation, and their neighbours. */
static const char *value(struct rng *r)
{
    static const char *const values[] = {
        "NULL",
        "0",
        "1",
        "-1",
        "2",
        "1.0",
        "0.5",
        "-0.0",
        "1e999",
        "-1e999",
        "9007199254740992",
        "9007199254740993",
        "-9007199254740993",
        "1790000000000000001",
        "1790000000000000002",
        "1790000000000000003",
        "1790000000000000000.0",
        "9223372036854775806",
        "9223372036854775807",
        "-9223372036854775808",
        "9223372036854775807.0",
        "1e18",
        "1e19",
        "4611686018427387905",
        "3.3e-300",
        "''",
        "'a'",
        "'A'",
        "'a '",
        "'1'",
        "'1.0'",
        "'9007199254740993'",
        "'1790000000000000001'",
        "'1e3'",
        "x''",
        "x'61'",
        "x'00ff'",
        "140737488355328",
        "140737488355328.0",
        "zeroblob(20)",
    };

    return values[rng_between(r, 0, sizeof values / sizeof values[0] - 1)];
}

struct shape {
    int columns, keys;
    bool rowid, made; /* MADE: a last column that is computed */
};

static struct shape create(struct rng *r, struct buf *t)
{
    static const char *const types[] = {"",        "INTEGER", "INT",  "REAL",     "DOUBLE",
                                        "NUMERIC", "TEXT",    "BLOB", "FLOATING", "DECIMAL(10,5)"};
    static const char *const extras[] = {
        "", "", "", " COLLATE NOCASE", " COLLATE RTRIM", " DEFAULT 7", " DEFAULT 'x'"};
    struct shape s = {.columns = (int)rng_between(r, 2, COLUMNS_MAX), .rowid = rng_between(r, 0, 2) == 0};
    int order[COLUMNS_MAX];

    s.keys = (int)rng_between(r, 1, (uint64_t)s.columns);
    s.made = rng_between(r, 0, 4) == 0;
    buf_printf(t, "CREATE TABLE t (");
    for (int i = 0; i < s.columns; i++) {
        order[i] = i;
        buf_printf(t, "c%d %s%s, ", i, types[rng_between(r, 0, 9)], extras[rng_between(r, 0, 6)]);
    }
    for (int i = s.columns - 1; i > 0; i--) {
        int j = (int)rng_between(r, 0, (uint64_t)i), other = order[i];
        order[i] = order[j];
        order[j] = other;
    }
    if (s.made) {
        buf_printf(t, "made REAL AS (c0 + 1) %s, ", rng_between(r, 0, 1) == 0 ? "STORED" : "VIRTUAL");
    }
    buf_printf(t, "PRIMARY KEY (");
    for (int i = 0; i < s.keys; i++) {
        buf_printf(t, "%sc%d%s", i > 0 ? ", " : "", order[i], rng_between(r, 0, 3) == 0 ? " DESC" : "");
    }
    buf_printf(t, "))%s", s.rowid ? "" : " WITHOUT ROWID");
    return s;
}

static void statement(struct rng *r, const struct shape *s, struct buf *t)
{
    static const char *const verbs[] = {"INSERT", "INSERT OR IGNORE", "REPLACE", "REPLACE"};
    static const char *const updates[] = {"UPDATE", "UPDATE OR IGNORE", "UPDATE OR REPLACE"};
    int c = (int)rng_between(r, 0, (uint64_t)s->columns - 1),
        d = (int)rng_between(r, 0, (uint64_t)s->columns - 1);

    switch (rng_between(r, 0, 15)) {
    case 0: buf_printf(t, "DELETE FROM t WHERE c%d IS %s", c, value(r)); break;
    case 1: buf_printf(t, "%s t SET c%d = c%d", updates[rng_between(r, 0, 2)], c, d); break;
    case 2: buf_printf(t, "%s t SET c%d = c%d + 1", updates[rng_between(r, 0, 2)], c, c); break;
    case 3:
    case 4: buf_printf(t, "%s t SET c%d = %s", updates[rng_between(r, 0, 2)], c, value(r)); break;
    case 5: buf_printf(t, "UPDATE OR REPLACE t SET c%d = %s WHERE c%d > %s", c, value(r), d, value(r)); break;
    case 6:
        buf_printf(t, "ALTER TABLE t ADD COLUMN x%d %s DEFAULT %s", c, c % 2 == 0 ? "REAL" : "", value(r));
        break;
    case 7: buf_printf(t, "ALTER TABLE t DROP COLUMN x%d", c); break;
    case 8: buf_printf(t, "ALTER TABLE t RENAME COLUMN c%d TO n%d", c, c); break;
    case 9: buf_printf(t, "ALTER TABLE t RENAME COLUMN n%d TO c%d", c, c); break;
    case 10:
        buf_printf(t, "CREATE TABLE IF NOT EXISTS other AS SELECT * FROM t; DELETE FROM t;"
                      "INSERT OR REPLACE INTO t SELECT * FROM other; DROP TABLE other");
        break;
    default:
        buf_printf(t, "%s INTO t (", verbs[rng_between(r, 0, 3)]);
        for (int i = 0; i < s->columns; i++) {
            buf_printf(t, "%sc%d", i > 0 ? ", " : "", i);
        }
        buf_printf(t, ") VALUES ");
        for (int row = 0; row < 3; row++) {
            for (int i = 0; i < s->columns; i++) {
                buf_printf(t, "%s%s", i > 0 ? ", " : row > 0 ? "), (" : "(", value(r));
            }
        }
        buf_printf(t, ")");
    }
}

HASHED_TEST(whatever_the_shape_of_a_table_its_digest_is_that_of_its_rows)
{
    struct buf created, t;
    struct error e;
    struct rng r;

    rng_init(&r, 7);
    buf_init(&created, SIZE_MAX);
    buf_init(&t, SIZE_MAX);
    for (unsigned i = 0; i < TABLES; i++) {
        buf_clear(&created);
        struct shape s = create(&r, &created);
        buf_put_u8(&created, 0);

        if (hashed_try(h, (char *)created.data) != SQLITE_OK) {
            continue; /* a default that is no value of its column, and the like */
        }
        for (unsigned k = 0; k < STATEMENTS; k++) {
            buf_clear(&t);
            statement(&r, &s, &t);
            buf_put_u8(&t, 0);
            hashed_try_quietly(h, (char *)t.data);
            if (digest_verify(h->digest, h->db, &e) != Q_OK) {
                fail_msg("%s\nafter %s: %s", (char *)created.data, (char *)t.data, e.text);
            }
        }
        hashed_run(h, "DROP TABLE t");
    }
    buf_close(&created);
    buf_close(&t);
}

HASHED_TEST(an_integer_beside_a_real_column_is_counted_as_it_is)
{
    RUN(h, "CREATE TABLE m(id INTEGER, price REAL, day TEXT, PRIMARY KEY(day, id)) WITHOUT ROWID",
        "INSERT INTO m VALUES(1790000000000000001, 9.99, 1), (1790000000000000002, 9.99, 1),"
        " (1790000000000000129, 9.99, 1), (1790000000000000001, 9.99, 2)",
        "UPDATE m SET price = 8.5", "UPDATE m SET price = id WHERE id = 1790000000000000002",
        "UPDATE m SET id = id + 1000 WHERE id = 1790000000000000002",
        "UPDATE m SET id = id + 2 WHERE id = 1790000000000000001 AND day = '1'",
        "INSERT INTO m VALUES(1790000000000000003, 1, 1) ON CONFLICT DO UPDATE SET price = 2",
        "REPLACE INTO m VALUES(1790000000000000003, 1, 1), (1790000000000000004, 1, 1)",
        "DELETE FROM m WHERE id = 1790000000000000003", "DELETE FROM m");
}

HASHED_TEST(the_large_default_of_an_added_real_column_is_counted_as_select_shows_it)
{
    RUN(h, "CREATE TABLE m(a)", "INSERT INTO m VALUES(1), (2)",
        "ALTER TABLE m ADD COLUMN b REAL DEFAULT '1790000000000000001'", "UPDATE m SET a = 3 WHERE a = 1",
        "DELETE FROM m WHERE a = 2");
}

/* Content that was written by the first release, on the system's SQLite. */
TEST_CASE(the_first_entry_of_newer_rules_counts_such_tables_anew)
{
    struct hashed hashed = {}, *h = &hashed;
    struct buf wrong = {.max = SIZE_MAX};
    struct error e;

    if (build_load(&e) != 0 || build_id_of(build_sqlite(LOADED_SQLITE)).number >= 3047) {
        skip(); /* a later SQLite shows the id as it is */
    }
    WITH_SQLITE(LOADED_SQLITE);
    hashed_open(h);
    digest_free(h->digest);
    assert_int_equal(digest_new(h->db, NULL, 0, &h->digest, &e), Q_OK);
    for (unsigned i = 0; i < 3; i++) {
        static const char *const sql[] = {
            "CREATE TABLE m(id INTEGER, price REAL, PRIMARY KEY(price, id)) WITHOUT ROWID",
            "INSERT INTO m VALUES(1790000000000000001, 9.5)", "UPDATE m SET price = 8.5"};
        plain_run(h->db, sql[i]);
        assert_int_equal(digest_follow(h->digest, &e), Q_OK);
    }
    assert_int_equal(digest_verify(h->digest, h->db, &e), Q_CORRUPT);

    assert_int_equal(digest_savepoint(h->digest, &e), Q_OK);
    assert_int_equal(digest_use_version(h->digest, COMMAND_VERSION_1, &wrong, &e), Q_OK);
    assert_int_equal(digest_verify(h->digest, h->db, &e), Q_OK);
    digest_rollback(h->digest);
    assert_int_equal(digest_verify(h->digest, h->db, &e), Q_CORRUPT);
    assert_int_equal(digest_use_version(h->digest, COMMAND_VERSION_1, &wrong, &e), Q_OK);
    digest_release(h->digest);
    buf_close(&wrong);

    assert_int_equal(digest_verify(h->digest, h->db, &e), Q_OK);
    hashed_close(h);
}
