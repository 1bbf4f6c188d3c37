/* The embedder's calls, on a node of its own. */
#include <math.h>

#include "tests/unit/node/embedded.h"

/* SQL. */

static int execute(struct embedded *n, const char *sql, const struct quorate_value *values, size_t count)
{
    return quorate_execute(n->node, sql, values, count, NULL, &n->e);
}

static int query(struct embedded *n, enum quorate_level level, const char *sql,
                 const struct quorate_value *values, size_t count)
{
    return quorate_query(n->node, level, sql, values, count, NULL, &n->e);
}

STARTED_TEST(a_write_tells_what_it_did)
{
    uint64_t index;

    embedded_execute(n, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)");
    index = quorate_result_index(n->result);
    embedded_execute(n, "INSERT INTO t (id, x) VALUES (7, 1), (8, 2)");
    assert_int_equal(quorate_result_last_insert_id(n->result), 8);
    assert_int_equal(quorate_result_rows_affected(n->result), 2);
    assert_int_equal(quorate_result_index(n->result), index + 1);
    assert_int_equal(quorate_result_columns(n->result), 0);
    assert_int_equal(quorate_result_rows(n->result), 0);
}

STARTED_TEST(a_query_returns_columns_and_rows)
{
    struct quorate_value v;

    embedded_execute(n, "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)");
    embedded_execute(n, "INSERT INTO t (name) VALUES ('Ada'), ('Grace'), (NULL)");
    embedded_query(n, QUORATE_LINEARIZABLE, "SELECT id, name AS who FROM t ORDER BY id");
    assert_int_equal(quorate_result_columns(n->result), 2);
    assert_int_equal(quorate_result_rows(n->result), 3);
    assert_string_equal(quorate_result_name(n->result, 0), "id");
    assert_string_equal(quorate_result_name(n->result, 1), "who");
    v = quorate_result_value(n->result, 1, 1);
    assert_int_equal(v.type, QUORATE_TEXT);
    assert_int_equal(v.len, 5);
    assert_memory_equal(v.bytes, "Grace", 5);
    assert_int_equal(quorate_result_value(n->result, 2, 0).integer, 3);
    assert_int_equal(quorate_result_value(n->result, 2, 1).type, QUORATE_NULL);
}

STARTED_TEST(many_rows_come_whole)
{
    embedded_query(n, QUORATE_NONE,
                   "WITH RECURSIVE c(x) AS (SELECT 0 UNION ALL SELECT x + 1 FROM c LIMIT 1000) "
                   "SELECT x, x * 2, 'row ' || x FROM c");
    assert_int_equal(quorate_result_rows(n->result), 1000);
    for (size_t i = 0; i < 1000; i++) {
        assert_int_equal(quorate_result_value(n->result, i, 1).integer, 2 * i);
    }
}

STARTED_TEST(values_of_every_type_go_in_and_come_out)
{
    const struct quorate_value values[] = {
        {.type = QUORATE_NULL},
        {.type = QUORATE_INTEGER, .integer = INT64_MIN},
        {.type = QUORATE_INTEGER, .integer = INT64_MAX},
        {.type = QUORATE_REAL, .real = 0.1},
        {.type = QUORATE_TEXT, .bytes = "h\xc3\xa9llo", .len = 6},
        {.type = QUORATE_TEXT, .bytes = "", .len = 0},
        {.type = QUORATE_BLOB, .bytes = "\0\1\2\0", .len = 4},
        {.type = QUORATE_BLOB, .bytes = NULL, .len = 0},
    };
    enum { COUNT = sizeof values / sizeof values[0] };

    for (enum quorate_level level = QUORATE_NONE; level <= QUORATE_STRONG; level++) {
        embedded_forget(n);
        expect_ok(n, quorate_query(n->node, level, "SELECT ?, ?, ?, ?, ?, ?, ?, ?", values, COUNT, &n->result,
                                   &n->e));
        for (size_t i = 0; i < COUNT; i++) {
            struct quorate_value v = quorate_result_value(n->result, 0, i);
            assert_int_equal(v.type, values[i].type);
            assert_true(v.integer == values[i].integer);
            assert_true(fabs(v.real - values[i].real) == 0);
            assert_int_equal(v.len, values[i].len);
            assert_memory_equal(v.bytes ? v.bytes : "", values[i].bytes ? values[i].bytes : "", v.len);
        }
    }
}

STARTED_TEST(several_statements_are_done_together_or_not_at_all)
{
    embedded_execute(n, "CREATE TABLE t (x UNIQUE)");
    expect_error(n, execute(n, "INSERT INTO t VALUES (1); INSERT INTO t VALUES (1)", NULL, 0), QUORATE_SQL,
                 "UNIQUE constraint failed: t.x");
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);

    embedded_execute(n, "INSERT INTO t VALUES (1); INSERT INTO t VALUES (2), (3)");
    assert_int_equal(quorate_result_rows_affected(n->result), 2); /* the last one answers */
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 3);
}

STARTED_TEST(mistakes_are_told_in_sqlites_words)
{
    const struct quorate_value one = {.type = QUORATE_INTEGER, .integer = 1};

    expect_error(n, execute(n, "INSERT INTO nowhere VALUES (1)", NULL, 0), QUORATE_SQL,
                 "no such table: nowhere");
    expect_error(n, quorate_query(n->node, QUORATE_WEAK, "SELEC 1", NULL, 0, &n->result, &n->e), QUORATE_SQL,
                 "syntax error");
    assert_null(n->result); /* untouched */
    expect_error(n, quorate_query(n->node, QUORATE_STRONG, "SELECT ?, ?", &one, 1, &n->result, &n->e),
                 QUORATE_INVALID, "not enough args");
}

STARTED_TEST(more_parameters_than_the_sql_takes_are_an_error)
{
    const struct quorate_value three[] = {{.type = QUORATE_INTEGER, .integer = 1},
                                          {.type = QUORATE_INTEGER, .integer = 2},
                                          {.type = QUORATE_INTEGER, .integer = 3}};
    embedded_execute(n, "CREATE TABLE t (x)");

    expect_error(n, execute(n, "INSERT INTO t VALUES (?)", three, 3), QUORATE_INVALID, "too many parameters");
    expect_error(n, query(n, QUORATE_WEAK, "SELECT 1", three, 1), QUORATE_INVALID, "too many parameters");
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
    expect_ok(n, execute(n, "INSERT INTO t VALUES (?); INSERT INTO t VALUES (?), (?)", three, 3));
    assert_int_equal(embedded_number(n, "SELECT sum(x) FROM t"), 6);
}

STARTED_TEST(a_query_does_not_write)
{
    embedded_execute(n, "CREATE TABLE t (x)");
    for (enum quorate_level level = QUORATE_NONE; level <= QUORATE_STRONG; level++) {
        int rv = query(n, level, "INSERT INTO t VALUES (1)", NULL, 0);
        assert_int_equal(rv, QUORATE_SQL);
    }
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
}

STARTED_TEST(a_read_that_never_ends_ends_with_its_request)
{
    embedded_stop(n);
    embedded_set(n, "request-timeout", "500ms");
    embedded_start(n);

    expect_error(n,
                 query(n, QUORATE_NONE,
                       "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) "
                       "SELECT count(*) FROM c",
                       NULL, 0),
                 QUORATE_TIMEOUT, "query timeout");
}

STARTED_TEST(a_write_that_never_ends_is_refused_by_its_budget)
{
    embedded_stop(n);
    snprintf(n->scratch.path, sizeof n->scratch.path, "%s/small-budget", n->scratch.dir);
    embedded_set(n, "dir", n->scratch.path);
    embedded_set(n, "sql-instructions", "100000");
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");

    expect_error(n,
                 execute(n,
                         "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) "
                         "INSERT INTO t SELECT x FROM c",
                         NULL, 0),
                 QUORATE_SQL, "more than 100000 instructions");
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
}

STARTED_TEST(bad_arguments_are_refused)
{
    static struct quorate_value many[40000];
    struct quorate_value odd = {.type = (enum quorate_type)99};

    expect_error(n, execute(n, "SELECT 1", many, 40000), QUORATE_TOO_BIG,
                 "40000 parameters are over the limit of 32766");
    expect_error(n, execute(n, "SELECT ?", &odd, 1), QUORATE_INVALID, "parameter 1 has the unknown type 99");
    expect_error(n, query(n, (enum quorate_level)17, "SELECT 1", NULL, 0), QUORATE_INVALID,
                 "17 is not a read level");
}

STARTED_TEST(a_command_that_is_too_large_is_refused)
{
    size_t len = 66 * 1024 * 1024;
    char *bytes = calloc(1, len);
    struct quorate_value v = {.type = QUORATE_BLOB, .bytes = bytes, .len = len};

    expect_error(n, execute(n, "SELECT ?", &v, 1), QUORATE_TOO_BIG, "larger");
    v.len = 17 * 1024 * 1024;
    embedded_execute(n, "CREATE TABLE t (x)");
    quorate_limit_calls(60000, NULL);
    expect_ok(n, execute(n, "INSERT INTO t VALUES (?)", &v, 1));
    assert_int_equal(embedded_number(n, "SELECT sum(length(x)) FROM t"), v.len);
    free(bytes);
}

STARTED_TEST(whoever_does_not_care_passes_null)
{
    assert_int_equal(quorate_execute(n->node, "CREATE TABLE t (x)", NULL, 0, NULL, NULL), 0);
    assert_int_equal(quorate_execute(n->node, "CREATE TABLE t (x)", NULL, 0, NULL, NULL), QUORATE_SQL);
    assert_int_equal(quorate_kv_put(n->node, "ns", "k", 1, "v", 1, QUORATE_ANY_VERSION, NULL, NULL), 0);
    assert_int_equal(quorate_kv_delete(n->node, "ns", "k", 1, QUORATE_ANY_VERSION, NULL), 0);
    quorate_result_free(NULL);
    quorate_options_free(NULL);
    quorate_stop(NULL);
}

/* Keys and values. */

static void expect_key(struct embedded *n, enum quorate_level level, const char *key, const char *value,
                       uint64_t version)
{
    void *bytes;
    size_t len;
    uint64_t has;

    expect_ok(n, quorate_kv_get(n->node, level, "ns", key, strlen(key), &bytes, &len, &has, &n->e));
    assert_int_equal(len, strlen(value));
    assert_memory_equal(bytes, value, len);
    assert_int_equal(has, version);
    free(bytes);
}

static int put(struct embedded *n, const char *key, const char *value, uint64_t if_version, uint64_t *version)
{
    return quorate_kv_put(n->node, "ns", key, strlen(key), value, strlen(value), if_version, version, &n->e);
}

STARTED_TEST(a_key_is_put_read_and_deleted)
{
    uint64_t version = 0;
    void *bytes = n;
    size_t len = 77;

    assert_int_equal(put(n, "key", "hello", QUORATE_ANY_VERSION, &version), 0);
    assert_int_equal(version, 1);
    for (enum quorate_level level = QUORATE_NONE; level <= QUORATE_STRONG; level++) {
        expect_key(n, level, "key", "hello", 1);
    }
    assert_int_equal(put(n, "key", "", QUORATE_ANY_VERSION, &version), 0);
    assert_int_equal(version, 2);
    expect_key(n, QUORATE_LINEARIZABLE, "key", "", 2);

    expect_ok(n, quorate_kv_delete(n->node, "ns", "key", 3, QUORATE_ANY_VERSION, &n->e));
    expect_error(n, quorate_kv_get(n->node, QUORATE_LINEARIZABLE, "ns", "key", 3, &bytes, &len, NULL, &n->e),
                 QUORATE_NOT_FOUND, "there is no such key");
    assert_null(bytes);
    assert_int_equal(len, 0);
    expect_error(n, quorate_kv_delete(n->node, "ns", "key", 3, QUORATE_ANY_VERSION, &n->e), QUORATE_NOT_FOUND,
                 "there is no such key");
}

STARTED_TEST(another_version_is_a_conflict)
{
    uint64_t version = 0;

    assert_int_equal(put(n, "key", "one", QUORATE_ANY_VERSION, &version), 0);
    expect_error(n, put(n, "key", "x", version + 1, &version), QUORATE_CONFLICT, "the key has version 1");
    assert_int_equal(version, 1);
    assert_int_equal(put(n, "key", "two", 1, &version), 0);
    assert_int_equal(version, 2);
    expect_error(n, quorate_kv_delete(n->node, "ns", "key", 3, 1, &n->e), QUORATE_CONFLICT,
                 "the key has version 2");
    expect_error(n, put(n, "other", "x", 5, &version), QUORATE_CONFLICT, "there is no such key");
    assert_int_equal(version, 0);
    expect_error(n, quorate_kv_delete(n->node, "ns", "other", 5, 5, &n->e), QUORATE_NOT_FOUND,
                 "there is no such key");
    expect_ok(n, quorate_kv_delete(n->node, "ns", "key", 3, 2, &n->e));
}

STARTED_TEST(a_key_is_created_once)
{
    uint64_t version = 0;

    expect_ok(n, quorate_kv_create(n->node, "ns", "key", 3, "v", 1, &version, &n->e));
    assert_int_equal(version, 1);
    version = 0;
    expect_error(n, quorate_kv_create(n->node, "ns", "key", 3, "w", 1, &version, &n->e), QUORATE_CONFLICT,
                 "the key has version 1");
    assert_int_equal(version, 1);
    expect_key(n, QUORATE_LINEARIZABLE, "key", "v", 1);
}

STARTED_TEST(keys_and_namespaces_out_of_bounds_are_refused)
{
    static char key[5000];
    void *bytes;
    size_t len;

    memset(key, 'k', sizeof key);
    expect_ok(n, quorate_kv_put(n->node, "ns", key, 4096, "v", 1, 0, NULL, &n->e));
    expect_error(n, quorate_kv_put(n->node, "ns", key, 4097, "v", 1, 0, NULL, &n->e), QUORATE_INVALID,
                 "4096");
    expect_error(n, quorate_kv_put(n->node, "ns", "", 0, "v", 1, 0, NULL, &n->e), QUORATE_INVALID, "key");
    expect_error(n, quorate_kv_put(n->node, "n s", "k", 1, "v", 1, 0, NULL, &n->e), QUORATE_INVALID,
                 "namespace");
    expect_error(n, quorate_kv_get(n->node, QUORATE_NONE, "", "k", 1, &bytes, &len, NULL, &n->e),
                 QUORATE_INVALID, "namespace");
    expect_error(n, quorate_kv_delete(n->node, "ns", key, 4097, 0, &n->e), QUORATE_INVALID, "4096");
    expect_error(n, quorate_kv_get(n->node, (enum quorate_level)9, "ns", "k", 1, &bytes, &len, NULL, &n->e),
                 QUORATE_INVALID, "9 is not a read level");
}

STARTED_TEST(binary_keys_are_what_they_are)
{
    void *bytes;
    size_t len;

    expect_ok(n, quorate_kv_put(n->node, "ns", "a\0b", 3, "\0\xff", 2, 0, NULL, &n->e));
    expect_ok(n, quorate_kv_get(n->node, QUORATE_WEAK, "ns", "a\0b", 3, &bytes, &len, NULL, &n->e));
    assert_int_equal(len, 2);
    assert_memory_equal(bytes, "\0\xff", 2);
    free(bytes);
    assert_int_equal(quorate_kv_get(n->node, QUORATE_WEAK, "ns", "a", 1, &bytes, &len, NULL, &n->e),
                     QUORATE_NOT_FOUND);
}

/* What has no address is a mistake of the caller. */

STARTED_TEST(a_length_without_an_address_is_refused)
{
    const struct quorate_value text = {.type = QUORATE_TEXT, .len = 4},
                               blob = {.type = QUORATE_BLOB, .len = 4};
    const struct quorate_value empty = {.type = QUORATE_TEXT};
    void *bytes;
    size_t len;

    embedded_execute(n, "CREATE TABLE t (x)");
    expect_error(n, execute(n, "INSERT INTO t VALUES (?)", &text, 1), QUORATE_INVALID, "address");
    expect_error(n, execute(n, "INSERT INTO t VALUES (?)", &blob, 1), QUORATE_INVALID, "address");
    expect_error(n, quorate_kv_put(n->node, "ns", "k", 1, NULL, 5, 0, NULL, &n->e), QUORATE_INVALID,
                 "address");
    expect_error(n, quorate_kv_create(n->node, "ns", "k", 1, NULL, 5, NULL, &n->e), QUORATE_INVALID,
                 "address");
    expect_error(n, quorate_kv_get(n->node, QUORATE_NONE, "ns", NULL, 5, &bytes, &len, NULL, &n->e),
                 QUORATE_INVALID, "address");
    expect_error(n, execute(n, NULL, NULL, 0), QUORATE_INVALID, "SQL");
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
    expect_ok(n, quorate_kv_put(n->node, "ns", "k", 1, NULL, 0, 0, NULL, &n->e)); /* empty on purpose */
    expect_ok(n, execute(n, "INSERT INTO t VALUES (?)", &empty, 1));
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t WHERE x = ''"), 1);
}

STARTED_TEST(a_call_that_fails_returns_nothing)
{
    struct quorate_result *result = (struct quorate_result *)n;
    void *bytes = n;
    uint64_t version = 7;
    size_t len = 7;

    assert_int_equal(quorate_execute(n->node, "nonsense", NULL, 0, &result, &n->e), QUORATE_SQL);
    assert_null(result);
    assert_int_equal(quorate_kv_get(n->node, QUORATE_NONE, "ns", "k", 1, &bytes, &len, &version, &n->e),
                     QUORATE_NOT_FOUND);
    assert_null(bytes);
    assert_int_equal(len, 0);
    assert_int_equal(version, 0);
}

STARTED_TEST(texts_end_with_a_zero)
{
    static const char *const texts[2][4] = {{"one", "", "A", "two"}, {"three", NULL, "", "last"}};
    void *bytes;
    size_t len;

    embedded_query(n, QUORATE_NONE, "SELECT 'one', '', x'41', 'two' UNION ALL SELECT 'three', 4, '', 'last'");
    for (unsigned i = 0; i < 8; i++) {
        if (texts[i / 4][i % 4] != NULL) {
            assert_string_equal(quorate_result_value(n->result, i / 4, i % 4).bytes, texts[i / 4][i % 4]);
        }
    }
    assert_int_equal(quorate_result_value(n->result, 1, 1).integer, 4);
    expect_ok(n, quorate_kv_put(n->node, "ns", "k", 1, "value", 5, 0, NULL, &n->e));
    expect_ok(n, quorate_kv_get(n->node, QUORATE_NONE, "ns", "k", 1, &bytes, &len, NULL, &n->e));
    assert_string_equal(bytes, "value");
    quorate_free(bytes);
}

/* What an error is. */

static int code_of(struct embedded *n, const char *sql)
{
    assert_int_equal(quorate_execute(n->node, sql, NULL, 0, NULL, &n->e), QUORATE_SQL);
    return quorate_sqlite_code(&n->e);
}

STARTED_TEST(the_code_of_sqlite_tells_which_constraint_failed)
{
    embedded_execute(n, "CREATE TABLE t (a UNIQUE, b NOT NULL, c CHECK (c > 0))");
    embedded_execute(n, "CREATE TABLE s (x INTEGER) STRICT");
    embedded_execute(n, "INSERT INTO t VALUES (1, 1, 1)");
    assert_int_equal(code_of(n, "INSERT INTO t VALUES (1, 1, 1)"), 2067);
    assert_int_equal(code_of(n, "INSERT INTO t VALUES (2, NULL, 1)"), 1299);
    assert_int_equal(code_of(n, "INSERT INTO t VALUES (2, 1, 0)"), 275);
    assert_int_equal(code_of(n, "INSERT INTO s VALUES ('x')"), 3091);
    assert_int_equal(code_of(n, "nonsense"), 1);
    n->e.code = QUORATE_BUSY;
    assert_int_equal(quorate_sqlite_code(&n->e), 0);
    assert_true(quorate_may_retry(QUORATE_BUSY));
    assert_false(quorate_may_retry(QUORATE_UNKNOWN));
    assert_false(quorate_may_retry(QUORATE_SQL));
}

STARTED_TEST(an_error_has_a_reason_also_in_a_copy_and_behind_a_long_text)
{
    code_of(n, "SELECT * FROM nowhere");
    assert_int_equal(quorate_reason(&n->e), QUORATE_NO_SUCH_TABLE);
    assert_string_equal(quorate_errstr(quorate_reason(&n->e)), "no_such_table");

    quorate_execute(n->node, "SELECT assert(0, 'gone', 'go on from 5000000000')", NULL, 0, NULL, &n->e);
    struct quorate_error copy = n->e;
    assert_int_equal(quorate_reason(&copy), QUORATE_GONE);
    assert_int_equal(quorate_reason_number(&copy), 5000000000);

    quorate_execute(n->node, "SELECT assert(0, 'conflict', printf('%.900c', 'x'))", NULL, 0, NULL, &n->e);
    assert_int_equal(quorate_reason(&n->e), QUORATE_CONFLICT);
    assert_int_equal(strlen(n->e.text), 502);

    assert_int_equal(quorate_execute(n->node, NULL, NULL, 0, NULL, &n->e), QUORATE_INVALID);
    assert_int_equal(quorate_reason(&n->e), QUORATE_INVALID);
    assert_int_equal(quorate_reason_number(&n->e), 0);
}

/* What a node tells. */

STARTED_TEST(the_status_names_leader_and_members)
{
    struct quorate_status *status;
    char version[32];

    expect_ok(n, quorate_get_status(n->node, &status, &n->e));
    assert_int_equal(status->id, 1);
    assert_int_equal(status->leader, 1);
    assert_string_equal(status->state, "leader");
    assert_string_equal(status->cluster, "quorate");
    assert_true(status->ready);
    assert_false(status->disk_full);
    assert_int_equal(status->count, 1);
    assert_int_equal(status->members[0]->id, 1);
    assert_string_equal(status->members[0]->address, "127.0.0.1:7700");
    assert_true(status->members[0]->votes && status->members[0]->leads && status->members[0]->reachable);
    quorate_status_free(status);
    snprintf(version, sizeof version, "%d.%d.%d", QUORATE_VERSION_MAJOR, QUORATE_VERSION_MINOR,
             QUORATE_VERSION_PATCH);
    assert_string_equal(quorate_version(), version);
    expect_ok(n, quorate_transfer(n->node, 1, &n->e)); /* it leads already */
}

STARTED_TEST(the_database_file_shrinks)
{
    int64_t bytes[2];

    embedded_execute(n, "CREATE TABLE v (x);"
                        "WITH RECURSIVE c(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM c LIMIT 1000)"
                        " INSERT INTO v SELECT hex(zeroblob(500)) FROM c;"
                        "DELETE FROM v");
    embedded_forget(n);
    expect_ok(n, quorate_vacuum(n->node, 60000, &n->result, &n->e));
    assert_int_equal(quorate_result_rows(n->result), 1);
    assert_string_equal(quorate_result_name(n->result, 3), "error");
    assert_string_equal(quorate_result_value(n->result, 0, 3).bytes, "");
    bytes[0] = quorate_result_value(n->result, 0, 1).integer;
    bytes[1] = quorate_result_value(n->result, 0, 2).integer;
    assert_true(bytes[0] > 1000000 && bytes[1] > 0 && bytes[1] < bytes[0] / 4);
    embedded_execute(n, "VACUUM");
}

static void expect_keys(struct embedded *n, const char *prefix, const char *after, size_t limit,
                        const char *wanted)
{
    char got[100] = "";

    embedded_forget(n);
    expect_ok(n, quorate_kv_list(n->node, QUORATE_LINEARIZABLE, "ns", prefix, strlen(prefix), after,
                                 strlen(after), limit, &n->result, &n->e));
    assert_string_equal(quorate_result_name(n->result, 0), "key");
    for (size_t i = 0; i < quorate_result_rows(n->result); i++) {
        size_t at = strlen(got);
        snprintf(got + at, sizeof got - at, "%s=%s ",
                 (const char *)quorate_result_value(n->result, i, 0).bytes,
                 (const char *)quorate_result_value(n->result, i, 2).bytes);
        assert_in_range(quorate_result_value(n->result, i, 1).integer, 1, INT64_MAX);
    }
    assert_string_equal(got, wanted);
}

STARTED_TEST(keys_are_listed_by_prefix)
{
    static const char *const keys[] = {"user/2", "user/1", "other", "user/3"};

    expect_keys(n, "", "", 10, "");
    for (unsigned i = 0; i < 4; i++) {
        expect_ok(n, quorate_kv_put(n->node, "ns", keys[i], strlen(keys[i]), keys[i] + 4, 1, 0, NULL, &n->e));
    }
    expect_keys(n, "user/", "", 10, "user/1=/ user/2=/ user/3=/ ");
    expect_keys(n, "user/", "", 2, "user/1=/ user/2=/ ");
    expect_keys(n, "user/", "user/2", 2, "user/3=/ ");
    expect_keys(n, "user/", "user/3", 2, "");
    expect_keys(n, "", "", 1, "other=r ");
    embedded_forget(n);
    expect_ok(n, quorate_kv_namespaces(n->node, QUORATE_LINEARIZABLE, &n->result, &n->e));
    assert_int_equal(quorate_result_rows(n->result), 1);
    assert_string_equal(quorate_result_value(n->result, 0, 0).bytes, "ns");
    embedded_forget(n);
    expect_error(n, quorate_kv_list(n->node, QUORATE_NONE, "ns", "", 0, "", 0, 0, &n->result, &n->e),
                 QUORATE_INVALID, "limit");
}

STARTED_TEST(a_procedure_answers_or_says_why_not)
{
    expect_ok(n, quorate_call(n->node, "queue.put", "{\"queue\":\"q\",\"body\":\"hello\"}", NULL, &n->e));
    expect_ok(n, quorate_call(n->node, "queue.take", "{\"queue\":\"q\"}", &n->result, &n->e));
    assert_int_equal(quorate_result_rows(n->result), 1);
    assert_string_equal(quorate_result_name(n->result, 2), "body");
    assert_string_equal(quorate_result_value(n->result, 0, 2).bytes, "hello");
    embedded_forget(n);
    expect_error(n, quorate_call(n->node, "queue.put", NULL, NULL, &n->e), QUORATE_INVALID, "queue");
    expect_error(n, quorate_call(n->node, "nothing", NULL, NULL, &n->e), QUORATE_NOT_FOUND, "nothing");
    expect_error(n, quorate_call(n->node, NULL, NULL, NULL, &n->e), QUORATE_INVALID, "name");
    expect_error(n,
                 quorate_call(n->node, "queue.extend", "{\"id\":1,\"lease\":1,\"visible\":1}", NULL, &n->e),
                 QUORATE_CONFLICT, "lease");
}

STARTED_TEST(an_idempotency_key_is_used_up_by_a_call_that_is_refused)
{
    const struct quorate_value one = {.type = QUORATE_INTEGER, .integer = 1};

    embedded_execute(n, "CREATE TABLE t (x)");
    for (unsigned i = 0; i < 6; i++) {
        expect_ok(n, quorate_idempotency_key("a", &n->e));
        assert_int_not_equal(i == 0   ? execute(n, "INSERT INTO t VALUES (0)", &one, 1)
                             : i == 1 ? execute(n, "BEGIN", NULL, 0)
                             : i == 2 ? quorate_call(n->node, "queue.put", "{", NULL, &n->e)
                             : i == 3 ? quorate_kv_put(n->node, NULL, "k", 1, "v", 1, 0, NULL, &n->e)
                             : i == 4 ? quorate_kv_create(n->node, NULL, "k", 1, "v", 1, NULL, &n->e)
                                      : quorate_kv_delete(n->node, NULL, "k", 1, 0, &n->e),
                             0);
        embedded_execute(n, "INSERT INTO t VALUES (1)");
    }
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 6);
}

STARTED_TEST(calls_may_have_all_the_time_there_is)
{
    quorate_limit_calls(UINT64_MAX, NULL);
    embedded_execute(n, "CREATE TABLE t (x)");
    for (unsigned i = 0; i < 100; i++) {
        embedded_execute(n, "INSERT INTO t VALUES (1)");
    }
}

STARTED_TEST(a_call_with_an_idempotency_key_is_done_once)
{
    char longest[300];

    embedded_execute(n, "CREATE TABLE t (x)");
    for (unsigned i = 0; i < 2; i++) {
        expect_ok(n, quorate_idempotency_key("a", &n->e));
        embedded_execute(n, "INSERT INTO t VALUES (1)");
        assert_int_equal(quorate_result_rows_affected(n->result), 1);
        assert_int_equal(quorate_result_last_insert_id(n->result), 1);
    }
    /* It was for one call. */
    embedded_execute(n, "INSERT INTO t VALUES (1)");
    assert_int_equal(quorate_result_last_insert_id(n->result), 2);

    expect_ok(n, quorate_idempotency_key("a", &n->e));
    expect_error(n, execute(n, "INSERT INTO t VALUES (2)", NULL, 0), QUORATE_CONFLICT,
                 "another request had this idempotency key");
    expect_ok(n, quorate_idempotency_key("b", &n->e));
    expect_ok(n, quorate_idempotency_key(NULL, &n->e));
    expect_ok(n, quorate_kv_put(n->node, "ns", "k", 1, "v", 1, QUORATE_ANY_VERSION, NULL, &n->e));
    memset(longest, 'x', sizeof longest);
    longest[sizeof longest - 1] = 0;
    expect_error(n, quorate_idempotency_key(longest, &n->e), QUORATE_INVALID, "255");
    expect_error(n, quorate_idempotency_key("", &n->e), QUORATE_INVALID, "255");
}
