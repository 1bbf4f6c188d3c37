#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/resource.h>

#include <sqlite3.h>

#include "storage/engine/readers.h"
#include "storage/engine/scanner.h"
#include "storage/transfer/dump.h"
#include "tests/unit/storage/behind.h"
#include "tests/unit/storage/kit.h"

static const char endless[] =
    "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c";

static const char long_one[] =
    "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 100000)"
    " SELECT count(*) AS n FROM c";

KIT_TEST(a_statement_that_runs_too_long_is_stopped_and_the_next_one_runs, kit_open_ticking)
{
    uint64_t index;

    assert_string_equal(kit_read(k, QUERY(endless, "SELECT 1 AS x"), 50, &index),
                        "error query timeout; rows x | 1");
    assert_string_equal(
        kit_read(k, sql_command(COMMAND_SQL_QUERY, COMMAND_TRANSACTION, endless, "SELECT 1 AS x", NULL), 50,
                 &index),
        "error query timeout; rows x | 1");
}

KIT_TEST(a_read_sees_all_that_was_applied_since_the_last_one_on_its_connection, kit_open_ticking)
{
    uint64_t index;

    kit_execute(k, "CREATE TABLE t (x)");
    for (unsigned i = 0; i < 3; i++) {
        char count[20];

        snprintf(count, sizeof count, "rows n | %u", i + 1);
        kit_execute(k, "INSERT INTO t VALUES (1)");
        assert_string_equal(kit_read(k, QUERY("SELECT count(*) AS n FROM t"), 0, &index), count);
        assert_int_equal(index, i + 2);
        expect_read(k, "SELECT count(*) AS n FROM t", count);
        assert_string_equal(kit_read(k, QUERY(endless), 50, &index), "error query timeout");
        assert_int_equal(index, i + 2);
    }
}

/* Q_BUSY without a result, or 0 with one. */
static int read_briefly(struct kit *k, struct buf b, unsigned brief_ms)
{
    struct command command = kit_decode(&b);
    struct buf result;
    struct error e;
    uint64_t index;

    buf_init(&result, SIZE_MAX);
    int rc =
        readers_run(store_readers(k->s), &command,
                    (struct read_limits){.timeout_ms = 10000, .brief_ms = brief_ms}, &result, &index, &e);
    assert_int_equal(result.len > 0, rc == 0);
    buf_close(&b);
    buf_close(&result);
    return rc;
}

KIT_TEST(a_read_that_is_not_brief_is_given_back_without_a_result, kit_open_ticking)
{
    assert_int_equal(read_briefly(k, QUERY("SELECT 1 AS x", endless), 50), Q_BUSY);
    assert_int_equal(read_briefly(k, QUERY("SELECT 1 AS x"), 50), 0);

    /* The limit is gone with its command. */
    expect_read(k, long_one, "rows n | 100000");
}

KIT_TEST(a_read_that_ran_out_of_time_does_not_explain_the_failure_of_the_next, kit_open_ticking)
{
    static const char *const reads[] = {"CALL own()", "CALL none()", "CALL log.read('l')", "SELECT * FROM t"};
    RUN(k, "CREATE TABLE t(x)", "CALL log.append('l', 1)", "CALL job.list()",
        "INSERT INTO stored_procedures(name, body) VALUES ('own', 'SELECT * FROM t')");

    for (unsigned ms = 1; ms < 20; ms++) {
        for (unsigned i = 0; i < sizeof reads / sizeof reads[0]; i++) {
            kit_reopen(k); /* its statements are compiled anew */
            read_briefly(k, QUERY(reads[i]), ms);

            expect_read(k, "SELECT (", "error incomplete input");
        }
    }
}

/* SQLite cannot be interrupted in the middle of one: it would keep the thread for brief reads from all
 * others. */
KIT_TEST(a_full_text_search_is_no_brief_read_however_it_is_written, kit_open_ticking)
{
    static const char *const searches[] = {
        "SELECT x FROM t WHERE t MATCH 'a'",  "SELECT x FROM t WHERE x MATCH 'a'",
        "SELECT x FROM t WHERE t = 'a'",      "SELECT x FROM t('a')",
        "SELECT 1 AS x; SELECT * FROM found",
    };
    RUN(k, "CREATE VIRTUAL TABLE t USING fts5(x)", "INSERT INTO t VALUES ('a b')",
        "CREATE VIEW found AS SELECT x FROM t WHERE t MATCH 'a'");

    for (unsigned i = 0; i < sizeof searches / sizeof searches[0]; i++) {
        assert_int_equal(read_briefly(k, QUERY(searches[i]), 1000000), Q_BUSY);
        expect_read(k, searches[i], "rows x | 'a b'");
        assert_int_equal(read_briefly(k, QUERY("SELECT count(*) FROM sqlite_schema"), 1000000), 0);
    }
}

KIT_TEST(a_thread_of_the_program_reads_what_is_applied_or_leaves_it_to_others, kit_open_ticking)
{
    struct buf brief = QUERY("SELECT version FROM quorate_kv"), slow = QUERY(endless), result;
    struct command first = kit_decode(&brief), second = kit_decode(&slow);
    struct error e;
    uint64_t index = 0;

    buf_init(&result, SIZE_MAX);
    for (unsigned i = 1; i < 4; i++) {
        kit_put(k, "ns", "key", "value");
        must(readers_run(store_readers(k->s), &first,
                         (struct read_limits){.brief_ms = 50, .on_caller_thread = true}, &result, &index, &e),
             &e);
        assert_int_equal(index, i);
        buf_clear(&result);
        assert_int_equal(readers_run(store_readers(k->s), &second,
                                     (struct read_limits){.brief_ms = 50, .on_caller_thread = true}, &result,
                                     &index, &e),
                         Q_BUSY);
        assert_int_equal(result.len, 0);
    }
    buf_close(&brief);
    buf_close(&slow);
    buf_close(&result);
}

KIT_TEST(a_timeout_does_not_outlive_its_statement, kit_open_ticking)
{
    uint64_t index;
    char key[20];
    for (unsigned i = 0; i < 500; i++) {
        snprintf(key, sizeof key, "%03u", i);
        kit_add(k, put_command("ns", key, "x", KV_ALWAYS, 0));
    }
    kit_apply(k);
    kit_read(k, QUERY(endless), 50, &index);

    expect_read(k, long_one, "rows n | 100000");
    kit_read(k, QUERY("SELECT 1 AS n"), 50, &index);
    k->clock_ns += 1000000000;
    assert_says(kit_read(k, list_command("ns", "", NULL, 1000, false), 0, &index), "list 000 v1, 001 v1");
}

/* A clock that applies an entry the first time that it is looked at while armed: in the middle of a query. */
struct meddler {
    struct kit *k;
    bool armed;
    uint64_t now;
};

static uint64_t meddle(void *ctx)
{
    struct meddler *m = ctx;

    if (m->armed && ++m->now % 8 == 0) {
        m->armed = false;
        kit_put(m->k, "ns", "a", "meanwhile");
    }
    return m->now;
}

KIT_TEST(an_answer_and_its_index_come_from_one_snapshot, kit_open_file)
{
    static struct meddler m;
    uint64_t index;
    m.k = k;
    k->config.elapsed_ns = meddle;
    k->config.ctx = &m;
    kit_reopen(k);
    kit_put(k, "ns", "a", "before");

    m.armed = true;
    assert_string_equal(
        kit_read(k,
                 QUERY("WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 100000)"
                       " SELECT (SELECT count(*) FROM c) AS n, (SELECT version FROM quorate_kv) AS v",
                       "SELECT version AS v FROM quorate_kv"),
                 10000, &index),
        "rows n,v:INTEGER | 100000,1; rows v:INTEGER | 1");

    assert_false(m.armed);
    assert_int_equal(index, 1);
    assert_int_equal(kit_position(k).index, 2);
    expect_read(k, "SELECT version AS v FROM quorate_kv", "rows v:INTEGER | 2");
}

KIT_TEST(a_reader_sees_a_table_that_was_altered_since_its_last_query, kit_open_file)
{
    k->config.readers = 1;
    kit_reopen(k);
    RUN(k, "CREATE TABLE t (a)", "INSERT INTO t VALUES (1)");
    expect_read(k, "SELECT * FROM t", "rows a | 1");

    kit_execute(k, "ALTER TABLE t ADD COLUMN b DEFAULT 2");

    expect_read(k, "SELECT * FROM t", "rows a,b | 1,2");
}

/* Readers that look again and again while entries are applied, each of which puts both keys. */
struct crowd {
    struct kit *k;
    atomic_bool stop;
    atomic_uint looks, wrong;
};

static void *look(void *arg)
{
    struct crowd *crowd = arg;
    struct buf b = QUERY("SELECT (SELECT version FROM quorate_kv WHERE key = x'61'),"
                         " (SELECT version FROM quorate_kv WHERE key = x'62')"),
               result;
    struct command command = kit_decode(&b);
    struct error e;

    buf_init(&result, SIZE_MAX);
    while (!crowd->stop) {
        struct result_sql item;
        enum result_kind kind;
        uint64_t index;

        buf_clear(&result);
        if (readers_run(store_readers(crowd->k->s), &command, (struct read_limits){}, &result, &index, &e)) {
            crowd->wrong++;
            break;
        }
        struct cursor c = cursor_of(result.data, result.len);
        if (result_decode(&c, &kind, NULL, &e) || !result_next_item(&c, &item) || !result_next_row(&c)) {
            crowd->wrong++;
            break;
        }
        int64_t first = value_get(&c).integer, second = value_get(&c).integer;
        if (first != second || (uint64_t)first != index) {
            crowd->wrong++;
        }
        crowd->looks++;
    }
    buf_close(&b);
    buf_close(&result);
    return NULL;
}

static void check_crowd(struct kit *k)
{
    struct crowd crowd = {.k = k};
    pthread_t threads[4];

    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, look, &crowd), 0);
    }
    for (unsigned i = 0; i < 300 || (crowd.looks < 50 && crowd.wrong == 0); i++) {
        kit_add(k, put_command("ns", "a", "x", KV_ALWAYS, 0));
        kit_add(k, put_command("ns", "b", "x", KV_ALWAYS, 0));
        kit_apply(k);
    }
    crowd.stop = true;
    for (size_t i = 0; i < 4; i++) {
        pthread_join(threads[i], NULL);
    }
    assert_int_equal(crowd.wrong, 0);
    assert_true(crowd.looks >= 50);
}

KIT_TEST(readers_never_see_half_an_entry_of_a_file, kit_open_file)
{
    check_crowd(k);
}

KIT_TEST(readers_keep_the_machines_clock, kit_open_file)
{
    k->time_ms = 1000;
    kit_execute(k, "CREATE TABLE t AS SELECT unixepoch('now') AS at");

    expect_read(k, "SELECT at, unixepoch('now') > 1700000000 AS now FROM t", "rows at,now | 1,1");
}

KIT_TEST(a_result_that_does_not_fit_the_callers_buffer_is_an_error, kit_open_file)
{
    struct buf b = QUERY("SELECT 1"), result;
    struct command command = kit_decode(&b);
    struct error e;
    uint64_t index = 4711;
    buf_init(&result, 8);

    assert_int_equal(readers_run(store_readers(k->s), &command, (struct read_limits){}, &result, &index, &e),
                     Q_TOO_BIG);

    assert_int_equal(index, 4711);
    buf_close(&b);
    buf_close(&result);
}

KIT_TEST(a_scan_finds_what_no_statement_changed, kit_open_file)
{
    struct store_check check;
    k->damaged = true;
    assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    assert_true(check.ok && check.index == 0);
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, x)", "CREATE TABLE u (x)",
        "INSERT INTO t VALUES (1, 'right'), (2, 'right')", "CREATE VIRTUAL TABLE f USING fts5 (x)",
        "INSERT INTO f VALUES ('some words')");
    struct store_position at = kit_position(k);

    assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    assert_true(check.ok);
    assert_int_equal(check.index, 5);
    assert_memory_equal(check.digest, at.digest, DIGEST_BYTES);
    assert_string_equal(check.differing, "");

    behind_run(NULL, k->path, "UPDATE t SET x = 'wrong' WHERE id = 2");
    assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    assert_false(check.ok);
    assert_string_equal(check.differing, "t");
    assert_memory_not_equal(check.digest, at.digest, DIGEST_BYTES);

    behind_run(NULL, k->path, "DELETE FROM f_content; CREATE VIEW v AS SELECT 1");
    assert_int_equal(scanner_check(store_scanner(k->s), &check, NULL), 0);
    assert_string_equal(check.differing, "f_content, t, sqlite_schema");
}

static int forget(void *ctx, const void *p, size_t n, struct error *e)
{
    return 0;
}

KIT_TEST(what_reads_the_whole_content_gives_up_when_the_process_ends, kit_open_file)
{
    const struct dump_out out = {.put = forget};
    struct store_check check;
    struct error e;
    uint64_t index;
    kit_execute(k, "CREATE TABLE t (a)");
    kit_execute(k, "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 5000)"
                   " INSERT INTO t SELECT x FROM c");
    must(scanner_dump(store_scanner(k->s), NULL, &out, &index, &e), &e);

    store_scanner(k->s)->is_cancelled = true;

    assert_int_equal(scanner_dump(store_scanner(k->s), NULL, &out, &index, &e), Q_TIMEOUT);
    assert_int_equal(scanner_check(store_scanner(k->s), &check, &e), Q_TIMEOUT);
    assert_int_equal(scanner_vacuum(store_scanner(k->s), kit_beside(k, "anew"), UINT64_MAX, &index, &e),
                     Q_TIMEOUT);
    expect_read(k, "SELECT count(*) AS n FROM t WHERE a > 0", "rows n | 5000");
}

static void limit_files(rlim_t bytes)
{
    struct rlimit limit;

    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    limit.rlim_cur = bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

KIT_TEST(a_copy_that_finds_no_room_says_why_and_the_store_goes_on, kit_open_file)
{
    struct error e;
    uint64_t index;
    kit_execute(k, "CREATE TABLE t AS SELECT randomblob(500000) AS a");
    signal(SIGXFSZ, SIG_IGN); /* as in the daemon */

    limit_files(100 * 1000);
    assert_int_equal(scanner_vacuum(store_scanner(k->s), kit_beside(k, "anew"), UINT64_MAX, &index, &e),
                     Q_IO);
    limit_files(RLIM_INFINITY);

    assert_says(e.text, kit_beside(k, "anew"));
    assert_says(e.text, strerror(EFBIG));
    must(scanner_vacuum(store_scanner(k->s), kit_beside(k, "again"), UINT64_MAX, &index, &e), &e);
    kit_execute(k, "INSERT INTO t VALUES (1)");
}
