#include "cluster/transactions/leader_check.h"

#include <assert.h>

#include "cluster/requests/requests.h"
#include "raft_glue/applier.h"

enum { ROUND_ELECTIONS = 2 }; /* election timeouts that a round may take */

void leader_check_close(struct leader_check *l)
{
    buf_close(&l->command);
}

struct leader_moment leader_check_now(const struct leader_check *l)
{
    return (struct leader_moment){l->begun + 1, consensus_last(l->context->consensus)};
}

bool leader_check_confirms(const struct leader_check *l, const struct leader_moment *moment)
{
    return l->confirmed >= moment->round || applier_position(l->context->applier)->index > moment->last;
}

bool leader_check_has_entry(const struct leader_check *l, const struct leader_moment *moment)
{
    return consensus_last(l->context->consensus) > moment->last;
}

static void begin_round(struct leader_check *l);

static void on_round(struct replica_request *request, const struct replica_answer *response)
{
    struct leader_check *l = CONTAINER_OF(request, struct leader_check, request);

    assert(l->is_pending);
    l->is_pending = false;
    if (response->error.code == Q_OK) {
        l->confirmed = l->begun;
        begin_round(l);
        l->confirmed_round(l);
    }
}

/* A round is a linearizable read that ends before it would read. */
static void begin_round(struct leader_check *l)
{
    static const char sql[] = "SELECT 1";

    if (l->is_pending || l->wanted <= l->confirmed || context_is_stopping(l->context)) {
        return;
    }
    l->command.max = SIZE_MAX;
    buf_clear(&l->command);
    command_put_sql(&l->command, COMMAND_SQL_QUERY, 0, 1);
    command_put_statement(&l->command, sql, sizeof sql - 1, 0);
    if (l->command.failed != Q_OK) {
        return;
    }
    l->is_pending = true;
    l->begun++;
    l->request =
        (struct replica_request){.command = l->command.data,
                                 .len = l->command.len,
                                 .level = READ_LINEARIZABLE,
                                 .timeout_ms = (uint64_t)ROUND_ELECTIONS * l->context->config->election_ms,
                                 .only_index = true,
                                 .done = on_round};
    requests_submit(l->context->requests, &l->request);
}

void leader_check_ask(struct leader_check *l, const struct leader_moment *moment)
{
    l->wanted = moment->round > l->wanted ? moment->round : l->wanted;
    begin_round(l);
}

const char *leader_check_check_state(const struct leader_check *l)
{
    if (l->is_pending != request_is_under_way(&l->request)) {
        return "leader_check: a round is pending exactly while its request is under way";
    }
    return l->confirmed + l->is_pending > l->begun ? "leader_check: only a round that has ended confirms"
                                                   : NULL;
}
