/* What a directory of backups does with two histories, and with wrong clocks. */
#include "tests/unit/snapshots/backup_kit.h"

/* A backup at INDEX whose last write has TIME_MS, and which a node has made at MADE_MS by its clock. */
static struct manifest take_at(struct rig *r, uint64_t index, uint64_t time_ms, uint64_t made_ms)
{
    struct snapshot snapshot = snapshot_make(CHUNK_PAGES, 1);
    struct manifest m;

    rig_take(r, &snapshot, index, &m);
    snapshot_close(&snapshot);
    m.history = (struct history_id){.bytes = {1}, .since = 2, .began = true};
    m.time_ms = time_ms;
    m.made_ms = made_ms;
    return m;
}

static void back_up(struct rig *r, uint64_t index, uint64_t time_ms, uint64_t made_ms)
{
    struct manifest m = take_at(r, index, time_ms, made_ms);
    struct backup_totals totals;

    assert_int_equal(backups_try(r, &m, &totals), 0);
    manifest_close(&m);
}

static unsigned prune_before(struct rig *r, uint64_t before_ms)
{
    struct backup_prune prune = {.before_ms = before_ms};
    struct backup *b = backups_open(r);

    must(backup_prune(b, &prune, &r->error), &r->error);
    backup_close(b);
    return prune.backups;
}

#define HISTORY_TEST(name) TEST_CASE_OPENED(name, struct rig, r, rig_init(r, 9), rig_done(r))

HISTORY_TEST(a_backup_of_another_history_is_not_begun)
{
    back_up(r, 10, 1000, 1000);
    struct manifest m = take_at(r, 20, 2000, 2000);
    struct backup *b = backups_open(r);

    m.history.bytes[0] = 2;

    must_fail(backup_begin(b, &m, &r->error), &r->error, Q_MISMATCH, "same members");
    backup_close(b);
    manifest_close(&m);
}

HISTORY_TEST(two_histories_that_were_copied_together_are_not_pruned)
{
    back_up(r, 10, 1000, 1000);
    struct manifest m = take_at(r, 20, 2000, 2000);
    struct backup *b = backups_open(r);
    struct backup_verify verify = {.backups = 0};

    m.history.bytes[0] = 2;
    must(catalog_save(b->catalog, &m, false, &r->error), &r->error);

    must_fail(backup_prune(b, &(struct backup_prune){.keep = 1}, &r->error), &r->error, Q_MISMATCH, "10-1");
    backup_close(b);
    manifest_close(&m);
    assert_int_equal(backups_count(r, "manifests"), 2);
    assert_says(backups_verify(r, &verify), "different histories");
}

HISTORY_TEST(a_slow_clock_makes_no_backup_old)
{
    back_up(r, 10, 5000, 1);
    back_up(r, 20, 6000, 1);

    assert_int_equal(prune_before(r, 4000), 0);
}

HISTORY_TEST(a_fast_clock_keeps_no_backup_young)
{
    back_up(r, 10, 1000, 9000);
    back_up(r, 20, 2000, 9000);

    assert_int_equal(prune_before(r, 4000), 1);
}

HISTORY_TEST(a_recent_backup_of_an_idle_cluster_is_not_old)
{
    back_up(r, 10, 1000, 5000);
    back_up(r, 20, 6000, 6000);

    assert_int_equal(prune_before(r, 4000), 0);
}

HISTORY_TEST(a_leader_with_a_slow_clock_does_not_age_the_backups_before_it)
{
    back_up(r, 10, 5000, 5000);
    back_up(r, 20, 100, 100);
    back_up(r, 30, 7000, 7000);

    assert_int_equal(prune_before(r, 4000), 0);
}

HISTORY_TEST(a_backup_from_the_future_goes_with_the_next_old_one)
{
    uint64_t next_year_ms = env_wall_ms(r->env) + UINT64_C(365) * 86400000;

    back_up(r, 10, next_year_ms, next_year_ms);
    back_up(r, 20, 2000, 2000);
    back_up(r, 30, 7000, 7000);

    assert_int_equal(prune_before(r, 4000), 2);
}
