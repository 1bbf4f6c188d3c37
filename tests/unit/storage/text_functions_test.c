#include "storage/functions/functions.h"

#include "base/rng.h"
#include "tests/unit/errors.h"
#include "tests/unit/storage/plain.h"

#define COUNT(a) (sizeof(a) / sizeof(a)[0])

enum { ROUNDS = 6000, VALUE_MAX = 12 };

/* One connection with SQLite's functions, and one with the store's. */
struct pair {
    sqlite3 *sqlites, *stores;
};

static uint64_t below(struct rng *r, uint64_t end)
{
    return rng_between(r, 0, end - 1);
}

static void open_pair(struct pair *p)
{
    struct error e;

    p->sqlites = plain_open(":memory:");
    p->stores = plain_open(":memory:");
    must(text_functions_attach(p->stores, &e), &e);
}

static void close_pair(struct pair *p)
{
    sqlite3_close(p->sqlites);
    sqlite3_close(p->stores);
}

#define PAIR_TEST(name) TEST_CASE_OPENED(name, struct pair, p, open_pair(p), close_pair(p))

struct argument {
    int type;
    size_t n;
    char bytes[VALUE_MAX];
    double real;
};

/* Few different bytes, so that much matches; also half characters, and what is longer than a character may
 * be. */
static struct argument draw(struct rng *r)
{
    static const char alphabet[] = "aaaabbA%%__*?[]-^\\B.\xc3\xa9\xc3\x89\xe2\x82\xac\x80\xf0\x9f\xc0\xff";
    struct argument a = {.type = SQLITE_TEXT, .n = below(r, VALUE_MAX)};
    uint64_t kind = below(r, 40);

    for (size_t i = 0; i < a.n; i++) {
        a.bytes[i] = alphabet[below(r, kind < 30 ? 10 : sizeof alphabet)];
    }
    if (kind == 0) {
        a.type = SQLITE_NULL;
    } else if (kind == 1) {
        a.type = SQLITE_INTEGER;
        a.real = (double)below(r, 12);
    } else if (kind == 2) {
        a.type = SQLITE_FLOAT;
        a.real = (double)below(r, 40) / 4;
    } else if (kind < 6) {
        a.type = SQLITE_BLOB;
    }
    return a;
}

static void bind(sqlite3_stmt *s, int at, const struct argument *a)
{
    switch (a->type) {
    case SQLITE_TEXT: sqlite3_bind_text(s, at, a->bytes, (int)a->n, SQLITE_STATIC); break;
    case SQLITE_BLOB: sqlite3_bind_blob(s, at, a->bytes, (int)a->n, SQLITE_STATIC); break;
    case SQLITE_INTEGER: sqlite3_bind_int64(s, at, (sqlite3_int64)a->real); break;
    case SQLITE_FLOAT: sqlite3_bind_double(s, at, a->real); break;
    }
}

static void assert_same_answer(sqlite3_stmt *a, sqlite3_stmt *b, const struct argument *arguments)
{
    int rc = sqlite3_step(a);
    bool same = sqlite3_step(b) == rc;

    if (same && rc == SQLITE_ROW) {
        for (int i = 0; i < sqlite3_column_count(a); i++) {
            int n = sqlite3_column_bytes(a, i);
            same = same && sqlite3_column_type(a, i) == sqlite3_column_type(b, i) &&
                   sqlite3_column_bytes(b, i) == n &&
                   (n == 0 || memcmp(sqlite3_column_blob(a, i), sqlite3_column_blob(b, i), (size_t)n) == 0);
        }
    } else if (same) {
        same = strcmp(sqlite3_errmsg(sqlite3_db_handle(a)), sqlite3_errmsg(sqlite3_db_handle(b))) == 0;
    }
    if (!same) {
        fail_msg("%s: ?1 = %.*s, ?2 = %.*s, ?3 = %.*s: %s, not %s", sqlite3_sql(a), (int)arguments[0].n,
                 arguments[0].bytes, (int)arguments[1].n, arguments[1].bytes, (int)arguments[2].n,
                 arguments[2].bytes, sqlite3_column_text(b, 0), sqlite3_column_text(a, 0));
    }
    sqlite3_reset(a);
    sqlite3_reset(b);
}

PAIR_TEST(answers_are_those_of_sqlite)
{
    static const char *const asked[] = {
        "SELECT ?1 LIKE ?2, ?1 GLOB ?2, typeof(?1), typeof(?2)",
        "SELECT ?1 LIKE ?2 ESCAPE '\\', ?1 LIKE ?2 ESCAPE '%', ?1 LIKE ?2 ESCAPE '_', ?1 LIKE ?2 ESCAPE 'b'",
        "SELECT ?1 LIKE ?2 ESCAPE ?3",
        "SELECT instr(?1, ?2), instr(?2, ?1), typeof(?1), typeof(?2)",
        "SELECT replace(?1, ?2, ?3), replace(?1, ?3, ?2), replace(?1, 'a', ?2), replace(?1, 'ab', 'a')",
        "SELECT trim(?1, ?2), ltrim(?1, ?2), rtrim(?1, ?2), trim(?1), trim('  ' || ?1 || ' ')",
        "SELECT upper(?1), lower(?1), ltrim(?1), rtrim(?1), typeof(?1)",
    };
    struct rng r;

    rng_init(&r, 7);
    for (size_t i = 0; i < COUNT(asked); i++) {
        sqlite3_stmt *a, *b;

        assert_int_equal(sqlite3_prepare_v2(p->sqlites, asked[i], -1, &a, NULL), SQLITE_OK);
        assert_int_equal(sqlite3_prepare_v2(p->stores, asked[i], -1, &b, NULL), SQLITE_OK);
        for (unsigned round = 0; round < ROUNDS; round++) {
            struct argument arguments[] = {draw(&r), draw(&r), draw(&r)};

            sqlite3_clear_bindings(a);
            sqlite3_clear_bindings(b);
            for (int at = 1; at <= sqlite3_bind_parameter_count(a); at++) {
                bind(a, at, &arguments[at - 1]);
                bind(b, at, &arguments[at - 1]);
            }
            assert_same_answer(a, b, arguments);
        }
        sqlite3_finalize(a);
        sqlite3_finalize(b);
    }
}

PAIR_TEST(many_characters_are_trimmed_as_few)
{
    static const char *const asked[] = {
        "SELECT trim('\xc3\xa9\xe2\x82\xac' || 'xaz' || '\xc3\xa9', group_concat(char(x), '')) FROM (WITH "
        "RECURSIVE c(x) AS "
        "(VALUES(200) UNION ALL SELECT x + 1 FROM c LIMIT 9000) SELECT x FROM c)",
        "SELECT hex(ltrim(CAST(x'f08080808080c3c3a961' AS TEXT), CAST(x'c3c3a9f08080808080' AS TEXT)))",
        "SELECT hex(rtrim(CAST(x'61c3a9a9a9' AS TEXT), CAST(x'a9c3a9' AS TEXT)))",
        "SELECT hex(rtrim(CAST(x'61c3a9a9a9' AS TEXT), CAST(x'c3a9' AS TEXT)))",
    };
    for (size_t i = 0; i < COUNT(asked); i++) {
        expect_same_answer(p->stores, p->sqlites, asked[i]);
    }
}

PAIR_TEST(like_and_glob_use_an_index)
{
    static const char made[] = "CREATE TABLE t (a TEXT, b TEXT COLLATE NOCASE, c); CREATE INDEX i ON t (a);"
                               "CREATE INDEX j ON t (b);"
                               "INSERT INTO t VALUES ('abc', 'ABC', 1), ('abd', 'abd', 2), ('x', 'x', 3)";
    static const char *const asked[] = {
        "EXPLAIN QUERY PLAN SELECT c FROM t WHERE a GLOB 'ab*'",
        "EXPLAIN QUERY PLAN SELECT c FROM t WHERE b LIKE 'ab%'",
        "EXPLAIN QUERY PLAN SELECT c FROM t WHERE b LIKE 'a\\%b%' ESCAPE '\\'",
        "EXPLAIN QUERY PLAN SELECT c FROM t WHERE a LIKE 'ab%'",
        "EXPLAIN QUERY PLAN SELECT c FROM t WHERE b GLOB 'ab*'",
        "SELECT c FROM t WHERE a GLOB 'ab*'",
        "SELECT c FROM t WHERE b LIKE 'aB%'",
        "SELECT c FROM t WHERE b LIKE 'ab_'",
    };
    plain_run(p->sqlites, made);
    plain_run(p->stores, made);
    for (size_t i = 0; i < COUNT(asked); i++) {
        expect_same_answer(p->stores, p->sqlites, asked[i]);
        assert_true(i > 2 || strstr(plain_ask(p->stores, asked[i]), "SEARCH t USING INDEX") != NULL);
    }
}

/* SQLite would need from minutes to months for each. */
PAIR_TEST(long_arguments_take_no_longer_than_reading_them)
{
    static const struct {
        const char *sql, *answer;
    } asked[] = {
        {"SELECT instr(hex(zeroblob(1000000)), hex(zeroblob(500000)) || 1)", "0"},
        {"SELECT length(replace(hex(zeroblob(1000000)), hex(zeroblob(500000)) || 1, 2))", "2000000"},
        {"SELECT length(replace(hex(zeroblob(500000)), '00', 'x'))", "500000"},
        {"SELECT hex(zeroblob(500000)) LIKE '%' || hex(zeroblob(24000)) || '1%'", "0"},
        {"SELECT hex(zeroblob(500000)) GLOB '*' || hex(zeroblob(24000)) || '1*0*'", "0"},
        {"SELECT hex(zeroblob(500000)) LIKE '%' || hex(zeroblob(24000)) || '_' || hex(zeroblob(900))", "1"},
        {"SELECT hex(zeroblob(500000)) LIKE replace(hex(zeroblob(12000)), '0', '%0') || '1'", "0"},
        {"SELECT length(trim(hex(zeroblob(1000000)), (WITH RECURSIVE c(x) AS (VALUES(100) UNION ALL SELECT x "
         "+ 1 FROM c "
         "LIMIT 200000) SELECT group_concat(char(x), '') FROM c) || 0))",
         "0"},
    };
    for (size_t i = 0; i < COUNT(asked); i++) {
        expect_asked(p->stores, asked[i].sql, asked[i].answer);
    }
}

/* It needs a fifth more steps than the limit allows. */
PAIR_TEST(a_pattern_that_cannot_be_matched_quickly_is_an_error)
{
    assert_int_equal(plain_try(p->stores,
                               "SELECT hex(zeroblob(60000)) LIKE '%' || hex(zeroblob(1000)) || '_' || "
                               "hex(zeroblob(1000)) || '1%'"),
                     SQLITE_ERROR);
    assert_string_equal(sqlite3_errmsg(p->stores), "LIKE or GLOB pattern too complex");
}

PAIR_TEST(json_is_patched_as_by_sqlite)
{
    static const char *const asked[] = {
        "SELECT json_patch('{\"a\":1,\"b\":{\"c\":2}}', '{\"a\":null,\"b\":{\"d\":3},\"e\":{\"f\":null}}')",
        "SELECT json_patch('1', '[2]'), typeof(json_patch(NULL, '1')), json_patch('{}', '{\"a:\\\"\":1}')",
        ("SELECT json_array(json_patch('{}', '{}'), 1), json_object('a', json_patch('{\"b\":1}', "
         "json_object('c', 2)))"),
    };
    for (size_t i = 0; i < COUNT(asked); i++) {
        expect_same_answer(p->stores, p->sqlites, asked[i]);
    }
    assert_int_equal(plain_try(p->stores, "SELECT json_patch('{\"a\":', '{}')"), SQLITE_ERROR);
    assert_string_equal(sqlite3_errmsg(p->stores), "malformed JSON");
}

PAIR_TEST(a_patch_with_too_many_keys_is_an_error)
{
    static const char patch[] =
        "SELECT length(json_patch('{}', '{' || group_concat('\"' || x || '\":0') || '}')) FROM "
        "(WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c) SELECT x FROM c LIMIT ";
    char sql[300];

    snprintf(sql, sizeof sql, "%s%d)", patch, 500);
    plain_run(p->stores, sql);
    snprintf(sql, sizeof sql, "%s%d)", patch, 32000);
    assert_int_equal(plain_try(p->stores, sql), SQLITE_ERROR);
    assert_says(sqlite3_errmsg(p->stores), "too many keys");
}

PAIR_TEST(values_have_the_same_limit)
{
    static const char *const asked[] = {
        "SELECT length(replace('aaaaaaaaaa', 'a', '0123456789'))",
        "SELECT length(replace('aaaaaaaaaaa', 'a', '0123456789'))",
        "SELECT length(replace(hex(zeroblob(50)), 'a', 'b'))",
        "SELECT length(replace(hex(zeroblob(49)) || 1, 'a', 'b'))",
        "SELECT length(upper(hex(zeroblob(50))))",
        "SELECT length(upper(hex(zeroblob(49)) || 1))",
        "SELECT length(trim(hex(zeroblob(50)), '12345678'))",
        "SELECT length(trim('a', '123456789'))",
        "SELECT length(replace(hex(zeroblob(49)) || 1, '1', '22'))",
        "SELECT length(replace(hex(zeroblob(49)) || 1, '1', '222'))",
    };
    sqlite3_limit(p->sqlites, SQLITE_LIMIT_LENGTH, 100);
    sqlite3_limit(p->stores, SQLITE_LIMIT_LENGTH, 100);
    for (size_t i = 0; i < COUNT(asked); i++) {
        expect_same_answer(p->stores, p->sqlites, asked[i]);
    }
}
