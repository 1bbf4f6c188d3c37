/* A cluster of the first release becomes one of this release, node by node, while clients write. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "storage/command/batch.h"
#include "tests/cluster/scene.h"
#include "tests/upgrade/sql_load.h"

enum { SOME = 40, OUTPUT_MAX = 8192, SKIPPED = 77 };

#define OLD_QUORATED OLD_PROGRAMS "/quorated"
#define OLD_QUORATE  OLD_PROGRAMS "/quorate"

struct upgrade {
    struct scene scene; /* first: scene_teardown() frees it */
    struct sql_load *rows;
};

static int setup(void **state)
{
    *state = calloc(1, sizeof(struct upgrade));
    return *state != NULL ? 0 : -1;
}

static int teardown(void **state)
{
    sql_load_free(((struct upgrade *)*state)->rows);
    return scene_teardown(state);
}

/* Some of the statements that all nodes are asked never end, and a leader of the first release applies them.
 */
#define LIMITED "--sql-instructions=4000000"

/* Three nodes of the first release. OPTIONS as in processes_init(). */
static struct processes *start_old(struct upgrade *u, const char *const *options)
{
    struct processes *nodes = scene_prepare(&u->scene, options);

    for (unsigned i = 0; i < nodes->count; i++) {
        process_set_program(&nodes->node[i].process, OLD_QUORATED);
    }
    processes_start(nodes);
    return nodes;
}

/* Starts node I, which is stopped, with PROGRAM; returns when it has what it missed. */
static void restart_with(struct processes *nodes, unsigned i, const char *program)
{
    struct deadline deadline = deadline_in(PROCESSES_WAIT_MS);

    process_set_program(&nodes->node[i].process, program);
    processes_start_one(nodes, i);
    processes_wait_ready(nodes, i);
    while (check_ask(nodes, i, "GET", "/readyz?sync&timeout=10s", NULL, NULL) != 200) {
        assert_true(deadline_wait(&deadline));
    }
}

static void wait_for_work(struct upgrade *u)
{
    load_wait_acknowledged(u->scene.load, SOME);
    sql_load_wait(u->rows, SOME);
}

/* Node TO leads from now on. */
static void lead(struct processes *nodes, unsigned to)
{
    struct deadline deadline = deadline_in(PROCESSES_WAIT_MS);
    char body[32];

    snprintf(body, sizeof body, "{\"to\":%" PRIu64 "}", nodes->node[to].id);
    do {
        check_ask(nodes, to, "POST", "/v1/cluster/transfer?wait&timeout=5s", body, NULL);
    } while (processes_leader(nodes) != to && deadline_wait(&deadline));
    assert_int_equal(processes_leader(nodes), to);
}

static void wait_for_rules(struct processes *nodes, uint64_t rules)
{
    struct deadline deadline = deadline_in(PROCESSES_WAIT_MS);
    struct status status;

    for (unsigned i = 0; i < nodes->count; i++) {
        while (!processes_status(nodes, i, &status) || status.rules != rules) {
            if (!deadline_wait(&deadline)) {
                fail_msg("node %u has rules %" PRIu64 ", not %" PRIu64, i + 1, status.rules, rules);
            }
        }
    }
}

/* No node has ever had another content than the others. AFTER: what was done last. */
static void check_never_differed(const struct processes *nodes, const char *after)
{
    for (unsigned i = 0; i < nodes->count; i++) {
        if (process_said(&nodes->node[i].process, "digests_differ") ||
            process_said(&nodes->node[i].process, "fenced")) {
            fail_msg("the nodes differ after: %s", after);
        }
    }
}

/* Runs a line of shell in which `quorate` is PROGRAM; it must succeed and say a word. */
static void check_command(struct processes *nodes, const char *program, const char *line, const char *word)
{
    char command[1024], said[OUTPUT_MAX];
    FILE *output;
    size_t n;

    snprintf(command, sizeof command,
             "cd %s && export QUORATE_ENDPOINT=http://127.0.0.1:%u,http://127.0.0.1:%u && quorate() { %s "
             "\"$@\"; } && "
             "{ %s; } 2>&1",
             nodes->dir, ntohs(nodes->node[0].http.sin_port), ntohs(nodes->node[1].http.sin_port), program,
             line);
    output = popen(command, "r");
    assert_non_null(output);
    n = fread(said, 1, sizeof said - 1, output);
    said[n] = '\0';
    if (pclose(output) != 0 || strstr(said, word) == NULL) {
        fail_msg("%s: %s\ndoes not say \"%s\" but: %s", program, line, word, said);
    }
}

static void check_commands(struct processes *nodes, const char *program)
{
    static const struct {
        const char *line, *word;
    } commands[] = {
        {"quorate sql 'CREATE TABLE word (id INTEGER PRIMARY KEY, w TEXT)' \"INSERT INTO word VALUES (1, "
         "'one')\"",
         ""},
        {"quorate sql --json 'SELECT w FROM word'", "one"},
        {"echo \"INSERT INTO word VALUES (2, 'two');\" | quorate sql", ""},
        {"quorate kv put animals cat miaow && quorate kv get animals cat && quorate kv list animals",
         "miaow"},
        {"quorate kv delete animals cat", ""},
        {"echo '{\"id\":7,\"w\":\"seven\"}' | quorate import --jsonl - --table imported --key id", ""},
        {"quorate sql 'SELECT * FROM imported'", "seven"},
        {"quorate status", "leader"},
        {"quorate status --json", "leader"},
        {"quorate verify", ""},
        {"quorate member list", "voter"},
        {"quorate member transfer", "leads"},
        {"quorate dump --sql --tables word word.sql && quorate sql 'DROP TABLE word' && quorate load "
         "word.sql",
         ""},
        {"rm -f all.db && quorate dump all.db && { quorate load all.db || quorate load --replace all.db; } "
         "&& quorate sql 'SELECT w FROM word'",
         "two"},
        {"rm -rf backups && quorate backup create --to backups && quorate backup verify backups", ""},
        {"quorate backup list backups", ""},
        {"quorate bench --seconds 200ms --warmup 0 --clients 4 --keys 10", "ops/s"},
        {"quorate sql 'DROP TABLE word' 'DROP TABLE imported'", ""},
    };

    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        check_command(nodes, program, commands[i].line, commands[i].word);
    }
}

static void three_nodes_are_upgraded_in_turn_under_load_and_nothing_acknowledged_is_lost(void **state)
{
    struct upgrade *u = *state;
    struct processes *nodes = start_old(u, NULL);
    scene_load(&u->scene);
    u->rows = sql_load_start(nodes);

    wait_for_work(u);
    unsigned first = processes_leader(nodes);
    processes_stop(nodes, first);
    wait_for_work(u);
    restart_with(nodes, first, QUORATED);
    process_wait_said(&nodes->node[first].process, "encryption=none", PROCESSES_WAIT_MS);
    wait_for_work(u);

    unsigned second =
        processes_leader(nodes) != first ? processes_leader(nodes) : processes_other(nodes, first);
    processes_kill(nodes, second);
    wait_for_work(u);
    restart_with(nodes, second, QUORATED);
    wait_for_work(u);

    unsigned last = 3 - first - second;
    lead(nodes, first);
    wait_for_work(u);
    wait_for_rules(nodes, 0);
    lead(nodes, last);
    wait_for_work(u);
    processes_stop(nodes, last);
    restart_with(nodes, last, QUORATED);
    wait_for_rules(nodes, BATCH_RULES_MAX);
    process_wait_said(&nodes->node[first].process, "encryption=tls", PROCESSES_WAIT_MS);
    wait_for_work(u);

    sql_load_stop(u->rows);
    scene_check(&u->scene);
    sql_load_check(u->rows);
    check_never_differed(nodes, "the upgrade");
    check_answer(
        nodes, 0, "POST", "/db/execute?transaction",
        "[\"CREATE TABLE doc (text TEXT CHECK (json_valid(text)))\", \"INSERT INTO doc VALUES ('[1]')\"]",
        200);
    check_command(nodes, QUORATE, "quorate sql 'SELECT json_array_length(text) + 41 AS n FROM doc'", "42");
    scene_finish(&u->scene);
}

/* Each line of the file is a request of its own. What it answers does not matter, as long as the nodes agree.
 */
static void run_statements(struct processes *nodes, unsigned i)
{
    FILE *file = fopen(STATEMENTS, "re");
    char *line = NULL;
    size_t size = 0;
    ssize_t n;

    assert_non_null(file);
    while ((n = getline(&line, &size, file)) > 0) {
        json_t *request = json_pack("[s#]", line, (int)n - 1);
        char *body = json_dumps(request, 0), *answer;
        int status = check_ask(nodes, i, "POST", "/db/execute", body, &answer);

        if (status >= 500) {
            fail_msg("%d: %s gives %s", status, line, answer);
        }
        check_never_differed(nodes, line); /* or the line before: entries carry digests of earlier ones */
        free(answer);
        free(body);
        json_decref(request);
    }
    free(line);
    fclose(file);
}

static void old_and_new_nodes_do_the_same_with_every_statement(void **state)
{
    static const char *const options[] = {LIMITED, NULL};
    struct upgrade *u = *state;
    struct processes *nodes = start_old(u, options);
    unsigned fresh = processes_leader(nodes), old = processes_other(nodes, fresh);

    processes_stop(nodes, fresh);
    restart_with(nodes, fresh, QUORATED);
    for (unsigned round = 0; round < 2; round++) {
        unsigned leader = round == 0 ? old : fresh;
        lead(nodes, leader);
        run_statements(nodes, leader);
        run_statements(nodes, leader == old ? fresh : old);
        check_settled(nodes);
        check_never_differed(nodes, "all statements");
    }
    for (unsigned i = 0; i < nodes->count; i++) {
        if (i != fresh) {
            processes_stop(nodes, i);
            restart_with(nodes, i, QUORATED);
        }
    }
    run_statements(nodes, 0);
    wait_for_rules(nodes, BATCH_RULES_MAX);
    check_settled(nodes);
    check_never_differed(nodes, "all statements");
    scene_finish(&u->scene);
}

/* Node I is away until the others have dropped what it lacks of the log, and comes back with PROGRAM. Then
 * ROWS pause: they fill so short a log faster than a snapshot is sent. */
static void miss_the_log(struct processes *nodes, struct sql_load *rows, unsigned i, const char *program)
{
    struct deadline deadline = deadline_in(PROCESSES_WAIT_MS);
    struct status before, now;

    assert_true(processes_status(nodes, i, &before));
    processes_stop(nodes, i);
    sql_load_pause(rows, false);
    for (unsigned k = 0; k < nodes->count; k++) {
        while (k != i && (!processes_status(nodes, k, &now) || now.log_first <= before.log_last + SOME)) {
            if (!deadline_wait(&deadline)) {
                fail_msg("the log of node %u still begins at %" PRIu64, k + 1, now.log_first);
            }
        }
    }
    sql_load_pause(rows, true);
    restart_with(nodes, i, program);
    process_wait_said(&nodes->node[i].process, " installed ", PROCESSES_WAIT_MS);
}

static void a_node_that_was_away_gets_a_snapshot_from_nodes_of_the_other_release(void **state)
{
    static const char *const options[] = {
        LIMITED, "--compact-bytes=1M", "--log-keep-bytes=1M", "--segment-bytes=1M", "--request-max=512K",
        NULL};
    struct upgrade *u = *state;
    struct processes *nodes = start_old(u, options);
    u->rows = sql_load_start(nodes);

    miss_the_log(nodes, u->rows, 0, QUORATED);
    processes_stop(nodes, 1);
    restart_with(nodes, 1, QUORATED);
    miss_the_log(nodes, u->rows, 2, OLD_QUORATED);

    sql_load_stop(u->rows);
    check_settled(nodes);
    sql_load_check(u->rows);
    wait_for_rules(nodes, 0);
    check_never_differed(nodes, "the upgrade");
    scene_finish(&u->scene);
}

static void a_node_can_go_back_until_the_last_one_is_upgraded(void **state)
{
    struct upgrade *u = *state;
    static const char *const options[] = {LIMITED, NULL};
    struct processes *nodes = start_old(u, options);
    struct process *p = &nodes->node[0].process;
    u->rows = sql_load_start(nodes);

    for (unsigned i = 0; i < 2; i++) {
        processes_stop(nodes, i);
        restart_with(nodes, i, QUORATED);
    }
    run_statements(nodes, 0);
    processes_stop(nodes, 0);
    restart_with(nodes, 0, OLD_QUORATED);
    sql_load_wait(u->rows, SOME);
    for (unsigned i = 0; i < 3; i += 2) {
        processes_stop(nodes, i);
        restart_with(nodes, i, QUORATED);
    }
    wait_for_rules(nodes, BATCH_RULES_MAX);

    processes_stop(nodes, 0);
    process_set_program(p, OLD_QUORATED);
    process_start(p);
    assert_int_not_equal(process_wait(p, PROCESSES_WAIT_MS), 0);
    restart_with(nodes, 0, QUORATED);

    sql_load_stop(u->rows);
    check_settled(nodes);
    sql_load_check(u->rows);
    check_never_differed(nodes, "the upgrade");
    scene_finish(&u->scene);
}

static void commands_of_each_release_work_with_nodes_of_the_other(void **state)
{
    struct upgrade *u = *state;
    struct processes *nodes = start_old(u, NULL);

    check_commands(nodes, QUORATE);
    for (unsigned i = 0; i < nodes->count; i++) {
        processes_stop(nodes, i);
        restart_with(nodes, i, QUORATED);
        if (i != 1) { /* one new node, and all of them */
            check_commands(nodes, OLD_QUORATE);
        }
    }
    check_settled(nodes);
    check_never_differed(nodes, "the upgrade");
    scene_finish(&u->scene);
}

int main(int argc, char **argv)
{
#define UPGRADE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
    const struct CMUnitTest tests[] = {
        UPGRADE(three_nodes_are_upgraded_in_turn_under_load_and_nothing_acknowledged_is_lost),
        UPGRADE(old_and_new_nodes_do_the_same_with_every_statement),
        UPGRADE(a_node_that_was_away_gets_a_snapshot_from_nodes_of_the_other_release),
        UPGRADE(a_node_can_go_back_until_the_last_one_is_upgraded),
        UPGRADE(commands_of_each_release_work_with_nodes_of_the_other),
    };

    if (access(OLD_QUORATED, X_OK) != 0 || access(OLD_QUORATE, X_OK) != 0) {
        printf("SKIPPED: the programs of the first release are not in %s\n", OLD_PROGRAMS);
        return SKIPPED;
    }
    scene_choose(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
