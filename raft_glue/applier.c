#include "raft_glue/applier.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"

enum {
    APPLIER_MAGIC = 0x51c0de03,
    RUNS = 2,
    RUN_ENTRIES_MAX = APPLIER_RUN_ENTRIES_MAX,
    RUN_BYTES_MAX = 1024 * 1024,        /* payload limit of a run; one larger entry may exceed it */
    RUN_KEPT_BYTES = 2 * RUN_BYTES_MAX, /* memory of each buffer that is kept for the next run */
    DIGESTS = 1024,                     /* number of recent digests that are kept for comparison */
};

enum counter { C_ENTRIES, C_COMMANDS, C_RUNS, C_DIGESTS_CHECKED, G_APPLIED, H_APPLY, APPLIER_COUNTERS };

static const struct metric counter_table[APPLIER_COUNTERS] = {
    [C_ENTRIES] = {METRIC_COUNTER, "quorate_apply_entries_total", NULL, "Log entries applied."},
    [C_COMMANDS] = {METRIC_COUNTER, "quorate_apply_commands_total", NULL,
                    "Commands in the log entries that were applied."},
    [C_RUNS] = {METRIC_COUNTER, "quorate_apply_runs_total", NULL, "Work items given to the apply thread."},
    [C_DIGESTS_CHECKED] = {METRIC_COUNTER, "quorate_apply_digests_checked_total", NULL,
                           "Comparisons of this node's digest with the leader's."},
    [G_APPLIED] = {METRIC_GAUGE, "quorate_applied_index", NULL, "Highest index applied to the database."},
    [H_APPLY] = {METRIC_HISTOGRAM, "quorate_apply_seconds", NULL,
                 "Duration of one SQLite transaction that applies log entries."},
};

struct run_entry {
    uint64_t digest_index, floor;
    uint32_t commands;
    size_t payload;               /* offset in the run's payload buffer */
    uint8_t digest[DIGEST_BYTES]; /* the leader's digest at digest_index */
};

struct apply_run {
    struct env_work work;
    struct applier *applier;
    bool busy;         /* true from the start until all entries are applied, or the applier fails */
    bool on_thread;    /* false while the run waits for disk space */
    unsigned count;    /* number of entries */
    unsigned next;     /* first entry that is not applied; the thread owns it while ON_THREAD */
    unsigned reported; /* first entry whose result is not reported */
    uint64_t began_us;
    int rv; /* error of the entry at which the thread stopped */
    struct run_entry entries[RUN_ENTRIES_MAX];
    struct store_entry store_entries[RUN_ENTRIES_MAX]; /* the same entries, as the store takes them */
    struct buf payload, results;
    struct error error;
};

struct own_digest {
    uint64_t index;
    uint8_t digest[DIGEST_BYTES];
};

struct applier {
    OBJECT_MAGIC;
    struct applier_config config;
    struct apply_run runs[RUNS];
    uint64_t last_queued;       /* last index given to the thread */
    uint64_t limit;             /* applier_limit() */
    uint64_t paused;            /* applier_pause_before() */
    uint64_t needed;            /* applier_need() */
    uint64_t held, held_term;   /* applier_held_index(), and the term of that entry */
    uint64_t pace_us, began_us; /* applier_pace(); when the last run began */
    struct env_timer *pace_timer;
    struct store_position position;
    uint64_t first_ms; /* applier_first_ms() */
    uint64_t floor;
    bool stopped, failed;
    int store_rv; /* error of a failed entry, after which none is applied. The thread owns it during a run */
    struct own_digest own[DIGESTS]; /* by index modulo DIGESTS */
    struct histogram apply;
    struct metric counters[APPLIER_COUNTERS];
};

/* If the memory has only failed for results that clients wait for, the remaining entries of RUN are applied
 * without them. Returns false if that cannot help. */
static bool give_up_results(struct apply_run *run)
{
    bool helps = false;

    if (run->results.failed != Q_NOMEM || run->applier->config.batcher == NULL) {
        return false;
    }
    for (unsigned i = run->next; i < run->count; i++) {
        helps = helps || !run->store_entries[i].is_unawaited;
        run->store_entries[i].is_unawaited = true;
    }
    run->results.failed = Q_OK;
    return helps;
}

static void run_on_thread(struct env_work *work)
{
    struct apply_run *run = CONTAINER_OF(work, struct apply_run, work);
    struct applier *a = run->applier;

    for (unsigned i = run->next; i < run->count; i++) {
        run->store_entries[i].p =
            run->store_entries[i].n > 0 ? run->payload.data + run->entries[i].payload : NULL;
    }
    /* The second run may already be queued when an entry of the first fails. It must not be applied: the
     * database would skip an entry. */
    while (run->next < run->count && a->store_rv == 0) {
        uint64_t from = env_now_us(a->config.env);
        unsigned applied = 0;

        a->store_rv = store_apply_some(a->config.store, &run->store_entries[run->next],
                                       run->count - run->next, &run->results, &applied, &run->error);
        if (a->store_rv == Q_NOMEM && give_up_results(run)) {
            a->store_rv = 0;
            continue;
        }
        if (a->store_rv != 0) {
            break;
        }
        run->next += applied;
        histogram_add(&a->apply, env_now_us(a->config.env) - from);
    }
    run->rv = a->store_rv;
}

static void note_digest(struct applier *a, const struct store_position *at)
{
    struct own_digest *own = &a->own[at->index % DIGESTS];
    own->index = at->index;
    memcpy(own->digest, at->digest, DIGEST_BYTES);
}

static void compare_digest(struct applier *a, const struct run_entry *entry)
{
    const struct own_digest *own = &a->own[entry->digest_index % DIGESTS];
    if (entry->digest_index == 0 || own->index != entry->digest_index) {
        return; /* the header has no digest, or this node has none for that index */
    }
    metric_add(&a->counters[C_DIGESTS_CHECKED], 1);
    if (memcmp(own->digest, entry->digest, DIGEST_BYTES) != 0) {
        a->config.differs(a->config.ctx, entry->digest_index);
    }
}

static void finish_entry(struct applier *a, struct apply_run *run, unsigned i)
{
    const struct run_entry *entry = &run->entries[i];
    const struct store_entry *store_entry = &run->store_entries[i];
    struct cursor results = cursor_of(run->results.data + (run->results.data ? store_entry->results : 0),
                                      store_entry->results_len);

    metric_add(&a->counters[C_COMMANDS], entry->commands);
    compare_digest(a, entry);
    note_digest(a, &store_entry->after);
    if (a->position.time_ms == 0 || store_entry->after.time_ms < a->first_ms) {
        a->first_ms = store_entry->after.time_ms;
    }
    a->position = store_entry->after;
    a->floor = entry->floor > a->floor ? entry->floor : a->floor;
    if (a->config.batcher != NULL && store_entry->is_unawaited) { /* see give_up_results() */
        batcher_fail_unknown(a->config.batcher, store_entry->index, "out of memory for the result");
    }
    if (a->config.batcher != NULL) {
        batcher_applied(a->config.batcher, store_entry->index, store_entry->term, results);
    } else if (a->config.applied != NULL) {
        a->config.applied(a->config.ctx, store_entry->index, store_entry->term, results);
    }
}

/* Reports a fatal error, once. No result is reported after it, because it may be wrong. */
static void die(struct applier *a, const struct error *why)
{
    if (!a->failed) {
        a->failed = true;
        a->config.fatal(a->config.ctx, why);
    }
}

/* Reports the entries that the thread has applied since the last call. */
static void finish_entries(struct applier *a, struct apply_run *run)
{
    assert(run->reported <= run->next);
    metric_add(&a->counters[C_ENTRIES], run->next - run->reported);
    while (run->reported < run->next) {
        finish_entry(a, run, run->reported++);
    }
    metric_set(&a->counters[G_APPLIED], (int64_t)a->position.index);
}

static void run_done(struct env_work *work)
{
    struct apply_run *run = CONTAINER_OF(work, struct apply_run, work);
    struct applier *a = CAST(struct applier, run->applier, APPLIER_MAGIC);

    assert(run->on_thread);
    run->on_thread = false;
    if (a->failed || (run->rv != 0 && run->rv != Q_NO_SPACE && run->rv != Q_CLOSED)) {
        run->busy = false;
        die(a, &run->error);
        return;
    }
    finish_entries(a, run);
    run->busy = run->next < run->count;
    if (!run->busy) {
        buf_clear_keeping(&run->payload, RUN_KEPT_BYTES);
        buf_clear_keeping(&run->results, RUN_KEPT_BYTES);
    }
    applier_poll(a);
    a->config.advanced(a->config.ctx);
}

static void on_pace_timer(void *applier)
{
    applier_poll(CAST(struct applier, applier, APPLIER_MAGIC));
}

int applier_new(const struct applier_config *config, struct applier **ret_applier, struct error *e)
{
    struct applier *a = calloc(1, sizeof *a);
    if (a == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the applier");
    }
    a->magic = APPLIER_MAGIC;
    a->config = *config;
    a->pace_timer = env_timer_new(config->env, on_pace_timer, a);
    if (a->pace_timer == NULL) {
        free(a);
        return error_set(e, Q_NOMEM, "out of memory for the applier");
    }
    a->limit = UINT64_MAX;
    memcpy(a->counters, counter_table, sizeof counter_table);
    a->counters[H_APPLY].histogram = &a->apply;
    applier_restart(a);
    for (unsigned i = 0; i < RUNS; i++) {
        struct apply_run *run = &a->runs[i];
        run->applier = a;
        run->work = (struct env_work){.run = run_on_thread, .done = run_done, .thread = ENV_APPLY};
        buf_init(&run->payload, RUN_BYTES_MAX);
        buf_init(&run->results, SIZE_MAX / 2); /* the batcher's entries limit their results */
    }
    if (config->batcher != NULL) {
        batcher_set_position(config->batcher, &a->position);
    }
    *ret_applier = a;
    return 0;
}

void applier_free(struct applier *a)
{
    if (a == NULL) {
        return;
    }
    env_timer_free(a->config.env, a->pace_timer);
    for (unsigned i = 0; i < RUNS; i++) {
        buf_close(&a->runs[i].payload);
        buf_close(&a->runs[i].results);
    }
    a->magic = 0;
    free(a);
}

static bool is_long_run(const struct apply_run *run)
{
    return run->count > 0 && run->store_entries[0].is_long;
}

static bool holds_back(struct applier *a, uint64_t index, uint64_t term)
{
    bool holds = a->config.may_apply_long != NULL && !a->config.may_apply_long(a->config.ctx, index, term);

    a->held = holds ? index : 0;
    a->held_term = term;
    return holds;
}

/* Only the leader that has written an entry can have clients that wait for it. */
static bool is_awaited(const struct applier *a, uint64_t index)
{
    return a->config.batcher != NULL ? batcher_waits_for(a->config.batcher, index)
                                     : a->config.applied != NULL;
}

/* Copies one entry into the run. Returns false if the run is full, if the entry is held back, or after a
 * fatal error. */
static bool add_entry(struct applier *a, struct apply_run *run, uint64_t index)
{
    struct run_entry *to = &run->entries[run->count];
    struct log_entry entry;
    struct batch batch;
    struct error e;

    assert(!run->busy);
    assert(run->count < RUN_ENTRIES_MAX);
    if (is_long_run(run) || (index == a->held && holds_back(a, index, a->held_term))) {
        return false;
    }
    if (log_get(consensus_parts(a->config.consensus)->files->log, index, &entry, &e) != 0) {
        error_wrap(&e, "entry %" PRIu64 " to be applied", index);
        die(a, &e);
        return false;
    }
    if (run->count > 0 && run->payload.len + entry.len > RUN_BYTES_MAX) {
        return false;
    }
    *to = (struct run_entry){.payload = run->payload.len};
    run->store_entries[run->count] =
        (struct store_entry){.index = index, .term = entry.term, .is_unawaited = !is_awaited(a, index)};
    if (entry.type == LOG_COMMANDS) {
        run->store_entries[run->count].n = entry.len;
        if (batch_decode(entry.data, entry.len, &batch, &e) == 0) { /* the store reports a bad batch */
            if (batch.is_long && (holds_back(a, index, entry.term) || run->count > 0)) {
                return false;
            }
            run->store_entries[run->count].is_long = batch.is_long;
            to->digest_index = batch.digest_index;
            to->commands = batch.commands;
            to->floor = batch.durable_index;
            memcpy(to->digest, batch.digest, DIGEST_BYTES);
        }
        run->payload.max = entry.len > RUN_BYTES_MAX ? entry.len : RUN_BYTES_MAX; /* it grows no further */
        buf_put_bytes(&run->payload, entry.data, entry.len);
    }
    if (buf_check(&run->payload, "entries to be applied", &e) != 0) {
        die(a, &e);
        return false;
    }
    run->count++;
    return true;
}

static void submit_run(struct applier *a, struct apply_run *run)
{
    assert(run->busy);
    assert(!run->on_thread);
    run->on_thread = true;
    run->work.is_urgent =
        a->pace_us == 0 && run->payload.len <= APPLIER_URGENT_BYTES_MAX && !is_long_run(run);
    env_run(a->config.env, &run->work);
}

static uint64_t last_wanted(const struct applier *a)
{
    uint64_t applicable = consensus_status(a->config.consensus)->applicable;

    applicable = a->paused != 0 && a->paused <= applicable ? a->paused - 1 : applicable;
    return applicable < a->limit ? applicable : a->limit;
}

/* True if the next run is delayed so that more entries share its transaction. Starts the timer for it. */
static bool waits_for_more(struct applier *a)
{
    uint64_t wanted = last_wanted(a), next_us = a->began_us + a->pace_us;

    if (a->pace_us == 0 || a->needed > a->last_queued || wanted >= a->last_queued + RUN_ENTRIES_MAX ||
        env_now_us(a->config.env) >= next_us) {
        return false;
    }
    if (wanted > a->last_queued) {
        env_timer_start(a->config.env, a->pace_timer, next_us);
    }
    return true;
}

/* No run is prepared behind a large entry: its copy would take memory that this entry needs. */
static bool holds_large_entry(const struct applier *a)
{
    for (unsigned i = 0; i < RUNS; i++) {
        if (a->runs[i].busy && a->runs[i].payload.len > RUN_BYTES_MAX) {
            return true;
        }
    }
    return false;
}

void applier_poll(struct applier *a)
{
    if (a->stopped || a->failed || waits_for_more(a)) {
        return;
    }
    for (unsigned i = 0; i < RUNS && !a->stopped && !a->failed && !holds_large_entry(a); i++) {
        struct apply_run *run = &a->runs[i];
        if (run->busy) {
            continue;
        }
        run->count = 0;
        buf_clear(&run->payload);
        buf_clear(&run->results);
        while (a->last_queued < last_wanted(a) && run->count < RUN_ENTRIES_MAX &&
               add_entry(a, run, a->last_queued + 1)) {
            a->last_queued++;
        }
        if (run->count > 0 && !a->failed) {
            run->busy = true;
            run->next = run->reported = 0;
            a->began_us = run->began_us = env_now_us(a->config.env);
            metric_add(&a->counters[C_RUNS], 1);
            submit_run(a, run);
        }
    }
}

bool applier_lacks_room(const struct applier *a)
{
    for (unsigned i = 0; i < RUNS; i++) {
        if (a->runs[i].busy && !a->runs[i].on_thread && a->runs[i].rv != Q_CLOSED) {
            return true;
        }
    }
    return false;
}

void applier_retry(struct applier *a)
{
    struct apply_run *first = &a->runs[0];

    if (a->stopped || a->failed || !applier_lacks_room(a) || !applier_idle(a)) {
        return;
    }
    a->store_rv = 0;
    /* The thread works first in, first out: submit the run with the lowest index first. */
    for (unsigned i = 1; i < RUNS; i++) {
        if (a->runs[i].busy &&
            (!first->busy || a->runs[i].store_entries[0].index < first->store_entries[0].index)) {
            first = &a->runs[i];
        }
    }
    submit_run(a, first);
    for (unsigned i = 0; i < RUNS; i++) {
        if (a->runs[i].busy && !a->runs[i].on_thread) {
            submit_run(a, &a->runs[i]);
        }
    }
}

void applier_limit(struct applier *a, uint64_t index)
{
    a->limit = index;
}

void applier_pause_before(struct applier *a, uint64_t index)
{
    a->paused = index;
    if (index == 0) {
        applier_poll(a);
    }
}

void applier_pace(struct applier *a, uint64_t us)
{
    a->pace_us = us;
}

void applier_need(struct applier *a, uint64_t index)
{
    if (index > a->needed) {
        a->needed = index;
        applier_poll(a);
    }
}

void applier_stop(struct applier *a)
{
    a->stopped = true;
}

void applier_restart(struct applier *a)
{
    assert(applier_idle(a));
    for (unsigned i = 0; i < RUNS; i++) {
        a->runs[i].busy = false;
    }
    store_position(a->config.store, &a->position);
    a->last_queued = a->position.index;
    a->held = 0;
    a->store_rv = 0;
    a->stopped = a->failed = false;
    memset(a->own, 0, sizeof a->own);
    note_digest(a, &a->position);
    metric_set(&a->counters[G_APPLIED], (int64_t)a->position.index);
}

uint64_t applier_held_index(const struct applier *a)
{
    return a->held;
}

uint64_t applier_long_run_ms(const struct applier *a)
{
    for (unsigned i = 0; i < RUNS; i++) {
        if (a->runs[i].busy && is_long_run(&a->runs[i])) {
            return (env_now_us(a->config.env) - a->runs[i].began_us) / 1000 + 1;
        }
    }
    return 0;
}

bool applier_idle(const struct applier *a)
{
    for (unsigned i = 0; i < RUNS; i++) {
        if (a->runs[i].on_thread) {
            return false;
        }
    }
    return true;
}

uint64_t applier_first_ms(const struct applier *a)
{
    return a->first_ms;
}

const struct store_position *applier_position(const struct applier *a)
{
    return &a->position;
}

bool applier_digest(const struct applier *a, uint64_t index, uint8_t ret_digest[DIGEST_BYTES])
{
    const struct own_digest *own = &a->own[index % DIGESTS];

    if (index == 0 || own->index != index) {
        return false;
    }
    memcpy(ret_digest, own->digest, DIGEST_BYTES);
    return true;
}

uint64_t applier_floor(const struct applier *a)
{
    return a->floor;
}

const char *applier_check_state(const struct applier *a)
{
    uint64_t index = a->position.index, pending = 0;

    if (a->failed) {
        return NULL;
    }
    for (const struct apply_run *run = a->runs; run < a->runs + RUNS; run++) {
        if (run->on_thread && !run->busy) {
            return "applier: a run on the thread is not used again";
        }
        if (run->busy && (run->reported >= run->count || run->store_entries[run->reported].index <= index ||
                          run->store_entries[run->count - 1].index > a->last_queued)) {
            return "applier: a busy run has entries between the position and the last handed index";
        }
        pending += run->busy ? run->count - run->reported : 0;
    }
    if (index + pending != a->last_queued) {
        return "applier: each entry that was handed over is applied, or in a run";
    }
    return a->own[index % DIGESTS].index != index ? "applier: the digest at the position is remembered"
                                                  : NULL;
}

void applier_metrics(struct applier *a, struct metrics *metrics)
{
    metrics_register(metrics, a->counters, APPLIER_COUNTERS);
}
