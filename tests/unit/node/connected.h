/* connected: a node inside the test (embedded.h), with a connection and the table t (id, x). */
#ifndef QUORATE_TESTS_UNIT_NODE_CONNECTED_H
#define QUORATE_TESTS_UNIT_NODE_CONNECTED_H

#include <glob.h>

#include "tests/unit/node/embedded.h"

enum { PATIENCE_MS = 60000 };

struct connected {
    struct embedded n;
    struct quorate_db *db;
};

static inline void expect_code(struct quorate_db *db, int got, int expected)
{
    if (got != expected) {
        fail_msg("code %d, not %d: %s", got, expected, quorate_errmsg(db));
    }
}

static inline int exec(struct quorate_db *db, const char *sql)
{
    return quorate_exec(db, sql, NULL, NULL, NULL);
}

static inline void exec_ok(struct quorate_db *db, const char *sql)
{
    expect_code(db, exec(db, sql), QUORATE_DB_OK);
}

static inline struct quorate_stmt *prepare(struct quorate_db *db, const char *sql)
{
    struct quorate_stmt *s;

    expect_code(db, quorate_prepare(db, sql, -1, &s, NULL), QUORATE_DB_OK);
    return s;
}

/* The first column of the next row. */
static inline long long next_number(struct quorate_stmt *s)
{
    expect_code(quorate_db_handle(s), quorate_step(s), QUORATE_DB_ROW);
    return quorate_column_int64(s, 0);
}

static inline long long count_rows(struct quorate_db *db)
{
    struct quorate_stmt *s = prepare(db, "SELECT count(*) FROM t");
    long long count = next_number(s);

    quorate_finalize(s);
    return count;
}

/* Below the node's directory. */
static inline size_t count_files(struct connected *c, const char *pattern)
{
    glob_t found;
    size_t count = glob(scratch_path(&c->n.scratch, pattern), 0, NULL, &found) == 0 ? found.gl_pathc : 0;

    globfree(&found);
    return count;
}

static inline void connected_open(struct connected *c)
{
    embedded_open(&c->n);
    embedded_set(&c->n, "request-timeout", "60s");
    embedded_start(&c->n);
    assert_int_equal(quorate_db_open(c->n.node, &c->db), QUORATE_DB_OK);
    exec_ok(c->db, "CREATE TABLE t (id INTEGER PRIMARY KEY, x TEXT UNIQUE)");
}

static inline void connected_close(struct connected *c)
{
    quorate_db_close(c->db);
    embedded_close(&c->n);
}

#define CONNECTED_TEST(name)                                                                                 \
    TEST_CASE_OPENED(name, struct connected, c, connected_open(c), connected_close(c))

#endif
