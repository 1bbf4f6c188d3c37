/* Members that are brought forward, or healed, by snapshots of each other's databases. */
#include "tests/unit/raft_glue/raft_cluster.h"

#define SNAPSHOT_TEST(name)                                                                                  \
    TEST_CASE_OPENED(name, struct raft_cluster, g, raft_cluster_init(g, 3, 3), members_close(&g->members))

/* A follower is cut off, and the others write 60 entries and compact them away. Returns the follower. */
static struct member *leave_behind(struct raft_cluster *g, struct member *leader)
{
    struct member *away = member_beside(leader);

    raft_cluster_write(leader, 10);
    away->cut = true;
    raft_cluster_write(leader, 60);
    raft_cluster_compact(g);
    assert_int_equal(log_first(log_of(leader->c)), log_last(log_of(leader->c)) + 1);
    return away;
}

static void expect_members(const struct member *member, unsigned count)
{
    struct consensus_member found[8];
    assert_int_equal(consensus_members(member->c, found, 8), count);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(found[i].id, i + 1);
        assert_int_equal(found[i].role, CONSENSUS_VOTER);
    }
}

SNAPSHOT_TEST(a_member_that_was_away_past_the_compaction_is_brought_forward)
{
    struct member *leader = raft_cluster_start_all(g), *away = leave_behind(g, leader);
    struct database *db = raft_cluster_database(away);
    uint64_t snapshot = raft_cluster_database(leader)->index;

    away->cut = false;
    raft_cluster_wait_for(away);

    assert_int_equal(db->installs, 1);
    assert_true(db->fetch_index <= snapshot);
    assert_true(log_first(log_of(away->c)) > 60);
    assert_false(member_files_installing(consensus_parts(away->c)->files));
    assert_int_equal(consensus_snapshot_wanted(away->c), 0);
    expect_members(away, 3);
    leader = members_leader(&g->members);
    raft_cluster_write(leader, 10);

    uint64_t first = log_first(log_of(away->c));
    raft_cluster_restart(away);
    assert_int_equal(log_first(log_of(away->c)), first);
    assert_int_equal(db->swaps, 0);
    raft_cluster_wait_for(away);
    assert_int_equal(db->installs, 1);
    expect_members(away, 3);
    assert_int_equal(consensus_staged(away->c, &db->staged, &g->error), 0); /* too late, and no harm */
    members_run_ms(&g->members, 1000);
    assert_int_equal(db->installs, 1);
}

SNAPSHOT_TEST(a_snapshot_may_be_newer_than_what_the_leader_asks_for)
{
    struct member *leader = raft_cluster_start_all(g), *away = leave_behind(g, leader);
    struct database *db = raft_cluster_database(away);

    g->by_hand = true;
    away->cut = false;
    MEMBERS_UNTIL(&g->members, db->fetches >= 3);
    leader = members_leader(&g->members);
    uint64_t asked = db->fetch_index;
    assert_int_equal(consensus_snapshot_wanted(away->c), asked);
    member_submit(leader, 20, 100);
    uint64_t last = log_last(log_of(leader->c));
    MEMBERS_UNTIL(&g->members, raft_cluster_database(leader)->index >= last);

    assert_int_equal(raft_cluster_stage(away, leader, last, &g->error), 0);
    MEMBERS_UNTIL(&g->members, db->installs == 1);
    raft_cluster_install(away);
    assert_int_equal(log_first(log_of(away->c)), last + 1);
    raft_cluster_wait_for(away);
}

SNAPSHOT_TEST(a_snapshot_that_is_too_old_is_refused)
{
    struct member *leader = raft_cluster_start_all(g), *away = leave_behind(g, leader);
    struct database *db = raft_cluster_database(away);

    g->by_hand = true;
    assert_int_equal(raft_cluster_copy(away, leader, raft_cluster_database(leader)->index, &g->error), 0);
    struct consensus_snapshot old = db->staged;
    raft_cluster_write(leader, 20);
    raft_cluster_compact(g);
    away->cut = false;
    MEMBERS_UNTIL(&g->members, db->fetches > 0 && db->fetch_index > old.index);

    assert_int_equal(consensus_staged(away->c, &old, &g->error), Q_INVALID);
    old.configuration_len = 3;
    assert_int_equal(consensus_staged(away->c, &old, &g->error), Q_CORRUPT);
    members_run_ms(&g->members, 500);
    assert_int_equal(db->installs, 0);
}

/* The leader does not ask for a snapshot of a member that its log can still bring forward. */
SNAPSHOT_TEST(entries_that_a_log_keeps_make_do_without_a_snapshot)
{
    struct member *leader = raft_cluster_start_all(g), *away = member_beside(leader);

    raft_cluster_write(leader, 10);
    uint64_t keep_from = raft_cluster_database(away)->index + 1;
    away->cut = true;
    raft_cluster_write(leader, 60);
    for (unsigned i = 1; i <= 3; i++) {
        struct member *member = &g->members.member[i];
        if (member != away) {
            uint64_t index = raft_cluster_database(member)->index - 5;
            assert_int_equal(consensus_compact(member->c, index, keep_from - 1, &g->error), 0);
            assert_int_equal(log_first(log_of(member->c)), keep_from - 1);
            assert_int_equal(consensus_status(member->c)->meta->snapshot_index, index);
            raft_cluster_restart(member);
            assert_int_equal(log_first(log_of(member->c)), keep_from - 1);
            assert_int_equal(consensus_status(member->c)->meta->snapshot_index, index);
        }
    }
    away->cut = false;
    raft_cluster_wait_for(away);
    assert_int_equal(raft_cluster_database(away)->fetches, 0);
}

/* A database may even be older than the snapshot, as long as the log goes on behind it. */
SNAPSHOT_TEST(a_database_is_made_good_from_entries_below_the_snapshot)
{
    struct member *leader = raft_cluster_start_all(g), *member = member_beside(leader);
    struct database *db = raft_cluster_database(member);

    raft_cluster_write(leader, 10);
    uint64_t old = db->index;
    raft_cluster_write(leader, 60);
    assert_int_equal(consensus_compact(member->c, db->index, old, &g->error), 0);
    raft_cluster_crash(member);
    raft_cluster_put_at(member, old);

    raft_cluster_start(member);
    raft_cluster_wait_for(member);
}

/* A life in which power is lost in step STEP of an install. False: the install has fewer steps. */
static bool interrupt(unsigned step, unsigned chance, unsigned *old, unsigned *finished)
{
    static struct raft_cluster g;
    raft_cluster_init(&g, 3, 3);
    struct member *leader = raft_cluster_start_all(&g), *away = leave_behind(&g, leader);
    struct database *db = raft_cluster_database(away);
    uint64_t was = db->index;

    while (chance-- > 0) {
        sim_random(g.members.sim, 0, 1);
    }
    g.by_hand = true;
    away->cut = false;
    MEMBERS_UNTIL(&g.members, db->fetches > 0);
    sim_node_crash_in(away->node, step);
    g.by_hand = false;
    MEMBERS_UNTIL(&g.members, raft_cluster_is_down(away) || raft_cluster_caught_up(away));
    sim_node_crash_in(away->node, 0);
    bool interrupted = raft_cluster_is_down(away);
    if (interrupted) {
        raft_cluster_restart(away);
        *old += db->index == was;
        *finished += db->swaps > 0;
        assert_true(db->index == was || db->index >= 60);
        assert_false(member_files_installing(consensus_parts(away->c)->files));
    }
    raft_cluster_wait_for(away);
    expect_members(away, 3);
    members_close(&g.members);
    return interrupted;
}

/* Whatever step of an install is the last one, the next start makes it good. */
TEST_CASE(a_crash_at_any_step_of_an_install_leaves_the_old_or_the_new_database)
{
    unsigned old = 0, finished = 0, step = 1;

    for (bool interrupted = true; interrupted; step++) {
        for (unsigned chance = 0; chance < 4; chance++) {
            interrupted = interrupt(step, chance, &old, &finished);
        }
        assert_true(step < 60);
    }
    assert_true(old > 0);             /* before the commit point */
    assert_in_range(finished, 3, 60); /* behind it */
}

/* A start that finishes an install may be interrupted as well. */
TEST_CASE(a_crash_while_an_install_is_finished_does_no_harm)
{
    bool interrupted = true;

    for (unsigned step = 1; interrupted; step++) {
        static struct raft_cluster g;
        struct error e;
        raft_cluster_init(&g, 3, 3);
        struct member *leader = raft_cluster_start_all(&g), *away = leave_behind(&g, leader);
        struct database *db = raft_cluster_database(away);

        g.by_hand = true;
        away->cut = false;
        MEMBERS_UNTIL(&g.members, db->fetches > 0);
        leader = members_leader(&g.members);
        assert_int_equal(raft_cluster_stage(away, leader, raft_cluster_database(leader)->index, &e), 0);
        MEMBERS_UNTIL(&g.members, db->installs == 1);
        raft_cluster_crash(away);
        sim_node_crash_in(away->node, step);
        int rv = member_open(away, &e);
        sim_node_crash_in(away->node, 0);
        interrupted = sim_node_env(away->node) == NULL;
        assert_true(interrupted || rv == 0);
        if (interrupted) {
            raft_cluster_restart(away);
        } else {
            assert_int_equal(consensus_start(away->c, db->index, db->term, &e), 0);
        }
        g.by_hand = false;
        raft_cluster_wait_for(away);
        assert_true(db->swaps >= 1);
        members_close(&g.members);
        assert_true(step < 100);
    }
}

/* Recovery */

static void damage_log(struct member *member)
{
    struct error e;
    int rv = sim_disk_flip(sim_node_disk(member->node), "data/log/segment-0000000000000001",
                           3 * ENV_BLOCK + 72 + 60, 0, &e);
    assert_int_equal(rv, 0);
}

/* Its log is damaged, and all others have compacted what is lost, but not all that is not. */
static struct member *damage_and_compact(struct raft_cluster *g)
{
    struct member *leader = raft_cluster_start_all(g), *hurt = member_beside(leader);

    raft_cluster_write(leader, 20);
    hurt->cut = true;
    raft_cluster_compact(g);
    hurt->cut = false;
    raft_cluster_write(leader, 20);
    members_run_ms(&g->members, 300);
    raft_cluster_crash(hurt);
    damage_log(hurt);
    g->by_hand = true;
    raft_cluster_start(hurt);
    assert_true(log_damaged(log_of(hurt->c)));
    members_run_ms(&g->members, 300); /* the making of the new log has begun */
    return hurt;
}

static bool is_whole(struct member *member)
{
    return !log_damaged(log_of(member->c)) && raft_cluster_caught_up(member);
}

/* What is there behind the snapshot stays: it may have been acknowledged. */
SNAPSHOT_TEST(a_damaged_log_goes_on_behind_a_snapshot_that_covers_its_losses)
{
    struct member *hurt = damage_and_compact(g), *leader = members_leader(&g->members);
    struct database *db = raft_cluster_database(hurt);
    uint64_t wanted = consensus_snapshot_wanted(hurt->c), last = log_last(log_of(hurt->c));

    assert_in_range(wanted, 2, 20);
    assert_int_equal(raft_cluster_stage(hurt, leader, last - 8, &g->error), 0);
    assert_int_equal(db->installs, 0); /* not inside the call */
    assert_true(member_files_installing(consensus_parts(hurt->c)->files));
    MEMBERS_UNTIL(&g->members, db->installs == 1);
    raft_cluster_install(hurt);

    assert_int_equal(log_first(log_of(hurt->c)), db->staged.index + 1);
    MEMBERS_UNTIL(&g->members, is_whole(hurt));
    assert_true(log_last(log_of(hurt->c)) >= last);
    raft_cluster_restart(hurt);
    assert_false(log_damaged(log_of(hurt->c)));
    MEMBERS_UNTIL(&g->members, is_whole(hurt));
}

SNAPSHOT_TEST(a_damaged_log_is_replaced_by_a_snapshot_that_reaches_further)
{
    struct member *hurt = damage_and_compact(g), *leader = members_leader(&g->members);
    struct database *db = raft_cluster_database(hurt);

    member_submit(leader, 20, 10);
    uint64_t last = log_last(log_of(leader->c));
    MEMBERS_UNTIL(&g->members, raft_cluster_database(leader)->index >= last);
    assert_int_equal(raft_cluster_stage(hurt, leader, last, &g->error), 0);
    MEMBERS_UNTIL(&g->members, db->installs == 1);
    raft_cluster_install(hurt);

    assert_false(log_damaged(log_of(hurt->c)));
    assert_int_equal(log_first(log_of(hurt->c)), last + 1);
    MEMBERS_UNTIL(&g->members, is_whole(hurt));
}

/* Power is lost between the commit point and the end: the next start has it all to do again. */
TEST_CASE(a_crash_while_a_damaged_log_is_replaced_does_no_harm)
{
    for (unsigned further = 0; further < 2; further++) {
        static struct raft_cluster g;
        struct error e;
        raft_cluster_init(&g, 3, 3);
        struct member *hurt = damage_and_compact(&g), *leader = members_leader(&g.members);
        uint64_t last = log_last(log_of(hurt->c)) - 8;
        if (further) {
            member_submit(leader, 20, 10);
            last = log_last(log_of(leader->c));
            MEMBERS_UNTIL(&g.members, raft_cluster_database(leader)->index >= last);
        }
        assert_int_equal(raft_cluster_stage(hurt, leader, last, &e), 0);
        raft_cluster_restart(hurt);
        assert_int_equal(raft_cluster_database(hurt)->swaps, 1);
        assert_int_equal(raft_cluster_database(hurt)->index, last);
        assert_int_equal(log_damaged(log_of(hurt->c)), !further);
        MEMBERS_UNTIL(&g.members, is_whole(hurt));
        members_close(&g.members);
    }
}

/* It may have acknowledged what it has lost: with less than that, a leader could be elected without it. */
SNAPSHOT_TEST(a_damaged_log_is_not_replaced_by_a_snapshot_that_ends_sooner)
{
    struct member *leader = raft_cluster_start_all(g), *hurt = member_beside(leader);

    raft_cluster_write(leader, 20);
    assert_int_equal(raft_cluster_copy(hurt, leader, 2, &g->error), 0);
    struct consensus_snapshot snapshot = raft_cluster_database(hurt)->staged;
    raft_cluster_write(leader, 10);
    members_run_ms(&g->members, 300);
    raft_cluster_crash(hurt);
    damage_log(hurt);
    raft_cluster_start(hurt);
    assert_true(log_damaged(log_of(hurt->c)));

    assert_int_equal(consensus_staged(hurt->c, &snapshot, &g->error), Q_INVALID);
    members_run_ms(&g->members, 500);
    assert_int_equal(raft_cluster_database(hurt)->installs, 0);
    assert_true(log_damaged(log_of(hurt->c)));
}

/* Rebuilding */

SNAPSHOT_TEST(a_fenced_database_is_rebuilt_beside_its_log)
{
    struct member *leader = raft_cluster_start_all(g), *odd = member_beside(leader);
    struct database *db = raft_cluster_database(odd);

    raft_cluster_write(leader, 30);
    consensus_fence(odd->c, META_FENCE_MAJORITY, 12);
    raft_cluster_compact(g);
    assert_int_equal(raft_cluster_copy(odd, leader, raft_cluster_database(leader)->index, &g->error), 0);
    struct consensus_snapshot snapshot = db->staged;
    snapshot.term++;
    assert_int_equal(consensus_rebuild(odd->c, &snapshot, &g->error), Q_CONFLICT);
    snapshot = db->staged;
    snapshot.index--; /* its log begins behind that */
    assert_int_equal(consensus_rebuild(odd->c, &snapshot, &g->error), Q_CONFLICT);
    snapshot.index = log_durable(log_of(odd->c)) + 1;
    assert_int_equal(consensus_rebuild(odd->c, &snapshot, &g->error), Q_BUSY);
    assert_false(member_files_installing(consensus_parts(odd->c)->files));

    assert_int_equal(consensus_rebuild(odd->c, &db->staged, &g->error), 0);
    assert_true(member_files_installing(consensus_parts(odd->c)->files));
    assert_int_equal(consensus_rebuild(odd->c, &db->staged, &g->error), Q_BUSY);
    assert_int_equal(consensus_compact(odd->c, db->index + 1, db->index + 2, &g->error), Q_BUSY);
    member_submit(leader, 5, 100); /* it goes on following meanwhile */
    MEMBERS_UNTIL(&g->members, consensus_progress(leader->c, odd->id).match == log_last(log_of(leader->c)));
    raft_cluster_put(odd);
    assert_int_equal(consensus_installed(odd->c, &g->error), 0);

    assert_false(member_files_installing(consensus_parts(odd->c)->files));
    assert_int_equal(consensus_status(odd->c)->meta->fence, META_NO_FENCE);
    raft_cluster_wait_for(odd);
}

SNAPSHOT_TEST(a_crash_in_a_rebuild_is_made_good_by_the_next_start)
{
    struct member *leader = raft_cluster_start_all(g), *odd = member_beside(leader);
    struct database *db = raft_cluster_database(odd);

    raft_cluster_write(leader, 30);
    consensus_fence(odd->c, META_FENCE_SCAN, 12);
    assert_int_equal(raft_cluster_copy(odd, leader, raft_cluster_database(leader)->index, &g->error), 0);
    uint64_t last = log_last(log_of(odd->c));
    assert_int_equal(consensus_rebuild(odd->c, &db->staged, &g->error), 0);
    raft_cluster_crash(odd);
    db->index = 3; /* whatever it was */

    raft_cluster_start(odd);
    assert_int_equal(db->swaps, 1);
    assert_true(log_last(log_of(odd->c)) >= last); /* its log is the old one */
    assert_int_equal(log_first(log_of(odd->c)), 1);
    assert_int_equal(consensus_status(odd->c)->meta->fence, META_NO_FENCE);
    raft_cluster_wait_for(odd);
}

SNAPSHOT_TEST(a_log_can_be_kept_within_a_number_of_bytes)
{
    struct member *leader = raft_cluster_start_all(g);

    for (unsigned i = 0; i < 20; i++) {
        raft_cluster_write(leader, 200);
    }
    uint64_t all = log_file_bytes(log_of(leader->c));
    assert_true(all >= 5 * leader->config.segment_bytes);
    assert_int_equal(log_index_within(log_of(leader->c), all), 1);
    uint64_t bytes = 3 * leader->config.segment_bytes, from = log_index_within(log_of(leader->c), bytes);
    assert_in_range(from, 2, log_last(log_of(leader->c)));

    assert_int_equal(consensus_compact(leader->c, from, from, &g->error), 0);
    assert_true(log_file_bytes(log_of(leader->c)) <= bytes);
    assert_int_equal(log_index_within(log_of(leader->c), bytes), from);
    uint64_t least = log_index_within(log_of(leader->c), 0);
    assert_in_range(least, from + 1, log_durable(log_of(leader->c)) + 1);
}
