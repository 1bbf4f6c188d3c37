#include "storage/execute/reads.h"

#include <assert.h>
#include <sched.h>

#include "base/object.h"

enum {
    NS_PER_MS = 1000000,
    YIELD_AFTER_NS = NS_PER_MS, /* a shorter read never gives up its processor */
    SLICE_MIN_NS = 25000,       /* between two yields: less than it takes to wake an idle processor */
    SLICE_MAX_NS = 2 * NS_PER_MS,
    SLICE_SHARE = 8, /* on a busy machine a read runs for an eighth of the time that others took from it */
    SCAN_WAIT_MS = 500,
    DRAIN_MS = 2000, /* a pause without a time limit waits this long for open queries */
    RETRY_MS = 5000, /* the next attempt at a blocked checkpoint or swap is expected within this time */
};

void reads_init(struct reads *rs, const struct store_config *config, const struct store_shared *shared)
{
    *rs = (struct reads){.config = config, .shared = shared};
    pthread_mutex_init(&rs->lock, NULL);
    timed_wait_cond_init(&rs->left);
    timed_wait_cond_init(&rs->resumed);
    list_init(&rs->running);
}

void reads_close(struct reads *rs)
{
    pthread_cond_destroy(&rs->resumed);
    pthread_cond_destroy(&rs->left);
    pthread_mutex_destroy(&rs->lock);
}

/* ---- one read ---- */

void reading_init(struct reading *r, struct reads *rs, enum reading_kind kind)
{
    uint64_t now_ns = store_now_ns(rs->config);

    *r = (struct reading){.began_ns = now_ns,
                          .owner = rs,
                          .kind = kind,
                          .changes = atomic_load(&rs->shared->changes),
                          .yield_ns = now_ns + YIELD_AFTER_NS};
    list_init(&r->link);
}

bool reading_is_long(const struct reading *r, uint64_t now_ns)
{
    return r->kind == READING_SCAN ||
           (r->kind != READING_LOOKUP && now_ns >= r->began_ns + (uint64_t)READS_LONG_MS * NS_PER_MS);
}

static bool may_run(const struct reading *r)
{
    if (r->kind == READING_OPEN) {
        return r->owner->state == READS_OPEN && r->began_ns >= r->owner->opens_from_ns;
    }
    if (r->stopped) {
        return r->owner->state < READS_CLEARING;
    }
    return r->owner->state < (r->kind == READING_LOOKUP ? READS_CLOSED : READS_PAUSED);
}

/* Delays a scan until the next reads_resume(), if a scan has blocked the last checkpoint. Otherwise
 * back-to-back scans would keep the WAL from ever being emptied. The caller holds the lock. */
static void delay_scan(struct reads *rs)
{
    const struct timed_wait until = timed_wait_begin(SCAN_WAIT_MS);

    while (rs->was_blocked_by_scan && timed_wait_on(&until, &rs->resumed, &rs->lock)) {
    }
    rs->was_blocked_by_scan = false;
}

/* The caller holds the lock. */
static void add_running(struct reading *r)
{
    assert(list_empty(&r->link));
    r->stopped = false;
    atomic_store_explicit(&r->must_stop, false, memory_order_relaxed);
    list_push(&r->owner->running, &r->link);
}

void reading_enter(struct reading *r)
{
    struct reads *rs = r->owner;

    pthread_mutex_lock(&rs->lock);
    if (r->kind == READING_SCAN) {
        delay_scan(rs);
    }
    while (!may_run(r)) {
        pthread_cond_wait(&rs->resumed, &rs->lock);
    }
    add_running(r);
    pthread_mutex_unlock(&rs->lock);
}

bool reading_try_enter(struct reading *r)
{
    pthread_mutex_lock(&r->owner->lock);
    bool enters = may_run(r);
    if (enters) {
        add_running(r);
    }
    pthread_mutex_unlock(&r->owner->lock);
    return enters;
}

void reading_continue(struct reading *r)
{
    assert(r->kind == READING_OPEN);
    r->yield_ns = store_now_ns(r->owner->config) + YIELD_AFTER_NS;
}

void reading_leave(struct reading *r)
{
    struct reads *rs = r->owner;

    pthread_mutex_lock(&rs->lock);
    assert(!list_empty(&r->link));
    list_remove(&r->link);
    if (rs->state != READS_OPEN) {
        pthread_cond_signal(&rs->left);
    }
    pthread_mutex_unlock(&rs->lock);
}

/* Without the yield, a thread that a write wakes would wait milliseconds for the end of this thread's time
 * slice. */
static void yield_if_due(struct reading *r)
{
    uint64_t before_ns = store_now_ns(r->owner->config);

    if (before_ns >= r->yield_ns) {
        sched_yield();
        uint64_t after_ns = store_now_ns(r->owner->config), slice_ns = (after_ns - before_ns) / SLICE_SHARE;
        slice_ns = slice_ns < SLICE_MIN_NS ? SLICE_MIN_NS : slice_ns;
        r->yield_ns = after_ns + (slice_ns > SLICE_MAX_NS ? SLICE_MAX_NS : slice_ns);
    }
}

bool reading_must_stop(struct reading *r)
{
    r->stopped = r->stopped || atomic_load(&r->must_stop) ||
                 (r->caller.has_left != NULL && r->caller.has_left(r->caller.ctx));
    if (!r->stopped && atomic_load(&r->owner->shared->changes) != r->changes) {
        yield_if_due(r);
    }
    return r->stopped;
}

/* ---- all reads; the static functions need the lock ---- */

static struct reading *reading_of(struct list *link)
{
    return CONTAINER_OF(link, struct reading, link);
}

static bool is_blocking(const struct reading *r)
{
    return r->owner->state == READS_CLEARING ? atomic_load(&r->must_stop) || atomic_load(&r->must_drain)
                                             : r->owner->state == READS_CLOSED || r->kind != READING_LOOKUP;
}

static bool is_any_blocking(struct reads *rs)
{
    LIST_EACH (&rs->running, link) {
        if (is_blocking(reading_of(link))) {
            return true;
        }
    }
    return false;
}

static bool wait_until_clear(struct reads *rs, unsigned timeout_ms)
{
    const struct timed_wait until = timed_wait_begin(timeout_ms);

    while (is_any_blocking(rs) && timed_wait_on(&until, &rs->left, &rs->lock)) {
    }
    return !is_any_blocking(rs);
}

static void drain_open_queries(struct reads *rs)
{
    LIST_EACH (&rs->running, link) {
        struct reading *r = reading_of(link);

        if (r->kind == READING_OPEN) {
            rs->opens_from_ns = store_now_ns(rs->config) + (uint64_t)RETRY_MS * NS_PER_MS;
            atomic_store(&r->must_drain, true);
            r->caller.wants_drain(r->caller.ctx);
        }
    }
}

bool reads_any_long(struct reads *rs)
{
    uint64_t now_ns = store_now_ns(rs->config);
    bool found = false;

    pthread_mutex_lock(&rs->lock);
    LIST_EACH (&rs->running, link) {
        found = found || reading_is_long(reading_of(link), now_ns);
    }
    if (found) {
        drain_open_queries(rs);
    }
    pthread_mutex_unlock(&rs->lock);
    return found;
}

bool reads_stop_long(struct reads *rs, unsigned timeout_ms)
{
    uint64_t now_ns = store_now_ns(rs->config);
    bool scans = false;

    pthread_mutex_lock(&rs->lock);
    rs->state = READS_CLEARING;
    LIST_EACH (&rs->running, link) {
        scans = scans || reading_of(link)->kind == READING_SCAN;
    }
    rs->was_blocked_by_scan = scans;
    /* While a scan runs, or a query that has ignored the last call, stopping the other queries is useless. */
    bool is_useful = !scans && !is_any_blocking(rs);
    drain_open_queries(rs);
    LIST_EACH (&rs->running, link) {
        if (is_useful && reading_of(link)->kind == READING_QUERY &&
            reading_is_long(reading_of(link), now_ns)) {
            atomic_store(&reading_of(link)->must_stop, true);
        }
    }
    bool clear = is_useful && wait_until_clear(rs, timeout_ms);
    pthread_mutex_unlock(&rs->lock);
    return clear;
}

static void set_must_stop(struct reads *rs, enum reading_kind kind, bool must_stop)
{
    LIST_EACH (&rs->running, link) {
        if (reading_of(link)->kind == kind) {
            atomic_store(&reading_of(link)->must_stop, must_stop);
        }
    }
}

bool reads_pause(struct reads *rs, enum reads_state state, unsigned timeout_ms)
{
    assert(state == READS_PAUSED || state == READS_CLOSED);
    pthread_mutex_lock(&rs->lock);
    rs->state = state;
    drain_open_queries(rs);
    set_must_stop(rs, READING_QUERY, true);
    if (timeout_ms == TIMED_WAIT_NO_LIMIT) {
        set_must_stop(rs, READING_SCAN, true);
        wait_until_clear(rs, DRAIN_MS);
        set_must_stop(rs, READING_OPEN, true);
    }
    bool clear = wait_until_clear(rs, timeout_ms);
    set_must_stop(rs, READING_QUERY, false); /* a query that has not noticed yet may continue */
    rs->opens_from_ns = clear ? 0 : rs->opens_from_ns;
    pthread_mutex_unlock(&rs->lock);
    return clear;
}

void reads_resume(struct reads *rs)
{
    pthread_mutex_lock(&rs->lock);
    rs->state = READS_OPEN;
    pthread_cond_broadcast(&rs->resumed);
    pthread_mutex_unlock(&rs->lock);
}
