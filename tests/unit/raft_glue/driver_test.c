/* What the driver promises its owner, apart from guards, feeds and snapshots. */
#include "tests/unit/raft_glue/server.h"

DRIVER_TEST(term_and_vote_are_durable_before_a_vote_leaves)
{
    server_hear(s, vote_request(2, 5, 9, 1, false, false));

    assert_int_equal(s->term, 5);
    assert_int_equal(s->vote, 2);
    assert_true(server_last_sent(s, RAFT_REQUEST_VOTE_RESULT, 2)->request_vote_result.vote_granted);
}

DRIVER_TEST(a_vote_in_a_term_that_was_known_before_is_durable_too)
{
    server_hear(s, vote_request(2, 5, 0, 0, false, false));
    assert_int_equal(s->term, 5);
    assert_int_equal(s->vote, 0);
    server_hear(s, vote_request(3, 5, 9, 1, false, false));

    assert_int_equal(s->vote, 3);
    assert_true(server_last_sent(s, RAFT_REQUEST_VOTE_RESULT, 3)->request_vote_result.vote_granted);
}

DRIVER_TEST(an_acknowledgement_waits_for_the_disk)
{
    server_hear_append(s, 2, 1, 1, 1, 1, "a", "b", NULL);
    assert_int_equal(s->flushes, 1);
    assert_int_equal(server_sent(s, RAFT_APPEND_ENTRIES_RESULT, 2), 0);
    server_write(s, 2);
    assert_int_equal(server_last_answer(s, 2)->last_log_index, 2);
    server_write(s, 3);

    assert_int_equal(server_last_answer(s, 2)->last_log_index, 3);
    assert_memory_equal(memlog_at(&s->log, 3)->data, "b", 1);
}

DRIVER_TEST(entries_of_another_leader_replace_what_was_not_committed)
{
    server_hear_append(s, 2, 1, 1, 1, 1, "lost", "lost too", NULL);
    server_write_all(s);

    server_hear_append(s, 3, 2, 1, 1, 1, "kept", NULL);

    assert_int_equal(log_last(&s->log), 2);
    assert_int_equal(log_term(&s->log, 2), 2);
    server_write_all(s);
    assert_int_equal(server_last_answer(s, 3)->last_log_index, 2);
}

DRIVER_TEST(a_message_in_several_parts_that_does_not_fit_is_rejected_once)
{
    struct script script;

    script_append(&script, 2, 1, 7, 1, 1);
    script_command(&script, 1, "a");
    script_configuration(&script, 1, 3, 1);
    script_command(&script, 1, "b");
    server_hear(s, script.message);

    assert_int_equal(server_sent(s, RAFT_APPEND_ENTRIES_RESULT, 2), 1);
    assert_int_equal(server_last_answer(s, 2)->rejected, 7);
    assert_int_equal(log_last(&s->log), 1);
}

DRIVER_TEST(a_configuration_behind_a_gap_proves_nothing_about_ours)
{
    struct script ours, other;
    uint64_t index;
    script_append(&ours, 2, 1, 1, 1, 1);
    script_configuration(&ours, 1, 3, 1);
    server_hear(s, ours.message);

    script_append(&other, 3, 2, 7, 2, 1);
    script_configuration(&other, 2, 3, 2);
    server_hear(s, other.message);

    driver_committed_configuration(s->driver, &index);
    assert_int_equal(index, 1);
    assert_int_equal(s->configurations, 0);
}

DRIVER_TEST(a_barrier_of_the_core_has_no_payload_in_the_log)
{
    server_hear_append(s, 2, 1, 1, 1, 1, "not known to be committed", NULL);
    server_write_all(s);

    server_win(s, 3);

    assert_int_equal(log_last(&s->log), 3);
    assert_int_equal(memlog_at(&s->log, 3)->type, LOG_BARRIER);
    assert_int_equal(memlog_at(&s->log, 3)->len, 0);
}

DRIVER_TEST(role_is_told_when_state_term_or_leader_changes)
{
    assert_int_equal(s->roles, 0);

    server_hear_append(s, 2, 1, 1, 1, 1, NULL);
    assert_int_equal(s->roles, 1);
    assert_int_equal(s->leader, 2);
    server_hear_append(s, 2, 1, 1, 1, 1, NULL);
    assert_int_equal(s->roles, 1);
    server_hear_append(s, 3, 2, 1, 1, 1, NULL);
    assert_int_equal(s->roles, 2);
    assert_int_equal(s->leader, 3);
    assert_int_equal(s->told_term, 2);
    server_timeout(s);
    assert_int_equal(s->state, RAFT_CANDIDATE);
    assert_int_equal(s->leader, 0);
}

DRIVER_TEST(a_leader_that_hears_from_no_majority_steps_down)
{
    server_lead(s);
    uint64_t from = s->now_ms;

    while (driver_state(s->driver) == RAFT_LEADER && s->now_ms < from + 10 * ELECTION_MS) {
        server_timeout(s);
    }

    assert_int_equal(s->state, RAFT_FOLLOWER);
    assert_in_range(s->now_ms, from + ELECTION_MS, from + 2 * ELECTION_MS + HEARTBEAT_MS);
}

DRIVER_TEST(only_a_leader_takes_commands)
{
    assert_int_equal(server_work(s, driver_submit(s->driver, s->now_ms, LOG_COMMANDS, "a", 1, &s->error)),
                     Q_NOT_LEADER);
    assert_int_equal(log_last(&s->log), 1);

    server_lead(s);
    server_submit(s, 1);
    assert_int_equal(log_last(&s->log), 3);
    assert_int_equal(log_term(&s->log, 3), 2);
}

DRIVER_TEST(a_leader_that_hands_over_takes_no_commands_until_that_fails)
{
    server_lead(s);

    assert_int_equal(server_work(s, driver_transfer(s->driver, s->now_ms, 9, &s->error)), Q_INVALID);
    assert_int_equal(server_work(s, driver_transfer(s->driver, s->now_ms, 2, &s->error)), 0);
    assert_true(driver_transferring(s->driver));
    assert_int_equal(server_sent(s, RAFT_TIMEOUT_NOW, 2), 1);
    assert_int_equal(server_work(s, driver_submit(s->driver, s->now_ms, LOG_COMMANDS, "a", 1, &s->error)),
                     Q_NOT_LEADER);
    assert_int_equal(server_work(s, driver_transfer(s->driver, s->now_ms, 3, &s->error)), Q_NOT_LEADER);

    for (int i = 0; i < 20 && driver_transferring(s->driver); i++) {
        server_timeout(s);
        server_hear(s, append_result(3, 2, 0, 2));
    }
    assert_false(driver_transferring(s->driver));
    server_submit(s, 1);
}

DRIVER_TEST(changes_that_could_split_the_cluster_are_refused)
{
    assert_int_equal(server_change(s, members(3, 1)), Q_NOT_LEADER);
    server_lead(s);

    assert_int_equal(server_change(s, members(5, 0)), Q_INVALID); /* two voters at once */
    assert_int_equal(server_change(s, members(1, 0)), Q_INVALID);
    assert_int_equal(server_change(s, members(0, 3)), Q_INVALID);
    struct raft_configuration replaced = members(2, 0);
    raft_configuration_add(&replaced, 7, "server-7", RAFT_STANDBY);
    assert_int_equal(server_change(s, replaced), Q_INVALID); /* 7 in the place of 3 */
    struct raft_configuration nameless = members(3, 0);
    raft_configuration_add(&nameless, 7, "", RAFT_STANDBY);
    assert_int_equal(server_change(s, nameless), Q_INVALID);
    struct raft_configuration many = members(3, 0);
    char address[CONFIGURATION_ADDRESS_MAX + 1];
    memset(address, 'x', CONFIGURATION_ADDRESS_MAX);
    address[CONFIGURATION_ADDRESS_MAX] = 0;
    for (uint64_t id = 4; id < 30; id++) {
        address[0] = (char)('a' + id);
        raft_configuration_add(&many, id, address, RAFT_STANDBY);
    }
    assert_int_equal(server_change(s, many), Q_TOO_BIG); /* does not fit into the meta file */
    assert_int_equal(log_last(&s->log), 2);

    assert_int_equal(server_change(s, members(3, 1)), 0);
    assert_int_equal(server_change(s, members(3, 2)), Q_BUSY);
    assert_int_equal(driver_configuration(s->driver)->n, 4);
}

DRIVER_TEST(a_committed_change_is_told)
{
    uint64_t index;
    server_lead(s);

    assert_int_equal(server_change(s, members(3, 1)), 0);
    server_write_all(s);
    assert_int_equal(s->configurations, 0);
    server_hear(s, append_result(2, 2, 0, 3));

    assert_int_equal(s->configurations, 1);
    assert_int_equal(s->configuration_index, 3);
    assert_int_equal(driver_committed_configuration(s->driver, &index)->n, 4);
    assert_int_equal(index, 3);
}

DRIVER_TEST(a_catch_up_is_checked_and_followed_to_its_end)
{
    server_lead(s);
    assert_int_equal(server_change(s, members(3, 1)), 0);
    server_commit(s);

    assert_int_equal(server_work(s, driver_catch_up(s->driver, s->now_ms, 9, &s->error)), Q_NOT_FOUND);
    assert_int_equal(server_work(s, driver_catch_up(s->driver, s->now_ms, 2, &s->error)), Q_INVALID);
    assert_int_equal(driver_catch_up_status(s->driver, 4), RAFT_CATCH_UP_NONE);
    assert_int_equal(server_work(s, driver_catch_up(s->driver, s->now_ms, 4, &s->error)), 0);
    assert_int_equal(driver_catch_up_status(s->driver, 4), RAFT_CATCH_UP_RUNNING);
    assert_int_equal(server_work(s, driver_catch_up(s->driver, s->now_ms, 4, &s->error)), Q_BUSY);
    assert_int_equal(server_change(s, members(4, 0)), Q_BUSY);
    server_hear(s, append_result(4, 2, 0, 3));

    assert_int_equal(driver_catch_up_status(s->driver, 4), RAFT_CATCH_UP_FINISHED);
    assert_int_equal(driver_match(s->driver, 4), 3);
    assert_int_equal(server_change(s, members(4, 0)), 0);
}

/* The core would name a time in the past for ever after it has sent to a spare once. */
DRIVER_TEST(the_deadline_after_a_timeout_is_always_ahead)
{
    server_lead(s);
    struct raft_configuration c = members(3, 0);
    raft_configuration_add(&c, 4, "server-4", RAFT_SPARE);
    assert_int_equal(server_change(s, c), 0);
    server_commit(s);
    assert_int_equal(server_work(s, driver_catch_up(s->driver, s->now_ms, 4, &s->error)), 0);
    server_hear(s, append_result(4, 2, 0, 3));
    assert_int_equal(driver_catch_up_status(s->driver, 4), RAFT_CATCH_UP_FINISHED);

    for (int i = 0; i < 50; i++) {
        server_timeout(s);
        assert_true(driver_deadline(s->driver) >= s->now_ms + HEARTBEAT_MS / 2);
        server_hear(s, append_result(2, 2, 0, 3));
    }
    assert_int_equal(driver_state(s->driver), RAFT_LEADER);
}

static int compact(struct server *s, const struct raft_snapshot_metadata *m)
{
    struct error e;
    return server_work(s, driver_compacted(s->driver, s->now_ms, m, 0, &e));
}

DRIVER_TEST(compaction_is_checked)
{
    server_lead(s);
    server_submit(s, 5);
    server_write_all(s);
    server_hear(s, append_result(2, 2, 0, 5));
    struct raft_configuration c = members(3, 0);
    struct raft_snapshot_metadata m = {.index = 6, .term = 2, .configuration = c, .configuration_index = 1};

    assert_int_equal(compact(s, &m), Q_BUSY); /* not committed */
    m.index = 5;
    m.term = 1;
    assert_int_equal(compact(s, &m), Q_INVALID);
    m.term = 2;
    m.configuration_index = 6;
    assert_int_equal(compact(s, &m), Q_INVALID);
    m.configuration_index = 1;
    assert_int_equal(compact(s, &m), 0);
    assert_int_equal(compact(s, &m), Q_INVALID); /* again */
    m.index = 1;
    m.term = 1;
    assert_int_equal(compact(s, &m), Q_INVALID);
    raft_configuration_close(&c);
}

DRIVER_TEST(the_first_entry_is_never_compacted_away_alone)
{
    server_lead(s);
    struct raft_configuration c = members(3, 0);
    struct raft_snapshot_metadata m = {.index = 1, .term = 1, .configuration = c, .configuration_index = 1};

    assert_int_equal(compact(s, &m), Q_INVALID);

    raft_configuration_close(&c);
}

DRIVER_TEST(a_restarted_server_goes_on_where_its_disk_ends)
{
    server_lead(s);
    server_submit(s, 10);
    server_write(s, 9);
    server_hear(s, append_result(2, 2, 0, 8));
    server_compact(s, 7, 2);
    s->database = 8;
    server_stop(s);

    server_start(s);

    assert_int_equal(driver_state(s->driver), RAFT_FOLLOWER);
    assert_int_equal(driver_term(s->driver), 2);
    assert_int_equal(driver_vote(s->driver), 1);
    assert_int_equal(driver_commit(s->driver), 7);
    assert_int_equal(driver_applicable(s->driver), 8);
    struct raft_snapshot_metadata m = s->snapshot;
    m.index = 8; /* in the database, but the core cannot know yet that it is committed */
    assert_int_equal(compact(s, &m), Q_BUSY);
    assert_int_equal(log_last(&s->log), 9);
    server_hear_append(s, 2, 3, 9, 2, 9, NULL);
    assert_int_equal(s->applicable, 9);
}

static void expect_no_start(struct server *s, const char *text)
{
    struct error e;
    assert_int_equal(server_try_start(s, &e), Q_INVALID);
    assert_string_equal(e.text, text);
    server_close(s);
}

TEST_CASE(a_disk_whose_parts_do_not_fit_together_does_not_start)
{
    struct server s;

    server_init(&s, 1);
    server_bootstrap(&s, 3);
    s.database = 5;
    expect_no_start(&s, "the database is at 5, the log reaches from 1 to 1");

    server_init(&s, 1);
    server_bootstrap(&s, 3);
    s.term = 0;
    expect_no_start(&s, "term 0, but there is a vote, a snapshot or a log");

    server_init(&s, 1);
    memlog_append(&s.disk, 1, LOG_COMMANDS, "a", 1);
    s.term = 1;
    expect_no_start(&s, "the log does not begin with a configuration");

    server_init(&s, 1);
    server_bootstrap(&s, 3);
    s.snapshot = (struct raft_snapshot_metadata){
        .index = 9, .term = 1, .configuration = members(3, 0), .configuration_index = 1};
    expect_no_start(&s, "the log holds 1 to 1, the snapshot's entry 9 is not in it");
}

TEST_CASE(a_configuration_that_cannot_be_read_does_not_start)
{
    struct server s;
    struct error e;
    server_init(&s, 1);
    server_bootstrap(&s, 3);
    s.log.damaged = 1;

    assert_int_equal(server_try_start(&s, &e), Q_CORRUPT);
    assert_says(e.text, "configuration at 1");
    server_close(&s);
}

DRIVER_TEST(a_node_that_may_not_campaign_stays_follower_unless_it_may_be_asked)
{
    struct raft_message now = {.type = RAFT_TIMEOUT_NOW, .server_id = 2, .server_address = "2"};

    for (int i = 0; i < 10; i++) {
        driver_let_campaign(s->driver, i < 5 ? DRIVER_CAMPAIGNS_IF_ASKED : DRIVER_CAMPAIGNS_NEVER);
        server_timeout(s);
    }
    assert_int_equal(driver_state(s->driver), RAFT_FOLLOWER);
    assert_int_equal(server_sent(s, RAFT_REQUEST_VOTE, 2), 0);

    server_hear_append(s, 2, 2, 1, 1, 1, NULL);
    now.timeout_now.term = 2;
    now.timeout_now.last_log_index = 1;
    now.timeout_now.last_log_term = 1;
    server_hear(s, now);
    assert_int_equal(driver_state(s->driver), RAFT_FOLLOWER);

    driver_let_campaign(s->driver, DRIVER_CAMPAIGNS_IF_ASKED);
    server_hear(s, now);
    assert_int_equal(driver_state(s->driver), RAFT_CANDIDATE);
}

DRIVER_TEST(a_leader_that_steps_down_follows_in_a_new_term)
{
    server_lead(s);
    uint64_t term = driver_term(s->driver);

    assert_int_equal(server_work(s, driver_step_down(s->driver, s->now_ms, &s->error)), 0);

    assert_int_equal(driver_state(s->driver), RAFT_FOLLOWER);
    assert_int_equal(driver_term(s->driver), term + 1);
    assert_int_equal(s->term, term + 1); /* durable */
    assert_int_equal(s->vote, 0);
    assert_int_equal(server_work(s, driver_step_down(s->driver, s->now_ms, &s->error)), Q_NOT_LEADER);
}
