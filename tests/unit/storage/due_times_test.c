/* The stores after a clock was ahead for a while (storage/stores/due_times.h). */
#include "tests/unit/storage/kit.h"

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)
#define TODAY_MS  UINT64_C(1800000000000)

/* What each row has left, in seconds. */
#define LEFT(column, rows) "SELECT group_concat((" column " - 1800000000000) / 1000, ' ') FROM " rows

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = TODAY_MS;
    k->tick_ms = 0;
}

static void set_clock_right(struct kit *k)
{
    k->time_ms = TODAY_MS;
    RUN(k, "CREATE TABLE IF NOT EXISTS t(v)");
}

KIT_TEST(a_message_without_a_delay_is_due_and_older_delays_stay, set_up)
{
    RUN(k, "CALL queue.put('q', 'older', delay => '1h')", "CALL queue.put('q', 'older', delay => '24h')");
    k->time_ms += 3 * HOUR_MS;
    RUN(k, "CALL queue.put('q', 'first', key => 'k')");
    k->time_ms += HOUR_MS;
    RUN(k, "CALL queue.put('q', 'urgent', priority => 1, dedup => 'd')",
        "CALL queue.put('q', 'soon', delay => '5s')");

    set_clock_right(k);

    expect_read(k, LEFT("due_at", "(SELECT due_at FROM queue_messages ORDER BY id)"),
                "... | '3600 86400 -3600 0 5'");
    expect_read(k, LEFT("until", "queue_dedup"), "... | '300'");
    expect_write(k, "CALL queue.take('q')", "...'urgent'...");
    expect_write(k, "CALL queue.take('q')", "...'first'...");
}

/* Makes two older messages due while the clock is ahead: the second of a key, and a dead letter. */
static void release_older_messages(struct kit *k)
{
    RUN(k, "CALL queue.put('q', 'dead', attempts => 1)", "CALL queue.take('q')",
        "CALL queue.put('q', 'first', key => 'k')",
        "CALL queue.put('q', 'second', key => 'k', priority => 1)");
    k->time_ms += HOUR_MS;
    RUN(k, "DELETE FROM queue_messages WHERE key = 'k' AND NOT blocked", "CALL queue.redrive('q')");
}

KIT_TEST(an_older_message_that_became_due_in_the_last_ten_minutes_stays_due, set_up)
{
    release_older_messages(k);
    k->time_ms += 10 * MINUTE_MS;
    RUN(k, "CREATE TABLE t(v)");

    set_clock_right(k);

    expect_read(k, LEFT("due_at", "queue_messages"), "... | '-600 -600'");
}

KIT_TEST(an_older_message_that_became_due_earlier_is_delayed_until_a_client_sets_its_time, set_up)
{
    release_older_messages(k);
    k->time_ms += 11 * MINUTE_MS;
    RUN(k, "CREATE TABLE t(v)");

    set_clock_right(k);

    expect_read(k, LEFT("due_at", "queue_messages"), "... | '3600 3600'");
    RUN(k, "UPDATE queue_messages SET due_at = now_ms()");
    expect_write(k, "CALL queue.take('q')", "...'second'...");
    expect_write(k, "CALL queue.take('q')", "...'dead'...");
}

KIT_TEST(a_lease_keeps_the_time_that_it_had_left_and_older_leases_stay, set_up)
{
    RUN(k, "CALL task.claim('a', 'ada', '1h')", "CALL queue.put('q', 'm')", "CALL log.append('l', 'r')");
    k->time_ms += 400 * 24 * HOUR_MS;
    RUN(k, "CALL task.claim('b', 'ada', '2s')", "CALL task.claim('c', 'ada', '2h')",
        "CALL queue.take('q', visible => '1h')", "CALL log.take('l', 'g', visible => '3s')");

    set_clock_right(k);

    expect_read(k, LEFT("until", "(SELECT until FROM task_owners ORDER BY task)"), "... | '3600 2 7200'");
    expect_read(k, LEFT("due_at", "queue_messages"), "... | '3600'");
    expect_read(k, LEFT("due_at", "stored_log_open"), "... | '3'");
}

KIT_TEST(a_client_can_end_a_lease_by_setting_its_time, set_up)
{
    RUN(k, "CALL task.claim('a', 'ada', '1h')", "CALL queue.put('q', 'm')", "CALL log.append('l', 'r')",
        "CALL queue.take('q', visible => '1h')", "CALL log.take('l', 'g', visible => '1h')");

    RUN(k, "UPDATE queue_messages SET due_at = now_ms()", "UPDATE stored_log_open SET due_at = now_ms()",
        "UPDATE task_owners SET until = now_ms()");

    expect_write(k, "CALL queue.take('q')", "...'m'...");
    expect_write(k, "CALL log.take('l', 'g')", "...'r'...");
    RUN(k, "CALL task.claim('a', 'bob')");
    expect_read(k, "SELECT agent FROM task_owners", "... | 'bob'");
}

KIT_TEST(a_short_life_of_a_key_ends_in_time_and_no_longer_one_ends_early, set_up)
{
    RUN(k, "CALL kv.put('n', 'a', 'v', ttl => '1h')", "CALL kv.put('n', 'b', 'v', ttl => '7d')");
    k->time_ms += 3 * HOUR_MS;
    RUN(k, "CALL kv.put('n', 'c', 'v', ttl => '2s')");

    set_clock_right(k);

    expect_read(k, LEFT("until", "(SELECT until FROM quorate_kv_expiry ORDER BY key)"),
                "... | '3600 604800 2'");
}

KIT_TEST(a_clock_that_was_behind_for_a_moment_shortens_no_long_life_or_delay, set_up)
{
    RUN(k, "CALL kv.put('n', 'a', 'v', ttl => '1h')", "CALL queue.put('q', 'm', delay => '1h')");
    k->time_ms -= 400 * 24 * HOUR_MS;
    RUN(k, "CREATE TABLE t(v)");

    set_clock_right(k);

    expect_read(k, LEFT("until", "quorate_kv_expiry"), "... | '3600'");
    expect_read(k, LEFT("due_at", "queue_messages"), "... | '3600'");
}

KIT_TEST(a_clients_table_with_the_name_of_a_stores_stays_and_its_triggers_still_run, set_up)
{
    k->time_ms += HOUR_MS;
    RUN(k, "CREATE TABLE queue_dedup(until)", "INSERT INTO queue_dedup VALUES (now_ms())",
        "CREATE TRIGGER copy AFTER UPDATE ON queue_dedup BEGIN INSERT INTO queue_dedup VALUES (NEW.until); "
        "END");

    set_clock_right(k);
    RUN(k, "UPDATE queue_dedup SET until = until");

    expect_read(k, LEFT("until", "queue_dedup"), "... | '3600 3600'");
}

KIT_TEST(entries_of_rules_3_move_no_time, set_up)
{
    k->command_version = COMMAND_VERSION_3;
    k->time_ms += HOUR_MS;
    RUN(k, "CALL task.claim('a', 'ada', '2s')");

    set_clock_right(k);

    expect_read(k, LEFT("until", "task_owners"), "... | '3602'");
}

/* Trims a log whose first and third records have a time beyond its limit. */
static void expect_trim_leaves(struct kit *k, const char *call, const char *positions)
{
    for (unsigned i = 0; i < 4; i++) {
        k->time_ms = i % 2 == 0 ? TODAY_MS - 2 * HOUR_MS : TODAY_MS;
        RUN(k, "CALL log.append('l', 'r')");
    }
    RUN(k, "CALL log.configure('l', '1h')", call);
    expect_read(k, "SELECT group_concat(position, ' ') FROM log_records", positions);
    RUN(k, "CALL log.delete('l')");
}

KIT_TEST(a_record_with_an_old_time_trims_no_young_record_before_it, set_up)
{
    expect_trim_leaves(k, "CALL log.trim('l', '1h')", "... | '2 3 4'");
    expect_trim_leaves(k, "CALL log.sweep()", "... | '2 3 4'");
}

KIT_TEST(entries_of_rules_3_trim_up_to_the_last_record_with_an_old_time, set_up)
{
    k->command_version = COMMAND_VERSION_3;
    expect_trim_leaves(k, "CALL log.trim('l', '1h')", "... | '4'");
    expect_trim_leaves(k, "CALL log.sweep()", "... | '4'");
}
