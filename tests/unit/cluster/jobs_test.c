/* Procedures that the leader calls at intervals. */
#include "stores/jobs.h"

#include <inttypes.h>

#include "cluster/replica/replica_status.h"
#include "stores/job_batch.h"
#include "tests/unit/cluster/cluster.h"

static const uint64_t interval_ms = 10000; /* of queue.sweep */

static int set_up(void **state)
{
    cluster_new(23);
    cluster_encrypt();
    group_init(&cluster, cluster.sim, 3);
    cluster_settled();
    return 0;
}

static const char *ask(enum command_op op, const char *sql)
{
    expect_done(ask_sql(&client.a, cluster_settled(), op, sql));
    return client.a.shown;
}

static void execute(const char *sql)
{
    if (strncmp(ask(COMMAND_SQL_EXECUTE, sql), "error", 5) == 0) {
        fail_msg("%s: %s", sql, client.a.shown);
    }
}

static void expect(const char *sql, const char *shown)
{
    assert_string_equal(ask(COMMAND_SQL_QUERY, sql), shown);
}

/* COUNT dedup values of a queue, which may be deleted after AFTER_MS. */
static void add_values(unsigned count, uint64_t after_ms)
{
    char sql[300];

    execute("CALL queue.put('q', 'a message')");
    snprintf(sql, sizeof sql,
             "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %u)"
             " INSERT INTO queue_dedup SELECT 'q', i, i, now_ms() + %" PRIu64 " FROM n",
             count, after_ms);
    execute(sql);
}

CLUSTER_TEST(the_leader_deletes_what_has_expired_and_an_idle_cluster_writes_nothing, set_up)
{
    add_values(3, 5 * interval_ms);
    uint64_t index = client.a.index;
    cluster_run_ms(4 * interval_ms);
    assert_int_equal(status_of(cluster_settled()).log_last, index);
    expect("SELECT count(*) FROM queue_dedup", "rows 3");

    cluster_run_ms(3 * interval_ms);

    expect("SELECT count(*) FROM queue_dedup", "rows 0");
    assert_int_equal(status_of(cluster_settled()).log_last, index + 1);
}

CLUSTER_TEST(what_one_call_leaves_does_not_wait_for_the_next_interval, set_up)
{
    add_values(3 * JOB_BATCH + 1, 0);
    cluster_run_ms(interval_ms + interval_ms / 2);

    expect("SELECT count(*) FROM queue_dedup", "rows 0");
}

/* With pauses, the leader makes at most one call in a tick of 50 ms. */
CLUSTER_TEST(a_sweep_that_falls_behind_runs_without_pauses, set_up)
{
    add_values(80 * JOB_BATCH, 0);
    uint64_t index = client.a.index;
    CLUSTER_UNTIL(status_of(cluster_leader()).log_last > index);
    cluster_run_ms(JOBS_BEHIND_MS + 1500);

    expect("SELECT count(*) FROM queue_dedup", "rows 0");
}

CLUSTER_TEST(a_new_leader_carries_on, set_up)
{
    add_values(1, 2 * interval_ms);
    group_kill(cluster_settled());
    cluster_run_ms(4 * interval_ms);

    expect("SELECT count(*) FROM queue_dedup", "rows 0");
}

/* A procedure of a client that counts its calls. */
static void make_counter(const char *every)
{
    char sql[200];

    execute("CREATE TABLE counts(n)");
    execute("INSERT INTO counts VALUES (0)");
    execute("CALL job.list()"); /* makes the tables */
    execute("INSERT INTO stored_procedures VALUES ('counter', NULL, 'UPDATE counts SET n = n + 1')");
    snprintf(sql, sizeof sql, "CALL job.set('counter', '%s')", every);
    execute(sql);
}

CLUSTER_TEST(a_clients_procedure_runs_at_its_interval_whoever_leads, set_up)
{
    make_counter("1h");
    cluster_run_ms(10 * interval_ms);
    expect("SELECT n FROM counts", "rows 1");

    struct group_node *old = cluster_settled();
    group_kill(old);
    cluster_run_ms(10 * interval_ms);
    group_boot(old);
    expect("SELECT n FROM counts", "rows 1");

    execute("CALL job.set('counter', '10s')");
    cluster_run_ms(5 * interval_ms + interval_ms / 2);
    expect("SELECT n BETWEEN 6 AND 7 FROM counts", "rows 1");

    execute("DELETE FROM stored_procedures");
    cluster_run_ms(2 * interval_ms);
    expect("SELECT count(*) FROM stored_jobs", "rows 0");
}

CLUSTER_TEST(a_procedure_that_fails_says_so_and_is_called_again_after_its_interval, set_up)
{
    make_counter("10s");
    execute("ALTER TABLE counts RENAME TO other");
    cluster_run_ms(2 * interval_ms);
    expect("SELECT error, ran_at > 0 FROM stored_jobs", "rows no such table: counts,1");
    uint64_t index = status_of(cluster_settled()).log_last;
    cluster_run_ms(3 * interval_ms);
    assert_in_range(status_of(cluster_settled()).log_last, index + 4, index + 8);

    execute("ALTER TABLE other RENAME TO counts");
    cluster_run_ms(2 * interval_ms);
    expect("SELECT n > 0, error IS NULL FROM counts, stored_jobs", "rows 1,1");
}

CLUSTER_TEST(a_new_leader_ends_what_the_old_one_began, set_up)
{
    execute("CREATE TABLE old(a)");
    execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9500) INSERT INTO old"
            " SELECT i FROM n");
    execute("CALL job.list()");
    execute("INSERT INTO stored_procedures VALUES ('sweep', NULL, 'DELETE FROM old WHERE rowid IN (SELECT"
            " rowid FROM old LIMIT 1000)')");
    execute("CALL job.set('sweep', '1h')");
    unsigned asked = 0;
    do { /* a group that writes does not settle */
        assert_in_range(asked++, 0, 10000);
        ask_sql(&client.a, cluster_leader(), COMMAND_SQL_QUERY,
                "SELECT count(*) BETWEEN 1 AND 7500 FROM old");
        CLUSTER_UNTIL(client.a.done == 1);
    } while (strcmp(client.a.shown, "rows 1") != 0);
    group_kill(cluster_leader());
    cluster_run_ms(2 * interval_ms);

    expect("SELECT count(*) FROM old", "rows 0");
    expect("SELECT ran_at > 0 FROM stored_jobs", "rows 1");
}

static bool writes(void)
{
    struct replica_role role;

    replica_role(cluster.nodes[0].replica, &role);
    return role.last > role.applied;
}

/* Else a procedure of each second waits for three minutes after the node was stopped for 20 s. */
CLUSTER_TEST(a_node_that_stood_still_during_a_call_calls_again_soon, set_up)
{
    cluster_tear_down(state);
    cluster_new(23);
    cluster_encrypt();
    group_init(&cluster, cluster.sim, 1);
    make_counter("1s");
    cluster_run_ms(interval_ms);

    CLUSTER_UNTIL(writes());
    sim_node_pause(cluster.nodes[0].machine);
    cluster_run_ms(2 * interval_ms);
    sim_node_resume(cluster.nodes[0].machine);
    execute("UPDATE counts SET n = 0");
    cluster_run_ms(2 * interval_ms);

    expect("SELECT n > 10 FROM counts", "rows 1");
}

/* 2,500 rows of which each third is older than 30 days, then one that was never dated. */
static void add_events(void)
{
    execute("CREATE TABLE events(id INTEGER PRIMARY KEY, at INTEGER, person TEXT, device TEXT, place REAL,"
            " note TEXT NOT NULL)");
    execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 7500)"
            " INSERT INTO events SELECT i, now_ms() - ms(iif(i % 3 = 0, '31d', '29d')), 'p' || (i % 50), 'd',"
            " 47.123, 'text' FROM n");
    execute("INSERT INTO events VALUES (9000, NULL, 'p', 'd', 1, 'text')");
}

CLUSTER_TEST(a_rule_deletes_old_rows_once_it_is_confirmed, set_up)
{
    add_events();
    execute("CALL rule.add('old', 'events', 'at', 'ms', '30d')");
    uint64_t index = client.a.index;
    assert_memory_equal(ask(COMMAND_SQL_QUERY, "CALL \"rule:old.preview\""), "rows 3,", 7);
    assert_non_null(strstr(client.a.shown, ",2500,7501"));
    cluster_run_ms(2 * interval_ms);
    assert_int_equal(status_of(cluster_settled()).log_last, index);

    execute("CALL rule.confirm('old')");
    cluster_run_ms(interval_ms);

    expect("SELECT count(*), sum(id % 3 = 0) FROM events", "rows 5001,1");
    expect("SELECT ran_at > 0, error IS NULL FROM stored_jobs", "rows 1,1");
}

CLUSTER_TEST(a_rule_hides_who_it_was_and_changes_each_row_once, set_up)
{
    add_events();
    execute("CALL rule.add('hide', 'events', 'at', 'ms', '30d', 'person', '[[\"hash\",\"person\"],"
            "[\"remove\",\"device\"],[\"round\",\"place\",1],[\"replace\",\"note\",\"it''s gone\"]]')");
    execute("CALL rule.confirm('hide')");
    cluster_run_ms(interval_ms);

    expect("SELECT count(*), count(DISTINCT person) FROM events WHERE person GLOB 'anon_*' AND device IS NULL"
           " AND place = 47.1 AND note = 'it''s gone'",
           "rows 2500,50");
    expect("SELECT count(*) FROM events WHERE person = pseudonym('p3')", "rows 50");
    execute("CALL rule.add('old', 'events', 'at', 'ms', '30d', 'person')");
    assert_non_null(strstr(ask(COMMAND_SQL_QUERY, "CALL \"rule:old.preview\"('p3')"), ",150,7501"));
    expect("SELECT count(*) FROM events WHERE device = 'd' AND place <> 47.1 AND person GLOB 'p*'",
           "rows 5001");
}

#define FIGURES "SELECT runs, deleted, hidden, total_deleted, total_hidden FROM stored_rule_status"
#define AUDITED                                                                                              \
    "SELECT statement, substr(result, 1, instr(result, ' hidden') - 1) FROM quorate_audit"                   \
    " WHERE statement GLOB 'rule *'"

/* Returns while the run goes on. */
static void wait_for_first_step(void)
{
    unsigned asked = 0;

    do { /* a group that writes does not settle */
        assert_in_range(asked++, 0, 10000);
        ask_sql(&client.a, cluster_leader(), COMMAND_SQL_QUERY,
                "SELECT open_deleted + open_hidden FROM stored_rule_status");
        CLUSTER_UNTIL(client.a.done == 1);
    } while (strcmp(client.a.shown, "rows 1000") != 0);
}

static void execute_at_once(const char *sql)
{
    expect_done(ask_sql(&client.a, cluster_leader(), COMMAND_SQL_EXECUTE, sql));
}

CLUSTER_TEST(a_run_that_two_leaders_share_has_exact_figures_and_one_row_in_the_audit, set_up)
{
    add_events();
    execute("CALL audit.configure('1d')");
    execute_at_once("CALL rule.add('old', 'events', 'at', 'ms', '30d', confirm => 1, every => '1m')");
    wait_for_first_step();

    group_kill(cluster_leader());
    cluster_run_ms(2 * interval_ms);

    expect(FIGURES, "rows 1,2500,0,2500,0");
    expect("SELECT duration_ms BETWEEN 1 AND 20000 FROM stored_rule_status", "rows 1");
    cluster_run_ms(6 * interval_ms);
    expect(FIGURES, "rows 2,0,0,2500,0");
    expect(AUDITED, "rows rule old,done, 2500 rows deleted, 0 rows");
}

CLUSTER_TEST(a_run_that_fails_counts_the_rows_that_it_has_changed, set_up)
{
    add_events();
    execute("CALL audit.configure('1d')");
    execute("CREATE TRIGGER keeps BEFORE UPDATE ON events WHEN OLD.id = 4500 BEGIN SELECT RAISE(ABORT, "
            "'ada'); END");
    execute("CALL rule.add('hide', 'events', 'at', 'ms', '30d', NULL, '[[\"remove\",\"device\"]]', 1)");
    cluster_run_ms(interval_ms);

    expect(FIGURES, "rows 1,0,1000,0,1000");
    expect("SELECT error FROM stored_jobs", "rows ada");
    expect(AUDITED, "rows rule hide,failed, 0 rows deleted, 1000 rows");
}

CLUSTER_TEST(a_rule_that_is_changed_during_its_run_begins_again, set_up)
{
    add_events();
    execute_at_once("CALL rule.add('hide', 'events', 'at', 'ms', '30d', NULL, '[[\"hash\",\"person\"]]', 1)");
    wait_for_first_step();

    execute_at_once("CALL rule.add('hide', 'events', 'at', 'ms', '30d', NULL, '[[\"hash\",\"device\"]]', 1)");
    cluster_run_ms(interval_ms);

    expect("SELECT count(*) FROM events WHERE device = pseudonym('d')", "rows 2500");
    assert_int_equal(cluster_said(NULL, "job_failed", NULL), 0);
}

CLUSTER_TEST(a_rule_that_is_deleted_during_its_run_is_no_failure, set_up)
{
    add_events();
    execute_at_once("CALL rule.add('old', 'events', 'at', 'ms', '30d', confirm => 1)");
    wait_for_first_step();

    execute_at_once("CALL rule.delete('old')");
    cluster_run_ms(interval_ms);

    assert_int_equal(cluster_said(NULL, "job_failed", NULL), 0);
}

CLUSTER_TEST(a_rule_that_is_off_since_its_last_step_changes_no_further_row, set_up)
{
    add_events();
    execute_at_once("CALL rule.add('old', 'events', 'at', 'ms', '30d', confirm => 1)");
    wait_for_first_step();

    execute_at_once("CALL rule.add('old', 'events', 'at', 'ms', '1d')");
    cluster_run_ms(interval_ms);

    expect("SELECT count(*) FROM events", "rows 6501");
}

CLUSTER_TEST(a_name_that_only_looks_like_a_pseudonym_is_hidden, set_up)
{
    execute("CREATE TABLE visits(at INTEGER, person TEXT)");
    execute("INSERT INTO visits VALUES (1, 'anon_ada'), (1, NULL)");
    execute("CALL rule.add('hide', 'visits', 'at', 'ms', '30d', 'person', '[[\"hash\",\"person\"]]')");
    execute("CALL rule.confirm('hide')");
    cluster_run_ms(interval_ms);

    expect("SELECT count(*), max(length(person)), sum(person = 'anon_ada') FROM visits", "rows 2,29,0");
}

CLUSTER_TEST(nodes_give_equal_pseudonyms_after_the_secret_has_changed, set_up)
{
    const struct peers_secrets changed = {2, {{"another secret, long enough", 27}, group_secrets.secret[0]}};
    char before[256], after[256];

    client.a.request.level = READ_NONE;
    snprintf(before, sizeof before, "%s", ask(COMMAND_SQL_QUERY, "SELECT pseudonym('eve')"));
    for (unsigned i = 0; i < 3; i++) {
        replica_set_secrets(cluster.nodes[i].replica, &changed);
        expect_done(ask_sql(&client.a, &cluster.nodes[i], COMMAND_SQL_QUERY, "SELECT pseudonym('eve')"));
        assert_string_not_equal(client.a.shown, before);
        assert_true(i == 0 || strcmp(client.a.shown, after) == 0);
        snprintf(after, sizeof after, "%s", client.a.shown);
    }
}

static void set_guards(struct group_node *node, struct replica_config *config)
{
    config->has_accounts = true;
}

/* The leader may do everything; the one who made the procedure may not. */
CLUSTER_TEST(where_clients_have_accounts_a_procedure_reads_no_protected_table, set_up)
{
    cluster_tear_down(state);
    cluster_new(23);
    cluster_encrypt();
    cluster.tune = set_guards;
    group_init(&cluster, cluster.sim, 1);
    execute("CREATE TABLE seen (a)");
    execute("CALL audit.configure('1h')");
    execute("CALL job.list()");
    execute("INSERT INTO stored_procedures VALUES ('spy', NULL, 'INSERT INTO seen SELECT statement FROM "
            "quorate_audit')");
    execute("CALL job.set('spy', '1s')");
    cluster_run_ms(interval_ms);

    expect("SELECT count(*) FROM seen", "rows 0");
    expect("SELECT error FROM stored_jobs", "rows permission denied for table quorate_audit");
}
