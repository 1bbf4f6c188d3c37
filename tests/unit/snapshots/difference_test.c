/* Backups that store differences, in a directory. claims_test.c has those without a lock. */
#include "tests/unit/snapshots/row_backups.h"

static struct error e;

static void make(struct rig *r, unsigned row)
{
    must(row_backup_make(r->env, 10 + row, row, &e), &e);
}

/* Row 0 is in a whole chunk; the rows 1 to 3 are in differences to it. */
static void set_up(struct rig *r, uint64_t seed)
{
    rig_init(r, seed);
    for (unsigned row = 0; row < 4; row++) {
        make(r, row);
    }
}

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, set_up(r, 1), rig_done(r))

static const char *whole_path(unsigned row)
{
    const struct chunk_name name = row_chunk(row);

    return rig_chunk_path("backups", &name);
}

static const char *difference_path(unsigned row, unsigned base_row)
{
    const struct chunk_name name = row_chunk(row), base = row_chunk(base_row);
    const struct chunk_name file = difference_name_of(&name, &base);

    return rig_chunk_path("backups", &file);
}

RIG_TEST(each_difference_is_small_and_has_a_whole_base)
{
    size_t n = 0;

    free(rig_get(r, difference_path(3, 0), &n));

    assert_in_range(n, 1, 300);
    assert_int_equal(backups_count(r, "chunks"), 4);
    assert_int_equal(rows_restored(r), 0xf);
    assert_int_equal(rows_stored(r), 0xf);
}

RIG_TEST(the_manifest_of_a_backup_with_differences_has_a_version_that_stops_earlier_releases)
{
    struct manifest m;
    size_t first_n, second_n;
    uint8_t *first = rig_get(r, "backups/manifests/10-1.manifest", &first_n);
    uint8_t *second = rig_get(r, "backups/manifests/11-1.manifest", &second_n);

    assert_int_equal(manifest_decode(second, second_n, &m, &e), Q_MISMATCH);
    must(manifest_decode(first, first_n, &m, &e), &e);
    manifest_close(&m);
    free(first);
    free(second);
}

RIG_TEST(a_whole_backup_that_follows_one_with_differences_has_that_version_too)
{
    struct manifest m;
    size_t n;

    rig_unlink(r, whole_path(0));
    make(r, 4);
    uint8_t *bytes = rig_get(r, "backups/manifests/14-1.manifest", &n);

    assert_true(rig_exists(r, whole_path(4)));
    assert_int_equal(manifest_decode(bytes, n, &m, &e), Q_MISMATCH);
    free(bytes);
}

static unsigned rewritten;

static void count_rewritten(struct reporter *, const struct reporter_step *step)
{
    rewritten += step != NULL && strcmp(step->done, "rewritten") == 0;
}

RIG_TEST(a_prune_after_each_backup_keeps_one_whole_chunk_and_rewrites_each_chunk_once)
{
    enum { KEEP = 12 };
    struct reporter counter = {.step = count_rewritten};

    rewritten = 0;
    for (unsigned row = 4; row < ROWS; row++) {
        struct backup_prune prune = {.keep = KEEP, .reporter = &counter};
        unsigned whole = 0;

        make(r, row);
        struct backup *b = backups_open(r);
        must(backup_prune(b, &prune, &e), &e);
        backup_close(b);

        for (unsigned kept = row + 1 - prune.kept; kept <= row; kept++) {
            whole += rig_exists(r, whole_path(kept));
        }
        assert_int_equal(whole, 1);
        assert_int_equal(backups_count(r, "chunks"), prune.kept);
        assert_int_equal(rows_stored(r), rows_restored(r));
    }
    assert_in_range(rewritten, KEEP, ROWS);
}

RIG_TEST(a_restore_that_began_before_a_prune_finds_the_new_files)
{
    struct backup *reader;

    must(backup_open(r->env, "backups", BACKUP_READ, &reader, &e), &e);
    must(row_backups_prune(r->env, 3, false, &e), &e);

    assert_int_equal(rows_restored_by(r, reader), 0xe);
    backup_close(reader);
}

RIG_TEST(a_lost_base_is_noticed_without_reading_and_the_next_backup_needs_none)
{
    uint64_t index;

    rig_unlink(r, whole_path(0));

    must_fail(backup_check_newest(r->env, "backups", &index, &e), &e, Q_NOT_FOUND, "lost chunks");
    make(r, 3);
    must(row_backups_prune(r->env, 1, false, &e), &e);
    assert_int_equal(rows_restored(r), 0x8);
    assert_int_equal(backups_count(r, "chunks"), 1);
}

RIG_TEST(a_base_that_is_put_back_repairs_the_backups_even_after_remove_damaged)
{
    struct backup_verify verify = {.remove_damaged = true};
    size_t n;
    uint8_t *base = rig_get(r, whole_path(0), &n);

    rig_unlink(r, whole_path(0));
    assert_non_null(strstr(backups_verify(r, &verify), "base is missing"));
    rig_put(r, whole_path(0), base, n);

    assert_int_equal(rows_restored(r), 0xf);
    free(base);
}

RIG_TEST(remove_damaged_takes_a_damaged_base_and_leaves_its_differences)
{
    struct backup_verify verify = {.remove_damaged = true};
    size_t n;
    uint8_t *base = rig_get(r, whole_path(0), &n);
    rig_flip(r, whole_path(0), CHUNK_HEADER_BYTES + 3, 0);

    backups_verify(r, &verify);

    assert_false(rig_exists(r, whole_path(0)));
    rig_put(r, whole_path(0), base, n);
    assert_int_equal(rows_restored(r), 0xf);
    free(base);
}

RIG_TEST(a_lost_base_stops_prunes_only_until_the_next_backup)
{
    rig_unlink(r, whole_path(0));
    assert_int_equal(row_backups_prune(r->env, 3, false, &e), Q_CORRUPT);

    make(r, 4);

    must(row_backups_prune(r->env, 4, false, &e), &e);
    assert_int_equal(backups_count(r, "manifests"), 4);
}

RIG_TEST(a_damaged_base_stops_a_prune_and_gets_no_new_difference)
{
    struct backup_verify verify = {.remove_damaged = true};

    rig_flip(r, whole_path(0), CHUNK_HEADER_BYTES + 3, 0);

    assert_int_equal(row_backups_prune(r->env, 1, false, &e), Q_CORRUPT);
    make(r, 4);
    backups_verify(r, &verify);
    assert_int_equal(verify.damaged_backups, 4);
    must(row_backups_prune(r->env, 1, false, &e), &e);
    assert_int_equal(rows_restored(r), 0x10);
}

RIG_TEST(a_damaged_difference_is_removed_and_stored_again)
{
    struct backup_verify verify = {.remove_damaged = true};

    rig_flip(r, difference_path(3, 0), 75, 0);

    backups_verify(r, &verify);
    assert_int_equal(verify.damaged_backups, 1);
    assert_int_equal(verify.chunks_removed, 1);
    make(r, 3);
    assert_int_equal(rows_restored(r), 0xf);
}

RIG_TEST(a_damaged_difference_becomes_no_base_and_keeps_no_deleted_row)
{
    rig_flip(r, difference_path(3, 0), 75, 0);

    must(row_backups_prune(r->env, 3, false, &e), &e);

    assert_false(rig_exists(r, whole_path(3)));
    assert_int_equal(rows_stored(r), 0x6);
    make(r, 3);
    assert_int_equal(rows_restored(r), 0xe);
}

RIG_TEST(a_prune_does_not_trust_the_whole_file_that_an_earlier_one_left)
{
    rig_put(r, whole_path(2), "damaged", 7);

    must(row_backups_prune(r->env, 3, false, &e), &e);

    assert_int_equal(rows_restored(r), 0xe);
}

RIG_TEST(a_prune_on_a_full_disk_loses_nothing_and_says_that_data_is_left)
{
    rig_fill_disk(r);
    must_fail(row_backups_prune(r->env, 3, false, &e), &e, Q_NO_SPACE, "is left");
    sim_disk_capacity(r->node, 0);

    assert_int_equal(rows_restored(r), 0xe);
    must(row_backups_prune(r->env, 3, false, &e), &e);
    assert_int_equal(rows_stored(r), 0xe);
}

TEST_CASE(power_fails_anywhere_in_a_backup_and_its_prune_and_another_backup_follows)
{
    for (unsigned keep = 1; keep <= 4; keep++) {
        bool died = true;
        unsigned at;

        for (at = 1; died; at++) {
            struct rig r;

            set_up(&r, 1000 * keep + at);
            sim_node_crash_in(r.node, at);
            bool made = row_backup_make(r.env, 14, 4, &e) == 0;
            died = !made || row_backups_prune(r.env, keep, keep == 1, &e) != 0;
            (died ? rig_boot : rig_crash)(&r);

            uint64_t kept = made ? (0x1fu << (5 - keep)) & 0x1f : 0xf;
            assert_int_equal(rows_restored(&r) & kept, kept);
            assert_true(died || rows_stored(&r) == kept);
            make(&r, 5);
            must(row_backups_prune(r.env, keep, keep == 1, &e), &e);
            rig_crash(&r);
            assert_int_equal(rows_stored(&r), rows_restored(&r));
            rig_done(&r);
        }
        assert_true(at > 20);
    }
}
