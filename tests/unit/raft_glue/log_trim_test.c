/* Where the log begins: trimming, recycled segments, snapshots, resets. */
#include "raft_glue/log/segment_pool.h"
#include "tests/unit/raft_glue/log_rig.h"

LOG_TEST(segments_are_recycled_many_times_over)
{
    for (uint64_t round = 1; round <= 60; round++) {
        rig_append_durable(r, round, 10, 5000);
        log_trim(r->log, log_last(r->log) - 4);
        assert_int_equal(log_term(r->log, log_first(r->log) - 1), round);
    }
    rig_settle(r);

    /* 3 MB went through segments of 64 KiB. */
    assert_in_range(rig_count_files(r, "segment-"), 3, 4);
    assert_in_range(rig_count_files(r, "spare-"), 0, POOL_SPARES);
    assert_in_range(sim_disk_used(sim_node_disk(r->node)), 1, 10 * 64 * 1024);
    rig_begin_at(r, log_first(r->log), 60);
    rig_reopen_ok(r);
    rig_expect_extent(r, 596, 600);
    assert_int_equal(log_term(r->log, 595), 60);
    for (uint64_t i = 596; i <= 600; i++) {
        rig_expect_entry(r, i, 60, 5000);
    }
}

struct search {
    struct rig *rig;
    const void *bytes;
    size_t n;
    unsigned found;
};

static void search_file(void *ctx, const char *name)
{
    static uint8_t all[1024 * 1024];
    struct search *s = ctx;
    char path[256];

    snprintf(path, sizeof path, "data/log/%s", name);
    size_t got = rig_get(s->rig, path, 0, all, sizeof all);
    assert_true(got < sizeof all);
    s->found += memmem(all, got, s->bytes, s->n) != NULL;
}

/* How many files of data/log have these bytes anywhere. */
static unsigned count_files_with(struct rig *r, const void *bytes, size_t n)
{
    struct search s = {.rig = r, .bytes = bytes, .n = n};

    assert_int_equal(env_list_dir(r->env, "data/log", search_file, &s, &r->error), 0);
    return s.found;
}

/* How many of the entries 1 to N of term 1 are in a file, in use or not. */
static unsigned count_on_disk(struct rig *r, unsigned n, uint32_t len)
{
    uint8_t payload[5000];
    unsigned found = 0;

    for (unsigned i = 1; i <= n; i++) {
        rig_payload(i, 1, payload, len);
        found += count_files_with(r, payload, len) > 0;
    }
    return found;
}

LOG_TEST(what_was_trimmed_is_soon_overwritten)
{
    enum { ENTRIES = 80, LEN = 5000 };

    /* Several segments are given back at once, and then one after the other. */
    rig_append_durable(r, 1, ENTRIES, LEN);
    log_trim(r->log, log_last(r->log));
    rig_settle(r);
    assert_int_equal(rig_count_files(r, "spare-"), POOL_SPARES);
    assert_in_range(count_on_disk(r, ENTRIES, LEN), 40, ENTRIES);
    for (uint64_t round = 2; round <= 12; round++) {
        rig_append_durable(r, round, 12, LEN);
        log_trim(r->log, log_last(r->log));
        rig_settle(r);
    }

    assert_int_equal(count_on_disk(r, ENTRIES, LEN), 0);
}

LOG_TEST(a_log_trimmed_to_nothing_goes_on_where_it_was)
{
    /* The last group ends near the end of its segment, so that the next is in a fresh one. */
    rig_append_durable(r, 1, 1, 50000);
    rig_append_durable(r, 2, 1, 50000);
    log_trim(r->log, 3);
    rig_settle(r);
    rig_expect_extent(r, 3, 2);
    rig_begin_at(r, 3, 2);
    rig_reopen_ok(r);
    rig_settle(r);
    rig_append_durable(r, 3, 1, 50000);
    log_trim(r->log, 4);
    rig_settle(r);
    rig_begin_at(r, 4, 3);
    rig_restart(r);

    rig_expect_extent(r, 4, 3);
    rig_append_durable(r, 4, 5, 100);
    rig_restart(r);
    assert_int_equal(log_last(r->log), 8);
    rig_expect_entry(r, 4, 4, 100);
}

LOG_TEST(entries_below_the_snapshot_are_skipped)
{
    rig_append_durable(r, 1, 20, 100);
    rig_begin_at(r, 11, 1);
    rig_reopen_ok(r);

    rig_expect_extent(r, 11, 20);
    assert_int_equal(log_term(r->log, 10), 1);
    assert_int_equal(log_term(r->log, 9), 0);
}

LOG_TEST(a_log_behind_the_snapshot_is_begun_anew)
{
    rig_append_durable(r, 1, 20, 100);
    rig_begin_at(r, 31, 4);
    rig_reopen_ok(r);

    rig_expect_extent(r, 31, 30);
    assert_int_equal(log_term(r->log, 30), 4);
    rig_append_durable(r, 5, 1, 100);
    rig_restart(r);
    rig_expect_entry(r, 31, 5, 100);
}

LOG_TEST(a_log_of_another_term_at_the_snapshot_is_begun_anew)
{
    rig_append_durable(r, 1, 20, 100);
    rig_begin_at(r, 11, 2);
    rig_reopen_ok(r);

    rig_expect_extent(r, 11, 10);
    assert_int_equal(log_term(r->log, 10), 2);
}

LOG_TEST(reset_forgets_everything_durably)
{
    rig_append_durable(r, 1, 60, 5000);
    rig_write(r, 1, 1, 100);
    assert_int_equal(log_reset(r->log, 1000, 7, &r->error), 0);
    rig_expect_extent(r, 1000, 999);
    assert_int_equal(log_durable(r->log), 999);
    assert_int_equal(log_term(r->log, 999), 7);
    rig_begin_at(r, 1000, 7);
    rig_restart(r);

    assert_int_equal(log_last(r->log), 999);
    rig_append_settled(r, 8, 3, 100);
    assert_int_equal(rig_count_files(r, "segment-"), 3);
    rig_reopen_ok(r);
    assert_int_equal(log_last(r->log), 1002);
    rig_expect_entry(r, 1002, 8, 100);
}

LOG_TEST(a_reset_needs_no_more_room_on_a_full_disk)
{
    rig_append_settled(r, 1, 20, 5000);

    sim_node_disk_faults(r->node,
                         &(struct sim_disk_faults){.capacity = sim_disk_used(sim_node_disk(r->node))});
    assert_int_equal(log_reset(r->log, 100, 1, &r->error), 0);
    rig_append_settled(r, 2, 20, 5000);

    assert_int_equal(r->failures, 0);
    assert_int_equal(log_durable(r->log), 119);
}

LOG_TEST(the_segment_of_a_reset_may_go_unused)
{
    rig_append_settled(r, 1, 5, 100);
    rig_reopen_ok(r);
    assert_int_equal(log_reset(r->log, 6, 1, &r->error), 0);

    /* The first entry behind it is too large for it, and comes before the mark has followed. */
    r->config.segment_bytes = 256 * 1024;
    rig_begin_at(r, 6, 1);
    rig_restart(r);
    rig_append_durable(r, 2, 1, 200000);
    log_trim(r->log, 6);
    sim_run_until(r->sim, sim_now_us(r->sim) + 20000);
    rig_restart(r);

    assert_int_equal(log_last(r->log), 6);
    rig_expect_entry(r, 6, 2, 200000);
}

LOG_TEST(the_size_of_segments_may_change)
{
    rig_append_durable(r, 1, 30, 5000);
    r->config.segment_bytes = 256 * 1024;
    rig_reopen_ok(r);
    rig_append_durable(r, 2, 1, log_entry_max(r->log));
    rig_append_durable(r, 2, 30, 5000);
    r->config.segment_bytes = 32 * 1024;
    rig_reopen_ok(r);
    rig_append_durable(r, 3, 30, 5000);
    rig_reopen_ok(r);

    assert_int_equal(log_last(r->log), 91);
    for (uint64_t i = 1; i <= 91; i++) {
        if (i != 31) {
            rig_expect_entry(r, i, i <= 30 ? 1 : i <= 61 ? 2 : 3, 5000);
        }
    }
}

LOG_TEST(trimming_makes_room_on_a_full_disk)
{
    rig_settle(r);

    sim_node_disk_faults(r->node,
                         &(struct sim_disk_faults){.capacity = sim_disk_used(sim_node_disk(r->node))});
    for (unsigned i = 0; i < 30; i++) {
        rig_append_durable(r, 1, 10, 5000);
        log_trim(r->log, log_last(r->log));
        rig_settle(r);
    }

    assert_int_equal(r->failures, 0);
    assert_int_equal(log_durable(r->log), 300);
}

/* The log's last entry waits for a larger segment. */
static void append_too_much_for_the_disk(struct rig *r)
{
    rig_append_settled(r, 1, 1, 100);
    sim_node_disk_faults(
        r->node, &(struct sim_disk_faults){.capacity = sim_disk_used(sim_node_disk(r->node)) + 500000});
    rig_write(r, 1, 1, 1000000);
    rig_settle(r);
    assert_true(log_lacks_room(r->log));
    assert_int_equal(log_durable(r->log), 1);
}

LOG_TEST(a_large_entry_waits_for_room_on_the_disk)
{
    append_too_much_for_the_disk(r);

    sim_node_disk_faults(r->node, &(struct sim_disk_faults){0});
    log_retry(r->log);
    rig_wait_durable(r);

    assert_int_equal(r->failures, 0);
    rig_restart(r);
    rig_expect_entry(r, 2, 1, 1000000);
}

LOG_TEST(a_large_entry_that_was_replaced_needs_no_room)
{
    append_too_much_for_the_disk(r);

    log_truncate(r->log, 2);
    rig_append_settled(r, 2, 1, 100);
    log_retry(r->log);
    rig_settle(r);

    assert_false(log_lacks_room(r->log));
    rig_restart(r);
    rig_expect_entry(r, 2, 2, 100);
}

/* The slot of `durable` that counts. */
static unsigned newest_slot(struct rig *r)
{
    struct format_mark mark[2] = {{0}};
    for (unsigned i = 0; i < 2; i++) {
        uint8_t block[ENV_BLOCK];
        rig_get(r, "data/log/durable", i * ENV_BLOCK, block, ENV_BLOCK);
        assert_true(format_mark_get(block, &mark[i]));
    }
    return mark[1].version > mark[0].version;
}

TEST_CASE(a_trimmed_log_survives_the_loss_of_either_slot_of_the_mark)
{
    for (unsigned newest = 0; newest <= 1; newest++) {
        struct rig r;
        rig_init(&r, 38);
        rig_open_ok(&r);
        rig_append_durable(&r, 1, 50, 5000);
        log_trim(r.log, 50);
        rig_settle(&r);
        rig_stop(&r);

        rig_flip(&r, "durable", (newest_slot(&r) ^ !newest) * ENV_BLOCK + 30, 5);
        rig_begin_at(&r, 50, 1);
        rig_open_ok(&r);

        assert_false(r.report.damaged);
        assert_int_equal(log_last(r.log), 50);
        rig_expect_entry(&r, 50, 1, 5000);
        rig_close(&r);
    }
}

LOG_TEST(a_wipe_leaves_no_byte_of_earlier_entries_though_later_ones_leave_room_in_their_segments)
{
    enum { ENTRIES = 100, LEN = 5000, LARGE = 35000 }; /* a large one is alone in its segment */
    unsigned written = 0, rounds = 0;

    rig_append_durable(r, 1, ENTRIES - 10, LEN);
    log_trim(r->log, log_last(r->log)); /* now there are spares, and ready segments, with old bytes */
    rig_append_settled(r, 1, 10, LEN);
    assert_int_equal(log_wipe(r->log, ENTRIES + 1), LOG_WIPE_NEEDS_TIME);

    for (enum log_wipe next; (next = log_wipe(r->log, ENTRIES)) != LOG_WIPED; rig_settle(r)) {
        assert_in_range(rounds++, 0, 20);
        if (next == LOG_WIPE_NEEDS_ENTRIES) {
            rig_append_durable(r, 2, 1, LARGE);
            written++;
        } else if (next == LOG_WIPE_NEEDS_COMPACTION) {
            log_trim(r->log, log_last(r->log));
        }
    }

    assert_int_equal(count_on_disk(r, ENTRIES, LEN), 0);
    assert_in_range(written, 1, 5);
    rig_begin_at(r, log_first(r->log), 2);
    rig_reopen_ok(r);
    rig_expect_entry(r, ENTRIES + written, 2, LARGE);
    assert_int_equal(log_wipe(r->log, ENTRIES), LOG_WIPE_NEEDS_ENTRIES);
}
