#include "tests/upgrade/sql_load.h"

#include <inttypes.h>
#include <jansson.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "tests/cluster/check.h"
#include "tests/unit/test.h"

enum { CLIENTS = 3, LARGE_BYTES = 150000, SMALL_BYTES = 100, PATIENCE_MS = 5000, REST_MS = 10 };

struct client {
    struct sql_load *owner;
    pthread_t thread;
    unsigned number;
    struct buf outcomes; /* one byte for each row: enum load_outcome */
};

struct sql_load {
    struct processes *nodes;
    struct client client[CLIENTS];
    atomic_bool stop, paused;
    bool joined;
    atomic_uint_fast64_t acknowledged;
    _Atomic(char *) complaint; /* an answer that nobody may get */
};

static void write_request(unsigned client, uint64_t row, bool together, struct buf *ret_body)
{
    char text[256];

    buf_clear(ret_body);
    snprintf(text, sizeof text,
             "[[\"INSERT INTO entry VALUES (?, ?, ?, random(), CURRENT_TIMESTAMP, ?)\",%u,%" PRIu64 ",%d,\"",
             client, row, together);
    buf_put_bytes(ret_body, text, strlen(text));
    for (unsigned i = 0; i < (row % 10 == 9 ? LARGE_BYTES : SMALL_BYTES); i++) {
        buf_put_u8(ret_body, (uint8_t)('a' + row % 26));
    }
    snprintf(text, sizeof text, "\"],[\"UPDATE total SET amount = amount + 1 WHERE client = ?\",%u]]",
             client);
    if (!together) {
        snprintf(text, sizeof text, "\"]]");
    }
    buf_put_bytes(ret_body, text, strlen(text));
}

static enum load_outcome insert(struct client *c, struct http_client *node, uint64_t row, struct buf *body)
{
    bool together = row % 3 == 0;
    struct http_ask ask = {.method = "POST",
                           .target =
                               together ? "/db/execute?transaction&timeout=3s" : "/db/execute?timeout=3s"};
    struct deadline deadline = deadline_in(PATIENCE_MS);
    enum load_outcome outcome = LOAD_REFUSED;
    struct http_reply reply;

    write_request(c->number, row, together, body);
    ask.body = body->data;
    ask.len = body->len;
    switch (http_client_ask(node, &ask, &deadline, &reply)) {
    case HTTP_NOT_SENT: return LOAD_REFUSED;
    case HTTP_LOST: return LOAD_UNKNOWN;
    case HTTP_ANSWERED: break;
    }
    if (strstr(reply.body, "\"outcome\"") != NULL) {
        outcome = LOAD_UNKNOWN;
    } else if (reply.status == 200 && strstr(reply.body, "\"error\"") == NULL) {
        outcome = LOAD_ACKNOWLEDGED;
    } else if (reply.status != 503) {
        free(atomic_exchange(&c->owner->complaint, strdup(reply.body)));
    }
    http_reply_close(&reply);
    return outcome;
}

static void *insert_rows(void *arg)
{
    struct client *c = arg;
    struct http_client node[PROCESSES_MAX];
    unsigned nodes = c->owner->nodes->count, at = c->number;
    struct buf body;

    buf_init(&body, LARGE_BYTES + 1024);
    for (unsigned i = 0; i < nodes; i++) {
        http_client_init(&node[i], &c->owner->nodes->node[i].http);
    }
    while (!atomic_load(&c->owner->stop)) {
        if (atomic_load(&c->owner->paused)) {
            poll(NULL, 0, REST_MS);
            continue;
        }
        enum load_outcome outcome = insert(c, &node[at % nodes], c->outcomes.len, &body);
        buf_put_u8(&c->outcomes, (uint8_t)outcome);
        if (outcome == LOAD_ACKNOWLEDGED) {
            atomic_fetch_add(&c->owner->acknowledged, 1);
        } else {
            at++;
            poll(NULL, 0, REST_MS);
        }
    }
    for (unsigned i = 0; i < nodes; i++) {
        http_client_close(&node[i]);
    }
    buf_close(&body);
    return NULL;
}

struct sql_load *sql_load_start(struct processes *nodes)
{
    struct sql_load *l = calloc(1, sizeof *l);

    assert_non_null(l);
    l->nodes = nodes;
    check_answer(
        nodes, 0, "POST", "/db/execute?transaction",
        "[\"CREATE TABLE entry (client INTEGER, number INTEGER, together INTEGER, chance INTEGER, at TEXT, "
        "text TEXT)\", \"CREATE TABLE total (client INTEGER PRIMARY KEY, amount INTEGER)\", "
        "\"INSERT INTO total VALUES (0, 0), (1, 0), (2, 0)\"]",
        200);
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client *c = &l->client[i];
        c->owner = l;
        c->number = i;
        buf_init(&c->outcomes, SIZE_MAX / 2);
        assert_int_equal(pthread_create(&c->thread, NULL, insert_rows, c), 0);
    }
    return l;
}

void sql_load_wait(struct sql_load *l, uint64_t more)
{
    struct deadline deadline = deadline_in(PROCESSES_WAIT_MS);
    uint64_t from = atomic_load(&l->acknowledged);

    while (atomic_load(&l->acknowledged) - from < more) {
        if (!deadline_wait(&deadline)) {
            fail_msg("too few rows were acknowledged within %d ms", PROCESSES_WAIT_MS);
        }
    }
}

void sql_load_pause(struct sql_load *l, bool paused)
{
    atomic_store(&l->paused, paused);
}

void sql_load_stop(struct sql_load *l)
{
    if (!l->joined) {
        l->joined = true;
        atomic_store(&l->stop, true);
        for (unsigned i = 0; i < CLIENTS; i++) {
            pthread_join(l->client[i].thread, NULL);
        }
    }
}

void sql_load_free(struct sql_load *l)
{
    if (l == NULL) {
        return;
    }
    sql_load_stop(l);
    for (unsigned i = 0; i < CLIENTS; i++) {
        buf_close(&l->client[i].outcomes);
    }
    free(atomic_load(&l->complaint));
    free(l);
}

/* The rows that node I answers to QUERY, or NULL if there is none; json_decref(). */
static json_t *select_rows(struct sql_load *l, unsigned i, const char *query)
{
    char body[512], *answer;
    json_t *root, *rows;

    snprintf(body, sizeof body, "[\"%s\"]", query);
    assert_int_equal(check_ask(l->nodes, i, "POST", "/db/query?level=none", body, &answer), 200);
    root = json_loads(answer, 0, NULL);
    rows = json_object_get(json_array_get(json_object_get(root, "results"), 0), "values");
    if (strstr(answer, "\"error\"") != NULL) {
        fail_msg("%s: %s", query, answer);
    }
    json_incref(rows);
    json_decref(root);
    free(answer);
    return rows;
}

static int64_t cell(const json_t *rows, size_t row, size_t column)
{
    return json_integer_value(json_array_get(json_array_get(rows, row), column));
}

/* ROWS: client, row, how often it is there; in order. */
static void check_outcomes(const struct sql_load *l, uint64_t node, const json_t *rows)
{
    size_t at = 0;

    for (unsigned i = 0; i < CLIENTS; i++) {
        for (uint64_t row = 0; row < l->client[i].outcomes.len; row++) {
            bool there =
                cell(rows, at, 0) == i && cell(rows, at, 1) == (int64_t)row && at < json_array_size(rows);
            int64_t times = there ? cell(rows, at, 2) : 0;
            uint8_t outcome = l->client[i].outcomes.data[row];

            if (times > 1 || times < (outcome == LOAD_ACKNOWLEDGED) ||
                (times > 0 && outcome == LOAD_REFUSED)) {
                fail_msg("node %" PRIu64 " has row %" PRIu64 " of client %u %d times, and its outcome was %u",
                         node, row, i, (int)times, outcome);
            }
            at += there;
        }
    }
    assert_int_equal(at, json_array_size(rows));
}

void sql_load_check(struct sql_load *l)
{
    json_t *first = NULL;

    if (atomic_load(&l->complaint) != NULL) {
        fail_msg("%s", atomic_load(&l->complaint));
    }
    for (unsigned i = 0; i < l->nodes->count; i++) {
        json_t *times =
            select_rows(l, i, "SELECT client, number, count(*) FROM entry GROUP BY 1, 2 ORDER BY 1, 2");
        json_t *torn = select_rows(l, i,
                                   "SELECT client FROM total WHERE amount <> (SELECT count(*) FROM entry "
                                   "WHERE entry.client = total.client AND together)");
        json_t *damaged =
            select_rows(l, i,
                        "SELECT client, number FROM entry WHERE trim(text, char(97 + number % 26)) <> '' "
                        "OR length(text) <> iif(number % 10 = 9, 150000, 100)");
        json_t *all = select_rows(l, i, "SELECT client, number, chance, at FROM entry ORDER BY rowid");

        check_outcomes(l, l->nodes->node[i].id, times);
        assert_int_equal(json_array_size(torn), 0);
        assert_int_equal(json_array_size(damaged), 0);
        assert_true(first == NULL || json_equal(first, all));
        first = first == NULL ? json_incref(all) : first;
        json_decref(times);
        json_decref(torn);
        json_decref(damaged);
        json_decref(all);
    }
    print_message("           %zu rows, %" PRIu64 " of them acknowledged\n", json_array_size(first),
                  atomic_load(&l->acknowledged));
    json_decref(first);
}
