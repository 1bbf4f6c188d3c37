/* Members that talk to each other: entries and reads. */
#include "raft_glue/member/read_index.h"
#include "tests/unit/raft_glue/members.h"

/* Entries. */

MEMBER_TEST(a_sole_member_leads_and_commits)
{
    member_start(member);
    assert_ptr_equal(members_leader(member->all), member);
    member_commit(member, 3, 100);
    assert_int_equal(consensus_status(member->c)->leader, 1);
    assert_int_equal(consensus_floor(member->c), log_last(log_of(member->c)));
}

MEMBERS_TEST(what_the_leader_submits_is_applicable_everywhere)
{
    struct log_entry entry;
    struct member *leader = members_start_and_lead(m);
    member_submit(leader, 10, 1000);
    uint64_t last = log_last(log_of(leader->c));
    MEMBERS_UNTIL(m, members_have_applicable(m, last));

    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(consensus_status(m->member[i].c)->leader, leader->id);
        assert_int_equal(log_get(log_of(m->member[i].c), last, &entry, &m->error), 0);
        assert_int_equal(entry.len, 1000);
        assert_int_equal(entry.term, consensus_status(leader->c)->term);
        assert_true(m->member[i].changes > 0);
    }
    MEMBERS_UNTIL(m, consensus_floor(leader->c) == last);
    assert_int_equal(consensus_floor(member_beside(leader)->c), 0);
    assert_int_equal(consensus_progress(member_beside(leader)->c, 1).match, 0);
}

MEMBERS_TEST(the_floor_waits_for_a_member_that_is_away)
{
    member_start(&m->member[1]);
    member_start(&m->member[2]);
    struct member *leader = members_leader(m);
    member_submit(leader, 10, 100);
    uint64_t last = log_last(log_of(leader->c));
    MEMBERS_UNTIL(m, consensus_status(leader->c)->applicable == last);
    assert_true(consensus_floor(leader->c) < last);

    member_start(&m->member[3]);
    MEMBERS_UNTIL(m, consensus_floor(leader->c) == last);
}

MEMBERS_TEST(who_does_not_lead_submits_nothing)
{
    assert_int_equal(member_open(&m->member[1], &m->error), 0);
    assert_int_equal(consensus_status(m->member[1].c)->term, 1);
    assert_int_equal(consensus_status(m->member[1].c)->leader, 0);
    assert_int_equal(consensus_submit(m->member[1].c, LOG_BARRIER, NULL, 0, &m->error), Q_NOT_LEADER);
    assert_int_equal(consensus_start(m->member[1].c, 0, 0, &m->error), 0);
    member_start(&m->member[2]);
    member_start(&m->member[3]);
    struct member *follower = member_beside(members_leader(m));
    uint64_t last = log_last(log_of(follower->c));

    assert_int_equal(consensus_submit(follower->c, LOG_BARRIER, NULL, 0, &m->error), Q_NOT_LEADER);
    assert_int_equal(log_last(log_of(follower->c)), last);
}

MEMBERS_TEST(bytes_that_are_no_message_change_nothing)
{
    static const uint8_t garbage[][32] = {
        {0},
        {99, 1, 2, 3},
        {ENVELOPE_CORE},
        {ENVELOPE_CORE, 200, 1, 1, 1},
        {ENVELOPE_READ_ASK, 1, 2, 3},
        {ENVELOPE_READ_ANSWER, 1, 2, 3},
    };
    static const size_t lengths[] = {1, 4, 1, 5, 4, 18};

    struct member *leader = members_start_and_lead(m);
    uint64_t term = consensus_status(leader->c)->term;
    uint64_t sent = leader->sent;
    for (unsigned i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        int rv = consensus_receive(leader->c, 2, garbage[i], lengths[i], &m->error);
        assert_true(rv == Q_CORRUPT || rv == Q_MISMATCH);
    }
    assert_int_equal(consensus_receive(leader->c, 2, garbage[0], 0, &m->error), Q_CORRUPT);
    assert_int_equal(consensus_status(leader->c)->term, term);
    assert_int_equal(leader->sent, sent);
    assert_int_equal(leader->fatals, 0);
}

/* Reads. */

MEMBERS_TEST(a_read_on_the_leader_sees_what_was_committed)
{
    struct member_read read;
    struct member *leader = members_start_and_lead(m);
    member_submit(leader, 5, 100);
    MEMBERS_UNTIL(m, consensus_status(leader->c)->commit == log_last(log_of(leader->c)));
    uint64_t commit = consensus_status(leader->c)->commit;
    member_read(leader, &read);
    MEMBERS_UNTIL(m, read.done == 1);

    assert_int_equal(read.code, Q_OK);
    assert_int_equal(read.index, commit);
}

MEMBER_TEST(a_read_of_a_sole_member_needs_nobody)
{
    struct member_read read;

    member_lead(member);
    uint64_t before = sim_now_us(member->all->sim);
    member_read(member, &read);
    MEMBERS_UNTIL(member->all, read.done == 1);

    assert_int_equal(read.code, Q_OK);
    assert_true(sim_now_us(member->all->sim) - before < 5000);
    assert_int_equal(member->sent, 0);
}

MEMBERS_TEST(a_read_elsewhere_is_sent_to_the_leader)
{
    struct member_read early, late;

    assert_int_equal(member_open(&m->member[1], &m->error), 0);
    member_read(&m->member[1], &early);
    assert_int_equal(consensus_start(m->member[1].c, 0, 0, &m->error), 0);
    MEMBERS_UNTIL(m, early.done == 1);
    assert_int_equal(early.code, Q_NOT_LEADER);

    member_start(&m->member[2]);
    member_start(&m->member[3]);
    member_read(member_beside(members_leader(m)), &late);
    MEMBERS_UNTIL(m, late.done == 1);
    assert_int_equal(late.code, Q_NOT_LEADER);
}

static bool somebody_leads(struct members *m)
{
    return consensus_status(m->member[1].c)->role == CONSENSUS_LEADER ||
           consensus_status(m->member[2].c)->role == CONSENSUS_LEADER ||
           consensus_status(m->member[3].c)->role == CONSENSUS_LEADER;
}

MEMBERS_TEST(a_new_leader_does_not_know_yet_what_was_committed)
{
    struct member_read read[4];

    members_start(m);
    MEMBERS_UNTIL(m, somebody_leads(m));
    for (unsigned i = 1; i <= 3; i++) {
        m->member[i].deaf = true; /* so that its first entry is not committed; its term is confirmed */
        member_read(&m->member[i], &read[i]);
    }
    members_run_ms(m, 200);

    for (unsigned i = 1; i <= 3; i++) {
        assert_true(read[i].done == 0 || read[i].code == Q_NOT_LEADER);
    }
}

MEMBERS_TEST(a_leader_that_is_cut_off_answers_no_read)
{
    struct member_read read;
    struct member *leader = members_start_and_lead(m);
    leader->cut = true;
    member_read(leader, &read);
    struct member *next = members_leader(m);
    assert_ptr_not_equal(next, leader);
    assert_true(read.done == 0 || read.code == Q_NOT_LEADER);

    MEMBERS_UNTIL(m, read.done == 1);
    assert_int_equal(read.code, Q_NOT_LEADER);
}

MEMBERS_TEST(a_lost_question_is_asked_again)
{
    struct member_read read;
    struct member *leader = members_start_and_lead(m);
    leader->cut = true;
    member_read(leader, &read);
    members_run_ms(m, 2);
    leader->cut = false;
    MEMBERS_UNTIL(m, read.done == 1);

    assert_int_equal(read.code, Q_OK);
}

MEMBERS_TEST(a_read_that_was_given_up_is_not_answered)
{
    struct member_read given_up, read;
    struct member *leader = members_start_and_lead(m);
    member_read(leader, &given_up);
    leader_reads_cancel(&given_up.read);
    member_read(leader, &read);
    MEMBERS_UNTIL(m, read.done == 1);
    members_run_ms(m, 500);

    assert_int_equal(given_up.done, 0);
}

static struct member_read nested;

static void read_when_applicable(struct member *member)
{
    if (nested.read.done == NULL && consensus_status(member->c)->applicable == log_last(log_of(member->c))) {
        member_read(member, &nested);
    }
}

MEMBERS_TEST(a_read_asked_for_from_a_callback_starts_at_once)
{
    struct member *leader = members_start_and_lead(m);
    MEMBERS_UNTIL(m, consensus_floor(leader->c) == log_last(log_of(leader->c)));
    member_beside(leader)->cut = true; /* so that nothing else happens soon */
    members_run_ms(m, 1);
    memset(&nested, 0, sizeof nested);
    leader->on_changed = read_when_applicable;
    member_submit(leader, 1, 100);
    MEMBERS_UNTIL(m, nested.read.done != NULL);
    uint64_t before = sim_now_us(m->sim);
    MEMBERS_UNTIL(m, nested.done == 1);

    assert_int_equal(nested.code, Q_OK);
    assert_true(sim_now_us(m->sim) - before < 5000); /* a round trip, not the next heartbeat */
}
