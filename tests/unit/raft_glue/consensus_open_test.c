/* A member from its directory to its running core: what it accepts there, and what it refuses. */
#include "raft_glue/core/message.h"
#include "raft_glue/member/read_index.h"
#include "tests/unit/raft_glue/members.h"

static void expect_refused(struct member *member, enum error_code code, const char *text)
{
    struct error e;
    struct consensus *before = member->c;

    assert_int_equal(member_open(member, &e), code);
    assert_says(e.text, text);
    assert_ptr_equal(member->c, before);
    members_run_ms(member->all, 100); /* the log's worker ends */
}

static void expect_start_refused(struct member *member, uint64_t applied, uint64_t term, const char *text)
{
    struct error e;

    assert_int_equal(member_open(member, &e), 0);
    assert_int_equal(consensus_start(member->c, applied, term, &e), Q_CORRUPT);
    assert_says(e.text, text);
    consensus_free(member->c);
    member->c = NULL;
    members_run_ms(member->all, 100);
}

/* Bootstrap. */

MEMBERS_TEST(every_member_writes_the_same_first_entry)
{
    struct consensus_server other_way_round[3] = {m->servers[2], m->servers[0], m->servers[1]};
    struct log_entry entry;
    uint8_t bytes[256];

    m->member[2].config.members = other_way_round;
    members_start(m);
    assert_int_equal(log_get(log_of(m->member[1].c), 1, &entry, &m->error), 0);
    assert_int_equal(entry.type, LOG_CONFIGURATION);
    assert_int_equal(entry.term, 1);
    uint32_t len = entry.len;
    assert_in_range(len, 1, sizeof bytes);
    memcpy(bytes, entry.data, len);

    for (unsigned i = 2; i <= 3; i++) {
        assert_int_equal(log_get(log_of(m->member[i].c), 1, &entry, &m->error), 0);
        assert_int_equal(entry.term, 1);
        assert_int_equal(entry.len, len);
        assert_memory_equal(entry.data, bytes, len);
    }
}

MEMBERS_TEST(a_member_list_with_an_id_twice_is_refused)
{
    m->servers[2].id = 2;
    expect_refused(&m->member[1], Q_INVALID, "twice");
}

MEMBERS_TEST(a_member_list_with_an_address_twice_is_refused)
{
    m->servers[2].address = "a:1";
    expect_refused(&m->member[1], Q_INVALID, "twice");
}

MEMBERS_TEST(a_fresh_directory_gets_an_incarnation_of_its_own)
{
    members_start(m);
    uint64_t incarnation = consensus_status(m->member[1].c)->meta->incarnation;
    assert_int_not_equal(incarnation, 0);
    assert_int_not_equal(incarnation, consensus_status(m->member[2].c)->meta->incarnation);

    member_restart(&m->member[1]);
    assert_true(consensus_status(m->member[1].c)->meta->incarnation == incarnation);
}

MEMBERS_TEST(a_crash_at_any_moment_of_the_first_start_does_no_harm)
{
    struct member *member = &m->member[1];
    bool crashed = true;

    for (unsigned n = 1; crashed; n++) {
        sim_node_crash_in(member->node, n);
        crashed = member_open(member, &m->error) != 0;
        crashed = crashed || sim_node_env(member->node) == NULL;
        if (!crashed) {
            sim_node_crash_in(member->node, 0);
            break;
        }
        member_crash(member);
        assert_in_range(n, 1, 1000);
    }
    assert_int_equal(consensus_start(member->c, 0, 0, &m->error), 0);
    member_start(&m->member[2]);
    members_leader(m);
}

/* Whose directory it is. */

MEMBER_TEST(the_directory_of_another_cluster_is_refused)
{
    member_start(member);
    member_crash(member);
    member->config.cluster_id[3] ^= 1;
    expect_refused(member, Q_MISMATCH, "belongs to another cluster");
}

MEMBERS_TEST(the_directory_of_another_node_is_refused)
{
    struct member *member = &m->member[1];

    member_start(member);
    member_crash(member);
    member->config.id = 2;
    expect_refused(member, Q_MISMATCH, "belongs to node 1, not to node 2");
}

MEMBER_TEST(a_directory_that_is_not_there_is_refused)
{
    member->config.dir = "nowhere";
    expect_refused(member, Q_NOT_FOUND, "nowhere");
}

/* A lost log. */

MEMBERS_TEST(who_has_voted_and_lost_its_log_is_refused)
{
    struct member *leader = members_start_and_lead(m);
    member_crash(leader);
    member_lose_log(leader);
    expect_refused(leader, Q_CORRUPT, "its log is lost and it must not vote any more");
}

MEMBERS_TEST(who_has_only_followed_and_lost_its_log_is_refused)
{
    struct member *late = &m->member[3];

    member_start(&m->member[1]);
    member_start(&m->member[2]);
    members_leader(m);
    member_start(late);
    MEMBERS_UNTIL(m, consensus_status(late->c)->commit > 1);
    assert_int_equal(consensus_status(late->c)->meta->vote, 0);
    member_crash(late);
    member_lose_log(late);
    expect_refused(late, Q_CORRUPT, "its log is lost");
}

MEMBERS_TEST(who_never_took_part_writes_its_first_entry_again)
{
    struct member *member = &m->member[1];

    member_start(member);
    member_crash(member);
    member_lose_log(member);
    members_start(m);
    members_leader(m);
}

/* Votes. */

static bool votes_for(struct member *member, uint64_t candidate, uint64_t term)
{
    struct raft_message ask = {.type = RAFT_REQUEST_VOTE, .server_id = member->id}, answer;
    struct error e;
    struct buf b;
    size_t n;

    ask.request_vote = (struct raft_request_vote){
        .version = 2, .term = term, .candidate_id = candidate, .last_log_index = 1, .last_log_term = 1};
    buf_init(&b, MESSAGE_BYTES_MAX);
    buf_put_u8(&b, ENVELOPE_CORE);
    (void)message_encode(&ask, NULL, &b, NULL);
    assert_int_equal(consensus_receive(member->c, candidate, b.data, b.len, &e), 0);
    buf_close(&b);
    const uint8_t *bytes = members_letter(member->all, member->id, candidate, ENVELOPE_CORE, &n);
    assert_non_null(bytes);
    assert_int_equal(message_decode(bytes + 1, n - 1, member->id, "x", &answer, &e), 0);
    assert_int_equal(answer.type, RAFT_REQUEST_VOTE_RESULT);
    bool granted = answer.request_vote_result.vote_granted;
    message_close(&answer, false);
    members_run_ms(member->all, 5); /* it arrives */
    return granted;
}

MEMBERS_TEST(a_vote_is_given_once_in_a_term_whatever_happens)
{
    struct member *member = &m->member[1];

    member_start(member);
    members_run_ms(m, 50);
    assert_true(votes_for(member, 2, 5));
    assert_int_equal(consensus_status(member->c)->meta->vote, 2);
    member_restart(member);
    members_run_ms(m, 50);

    assert_int_equal(consensus_status(member->c)->term, 5);
    assert_false(votes_for(member, 3, 5));
    assert_true(votes_for(member, 3, 6));
}

/* Database and log. */

/* Fifty entries, of which INDEX and those before are compacted away; then a power loss. */
static void live_and_crash(struct member *member, uint64_t compacted)
{
    struct error e;

    member_lead(member);
    member_commit(member, 50, 100);
    if (compacted != 0) {
        assert_int_equal(consensus_compact(member->c, compacted, compacted + 1, &e), 0);
    }
    member_crash(member);
}

MEMBER_TEST(a_database_ahead_of_the_log_is_refused)
{
    live_and_crash(member, 0);
    expect_start_refused(member, 1000, 2, "the database is at index 1000 but the log ends at 5");
}

MEMBER_TEST(a_database_behind_the_beginning_of_the_log_is_refused)
{
    live_and_crash(member, 20);
    expect_start_refused(member, 19, 2, "the database is at index 19 but the log begins at 21");
}

MEMBER_TEST(a_database_of_another_history_is_refused)
{
    live_and_crash(member, 0);
    expect_start_refused(member, 30, 9, "in term 9 but the log has term");
}

MEMBER_TEST(a_database_right_at_the_beginning_of_the_log_is_fine)
{
    live_and_crash(member, 20);
    assert_int_equal(member_open(member, &member->error), 0);
    assert_int_equal(log_first(log_of(member->c)), 21);
    assert_int_equal(consensus_status(member->c)->meta->snapshot_index, 20);
    assert_int_equal(
        consensus_start(member->c, 20, consensus_status(member->c)->meta->snapshot_term, &member->error), 0);
    members_leader(member->all);
    MEMBERS_UNTIL(member->all, consensus_status(member->c)->applicable == log_last(log_of(member->c)));
}

MEMBER_TEST(the_largest_entry_fits_into_a_message)
{
    member->config.segment_bytes = 256 * 1024 * 1024;
    member_start(member);
    assert_in_range(consensus_status(member->c)->entry_max, 16 * 1024 * 1024, 19 * 1024 * 1024);
}
