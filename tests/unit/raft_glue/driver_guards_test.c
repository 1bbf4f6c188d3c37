/* The guards. Each test is a scene that shows what a guard promises, and it is played twice: with all guards,
 * where the promise is kept, and without this one, where the library's bug breaks it. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raft_glue/core/configuration.h"
#include "tests/unit/raft_glue/server.h"

enum outcome { KEPT = 10, BROKEN, LEAKED };

enum breakage {
    BREAKS_PROMISE, /* the scene ends and says so */
    LEAKS_MEMORY,   /* the promise is kept, but not all memory is given back */
    MAY_CRASH,      /* BREAKS_PROMISE, or the bug takes the process with it */
};

/* Gets a server that is not started yet, and says whether the promise is kept. Must not use cmocka's asserts:
 * it also runs in a forked child. */
typedef bool promise_scene(struct server *s);

/* A heap that counts what the library did not give back. */
static long live;

static void *count_malloc(void *data, size_t n)
{
    live++;
    return malloc(n);
}

static void count_free(void *data, void *p)
{
    live -= p != NULL;
    free(p);
}

static void *count_calloc(void *data, size_t n, size_t size)
{
    live++;
    return calloc(n, size);
}

static void *count_realloc(void *data, void *p, size_t n)
{
    live += p == NULL;
    return realloc(p, n);
}

static uint64_t hits[DRIVER_GUARDS];

static enum outcome play(promise_scene *scene, unsigned guards)
{
    struct raft_heap heap = {
        .malloc = count_malloc, .free = count_free, .calloc = count_calloc, .realloc = count_realloc};
    struct server s;

    raft_heap_set(&heap);
    live = 0;
    server_init(&s, 1);
    s.config.guards = guards;
    bool kept = scene(&s);
    memcpy(hits, driver_guard_hits(s.driver), sizeof hits);
    server_close(&s);
    raft_heap_set_default();
    return !kept ? BROKEN : live != 0 ? LEAKED : KEPT;
}

[[noreturn]] static void play_in_child(promise_scene *scene, unsigned guards)
{
    const int signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
    int null = open("/dev/null", O_WRONLY);

    for (unsigned i = 0; i < sizeof signals / sizeof signals[0]; i++) {
        signal(signals[i], SIG_DFL);
    }
    dup2(null, STDERR_FILENO);
    _exit((int)play(scene, guards));
}

static void needs_guard(promise_scene *scene, enum driver_guard guard, enum breakage breakage)
{
    int status;

    assert_int_equal(play(scene, GUARD_ALL), KEPT);
    assert_true(hits[__builtin_ctz((unsigned)guard)] > 0);

    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        play_in_child(scene, (unsigned)GUARD_ALL & ~(unsigned)guard);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    if (breakage == MAY_CRASH) {
        assert_false(WIFEXITED(status) && (WEXITSTATUS(status) == KEPT || WEXITSTATUS(status) == LEAKED));
    } else {
        assert_true(WIFEXITED(status));
        assert_int_equal(WEXITSTATUS(status), breakage == LEAKS_MEMORY ? LEAKED : BROKEN);
    }
}

/* GUARD_TEST(name, guard, breakage) { ... } is a test whose block is a promise_scene. */
#define GUARD_TEST(name, guard, breakage)                                                                    \
    static promise_scene name##_scene;                                                                       \
    TEST_CASE(name)                                                                                          \
    {                                                                                                        \
        needs_guard(name##_scene, guard, breakage);                                                          \
    }                                                                                                        \
    static bool name##_scene(struct server *s)

/* Log and configuration. */

/* Leads term 2 of three voters; its own entry 2 is durable everywhere and committed. */
static void lead(struct server *s)
{
    server_begin(s, 3);
    server_win(s, 3);
    if (log_last(&s->log) < 2) {
        struct error e;
        server_work(s, driver_submit(s->driver, s->now_ms, LOG_BARRIER, NULL, 0, &e));
    }
    server_write_all(s);
    for (uint64_t id = 2; id <= 3; id++) {
        server_hear(s, append_result(id, 2, 0, 2));
    }
    server_forget_sent(s);
}

static uint64_t committed_configuration(const struct server *s)
{
    uint64_t index;
    driver_committed_configuration(s->driver, &index);
    return index;
}

GUARD_TEST(a_configuration_behind_other_entries_is_concluded, GUARD_SPLIT, BREAKS_PROMISE)
{
    struct script script;
    server_begin(s, 3);

    script_append(&script, 2, 1, 1, 1, 3);
    script_command(&script, 1, "a");
    script_configuration(&script, 1, 3, 1);
    server_hear(s, script.message);
    server_write_all(s);

    return committed_configuration(s) == 3 && s->configuration_index == 3;
}

GUARD_TEST(a_leader_is_not_corrupted_by_another_one_of_its_term, GUARD_SAMETERM, MAY_CRASH)
{
    lead(s);

    server_hear_append(s, 3, 2, 2, 2, 2, NULL);

    return driver_state(s->driver) == RAFT_LEADER && server_change(s, members(3, 1)) == 0;
}

GUARD_TEST(a_sole_voter_leads_a_term_that_nobody_led_before, GUARD_BUMP, BREAKS_PROMISE)
{
    server_begin(s, 1);

    return driver_state(s->driver) == RAFT_LEADER && driver_term(s->driver) == 2 && s->term == 2 &&
           s->vote == 1;
}

GUARD_TEST(a_leader_with_nothing_to_commit_still_appends_an_entry_of_its_term, GUARD_BARRIER, BREAKS_PROMISE)
{
    server_begin(s, 3);

    server_win(s, 3);

    return log_last(&s->log) == 2 && memlog_at(&s->log, 2)->term == 2 &&
           memlog_at(&s->log, 2)->type == LOG_BARRIER && memlog_at(&s->log, 2)->len == 0;
}

GUARD_TEST(no_change_before_an_entry_of_the_own_term_is_committed, GUARD_CHGTERM, BREAKS_PROMISE)
{
    server_begin(s, 3);
    server_win(s, 3);
    server_write_all(s);

    return server_change(s, members(3, 1)) == Q_BUSY;
}

GUARD_TEST(what_is_committed_but_not_durable_here_is_not_applied, GUARD_APPLYDUR, BREAKS_PROMISE)
{
    server_begin(s, 3);

    server_hear_append(s, 2, 1, 1, 1, 2, "a", NULL);

    bool kept = driver_commit(s->driver) == 2 && s->applicable < 2;
    server_write_all(s);
    return kept && s->applicable == 2 && driver_applicable(s->driver) == 2;
}

/* Two configurations arrive while the disk is slow; then a new leader replaces the second one. COMMIT is what
 * the leader says is committed when it sends the second. */
static bool rolls_back_to_the_configuration_before(struct server *s, uint64_t commit)
{
    struct script first, second;
    server_begin(s, 3);

    script_append(&first, 2, 1, 1, 1, 1);
    script_configuration(&first, 1, 3, 1);
    server_hear(s, first.message);
    script_append(&second, 2, 1, 2, 1, commit);
    script_configuration(&second, 1, 3, 2);
    server_hear(s, second.message);
    server_hear_append(s, 3, 2, 2, 1, 2, "replaces the second", NULL);

    return driver_configuration(s->driver)->n == 4 && committed_configuration(s) == 2;
}

GUARD_TEST(a_committed_configuration_is_concluded_before_it_is_durable, GUARD_CFGEARLY, BREAKS_PROMISE)
{
    return rolls_back_to_the_configuration_before(s, 2);
}

GUARD_TEST(a_configuration_that_a_newer_one_follows_is_concluded, GUARD_CFGEARLY, BREAKS_PROMISE)
{
    return rolls_back_to_the_configuration_before(s, 1);
}

GUARD_TEST(the_last_voter_is_never_somebody_else, GUARD_SOLE, BREAKS_PROMISE)
{
    struct raft_configuration c;
    server_begin(s, 2);
    server_win(s, 2);
    server_write_all(s);
    server_hear(s, append_result(2, 2, 0, 2));

    raft_configuration_init(&c);
    raft_configuration_add(&c, 2, "server-2", RAFT_VOTER);
    return server_change(s, c) == Q_INVALID;
}

/* Server 2 falls silent after entry 2, so that the leader probes it; then a rejection from long ago arrives.
 */
GUARD_TEST(a_stale_rejection_does_not_end_replication, GUARD_STALEREJ, MAY_CRASH)
{
    lead(s);
    server_submit(s, 1);
    server_write_all(s);
    for (int i = 0; i < 3; i++) {
        server_timeout(s);
        server_hear(s, append_result(3, 2, 0, 3));
    }

    server_hear(s, append_result(2, 2, 2, 0));
    server_forget_sent(s);
    server_timeout(s);
    server_timeout(s);
    server_hear(s, append_result(2, 2, 3, 2)); /* entry 3 was lost */

    const struct raft_append_entries *ae = server_last_append(s, 2);
    return ae->prev_log_index == 2 && ae->n_entries == 1;
}

/* So that what the library leaves uninitialised on its stack is not 0 by chance. */
static __attribute__((noinline)) void paint_stack(void)
{
    volatile unsigned char paint[16384];
    for (size_t i = 0; i < sizeof paint; i++) {
        paint[i] = 0x5a;
    }
}

/* It tells the term and acknowledges nothing. */
static bool last_answer_is_contact(struct server *s, uint64_t to, uint64_t term)
{
    const struct raft_append_entries_result *r = server_last_answer(s, to);
    return r->term == term && r->rejected == 0 && r->last_log_index == 0;
}

GUARD_TEST(an_old_leader_gets_no_false_acknowledgement, GUARD_STALETERM, BREAKS_PROMISE)
{
    struct script script;
    server_begin(s, 3);
    server_hear_append(s, 2, 3, 1, 1, 1, NULL);
    server_forget_sent(s);

    struct raft_message install = install_request(3, 2, 50, 2);
    paint_stack();
    server_hear(s, install);

    bool kept = last_answer_is_contact(s, 3, 3);
    server_forget_sent(s);

    script_append(&script, 3, 2, 0, 0, 0);
    paint_stack();
    server_hear(s, script.message);
    return kept && last_answer_is_contact(s, 3, 3);
}

GUARD_TEST(entries_that_are_compacted_are_not_appended_again, GUARD_OLDAE, MAY_CRASH)
{
    struct script script;
    server_begin(s, 3);
    script_append(&script, 2, 1, 1, 1, 5);
    for (int i = 0; i < 4; i++) {
        script_command(&script, 1, "a");
    }
    server_hear(s, script.message);
    server_write_all(s);
    server_compact(s, 4, 0);

    script_append(&script, 2, 1, 0, 0, 0);
    script_configuration(&script, 1, 3, 0);
    script_command(&script, 1, "a");
    server_hear(s, script.message);

    return log_last(&s->log) == 5 && s->log.first == 5;
}

static bool sent_entries_to(struct server *s, uint64_t to)
{
    return server_sent(s, RAFT_APPEND_ENTRIES, to) > 0 && server_last_append(s, to)->n_entries > 0;
}

GUARD_TEST(a_configuration_does_not_leave_before_it_is_durable, GUARD_CHGDUR, BREAKS_PROMISE)
{
    lead(s);

    bool kept = server_change(s, members(3, 1)) == 0 && !sent_entries_to(s, 2);
    server_write_all(s);
    return kept && sent_entries_to(s, 2) && sent_entries_to(s, 3);
}

/* Elections, contact and snapshots. */

GUARD_TEST(a_late_vote_changes_nothing_for_a_follower, GUARD_VOTERES, BREAKS_PROMISE)
{
    server_begin(s, 3);

    server_hear(s, vote_result(2, 2, true, true));

    return driver_term(s->driver) == 1;
}

static bool grants(struct server *s, struct raft_message request)
{
    server_forget_sent(s);
    server_hear(s, request);
    return server_last_sent(s, RAFT_REQUEST_VOTE_RESULT, request.server_id)->request_vote_result.vote_granted;
}

/* Server 4 learns from its leader that it stands by. */
static void stand_by(struct server *s)
{
    struct script script;
    s->config.id = 4;
    server_begin(s, 3);
    script_append(&script, 2, 1, 1, 1, 2);
    script_configuration(&script, 1, 3, 1);
    server_hear(s, script.message);
    server_write_all(s);
}

GUARD_TEST(a_server_that_does_not_know_that_it_is_a_voter_votes, GUARD_VOTE, BREAKS_PROMISE)
{
    stand_by(s);

    bool kept = grants(s, vote_request(3, 2, 5, 1, false, true));

    return kept && configuration_find(driver_configuration(s->driver), 4)->role == RAFT_STANDBY;
}

GUARD_TEST(a_server_that_knows_no_cluster_yet_votes, GUARD_VOTE, BREAKS_PROMISE)
{
    s->config.id = 4;
    server_start(s);

    bool kept = grants(s, vote_request(3, 2, 5, 1, false, false));

    return kept && s->term == 2 && s->vote == 3 && driver_configuration(s->driver)->n == 0;
}

GUARD_TEST(a_standby_forgets_a_leader_that_is_silent, GUARD_VOTE, BREAKS_PROMISE)
{
    stand_by(s);
    bool kept = driver_leader(s->driver) == 2 && !grants(s, vote_request(3, 2, 5, 1, false, false));

    server_timeout(s);

    kept = kept && driver_leader(s->driver) == 0 && s->leader == 0;
    return kept && grants(s, vote_request(3, 2, 5, 1, false, false));
}

GUARD_TEST(a_denied_candidate_learns_our_term, GUARD_PVTERM, BREAKS_PROMISE)
{
    server_bootstrap(s, 3);
    s->term = 7;
    server_start(s);

    bool kept = !grants(s, vote_request(2, 4, 9, 3, true, false));

    return kept && server_last_sent(s, RAFT_REQUEST_VOTE_RESULT, 2)->request_vote_result.term == 7;
}

/* Whether the candidate of TERM stays in it while no server answers, and leads the next once one does. */
static bool waits_in_term(struct server *s, uint64_t term)
{
    bool kept = driver_state(s->driver) == RAFT_CANDIDATE && driver_term(s->driver) == term;

    for (unsigned i = 0; i < 10; i++) {
        server_timeout(s);
    }
    kept = kept && driver_term(s->driver) == term &&
           !server_last_sent(s, RAFT_REQUEST_VOTE, 3)->request_vote.disrupt_leader;
    server_hear(s, vote_result(3, term + 1, true, true));
    server_hear(s, vote_result(3, term + 1, true, false));
    return kept && driver_state(s->driver) == RAFT_LEADER && driver_term(s->driver) == term + 1;
}

GUARD_TEST(the_term_does_not_rise_when_the_majority_dies_after_a_pre_vote, GUARD_PREVOTE, BREAKS_PROMISE)
{
    server_begin(s, 3);
    server_timeout(s);

    server_hear(s, vote_result(2, 2, true, true));

    return waits_in_term(s, 2);
}

GUARD_TEST(the_term_does_not_rise_when_the_majority_dies_during_a_transfer, GUARD_PREVOTE, BREAKS_PROMISE)
{
    server_begin(s, 3);
    server_hear_append(s, 2, 1, 1, 1, 1, NULL);

    server_hear(s,
                (struct raft_message){.type = RAFT_TIMEOUT_NOW,
                                      .server_id = 2,
                                      .server_address = "2",
                                      .timeout_now = {.term = 1, .last_log_index = 1, .last_log_term = 1}});

    return waits_in_term(s, 2);
}

GUARD_TEST(a_server_that_fetches_a_snapshot_still_votes, GUARD_HOLD, BREAKS_PROMISE)
{
    server_begin(s, 3);
    server_hear(s, install_request(2, 1, 50, 1));

    bool kept = grants(s, vote_request(3, 2, 60, 1, false, true));

    return kept && s->fetches == 1 && s->installs == 0 && s->fetch.index == 50 && s->fetch.from == 2;
}

GUARD_TEST(a_leader_hears_from_who_fetches_its_snapshot, GUARD_ISHB, BREAKS_PROMISE)
{
    server_begin(s, 3);

    server_hear(s, install_request(2, 1, 50, 1));

    return server_sent(s, RAFT_APPEND_ENTRIES_RESULT, 2) == 1 && last_answer_is_contact(s, 2, 1) &&
           driver_leader(s->driver) == 2;
}

GUARD_TEST(an_install_request_while_installing_leaks_nothing, GUARD_DUPSNAP, LEAKS_MEMORY)
{
    server_begin(s, 3);
    server_hear(s, install_request(2, 1, 50, 1));
    server_stage(s, 50, 1);

    server_hear(s, install_request(2, 1, 50, 1));

    return s->installs == 1;
}

/* Commands keep coming while the disk stands still. */
static void hear_commands(struct server *s, unsigned n, uint64_t pause_ms)
{
    for (uint64_t i = 0; i < n; i++) {
        struct script script;
        script_append(&script, 2, 1, 1 + i, 1, 1);
        script_command(&script, 1, "a");
        s->now_ms += pause_ms;
        server_hear(s, script.message);
    }
}

GUARD_TEST(a_follower_with_a_slow_disk_answers_its_leader, GUARD_CONTACT, BREAKS_PROMISE)
{
    server_begin(s, 3);
    hear_commands(s, 4, HEARTBEAT_MS);

    /* The first one has nothing to wait for. */
    return server_sent(s, RAFT_APPEND_ENTRIES_RESULT, 2) == 3 && last_answer_is_contact(s, 2, 1);
}

DRIVER_TEST(a_busy_follower_does_not_answer_every_message_twice)
{
    s->now_ms += HEARTBEAT_MS;

    hear_commands(s, 6, 0);

    assert_int_equal(server_sent(s, RAFT_APPEND_ENTRIES_RESULT, 2), 1);
}

/* Leads term 2 of three voters with entries 2 .. 5; 2 has acknowledged entry 3, and 4 and 5 are on their way.
 */
static void lead_in_pipeline(struct server *s)
{
    server_win(s, 3);
    for (uint64_t index = 2; index <= 3; index++) {
        server_write_all(s);
        server_hear(s, append_result(2, 2, 0, index));
        server_submit(s, 1);
    }
    server_submit(s, 1);
    server_write_all(s);
    server_forget_sent(s);
}

DRIVER_TEST(contact_acknowledges_nothing_and_leaves_the_pipeline_alone)
{
    lead_in_pipeline(s);
    assert_int_equal(driver_commit(s->driver), 3);

    server_hear(s, append_result(2, 2, 0, 0));

    assert_int_equal(driver_match(s->driver, 2), 3);
    assert_int_equal(driver_commit(s->driver), 3);
    assert_null(s->sent);
    server_submit(s, 1);
    assert_int_equal(server_last_append(s, 2)->prev_log_index, 5);
    assert_int_equal(server_last_append(s, 2)->n_entries, 1);
}

DRIVER_TEST(contact_keeps_a_leader_whose_followers_have_slow_disks)
{
    lead_in_pipeline(s);

    for (int i = 0; i < 4 * ELECTION_MS / HEARTBEAT_MS; i++) {
        server_timeout(s);
        server_hear(s, append_result(2, 2, 0, 0));
    }
    assert_int_equal(driver_state(s->driver), RAFT_LEADER);

    for (int i = 0; i < 2 * ELECTION_MS / HEARTBEAT_MS && driver_state(s->driver) == RAFT_LEADER; i++) {
        server_timeout(s);
    }
    assert_int_equal(driver_state(s->driver), RAFT_FOLLOWER);
}
