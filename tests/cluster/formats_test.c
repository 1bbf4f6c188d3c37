/* Data that an older version has made is whole in this one: data directories, backups and dumps, as
 * tests/formats/README.md describes them. */
#include <arpa/inet.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/cluster/roster.h"
#include "tests/cluster/scene.h"

enum { TEXT_MAX = 16384, QUERIES_MAX = 16, LINE_BYTES = 4096 };

/* A question, and the part of the answer that holds the values. */
struct known {
    char query[LINE_BYTES], values[LINE_BYTES];
};

static void run(const char *format, ...) __attribute__((format(printf, 1, 2)));

static void run(const char *format, ...)
{
    char command[TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(command, sizeof command, format, args);
    va_end(args);
    if (system(command) != 0) {
        fail_msg("failed: %s", command);
    }
}

static FILE *open_file(const char *name)
{
    char path[PROCESS_PATH_MAX];
    FILE *f;

    snprintf(path, sizeof path, "%s/%s", FORMATS, name);
    f = fopen(path, "r");
    assert_non_null(f);
    return f;
}

static bool next_line(FILE *f, char line[LINE_BYTES])
{
    if (fgets(line, LINE_BYTES, f) == NULL) {
        return false;
    }
    line[strcspn(line, "\n")] = '\0';
    return true;
}

static unsigned read_known(const char *answers, struct known known[QUERIES_MAX])
{
    FILE *queries = open_file("queries"), *values = open_file(answers);
    char line[LINE_BYTES];
    unsigned n = 0;

    while (next_line(queries, known[n].query)) {
        assert_true(next_line(values, line));
        assert_non_null(strstr(line, "\"values\":"));
        snprintf(known[n].values, LINE_BYTES, "%s", strstr(line, "\"values\":"));
        assert_true(++n < QUERIES_MAX);
    }
    fclose(queries);
    fclose(values);
    assert_true(n > 5);
    return n;
}

/* Node I has what the older version answered: ANSWERS. ONLY: a word of the queries that count; NULL: all. */
static void check_content(struct processes *nodes, unsigned i, const char *answers, const char *only)
{
    struct known *known = calloc(QUERIES_MAX, sizeof *known);
    unsigned n;

    assert_non_null(known);
    n = read_known(answers, known);
    for (unsigned k = 0; k < n; k++) {
        char body[LINE_BYTES + 8], *answer;

        if (only != NULL && strstr(known[k].query, only) == NULL) {
            continue;
        }
        snprintf(body, sizeof body, "[\"%s\"]", known[k].query);
        assert_int_equal(check_ask(nodes, i, "POST", "/db/query?level=none", body, &answer), 200);
        if (strstr(answer, known[k].values) == NULL) {
            fail_msg("%s\n  gives   %s\n  and not %s", known[k].query, answer, known[k].values);
        }
        free(answer);
    }
    free(known);
}

/* The stores come with their first use, once the members know of each other that they have them: until then
 * 503. */
static void check_stores_come(struct processes *nodes, unsigned i)
{
    static const struct {
        const char *method, *path, *body, *expected;
    } uses[] = {
        {"POST", "/v1/call/queue.put", "{\"queue\":\"mail\",\"body\":\"letter\"}", "\"id\""},
        {"POST", "/v1/call/queue.take", "{\"queue\":\"mail\"}", "letter"},
        {"POST", "/v1/call/log.append", "{\"log\":\"steps\",\"body\":\"first\"}", "1"},
        {"POST", "/v1/call/task.claim", "{\"task\":\"t\",\"agent\":\"a\"}", "token"},
        {"POST", "/v1/call/usage.record", "{\"id\":\"u\",\"agent_id\":\"a\",\"metrics\":{\"n\":1}}", ""},
        {"PUT", "/v1/kv/settings/brief?ttl=1h", "x", "version"},
        {"PUT", "/v1/blobs/file", "bytes", "sha256"},
    };

    for (unsigned k = 0; k < sizeof uses / sizeof uses[0]; k++) {
        struct deadline limit = deadline_in(PROCESSES_WAIT_MS);
        char *answer;
        int status = check_ask(nodes, i, uses[k].method, uses[k].path, uses[k].body, &answer);

        while (status == 503 && deadline_wait(&limit)) {
            free(answer);
            status = check_ask(nodes, i, uses[k].method, uses[k].path, uses[k].body, &answer);
        }
        if (status != 200 || strstr(answer, uses[k].expected) == NULL) {
            fail_msg("%s: %d %s", uses[k].path, status, answer);
        }
        free(answer);
    }
}

/* Every kind of data can be changed, also rows that the older version has written. */
static void check_writes_go_on(struct processes *nodes, unsigned i)
{
    static const char *const statements[] = {
        "UPDATE price SET price = price * 2",
        "INSERT INTO word VALUES ('new', 1)",
        "DELETE FROM word WHERE n < 100",
        "INSERT INTO note VALUES ('fifth', 'one more node')",
        "DELETE FROM person WHERE id = 3",
        "INSERT INTO box VALUES (4, 1, 2, 1, 2)",
        "DROP TABLE loose",
    };
    char body[256], *answer;

    for (unsigned k = 0; k < sizeof statements / sizeof statements[0]; k++) {
        snprintf(body, sizeof body, "[\"%s\"]", statements[k]);
        assert_int_equal(check_ask(nodes, i, "POST", "/db/execute", body, &answer), 200);
        if (strstr(answer, "error") != NULL) {
            fail_msg("%s: %s", statements[k], answer);
        }
        free(answer);
    }
    check_answer(nodes, i, "PUT", "/v1/kv/settings/key1", "new", 200);
    check_value(nodes, i, "settings/key1", "linearizable", "new");
    check_stores_come(nodes, i);
}

/* None of the nodes that a scene has by itself. */
static struct processes *prepare(struct scene *scene)
{
    struct processes *nodes = scene_prepare(scene, NULL);

    for (unsigned i = 0; i < nodes->count; i++) {
        nodes->node[i].gone = true;
    }
    return nodes;
}

/* One more node, on what ARCHIVE has in DIR; it is elsewhere now. */
static unsigned add_old(struct processes *nodes, uint64_t id, const char *archive, const char *dir)
{
    unsigned i = processes_add(nodes, id);
    struct node *node = &nodes->node[i];

    run("tar -C %s -xJf %s/%s.tar.xz %s && mv %s/%s %s", nodes->dir, FORMATS, archive, dir, nodes->dir, dir,
        node->dir);
    process_add_argument(&node->process, "--listen=127.0.0.1:%u", ntohs(node->peer.sin_port));
    if (sqlite3_libversion_number() / 1000 != 3040) { /* which wrote the files */
        process_add_argument(&node->process, "--adopt-sqlite");
    }
    return i;
}

static void check_one(void **state, const char *archive)
{
    struct scene *scene = *state;
    struct processes *nodes = prepare(scene);
    unsigned i = add_old(nodes, 1, archive, "1");

    processes_start(nodes);
    check_content(nodes, i, "second.answers", NULL);
    check_writes_go_on(nodes, i);
    processes_kill(nodes, i);
    processes_start(nodes);
    check_value(nodes, i, "settings/key1", "none", "new");
    scene_finish(scene);
}

SCENE(a_node_that_the_older_version_stopped_goes_on)
{
    check_one(state, "one-stopped");
}

SCENE(a_node_of_the_older_version_that_was_killed_goes_on)
{
    check_one(state, "one-killed");
}

static void check_three(void **state, const char *archive)
{
    struct scene *scene = *state;
    struct processes *nodes = prepare(scene);
    unsigned first = add_old(nodes, 1, archive, "11");

    add_old(nodes, 2, archive, "12");
    add_old(nodes, 4, archive, "14");
    for (unsigned i = first; i < nodes->count; i++) {
        process_add_argument(&nodes->node[i].process, "--join=127.0.0.1:%u,127.0.0.1:%u,127.0.0.1:%u",
                             ntohs(nodes->node[first].peer.sin_port),
                             ntohs(nodes->node[first + 1].peer.sin_port),
                             ntohs(nodes->node[first + 2].peer.sin_port));
    }
    processes_start(nodes);
    check_settled(nodes);
    roster_wait(nodes, "1:voter 2:voter 4:voter");
    for (unsigned i = first; i < nodes->count; i++) {
        check_content(nodes, i, "three.answers", NULL);
    }
    check_writes_go_on(nodes, first);
    check_settled(nodes);
    scene_finish(scene);
}

SCENE(three_nodes_that_the_older_version_stopped_go_on)
{
    check_three(state, "three-stopped");
}

SCENE(three_nodes_of_the_older_version_that_were_killed_go_on)
{
    check_three(state, "three-killed");
}

SCENE(a_node_of_the_older_version_is_recovered_without_the_others)
{
    struct scene *scene = *state;
    struct processes *nodes = prepare(scene);
    unsigned i = add_old(nodes, 2, "three-killed", "12");

    run("%s recover %s --yes >%s/recover.log 2>&1 || { cat %s/recover.log; false; }", QUORATE,
        nodes->node[i].dir, nodes->dir, nodes->dir);
    processes_start(nodes);
    check_content(nodes, i, "three.answers", NULL);
    check_writes_go_on(nodes, i);
    scene_finish(scene);
}

/* `quorate restore --from FROM OPTION` into a new node, which then has what ANSWERS says. */
static void check_restore(struct processes *nodes, const char *from, const char *option, const char *answers)
{
    unsigned i = processes_add(nodes, 1);
    struct node *node = &nodes->node[i];

    run("%s restore --from %s/%s --dir %s --id 1 --members 1=127.0.0.1:%u %s >%s/restore.log 2>&1 || "
        "{ cat %s/restore.log; false; }",
        QUORATE, nodes->dir, from, node->dir, ntohs(node->peer.sin_port), option, nodes->dir, nodes->dir);
    processes_start_one(nodes, i);
    processes_wait_ready(nodes, i);
    check_content(nodes, i, answers, NULL);
    check_writes_go_on(nodes, i);
}

SCENE(a_backup_directory_of_the_older_version_gives_back_both_backups_and_takes_more)
{
    struct scene *scene = *state;
    struct processes *nodes = prepare(scene);

    run("tar -C %s -xJf %s/backups.tar.xz && %s backup verify %s/backups >%s/verify.log", nodes->dir, FORMATS,
        QUORATE, nodes->dir, nodes->dir);
    check_restore(nodes, "backups", "--index 64", "first.answers");
    check_restore(nodes, "backups", "--no-scan", "second.answers");
    unsigned i = add_old(nodes, 1, "one-stopped", "1");
    processes_start_one(nodes, i);
    processes_wait_ready(nodes, i);
    check_answer(nodes, i, "PUT", "/v1/kv/settings/key1", "new", 200);
    run("%s backup create --to %s/backups --endpoint http://127.0.0.1:%u >%s/create.log 2>&1", QUORATE,
        nodes->dir, ntohs(nodes->node[i].http.sin_port), nodes->dir);
    scene_finish(scene);
}

SCENE(dumps_of_the_older_version_are_restored_and_loaded)
{
    struct scene *scene = *state;
    struct processes *nodes = prepare(scene);
    unsigned i;

    run("xz -dc %s/dump.db.xz >%s/dump.db && xz -dc %s/dump.sql.xz >%s/dump.sql", FORMATS, nodes->dir,
        FORMATS, nodes->dir);
    check_restore(nodes, "dump.db", "", "first.answers");
    i = processes_add(nodes, 1);
    process_add_argument(&nodes->node[i].process, "--members=1=127.0.0.1:%u",
                         ntohs(nodes->node[i].peer.sin_port));
    processes_start_one(nodes, i);
    processes_wait_ready(nodes, i);
    run("%s load --endpoint http://127.0.0.1:%u %s/dump.sql >%s/load.log 2>&1 || { cat %s/load.log; false; }",
        QUORATE, ntohs(nodes->node[i].http.sin_port), nodes->dir, nodes->dir, nodes->dir);
    check_content(nodes, i, "first.answers", "FROM person");
    check_content(nodes, i, "first.answers", "FROM loose");
    check_content(nodes, i, "first.answers", "FROM price");
    check_content(nodes, i, "first.answers", "FROM word");
    scene_finish(scene);
}
