#include "tests/chaos/workload.h"

#include <inttypes.h>

#include "env/clock.h"
#include "tests/chaos/ask.h"
#include "tests/chaos/bank.h"
#include "tests/chaos/clients.h"
#include "tests/chaos/verdict.h"
#include "tests/chaos/watch.h"

enum { ASK_MS = 20000, PAUSE_MS = 5 };

/* Retries the statements of BODY at node I until they succeed. RET_INDEX may be NULL. */
static int insist(const struct chaos_run *r, unsigned i, const char *target, const char *body,
                  uint64_t *ret_index, struct error *e)
{
    struct asker *asker = asker_new(&r->cluster, &r->cluster.nodes[i]);
    uint64_t until_ms = clock_ms() + r->config->ready_ms;
    char text[256] = "";
    bool is_done = false;

    for (; !is_done && clock_ms() < until_ms; clock_pause(PAUSE_MS)) {
        const struct ask_response *got = ask(asker, (struct ask){"POST", target, NULL, body, ASK_MS});

        is_done = got->status == 200 && bank_read(got->body, got->len, NULL, text, sizeof text) == BANK_DONE;
        if (ret_index != NULL) {
            *ret_index = got->index;
        }
    }
    asker_free(asker);
    return is_done ? 0 : error_set(e, Q_TIMEOUT, "node %u does not get the bank's tables: %s", i + 1, text);
}

/* All nodes get the tables first, because the clients read at every level. */
static int start(struct chaos_run *r, void **ret_state, struct error *e)
{
    struct workload *w = *ret_state = r->config->ctx;

    w->run = r;
    TRY(insist(r, 0, "/db/execute?transaction", bank_setup(), &w->tables_index, e));
    for (unsigned i = 0; i < r->cluster.count; i++) {
        TRY(insist(r, i, "/db/query?level=none", "[\"" BANK_ACCOUNTS_SQL "\"]", NULL, e));
    }
    w->watch = watch_start(r);
    w->clients = clients_start(w);
    return 0;
}

static void stop(void *state)
{
    struct workload *w = state;

    if (w->clients != NULL) {
        clients_stop(w->clients);
        watch_stop(w->watch);
    }
}

static void check(void *state)
{
    struct workload *w = state;

    verdict(w->run, &w->record.history);
}

static void put_counts(void *state, struct buf *out)
{
    struct workload *w = state;

    pthread_mutex_lock(&w->record.lock);
    buf_printf(out, "%zu operations, %" PRIu64 " acknowledged, %" PRIu64 " unknown", w->record.history.count,
               w->record.done, w->record.unknown);
    pthread_mutex_unlock(&w->record.lock);
    network_put_counts(w->network, out);
}

static void forget_run(void *state)
{
    ((struct workload *)state)->run = NULL;
}

const struct chaos_workload workload_functions = {start, stop, check, put_counts, forget_run};
