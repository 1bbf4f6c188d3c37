/* Power fails, or the disk is full, at every point of making and pruning backups: each that is listed is
 * whole, and the next run ends well. */
#include "tests/unit/snapshots/backup_kit.h"

enum { PAGES = 2 * CHUNK_PAGES + 3, POINTS_MAX = 2000 };

static void expect_whole(struct rig *r, unsigned at, unsigned *ret_backups)
{
    struct backup_verify verify = {.backups = 0};
    const char *found = backups_verify(r, &verify);

    if (found[0] != 0) {
        fail_msg("power failed at %u: %s", at, found);
    }
    *ret_backups = verify.backups;
}

TEST_CASE(power_fails_anywhere_in_making_one)
{
    unsigned at, backups;
    bool died = true;

    for (at = 1; died && at < POINTS_MAX; at++) {
        struct snapshot snapshot = snapshot_make(PAGES, 1), first = snapshot_make(PAGES, 1);
        struct backup_totals totals;
        struct manifest m;
        struct rig r;

        rig_init(&r, at);
        backups_make(&r, &snapshot, 10);
        snapshot_change(&snapshot, 1, 2);
        snapshot_change(&snapshot, PAGES, 2);
        rig_take(&r, &snapshot, 20, &m);
        sim_node_crash_in(r.node, at);
        died = backups_try(&r, &m, &totals) != 0;
        if (died) {
            rig_boot(&r);
            expect_whole(&r, at, &backups);
            assert_in_range(backups, 1, 2);
            if (backups == 1) {
                assert_int_equal(backups_try(&r, &m, &totals), 0);
            }
        }
        rig_crash(&r);
        expect_whole(&r, at, &backups);
        assert_int_equal(backups, 2);
        assert_true(backups_restore(&r, 20, &snapshot));
        assert_true(backups_restore(&r, 10, &first));
        manifest_close(&m);
        snapshot_close(&snapshot);
        snapshot_close(&first);
        rig_done(&r);
    }
    assert_in_range(at, 20, POINTS_MAX - 1);
}

static int prune(struct rig *r, unsigned keep)
{
    struct backup_prune prune = {.keep = keep};
    struct backup *b = NULL;
    struct error e;
    int rv = backup_open(r->env, "backups", BACKUP_CREATE, &b, &e);

    rv = rv == 0 ? backup_prune(b, &prune, &e) : rv;
    backup_close(b);
    return rv;
}

TEST_CASE(power_fails_anywhere_in_pruning)
{
    unsigned at, backups;
    bool died = true;

    for (at = 1; died && at < POINTS_MAX; at++) {
        struct snapshot snapshot = snapshot_make(PAGES, 1);
        struct rig r;

        rig_init(&r, at);
        for (unsigned i = 1; i <= 4; i++) {
            snapshot_change(&snapshot, 1, i);
            snapshot_change(&snapshot, CHUNK_PAGES + 1, i / 2);
            backups_make_with_differences(&r, &snapshot, 10 * i);
        }
        sim_node_crash_in(r.node, at);
        died = prune(&r, 2) != 0;
        if (died) {
            rig_boot(&r);
            expect_whole(&r, at, &backups);
            assert_in_range(backups, 2, 4);
            assert_int_equal(prune(&r, 2), 0);
        }
        rig_crash(&r);
        expect_whole(&r, at, &backups);
        assert_int_equal(backups, 2);
        assert_int_equal(prune(&r, 2), 0); /* what a crash brought back */
        assert_int_equal(backups_count(&r, "chunks"), 5);
        assert_true(backups_restore(&r, 40, &snapshot));
        snapshot_close(&snapshot);
        rig_done(&r);
    }
    assert_in_range(at, 10, POINTS_MAX - 1);
}

TEST_CASE(a_disk_that_is_full_costs_nothing_that_is_there)
{
    struct snapshot snapshot = snapshot_make(10 * CHUNK_PAGES, 1);
    struct backup_totals totals;
    struct manifest m;
    struct rig r;
    unsigned backups, refused = 0;

    rig_init(&r, 5);
    backups_make(&r, &snapshot, 10);
    for (size_t i = 1; i <= 10 * CHUNK_PAGES; i++) {
        snapshot_change(&snapshot, i, 2);
    }
    rig_take(&r, &snapshot, 20, &m);
    for (uint64_t room = 0;; room += 300 * 1024) {
        sim_disk_capacity(r.node, sim_disk_used(sim_node_disk(r.node)) + room);
        int rv = backups_try(&r, &m, &totals);
        expect_whole(&r, 0, &backups);
        if (rv == 0) {
            break;
        }
        refused++;
        assert_int_equal(backups, 1);
    }
    sim_disk_capacity(r.node, 0);
    assert_true(refused >= 3);
    assert_int_equal(backups, 2);
    assert_true(backups_restore(&r, 20, &snapshot));
    manifest_close(&m);
    snapshot_close(&snapshot);
    rig_done(&r);
}

/* Each chunk of the newer backups is a difference to one of the oldest. */
static void make_differences(struct rig *r, struct snapshot *snapshot, unsigned chunks)
{
    for (unsigned i = 1; i <= 3; i++) {
        for (unsigned k = 0; k < chunks; k++) {
            snapshot_change(snapshot, k * CHUNK_PAGES + 1, i);
        }
        backups_make_with_differences(r, snapshot, 10 * i);
    }
}

TEST_CASE(a_prune_of_differences_needs_room_for_the_growth_only_and_loses_nothing_without)
{
    struct snapshot snapshot = snapshot_make(10 * CHUNK_PAGES, 1);
    struct rig r;
    unsigned backups;

    rig_init(&r, 5);
    make_differences(&r, &snapshot, 10);
    uint64_t one_backup = 10 * CHUNK_BYTES * 3 / 4;

    sim_disk_capacity(r.node, sim_disk_used(sim_node_disk(r.node)));
    assert_int_equal(prune(&r, 2), Q_NO_SPACE);
    expect_whole(&r, 0, &backups);
    sim_disk_capacity(r.node, sim_disk_used(sim_node_disk(r.node)) + one_backup + 2 * CHUNK_BYTES);
    assert_int_equal(prune(&r, 2), 0);

    sim_disk_capacity(r.node, 0);
    expect_whole(&r, 0, &backups);
    assert_int_equal(backups, 2);
    assert_int_equal(backups_count(&r, "chunks"), 20);
    assert_true(backups_restore(&r, 30, &snapshot));
    snapshot_close(&snapshot);
    rig_done(&r);
}
