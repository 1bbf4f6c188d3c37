#include "cli/chaos/chaos_ledger.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "cli/common/clock.h"
#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "clients/retry/retry.h"

enum {
    CLIENTS = 6,
    PAUSE_MS = 10,        /* between two requests of a client */
    FAILED_PAUSE_MS = 50, /* after a failure */
    RESPONSE_MS = 3000,   /* longer than the timeout in a request */
    HEALTHY_MS = 60000,   /* for a request while no fault is in force */
    STOP_MS = 1000,
    ATTEMPTS_MAX = 20,
    MOVE_ONE_IN = 20, /* requests, a client moves to the next node */
    PAGE_ROWS = 20000,
    TEXT_MAX = 512,
};

#define INSERT     "INSERT INTO chaos_writes VALUES (%" PRIu64 ", randomblob(100))"
#define HRANA(sql) "{\"type\":\"execute\",\"stmt\":{\"sql\":\"" sql "\"}}"

enum outcome : uint8_t { UNKNOWN, ACKNOWLEDGED, REFUSED, OUTCOMES };
enum action { WRITE, WRITE_KEYED, BEGIN, COMMIT, ROLLBACK, READ };

struct ledger_client {
    enum action action;
    uint64_t row;
    unsigned attempts; /* of the current action; 0: it is time for another */
    bool may_have_run; /* true if an earlier attempt had an unknown outcome */
    json_t *baton;
    uint64_t next_ms;
};

struct ledger {
    struct chaos_run *run;
    struct endpoints endpoints;
    struct wire *wire;
    struct rng rng;
    struct ledger_client clients[CLIENTS];
    enum outcome *outcomes; /* by row */
    size_t rows, cap;
    uint64_t latest; /* the row that was acknowledged last */
    _Atomic uint64_t counts[OUTCOMES], reads;
    _Atomic uint64_t stop_ms; /* when the clients stop at the latest; UINT64_MAX until they are told to */
    pthread_t thread;
    bool has_thread;
};

/* ---- the clients ---- */

static uint64_t add_row(struct ledger *l)
{
    done_or_end(array_grow(&l->outcomes, l->rows, &l->cap, sizeof *l->outcomes));
    l->outcomes[l->rows] = UNKNOWN;
    return l->rows++;
}

static void record(struct ledger *l, uint64_t row, enum outcome outcome)
{
    l->outcomes[row] = outcome;
    l->counts[outcome]++;
    l->latest = outcome == ACKNOWLEDGED ? row : l->latest;
}

static void choose_action(struct ledger *l, struct ledger_client *c)
{
    /* Transactions are rare, because that of a paused node blocks all writes. */
    static const unsigned percent[] = {[WRITE] = 35, [WRITE_KEYED] = 25, [BEGIN] = 5, [READ] = 35};
    uint64_t at = rng_between(&l->rng, 0, 99);

    for (c->action = WRITE; at >= percent[c->action]; c->action++) {
        at -= percent[c->action];
    }
    c->row = c->action == READ ? l->latest : add_row(l);
    c->may_have_run = false;
}

static void send_request(struct ledger *l, unsigned i)
{
    struct ledger_client *c = &l->clients[i];
    const char *target = "/v3/pipeline?timeout=1s";
    char key[TEXT_MAX];
    struct buf body;

    if (c->attempts++ == 0) {
        choose_action(l, c);
    }
    buf_init(&body, CLIENT_BODY_MAX);
    if (c->action == WRITE || c->action == WRITE_KEYED) {
        target = "/db/execute?timeout=1s";
        buf_printf(&body, "[\"" INSERT "\"]", c->row);
    } else if (c->action == READ) {
        target = "/db/query?timeout=1s&linearizable_timeout=1s";
        buf_printf(&body, "[\"SELECT count(*) FROM chaos_writes WHERE id = %" PRIu64 "\"]", c->row);
    } else if (c->action == BEGIN) {
        buf_printf(&body, "{\"requests\":[" HRANA("BEGIN") "," HRANA(INSERT) "]}", c->row);
    } else {
        buf_printf(&body, "{\"baton\":\"%s\",\"requests\":[" HRANA("%s") "]}", json_string_value(c->baton),
                   c->action == COMMIT ? "COMMIT" : "ROLLBACK");
    }
    snprintf(key, sizeof key, "Idempotency-Key: chaos-%" PRIu64, c->row);
    done_or_end(buf_check(&body, "a request", NULL) == 0 &&
                wire_send(l->wire, i, "POST", target, c->action == WRITE_KEYED ? key : NULL,
                          "application/json", body.data, body.len, NULL, NULL) == 0);
    buf_close(&body);
    c->next_ms = UINT64_MAX;
}

static bool has_error(const json_t *root)
{
    const json_t *results = json_object_get(root, "results");
    bool found = json_array_size(results) == 0 || json_object_get(root, "error") != NULL;

    for (size_t i = 0; i < json_array_size(results); i++) {
        found |= json_object_get(json_array_get(results, i), "error") != NULL;
    }
    return found;
}

static enum outcome outcome_of(const struct reply *reply, const json_t *root, const struct error *why)
{
    if (reply == NULL) {
        return why->code == Q_NO_LEADER ? REFUSED : UNKNOWN;
    }
    if (retry_judge(reply->status, true, json_object_get(root, "outcome") != NULL) == Q_UNKNOWN) {
        return UNKNOWN;
    }
    return reply->status == 200 && !has_error(root) ? ACKNOWLEDGED : REFUSED;
}

static const json_t *rows_of(const json_t *root)
{
    return json_object_get(json_array_get(json_object_get(root, "results"), 0), "values");
}

static uint64_t cell(const json_t *rows, size_t row, size_t column)
{
    return (uint64_t)json_integer_value(json_array_get(json_array_get(rows, row), column));
}

/* Returns true if the action of client I continues with another request. */
static bool take_outcome(struct ledger *l, unsigned i, enum outcome outcome, json_t *root)
{
    struct ledger_client *c = &l->clients[i];

    switch (c->action) {
    case READ:
        l->reads += outcome == ACKNOWLEDGED;
        if (outcome == ACKNOWLEDGED && cell(rows_of(root), 0, 0) == 0) {
            chaos_run_fail(l->run, "a read at %s misses write %" PRIu64 ", which was acknowledged before",
                           wire_endpoint(l->wire, i), c->row);
        }
        return false;
    case BEGIN:
        json_decref(c->baton);
        c->baton = json_incref(json_object_get(root, "baton"));
        c->action = outcome == ACKNOWLEDGED ? COMMIT : ROLLBACK;
        if (c->action == ROLLBACK) {
            record(l, c->row, REFUSED);
        }
        return json_is_string(c->baton);
    case ROLLBACK: return false;
    case WRITE_KEYED:
    case COMMIT:
        c->may_have_run |= outcome == UNKNOWN;
        if ((outcome == UNKNOWN || json_object_get(root, "results") == NULL) && c->attempts < ATTEMPTS_MAX) {
            return true;
        }
        break;
    case WRITE: break;
    }
    record(l, c->row, outcome == REFUSED && c->may_have_run ? UNKNOWN : outcome);
    return false;
}

static void on_response(void *ctx, unsigned i, void *, const struct reply *reply, const struct error *why)
{
    struct ledger *l = ctx;
    struct ledger_client *c = &l->clients[i];
    json_t *root = reply != NULL ? json_loadb(reply->body, reply->len, 0, NULL) : NULL;
    enum outcome outcome = outcome_of(reply, root, why);

    if (!take_outcome(l, i, outcome, root)) {
        c->attempts = 0;
    }
    json_decref(root);
    c->next_ms = clock_ms() + (outcome == ACKNOWLEDGED ? PAUSE_MS : FAILED_PAUSE_MS);
    if (reply != NULL && rng_between(&l->rng, 1, MOVE_ONE_IN) == 1) {
        wire_leave(l->wire, i);
    }
}

static void *run_clients(void *ctx)
{
    struct ledger *l = ctx;

    /* The clients finish their actions, because an open transaction would block the check's writes. */
    for (bool is_busy = true; is_busy && clock_ms() < l->stop_ms;) {
        bool stops = l->stop_ms != UINT64_MAX;

        is_busy = !stops;
        for (unsigned i = 0; i < CLIENTS; i++) {
            const struct ledger_client *c = &l->clients[i];

            is_busy |= c->attempts > 0;
            if ((!stops || c->attempts > 0) && clock_ms() >= c->next_ms && wire_has_room(l->wire, i)) {
                send_request(l, i);
            }
        }
        (void)wire_poll(l->wire, PAUSE_MS / 2, NULL);
    }
    return NULL;
}

/* ---- the workload ---- */

/* Runs the array STATEMENTS, and releases it. The caller releases RET_ROOT, also after an error. */
static int run_sql(struct ledger *l, bool reads, json_t *statements, json_t **ret_root, struct error *e)
{
    const struct client_request request = {.method = "POST",
                                           .target = reads ? "/db/query" : "/db/execute?transaction",
                                           .json = statements,
                                           .reads = reads,
                                           .policy = reads ? CLIENT_REPEATABLE : CLIENT_KEYED};
    struct client *client;

    *ret_root = NULL;
    done_or_end(client_new(&l->endpoints, HEALTHY_MS, &client, e) == 0);
    int rv = answer_fetch(client, &request, ret_root, e);
    client_free(client);
    if (rv == 0 && has_error(*ret_root)) {
        const json_t *results = json_object_get(*ret_root, "results");

        return error_set(e, Q_SQL, "%s",
                         answer_text(json_array_get(results, json_array_size(results) - 1), "error"));
    }
    return rv;
}

/* Writes a row while no fault is in force. */
static int write_row(struct ledger *l, struct error *e)
{
    uint64_t row = add_row(l);
    json_t *root;
    int rv = run_sql(l, false,
                     json_pack("[sso]", "CREATE TABLE IF NOT EXISTS chaos_writes (id INTEGER, filler BLOB)",
                               "CREATE INDEX IF NOT EXISTS chaos_writes_id ON chaos_writes (id)",
                               json_sprintf(INSERT, row)),
                     &root, e);

    json_decref(root);
    record(l, row, rv == 0 ? ACKNOWLEDGED : UNKNOWN);
    return rv;
}

static int ledger_start(struct chaos_run *r, void **ret_state, struct error *e)
{
    struct ledger *l = *ret_state = memory_or_end(calloc(1, sizeof *l));
    sigset_t all, before;

    l->run = r;
    l->stop_ms = UINT64_MAX;
    rng_init(&l->rng, 0);
    local_cluster_endpoints(&r->cluster, NULL, &l->endpoints);
    if (write_row(l, e) != 0) {
        return error_wrap(e, "the first write");
    }
    TRY(wire_new(&(struct wire_config){.endpoints = &l->endpoints,
                                       .connections = CLIENTS,
                                       .depth = 1,
                                       .spread = true,
                                       .timeout_ms = RESPONSE_MS,
                                       .done = on_response,
                                       .ctx = l},
                 &l->wire, e));
    sigfillset(&all); /* the runner's thread handles the signals */
    pthread_sigmask(SIG_BLOCK, &all, &before);
    int failed = pthread_create(&l->thread, NULL, run_clients, l);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    l->has_thread = failed == 0;
    return failed == 0 ? 0 : error_errno(e, failed, "cannot start a thread");
}

static void ledger_stop(void *state)
{
    struct ledger *l = state;

    l->stop_ms = clock_ms() + STOP_MS;
    if (l->has_thread) {
        pthread_join(l->thread, NULL);
    }
}

/* Compares the ledger with the table, for one page of rows from FIRST on. Errors: also Q_CORRUPT if they
 * differ. */
static int compare_page(struct ledger *l, uint64_t first, struct error *e)
{
    json_t *root;
    int rv = run_sql(l, true,
                     json_pack("[[sII]]",
                               "SELECT id, count(*) FROM chaos_writes WHERE id >= ? AND id < ? GROUP BY id "
                               "ORDER BY id",
                               (json_int_t)first, (json_int_t)first + PAGE_ROWS),
                     &root, e);
    const json_t *found = rows_of(root);
    size_t at = 0;

    for (uint64_t row = first; rv == 0 && row < first + PAGE_ROWS && row < l->rows; row++) {
        uint64_t copies = at < json_array_size(found) && cell(found, at, 0) == row ? cell(found, at++, 1) : 0;

        if (copies > 1) {
            rv = error_set(e, Q_CORRUPT, "write %" PRIu64 " was applied %" PRIu64 " times", row, copies);
        } else if (copies == 0 && l->outcomes[row] == ACKNOWLEDGED) {
            rv = error_set(e, Q_CORRUPT, "write %" PRIu64 " was acknowledged, but is lost", row);
        } else if (copies == 1 && l->outcomes[row] == REFUSED) {
            rv = error_set(e, Q_CORRUPT, "write %" PRIu64 " was refused, but is present", row);
        }
    }
    json_decref(root);
    return rv;
}

static void ledger_check(void *state)
{
    struct ledger *l = state;
    struct error e;

    if (write_row(l, &e) != 0) {
        chaos_run_fail(l->run, "the healed cluster accepts no write: %s", e.text);
        return;
    }
    for (uint64_t first = 0; first < l->rows; first += PAGE_ROWS) {
        if (compare_page(l, first, &e) != 0) {
            chaos_run_fail(l->run, "in the table chaos_writes: %s", e.text);
            return;
        }
    }
}

static void ledger_put_counts(void *state, struct buf *out)
{
    struct ledger *l = state;

    buf_printf(out,
               "%" PRIu64 " writes acknowledged, %" PRIu64 " refused, %" PRIu64 " unknown, %" PRIu64 " reads",
               l->counts[ACKNOWLEDGED], l->counts[REFUSED], l->counts[UNKNOWN], l->reads);
}

static void ledger_free(void *state)
{
    struct ledger *l = state;

    for (unsigned i = 0; i < CLIENTS; i++) {
        json_decref(l->clients[i].baton);
    }
    wire_free(l->wire);
    free(l->outcomes);
    free(l);
}

const struct chaos_workload chaos_ledger = {.start = ledger_start,
                                            .stop = ledger_stop,
                                            .check = ledger_check,
                                            .put_counts = ledger_put_counts,
                                            .free = ledger_free};
