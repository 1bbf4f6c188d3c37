#include "tests/sim/wide_client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "cluster/requests/request.h"

enum {
    ABSENT_IN = 3, /* one in so many seeds has no such client */
    ROWS = 40,
    REQUEST_MS = 3000,
    THINK_US = 4000000, /* at most */
    AGAIN_US = 300000,
    PADDING_MAX = 6000, /* bytes of a comment */
    COMMAND_BYTES = 5 * PADDING_MAX,
    STATEMENTS_MAX = 4,
};

/* The order of the names changes with each write, so that it returns to the pages of the index. */
#define NAME(id, times) "printf('%02d%.600c', (" id " * 17 + (" times ") * 7) % 41, 'x')"
#define ALL_ROWS        "WITH RECURSIVE s (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM s LIMIT 40) "
#define ADD             "UPDATE wide SET times = times + 1, name = " NAME("id", "times + 1")
#define ADD_AND_FAIL    "UPDATE wide SET times = nullif(id, 40), name = " NAME("id", "times + 2")
#define INSERT          ALL_ROWS "INSERT INTO wide SELECT 100 + i, 0, " NAME("i", "0") " FROM s"
#define INSERT_AND_FAIL ALL_ROWS "INSERT INTO wide SELECT 100 + i * 7 % 39, 0, " NAME("i", "0") " FROM s"
/* It changes a page to which the rest of its transaction does not return. */
#define NOTE "INSERT INTO wide_journal VALUES (1)"
#define FAIL "INSERT INTO wide VALUES (0, NULL, '')"

struct request_kind {
    bool is_transaction;
    const char *adding;  /* the statement that adds 1; NULL: nothing of the request stays */
    const char *failing; /* the statement that fails */
    const char *sql[STATEMENTS_MAX];
};

static const char add[] = ADD, add_and_fail[] = ADD_AND_FAIL, insert_and_fail[] = INSERT_AND_FAIL,
                  fail[] = FAIL;

static const struct request_kind writes[] = {
    {.adding = add, .sql = {add}},
    {.failing = add_and_fail, .sql = {add_and_fail}},
    {.failing = insert_and_fail, .sql = {insert_and_fail}},
    {.adding = add, .failing = add_and_fail, .sql = {add_and_fail, add}},
    {.adding = add, .failing = insert_and_fail, .sql = {add, insert_and_fail}},
    {.is_transaction = true, .failing = add_and_fail, .sql = {NOTE, add_and_fail}},
    {.is_transaction = true, .failing = insert_and_fail, .sql = {NOTE, insert_and_fail}},
    {.is_transaction = true, .failing = fail, .sql = {NOTE, add, add, fail}},
    {.is_transaction = true, .failing = fail, .sql = {NOTE, "DELETE FROM wide", INSERT, fail}},
};

static const struct request_kind setup = {
    .is_transaction = true,
    .sql = {"CREATE TABLE IF NOT EXISTS wide (id INTEGER PRIMARY KEY, times INTEGER NOT NULL, name TEXT)",
            "CREATE TABLE IF NOT EXISTS wide_journal (note)",
            "CREATE INDEX IF NOT EXISTS wide_name ON wide (name)",
            ALL_ROWS "INSERT OR IGNORE INTO wide SELECT i, 0, " NAME("i", "0") " FROM s"}};

#define IS_RIGHT "times = (SELECT max(times) FROM wide) AND name = " NAME("id", "times")

static const struct request_kind reading = {
    .sql = {"SELECT max(times), count(*) + (SELECT count(*) FROM wide_journal), sum(" IS_RIGHT "),"
            " (SELECT count(*) FROM wide INDEXED BY wide_name WHERE name > '') FROM wide"}};

struct wide_client {
    struct group *group;
    struct coverage *coverage;
    struct rng rng;
    const struct request_kind *kind; /* of the last request */
    struct group_node *node;         /* that has the request; NULL: none is in progress */
    uint64_t boots;                  /* of NODE */
    struct replica_request request;
    struct buf command;
    bool is_ready, is_stopped, is_done;
    int64_t least, most; /* bounds of the number in the rows */
};

static void judge_read(struct wide_client *c, struct cursor body)
{
    struct result_sql item;

    if (!result_next_item(&body, &item) || item.item != RESULT_ROWS || !result_next_row(&body)) {
        return; /* for example, its time was over */
    }
    int64_t times = value_get(&body).integer, rows = value_get(&body).integer;
    int64_t right = value_get(&body).integer, indexed = value_get(&body).integer;
    if (rows != ROWS || right != ROWS || indexed != ROWS) {
        group_fail(c->group,
                   "a wide write is done in part: %" PRId64 " rows, %" PRId64 " are right, %" PRId64
                   " in the index",
                   rows, right, indexed);
    } else if (times < c->least || times > c->most) {
        group_fail(c->group, "%" PRId64 " wide writes are done; their answers allow %" PRId64 " to %" PRId64,
                   times, c->least, c->most);
    }
    c->least = times;
    c->is_done = c->is_stopped;
}

static bool says(const struct result_sql *item, const char *words)
{
    return item->item == RESULT_STATEMENT_ERROR &&
           memmem(item->text.p, cursor_left(&item->text), words, strlen(words)) != NULL;
}

/* The leader may refuse any statement, for example because its disk is slow or full. */
static void judge_write(struct wide_client *c, struct cursor body)
{
    const struct request_kind *kind = c->kind;
    struct result_sql item;
    unsigned done = 0;

    for (unsigned i = 0; i < STATEMENTS_MAX && kind->sql[i] != NULL && result_next_item(&body, &item); i++) {
        bool is_done = item.item != RESULT_STATEMENT_ERROR;

        if (kind->sql[i] == kind->failing && is_done) {
            group_fail(c->group, "a wide write succeeds, though it breaks a constraint");
        } else if (kind->sql[i] == kind->failing && says(&item, "constraint failed")) {
            coverage_path(c->coverage, PATH_UNDONE);
        } else if (kind->sql[i] == kind->adding) {
            c->least += is_done;
            c->most -= !is_done;
        }
        done += is_done;
    }
    c->is_ready = c->is_ready || done == STATEMENTS_MAX;
}

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct wide_client *c = CONTAINER_OF(request, struct wide_client, request);
    struct error e = answer->error;
    struct cursor body;

    c->node = NULL;
    if (e.code != Q_OK || result_open(answer->result, answer->len, RESULT_SQL, &body, &e) != 0) {
        c->most -= c->kind->adding != NULL && e.code != Q_UNKNOWN;
    } else if (c->kind == &reading) {
        judge_read(c, body);
    } else {
        judge_write(c, body);
    }
    group_say(c->group,
              "wide client: answer at index %" PRIu64 ", %" PRId64 " to %" PRId64 " writes are done %s",
              answer->index, c->least, c->most, e.code != Q_OK ? e.text : "");
}

static void put_command(struct wide_client *c)
{
    const struct request_kind *kind = c->kind;
    bool is_padded = kind != &reading && rng_between(&c->rng, 0, 2) == 0;
    struct buf sql = {.max = COMMAND_BYTES};
    uint32_t count = 0;

    while (count < STATEMENTS_MAX && kind->sql[count] != NULL) {
        count++;
    }
    buf_clear(&c->command);
    command_put_sql(&c->command, kind == &reading ? COMMAND_SQL_QUERY : COMMAND_SQL_EXECUTE,
                    kind->is_transaction ? COMMAND_TRANSACTION : 0, count);
    for (uint32_t i = 0; i < count; i++) {
        buf_clear(&sql);
        buf_printf(&sql, "%s /*%*s*/", kind->sql[i],
                   is_padded ? (int)rng_between(&c->rng, 0, PADDING_MAX) : 0, "");
        command_put_statement(&c->command, (const char *)sql.data, sql.len, 0);
    }
    buf_close(&sql);
}

static void ask(struct wide_client *c, struct group_node *node)
{
    size_t count = sizeof writes / sizeof writes[0], number = rng_between(&c->rng, 0, count + 1);

    c->kind = c->is_stopped || number >= count ? &reading : &writes[number];
    c->kind = c->is_ready ? c->kind : &setup;
    c->most += c->kind->adding != NULL;
    c->node = node;
    c->boots = node->boots;
    put_command(c);
    c->request = (struct replica_request){.command = c->command.data,
                                          .len = c->command.len,
                                          .level = READ_LINEARIZABLE,
                                          .timeout_ms = REQUEST_MS,
                                          .done = on_answer};
    group_say(c->group, "wide client: %zu bytes to node %" PRIu64 ": %.60s", c->command.len, node->id,
              c->kind->sql[0]);
    replica_submit(node->replica, &c->request);
}

static void act(void *ctx)
{
    struct wide_client *c = ctx;
    struct group *g = c->group;
    struct group_node *node = &g->nodes[rng_between(&c->rng, 0, g->count - 1)];

    if (c->node != NULL && (c->node->replica == NULL || c->node->boots != c->boots)) {
        c->node = NULL; /* the node went down, so the outcome is unknown */
    }
    if (wide_client_idle(c)) {
        return;
    }
    sim_call(g->sim, sim_now_us(g->sim) + rng_between(&c->rng, 1, c->is_stopped ? AGAIN_US : THINK_US), act,
             c);
    if (c->node == NULL && group_alive(node)) {
        ask(c, node);
    }
}

struct wide_client *wide_client_new(struct group *group, struct coverage *coverage, uint64_t seed)
{
    struct rng rng;

    rng_init(&rng, seed ^ UINT64_C(0x57494445));
    if (rng_between(&rng, 1, ABSENT_IN) == 1) {
        return NULL;
    }
    struct wide_client *c = calloc(1, sizeof *c);
    if (c == NULL) {
        abort();
    }
    *c = (struct wide_client){.group = group, .coverage = coverage, .rng = rng};
    buf_init(&c->command, COMMAND_BYTES);
    sim_call(group->sim, rng_between(&c->rng, 1, THINK_US), act, c);
    return c;
}

void wide_client_stop(struct wide_client *c)
{
    if (c != NULL) {
        c->is_stopped = true;
    }
}

bool wide_client_idle(const struct wide_client *c)
{
    return c == NULL || (c->is_stopped && c->node == NULL && (c->is_done || !c->is_ready));
}

void wide_client_free(struct wide_client *c)
{
    if (c != NULL) {
        buf_close(&c->command);
        free(c);
    }
}
