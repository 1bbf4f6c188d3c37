#include "cluster/transactions/txn_begin.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/memory_budget.h"
#include "cluster/context/command_version.h"
#include "cluster/context/handover.h"
#include "cluster/context/write_memory.h"
#include "cluster/requests/long_entries.h"
#include "cluster/transactions/concurrent.h"
#include "cluster/transactions/deferred.h"
#include "cluster/transactions/exclusive.h"
#include "cluster/transactions/txn_commit.h"
#include "cluster/transactions/txn_end.h"
#include "cluster/transactions/txn_run.h"
#include "storage/engine/readers.h"
#include "storage/execute/idempotency.h"

enum {
    BYTES_MAX = 256 * 1024 * 1024,
    WAITING_ALWAYS = 64, /* transactions that may wait to begin, however little memory is free */
    /* The bytes of an entry besides the statements: headers, the response, rights and sender. */
    ENTRY_EXTRA = BATCH_HEADER_MAX + IDEMPOTENCY_ANSWER_MAX + RIGHTS_CALLS_MAX + COMMAND_SENDER_MAX + 256,
};

/* ---- waiting to begin ---- */

/* Opens T, gives its BEGIN an outcome, and runs the remaining steps of the request. */
static void begin_now(struct txn *t)
{
    struct transactions *ts = t->owner;
    struct stream_run *steps = &t->part->attempt.run;

    assert(t->state == TXN_WAITING);
    list_remove(&t->blocked);
    t->since_ms = t->renewed_ms = txn_now_ms(t);
    ts->context->handover->open++;
    ts->open[t->kind]++;
    metric_add(&ts->counters[G_OPEN], 1);
    if (t->kind == TXN_CONCURRENT) {
        concurrent_begin(t);
    } else if (!txn_is_confirmed(t) &&
               (t->kind == TXN_READ_ONLY || write_lock_waiters(ts->context->write_lock) == 0)) {
        /* If other writers wait, a log entry will confirm the leader without a round trip of its own. */
        leader_check_ask(ts->context, &t->began);
    }
    steps->stream.phase = STREAM_OPEN;
    steps->stream.term = t->term;
    steps->stream.transaction = t->number;
    if (transaction_part_next_step(t->part) != STEP_SAVEPOINT) {
        stream_run_succeed(steps);
    }
    txn_run_request(t, t->part);
}

/* Each transaction needs a connection with its own copy of the schema. An exclusive one has the memory of the
 * next write. The first of the others always begins, so that none waits in vain. */
bool txn_begin_has_memory(const struct txn *t)
{
    const struct transactions *ts = t->owner;
    unsigned open = ts->open[TXN_READ_ONLY] + ts->open[TXN_CONCURRENT] + ts->open[TXN_DEFERRED];

    if (t->kind == TXN_EXCLUSIVE || open == 0) {
        return true;
    }
    uint64_t bytes = readers_memory_for_transactions(store_readers(ts->context->store), open + 1);
    return memory_budget_fits(bytes > 0 ? MEMORY_BEGIN : MEMORY_LARGE, bytes);
}

static bool has_free_place(const struct txn *t)
{
    const struct transactions *ts = t->owner;
    unsigned max = ts->context->config->concurrent_max,
             taken = ts->open[TXN_CONCURRENT] + ts->open[TXN_DEFERRED];

    if (t->kind == TXN_CONCURRENT || t->kind == TXN_DEFERRED) {
        return taken < TRANSACTIONS_CONCURRENT_MAX && (max == 0 || taken < max);
    }
    return t->kind != TXN_READ_ONLY || ts->open[TXN_READ_ONLY] < TRANSACTIONS_READ_ONLY_MAX;
}

void txn_begin_retry(struct txn *t)
{
    assert(t->state == TXN_WAITING);
    assert(!write_lock_is_requested(&t->ticket));
    if (txn_is_held_back(t) || !has_free_place(t) || !txn_begin_has_memory(t)) {
        txn_block(t);
        return;
    }
    list_remove(&t->blocked);
    if (t->kind != TXN_EXCLUSIVE || write_lock_take(t->owner->context->write_lock, &t->ticket)) {
        begin_now(t);
    }
}

/* The NOTIFY of a transaction's ticket. T has waited for the write lock to begin, to be upgraded, or, if it
 * is deferred, to read. */
static void on_lock(struct write_lock_ticket *ticket, bool is_granted)
{
    struct txn *t = CONTAINER_OF(ticket, struct txn, ticket);

    if (!is_granted || !txn_is_in_term(t)) {
        txn_abort(t, STREAM_OTHER_LEADER);
        return;
    }
    open_transaction_track_rw_set(t->open); /* the lock is contended, so T may get a successor */
    if (t->kind == TXN_DEFERRED) {
        deferred_on_lock(t);
    } else if (t->state != TXN_WAITING) {
        exclusive_upgrade(t);
    } else if (txn_is_held_back(t)) {
        write_lock_release(t->owner->context->write_lock, ticket);
        txn_begin_retry(t);
    } else {
        begin_now(t);
    }
}

/* If the client may continue as if the BEGIN had succeeded, the stream enters a failed transaction. Its later
 * statements would otherwise be committed one by one. */
void txn_begin_refuse(struct transaction_part *part, const struct error *why)
{
    struct stream_run *run = &part->attempt.run;
    struct cursor left = run->left;
    struct step step;

    if (steps_trust_begin(left, run->number) && steps_next(&left, &step)) {
        stream_run_fail_begin(&run->stream, &step);
    }
    stream_run_refuse(run, why);
    part->done(part, NULL);
}

/* ---- creating ---- */

/* Exclusive is always correct. It is used before the first entry of a new database, and for a deferred
 * transaction whose first request already writes. The transaction of an account that may only call procedures
 * is concurrent, so that it cannot block the accounts that write tables. */
enum txn_kind txn_begin_kind(const struct transaction_part *part)
{
    unsigned version = applier_position(part->owner->context->applier)->command_version;
    struct cursor left = part->attempt.run.left;
    struct step step;

    if (version < COMMAND_VERSION_MIN || !steps_next(&left, &step)) {
        return TXN_EXCLUSIVE;
    }
    enum stream_begins begins = stream_run_begins(&part->attempt.run, &step);
    if (begins == STREAM_BEGINS_CONCURRENT || stream_run_only_calls(&part->attempt.run)) {
        return TXN_CONCURRENT;
    }
    return begins == STREAM_BEGINS_DEFERRED && !predictor_sees_write(left) ? TXN_DEFERRED : TXN_EXCLUSIVE;
}

/* Creates a WAITING transaction for PART. Errors: Q_NOMEM. */
static int create_transaction(struct transaction_part *part, bool writes, struct error *e)
{
    struct transactions *ts = part->owner;
    struct context *c = ts->context;
    const struct stream_request_body *body = part->attempt.body;
    uint64_t entry = c->raft->entry_max, entry_bytes = entry > ENTRY_EXTRA ? entry - ENTRY_EXTRA : 0;
    enum txn_kind kind = writes ? txn_begin_kind(part) : TXN_READ_ONLY;
    struct open_transaction_config config = {
        .kind = kind,
        .by_savepoint = transaction_part_next_step(part) == STEP_SAVEPOINT,
        .command_version = command_version_next(c),
        .bytes_max = c->config->transaction_bytes > 0 ? c->config->transaction_bytes : BYTES_MAX,
        .entry_bytes = entry_bytes,
        .memory_max = write_memory_max(c, true),
    };
    struct txn *t = calloc(1, sizeof *t);
    struct early_lock *early = kind == TXN_DEFERRED ? calloc(1, sizeof *early) : NULL;

    env_random(c->env, config.seed, sizeof config.seed);
    if (t == NULL || (kind == TXN_DEFERRED && early == NULL) ||
        open_transaction_new(store_transactions(c->store), &config, &t->open, e)) {
        free(early);
        free(t);
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    t->owner = ts;
    t->part = part;
    memcpy(t->id, body->stream.id, sizeof t->id);
    t->account = body->account;
    if (writes && cursor_left(&body->requester.account) > 0) {
        snprintf(t->listing.account, sizeof t->listing.account, "%.*s",
                 (int)cursor_left(&body->requester.account), (const char *)body->requester.account.p);
    }
    t->request = body->stream.request;
    t->term = c->raft->term;
    t->number = txn_number(c->raft->commit, ++ts->numbers);
    t->since_ms = env_now_ms(c->env);
    t->kind = t->began_as = kind;
    if (early != NULL) {
        deferred_init(t, early);
    }
    t->began = leader_check_now(c);
    t->read_index = long_entries_read_index(c, c->raft->commit);
    list_init(&t->blocked);
    t->chain.open = t->order.open = t->open;
    t->order.locks = &t->locks;
    t->listing.context = c;
    t->listing.stop = txn_commit_abort_for_operator;
    t->ticket = (struct write_lock_ticket){
        .notify = on_lock,
        .passes_on = exclusive_passes_lock_on,
        .is_exclusive = true,
        .is_low_priority = kind == TXN_DEFERRED,
        .client = body->account != 0 ? body->account : XXH3_64bits(t->id, sizeof t->id) | 1};
    ts->count++;
    list_push(&ts->all, &t->link);
    list_push(&ts->by_id[t->id[0]], &t->same_id);
    part->transaction = t;
    return 0;
}

void txn_begin(struct transaction_part *part, bool is_confirmed)
{
    struct transactions *ts = part->owner;
    bool writes = transaction_part_next_step(part) != STEP_BEGIN_READONLY &&
                  (stream_run_may_write(&part->attempt.run) || stream_run_only_calls(&part->attempt.run));
    struct error e;

    if (!writes && ts->open[TXN_READ_ONLY] >= TRANSACTIONS_READ_ONLY_MAX) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": %d transactions that only read are open, the limit",
                  TRANSACTIONS_READ_ONLY_MAX);
        txn_begin_refuse(part, &e);
        return;
    }
    if (ts->count - ts->context->handover->open >= WAITING_ALWAYS && !memory_budget_fits(MEMORY_LARGE, 0)) {
        error_set(&e, Q_BUSY,
                  WRITE_LOCK_BUSY ": the leader has no memory for one more waiting transaction: retry later");
        txn_begin_refuse(part, &e);
        return;
    }
    if (create_transaction(part, writes, &e)) {
        txn_begin_refuse(part, &e);
        return;
    }
    struct txn *t = part->transaction;
    t->is_confirmed = is_confirmed;
    t->read_index = is_confirmed ? 0 : t->read_index;
    txn_begin_retry(t);
}
