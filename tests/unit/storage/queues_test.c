/* Priorities, results, lists and deletion of queues (storage/stores/queue.sql), and what they cost. */
#include <inttypes.h>
#include <stdarg.h>

#include "base/rng.h"
#include "storage/engine/private_trial.h"
#include "tests/unit/storage/kit.h"

enum { SQL_MAX = 1000, HOUR_MS = 3600000 };

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = 1800000000000;
    k->tick_ms = 0;
}

/* The answer to SQL, which goes through the log and so has its time. */
__attribute__((format(printf, 2, 3))) static const char *answer(struct kit *k, const char *format, ...)
{
    char sql[SQL_MAX];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(sql, sizeof sql, format, arguments);
    va_end(arguments);
    return kit_answer(k, REQUEST(sql));
}

/* Column I of the first row, an integer. */
static int64_t column(const char *shown, unsigned i)
{
    const char *at = strchr(shown, '|');

    for (; at != NULL && i > 0; i--) {
        at = strchr(at + 1, ',');
    }
    if (at == NULL) {
        fail_msg("no such column: %s", shown);
        return 0;
    }
    return strtoll(at + 1, NULL, 10);
}

/* The bodies in the rows of a take or a list, each of them one letter. Static. */
static const char *bodies(const char *shown)
{
    static char letters[100];
    size_t n = 0;

    assert_memory_equal(shown, "rows id", 7);
    for (const char *row = strchr(shown, '|'); row != NULL; row = strchr(row + 1, '|')) {
        assert_true(n + 1 < sizeof letters);
        letters[n++] = strchr(strchr(row, ',') + 1, ',')[2];
    }
    letters[n] = '\0';
    return letters;
}

static int64_t put(struct kit *k, const char *arguments)
{
    return column(answer(k, "CALL queue.put('q', %s)", arguments), 0);
}

static const char *take(struct kit *k, int max)
{
    return bodies(answer(k, "CALL queue.take('q', %d)", max));
}

/* Calls queue.NAME with the id and the lease of a message, and MORE arguments. */
static const char *as_consumer(struct kit *k, const char *name, int64_t id, const char *more)
{
    return answer(k,
                  "CALL queue.%s(%" PRId64 ", (SELECT lease FROM queue_messages WHERE id = %" PRId64 ")%s)",
                  name, id, id, more);
}

static void expect_of(struct kit *k, const char *name, int64_t id, const char *shown)
{
    char sql[SQL_MAX];

    snprintf(sql, sizeof sql, "CALL queue.%s(%" PRId64 ")", name, id);
    expect_write(k, sql, shown);
}

/* Takes the one message that is ready, for its last attempt, and gives it back. */
static int64_t put_dead(struct kit *k, const char *arguments)
{
    int64_t id = column(answer(k, "CALL queue.put('q', %s, attempts => 1)", arguments), 0);

    take(k, 1);
    as_consumer(k, "retry", id, ", error => 'broken'");
    return id;
}

/* ---- priority ---- */

KIT_TEST(a_take_returns_the_highest_priority_that_is_due_and_then_the_oldest, set_up)
{
    put(k, "'a', delay => '-1d'");
    put(k, "'b', priority => 1");
    put(k, "'c', priority => 9, delay => '1s'");
    put(k, "'d', priority => 5");
    put(k, "'e', priority => 5");
    put(k, "'f'");
    RUN(k, "CALL queue.put('other', 'x', priority => 9)");

    assert_string_equal(take(k, 1), "d");
    assert_string_equal(take(k, 3), "eba");
    k->time_ms += 1000;
    assert_string_equal(take(k, 9), "cf");

    put(k, "'g', priority => 1");
    put(k, "'h'");
    assert_string_equal(take(k, 2), "gh");
}

/* A take marks only 100 of them. */
KIT_TEST(messages_with_a_priority_are_not_delivered_after_their_last_lease, set_up)
{
    for (int i = 0; i < 101; i++) {
        put(k, "'a', priority => 1, attempts => 1");
        take(k, 1);
    }
    k->time_ms += 30000;

    assert_string_equal(take(k, 1), "");
}

KIT_TEST(a_priority_does_not_overtake_within_a_key, set_up)
{
    int64_t first = put(k, "'a', 'key'");
    put(k, "'b', 'key', priority => 9");

    assert_string_equal(take(k, 9), "a");
    put(k, "'c', delay => '-1s'");
    as_consumer(k, "ack", first, "");
    assert_string_equal(take(k, 1), "b");
}

KIT_TEST(a_priority_outlives_a_lease_a_retry_and_a_redrive, set_up)
{
    put(k, "'a'");
    int64_t id = put(k, "'b', 'key', priority => 1, attempts => 3");

    assert_string_equal(take(k, 1), "b");
    k->time_ms += 30000;
    assert_string_equal(take(k, 1), "b");
    as_consumer(k, "retry", id, ", 0");
    assert_string_equal(take(k, 1), "b");
    as_consumer(k, "retry", id, ", 0");
    RUN(k, "CALL queue.redrive('q')");
    assert_string_equal(take(k, 1), "b");
}

KIT_TEST(the_limits_of_a_take_count_all_priorities, set_up)
{
    k->config.result_max = 64 * 1024 * 1024;
    kit_reopen(k);
    for (int i = 0; i < 40; i++) {
        answer(k, "CALL queue.put('q', zeroblob(262144), priority => %d)", i % 2);
    }

    kit_add(k, EXECUTE("CALL queue.take('q', 100)"));
    kit_apply(k);
    expect_read(
        k,
        "SELECT count(*), count(priority) FROM queue_messages LEFT JOIN stored_queue_priorities USING (id) "
        "WHERE lease",
        "... | 32,20");

    RUN(k, "CALL queue.configure('q', running => 33)");
    put(k, "'a', priority => 1");
    put(k, "'b', priority => 1");
    assert_string_equal(take(k, 9), "a");
}

/* The reference sorts all messages, and uses only the priority of stored_queue_priorities. */
KIT_TEST(a_take_agrees_with_sorting_whatever_happened_before, set_up)
{
    static const char *const keys[] = {"NULL", "1", "2"};
    static const char any[] = "(SELECT %s FROM queue_messages ORDER BY (id * %d) %% 101, id LIMIT 1)";
    char id[100], lease[100];
    unsigned taken = 0;
    struct rng rng;

    rng_init(&rng, 11);
    RUN(k, "CALL queue.configure('q', 2, '3s')");
    for (int i = 0; i < 600; i++) {
        uint64_t action = rng_between(&rng, 0, 19);

        k->time_ms += rng_between(&rng, 0, 2) * 250;
        snprintf(id, sizeof id, any, "id", i);
        snprintf(lease, sizeof lease, any, "lease", i);
        if (action < 6) {
            answer(k, "CALL queue.put('q', 'x', %s, %d, priority => %d)", keys[action % 3], i % 4 * 500,
                   i % 10);
        } else if (action < 12) {
            RUN(k, "CALL queue.take('q', 0)"); /* marks dead letters, which unblocks their keys */
            int64_t next =
                column(answer(k, "SELECT ifnull((SELECT id FROM queue_messages m LEFT JOIN "
                                 "stored_queue_priorities USING (id)"
                                 " WHERE failed_at IS NULL AND NOT blocked AND attempts < attempts_max AND"
                                 " m.due_at <= now_ms() ORDER BY priority DESC, m.due_at, id), 0)"),
                       0);
            const char *shown =
                answer(k, "CALL queue.take('q', %s)", i % 2 ? "1" : "1.0"); /* two statements */
            assert_int_equal(*bodies(shown) != '\0' ? column(shown, 0) : 0, next);
            taken += next != 0;
        } else if (action < 17) {
            answer(k, "CALL queue.%s(%s, %s)", action < 15 ? "ack" : "retry", id, lease);
        } else if (action < 19) {
            answer(k, "CALL queue.%s%s)", action == 17 ? "redrive('q', id => " : "cancel(", id);
        } else {
            answer(k, "CALL queue.configure('q', %d)", i % 3 + 1);
        }
    }
    assert_true(taken > 100);
    expect_read(
        k, "SELECT count(*) FROM stored_queue_priorities WHERE id NOT IN (SELECT id FROM queue_messages)",
        "... | 0");
}

/* ---- results ---- */

#define NO_RESULT "rows id...,at"

KIT_TEST(a_result_is_there_from_the_acknowledgement_until_it_expires, set_up)
{
    int64_t id = put(k, "'a', keep => '10s'");
    take(k, 1);
    k->time_ms += 20000;
    expect_of(k, "result", id, NO_RESULT);
    expect_of(k, "result.ready", id, "... | NULL");

    as_consumer(k, "ack", id, ", 42");
    answer(k, "CALL queue.ack(%" PRId64 ", 1, 'repeated')", id);

    expect_of(k, "result.ready", id, "... | 0");
    expect_write(k, "CALL queue.sweep_results.ready()", "... | 1800000030000");
    k->time_ms += 9999;
    expect_write(k, "CALL queue.sweep_results()", "rows changed,more | 0,0");
    expect_of(k, "result", id, "...,'done',42,NULL,1800000020000");
    k->time_ms += 1;
    expect_of(k, "result", id, "error not_found...");
    expect_write(k, "CALL queue.sweep_results()", "... | 1,0");
    expect_write(k, "CALL queue.sweep_results.ready()", "... | NULL");
}

KIT_TEST(an_outcome_is_stored_only_for_keep_or_a_result, set_up)
{
    int64_t plain = put(k, "'a'"), kept = put(k, "'b', keep => '1d'"), answered = put(k, "'c'");
    take(k, 3);

    as_consumer(k, "ack", plain, "");
    as_consumer(k, "ack", kept, "");
    as_consumer(k, "ack", answered, ", 'r'");

    expect_of(k, "result", plain, "error not_found...");
    expect_of(k, "result", answered, "...,'done','r',NULL,...");
    k->time_ms += HOUR_MS;
    expect_of(k, "result", answered, "error not_found...");
    expect_of(k, "result", kept, "...,'done',NULL,NULL,...");
}

KIT_TEST(a_sender_hears_of_a_dead_letter_and_of_a_cancellation, set_up)
{
    int64_t dead = put_dead(k, "'a', keep => '1d'"), lost = put(k, "'b', attempts => 1");
    take(k, 1);
    int64_t waiting = put(k, "'c', keep => '1d'");

    expect_of(k, "result", dead, "...,'failed',NULL,'broken',1800000000000");
    expect_of(k, "result.ready", dead, "... | 0");
    expect_of(k, "result", lost, NO_RESULT);
    expect_of(k, "result.ready", lost, "... | 1800000030000");
    k->time_ms += 30000;
    expect_of(k, "result", lost, "...,'failed',NULL,NULL,1800000030000");
    answer(k, "CALL queue.redrive('q', id => %" PRId64 ")", lost);
    expect_of(k, "result", lost, NO_RESULT);

    expect_of(k, "cancel", dead, "rows id... | ...");
    expect_of(k, "cancel", waiting, "rows id... | ...");
    expect_of(k, "result", dead, "...,'failed',NULL,'broken',...");
    expect_of(k, "result", waiting, "...,'cancelled',NULL,NULL,1800000030000");
}

KIT_TEST(a_sweep_of_large_results_goes_in_steps, set_up)
{
    for (int i = 0; i < 33; i++) {
        int64_t id = put(k, "'a'");
        take(k, 1);
        as_consumer(k, "ack", id, ", zeroblob(262144)");
    }
    k->time_ms += HOUR_MS;

    expect_write(k, "CALL queue.sweep_results()", "... | 32,1");
    expect_write(k, "CALL queue.sweep_results()", "... | 1,0");
}

/* ---- several acknowledgements ---- */

KIT_TEST(a_late_acknowledgement_in_a_batch_does_not_undo_the_others, set_up)
{
    int64_t a = put(k, "'a'"), late = put(k, "'b', keep => '1d'"), c = put(k, "'c', keep => '1d'");
    int64_t lease = column(answer(k, "CALL queue.take('q', 3)"), 3);
    char sql[SQL_MAX], shown[200];
    as_consumer(k, "retry", late, ", 0");
    take(k, 1);

    snprintf(sql, sizeof sql,
             "CALL queue.ack_each(replace('[{\"id\":%" PRId64 ",L,\"result\":{\"n\":1}},{\"id\":%" PRId64
             ",L,\"result\":2},{\"id\":%" PRId64 ",L,\"body\":3}]', 'L', '\"lease\":%" PRId64 "'))",
             a, late, c, lease);
    snprintf(shown, sizeof shown, "rows id,acknowledged | %" PRId64 ",1 | %" PRId64 ",0 | %" PRId64 ",1", a,
             late, c);
    expect_write(k, sql, shown);
    expect_write(k, sql, shown); /* its first answer was lost */

    assert_string_equal(bodies(answer(k, "CALL queue.list('q', 'running')")), "b");
    expect_of(k, "result", a, "...,'done','{\"n\":1}',...");
    expect_of(k, "result", late, NO_RESULT);
    expect_of(k, "result", c, "...,'done',NULL,...");
    expect_write(k, "CALL queue.ack_each('[]')", "rows id,acknowledged");
}

/* ---- lists ---- */

/* The bodies of all pages of MAX messages are EXPECTED. */
static void expect_pages(struct kit *k, const char *state, int max, const char *expected)
{
    char after[100] = "NULL", all[100] = "";

    for (;;) {
        const char *shown = answer(k, "CALL queue.list('q', '%s', %s, %d)", state, after, max);
        const char *page = bodies(shown);
        size_t n = strlen(all);

        if (*page == '\0') {
            break;
        }
        assert_true(strlen(page) <= (size_t)max && n < strlen(expected));
        snprintf(all + n, sizeof all - n, "%s", page);
        snprintf(after, sizeof after, "%s", strrchr(shown, ',') + 1);
    }
    assert_string_equal(all, expected);
}

KIT_TEST(each_message_is_listed_once_in_its_state_with_pages_of_any_size, set_up)
{
    put_dead(k, "'a'");
    put_dead(k, "'b'");
    RUN(k, "CALL queue.put('q', 'c', attempts => 1)", "CALL queue.put('q', 'd', attempts => 1)");
    RUN(k, "CALL queue.put('q', 'e')", "CALL queue.put('q', 'f', 'y')", "CALL queue.put('q', 'g', 'x:1')");
    RUN(k, "CALL queue.put('q', 'h', attempts => 1)", "CALL queue.take('q', 3, '1s')",
        "CALL queue.take('q', 3, '1h')");
    RUN(k, "CALL queue.put('q', 'i', 'y')", "CALL queue.put('q', 'j', 'x:1')",
        "CALL queue.put('q', 'k', 'x:1')");
    RUN(k, "CALL queue.put('q', 'l', delay => '2h')", "CALL queue.put('q', 'm', delay => '1h')",
        "CALL queue.put('q', 'n', delay => '1h')");
    RUN(k, "CALL queue.put('q', 'o')", "CALL queue.put('q', 'p', priority => 3)",
        "CALL queue.put('other', 'x')");
    k->time_ms += 1000;

    for (int max = 1; max <= 5; max++) {
        expect_pages(k, "failed", max, "abcd");
        expect_pages(k, "running", max, "fgh");
        expect_pages(k, "blocked", max, "jki");
        expect_pages(k, "delayed", max, "mnl");
        expect_pages(k, "ready", max, "ope");
    }
    expect_write(k, "CALL queue.stats('q')", "rows ready,running,blocked,failed,... | 3,3,3,4,1000,3");
    expect_write(k, "CALL queue.list('q', 'failed', max => 1)",
                 "...,NULL,'a',0,1,...,1800000000000,'broken','...:1800000000000'");
    expect_write(k, "CALL queue.list('q', 'ready')", "...,NULL,'p',3,0,1800000000000,NULL,NULL,...");
}

KIT_TEST(a_page_of_large_messages_ends_early, set_up)
{
    k->config.result_max = 64 * 1024 * 1024;
    kit_reopen(k);
    for (int i = 0; i < 20; i++) {
        put(k, "zeroblob(262144)");
    }

    kit_add(k, EXECUTE("CALL queue.list('q', 'ready')"));
    kit_apply(k);

    assert_int_equal(k->results.len / 262144, 16);
}

/* ---- redrive and deletion ---- */

KIT_TEST(a_redrive_by_id_returns_only_that_dead_letter, set_up)
{
    put_dead(k, "'a'");
    int64_t dead = put_dead(k, "'b', 'key'"), running = put(k, "'c', 'key', attempts => 1");
    take(k, 1);

    assert_null(strchr(answer(k, "CALL queue.redrive('other', id => %" PRId64 ")", dead), '|'));
    assert_null(strchr(answer(k, "CALL queue.redrive('q', id => %" PRId64 ")", running), '|'));
    assert_int_equal(column(answer(k, "CALL queue.redrive('q', id => %" PRId64 ")", dead), 0), dead);

    expect_pages(k, "failed", 9, "a");
    expect_pages(k, "running", 9, "c");
    expect_pages(k, "blocked", 9, "b");
}

KIT_TEST(a_deletion_by_id_leaves_neither_message_nor_result, set_up)
{
    int64_t ids[] = {put_dead(k, "'a'"), put(k, "'b', priority => 2, keep => '1d'"),
                     put(k, "'c', 'key', keep => '1d'")};
    take(k, 1);
    as_consumer(k, "ack", ids[1], ", 'secret'");
    put(k, "'d', 'key'");

    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(column(answer(k, "CALL queue.delete(%" PRId64 ")", ids[i]), 0), ids[i]);
        assert_null(strchr(answer(k, "CALL queue.delete(%" PRId64 ")", ids[i]), '|'));
    }

    expect_read(k, "SELECT (SELECT count(*) FROM queue_bodies), count(*) FROM stored_queue_results",
                "... | 1,0");
    assert_string_equal(take(k, 9), "d");
}

KIT_TEST(a_queue_is_dropped_in_steps_and_its_settings_go_last, set_up)
{
    put_dead(k, "'a', dedup => 1");
    put(k, "'b', attempts => 1, dedup => 2");
    put(k, "'c', 'key', dedup => 3");
    take(k, 2);
    put(k, "'d', 'key'");
    int64_t awaited = put(k, "'e', delay => '1h', priority => 1, keep => '1d'");
    RUN(k, "CALL queue.configure('q', running => 0)", "CALL queue.configure('other', 2)",
        "CALL queue.put('other', 'x', dedup => 1)");

    for (int left = 3; left > 0; left -= 2) {
        expect_write(k, "CALL queue.drop('q', 2)", "rows more | 1");
        assert_int_equal(column(answer(k, "SELECT count(*) FROM queue_messages WHERE queue = 'q'"), 0), left);
        expect_read(k, "SELECT count(*) FROM queue_settings", "... | 2");
    }
    expect_write(k, "CALL queue.drop('q', 2)", "rows more | 0");

    expect_read(k,
                "SELECT queue FROM queue_messages UNION ALL SELECT queue FROM queue_settings UNION ALL"
                " SELECT queue FROM queue_dedup UNION ALL SELECT queue FROM stored_queue_priorities UNION ALL"
                " SELECT body FROM queue_bodies",
                "rows queue:TEXT | 'other' | 'other' | 'other' | 'x'");
    expect_of(k, "result", awaited, "...,'cancelled',...");
}

KIT_TEST(a_step_of_a_drop_ends_at_its_limit_of_bytes, set_up)
{
    for (int i = 0; i < 33; i++) {
        put(k, "zeroblob(262144)");
    }

    expect_write(k, "CALL queue.drop('q')", "rows more | 1");
    expect_read(k, "SELECT count(*) FROM queue_messages", "... | 1");
}

/* ---- bad input, and older stores ---- */

KIT_TEST(bad_arguments_are_refused_by_name_and_change_nothing, set_up)
{
    static const struct {
        const char *call, *word;
    } bad[] = {
        {"put('q', 1, priority => 10)", "priority"},
        {"put('q', 1, priority => -1)", "priority"},
        {"put('q', 1, priority => 1.5)", "priority"},
        {"put('q', 1, priority => 'high')", "priority"},
        {"put('q', 1, keep => 0)", "keep"},
        {"put('q', 1, keep => 'long')", "duration"},
        {"ack(1, 1, zeroblob(262145))", "result"},
        {"ack_each('[')", "array"},
        {"ack_each('{}')", "array"},
        {"ack_each(x'5b5d')", "array"},
        {"ack_each('[' || replace(hex(zeroblob(1000)), '00', '0,') || '0]')", "1000"},
        {"ack_each('[\"text\"]')", "element 0"},
        {"ack_each((SELECT json_array(json_object('id', id, 'lease', lease), json_object('id', id)) FROM "
         "queue_messages))",
         "element 1"},
        {"ack_each(json_array(json_object('id', 1, 'lease', 1, 'result', hex(zeroblob(131073)))))",
         "256 KiB"},
        {"list('q', 'dead')", "state"},
        {"list('q', 'ready', 7)", "after"},
        {"list('q', 'ready', '7:key')", "after"},
        {"list('q', 'blocked', 'key')", "after"},
        {"drop('q', 0)", "max"},
        {"delete(NULL)", "id"},
    };
    char sql[SQL_MAX], shown[100];

    put(k, "'a'");
    take(k, 1);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        snprintf(sql, sizeof sql, "CALL queue.%s", bad[i].call);
        snprintf(shown, sizeof shown, "error invalid: ...%s...", bad[i].word);
        expect_write(k, sql, shown);
    }
    expect_write(k, "CALL queue.stats('q')", "... | 0,1,0,0,NULL,0");
}

KIT_TEST(a_queue_of_the_last_release_gets_priorities_and_results, set_up)
{
    char sql[SQL_MAX];

    k->command_version = COMMAND_VERSION_1;
    int64_t dead = put(k, "'a', NULL, 0, NULL, '5m', 1"), old = put(k, "'b'");
    take(k, 1);
    as_consumer(k, "retry", dead, ", 0, 'broken'");
    expect_write(k, "CALL queue.put('q', 'c', NULL, 0, NULL, '5m', NULL, 9)", "error invalid...");
    expect_write(k, "CALL queue.redrive('q', 1, 1)", "error invalid...");
    expect_write(k, "CALL queue.drop('q')", "error not_found...");
    expect_read(k, "SELECT count(*) FROM sqlite_schema WHERE name = 'stored_queue_results'", "... | 0");

    k->command_version = COMMAND_VERSION_2;
    snprintf(sql, sizeof sql, "CALL queue.result(%" PRId64 ")", dead);
    expect_read(k, sql, "...,'failed',NULL,'broken',...");
    expect_read(k, "CALL queue.list('q', 'failed')", "...,'a',0,1,...,'broken',...");
    expect_read(k, "CALL queue.sweep_results.ready()", "... | NULL");
    put(k, "'c', priority => 9");

    assert_string_equal(take(k, 2), "cb");
    as_consumer(k, "ack", old, ", 7");
    expect_of(k, "result", old, "...,'done',7,...");
}

/* ---- cost ---- */

enum { WAITING = 100000, OTHERS = 4000, SHAPES = 4 };

/* SQLite's instructions for SQL, which is tried and taken back. */
static uint64_t steps_of(struct kit *k, const char *sql)
{
    const struct trial_limits limits = {.time_ms = k->time_ms,
                                        .write.elapsed_ns = UINT64_C(3600) * 1000000000,
                                        .write.memory = 64 * 1024 * 1024,
                                        .write.bytes = 64 * 1024 * 1024};
    struct buf command = EXECUTE(sql);
    struct trial trial;
    struct error e;

    must(private_trial_run(store_transactions(k->s), &limits, command.data, command.len, &trial, &e), &e);
    buf_close(&command);
    assert_int_equal(trial.end, TRIAL_PASSED);
    assert_true(trial.cost.instructions > 0);
    return trial.cost.instructions;
}

/* The steps of a put with these ARGUMENTS, of a take and of its acknowledgement. All three are done. */
static void measure(struct kit *k, const char *arguments, uint64_t ret_steps[3])
{
    char sql[SQL_MAX];

    snprintf(sql, sizeof sql, "CALL queue.put('q', %s)", arguments);
    ret_steps[0] = steps_of(k, sql);
    RUN(k, sql);
    ret_steps[1] = steps_of(k, "CALL queue.take('q')");
    const char *taken = answer(k, "CALL queue.take('q')");
    snprintf(sql, sizeof sql, "CALL queue.ack(%" PRId64 ", %" PRId64 ")", column(taken, 0), column(taken, 3));
    ret_steps[2] = steps_of(k, sql);
    RUN(k, sql);
}

static void expect_same_cost(struct kit *k, const char *arguments, const uint64_t empty[3])
{
    uint64_t steps[3];

    measure(k, arguments, steps);
    for (int i = 0; i < 3; i++) {
        assert_in_range(steps[i], 1, empty[i] * 11 / 10);
    }
}

/* COUNT messages with ids from FIRST on, all with one time. VALUES: queue, key, due_at, blocked, failed_at.
 */
static void fill(struct kit *k, int first, int count, const char *values, const char *priority)
{
    char sql[SQL_MAX];

    snprintf(sql, sizeof sql,
             "WITH RECURSIVE c(x) AS (VALUES (%d) UNION ALL SELECT x + 1 FROM c LIMIT %d) INSERT INTO"
             " queue_messages(id, attempts_max, bytes, queue, key, due_at, blocked, failed_at)"
             " SELECT x, 10, 1, %s FROM c",
             first, count, values);
    RUN(k, sql);
    snprintf(
        sql, sizeof sql,
        "INSERT INTO stored_queue_priorities SELECT id, queue, %s, iif(blocked OR failed_at, NULL, due_at)"
        " FROM queue_messages WHERE %s > 0 AND id BETWEEN %d AND %d",
        priority, priority, first, first + count - 1);
    RUN(k, sql);
}

KIT_TEST(a_message_without_options_takes_no_more_steps_than_before_there_were_any, set_up)
{
    uint64_t before[3], now[3];

    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL queue.configure('q')");
    measure(k, "'x'", before);
    k->command_version = COMMAND_VERSION_MAX;
    RUN(k, "CALL queue.configure('q')");
    measure(k, "'x'", now);

    assert_in_range(now[0] + now[1] + now[2], 1, before[0] + before[1] + before[2]);
}

KIT_TEST(no_call_costs_more_because_many_messages_wait, set_up)
{
    static const char *const shapes[SHAPES] = {"'x'", "'x', 'key', dedup => next_id(), keep => '1d'",
                                               "'x', priority => 4", "'x', priority => 9"};
    static const char *const others[] = {
        "CALL queue.list('q', 'ready', max => 10)",
        "CALL queue.list('q', 'ready', '1090000:1', 10)",
        "CALL queue.list('q', 'delayed', max => 10)",
        "CALL queue.list('q', 'delayed', '103000:1900000000000', 10)",
        "CALL queue.list('q', 'running', max => 10)",
        "CALL queue.list('q', 'blocked', max => 10)",
        "CALL queue.list('q', 'blocked', '303000:held', 10)",
        "CALL queue.list('q', 'failed', max => 10)",
        "CALL queue.list('q', 'failed', '403000:1', 10)",
        "CALL queue.take('q', 10)",
        "CALL queue.take.ready('q')",
        "CALL queue.ack_each('[{\"id\":400001,\"lease\":1}]')",
        "CALL queue.result(400001)",
        "CALL queue.result.ready(400001)",
        "CALL queue.redrive('q', 10)",
        "CALL queue.redrive('q', id => 403000)",
        "CALL queue.cancel(200000)",
        "CALL queue.delete(400001)",
        "CALL queue.drop('q', 10)",
        "CALL queue.drop('none')",
        "CALL queue.sweep_results()",
        "CALL queue.sweep_results.ready()",
    };
    uint64_t empty[SHAPES][3];

    RUN(k, "CALL queue.configure('q')");
    for (int i = 0; i < SHAPES; i++) {
        measure(k, shapes[i], empty[i]);
    }

    /* Delayed, blocked, dead, and in another queue; with all priorities. */
    fill(k, 100000, OTHERS, "'q', NULL, 1900000000000, 0, NULL", "id % 10");
    fill(k, 200000, 1, "'q', 'held', 1900000000000, 0, NULL", "0");
    fill(k, 300000, OTHERS, "'q', 'held', 1, 1, NULL", "id % 10");
    fill(k, 400000, OTHERS, "'q', NULL, 1, 0, 1", "id % 10");
    fill(k, 500000, OTHERS, "'other', NULL, 1, 0, NULL", "id % 10");
    RUN(k,
        "INSERT INTO stored_queue_results(id, keep, until, state) SELECT id + 500000, 1, nullif(id % 2, 0) * "
        "1900000000000,"
        " 'done' FROM queue_messages WHERE id BETWEEN 400000 AND 499999");
    for (int i = 0; i < SHAPES; i++) {
        expect_same_cost(k, shapes[i], empty[i]);
    }

    /* Ready without a priority, then also with those up to 4. */
    fill(k, 1000000, WAITING, "'q', NULL, 1, 0, NULL", "0");
    expect_same_cost(k, shapes[0], empty[0]);
    expect_same_cost(k, shapes[2], empty[2]);
    fill(k, 2000000, OTHERS, "'q', NULL, 0, 0, NULL", "id % 4 + 1");
    expect_same_cost(k, shapes[2], empty[2]);
    expect_same_cost(k, shapes[3], empty[3]);

    /* A look at each message of one kind would take three steps for each, at least. */
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        uint64_t steps = steps_of(k, others[i]);

        if (steps > OTHERS) {
            fail_msg("%s takes %" PRIu64 " steps", others[i], steps);
        }
    }
}
