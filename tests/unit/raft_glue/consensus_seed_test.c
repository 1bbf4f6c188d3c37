/* Clusters that begin at a database which is there already. */
#include "raft_glue/member/consensus_seed.h"
#include "tests/unit/raft_glue/members.h"

enum { INDEX = 700, TERM = 9 };

static struct consensus_seed found_of(struct member *member)
{
    struct consensus_seed found = {
        .env = member->env,
        .dir = "data",
        .id = member->id,
        .members = member->all->servers,
        .count = member->all->count,
        .index = INDEX,
        .term = TERM,
    };
    memcpy(found.cluster_id, member->config.cluster_id, CLUSTER_ID_BYTES);
    return found;
}

static void found(struct member *member)
{
    struct consensus_seed config = found_of(member);
    struct error e;

    assert_int_equal(consensus_seed(&config, &e), 0);
}

static void start_at(struct member *member, uint64_t index, uint64_t term)
{
    struct error e;

    assert_int_equal(member_open(member, &e), 0);
    assert_int_equal(consensus_start(member->c, index, term, &e), 0);
}

static void found_and_start_all(struct members *m)
{
    for (unsigned i = 1; i <= m->count; i++) {
        found(&m->member[i]);
        start_at(&m->member[i], INDEX, TERM);
    }
}

static void expect_refused(const struct consensus_seed *config, enum error_code code, const char *text)
{
    struct error e;

    assert_int_equal(consensus_seed(config, &e), code);
    assert_says(e.text, text);
}

MEMBERS_TEST(a_founded_cluster_goes_on_behind_its_database)
{
    found_and_start_all(m);
    struct member *leader = members_leader(m);

    assert_true(consensus_status(leader->c)->term > TERM);
    assert_int_equal(log_first(log_of(leader->c)), INDEX + 1);
    assert_int_equal(log_last(log_of(leader->c)), INDEX + 1);
    member_submit(leader, 3, 100);
    MEMBERS_UNTIL(m, members_have_applicable(m, INDEX + 4));
}

MEMBER_TEST(a_founded_member_that_is_alone_leads)
{
    found_and_start_all(member->all);

    assert_ptr_equal(members_leader(member->all), member);
}

MEMBERS_TEST(a_founded_cluster_survives_power_losses)
{
    found_and_start_all(m);
    struct member *leader = members_leader(m);
    member_submit(leader, 3, 100);
    MEMBERS_UNTIL(m, members_have_applicable(m, INDEX + 4));
    for (unsigned i = 1; i <= m->count; i++) {
        member_crash(&m->member[i]);
        start_at(&m->member[i], INDEX, TERM);
    }
    leader = members_leader(m);

    assert_true(consensus_status(leader->c)->commit > INDEX + 4);
    assert_true(consensus_is_voter(leader->c, 1));
    assert_true(consensus_is_voter(leader->c, 2));
    assert_true(consensus_is_voter(leader->c, 3));
}

MEMBER_TEST(a_founded_member_whose_database_is_another_does_not_start)
{
    found(member);
    assert_int_equal(member_open(member, &member->error), 0);

    assert_int_equal(consensus_start(member->c, INDEX - 1, TERM, &member->error), Q_CORRUPT);
}

MEMBER_TEST(a_directory_that_is_a_members_is_not_founded)
{
    struct consensus_seed config = found_of(member);

    found(member);

    config.index++;
    expect_refused(&config, Q_CONFLICT, "meta");
}

MEMBERS_TEST(what_cannot_be_founded_is_refused)
{
    struct consensus_seed config = found_of(&m->member[1]);

    config.id = 4;
    expect_refused(&config, Q_INVALID, "node id 4 is not in the list of members");
    config.id = 1;
    config.index = 1;
    expect_refused(&config, Q_INVALID, "cannot begin at index 1");
    config.index = INDEX;
    m->servers[2].id = 2;
    expect_refused(&config, Q_INVALID, "twice");
    m->servers[2].id = 3;
    found(&m->member[1]);
}
