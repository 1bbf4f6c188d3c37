#include "storage/functions/functions.h"

#include <math.h>

#include "tests/unit/errors.h"
#include "tests/unit/storage/plain.h"

static double number(sqlite3 *db, const char *sql)
{
    sqlite3_stmt *s;

    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &s, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(s), SQLITE_ROW);
    double value = sqlite3_column_double(s, 0);
    sqlite3_finalize(s);
    return value;
}

/* One connection with SQLite's functions, and one with the store's; MADE in both. */
static void open_pair(sqlite3 *db[2], const char *made)
{
    struct error e;

    db[0] = plain_open(":memory:");
    db[1] = plain_open(":memory:");
    must(rank_attach(db[1], &e), &e);
    plain_run(db[0], made);
    plain_run(db[1], made);
}

static void close_pair(sqlite3 *db[2])
{
    sqlite3_close(db[0]);
    sqlite3_close(db[1]);
}

/* log() of the C library gives another last digit here, with and without fused multiply-add. */
TEST_CASE(ranks_are_the_same_on_every_processor)
{
    sqlite3 *db[2];

    open_pair(db, "CREATE VIRTUAL TABLE f USING fts5(t);"
                  "INSERT INTO f WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c LIMIT 37) "
                  "SELECT iif(x <= 17, 'cat', 'dog') FROM c");
    double weight = (double)logl((37 - 17 + 0.5) / (17 + 0.5));
    assert_true(number(db[1], "SELECT bm25(f) FROM f WHERE f MATCH 'cat' LIMIT 1") == -weight);
    assert_true(number(db[1], "SELECT rank FROM f WHERE f MATCH 'cat' ORDER BY rank LIMIT 1") == -weight);
    close_pair(db);
}

TEST_CASE(ranks_are_those_of_sqlite)
{
    static const char *const asked[] = {
        "SELECT rowid, round(bm25(f), 9) FROM f WHERE f MATCH 'one' ORDER BY rank, rowid LIMIT 20",
        ("SELECT rowid, round(bm25(f, 10, 0.5), 9) FROM f WHERE f MATCH 'one OR \"three four\"' ORDER BY "
         "bm25(f), rowid LIMIT 20"),
        "SELECT rowid, round(rank, 9) FROM f('two NOT three') ORDER BY rank, rowid LIMIT 20",
        "SELECT count(*), round(sum(rank), 6) FROM f WHERE f MATCH 'b : 2* OR five'",
    };
    sqlite3 *db[2];

    open_pair(db, "CREATE VIRTUAL TABLE f USING fts5(a, b);"
                  "INSERT INTO f WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c LIMIT 300) "
                  "SELECT replace(printf('%.*c', x % 7, 'x'), 'x', 'one ') || 'two',"
                  " iif(x % 3, 'three four ', 'one') || x FROM c");
    for (size_t i = 0; i < sizeof asked / sizeof asked[0]; i++) {
        expect_same_answer(db[1], db[0], asked[i]);
    }
    close_pair(db);
}

TEST_CASE(what_is_found_is_marked_as_by_sqlite)
{
    static const char *const found[] = {"one", "two OR four", "\"one two\"", "a : three OR b : one",
                                        "NEAR(one a, 3)"};
    static const char *const asked[] = {
        "highlight(f, 0, '<', '>')",         "highlight(f, 1, '[', NULL)",
        "snippet(f, 0, '<', '>', '...', 5)", "snippet(f, -1, '<', '>', '...', 10)",
        "snippet(f, 1, '<', '>', '...', 3)", "snippet(f, -1, '<', '>', '...', 64)",
    };
    sqlite3 *db[2];

    open_pair(
        db, "CREATE VIRTUAL TABLE f USING fts5(a, b);"
            "INSERT INTO f WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c LIMIT 60) "
            "SELECT replace(replace(printf('%.*c', x, 'x') || 'y', 'xxx', 'one two. '), 'x', 'three: four '),"
            " replace(substr('abcabcbbaaaccbabcbacbbaabcabcaaaccbbbacbacbbabcabcbacbaaabbccbac', x), 'b',"
            " ' one, ') FROM c");
    for (size_t i = 0; i < 5 * sizeof asked / sizeof asked[0]; i++) {
        char sql[300];
        snprintf(sql, sizeof sql, "SELECT rowid, %s FROM f WHERE f MATCH '%s'", asked[i / 5], found[i % 5]);
        expect_same_answer(db[1], db[0], sql);
        assert_true(strlen(plain_ask(db[1], sql)) > 100);
    }
    close_pair(db);
}

/* SQLite's own need minutes. */
TEST_CASE(a_common_word_in_a_long_text_is_marked_quickly)
{
    sqlite3 *db[2];

    open_pair(db, "CREATE VIRTUAL TABLE f USING fts5(t);"
                  "INSERT INTO f SELECT replace(hex(zeroblob(400000)), '0', 'a ')");
    expect_asked(db[1],
                 "SELECT length(highlight(f, 0, '<', '>')), snippet(f, 0, '<', '>', '..', 2), "
                 "length(snippet(f, 0, '<', '>', '..', 500000)) FROM f WHERE f MATCH 'a'",
                 "3200000|<a> <a>..|2000001");
    close_pair(db);
}
