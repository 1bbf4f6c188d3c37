/* A member over time: compaction, acquaintances, transfer, and a disk that fails. */
#include "tests/unit/raft_glue/members.h"

/* Compaction. */

MEMBER_TEST(compacted_entries_are_gone_after_a_restart)
{
    struct log_entry entry;

    member_lead(member);
    member_commit(member, 100, 1000);
    uint64_t last = log_last(log_of(member->c));
    uint64_t term = consensus_status(member->c)->term;
    assert_int_equal(consensus_compact(member->c, 60, 60 + 1, &member->error), 0);
    assert_int_equal(log_first(log_of(member->c)), 61);
    assert_int_equal(log_get(log_of(member->c), 60, &entry, &member->error), Q_NOT_FOUND);
    assert_int_equal(consensus_compact(member->c, 30, 30 + 1, &member->error), 0); /* done already */
    assert_int_equal(consensus_status(member->c)->meta->snapshot_index, 60);

    member_crash(member);
    assert_int_equal(member_open(member, &member->error), 0);
    assert_int_equal(log_first(log_of(member->c)), 61);
    assert_int_equal(log_last(log_of(member->c)), last);
    assert_int_equal(consensus_start(member->c, last, term, &member->error), 0);
    members_leader(member->all);
    assert_true(consensus_is_voter(member->c, 1)); /* the member list is in meta now */
    member_commit(member, 100, 1000);
    assert_int_equal(consensus_compact(member->c, 150, 150 + 1, &member->error), 0);
    assert_int_equal(log_first(log_of(member->c)), 151);
}

MEMBERS_TEST(members_go_on_together_after_a_compaction_and_a_restart)
{
    struct member *leader = members_start_and_lead(m);
    member_submit(leader, 50, 1000);
    uint64_t last = log_last(log_of(leader->c));
    MEMBERS_UNTIL(m, members_have_applicable(m, last) && consensus_floor(leader->c) == last);
    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(consensus_compact(m->member[i].c, last, last + 1, &m->error), 0);
        assert_int_equal(log_first(log_of(m->member[i].c)), last + 1);
    }
    for (unsigned i = 1; i <= 3; i++) {
        member_crash(&m->member[i]);
        assert_int_equal(member_open(&m->member[i], &m->error), 0);
        assert_int_equal(consensus_start(m->member[i].c, last,
                                         consensus_status(m->member[i].c)->meta->snapshot_term, &m->error),
                         0);
    }
    leader = members_leader(m);
    member_submit(leader, 10, 100);
    MEMBERS_UNTIL(m, members_have_applicable(m, log_last(log_of(leader->c))));
}

MEMBER_TEST(the_first_entry_alone_is_not_compacted)
{
    member_lead(member);
    assert_int_equal(consensus_compact(member->c, 1, 1 + 1, &member->error), Q_BUSY);

    assert_int_equal(member->fatals, 0);
    assert_int_equal(consensus_status(member->c)->meta->snapshot_index, 0);
    member_commit(member, 1, 100);
    assert_int_equal(consensus_compact(member->c, 2, 2 + 1, &member->error), 0);
}

/* Whom it has met. */

MEMBER_TEST(another_directory_may_not_take_an_id)
{
    member_start(member);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 0xabc, &member->error), 0);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 0xabc, &member->error), 0);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 0xdef, &member->error),
                     Q_CONFLICT);
    assert_says(member->error.text, "node id 2 is taken");
    assert_says(member->error.text, "may be the last copy of older data");
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 3, 0xdef, &member->error), 0);
}

MEMBER_TEST(incarnations_are_remembered_over_a_power_loss)
{
    member_start(member);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 0xabc, &member->error), 0);
    member_restart(member);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 0xdef, &member->error),
                     Q_CONFLICT);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 0xabc, &member->error), 0);
}

MEMBER_TEST(more_nodes_than_can_be_remembered_are_refused)
{
    member_start(member);
    for (uint64_t id = 2; id < 2 + META_PEERS_MAX; id++) {
        assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, id, id, &member->error), 0);
    }
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 1000, 1, &member->error),
                     Q_TOO_BIG);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 2, 2, &member->error), 0);

    peer_memory_forget(consensus_parts(member->c)->files, 5);
    peer_memory_forget(consensus_parts(member->c)->files, 5); /* unheard of */
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 1000, 1, &member->error), 0);
    member_restart(member);
    assert_int_equal(consensus_status(member->c)->meta->peers, META_PEERS_MAX);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 1000, 2, &member->error),
                     Q_CONFLICT);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 4, 3, &member->error), Q_CONFLICT);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 6, 6, &member->error), 0);
    assert_int_equal(peer_memory_admit(consensus_parts(member->c)->files, 5, 77, &member->error),
                     Q_TOO_BIG); /* it is a stranger now */
}

/* Transfer. */

MEMBERS_TEST(leadership_goes_where_it_is_sent)
{
    struct member *leader = members_start_and_lead(m);
    struct member *to = member_beside(leader);
    MEMBERS_UNTIL(m, consensus_floor(leader->c) == log_last(log_of(leader->c)));
    assert_int_equal(consensus_transfer(leader->c, to->id, &m->error), 0);
    assert_false(consensus_status(leader->c)->leads); /* from now on nothing new is taken */
    MEMBERS_UNTIL(m, consensus_status(to->c)->role == CONSENSUS_LEADER);

    MEMBERS_UNTIL(m, consensus_status(leader->c)->leader == to->id);
    assert_int_equal(consensus_status(leader->c)->role, CONSENSUS_FOLLOWER);
}

MEMBERS_TEST(a_transfer_that_cannot_be_is_refused_and_harms_nothing)
{
    assert_int_equal(member_open(&m->member[1], &m->error), 0);
    assert_int_equal(consensus_transfer(m->member[1].c, 0, &m->error), Q_NOT_LEADER);
    assert_int_equal(consensus_start(m->member[1].c, 0, 0, &m->error), 0);
    member_start(&m->member[2]);
    member_start(&m->member[3]);
    struct member *leader = members_leader(m);
    assert_int_equal(consensus_transfer(member_beside(leader)->c, 0, &m->error), Q_NOT_LEADER);
    assert_int_equal(consensus_transfer(leader->c, 77, &m->error), Q_NOT_FOUND);
    assert_string_equal(m->error.text, "no member has the id 77");
    assert_int_equal(consensus_transfer(leader->c, leader->id, &m->error), Q_INVALID);
    assert_says(m->error.text, "leads already");

    assert_true(consensus_status(leader->c)->leads);
    member_submit(leader, 1, 100);
}

MEMBER_TEST(a_sole_member_has_nobody_to_transfer_to)
{
    member_lead(member);
    assert_int_equal(consensus_transfer(member->c, 0, &member->error), Q_NOT_FOUND);
    assert_string_equal(member->error.text, "no other voter can lead");
    assert_int_equal(member->fatals, 0);
}

MEMBERS_TEST(a_second_transfer_has_to_wait_for_the_first)
{
    struct member *leader = members_start_and_lead(m);
    assert_int_equal(consensus_transfer(leader->c, 0, &m->error), 0);
    assert_int_equal(consensus_transfer(leader->c, 0, &m->error), Q_BUSY);
    assert_string_equal(m->error.text, "leadership is being transferred already");
    assert_int_equal(leader->fatals, 0);
}

MEMBERS_TEST(a_transfer_to_nobody_ends_by_itself)
{
    struct member *leader = members_start_and_lead(m);
    struct member *to = member_beside(leader);
    to->cut = true;
    assert_int_equal(consensus_transfer(leader->c, to->id, &m->error), 0);
    MEMBERS_UNTIL(m, consensus_status(leader->c)->leads);
    member_submit(leader, 1, 100);
    MEMBERS_UNTIL(m, consensus_status(leader->c)->commit == log_last(log_of(leader->c)));
}

/* Failure. */

MEMBERS_TEST(a_disk_that_fails_ends_the_process_once)
{
    struct sim_disk_faults faults = {.write_eio = 1000000, .sync_eio = 1000000};
    struct member_read read;

    struct member *leader = members_start_and_lead(m);
    sim_node_disk_faults(leader->node, &faults);
    member_submit(leader, 5, 100);
    MEMBERS_UNTIL(m, leader->fatals == 1);
    assert_int_equal(leader->fatal.code, Q_IO);
    assert_false(consensus_status(leader->c)->leads);

    uint64_t sent = leader->sent;
    member_read(leader, &read);
    members_run_ms(m, 2000); /* the rig fails the test if anything leaves */
    assert_int_equal(leader->fatals, 1);
    assert_int_equal(leader->sent, sent);
    assert_int_equal(read.done, 0);
    assert_int_equal(consensus_compact(leader->c, 2, 3, &m->error), Q_BUSY);
}

MEMBERS_TEST(a_term_that_cannot_be_saved_ends_the_process)
{
    struct sim_disk_faults faults = {.write_eio = 1000000, .sync_eio = 1000000};

    struct member *leader = members_start_and_lead(m);
    struct member *next = member_beside(leader);
    uint64_t term = consensus_status(leader->c)->term;
    MEMBERS_UNTIL(m, consensus_floor(leader->c) == log_last(log_of(leader->c)));
    sim_node_disk_faults(next->node, &faults);
    assert_int_equal(consensus_transfer(leader->c, next->id, &m->error), 0); /* makes it campaign */
    MEMBERS_UNTIL(m, next->fatals == 1);

    assert_int_equal(next->fatal.code, Q_IO);
    assert_says(next->fatal.text, "term");
    members_run_ms(m, 1000);
    assert_int_equal(consensus_status(leader->c)->term,
                     term);                                  /* nobody heard of the term that was not saved */
    assert_int_equal(consensus_status(next->c)->term, term); /* nor does this node say that it is in it */
}
