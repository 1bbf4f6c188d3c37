/* Writes that have an idempotency key. */
#include "storage/execute/idempotency.h"

#include "tests/unit/storage/kit.h"

enum { HOUR_MS = 3600 * 1000 };

static void set_up(struct kit *k)
{
    kit_open_file(k);
    kit_execute(k, "CREATE TABLE t (a UNIQUE)");
}

/* COMMAND with a key. */
static struct buf keyed_in(const char *scope, const char *key, struct buf command)
{
    command_add_key(&command, scope, key, strlen(key), false);
    return command;
}

static struct buf keyed(const char *key, struct buf command)
{
    return keyed_in("POST /db/request", key, command);
}

KIT_TEST(a_repeated_request_gets_the_first_answer_and_does_nothing, set_up)
{
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "write 1/1");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
    kit_execute(k, "DELETE FROM t");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 0");

    kit_reopen(k);
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
}

KIT_TEST(the_first_key_that_a_database_sees_may_be_that_of_a_put, set_up)
{
    struct buf put;

    buf_init(&put, SIZE_MAX);
    command_put_kv_put(&put, kit_cursor("ns"), kit_cursor("key"), kit_cursor("v"), KV_ALWAYS, 0);
    kit_answer(k, keyed("a", put)); /* makes quorate_answers, which the digest counts */
    kit_reopen(k);
    expect_read(k, "SELECT count(*) AS n FROM quorate_answers", "rows n | 1");
}

KIT_TEST(a_retry_that_crosses_its_request_is_done_once, set_up)
{
    for (unsigned i = 0; i < 2; i++) {
        kit_add(k, keyed("a", EXECUTE("INSERT INTO t VALUES (random()) RETURNING a IS NOT NULL AS fine")));
    }
    expect_results(k, "rows fine | 1", "done by 2: rows fine | 1", NULL);
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 1");
}

KIT_TEST(another_request_with_the_same_key_is_refused, set_up)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (2)")), "key of 2");
    expect_answer(
        k,
        keyed("a", sql_command(COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, "INSERT INTO t VALUES (1)", NULL)),
        "key of 2");
    expect_answer(k, keyed("b", REQUEST("INSERT INTO t VALUES (2)")), "write 2/1");
}

/* One of a sender with these permissions. */
static struct buf permitted(uint32_t bits, const char *sql)
{
    const struct rights rights = {.bits = bits};
    struct buf b = REQUEST(sql);

    command_set_rights(&b, &rights);
    return keyed("r", b);
}

KIT_TEST(a_repeated_request_needs_the_permissions_that_its_sender_has_now, set_up)
{
    static const char sql[] = "INSERT INTO t VALUES (1); SELECT count(*) AS n FROM quorate_answers";
    static const char other[] = "INSERT INTO t VALUES (1); SELECT count(*) AS n FROM t";
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (2)"))); /* makes quorate_answers */
    expect_answer(k, permitted(RIGHT_ALL, sql), "...rows n | 1...");

    expect_answer(k, permitted(RIGHT_ALL, sql), "...done by 3: ...");
    expect_answer(k, permitted(RIGHT_ALL | RIGHT_READY, sql), "...done by 3: ...");
    expect_answer(k, permitted(RIGHT_QUERY | RIGHT_EXECUTE, sql), "...may not see its answer...");
    expect_answer(k, permitted(RIGHT_ALL, other), "key of 3");
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 2");
}

KIT_TEST(an_account_with_new_permissions_gets_the_first_answer, set_up)
{
    expect_answer(k, permitted(RIGHT_QUERY | RIGHT_EXECUTE, "INSERT INTO t VALUES (1)"), "write 1/1");
    expect_answer(k, permitted(RIGHT_QUERY | RIGHT_EXECUTE | RIGHT_STATUS, "INSERT INTO t VALUES (1)"),
                  "done by 2: write 1/1");
}

KIT_TEST(keys_of_another_scope_are_others, set_up)
{
    expect_answer(k, keyed_in("PUT /a", "a", put_command("ns", "k", "x", KV_ALWAYS, 0)), "put done v1");
    expect_answer(k, keyed_in("PUT /b", "a", put_command("ns", "k", "x", KV_ALWAYS, 0)), "put done v2");
    expect_answer(k, keyed_in("PUT /a", "a", put_command("ns", "k", "x", KV_ALWAYS, 0)),
                  "done by 2: put done v1");
}

KIT_TEST(what_did_nothing_may_succeed_later, set_up)
{
    expect_answer(k, keyed_in("", "a", put_command("ns", "k", "x", KV_IF_PRESENT, 0)), "put refused v0");
    kit_put(k, "ns", "k", "y");
    expect_answer(k, keyed_in("", "a", put_command("ns", "k", "x", KV_IF_PRESENT, 0)), "put done v2");

    expect_answer(k,
                  keyed("b", sql_command(COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, "INSERT INTO t VALUES (1)",
                                         "INSERT INTO u VALUES (1)", NULL)),
                  "...no such table...");
    expect_answer(k, keyed("c", REQUEST("INSERT INTO u VALUES (1)")), "...no such table...");
    kit_execute(k, "CREATE TABLE u (a)");
    expect_answer(k,
                  keyed("b", sql_command(COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, "INSERT INTO t VALUES (1)",
                                         "INSERT INTO u VALUES (1)", NULL)),
                  "write 1/1; write 1/1");
    expect_answer(k, keyed("c", REQUEST("INSERT INTO u VALUES (1)")), "write 2/1");
}

KIT_TEST(a_statement_that_was_done_beside_a_failed_one_is_not_done_again, set_up)
{
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)", "INSERT INTO u VALUES (1)")),
                  "write 1/1; error no such table: u");
    kit_execute(k, "DELETE FROM t");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)", "INSERT INTO u VALUES (1)")),
                  "done by 2: write 1/1; error no such table: u");
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 0");
}

KIT_TEST(a_write_that_takes_its_entry_back_is_not_kept, set_up)
{
    kit_execute(k, "CREATE TABLE r (a UNIQUE ON CONFLICT ROLLBACK)");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO r VALUES (1), (1)")), "...UNIQUE...");
    kit_execute(k, "DROP TABLE r; CREATE TABLE r (a)");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO r VALUES (1), (1)")), "write 2/2");
}

KIT_TEST(the_failure_of_a_stream_is_kept, set_up)
{
    struct buf command = REQUEST("INSERT INTO t VALUES (1), (1)");

    command_add_stream(&command, &(struct command_stream){.flags = 0});
    kit_add(k, keyed("a", command));
    kit_apply(k);

    expect_read(k, "SELECT count(*) AS n FROM quorate_answers", "rows n | 1");
}

KIT_TEST(a_long_answer_is_not_kept_but_its_key_is, set_up)
{
    const char *sql = "INSERT INTO t VALUES (1) RETURNING hex(zeroblob(10000)) AS a";

    kit_add(k, keyed("a", EXECUTE(sql)));
    kit_apply(k);
    expect_answer(k, keyed("a", EXECUTE(sql)), "done by 2");
}

static struct buf waiting(void)
{
    struct buf b = EXECUTE("DELETE FROM t RETURNING a");

    command_add_key(&b, "", "k", 1, true);
    return b;
}

KIT_TEST(a_call_that_waits_keeps_only_an_answer_with_rows, set_up)
{
    expect_answer(k, waiting(), "rows a");
    kit_execute(k, "INSERT INTO t VALUES (5)");
    expect_answer(k, waiting(), "rows a | 5");
    kit_execute(k, "INSERT INTO t VALUES (6)");
    expect_answer(k, waiting(), "done by 4: rows a | 5");
}

/* With a write of another key in each. */
static void pass_minutes(struct kit *k, unsigned from, unsigned to)
{
    char key[24];

    for (unsigned minute = from; minute < to; minute++) {
        snprintf(key, sizeof key, "minute %u", minute);
        k->time_ms += UINT64_C(59000); /* and a second for the entry */
        kit_answer(k, keyed(key, REQUEST("DELETE FROM t WHERE a = 0")));
    }
}

KIT_TEST(keys_are_free_again_after_an_hour, set_up)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    pass_minutes(k, 0, 59);
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
    pass_minutes(k, 59, 62);
    expect_read(k, "SELECT min(log_index) > 2 AS gone FROM quorate_answers", "rows gone | 1");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (3)")), "write 2/1");
}

static void set_up_rules_2(struct kit *k)
{
    kit_open_file(k);
    k->command_version = COMMAND_VERSION_2;
    kit_execute(k, "CREATE TABLE t (a UNIQUE)");
}

KIT_TEST(by_older_rules_a_key_ends_with_the_time_of_a_day_and_not_with_that_of_hours, set_up_rules_2)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    k->time_ms += 23 * (uint64_t)HOUR_MS;
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
    k->time_ms += 2 * (uint64_t)HOUR_MS;
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (3)")), "write 2/1");
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (3)")), "done by 4: write 2/1");
    expect_read(k, "SELECT number, log_index AS i FROM quorate_answers",
                "rows number:INTEGER,i:INTEGER | 2,4");
}

KIT_TEST(a_clock_that_jumps_ends_no_key, set_up)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    for (unsigned i = 0; i < 10; i++) {
        k->time_ms += (uint64_t)(i % 2 ? -5 : 5) * HOUR_MS;
        pass_minutes(k, i, i + 1);
        expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
    }
}

KIT_TEST(a_clock_that_jumps_by_days_or_years_ends_no_key_however_often, set_up)
{
    static const int64_t hours[][2] = {{25, 25}, {-25, -25}, {9000, -9000}};
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    k->time_ms += 9000 * (uint64_t)HOUR_MS;

    for (unsigned i = 0; i < 3 * 130; i++) {
        char key[24];

        snprintf(key, sizeof key, "%u", i);
        k->time_ms += (uint64_t)(hours[i / 130][i % 2] * HOUR_MS);
        kit_answer(k, keyed(key, put_command("ns", "k", "x", KV_ALWAYS, 0)));
    }

    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
    pass_minutes(k, 0, 64);
    expect_read(k, "SELECT count(*) < 70 AS few FROM quorate_answers", "rows few | 1");
}

KIT_TEST(where_keys_are_rare_ticks_end_them, set_up)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));

    for (unsigned i = 0; i < 63; i++) {
        struct buf tick = REQUEST("SELECT 1");

        if (i == 60) {
            expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")), "done by 2: write 1/1");
        }
        command_put_key(&tick, &(struct command_key){.only_rows = false});
        k->time_ms += HOUR_MS / 3;
        kit_answer(k, tick);
    }

    expect_read(k, "SELECT count(*) AS n FROM quorate_answers", "rows n | 1");
    kit_reopen(k);
    expect_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (3)")), "write 2/1");
}

KIT_TEST(clients_read_the_table_and_do_not_change_it, set_up)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    expect_write(k, "DELETE FROM quorate_answers", "...error...");
    expect_read(k, "SELECT count(*) AS n FROM quorate_answers", "rows n | 1");
}

KIT_TEST(the_digest_is_that_of_the_rows, set_up)
{
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    kit_answer(k, keyed("a", REQUEST("INSERT INTO t VALUES (1)")));
    k->time_ms += 25 * (uint64_t)HOUR_MS;
    kit_answer(k, keyed("b", put_command("ns", "k", "x", KV_ALWAYS, 0)));
    kit_answer(k, keyed("b", put_command("ns", "k", "x", KV_ALWAYS, 0)));
    kit_reopen(k);
}
