#include "tests/sim/stream_clients.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/attempts/stream_request_body.h"
#include "cluster/streams/stream_request.h"
#include "cluster/streams/streams.h"
#include "tests/sim/rush.h"
#include "tests/sim/transaction_oracle.h"

enum {
    CONCURRENT_PHASE_US = RUSH_ROUND_US / 3,
    CLIENTS = 4,
    REQUEST_MS = 3000,
    PATIENCE_US = 8000000, /* until a request without an answer is repeated, at most */
    THINK_US = 3000000,    /* between two transactions, at most */
    PAUSE_US = 20000,      /* between two requests, at most */
    AGAIN_US = 300000,
    LAST_READ_US = 60000000,
    STEPS_BYTES = 65536,
    /* One in so many requests: */
    SEVERAL_IN = 3,    /* has several statements */
    IMPATIENT_IN = 12, /* is repeated before it can have an answer */
    LOST_ANSWER_IN = 16,
    SKIP_IN = 6, /* is not repeated, of those that have no answer and cannot commit */
    SLEEP_IN = 60,
    GO_AWAY_IN = 150,
};

/* One request at one node. It outlives the client's interest in it. */
struct attempt {
    struct list link;
    struct client *client;
    struct group_node *node;
    uint64_t boots;
    struct stream_request request;
    struct steps steps;
    struct transaction *transaction; /* NULL: it makes the tables */
    unsigned from, to;
    bool hangs_up; /* when the client waits no longer */
};

struct client {
    struct stream_clients *all;
    unsigned number;
    struct rng rng;
    uint64_t due_us; /* of its next act */
    struct stream stream;
    struct transaction *transaction; /* NULL: it has none */
    enum read_level level;
    unsigned from, to; /* the statements of its request; equal: there is none */
    unsigned attempts; /* of that request */
    struct attempt *awaited;
    struct loan
        *loan; /* of its transaction, or NULL. Every second client is like a program with the node inside. */
};

struct stream_clients {
    struct group *group;
    struct coverage *coverage;
    struct invariants *invariants;
    const struct ledger *ledger;
    uint64_t lock_limit_us;
    bool ready, stopped;
    int64_t acknowledged; /* the highest position that was committed */
    struct transaction_list transactions;
    struct list attempts;
    struct client client[CLIENTS];
};

static bool one_in(struct client *c, unsigned n)
{
    return rng_between(&c->rng, 1, n) == 1;
}

static void act(void *ctx);

/* Replaces the act that was due. */
static void act_within(struct client *c, uint64_t least_us, uint64_t most_us)
{
    struct sim *sim = c->all->group->sim;

    c->due_us = sim_now_us(sim) + rng_between(&c->rng, least_us + 1, most_us);
    sim_call(sim, c->due_us, act, c);
}

static void new_stream(struct client *c)
{
    c->stream = (struct stream){.phase = STREAM_AUTOCOMMIT};
    rng_fill(&c->rng, c->stream.id, sizeof c->stream.id);
}

/* In this phase the clients mostly read, and quickly, so that the leader learns their reads. */
static bool is_reading_phase(const struct stream_clients *all)
{
    return all->transactions.defers && sim_now_us(all->group->sim) / CONCURRENT_PHASE_US % 3 == 0;
}

/* Lets C act after a pause of up to MOST_US, which ends when a rush begins. */
static void pause_within(struct client *c, uint64_t most_us)
{
    uint64_t rush_us = rush_begins_in_us(sim_now_us(c->all->group->sim)) + 1;

    act_within(c, 0, most_us < rush_us ? most_us : rush_us);
}

static void end_transaction(struct client *c)
{
    c->transaction = NULL;
    c->from = c->to = 0;
    pause_within(c, is_reading_phase(c->all) ? THINK_US / 8 : THINK_US);
}

static void go_on(struct client *c)
{
    uint64_t lock_limit_us = c->all->lock_limit_us;
    bool open = c->stream.phase != STREAM_AUTOCOMMIT;

    c->from = c->to;
    if (!open && c->to > 1) {
        end_transaction(c);
    } else if (c->to == c->transaction->count) {
        group_fail(c->all->group, "transaction %" PRIu64 " is open after its end", c->transaction->number);
    } else if (open && one_in(c, GO_AWAY_IN)) {
        new_stream(c);
        end_transaction(c);
    } else if (open && one_in(c, SLEEP_IN)) {
        act_within(c, lock_limit_us / 2, lock_limit_us * 4);
    } else {
        pause_within(c, PAUSE_US);
    }
}

/* ---- answers ---- */

static void count_failure(struct client *c, enum stream_failure failure)
{
    static const enum path paths[STREAM_FAILURES] = {
        [STREAM_OTHER_LEADER] = PATH_ENDED_BY_ELECTION,
        [STREAM_LOCK_OVERDUE] = PATH_LOCK_OVERDUE,
        [STREAM_TIME_OVER] = PATH_ENDED_BY_TIME,
        [STREAM_TOO_LARGE] = PATH_ENDED_BY_SIZE,
        [STREAM_TOO_MANY_INSTRUCTIONS] = PATH_ENDED_BY_WORK,
    };

    coverage_path(c->all->coverage, paths[failure] != 0 ? paths[failure] : PATH_ENDED_OTHERWISE);
}

static void count_end(struct client *c, const struct reply *last)
{
    const struct transaction *t = c->transaction;
    struct coverage *coverage = c->all->coverage;

    if (reply_is_refusal(&t->statement[1].reply)) {
        coverage_path(coverage, PATH_LOCK_TIMEOUT);
    } else if (transaction_is_committed(t)) {
        coverage_path(coverage, t->kind == TRANSACTION_OPEN || t->kind == TRANSACTION_CONCURRENT
                                    ? PATH_COMMITTED
                                    : PATH_COMMITTED_AT_ONCE);
    } else if (t->kind == TRANSACTION_READONLY && t->cut == t->count) {
        coverage_path(coverage, PATH_READ_ONLY);
    } else if (t->kind != TRANSACTION_READ && t->cut == t->count) {
        coverage_path(coverage, last->end == OUTCOME_DONE ? PATH_ROLLED_BACK : PATH_ROLLED_BACK_BY_SQL);
    }
    if (t->kind == TRANSACTION_OPEN && c->attempts > 1 && t->commit != 0 && c->from <= t->commit &&
        t->statement[t->commit].reply.end != OUTCOME_SKIPPED) {
        coverage_path(coverage, transaction_is_committed(t) ? PATH_REPEAT_COMMITTED : PATH_REPEAT_REFUSED);
    }
}

/* What is wrong with the reply to statement I, as far as the client can tell; NULL: nothing. */
static const char *judge_reply(const struct transaction *t, unsigned i)
{
    const struct reply *r = &t->statement[i].reply;
    bool last = i == t->count - 1, reads = t->kind == TRANSACTION_READONLY || t->kind == TRANSACTION_READ;

    if (i >= t->cut && r->end == OUTCOME_DONE && !last) {
        return "succeeds after the server has ended its transaction";
    }
    if (i >= t->cut && i > 1 && t->kind != TRANSACTION_BATCH && r->end == OUTCOME_FAILED && r->autocommit &&
        !last && i != t->commit) {
        return "is refused, and the next one would run outside of the transaction";
    }
    if (i == t->cut && r->code == SQLITE_BUSY_SNAPSHOT && t->is_deferred &&
        (reads || i != t->first || i == 2)) {
        return "has a conflict, and is not a first write after a read";
    }
    if (i == t->commit && t->index != 0 && r->end != OUTCOME_DONE && !t->may_come_late) {
        return "was acknowledged, and is refused when it is repeated";
    }
    if (i == t->first && r->end == OUTCOME_DONE && t->kind != TRANSACTION_CONCURRENT &&
        (t->is_quiet ? r->last_rowid : r->first) < t->least) {
        return "does not see a transaction that was acknowledged before";
    }
    if (i == t->first && r->end == OUTCOME_DONE && reads && r->second != TRANSACTION_SUM) {
        return "reads a wrong sum of all accounts";
    }
    return NULL;
}

/* The product may refuse a COMMIT for that only if its transaction uses a store, and none here does. */
static bool has_other_effect(const struct outcome *failed)
{
    static const char words[] = "other rows";

    return memmem(failed->text.p, cursor_left(&failed->text), words, sizeof words - 1) != NULL;
}

static void take_outcome(struct client *c, unsigned i, const struct outcome *outcome)
{
    struct group *g = c->all->group;
    struct transaction *t = c->transaction;
    struct statement *s = &t->statement[i];
    bool failed = outcome->end == OUTCOME_FAILED;

    s->reply = reply_of(outcome);
    if (reply_is_refusal(&s->reply) && i < t->cut) {
        t->cut = i;
        c->all->coverage->paths[PATH_DEFERRED_CONFLICT] +=
            t->is_deferred && s->reply.code == SQLITE_BUSY_SNAPSHOT;
    }
    if (t->known_at == 0 && transaction_position(t) != 0) {
        t->known_at = c->all->ledger->commit;
    }
    if (outcome->end != OUTCOME_SKIPPED) {
        group_say(g, "stream client %u: transaction %" PRIu64 ", %u: %.50s: %s %" PRId64 " %.*s", c->number,
                  t->number, i, s->sql, failed ? outcome_code_name(outcome->code) : "done", s->reply.first,
                  failed ? (int)cursor_left(&outcome->text) : 0, failed ? (const char *)outcome->text.p : "");
    }
    const char *wrong = failed && has_other_effect(outcome) ? "would store other rows than the client saw"
                                                            : judge_reply(t, i);
    if (wrong != NULL) {
        group_fail(g, "statement %u of transaction %" PRIu64 " %s", i, t->number, wrong);
    }
    sim_note(g->sim, s->reply.rows + s->reply.code);
}

static void take_answer(struct client *c, const struct stream_answer *answer)
{
    struct transaction *t = c->transaction;
    struct cursor outcomes = answer->outcomes;
    const struct reply *last = NULL;
    struct outcome outcome;

    for (unsigned i = c->from; i < c->to; i++) {
        if (!outcome_next(&outcomes, &outcome)) {
            group_fail(c->all->group, "statement %u of transaction %" PRIu64 " has no outcome", i, t->number);
            return;
        }
        take_outcome(c, i, &outcome);
        last = last == NULL || outcome.end != OUTCOME_SKIPPED ? &t->statement[i].reply : last;
    }
    if (answer->stream.phase == STREAM_FAILED && c->stream.phase != STREAM_FAILED) {
        count_failure(c, answer->stream.failure);
    }
    c->stream = answer->stream;
    if (c->stream.phase == STREAM_AUTOCOMMIT && c->to > 1 && last != NULL) {
        count_end(c, last);
    }
    if (t->is_deferred && t->cut == t->first && c->to == t->first + 1 && c->stream.phase == STREAM_OPEN &&
        t->statement[t->first].reply.code == SQLITE_BUSY) { /* it did not get the write lock, and may retry */
        t->statement[--c->to].reply = (struct reply){.end = OUTCOME_SKIPPED};
        t->cut = t->count;
    }
    if (transaction_is_committed(t) && transaction_position(t) > c->all->acknowledged) {
        c->all->acknowledged = transaction_position(t);
    }
    go_on(c);
}

/* Whether step NUMBER of its request succeeded. */
static bool succeeded(const struct stream_answer *answer, unsigned number)
{
    struct cursor outcomes = answer->outcomes;
    struct outcome outcome;

    for (unsigned i = 0; answer->error.code == Q_OK && outcome_next(&outcomes, &outcome); i++) {
        if (i == number) {
            return outcome.end == OUTCOME_DONE;
        }
    }
    return false;
}

static bool may_commit(const struct transaction *t, unsigned from, unsigned to)
{
    return t->commit != 0 && from <= t->commit && t->commit < to;
}

/* True if no skip record can keep another attempt from committing after this failure
 * (docs/known-problems.md). */
static bool may_come_late(const struct attempt *a, const struct stream_answer *answer)
{
    struct cursor outcomes = answer->outcomes;
    struct outcome outcome;
    bool is_unrecorded = false;

    while (answer->error.code == Q_OK && outcome_next(&outcomes, &outcome)) {
        is_unrecorded = is_unrecorded || (outcome.end == OUTCOME_FAILED && outcome.code == SQLITE_FULL);
    }
    return a->from <= 1 && may_commit(a->transaction, a->from, a->to) && is_unrecorded;
}

static void free_attempt(struct attempt *a)
{
    list_remove(&a->link);
    buf_close(&a->steps.bytes);
    free(a);
}

static void answered(struct stream_request *request, const struct stream_answer *answer)
{
    struct attempt *a = CONTAINER_OF(request, struct attempt, request);
    struct client *c = a->client;
    struct group *g = c->all->group;
    struct transaction *t = a->transaction;
    enum error_code code = answer->error.code;
    bool awaited = c->awaited == a;

    group_say(g, "stream client %u: node %" PRIu64 " answers request %" PRIu64 "%s at index %" PRIu64 " %s",
              c->number, a->node->id, request->body.stream.request, awaited ? "" : " too late", answer->index,
              code != Q_OK ? answer->error.text : "");
    c->awaited = awaited ? NULL : c->awaited;
    if (t != NULL && may_come_late(a, answer)) {
        t->may_come_late = true;
    }
    if (t != NULL && may_commit(t, a->from, a->to) && succeeded(answer, t->commit - a->from)) {
        t->index = t->index == 0 || answer->index < t->index ? answer->index : t->index;
        if (c->transaction != t && !transaction_is_committed(t) && !t->may_come_late) {
            group_fail(g, "transaction %" PRIu64 " was refused, and an earlier attempt commits it",
                       t->number);
        }
    }
    if (t == NULL) {
        c->all->ready = c->all->ready || succeeded(answer, a->steps.count - 1);
    } else if (awaited && (code == Q_CONFLICT || code == Q_TOO_BIG)) {
        group_fail(g, "transaction %" PRIu64 " has no answer for good: %s", t->number, answer->error.text);
    } else if (awaited && (code != Q_OK || one_in(c, LOST_ANSWER_IN))) {
        act_within(c, 0, AGAIN_US);
    } else if (awaited) {
        take_answer(c, answer);
        if (c->number % 2 == 0 && c->stream.phase == STREAM_OPEN) {
            c->loan = replica_lend_transaction(a->node->replica, &c->stream);
        }
    }
    free_attempt(a);
}

/* ---- requests ---- */

static bool abandoned(const struct stream_request *request)
{
    const struct attempt *a = CONTAINER_OF(request, struct attempt, request);

    return a->hangs_up && a->client->awaited != a;
}

/* Returns false if the loan of C has not answered the request of A, and is gone. */
static bool run_borrowed(struct client *c, const struct attempt *a)
{
    struct stream_answer answer = {.stream = c->stream};
    const struct loan_request request = {
        .stream = &answer.stream, .steps = a->request.body.steps, .timeout_ms = UINT64_MAX};
    struct buf outcomes;

    if (c->loan == NULL || loan_run(c->loan, &request, &outcomes, &answer.index) != LOAN_ANSWERED) {
        loan_release(c->loan);
        c->loan = NULL;
        return false;
    }
    group_say(c->all->group, "stream client %u: runs request %" PRIu64 " itself", c->number,
              c->stream.request);
    coverage_path(c->all->coverage, PATH_BORROWED);
    answer.outcomes = cursor_of(outcomes.data, outcomes.len);
    take_answer(c, &answer);
    buf_close(&outcomes);
    return true;
}

static void send(struct client *c, struct group_node *node)
{
    struct attempt *a = calloc(1, sizeof *a);

    if (a == NULL) {
        abort();
    }
    *a = (struct attempt){.client = c,
                          .node = node,
                          .boots = node->boots,
                          .transaction = c->transaction,
                          .from = c->from,
                          .to = c->to,
                          .hangs_up = one_in(c, 2)};
    list_push(&c->all->attempts, &a->link);
    buf_init(&a->steps.bytes, STEPS_BYTES);
    if (c->transaction == NULL) {
        steps_add_script(&a->steps, 0, cursor_of(transaction_setup, strlen(transaction_setup)));
    } else {
        transaction_put_steps(c->transaction, c->from, c->to, &a->steps);
    }
    a->request = (struct stream_request){.body = {.stream = c->stream,
                                                  .steps = cursor_of(a->steps.bytes.data, a->steps.bytes.len),
                                                  .level = c->level,
                                                  .timeout_ms = REQUEST_MS},
                                         .done = answered,
                                         .abandoned = abandoned};
    if (run_borrowed(c, a)) {
        free_attempt(a);
        return;
    }
    group_say(c->all->group, "stream client %u: request %" PRIu64 " to node %" PRIu64 ": statements %u to %u",
              c->number, c->stream.request, node->id, c->from, c->to);
    c->awaited = a;
    c->attempts++;
    replica_submit_stream(node->replica, &a->request);
    act_within(c, 0, one_in(c, IMPATIENT_IN) ? PAUSE_US : PATIENCE_US);
}

static void begin_transaction(struct client *c, enum transaction_kind kind, enum read_level level)
{
    struct transaction *t = transaction_list_add(&c->all->transactions, kind, &c->rng);

    t->last_rowid = c->stream.settings.counters.last_rowid;
    t->least = level == READ_LINEARIZABLE ? c->all->acknowledged + 1 : 0;
    c->transaction = t;
    c->level = level;
}

static void begin_any_transaction(struct client *c)
{
    static const enum transaction_kind kinds[] = {TRANSACTION_OPEN,     TRANSACTION_OPEN,  TRANSACTION_OPEN,
                                                  TRANSACTION_OPEN,     TRANSACTION_BATCH, TRANSACTION_WRITE,
                                                  TRANSACTION_READONLY, TRANSACTION_READ};
    enum transaction_kind kind = kinds[rng_between(&c->rng, 0, sizeof kinds / sizeof kinds[0] - 1)];

    /* They come in phases, so that they meet each other. */
    if (sim_now_us(c->all->group->sim) / CONCURRENT_PHASE_US % 3 == 1 && !one_in(c, 8)) {
        kind = TRANSACTION_CONCURRENT;
    } else if (rush_begins_in_us(sim_now_us(c->all->group->sim)) == 0 && !one_in(c, 8)) {
        kind = TRANSACTION_QUIET;
    } else if (is_reading_phase(c->all) && one_in(c, 2)) {
        kind = TRANSACTION_READONLY;
    }
    begin_transaction(c, kind, kind == TRANSACTION_READ && one_in(c, 2) ? READ_NONE : READ_LINEARIZABLE);
}

static void choose_request(struct client *c)
{
    const struct transaction *t = c->transaction;

    c->attempts = 0;
    c->to = c->from + 1;
    if (one_in(c, SEVERAL_IN) || (t->is_quiet && one_in(c, 2))) {
        c->to = (unsigned)rng_between(&c->rng, c->to, t->count);
    }
    if (t->kind == TRANSACTION_BATCH && c->to > 1) {
        c->to = t->count;
    }
}

static void skip_request(struct client *c)
{
    struct transaction *t = c->transaction;

    group_say(c->all->group, "stream client %u: skips request %" PRIu64, c->number, c->stream.request);
    coverage_path(c->all->coverage, PATH_SKIPPED);
    stream_skip_request(&c->stream);
    t->cut = c->from < t->cut ? c->from : t->cut;
    if (c->stream.phase == STREAM_AUTOCOMMIT) {
        end_transaction(c);
    } else {
        c->to = c->to < t->count ? c->to : t->count - 1;
        go_on(c);
    }
}

static void act(void *ctx)
{
    struct client *c = ctx;
    struct stream_clients *all = c->all;
    struct group *g = all->group;

    if (sim_now_us(g->sim) != c->due_us || (all->stopped && c->transaction == NULL)) {
        return;
    }
    struct group_node *node = &g->nodes[rng_between(&c->rng, 0, g->count - 1)];
    c->awaited = NULL;
    if (node->replica == NULL || node->broken || (!all->ready && c != all->client)) {
        act_within(c, 0, AGAIN_US);
    } else if (!all->ready) {
        send(c, node);
        new_stream(c);
    } else if (c->from != c->to && !all->stopped && !may_commit(c->transaction, c->from, c->to) &&
               one_in(c, SKIP_IN)) {
        skip_request(c);
    } else {
        if (c->transaction == NULL) {
            begin_any_transaction(c);
        }
        if (c->from == c->to) {
            choose_request(c);
        }
        send(c, node);
    }
}

struct stream_clients *stream_clients_new(struct group *group, const struct ledger *ledger,
                                          struct coverage *coverage, uint64_t seed, uint64_t lock_limit_ms,
                                          bool defers)
{
    struct stream_clients *all = calloc(1, sizeof *all);

    if (all == NULL) {
        abort();
    }
    *all = (struct stream_clients){.group = group,
                                   .ledger = ledger,
                                   .coverage = coverage,
                                   .lock_limit_us = lock_limit_ms * 1000,
                                   .transactions.defers = defers};
    list_init(&all->attempts);
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client *c = &all->client[i];

        *c = (struct client){.all = all, .number = i + 1, .level = READ_LINEARIZABLE};
        rng_init(&c->rng, (seed ^ UINT64_C(0x53545245414d)) + i);
        new_stream(c);
        act_within(c, 0, THINK_US);
    }
    return all;
}

void stream_clients_stop(struct stream_clients *all)
{
    all->stopped = true;
}

bool stream_clients_idle(const struct stream_clients *all)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (all->client[i].transaction != NULL) {
            return false;
        }
    }
    LIST_EACH (&all->attempts, link) {
        const struct attempt *a = CONTAINER_OF(link, struct attempt, link);

        if (a->node->replica != NULL && a->node->boots == a->boots) {
            return false;
        }
    }
    return true;
}

/* ---- the end ---- */

static bool still_reads(void *ctx)
{
    struct stream_clients *all = ctx;

    invariants_check(all->invariants);
    return all->client->transaction != NULL && all->group->failure[0] == '\0';
}

void stream_clients_judge(struct stream_clients *all, struct invariants *invariants)
{
    struct sim *sim = all->group->sim;
    struct client *c = all->client;
    struct error e;

    if (!all->ready) {
        return;
    }
    all->invariants = invariants;
    begin_transaction(c, TRANSACTION_READ, READ_LINEARIZABLE);
    const struct transaction *last = c->transaction;
    act_within(c, 0, PAUSE_US);
    sim_run_while(sim, still_reads, all, sim_now_us(sim) + LAST_READ_US);
    if (transaction_position(last) == 0) {
        group_fail(all->group, "the last read of a stream fails");
    } else if (transaction_oracle_check(&all->transactions, all->ledger, &e) != 0) {
        group_fail(all->group, "%s", e.text);
    }
}

void stream_clients_free(struct stream_clients *all)
{
    if (all != NULL) {
        LIST_EACH_SAFE (&all->attempts, link) {
            free_attempt(CONTAINER_OF(link, struct attempt, link));
        }
        for (unsigned i = 0; i < CLIENTS; i++) {
            loan_release(all->client[i].loan);
        }
        transaction_list_close(&all->transactions);
        free(all);
    }
}
