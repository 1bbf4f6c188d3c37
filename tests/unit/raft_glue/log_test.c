/* Appending, truncating, reading; the order of writes. */
#include "tests/unit/raft_glue/log_rig.h"

LOG_TEST(a_new_log_is_empty_and_stays_so)
{
    assert_int_equal(r->report.first, 1);
    assert_int_equal(r->report.last, 0);
    assert_int_equal(r->report.torn_bytes, 0);
    rig_reopen_ok(r);

    rig_expect_extent(r, 1, 0);
    assert_int_equal(log_durable(r->log), 0);
    assert_int_equal(log_term(r->log, 0), 0);
}

LOG_TEST(appended_entries_are_read_back_after_a_reopen)
{
    rig_append_durable(r, 1, 3, 100);
    rig_append_durable(r, 2, 2, 0);
    rig_append_durable(r, 3, 40, 5000);
    rig_reopen_ok(r);

    assert_int_equal(r->report.first, 1);
    assert_int_equal(r->report.last, 45);
    assert_int_equal(log_durable(r->log), 45);
    assert_int_equal(log_term(r->log, 5), 2);
    assert_int_equal(log_term(r->log, 46), 0);
    for (uint64_t i = 1; i <= 45; i++) {
        rig_expect_entry(r, i, i <= 3 ? 1 : i <= 5 ? 2 : 3, i <= 3 ? 100 : i <= 5 ? 0 : 5000);
    }
}

LOG_TEST(types_survive_a_reopen)
{
    struct log_entry entry;

    (void)log_append(r->log, 1, LOG_CONFIGURATION, "abc", 3, NULL);
    (void)log_append(r->log, 1, LOG_BARRIER, NULL, 0, NULL);
    log_flush(r->log);
    rig_wait_durable(r);
    rig_reopen_ok(r);

    assert_int_equal(log_get(r->log, 1, &entry, NULL), 0);
    assert_int_equal(entry.type, LOG_CONFIGURATION);
    assert_memory_equal(entry.data, "abc", 3);
    assert_int_equal(log_get(r->log, 2, &entry, NULL), 0);
    assert_int_equal(entry.type, LOG_BARRIER);
    assert_int_equal(entry.len, 0);
    assert_int_equal(log_get(r->log, 3, &entry, &r->error), Q_NOT_FOUND);
    assert_int_equal(log_get(r->log, 0, &entry, &r->error), Q_NOT_FOUND);
}

LOG_TEST(what_waits_while_writes_are_under_way_goes_out_in_one_write)
{
    struct log_stats stats;

    rig_write(r, 1, 100, 50);
    rig_wait_durable(r);

    /* One, a second beside it, and all the rest. */
    log_stats(r->log, &stats);
    assert_int_equal(stats.writes, 3);
    assert_int_equal(stats.written_bytes, 2 * ENV_BLOCK + 3 * ENV_BLOCK);
}

LOG_TEST(a_log_that_is_stopped_writes_nothing_that_still_waits)
{
    struct log_stats stats;
    rig_write(r, 1, 3, 50);

    log_stop(r->log);
    rig_settle(r);

    log_stats(r->log, &stats);
    assert_int_equal(stats.writes, 2); /* these were under way */
    rig_reopen_ok(r);
    assert_int_equal(log_last(r->log), 2);
}

/* Writes that the test lets go one by one. */
static struct {
    const struct env_ops *real;
    struct env_ops ops;
    struct env_write *write[8];
    unsigned n;
} held;

static void hold_write(struct env *env, struct env_write *write)
{
    held.write[held.n++] = write;
}

static void hold_writes(struct rig *r)
{
    held.real = r->env->ops;
    held.ops = *held.real;
    held.ops.submit_write = hold_write;
    held.n = 0;
    r->env->ops = &held.ops;
}

static void let_go(struct rig *r, unsigned i)
{
    held.real->submit_write(r->env, held.write[i]);
    sim_run_until(r->sim, sim_now_us(r->sim) + 5000);
}

/* There were COUNT reports, the last one of INDEX. */
static void expect_reported(const struct rig *r, unsigned count, uint64_t index)
{
    assert_int_equal(r->reports, count);
    assert_int_equal(r->durable[count - 1], index);
}

LOG_TEST(writes_that_end_out_of_order_count_in_order)
{
    rig_settle(r);
    hold_writes(r);

    rig_write(r, 1, 3, 10);
    assert_int_equal(held.n, 2);
    let_go(r, 1);
    assert_int_equal(r->reports, 0);
    assert_int_equal(log_durable(r->log), 0);
    assert_int_equal(held.n, 2);
    let_go(r, 0);

    expect_reported(r, 1, 2);
    assert_int_equal(held.n, 3);
    let_go(r, 2);
    expect_reported(r, 2, 3);
}

LOG_TEST(entries_truncated_in_flight_are_never_reported)
{
    rig_settle(r);
    hold_writes(r);

    for (unsigned i = 0; i < 4; i++) {
        rig_append(r, 1, 10);
    }
    log_flush(r->log);
    log_truncate(r->log, 3);
    rig_write(r, 2, 1, 10);
    let_go(r, 0);

    expect_reported(r, 1, 2);
    let_go(r, 1);
    expect_reported(r, 2, 3);
    r->env->ops = held.real;
    rig_settle(r);
    rig_reopen_ok(r);
    assert_int_equal(log_last(r->log), 3);
    rig_expect_entry(r, 2, 1, 10);
    rig_expect_entry(r, 3, 2, 10);
}

LOG_TEST(an_orphan_does_not_come_back_when_the_gap_is_filled_with_the_same_entry)
{
    rig_settle(r);
    rig_append_durable(r, 1, 1, 100);

    /* Entry 3 arrives, entry 2 does not. */
    hold_writes(r);
    rig_write(r, 1, 2, 100);
    let_go(r, 1);
    rig_restart(r);
    assert_int_equal(log_last(r->log), 1);
    assert_int_equal(r->report.torn_bytes, ENV_BLOCK);
    rig_append_durable(r, 1, 1, 100);
    rig_restart(r);

    assert_int_equal(log_last(r->log), 2);
}

TEST_CASE(what_a_killed_process_wrote_lasts_once_it_was_read_back)
{
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct rig r;
        rig_init(&r, seed);
        rig_open_ok(&r);
        rig_append_durable(&r, 1, 1, 100);
        rig_write(&r, 1, 1, 100);

        rig_kill(&r);
        rig_open_ok(&r);
        uint64_t last = log_last(r.log);
        rig_restart(&r);

        assert_false(r.report.damaged);
        assert_int_equal(log_last(r.log), last);
        assert_false(log_damaged(r.log));
        rig_close(&r);
    }
}

/* A failed sync makes clean pages of what is not on the disk: the next one would say that all is well. */
TEST_CASE(a_failed_sync_does_not_hide_that_what_is_read_back_is_not_on_the_disk)
{
    struct sim_disk_faults failing = {.sync_eio = 400000}, healthy = {.sync_eio = 0};
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct rig r;
        rig_init(&r, seed);
        rig_open_ok(&r);
        rig_append_durable(&r, 1, 1, 100);
        rig_write(&r, 1, 1, 100);
        rig_kill(&r);
        sim_node_disk_faults(r.node, &failing);
        while (rig_open(&r) != 0) {
        }
        sim_node_disk_faults(r.node, &healthy);
        uint64_t last = log_last(r.log);
        rig_restart(&r);

        assert_false(r.report.damaged);
        assert_int_equal(log_last(r.log), last);
        rig_close(&r);
    }
}

LOG_TEST(the_mark_never_is_ahead_of_a_write_in_flight)
{
    rig_append_durable(r, 1, 1, 100);

    hold_writes(r);
    rig_write(r, 1, 1, 100);
    rig_settle(r);
    assert_int_equal(held.n, 2);
    assert_int_equal(held.write[1]->len, ENV_BLOCK);
    let_go(r, 1);
    rig_restart(r);

    assert_int_equal(log_last(r->log), 1);
}

LOG_TEST(durable_entries_that_are_truncated_do_not_come_back)
{
    rig_append_durable(r, 1, 10, 3000);
    log_truncate(r->log, 4);
    assert_int_equal(log_last(r->log), 3);
    assert_int_equal(log_durable(r->log), 3);
    rig_append_durable(r, 2, 2, 200);
    assert_int_equal(r->durable[r->reports - 1], 5);
    rig_restart(r);

    assert_int_equal(log_last(r->log), 5);
    rig_expect_entry(r, 3, 1, 3000);
    rig_expect_entry(r, 4, 2, 200);
    rig_expect_entry(r, 5, 2, 200);
}

LOG_TEST(a_truncation_without_new_entries_lasts)
{
    rig_append_durable(r, 1, 10, 300);
    log_truncate(r->log, 4);
    log_flush(r->log);
    rig_settle(r);
    rig_reopen_ok(r);
    assert_int_equal(log_last(r->log), 3);
    log_truncate(r->log, 1);
    log_flush(r->log);
    rig_settle(r);
    rig_reopen_ok(r);

    assert_int_equal(log_last(r->log), 0);
    rig_append_durable(r, 5, 1, 10);
    rig_reopen_ok(r);
    rig_expect_entry(r, 1, 5, 10);
}

LOG_TEST(old_entries_are_read_back_from_their_segment)
{
    struct log_stats stats;

    rig_append_settled(r, 1, 100, 3000);

    log_stats(r->log, &stats);
    assert_in_range(stats.cached_bytes, 1, 16 * 1024);
    assert_int_equal(stats.cold_reads, 0);
    for (uint64_t i = 1; i <= 100; i++) {
        rig_expect_entry(r, i, 1, 3000);
    }
    log_stats(r->log, &stats);
    assert_int_equal(stats.cold_reads, 95);
}

LOG_TEST(the_largest_entry_fits_and_takes_a_segment)
{
    uint32_t most = log_entry_max(r->log);

    rig_append_durable(r, 1, 1, 10);
    rig_append_durable(r, 1, 3, most);
    rig_append_durable(r, 1, 1, 10);
    rig_reopen_ok(r);

    assert_int_equal(log_last(r->log), 5);
    rig_expect_entry(r, 2, 1, most);
    rig_expect_entry(r, 4, 1, most);
    rig_expect_entry(r, 5, 1, 10);
}

LOG_TEST(an_entry_that_is_larger_than_a_segment_gets_a_larger_one)
{
    const uint32_t lens[] = {log_entry_max(r->log) + 1, 10, 300000, 1500000, 70000, 10};
    const unsigned n = sizeof lens / sizeof lens[0];

    for (unsigned i = 0; i < n; i++) {
        rig_append_durable(r, 1, 1, lens[i]);
    }
    rig_settle(r);
    rig_restart(r);

    assert_false(r->report.damaged);
    rig_expect_extent(r, 1, n);
    for (unsigned i = 0; i < n; i++) {
        rig_expect_entry(r, i + 1, 1, lens[i]);
    }
}

LOG_TEST(a_larger_segment_counts_with_its_size_and_is_not_recycled)
{
    rig_settle(r);
    rig_append_settled(r, 1, 1, 1000000);
    assert_in_range(log_file_bytes(r->log), 1000000, 1000000 + 4 * r->config.segment_bytes);

    for (unsigned i = 0; i < 10; i++) {
        rig_append_settled(r, 1, 1, log_entry_max(r->log));
        log_trim(r->log, log_last(r->log));
        rig_settle(r);
        assert_int_equal(log_file_bytes(r->log), r->config.segment_bytes);
    }
    rig_begin_at(r, 11, 1);
    rig_restart(r);
    assert_false(r->report.damaged);
    rig_expect_extent(r, 11, 11);
}

LOG_TEST(bytes_from_counts_payload)
{
    for (uint32_t len = 1; len <= 100; len++) {
        rig_append(r, 1, len);
    }
    log_flush(r->log);
    rig_wait_durable(r);

    assert_int_equal(log_bytes_from(r->log, 1), 5050);
    assert_int_equal(log_bytes_from(r->log, 100), 100);
    assert_int_equal(log_bytes_from(r->log, 101), 0);
    log_trim(r->log, 50);
    assert_int_equal(log_bytes_from(r->log, 50), 5050 - 49 * 50 / 2);
    log_truncate(r->log, 51);
    assert_int_equal(log_bytes_from(r->log, 50), 50);
}

LOG_TEST(writes_in_flight_over_a_reset_are_not_reported)
{
    rig_settle(r);
    hold_writes(r);

    rig_write(r, 1, 1, 100);
    assert_int_equal(log_reset(r->log, 1, 0, &r->error), 0);
    rig_write(r, 2, 1, 100);
    let_go(r, 0);
    assert_int_equal(r->reports, 0);
    let_go(r, 1);

    expect_reported(r, 1, 1);
    r->env->ops = held.real;
    rig_settle(r);
    rig_reopen_ok(r);
    assert_int_equal(log_last(r->log), 1);
    rig_expect_entry(r, 1, 2, 100);
}

LOG_TEST(a_reset_between_writes_out_of_order_leaves_no_write_behind)
{
    rig_settle(r);
    hold_writes(r);

    rig_write(r, 1, 2, 100);
    let_go(r, 1);
    assert_int_equal(log_reset(r->log, 1, 0, &r->error), 0);
    let_go(r, 0);
    rig_write(r, 2, 2, 100);

    assert_int_equal(held.n, 4);
    let_go(r, 3);
    let_go(r, 2);
    assert_int_equal(log_durable(r->log), 2);
}

LOG_TEST(a_log_closed_between_writes_out_of_order_is_freed)
{
    rig_settle(r);
    hold_writes(r);

    rig_write(r, 1, 2, 100);
    let_go(r, 1);
    rig_stop(r);
    let_go(r, 0);

    /* The leak sanitizer looks. */
}

LOG_TEST(a_log_may_be_closed_with_writes_in_flight)
{
    rig_append_durable(r, 1, 3, 100);
    rig_write(r, 1, 1, 30000);
    unsigned reports = r->reports;
    rig_stop(r);
    rig_settle(r);

    assert_int_equal(r->reports, reports);
    rig_open_ok(r);
    assert_in_range(log_last(r->log), 3, 4);
}
