/* The rules that the stores keep (storage/stores/). */
#include <inttypes.h>
#include <stdarg.h>

#include "base/rng.h"
#include "storage/stores/stores.h"
#include "tests/unit/storage/kit.h"

enum { NOTHING = -1, CONFLICT = -409, GONE = -410, INVALID = -422 };

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = 1800000000000;
    k->tick_ms = 0;
}

/* The first integer of the first row that SQL answers, or one of the above. */
static int64_t ask(struct kit *k, const char *format, ...) __attribute__((format(printf, 2, 3)));

static int64_t ask(struct kit *k, const char *format, ...)
{
    char sql[1000];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(sql, sizeof sql, format, arguments);
    va_end(arguments);
    bool reads = strncmp(sql, "SELECT", 6) == 0;
    const char *shown = reads ? kit_query(k, sql) : kit_execute(k, sql), *row = strchr(shown, '|');
    if (strncmp(shown, "error conflict: ", 16) == 0) {
        return CONFLICT;
    }
    if (strncmp(shown, "error gone: ", 12) == 0) {
        return GONE;
    }
    if (strncmp(shown, "error invalid: ", 15) == 0) {
        return INVALID;
    }
    if (strncmp(shown, "error", 5) == 0) {
        fail_msg("%s: %s", sql, shown);
    }
    return row != NULL ? strtoll(row + 2, NULL, 10) : NOTHING;
}

static int64_t lease_of(struct kit *k, int64_t id)
{
    return ask(k, "SELECT lease FROM queue_messages WHERE id = %" PRId64, id);
}

KIT_TEST(a_dead_consumers_message_returns_and_becomes_a_dead_letter, set_up)
{
    ask(k, "CALL queue.configure('q', 2)");
    int64_t id = ask(k, "CALL queue.put('q', 'a')");
    assert_int_equal(ask(k, "CALL queue.take('q', 1, '10s')"), id);
    int64_t first = lease_of(k, id);
    assert_int_equal(ask(k, "CALL queue.take('q')"), NOTHING);
    k->time_ms += 10000;
    assert_int_equal(ask(k, "CALL queue.take('q')"), id);
    int64_t second = lease_of(k, id);
    assert_true(second > first);
    assert_int_equal(ask(k, "CALL queue.ack(%" PRId64 ", %" PRId64 ")", id, first), CONFLICT);
    assert_int_equal(ask(k, "CALL queue.extend(%" PRId64 ", %" PRId64 ", '1s')", id, first), CONFLICT);
    assert_int_equal(ask(k, "CALL queue.retry(%" PRId64 ", %" PRId64 ")", id, first), CONFLICT);
    k->time_ms += 30000;
    assert_int_equal(ask(k, "CALL queue.take('q')"), NOTHING);
    assert_int_equal(ask(k, "SELECT count(*) FROM queue_messages WHERE failed_at IS NOT NULL"), 1);
    /* The last consumer was slow, not dead: its work counts. */
    assert_int_equal(ask(k, "CALL queue.ack(%" PRId64 ", %" PRId64 ")", id, second), id);
    assert_int_equal(ask(k, "CALL queue.ack(%" PRId64 ", %" PRId64 ")", id, second), NOTHING);
    assert_int_equal(ask(k, "SELECT count(*) FROM queue_bodies"), 0);
}

KIT_TEST(a_message_can_wait_and_is_put_once, set_up)
{
    int64_t late = ask(k, "CALL queue.put('q', 'late', NULL, '1h')");
    int64_t one = ask(k, "CALL queue.put('q', 'x', NULL, 0, 'd')");
    assert_int_equal(ask(k, "CALL queue.put('q', 'x', NULL, 0, 'd')"), one);
    int64_t urgent = ask(k, "CALL queue.put('q', 'urgent', NULL, '-1h')");
    ask(k, "CALL queue.configure('q', NULL, NULL, 1)");
    assert_int_equal(ask(k, "CALL queue.take('q', 10)"), urgent);
    assert_int_equal(ask(k, "CALL queue.take('q', 10)"), NOTHING);
    assert_int_equal(ask(k, "CALL queue.configure('q', NULL, NULL, -2)"), INVALID);
    ask(k, "CALL queue.configure('q', NULL, NULL, -1)");
    assert_int_equal(ask(k, "CALL queue.take('q', 10)"), one);
    k->time_ms += 3600000;
    ask(k, "CALL queue.sweep()");
    assert_int_equal(ask(k, "SELECT count(*) FROM queue_dedup"), 0);
    assert_int_equal(ask(k, "CALL queue.retry(%" PRId64 ", %" PRId64 ", '2h')", urgent, lease_of(k, urgent)),
                     urgent);
    assert_int_equal(ask(k, "CALL queue.retry(%" PRId64 ", %" PRId64 ", '2h')", one, lease_of(k, one)), one);
    assert_int_equal(ask(k, "CALL queue.take('q', 10)"), late);
    assert_int_equal(ask(k, "CALL queue.put('q', zeroblob(262145))"), INVALID);
    assert_int_equal(ask(k, "CALL queue.put('q', 'x', NULL, 0, NULL, 0, 0)"), INVALID);
}

KIT_TEST(a_take_ends_with_the_message_that_reaches_its_limit_of_bytes, set_up)
{
    k->config.result_max = 64 * 1024 * 1024;
    kit_reopen(k);
    for (int i = 0; i < 70; i++) {
        ask(k, "CALL queue.put('q', zeroblob(%d))", i % 2 == 0 ? 262144 : 1);
    }
    kit_add(k, EXECUTE("CALL queue.take('q', 100)"));
    kit_apply(k);
    assert_int_equal(ask(k, "SELECT count(*) FROM queue_messages WHERE lease IS NOT NULL"), 63);
    assert_true(k->results.len < 9 * 1024 * 1024);
    kit_add(k, EXECUTE("CALL queue.take('q', 100)"));
    kit_apply(k);
    assert_int_equal(ask(k, "SELECT count(*) FROM queue_messages WHERE lease IS NOT NULL"), 70);
}

KIT_TEST(several_takes_whose_answer_is_too_large_take_nothing, set_up)
{
    k->config.result_max = 64 * 1024 * 1024;
    kit_reopen(k);
    for (int i = 0; i < 100; i++) {
        ask(k, "CALL queue.put('q', zeroblob(262144))");
    }
    expect_answer(
        k, TOGETHER("CALL queue.take('q', 100)", "CALL queue.take('q', 100)", "CALL queue.take('q', 100)"),
        "failed too_big...");
    assert_int_equal(ask(k, "SELECT count(*) FROM queue_messages WHERE lease IS NOT NULL"), 0);
}

/* All workers may be dead: nobody takes from the queue, but somebody looks at it. */
KIT_TEST(a_message_whose_last_lease_has_ended_has_failed_at_once, set_up)
{
    int64_t id = ask(k, "CALL queue.put('q', 'a', 'key', 0, NULL, '5m', 1)");
    ask(k, "CALL queue.put('q', 'b', 'key')");
    ask(k, "CALL queue.take('q')");
    expect_write(k, "CALL queue.stats('q')", "... | 0,1,1,0,NULL,0");
    assert_int_equal(ask(k, "CALL queue.redrive('q')"), NOTHING);
    k->time_ms += 30000;
    expect_write(k, "CALL queue.stats('q')", "... | 0,0,1,1,NULL,0");

    assert_int_equal(ask(k, "CALL queue.redrive('q')"), id);
    expect_write(k, "CALL queue.stats('q')", "... | 1,0,1,0,0,0");
}

/* What a consumer that lives through anything believes of one message. */
struct taken {
    int64_t id, lease;
};

/* Consumers that die, repeat and come late. No message is lost or comes back, and of one key never two can be
 * taken. */
KIT_TEST(queues_keep_their_rules_whatever_consumers_do, set_up)
{
    static const char *const keys[] = {"NULL", "'a'", "'b'"};
    struct taken taken[200];
    unsigned held = 0;
    int64_t put = 0, done = 0;
    struct rng rng;

    rng_init(&rng, 7);
    ask(k, "CALL queue.configure('q', 3, '5s')");
    for (int i = 0; i < 1500; i++) {
        uint64_t action = rng_between(&rng, 0, 99);

        k->time_ms += rng_between(&rng, 0, 2) * 250;
        if (action < 30) {
            ask(k, "CALL queue.put('q', 'b', %s, %d)", keys[rng_between(&rng, 0, 2)],
                action % 3 == 0 ? 2000 : 0);
            put++;
        } else if (action < 60 && held < 200) {
            int64_t id = ask(k, "CALL queue.take('q')");
            if (id != NOTHING) {
                taken[held++] = (struct taken){id, lease_of(k, id)};
            }
        } else if (action < 63) {
            ask(k, "CALL queue.redrive('q', 2)");
        } else if (held > 0) {
            unsigned at = (unsigned)rng_between(&rng, 0, held - 1);
            struct taken one = taken[at];
            bool ack = action % 5 < 3;

            taken[at] = taken[--held];
            int64_t said = action % 5 == 4 ? NOTHING /* it dies */
                                           : ask(k, "CALL queue.%s(%" PRId64 ", %" PRId64 ")",
                                                 ack ? "ack" : "retry", one.id, one.lease);
            done += ack && said == one.id;
        }
        assert_int_equal(ask(k, "SELECT count(*) FROM queue_messages"), put - done);
        assert_int_equal(ask(k, "SELECT count(*) FROM (SELECT sum(NOT blocked) AS free FROM queue_messages "
                                "WHERE failed_at IS NULL"
                                " AND key IS NOT NULL GROUP BY key) WHERE free <> 1"),
                         0);
    }
    assert_true(done > 100);
}

KIT_TEST(positions_of_a_log_have_no_gaps_and_are_never_used_again, set_up)
{
    for (int i = 0; i < 5; i++) {
        assert_int_equal(ask(k, "CALL log.append('l', '%.*s', NULL, %d)", i, "xxxxx", i), i + 1);
    }
    assert_int_equal(ask(k, "CALL log.append('l', '', NULL, 4)"), CONFLICT);
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', 3, 0)"), 3);
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', 3, 0)"), 3); /* its first answer was lost */
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', 2, 0)"), CONFLICT);
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', 2)"), CONFLICT);
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', 6)"), GONE);
    assert_int_equal(ask(k, "CALL log.read('l', 0)"), 1);
    assert_int_equal(ask(k, "CALL log.trim('l', NULL, -1)"), INVALID);
    assert_int_equal(ask(k, "CALL log.trim('l', '-1s')"), INVALID);
    assert_int_equal(ask(k, "CALL log.trim('l', NULL, 3)"), 2);
    assert_int_equal(ask(k, "CALL log.read('l', 0)"), GONE);
    assert_int_equal(ask(k, "CALL log.read('l')"), GONE);
    assert_int_equal(ask(k, "CALL log.read('l', 3, 100, 5)"), 3);
    assert_int_equal(ask(k, "CALL log.trim('l', NULL, NULL, 4)"), 2);
    k->time_ms += 1000;
    assert_int_equal(ask(k, "CALL log.trim('l', '1s')"), 1);
    assert_int_equal(ask(k, "SELECT bytes FROM log_ends"), 0);
    assert_int_equal(ask(k, "CALL log.append('l', '')"), 6);
}

KIT_TEST(a_duration_that_is_over_at_once_is_refused, set_up)
{
    static const char *const calls[] = {
        "task.claim('t', 'b'",   "task.extend('t', 1",        "task.save('t', 1, 'x'",
        "queue.take('q', 1",     "queue.extend(1, 1",         "queue.configure('q', NULL",
        "kv.put('n', 'k', 1, 0", "queue.put('q', 1, 2, 0, 3", "rule.add('r', 't', 'at', 's'",
    };
    static const char *const durations[] = {"'0s'", "'-60s'", "0", "-1"};
    char sql[100];

    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        for (size_t d = 0; d < sizeof durations / sizeof durations[0]; d++) {
            snprintf(sql, sizeof sql, "CALL %s, %s)", calls[i], durations[d]);
            expect_write(k, sql, "error invalid: ... must be more than 0");
        }
    }
}

KIT_TEST(an_old_owner_of_a_task_cannot_save, set_up)
{
    int64_t old = ask(k, "CALL task.claim('t', 'a')");
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", '1')", old), 1);
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", '1')", old), 1); /* its first answer was lost */
    assert_int_equal(ask(k, "CALL task.claim('t', 'b')"), CONFLICT);
    k->time_ms += 60000;
    int64_t new = ask(k, "CALL task.claim('t', 'b')");
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", '2')", old), CONFLICT);
    expect_write(k, "CALL task.load('t')", "...'1'...");
    for (int i = 0; i < 20; i++) {
        ask(k, "CALL task.save('t', %" PRId64 ", %d, '60s', 3)", new, i);
    }
    assert_int_equal(ask(k, "SELECT count(*) FROM task_states"), 3);
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", 'new', '60s', 0)", new), INVALID);
    assert_int_equal(ask(k, "SELECT count(*) FROM task_states"), 3);
    ask(k, "CALL task.release('t', %" PRId64 ")", new);
    ask(k, "CALL task.release('t', %" PRId64 ")", new);
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", '2')", new), CONFLICT);
    assert_true(ask(k, "CALL task.claim('t', 'a')") > new);
}

KIT_TEST(a_refused_token_says_whether_the_task_has_an_owner, set_up)
{
    static const struct {
        const char *task, *refusal;
    } tasks[] = {{"owned", "error conflict: ...another owner"},
                 {"released", "error conflict: ...no owner"},
                 {"unknown", "error conflict: ...no owner"}};
    static const char *const calls[] = {"extend", "save", "release", "delete"};
    char sql[80];

    ask(k, "CALL task.claim('owned', 'a')");
    ask(k, "CALL task.release('released', %" PRId64 ")", ask(k, "CALL task.claim('released', 'a')"));
    for (size_t i = 0; i < 3 * sizeof calls / sizeof calls[0]; i++) {
        const char *call = calls[i / 3];

        snprintf(sql, sizeof sql, "CALL task.%s('%s', 1%s)", call, tasks[i % 3].task,
                 strcmp(call, "save") == 0 ? ", 'x'" : "");
        expect_write(k, sql, tasks[i % 3].refusal);
    }
}

KIT_TEST(a_task_whose_agent_is_silent_is_lost_until_another_one_claims_it, set_up)
{
    ask(k, "CALL task.release('done', %" PRId64 ")", ask(k, "CALL task.claim('done', 'a')"));
    ask(k, "CALL task.claim('t', 'a')");
    assert_int_equal(ask(k, "CALL task.lost()"), NOTHING);
    k->time_ms += 61000;
    assert_int_not_equal(ask(k, "CALL task.lost()"), NOTHING);
    ask(k, "CALL task.claim('t', 'b')");
    assert_int_equal(ask(k, "CALL task.lost()"), NOTHING);
}

KIT_TEST(a_deleted_task_leaves_nothing_and_its_old_owner_cannot_save, set_up)
{
    int64_t old = ask(k, "CALL task.claim('t', 'a')");
    k->time_ms += 61000;
    int64_t new = ask(k, "CALL task.claim('t', 'b')");
    ask(k, "CALL task.save('t', %" PRId64 ", '1')", new);
    assert_int_equal(ask(k, "CALL task.delete('t', %" PRId64 ")", old), CONFLICT);
    ask(k, "CALL task.delete('t', %" PRId64 ")", new);

    assert_int_equal(ask(k, "SELECT (SELECT count(*) FROM task_owners) + (SELECT count(*) FROM task_states)"),
                     0);
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", '2')", new), CONFLICT);
    assert_true(ask(k, "CALL task.claim('t', 'a')") > new);
}

KIT_TEST(usage_counts_a_record_once_and_adds_exactly, set_up)
{
    for (int i = 0; i < 10; i++) {
        for (int again = 0; again < 2; again++) {
            ask(k, "CALL usage.record('r%d', 'agent', '{\"cost\":%s,\"tokens\":7}', NULL, 'c%d')", i,
                i % 2 ? "0.1" : "\"0.1\"", i % 2);
        }
    }
    expect_write(k, "CALL usage.total('agent')",
                 "rows period,metric:TEXT,total,records,by,tasks | NULL,'cost',1,10,NULL,0 | "
                 "NULL,'tokens',70,10,NULL,0");
    expect_write(k, "CALL usage.total(NULL, 'c1', 'day')", "...'cost',0.5,5...");
    assert_int_equal(ask(k, "CALL usage.record('x', 'agent', '[1]')"), INVALID);
    for (const char *const *text =
             (const char *const[]){"much", "", "1.234.567", "5-3", "null", "1e99", NULL};
         *text; text++) {
        assert_int_equal(ask(k, "CALL usage.record('x', 'agent', '{\"a\":\"%s\"}')", *text), INVALID);
    }
    assert_int_equal(ask(k, "CALL usage.total('agent', NULL, NULL, 'yesterday')"), INVALID);
    assert_int_equal(ask(k, "CALL usage.total(NULL, NULL, 'week')"), INVALID);
}

KIT_TEST(a_store_needs_its_names, set_up)
{
    ask(k, "CREATE TABLE queue_messages(mine)");
    assert_int_equal(ask(k, "CALL queue.put('q', 1)"), CONFLICT);
    assert_int_equal(ask(k, "SELECT count(*) FROM sqlite_schema"), 1);
    assert_int_equal(ask(k, "CALL log.append('l', 1)"), 1);
}

KIT_TEST(a_log_is_trimmed_to_its_limits, set_up)
{
    for (int i = 0; i < 30; i++) {
        ask(k, "CALL log.append('l%d', 'body')", i % 3);
    }
    assert_int_equal(ask(k, "SELECT since FROM log_surplus"), NOTHING);
    ask(k, "CALL log.configure('l0', NULL, 7)");
    ask(k, "CALL log.configure('l1', NULL, NULL, 12)");
    ask(k, "CALL log.configure('l2', '1m')");
    assert_int_equal(ask(k, "CALL log.sweep()"), 3 + 7);
    assert_int_equal(ask(k, "SELECT group_concat(first * 100 + bytes, '') = '428812140' FROM log_ends"), 1);
    assert_int_equal(ask(k, "CALL log.sweep()"), 0);

    k->time_ms += 70000;
    assert_int_equal(ask(k, "CALL log.sweep()"), 10);
    assert_int_equal(ask(k, "SELECT count(*) FROM log_records"), 7 + 3);
    assert_int_equal(ask(k, "CALL log.append('l2', 'body')"), 11);
    assert_int_equal(ask(k, "CALL log.configure('l2', '-1s')"), INVALID);
    ask(k, "CALL log.configure('l2')");
    assert_int_equal(ask(k, "SELECT count(*) FROM log_limits"), 2);
}

/* The leader calls it without parameters, when its own SELECT says that there is something to do. */
KIT_TEST(what_runs_at_intervals_says_when_it_has_work, set_up)
{
    struct stores_procedure one, ready;
    char name[2 * STORES_NAME_MAX];
    unsigned count = 0;

    for (unsigned i = 0; stores_procedure(i, &one); i++) {
        if (one.every_ms == 0) {
            continue;
        }
        snprintf(name, sizeof name, "%.*s.ready", (int)one.name.n, one.name.p);
        assert_true(stores_find(name, strlen(name), &ready));
        assert_true(ready.reads && !one.reads);
        count++;
    }
    assert_true(count > 0);
    assert_true(stores_find("queue.sweep", 11, &one));
    assert_int_equal(one.every_ms, 10000);
    assert_int_equal(one.parameters.n, strlen("max=1000"));
}

KIT_TEST(a_rule_is_tried_before_it_is_kept, set_up)
{
    k->config.foreign_keys = true;
    kit_reopen(k);
    ask(k, "CREATE TABLE people(id INTEGER PRIMARY KEY, at INTEGER, town TEXT NOT NULL)");
    ask(k, "CREATE TABLE pets(owner REFERENCES people(id) DEFERRABLE INITIALLY DEFERRED)");
    ask(k, "INSERT INTO people VALUES (1, 1, 'Rome'), (2, 2, 'Bonn')");

    expect_write(k, "CALL rule.add('r', 'people', 'et', 's', '1d')", "...et...");
    expect_write(k, "CALL rule.add('r', 'people', 'at', 's', '1d', 'nobody')", "...nobody...");
    expect_write(k,
                 "CALL rule.add('r', 'people', 'at', 's', '1d', NULL,"
                 " '[[\"remove\",\"town\"]]')",
                 "...NOT NULL...");
    ask(k, "CALL rule.add('r', 'people', 'at', 's', '1d')");
    assert_int_equal(ask(k, "SELECT count(*) FROM stored_rules"), 1);
    assert_int_equal(ask(k, "SELECT count(*) FROM people"), 2);

    ask(k, "INSERT INTO pets VALUES (1)");
    expect_write(k, "CALL rule.add('s', 'people', 'at', 's', '1d')", "...FOREIGN KEY...");

    expect_write(k, "CALL rule.add('s', 'nobody', 'at', 's', '1d')", "error not_found...nobody...");
    ask(k, "CREATE TABLE hides(at, \"_RowID_\")");
    assert_int_equal(ask(k, "CALL rule.add('s', 'hides', 'at', 's', '1d')"), INVALID);
}

KIT_TEST(a_rule_leaves_rows_without_a_time, set_up)
{
    static const char *const units[] = {"s", "ms", "iso"};

    ask(k, "CREATE TABLE t(at)");
    ask(k, "CREATE TABLE texts(at TEXT)");
    ask(k, "INSERT INTO t VALUES (NULL), (''), ('none'), ('12'), ('12:00'), (x'31')");
    ask(k, "INSERT INTO texts SELECT * FROM t");
    for (int i = 0; i < 3; i++) {
        ask(k, "CALL rule.add('a', 't', 'at', '%s', '1d')", units[i]);
        ask(k, "CALL rule.add('b', 'texts', 'at', '%s', '1d')", units[i]);
        expect_write(k, "CALL \"rule:a.preview\"", "rows at,rows,of");
        expect_write(k, "CALL \"rule:b.preview\"", "rows at:TEXT,rows,of");
    }
    ask(k, "INSERT INTO t VALUES ('2020-01-01')");
    expect_write(k, "CALL \"rule:a.preview\"", "... | '2020-01-01',1,7");
}

/* Only a hidden row needs a pseudonym to be found. */
KIT_TEST(the_rows_of_a_subject_are_found_without_a_secret, set_up)
{
    ask(k, "CREATE TABLE t(at, who)");
    ask(k, "INSERT INTO t VALUES (1, 'eve'), (1, 'ada')");
    ask(k, "CALL rule.add('r', 't', 'at', 's', '1d', 'who')");
    expect_read(k, "CALL \"rule:r.ready\"(0, 'ada')", "... | 0,'[[2]]',1,2,0");
}

KIT_TEST(a_job_needs_its_procedure, set_up)
{
    ask(k, "CALL job.set('none')");
    expect_write(k, "CALL job.set('none', '1h')", "error not_found...none...");
    ask(k, "INSERT INTO stored_procedures VALUES ('one', NULL, 'SELECT 1')");
    ask(k, "CALL job.set('one', '1h')");
    assert_int_equal(ask(k, "SELECT count(*) FROM stored_jobs"), 1);
}

KIT_TEST(an_interval_that_cannot_be_read_is_no_row, set_up)
{
    ask(k, "CALL job.set('none')"); /* makes the table */
    assert_int_equal(ask(k, "INSERT INTO stored_jobs(name, every) VALUES ('one', '60')"), INVALID);
    ask(k, "INSERT INTO stored_jobs(name, every) VALUES ('one', '60s')");
    assert_int_equal(ask(k, "UPDATE stored_jobs SET every = 'soon'"), INVALID);
}

KIT_TEST(a_number_of_milliseconds_keeps_its_unit_where_text_is_stored, set_up)
{
    ask(k, "CREATE TABLE t(at)");
    ask(k, "CALL job.set('none')"); /* makes the table */
    ask(k, "INSERT INTO stored_procedures VALUES ('one', NULL, 'SELECT 1')");
    ask(k, "CALL job.set('one', 60000)");
    ask(k, "CALL rule.add('r', 't', 'at', 'ms', 60000)");
    expect_read(k, "SELECT ms(every), ms(after) FROM stored_jobs, stored_rules", "...| 60000,60000");
}

/* What a required parameter says is never "none": an acknowledgement without a lease would delete a message.
 */
KIT_TEST(what_a_store_needs_cannot_be_null, set_up)
{
    int64_t id = ask(k, "CALL queue.put('q', 'x')");

    assert_int_equal(ask(k, "CALL queue.ack(%" PRId64 ", NULL)", id), INVALID);
    expect_write(k, "CALL queue.put('q', NULL)", "error invalid: ...body...");
    expect_write(k, "CALL kv.put('ns', 'key', NULL)", "error invalid: ...value...");
}

KIT_TEST(positions_and_counts_may_come_as_text, set_up)
{
    assert_int_equal(ask(k, "CALL log.append('l', '5', NULL, '0')"), 1);
    assert_int_equal(ask(k, "CALL log.append('l', 'b', NULL, '1')"), 2);
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', '1')"), 1);
    assert_int_equal(ask(k, "SELECT typeof(body) = 'text' FROM log_records WHERE position = 1"), 1);
    assert_int_equal(ask(k, "CALL log.trim('l', NULL, '1')"), 1);
    ask(k, "CREATE TABLE t(a)");
    expect_write(k, "CALL changes.commit('t', 'g', 1)", "error not_found...changes.enable");
    ask(k, "CALL changes.enable('t')");
    ask(k, "INSERT INTO t VALUES (1)");
    assert_int_equal(ask(k, "CALL changes.commit('t', 'g', '1')"), 1);
}

/* Statistics from a moment when a queue was short would make SQLite read all of it when it is long. */
KIT_TEST(statistics_of_a_short_queue_do_not_make_a_long_one_slow, set_up)
{
    struct stores_procedure one;

    ask(k, "CALL queue.put('q', 'b', 'k')");
    ask(k, "CALL log.append('l', 'b')");
    ask(k, "CALL task.save('t', (SELECT 1), 'b')");
    ask(k, "CREATE TABLE mine(a PRIMARY KEY)");
    ask(k, "INSERT INTO mine VALUES(1)");
    ask(k, "ANALYZE");
    ask(k, "PRAGMA optimize");
    assert_int_equal(ask(k, "SELECT count(*) FROM sqlite_stat1 WHERE tbl = 'mine'"), 1);
    assert_int_equal(ask(k, "SELECT count(*) FROM sqlite_stat1"), 1);
    for (unsigned i = 0; stores_procedure(i, &one); i++) {
        assert_true(one.name.n > 0 && one.body.n > 0);
    }
}

KIT_TEST(usage_of_any_size_is_added_without_losing_a_digit, set_up)
{
    for (int i = 0; i < 3; i++) {
        ask(k,
            "CALL usage.record(%d, 'a', "
            "'{\"bytes\":5000000000001,\"credit\":\"-8000000000000.000001\",\"e\":\"1.5e2\"}',"
            " consumer_id => %d)",
            i, i % 2);
    }
    ask(k, "CALL usage.record('back', 'b', '{\"credit\":\"8000000000000.000003\"}')");
    expect_read(k, "CALL usage.total()",
                "... | NULL,'bytes',15000000000003,3,NULL,0 | NULL,'credit',-16000000000000,4,NULL,0 | "
                "NULL,'e',450,3,NULL,0");
    expect_read(k, "CALL usage.total('a', by => 'consumer_id')", "...'e',300,2,'0',0 | ...'e',150,1,'1',0");
    expect_read(k, "CALL usage.total('b', 1)", "rows period,metric:TEXT,total,records,by,tasks");
    assert_int_equal(ask(k, "CALL usage.total(by => 'colour')"), INVALID);
}

/* With a budget that is less than a look at each row would take. */
KIT_TEST(a_filter_reads_only_the_rows_that_it_names, set_up)
{
#define MANY "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c WHERE x < 50000) "
    ask(k, "CALL usage.record('a', 'agent', '{\"n\":1}', NULL, 'mine')");
    ask(k, "CALL blob.list()");
    RUN(k, MANY "INSERT INTO usage_records SELECT x, x, 'busy', NULL, 'other', x FROM c",
        MANY "INSERT INTO blob_names SELECT 100000 + x, x, 0, '', '', 0 FROM c");
    RUN(k, "CALL queue.configure('long', 3)",
        MANY "INSERT INTO queue_messages(id, queue, due_at, attempts_max, bytes) SELECT x, 'long', 0, 3, 0 "
             "FROM c");
    k->budget = BATCH_BUDGET_LEAST;

    RUN(k, "CALL queue.configure('long', 3)", "CALL queue.configure('long', running => 1)",
        "CALL queue.configure('short', 1)");
    expect_write(k, "CALL usage.total(consumer_id => 'mine')", "...'n',1,1,NULL,0");
    expect_write(k, "CALL usage.total('agent')", "...'n',1,1,NULL,0");
    expect_write(k, "CALL usage.total(from => 60000)", "...'n',1,1,NULL,0");
    expect_write(k, "CALL usage.summary('busy', from => '1970-01-01T00:00:50Z')", "... | NULL,0,0,0,0,1");
    expect_write(k, "CALL blob.list('1', '149999')", "rows ... | '150000',0,'','',0");
    expect_write(k, "CALL blob.list('15')", "rows ... | '150000',0,'','',0");
    expect_write(k, "CALL usage.total()", "failed ...");
#undef MANY
}

KIT_TEST(messages_that_wait_for_their_time_are_counted, set_up)
{
    int64_t id = ask(k, "CALL queue.put('q', 'fails')");

    ask(k, "CALL queue.put('q', 'later', delay => '1h')");
    ask(k, "CALL queue.take('q')");
    expect_read(k, "CALL queue.stats('q')",
                "rows ready,running,blocked,failed,oldest,delayed | 0,1,0,0,NULL,1");
    ask(k, "CALL queue.retry(%" PRId64 ", %" PRId64 ")", id, lease_of(k, id));
    expect_read(k, "CALL queue.stats('q')", "... | 0,0,0,0,NULL,2");
}

KIT_TEST(a_position_behind_the_end_of_a_log_is_gone, set_up)
{
    ask(k, "CALL log.append('l', 'a')");
    assert_int_equal(ask(k, "CALL log.read('l', 2)"), NOTHING);
    assert_int_equal(ask(k, "CALL log.read('l', 3)"), GONE);
    assert_int_equal(ask(k, "CALL log.read.ready('l', 3)"), GONE);
    assert_int_equal(ask(k, "CALL log.read('none')"), NOTHING);
    assert_int_equal(ask(k, "CALL log.read('none', 2)"), GONE);
    assert_int_equal(ask(k, "CALL log.commit('l', 'g', -1)"), INVALID);
    RUN(k, "CREATE TABLE t(a)", "CALL changes.enable('t')", "INSERT INTO t VALUES (1)");
    expect_read(k, "CALL changes.read.ready('t', 900)", "... | 0");
}

KIT_TEST(a_log_keeps_its_limits_while_it_is_written, set_up)
{
    expect_write(k, "CALL log.configure('l', '1h')", "... | 'l',3600000,NULL,NULL");
    expect_write(k, "CALL log.configure('l', count => 2, bytes => 99)", "... | 'l',3600000,2,99");
    expect_write(k, "CALL log.configure('l', '-1', bytes => -1)", "... | 'l',NULL,2,NULL");
    for (int i = 1; i <= 5; i++) {
        assert_int_equal(ask(k, "CALL log.append('l', zeroblob(%d))", i), i);
    }
    expect_read(k, "SELECT first, last, bytes, (SELECT count(*) FROM log_records) FROM log_ends",
                "... | 4,5,9,2");
    assert_int_equal(ask(k, "CALL log.configure('l', count => -1)"), NOTHING);
}

KIT_TEST(a_claim_has_the_newest_data_if_it_is_short, set_up)
{
    ask(k, "CALL task.save('t', %" PRId64 ", 'state')", ask(k, "CALL task.claim('t', 'a')"));
    expect_write(k, "CALL task.claim('t', 'a')", "...,1,'state'");
    ask(k, "CALL task.save('t', (SELECT token FROM task_owners), printf('%%.15001c', 'x'))");
    expect_write(k, "CALL task.claim('t', 'a')", "...,2,NULL");
    expect_write(k, "CALL task.claim('t', 'a', bytes => 15001)", "...,2,'xx...");
}

#define TOKEN "(SELECT token FROM task_owners)"

KIT_TEST(a_lease_is_renewed_for_as_long_as_the_claim_has_asked, set_up)
{
    RUN(k, "CALL task.claim('t', 'a', '1h')", "CALL task.claim('t', 'a', '5s')");
    k->time_ms += 1000;

    expect_write(k, "CALL task.save('t', " TOKEN ", 'x')", "... | 1,1800000006000");
    expect_write(k, "CALL task.extend('t', " TOKEN ", '9s')", "... | 1800000010000");
    expect_write(k, "CALL task.extend('t', " TOKEN ")", "... | 1800000006000");
    expect_write(k, "CALL task.save('t', " TOKEN ", 'x', '7s')", "... | 1,1800000008000");
    RUN(k, "CALL task.delete('t', " TOKEN ")");
    assert_int_equal(ask(k, "SELECT count(*) FROM stored_task_leases"), 0);
}

KIT_TEST(a_claim_of_rules_1_is_renewed_for_a_minute, set_up)
{
    k->command_version = COMMAND_VERSION_1;
    RUN(k, "CALL task.claim('t', 'a', '5s')");
    expect_write(k, "CALL task.save('t', " TOKEN ", 'x')", "... | 1,1800000060000");
    k->command_version = COMMAND_VERSION_MAX;
    k->time_ms += 1000;

    expect_write(k, "CALL task.save('t', " TOKEN ", 'x')", "... | 1,1800000061000");
    expect_write(k, "CALL task.extend('t', " TOKEN ")", "... | 1800000061000");
}

KIT_TEST(a_key_that_is_touched_stays_with_its_version, set_up)
{
    ask(k, "CALL kv.put('n', 'k', 'v', ttl => '10s')");
    assert_int_equal(ask(k, "CALL kv.touch('n', 'k', '1m', 2)"), CONFLICT);
    assert_int_equal(ask(k, "CALL kv.touch('n', 'k', '1m', 1)"), k->time_ms + 60000);
    k->time_ms += 59000;
    assert_int_equal(ask(k, "CALL kv.get('n', 'k')"), 1);
    k->time_ms += 1000;
    expect_write(k, "CALL kv.touch('n', 'k', '1m')", "error not_found...");
}

KIT_TEST(a_key_is_read_and_touched_in_one_step, set_up)
{
    ask(k, "CALL kv.put('n', 'k', 'v', ttl => '10s')");

    expect_write(k, "CALL kv.get_and_touch('n', 'k', '1m', '*')", "... | 1800000060000,1,x'76'");
    assert_int_equal(ask(k, "CALL kv.get_and_touch('n', 'k', '1h', 2)"), CONFLICT);
    assert_int_equal(ask(k, "CALL kv.get_and_touch('n', 'k', '1h', 'one')"), INVALID);
    assert_int_equal(ask(k, "CALL kv.get_and_touch('n', 'k', '0s')"), INVALID);
    k->time_ms += 59999;
    assert_int_equal(ask(k, "CALL kv.get('n', 'k')"), 1);
    k->time_ms += 1;
    expect_write(k, "CALL kv.get_and_touch('n', 'k', '1m')", "error not_found...");
}

KIT_TEST(null_for_a_parameter_of_a_store_is_its_default, set_up)
{
    int64_t id = ask(k, "CALL queue.put('q', 'x', NULL, NULL)");

    assert_int_equal(ask(k, "CALL queue.take('q', NULL)"), id);
}

KIT_TEST(arguments_may_have_names, set_up)
{
    expect_write(k, "CALL log.append(body => max(1, 2) || ',a => b', log=>'l', key /* */ => 3 >= 2)",
                 "... | 1");
    expect_read(k, "CALL log.read('l', max => 1)", "...,'1','2,a => b'");
    expect_write(k, "CALL log.append('l', bodi => 1)", "error invalid: ...did you mean body?");
    expect_write(k, "CALL log.append('l', body =>)", "error ...");
}

KIT_TEST(a_call_leaves_last_insert_rowid_and_changes_as_they_were, set_up)
{
    RUN(k, "CREATE TABLE t(id INTEGER PRIMARY KEY)", "CREATE TABLE seen(n)",
        "CREATE TRIGGER s AFTER DELETE ON t BEGIN UPDATE seen SET n = n WHERE 0; INSERT INTO seen VALUES "
        "(changes()); END");
    expect_answer(k,
                  REQUEST("INSERT INTO t VALUES (2), (3), (4)", "CALL queue.put('q', 1)",
                          "CALL queue.cancel(0)", "SELECT last_insert_rowid(), changes()",
                          "DELETE FROM t WHERE id = 2", "SELECT changes(), n FROM seen"),
                  "...; rows ... | 4,3; write 4/1; rows ... | 1,0");
    expect_answer(k,
                  REQUEST("INSERT INTO t VALUES (5), (6)", "CALL queue.put('q', NULL)",
                          "SELECT last_insert_rowid(), changes()"),
                  "...; error invalid...; rows ... | 6,2");
    expect_answer(k, REQUEST("CALL queue.put('q', 1); SELECT last_insert_rowid(), changes()"), "... | 0,0");
    expect_answer(k, /* so many rows are restored in another way */
                  REQUEST("WITH RECURSIVE n(i) AS (VALUES(11) UNION ALL SELECT i + 1 FROM n WHERE i < 1011)"
                          " INSERT INTO t SELECT i FROM n",
                          "CALL queue.put('q', 1)", "SELECT last_insert_rowid(), changes()"),
                  "... | 1011,1001");
}

KIT_TEST(times_of_another_unit_refuse_a_rule, set_up)
{
    RUN(k, "CREATE TABLE t(s, ms, iso, none)",
        "INSERT INTO t VALUES (1700000000, 1700000000000, '2023-11-14', NULL), (0, 0, '', 0)");
    expect_write(k, "CALL rule.add('r', 't', 's', 'ms', '1d')",
                 "error invalid: ...unit s, such as 1700000000...");
    expect_write(k, "CALL rule.add('r', 't', 'ms', 's', '1d')", "error invalid: ...unit ms,...");
    expect_write(k, "CALL rule.add('r', 't', 'iso', 's', '1d')", "error invalid: ...unit iso,...");
    expect_write(k, "CALL rule.add('r', 't', 's', 'iso', '1d')", "error invalid: ...unit s,...");
    RUN(k, "CALL rule.add('r', 't', 's', 's', '1d')", "CALL rule.add('r', 't', 'ms', 'ms', '1d')",
        "CALL rule.add('r', 't', 'iso', 'iso', '1d')", "CALL rule.add('r', 't', 'none', 'ms', '1d')");
}

KIT_TEST(versions_that_the_caller_numbers_stay_until_they_are_forgotten, set_up)
{
    for (int version = 30; version >= 0; version -= 2) {
        assert_int_equal(ask(k, "CALL task.put('t', %d, 'state %d')", version, version), version);
    }
    RUN(k, "CALL task.put('other', 30, 'x')", "CALL task.put('t', '4', 'replaced')");

    expect_read(k, "CALL task.versions('t')",
                "... | 0,NULL,1800000000000 | 2,NULL,... | 30,NULL,1800000000000");
    expect_read(k, "CALL task.load('t')", "... | 30,NULL,1800000000000,'state 30'");
    expect_read(k, "CALL task.load('t', 4)", "...'replaced'");
    assert_int_equal(ask(k, "CALL task.lost()"), NOTHING);
    assert_int_equal(ask(k, "CALL task.forget('t', 30)"), 1);
    assert_int_equal(ask(k, "CALL task.forget('t', 30)"), 0);
    assert_int_equal(ask(k, "CALL task.forget('t', 2)"), 1);
    assert_int_equal(ask(k, "CALL task.load('t')"), 28);
    assert_int_equal(ask(k, "CALL task.forget('t')"), 14);
    assert_int_equal(ask(k, "CALL task.versions('t')"), NOTHING);
    assert_int_equal(ask(k, "CALL task.forget('other', 30)"), 1);
    assert_int_equal(ask(k, "SELECT count(*) FROM task_owners"), 0);
    for (const char *const *bad = (const char *const[]){"-1", "1.5", "1e16", "'one'", "NULL", NULL}; *bad;
         bad++) {
        assert_int_equal(ask(k, "CALL task.put('t', %s, 'x')", *bad), INVALID);
    }
}

KIT_TEST(while_a_task_is_held_only_its_owner_puts_and_forgets, set_up)
{
    ask(k, "CALL task.put('t', 7, 'seven')");
    assert_int_equal(ask(k, "CALL task.put('t', 8, 'x', 1)"), CONFLICT);
    int64_t old = ask(k, "CALL task.claim('t', 'ada', '1s')");

    assert_int_equal(ask(k, "CALL task.put('t', 8, 'x')"), CONFLICT);
    assert_int_equal(ask(k, "CALL task.forget('t')"), CONFLICT);
    assert_int_equal(ask(k, "CALL task.save('t', %" PRId64 ", 'eight')", old), 8);
    assert_int_equal(ask(k, "CALL task.put('t', 20, 'twenty', %" PRId64 ")", old), 20);
    k->time_ms += 60000;
    assert_int_equal(ask(k, "CALL task.put('t', 9, 'nine')"), 9);
    expect_read(k, "CALL task.versions('t')", "... | 7,NULL,... | 8,'ada',... | 9,NULL,... | 20,'ada',...");
    expect_write(k, "CALL task.claim('t', 'bob')", "...,20,'twenty'");
    assert_int_equal(ask(k, "CALL task.put('t', 21, 'late', %" PRId64 ")", old), CONFLICT);
    assert_int_equal(ask(k, "CALL task.forget('t', token => %" PRId64 ")", old), CONFLICT);
    assert_int_equal(ask(k, "CALL task.forget('t', token => (SELECT token FROM task_owners))"), 4);
    assert_int_equal(ask(k, "CALL task.save('t', (SELECT token FROM task_owners), 'anew')"), 1);
}

KIT_TEST(times_are_read_as_iso_8601, set_up)
{
    static const struct {
        const char *time, *ms;
    } rows[] = {
        {"'1970-01-01'", "0"},
        {"'2024-02'", "1706745600000"},
        {"'2024-02-29'", "1709164800000"},
        {"'2024-02-29T10'", "1709200800000"},
        {"'2024-02-29 10:30'", "1709202600000"},
        {"'2024-02-29t10:30:01z'", "1709202601000"},
        {"'2024-02-29T10:30:01.5Z'", "1709202601500"},
        {"'2024-02-29T10:30:01,123999999+00:00'", "1709202601123"},
        {"'2024-02-29T16:00:00+05:30'", "1709202600000"},
        {"'2024-02-29T07:00:00-0330'", "1709202600000"},
        {"'2024-03-01T00:30+14'", "1709202600000"},
        {"'2016-12-31T23:59:60Z'", "1483228800000"},
        {"'1969-12-31T23:59:59.999'", "-1"},
        {"'0001-01-01'", "-62135596800000"},
        {"'9999-12-31T23:59:59.999'", "253402300799999"},
        {"'2024'", "2024"},
        {"'-5'", "-5"},
        {"'1.5'", "1.5"},
        {"1709202600000", "1709202600000"},
        {"NULL", "NULL"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (ask(k, "SELECT unix_ms(%s) IS %s", rows[i].time, rows[i].ms) != 1) {
            fail_msg("%s is not %s", rows[i].time, rows[i].ms);
        }
    }
}

KIT_TEST(a_wrong_time_names_its_cause, set_up)
{
    static const struct {
        const char *time, *cause;
    } rows[] = {
        {"'2023-02-29'", "day"},
        {"'2023-04-00'", "day"},
        {"'2023-13-01'", "month must"},
        {"'2023-00-01'", "month must"},
        {"'2023-01-01T24:00'", "hour"},
        {"'2023-01-01T10:60'", "minute"},
        {"'2023-01-01T10:00:61'", "second"},
        {"'2023-01-01T10:00+24:00'", "offset"},
        {"'2023-01-01T10:00:00.'", "write"},
        {"'2023-01-01T10:00Z+01'", "write"},
        {"'2023-01-01T'", "write"},
        {"'2023-1-1'", "write"},
        {"'2023-01-01' || char(0)", "write"},
        {"'now'", "write"},
        {"''", "write"},
        {"x'31'", "blob"},
    };
    char sql[100], shown[100];

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        snprintf(sql, sizeof sql, "SELECT unix_ms(%s)", rows[i].time);
        snprintf(shown, sizeof shown, "error invalid: ...%s...", rows[i].cause);
        expect_read(k, sql, shown);
    }
    assert_int_equal(ask(k, "CALL usage.record('r', 'a', '{}', at => '2023-02-29')"), INVALID);
    assert_int_equal(ask(k, "CALL usage.query('a', to => '2023-02-29')"), INVALID);
    assert_int_equal(ask(k, "CALL usage.total('a', to => '2023-02-29')"), INVALID);
    assert_int_equal(ask(k, "CALL usage.summary('a', to => '2023-02-29')"), INVALID);
    ask(k, "CALL audit.configure(0)");
    assert_int_equal(ask(k, "CALL audit.list('2023-02-29')"), INVALID);
}

KIT_TEST(a_summary_has_the_usual_metrics_and_the_tasks_of_each_period, set_up)
{
    RUN(k,
        "CALL usage.record(1, 'a', '{\"tokens_in\":1,\"tokens_out\":2,\"tokens\":3,\"duration_ms\":0.05}', "
        "'t', at => '2026-01-31T10:00Z')",
        "CALL usage.record(2, 'a', '{\"tokens\":10,\"duration_ms\":0.2,\"api_calls\":4}', 't', at => "
        "'2026-01-31T11:59:59.999+01:00')",
        "CALL usage.record(3, 'a', '{\"cost\":5}', 'u', at => '2026-01-31T11:00')",
        "CALL usage.record(4, 'a', '{\"tokens_in\":100}', at => '2026-02-01')",
        "CALL usage.record(5, 'b', '{\"tokens\":1000}', 'v', at => '1769853600000')");

    expect_read(
        k, "CALL usage.summary('a')",
        "rows period,total_tokens,total_duration,total_api_calls,total_tasks,records | NULL,113,0.25,4,2,4");
    expect_read(k, "CALL usage.summary('a', 'hour')",
                "...records | '2026-01-31T10',13,0.25,4,1,2 | '2026-01-31T11',0,0,0,1,1 | "
                "'2026-02-01T00',100,0,0,0,1");
    expect_read(k, "CALL usage.summary('a', 'day', '2026-01-31T10:01', '2026-02')",
                "...records | '2026-01-31',10,0.2...,4,2,2");
    expect_read(k, "CALL usage.summary('nobody')", "...records | NULL,0,0,0,0,0");
    assert_int_equal(ask(k, "CALL usage.summary('nobody', 'day')"), NOTHING);
    assert_int_equal(ask(k, "CALL usage.summary('a', 'week')"), INVALID);
    expect_read(k, "CALL usage.total(from => '2026-01-31', to => '2026-01-31T11')",
                "... | NULL,'tokens',1013,3,NULL,2 | ...");
    expect_read(k, "CALL usage.query('a', '2026-01-31T11', '2026-02-01')",
                "...metrics | '3','u',NULL,1769857200000,'{\"cost\":5}'");
}

KIT_TEST(a_log_is_read_up_to_a_position, set_up)
{
    for (int i = 1; i <= 4; i++) {
        ask(k, "CALL log.append('l', %d)", 10 * i);
    }

    expect_read(k, "CALL log.read('l', 2, to => 3)",
                "...body:ANY | 2,1800000000000,NULL,20 | 3,1800000000000,NULL,30");
    assert_int_equal(ask(k, "CALL log.read('l', 4, to => 900)"), 4);
    assert_int_equal(ask(k, "CALL log.read('l', 3, to => 2)"), NOTHING);
    expect_read(k, "CALL log.read.ready('l', 3, to => 3)", "... | 0");
    expect_read(k, "CALL log.read.ready('l', 3, to => 2)", "... | NULL");
}

KIT_TEST(a_new_limit_of_attempts_reaches_the_messages_that_wait, set_up)
{
    int64_t poison = ask(k, "CALL queue.put('q', 'poison', 'key')");
    int64_t next = ask(k, "CALL queue.put('q', 'next', 'key')");
    RUN(k, "CALL queue.put('q', 'own', delay => '1d', attempts => 50)",
        "CALL queue.put('q', 'later', delay => '1d')", "CALL queue.put('other', 'x')",
        "CALL queue.take('q')");
    ask(k, "CALL queue.retry(%" PRId64 ", %" PRId64 ", '1h')", poison, lease_of(k, poison));

    ask(k, "CALL queue.configure('q', 1)");

    expect_read(k, "SELECT attempts_max, failed_at IS NOT NULL FROM queue_messages ORDER BY id",
                "... | 1,1 | 1,0 | 50,0 | 1,0 | 10,0");
    assert_int_equal(ask(k, "CALL queue.take('q', 1, '1s')"), next);
    ask(k, "CALL queue.configure('q', 1)");
    ask(k, "CALL queue.extend(%" PRId64 ", %" PRId64 ", '1s')", next, lease_of(k, next));
    assert_int_equal(ask(k, "SELECT count(failed_at) FROM queue_messages"), 1);
    k->time_ms += 1000;
    /* Dead letters stay dead, and have the new limit when they return. */
    ask(k, "CALL queue.configure('q', 3)");
    expect_read(k, "SELECT attempts_max, failed_at IS NOT NULL FROM queue_messages ORDER BY id",
                "... | 3,1 | 3,1 | 50,0 | 3,0 | 10,0");
}
