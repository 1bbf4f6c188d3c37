/* Disks that fail, files that are damaged or missing. */
#include "raft_glue/log/log_format.h"
#include "tests/unit/raft_glue/log_rig.h"

LOG_TEST(a_record_damaged_while_the_log_is_open_is_found_when_read)
{
    struct log_entry entry;

    rig_append_durable(r, 1, 20, 3000);
    rig_flip(r, "segment-0000000000000001", ENV_BLOCK + 72 + 40 + 100, 3);

    assert_int_equal(log_get(r->log, 1, &entry, &r->error), Q_CORRUPT);
    assert_says(r->error.text, "segment-0000000000000001: offset 4168: the record of index 1 ");
    rig_expect_entry(r, 2, 1, 3000);
}

LOG_TEST(a_write_error_is_reported_once_and_ends_writing)
{
    rig_append_settled(r, 1, 3, 100);

    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.write_eio = 1000000});
    rig_write(r, 1, 5, 100);
    rig_settle(r);
    sim_node_disk_faults(r->node, &(struct sim_disk_faults){0});
    rig_write(r, 1, 1, 100);
    rig_settle(r);

    assert_int_equal(r->failures, 1);
    assert_int_equal(r->failed.code, Q_IO);
    assert_says(r->failed.text, "/segment-0000000000000001");
    assert_int_equal(log_durable(r->log), 3);
}

/* The disk takes LEFT bytes more; 0: as many as you like. */
static void limit_disk(struct rig *r, uint64_t left)
{
    uint64_t capacity = left == 0 ? 0 : sim_disk_used(sim_node_disk(r->node)) + left;
    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.capacity = capacity});
}

/* Fills what is ready, and leaves entries waiting for a segment that a full disk does not take. */
static void fill_the_disk(struct rig *r)
{
    rig_settle(r);
    limit_disk(r, 2 * ENV_BLOCK);
    for (unsigned i = 0; i < 3; i++) {
        rig_append_settled(r, 1, 10, 5000);
    }
    for (unsigned i = 0; i < 20; i++) {
        rig_append(r, 1, 5000);
    }
    log_flush(r->log);
    rig_settle(r);
}

LOG_TEST(on_a_full_disk_entries_wait_for_their_segment)
{
    fill_the_disk(r);

    assert_true(log_lacks_room(r->log));
    assert_int_equal(r->failures, 0);
    assert_in_range(log_durable(r->log), 30, 40);
    assert_int_equal(log_last(r->log), 50);
    assert_int_equal(rig_count_files(r, "spare-"), 0); /* what was begun is gone */
}

LOG_TEST(entries_that_waited_become_durable_when_space_is_back)
{
    fill_the_disk(r);

    uint64_t durable = log_durable(r->log);
    log_retry(r->log); /* nothing has changed */
    rig_settle(r);
    assert_int_equal(log_durable(r->log), durable);
    assert_true(log_lacks_room(r->log));
    limit_disk(r, 0);
    log_retry(r->log);
    rig_wait_durable(r);

    assert_int_equal(log_durable(r->log), 50);
    assert_int_equal(r->failures, 0);
    rig_settle(r);
    assert_false(log_lacks_room(r->log));
    rig_restart(r);
    assert_int_equal(r->report.last, 50);
    for (uint64_t i = 1; i <= 50; i++) {
        rig_expect_entry(r, i, 1, 5000);
    }
}

LOG_TEST(a_trimmed_segment_is_room_enough_on_a_full_disk)
{
    fill_the_disk(r);

    log_trim(r->log, log_durable(r->log));
    rig_wait_durable(r);

    assert_int_equal(log_durable(r->log), 50);
    assert_int_equal(r->failures, 0);
}

LOG_TEST(a_log_opens_on_a_full_disk)
{
    fill_the_disk(r);
    uint64_t durable = log_durable(r->log);

    rig_crash(r);
    limit_disk(r, 1);
    rig_open_ok(r);

    assert_int_equal(r->report.last, durable);
    rig_expect_entry(r, durable, 1, 5000);
}

LOG_TEST(another_clusters_segment_is_refused)
{
    rig_append_durable(r, 1, 3, 100);
    rig_stop(r);
    rig_settle(r);

    r->config.cluster = RIG_CLUSTER + 1;
    assert_int_equal(rig_open(r), Q_MISMATCH);
}

static void remove_segments(struct rig *r, unsigned first, unsigned last)
{
    for (unsigned i = first; i <= last; i++) {
        char path[64];
        snprintf(path, sizeof path, "data/log/segment-%016x", i);
        assert_int_equal(env_unlink(r->env, path, &r->error), 0);
    }
}

static void fill_five_segments_and_close(struct rig *r)
{
    rig_append_settled(r, 1, 50, 5000);
    rig_stop(r);
}

static void expect_hole(struct rig *r, uint64_t first, uint64_t last, const char *damage)
{
    struct log_hole hole;
    rig_open_ok(r);
    assert_true(r->report.damaged);
    assert_says(r->report.damage.text, damage);
    assert_true(log_hole(r->log, 1, &hole));
    assert_int_equal(hole.first, first);
    assert_int_equal(hole.last, last);
    assert_int_equal(hole.term, 1);
    assert_false(hole.detached);
    assert_int_equal(log_last(r->log), 50);
    assert_int_equal(r->report.lost, last - first + 1);
    for (uint64_t i = 1; i <= 50; i++) {
        if (i < first || i > last) {
            rig_expect_entry(r, i, 1, 5000);
        }
    }
    rig_stop(r); /* and changes nothing */
}

LOG_TEST(the_entries_of_a_missing_middle_segment_are_a_hole)
{
    fill_five_segments_and_close(r);

    remove_segments(r, 3, 3);

    expect_hole(r, 25, 36, "segment-0000000000000003 is missing");
    expect_hole(r, 25, 36, "segment-0000000000000003 is missing");
}

LOG_TEST(the_entries_of_missing_first_segments_are_a_hole)
{
    fill_five_segments_and_close(r);

    remove_segments(r, 1, 1);

    expect_hole(r, 1, 12, "the entries 1 to 12 before this segment are missing");
}

LOG_TEST(the_entries_of_missing_last_segments_are_a_hole)
{
    fill_five_segments_and_close(r);

    remove_segments(r, 4, 7);

    expect_hole(r, 37, 50, "the record of index 37 is damaged, and it was durable");
}

/* What is left of segment 3: its first BYTES. */
static void cut_off(struct rig *r, size_t bytes)
{
    static const char path[] = "data/log/segment-0000000000000003";
    static uint8_t content[16 * ENV_BLOCK];
    size_t n = rig_get(r, path, 0, content, bytes);
    remove_segments(r, 3, 3);
    rig_put(r, path, 0, content, n);
}

LOG_TEST(the_entries_of_a_segment_that_was_cut_off_are_a_hole)
{
    fill_five_segments_and_close(r);

    cut_off(r, 7 * ENV_BLOCK);
    expect_hole(r, 25, 36, "segment-0000000000000003: offset 0");
    cut_off(r, 0);
    expect_hole(r, 25, 36, "segment-0000000000000003: offset 0");
}

LOG_TEST(a_log_without_segments_or_without_mark_is_corrupt)
{
    fill_five_segments_and_close(r);

    assert_int_equal(env_rename(r->env, "data/log/durable", "data/log/away", &r->error), 0);
    assert_int_equal(rig_open(r), Q_CORRUPT);
    assert_says(r->error.text, "durable is missing");
    assert_int_equal(env_rename(r->env, "data/log/away", "data/log/durable", &r->error), 0);
    remove_segments(r, 1, 7);

    assert_int_equal(rig_open(r), Q_CORRUPT);
    assert_says(r->error.text, "all segments are missing");
}

LOG_TEST(a_torn_write_that_was_cut_does_not_become_whole_later)
{
    static const uint64_t in_group_2 = 2 * ENV_BLOCK + 3000, in_group_3 = 3 * ENV_BLOCK + 100;
    rig_append_settled(r, 1, 1, 100);
    rig_append_durable(r, 1, 1, 3500);
    rig_crash(r);

    rig_flip(r, "segment-0000000000000001", in_group_2, 0);
    rig_open_ok(r);
    assert_int_equal(log_last(r->log), 1);
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", in_group_2, 0);
    rig_open_ok(r);
    assert_int_equal(log_last(r->log), 1);

    /* The place is good for the next one. */
    rig_append_durable(r, 2, 1, 3500);
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", in_group_3, 0);
    rig_open_ok(r);
    rig_expect_entry(r, 2, 2, 3500);
}

/* Overwrites the record of INDEX at OFFSET with one that is whole, but follows something else. */
static void forge_record(struct rig *r, const char *path, uint64_t index, uint32_t len, uint64_t offset)
{
    static uint8_t payload[ENV_BLOCK], record[2 * ENV_BLOCK];
    struct log_entry entry = {.index = index, .term = 1, .type = LOG_COMMANDS, .data = payload, .len = len};
    format_record_put(&entry, 4711, record);
    rig_put(r, path, offset, record, FORMAT_RECORD_BYTES + len);
}

LOG_TEST(a_record_of_another_history_is_none)
{
    static const uint64_t second = 2 * ENV_BLOCK + FORMAT_GROUP_BYTES + FORMAT_RECORD_BYTES + 3500;
    rig_append_settled(r, 1, 1, 100);
    rig_append_durable(r, 1, 2, 3500);
    rig_crash(r);

    forge_record(r, "data/log/segment-0000000000000001", 3, 3500, second);
    rig_open_ok(r);

    assert_int_equal(log_last(r->log), 1);
}

LOG_TEST(a_mark_that_lags_is_made_up_for_by_later_groups)
{
    rig_settle(r);

    /* Four groups within the 50 ms before the mark follows; the fourth knows that the second was durable. */
    for (unsigned i = 0; i < 4; i++) {
        rig_append_durable(r, 1, 1, 100);
    }
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", 2 * ENV_BLOCK + 200, 0);

    rig_open_ok(r);
    assert_says(r->report.damage.text, "segment-0000000000000001: offset 8264: the record of index 2 ");
    assert_int_equal(r->report.lost, 1);
    assert_int_equal(log_last(r->log), 4);
}

LOG_TEST(the_mark_follows_when_the_log_is_idle)
{
    rig_append_settled(r, 1, 1, 100);
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", ENV_BLOCK + 200, 0);

    rig_open_ok(r);
    assert_int_equal(r->report.lost, 1);
    assert_int_equal(log_last(r->log), 1);
}

/* The last group holds 2 and 3 and is damaged at OFFSET; the mark has not followed yet. The database is known
 * to be at INDEX. */
static void damage_the_end_and_open(struct rig *r, uint64_t offset, uint64_t index, uint64_t term)
{
    rig_append_settled(r, 1, 1, 100);
    rig_append_durable(r, 2, 2, 100);
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", 2 * ENV_BLOCK + offset, 0);
    r->config.known_index = index;
    r->config.known_term = term;
    rig_open_ok(r);
}

LOG_TEST(a_group_that_cannot_be_read_is_known_to_have_been_durable_when_it_was_applied)
{
    struct log_hole hole;
    damage_the_end_and_open(r, 20, 3, 2);
    assert_true(r->report.damaged);
    assert_true(log_hole(r->log, 1, &hole));
    assert_int_equal(hole.first, 2);
    assert_int_equal(hole.last, 3);
    assert_int_equal(hole.term, 2);
}

LOG_TEST(all_of_a_group_was_durable_when_one_record_of_it_was_applied)
{
    struct log_hole hole;
    damage_the_end_and_open(r, 72 + 40 + 50, 2, 2);
    assert_int_equal(log_last(r->log), 3);
    assert_true(log_hole(r->log, 1, &hole));
    assert_int_equal(hole.first, 2);
}

LOG_TEST(a_damaged_group_of_which_nothing_was_applied_may_have_been_torn)
{
    damage_the_end_and_open(r, 20, 1, 1);
    assert_false(r->report.damaged);
    assert_int_equal(log_last(r->log), 1);
}

LOG_TEST(payload_that_imitates_a_group_proves_nothing)
{
    static uint8_t payload[8 * ENV_BLOCK];
    struct format_group forged = {
        .bytes = ENV_BLOCK, .number = 4, .durable = 3, .first = 3, .before_term = 1};
    rig_append_settled(r, 1, 1, 100);

    /* A client's entry: wherever a block starts, it looks like a group that says that this one was durable.
     */
    for (size_t at = ENV_BLOCK - FORMAT_GROUP_BYTES - FORMAT_RECORD_BYTES; at + ENV_BLOCK <= sizeof payload;
         at += ENV_BLOCK) {
        format_group_put(&forged, 0, payload + at);
    }
    assert_int_equal(log_append(r->log, 1, LOG_COMMANDS, payload, sizeof payload, &r->error), 0);
    log_flush(r->log);
    rig_wait_durable(r);
    rig_crash(r);
    rig_flip(r, "segment-0000000000000001", 2 * ENV_BLOCK, 0);
    rig_open_ok(r);

    /* The mark had not followed yet, so this is a torn write. */
    assert_int_equal(log_last(r->log), 1);
}

LOG_TEST(without_both_slots_of_the_mark_the_log_is_corrupt)
{
    rig_append_durable(r, 1, 5, 100);
    rig_stop(r);
    rig_settle(r);

    rig_flip(r, "durable", 30, 5);
    rig_flip(r, "durable", ENV_BLOCK + 31, 6);

    assert_int_equal(rig_open(r), Q_CORRUPT);
}

static void cut_mark(struct rig *r, size_t bytes)
{
    uint8_t content[2 * ENV_BLOCK];
    size_t n = rig_get(r, "data/log/durable", 0, content, bytes);

    assert_int_equal(env_unlink(r->env, "data/log/durable", &r->error), 0);
    rig_put(r, "data/log/durable", 0, content, n);
}

LOG_TEST(a_shortened_mark_counts_while_it_has_a_slot_and_else_says_what_to_do)
{
    static const size_t sizes[] = {ENV_BLOCK + 100, ENV_BLOCK, 100};
    for (unsigned i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        rig_append_settled(r, 1, 5, 100);
        rig_stop(r);
        rig_settle(r);

        cut_mark(r, sizes[i]);

        rig_open_ok(r);
        assert_false(r->report.damaged);
        rig_expect_extent(r, 1, 5 * (i + 1));
    }
    rig_stop(r);
    rig_settle(r);

    cut_mark(r, 40);

    assert_int_equal(rig_open(r), Q_CORRUPT);
    assert_says(r->error.text, "--replace");
}

LOG_TEST(odd_configurations_are_refused)
{
    char dir[5000];

    r->config.segment_bytes = ENV_BLOCK;
    assert_int_equal(rig_open(r), Q_INVALID);
    r->config.segment_bytes = 64 * 1024 + 1;
    assert_int_equal(rig_open(r), Q_INVALID);
    r->config.segment_bytes = 64 * 1024;
    memset(dir, 'd', sizeof dir - 1);
    dir[sizeof dir - 1] = '\0';
    r->config.dir = dir;
    assert_int_equal(rig_open(r), Q_TOO_BIG);
}
