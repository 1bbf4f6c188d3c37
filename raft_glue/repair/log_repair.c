#include "raft_glue/repair/log_repair.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/object.h"
#include "raft_glue/repair/log_swap.h"

enum { REPAIR_MAGIC = 0x51c0de20, WINDOW_BYTES = 1024 * 1024, WINDOW_ENTRIES = 4096, IDLE_US = 5000 };

struct log_repair {
    OBJECT_MAGIC;
    struct env *env;
    struct log *old, *new_log;
    uint64_t end; /* the last index that the new log must reach */
    struct log_want want;
    bool wants, detached, done, failed;
    uint64_t step; /* number of entries by which the wanted range grows downwards next */
    uint64_t added;
    struct env_timer *timer;
    void (*changed)(void *ctx);
    void (*failed_call)(void *ctx, const struct error *why);
    void *ctx;
};

static void log_repair_fail(struct log_repair *m, const struct error *why)
{
    if (!m->failed) {
        m->failed = true;
        m->failed_call(m->ctx, why);
    }
}

static void step_soon(struct log_repair *m, uint64_t in_us)
{
    env_timer_start(m->env, m->timer, env_now_us(m->env) + in_us);
}

static void on_durable(void *ctx, uint64_t index)
{
    (void)index;
    step_soon(CAST(struct log_repair, ctx, REPAIR_MAGIC), 0);
}

static void on_failed(void *ctx, const struct error *why)
{
    log_repair_fail(CAST(struct log_repair, ctx, REPAIR_MAGIC), why);
}

static bool is_window_full(const struct log_repair *m)
{
    uint64_t durable = log_durable(m->new_log);
    return log_last(m->new_log) - durable >= WINDOW_ENTRIES ||
           log_bytes_from(m->new_log, durable + 1) >= WINDOW_BYTES;
}

static void want_next(struct log_repair *m)
{
    struct log_hole hole = {0};
    if (!m->wants && log_hole(m->old, log_last(m->new_log) + 1, &hole)) {
        m->want = (struct log_want){.from = hole.first, .to = hole.last, .term = hole.term};
        if (hole.term == 0 && hole.last < m->end) {
            /* The entry after the hole has a known term, and proves the match just as well. */
            m->want.to = hole.last + 1;
            m->want.term = log_term(m->old, hole.last + 1);
        }
        m->detached = hole.detached;
        m->wants = true;
        m->step = 1;
    }
}

/* Copies entries up to the next hole or the end of the window. */
static int log_repair_copy(struct log_repair *m, struct error *e)
{
    assert(!m->done);
    while (log_last(m->new_log) < m->end && !m->wants && !is_window_full(m)) {
        uint64_t index = log_last(m->new_log) + 1;
        struct log_entry entry;
        int rv = log_get(m->old, index, &entry, e);
        if (rv == Q_CORRUPT) {
            if (log_type(m->old, index) != LOG_LOST) {
                log_lose(m->old, index); /* it was damaged after the log was opened */
            }
            want_next(m);
            continue;
        }
        TRY(rv);
        TRY(log_append(m->new_log, entry.term, entry.type, entry.data, entry.len, e));
    }
    log_flush(m->new_log);
    return 0;
}

static void step(void *owner)
{
    struct log_repair *m = CAST(struct log_repair, owner, REPAIR_MAGIC);
    struct error e;
    if (m->failed || m->done) {
        return;
    }
    int rv = log_repair_copy(m, &e);
    if (rv == 0 && log_last(m->new_log) >= m->end) {
        if (!log_idle(m->new_log)) {
            step_soon(m, IDLE_US);
            return;
        }
        rv = log_seal(m->new_log, &e);
        if (rv == 0) {
            m->done = true;
            log_close(m->new_log);
            m->new_log = NULL;
        }
    }
    if (rv != 0) {
        log_repair_fail(m, &e);
    } else if (m->done || m->wants) {
        m->changed(m->ctx);
    }
}

/* Opens the new log, and creates the timer. CONFIG is that of the damaged log. */
static int open_new_log(struct log_repair *m, struct log_config config, struct error *e)
{
    struct log_report report;
    config.name = LOG_SWAP_NEW;
    config.durable = on_durable;
    config.failed = on_failed;
    config.ctx = m;
    TRY(log_swap_prepare(m->env, config.dir, e));
    TRY(log_open(&config, &m->new_log, &report, e));
    m->timer = env_timer_new(m->env, step, m);
    if (m->timer == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a timer");
    }
    return 0;
}

int log_repair_new(const struct log_config *config, struct log *old, void (*changed)(void *ctx),
                   struct log_repair **ret_repair, struct error *e)
{
    struct log_repair *m = calloc(1, sizeof *m);
    if (m == NULL) {
        return error_set(e, Q_NOMEM, "out of memory to repair the log");
    }
    *m = (struct log_repair){
        .magic = REPAIR_MAGIC,
        .env = config->env,
        .old = old,
        .end = log_last(old),
        .changed = changed,
        .failed_call = config->failed,
        .ctx = config->ctx,
    };
    int rv = open_new_log(m, *config, e);
    if (rv != 0) {
        log_repair_free(m);
        return rv;
    }
    step_soon(m, 0);
    *ret_repair = m;
    return 0;
}

int log_repair_restart(struct log_repair *m, struct error *e)
{
    uint64_t first = log_first(m->old);
    int rv = m->new_log != NULL ? log_reset(m->new_log, first, log_term(m->old, first - 1), e) : 0;
    m->wants = false;
    m->detached = false;
    m->end = log_last(m->old);
    step_soon(m, 0);
    return rv;
}

void log_repair_free(struct log_repair *m)
{
    if (m != NULL) {
        env_timer_free(m->env, m->timer);
        log_close(m->new_log);
        m->magic = 0;
        free(m);
    }
}

const struct log_want *log_repair_want(const struct log_repair *m)
{
    return m->wants && !is_window_full(m) ? &m->want : NULL;
}

/* Extends the wanted range downwards. The entry before it differs from the source's, so a lost group may have
 * replaced it. */
static int log_repair_grow(struct log_repair *m, struct error *e)
{
    uint64_t room = m->want.from - log_first(m->new_log);
    uint64_t by = m->step < room ? m->step : room;
    assert(m->wants);
    if (by == 0) {
        return error_set(e, Q_CORRUPT,
                         "the entry before the log's first, %" PRIu64 ", is said to be another one",
                         m->want.from);
    }
    m->step *= 2;
    m->want.from -= by;
    m->detached = true;
    log_truncate(m->new_log, m->want.from);
    return 0;
}

static int log_repair_check(const struct log_repair *m, enum log_proof proof, uint64_t before_term,
                            const struct log_entry *entries, uint32_t n, struct error *e)
{
    uint64_t term = before_term;
    for (uint32_t i = 0; i < n; i++) {
        const struct log_entry *entry = &entries[i];
        if (entry->index != m->want.from + i || entry->index > m->want.to || entry->term < term ||
            entry->type < LOG_COMMANDS || entry->type > LOG_CONFIGURATION) {
            return error_set(e, Q_CORRUPT, "entry %" PRIu64 " (term %" PRIu64 ") is not what was asked for",
                             entry->index, entry->term);
        }
        if (proof == LOG_PROOF_MATCH &&
            (entry->term > m->want.term || (entry->index == m->want.to && entry->term != m->want.term))) {
            return error_set(e, Q_CORRUPT,
                             "entry %" PRIu64 " is of term %" PRIu64
                             ", but what was lost ended with term %" PRIu64,
                             entry->index, entry->term, m->want.term);
        }
        term = entry->term;
    }
    return 0;
}

int log_repair_add(struct log_repair *m, enum log_proof proof, uint64_t before_term,
                   const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e)
{
    assert(m->wants);
    *ret_taken = 0;
    if (before_term != log_term(m->new_log, m->want.from - 1) && (before_term != 0 || m->detached)) {
        if (proof == LOG_PROOF_MATCH && !m->detached) {
            return error_set(e, Q_CORRUPT, "the entry before %" PRIu64 " is said to be of term %" PRIu64,
                             m->want.from, before_term);
        }
        return log_repair_grow(m, e);
    }
    TRY(log_repair_check(m, proof, before_term, entries, n, e));
    for (uint32_t i = 0; i < n; i++) {
        TRY(log_append(m->new_log, entries[i].term, entries[i].type, entries[i].data, entries[i].len, e));
    }
    m->added += n;
    m->want.from += n;
    m->detached = m->detached && n == 0;
    if (m->want.from > m->want.to) {
        m->wants = false;
        if (log_term(m->new_log, m->want.to) != m->want.term) {
            /* The committed entry differs: the lost entry, and those after it, were never committed. */
            m->end = m->want.to;
        }
    }
    log_flush(m->new_log);
    step_soon(m, 0);
    *ret_taken = n;
    return 0;
}

bool log_repair_done(const struct log_repair *m)
{
    return m->done;
}

bool log_repair_lacks_room(const struct log_repair *m)
{
    return m->new_log != NULL && log_lacks_room(m->new_log);
}

void log_repair_retry(struct log_repair *m)
{
    if (m->new_log != NULL) {
        log_retry(m->new_log);
    }
}

uint64_t log_repair_added(const struct log_repair *m)
{
    return m->added;
}
