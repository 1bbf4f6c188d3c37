/* The archive gives back each entry once and in order, names holes and damage, and keeps nothing that is
 * older than the oldest backup. */
#include "backup/format/archive_reader.h"
#include "storage/command/batch.h"
#include "tests/unit/snapshots/kit.h"

enum { TERM = 2, FIRST_MS = 1000 };

struct scene {
    struct rig r;
    uint8_t cluster, digest; /* first bytes, in what is written */
    uint64_t term;
    struct archive_reader *reader;
    struct archive_list list;
    unsigned damaged;
};

static void set_up(struct scene *s, uint64_t seed)
{
    *s = (struct scene){.term = TERM};
    rig_init(&s->r, seed);
    must(archive_prepare(s->r.env, "a", 1, &s->r.error), &s->r.error);
}

static void tear_down(struct scene *s)
{
    archive_reader_close(s->reader);
    archive_list_close(&s->list);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s, 1), tear_down(s))

/* A batch whose time and command tell its index. */
static void add_batch(const struct scene *s, struct archive_object *o, uint64_t index)
{
    struct batch batch = {.index = index,
                          .term = s->term,
                          .time_ms = FIRST_MS + index,
                          .commands = 1,
                          .digest_index = index - 1,
                          .digest = {s->digest}};
    struct buf bytes;
    struct error e;

    buf_init(&bytes, 1024);
    batch_put_header(&bytes, &batch);
    buf_put_blob(&bytes, &index, sizeof index);
    const struct archive_entry entry = {.index = index,
                                        .term = s->term,
                                        .type = ARCHIVE_COMMANDS,
                                        .data = bytes.data,
                                        .len = (uint32_t)bytes.len};
    must(archive_object_add(o, &entry, &e), &e);
    buf_close(&bytes);
}

static int try_write(struct scene *s, uint64_t first, uint64_t last, uint64_t node)
{
    struct archive_object o = {.cluster_id = {s->cluster}};

    archive_object_begin(&o, first - 1, s->term);
    for (uint64_t index = first; index <= last; index++) {
        add_batch(s, &o, index);
    }
    int rv = archive_write(s->r.env, "a", &o, node, NULL, &s->r.error);
    archive_object_close(&o);
    return rv;
}

static void write_object(struct scene *s, uint64_t first, uint64_t last, uint64_t node)
{
    must(try_write(s, first, last, node), &s->r.error);
}

/* Static until the next call. */
static const char *path_of(uint64_t first, uint64_t last, uint64_t node, const char *end)
{
    static char path[128];
    char text[ARCHIVE_NAME_MAX];

    archive_name_text(&(struct archive_name){first, last, FIRST_MS + last, node}, text);
    snprintf(path, sizeof path, "a/log/%s%s", text, end);
    return path;
}

static void list(struct scene *s)
{
    archive_list_close(&s->list);
    must(archive_list_read(s->r.env, "a", &s->list, &s->r.error), &s->r.error);
}

static void open_behind(struct scene *s, uint64_t index)
{
    const struct manifest backup = {.index = index, .term = TERM};
    const struct archive_reader_config config = {.env = s->r.env, .dir = "a", .backup = &backup};

    archive_reader_close(s->reader);
    must(archive_reader_open(&config, &s->reader, &s->r.error), &s->r.error);
}

static void expect_entries(struct scene *s, uint64_t first, uint64_t last)
{
    struct archive_entry entry;

    for (uint64_t index = first; index <= last; index++) {
        must(archive_reader_next(s->reader, &entry, &s->r.error), &s->r.error);
        assert_int_equal(entry.index, index);
        assert_int_equal(entry.term, TERM);
        assert_int_equal(entry.time_ms, FIRST_MS + index);
        assert_memory_equal(entry.data + entry.len - sizeof index, &index, sizeof index);
    }
}

static void expect_end(struct scene *s)
{
    struct archive_entry entry;

    must(archive_reader_next(s->reader, &entry, &s->r.error), &s->r.error);
    assert_int_equal(entry.index, 0);
}

static void expect_error(struct scene *s, enum error_code code, const char *text)
{
    struct archive_entry entry;

    must_fail(archive_reader_next(s->reader, &entry, &s->r.error), &s->r.error, code, text);
}

static void prune(struct scene *s, uint64_t index)
{
    must(archive_prune(s->r.env, "a", index, NULL, &s->r.error), &s->r.error);
}

SCENE_TEST(entries_of_two_writers_come_once_and_in_order_after_a_power_loss)
{
    write_object(s, 1, 10, 1);
    write_object(s, 11, 20, 1);
    write_object(s, 11, 15, 2);
    write_object(s, 16, 30, 2);
    rig_crash(&s->r);

    for (uint64_t backup = 0; backup <= 30; backup++) {
        open_behind(s, backup);
        expect_entries(s, backup + 1, 30);
        expect_end(s);
    }
}

SCENE_TEST(a_directory_without_an_archive_has_no_entries)
{
    const struct archive_reader_config config = {.env = s->r.env, .dir = "b"};

    must(archive_reader_open(&config, &s->reader, &s->r.error), &s->r.error);
    expect_end(s);
    must(archive_prune(s->r.env, "b", 5, NULL, &s->r.error), &s->r.error);
}

SCENE_TEST(the_list_has_ranges_with_their_times_and_ignores_other_files)
{
    write_object(s, 31, 40, 1);
    write_object(s, 1, 20, 1);
    write_object(s, 5, 8, 2);
    write_object(s, 21, 29, 2);
    rig_put(&s->r, "a/log/notes", "x", 1);
    rig_put(&s->r, "a/log/0000000000000009-0000000000000001-5-1", "x", 1);
    rig_put(&s->r, path_of(41, 50, 1, ".new"), "x", 1);

    list(s);
    assert_int_equal(s->list.objects, 4);
    assert_int_equal(s->list.ranges, 2);
    assert_int_equal(s->list.range[0].last, 29);
    assert_int_equal(s->list.range[0].time_ms, FIRST_MS + 29);
    assert_ptr_equal(archive_list_range_after(&s->list, 0), &s->list.range[0]);
    assert_null(archive_list_range_after(&s->list, 29));
    assert_ptr_equal(archive_list_range_after(&s->list, 30), &s->list.range[1]);
    assert_null(archive_list_range_after(&s->list, 40));
}

SCENE_TEST(the_reader_ends_at_a_hole_and_names_it)
{
    write_object(s, 1, 10, 1);
    write_object(s, 15, 20, 1);

    open_behind(s, 3);
    expect_entries(s, 4, 10);
    expect_error(s, Q_NOT_FOUND, "11 to 14");
    assert_true(archive_reader_skip(s->reader));
    expect_entries(s, 15, 20);
    expect_end(s);
}

SCENE_TEST(an_overlapping_object_stands_in_for_a_damaged_one_as_far_as_it_goes)
{
    write_object(s, 1, 20, 1);
    write_object(s, 1, 12, 2);
    rig_flip(&s->r, path_of(1, 20, 1, ""), 100, 3);

    open_behind(s, 0);
    expect_entries(s, 1, 12);
    expect_error(s, Q_CORRUPT, path_of(1, 20, 1, "") + strlen("a/"));
    assert_false(archive_reader_skip(s->reader));

    write_object(s, 13, 25, 2);
    open_behind(s, 0);
    expect_entries(s, 1, 25);
    expect_end(s);
}

SCENE_TEST(a_flipped_bit_in_any_byte_of_an_object_is_found)
{
    size_t n;

    write_object(s, 1, 3, 1);
    free(rig_get(&s->r, path_of(1, 3, 1, ""), &n));
    for (size_t at = 0; at < n; at++) {
        rig_flip(&s->r, path_of(1, 3, 1, ""), at, at % 8);
        open_behind(s, 0);
        expect_error(s, Q_CORRUPT, "log/");
        rig_flip(&s->r, path_of(1, 3, 1, ""), at, at % 8);
    }
}

SCENE_TEST(an_object_under_the_name_of_another_is_damaged)
{
    char from[128];

    write_object(s, 1, 10, 1);
    snprintf(from, sizeof from, "%s", path_of(1, 10, 1, ""));
    must(env_rename(s->r.env, from, path_of(1, 12, 1, ""), &s->r.error), &s->r.error);

    open_behind(s, 0);
    expect_error(s, Q_CORRUPT, "1 to 10");
}

SCENE_TEST(objects_of_another_cluster_are_refused_also_if_it_has_the_same_id)
{
    s->cluster = 1;
    write_object(s, 1, 10, 1);
    s->cluster = 0;
    s->term = TERM + 1;
    write_object(s, 11, 20, 1);
    s->term = TERM;
    s->digest = 1;
    write_object(s, 21, 30, 1);

    for (uint64_t backup = 0; backup < 30; backup += 5) {
        open_behind(s, backup);
        expect_error(s, Q_MISMATCH, "another cluster");
    }
}

SCENE_TEST(a_prune_leaves_no_entry_up_to_the_oldest_backup_in_any_file)
{
    write_object(s, 1, 10, 1);
    write_object(s, 11, 20, 1);
    write_object(s, 15, 18, 2);
    write_object(s, 21, 30, 1);
    rig_put(&s->r, path_of(15, 40, 3, ".new"), "x", 1);
    rig_put(&s->r, path_of(31, 40, 1, ".new"), "x", 1);

    prune(s, 15);
    rig_crash(&s->r);

    list(s);
    assert_int_equal(s->list.object[0].first, 16);
    assert_false(rig_exists(&s->r, path_of(15, 40, 3, ".new")));
    assert_true(rig_exists(&s->r, path_of(31, 40, 1, ".new")));
    open_behind(s, 15);
    expect_entries(s, 16, 30);
}

SCENE_TEST(a_prune_removes_a_damaged_object_that_has_old_entries)
{
    write_object(s, 1, 10, 1);
    rig_flip(&s->r, path_of(1, 10, 1, ""), 100, 3);

    prune(s, 5);
    list(s);
    assert_int_equal(s->list.objects, 0);
}

SCENE_TEST(a_reader_goes_on_beside_a_prune_or_says_that_its_entries_are_gone)
{
    write_object(s, 1, 10, 1);
    open_behind(s, 5);
    prune(s, 5);
    expect_entries(s, 6, 10);

    open_behind(s, 5);
    prune(s, 10);
    expect_error(s, Q_NOT_FOUND, "6 to 10");
}

SCENE_TEST(a_writer_removes_only_its_own_unfinished_files)
{
    rig_put(&s->r, path_of(1, 5, 1, ".new"), "x", 1);
    rig_put(&s->r, path_of(1, 5, 2, ".new"), "x", 1);

    must(archive_prepare(s->r.env, "a", 1, &s->r.error), &s->r.error);
    assert_false(rig_exists(&s->r, path_of(1, 5, 1, ".new")));
    assert_true(rig_exists(&s->r, path_of(1, 5, 2, ".new")));
}

static void count_damage(void *ctx, const struct error *what)
{
    struct scene *s = ctx;

    assert_non_null(strstr(what->text, "log/"));
    s->damaged++;
}

SCENE_TEST(verify_names_damaged_objects_and_those_of_another_cluster)
{
    const struct history_mark backup = {.index = 0};
    struct archive_verify verify = {.backup = &backup, .damage = count_damage, .ctx = s};

    write_object(s, 1, 10, 1);
    write_object(s, 11, 20, 1);
    s->cluster = 1;
    write_object(s, 21, 30, 1);
    rig_flip(&s->r, path_of(11, 20, 1, ""), 9, 0);

    must(archive_verify(s->r.env, "a", &verify, &s->r.error), &s->r.error);
    assert_int_equal(verify.objects, 3);
    assert_int_equal(verify.entries, 10);
    assert_int_equal(verify.damaged, 2);
    assert_int_equal(s->damaged, 2);
}

TEST_CASE(a_power_loss_at_any_step_of_a_prune_loses_no_entry_behind_the_backup)
{
    unsigned interrupted = 0;

    for (unsigned run = 0; run < 100; run++) {
        struct scene scene, *s = &scene;

        set_up(s, run + 1);
        write_object(s, 1, 10, 1);
        write_object(s, 11, 20, 1);
        sim_node_crash_in(s->r.node, run % 25 + 1);
        interrupted += archive_prune(s->r.env, "a", 15, NULL, &s->r.error) != 0;
        if (sim_node_env(s->r.node) != NULL) {
            sim_node_crash(s->r.node);
        }
        rig_boot(&s->r);

        open_behind(s, 15);
        expect_entries(s, 16, 20);
        prune(s, 15);
        list(s);
        assert_int_equal(s->list.objects, 1);
        assert_int_equal(s->list.object[0].first, 16);
        tear_down(s);
    }
    assert_in_range(interrupted, 20, 99);
}

/* The entry of a new leader, which has no time. */
static void write_barrier(struct scene *s, uint64_t index)
{
    struct archive_object o = {.cluster_id = {s->cluster}};
    const struct archive_entry entry = {.index = index, .term = s->term, .type = ARCHIVE_COMMANDS + 1};

    archive_object_begin(&o, index - 1, s->term);
    must(archive_object_add(&o, &entry, &s->r.error), &s->r.error);
    must(archive_write(s->r.env, "a", &o, 1, NULL, &s->r.error), &s->r.error);
    archive_object_close(&o);
}

static uint64_t end_ms(struct scene *s)
{
    struct history_mark end;

    must(archive_find_end(s->r.env, "a", 0, &end, &s->r.error), &s->r.error);
    return end.time_ms;
}

SCENE_TEST(the_end_is_that_of_the_object_that_reaches_furthest)
{
    struct history_mark end;

    write_object(s, 1, 6, 1);
    write_barrier(s, 2);

    must(archive_find_end(s->r.env, "a", 0, &end, &s->r.error), &s->r.error);
    assert_int_equal(end.index, 6);
    assert_int_equal(end.time_ms, FIRST_MS + 6);
}

SCENE_TEST(the_end_has_the_time_of_the_last_batch_or_none_if_a_hole_may_hide_it)
{
    write_object(s, 1, 4, 1);
    write_object(s, 1, 3, 2);
    write_barrier(s, 5);
    assert_int_equal(end_ms(s), FIRST_MS + 4);

    write_barrier(s, 7);
    assert_int_equal(end_ms(s), 0);
}
