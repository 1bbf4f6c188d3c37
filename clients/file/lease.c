#include "clients/file/lease.h"

#include <signal.h>

#include "clients/file/process.h"

/* A connection trusts its write lease on a file for this long after the cluster has confirmed it. Another
 * writer must wait at least 3 s to take the lease over, even if clocks jump. */
enum { SURE_MS = 2000 };
enum { RENEW_MS = 2000, KEEP_MS = 50, YIELD_MS = 20, RENEW_TIMEOUT_MS = 5000, POLL_MAX_MS = 128 };

static void renew(struct calls *c, int64_t owner, int64_t tag, bool ends)
{
    /* Errors can be ignored: if the write lease is lost, the next write to the file fails. */
    struct error ignored;

    calls_add(c, "renew", "owner tag ends", (int64_t[]){owner, tag, ends});
    (void)calls_send(c, true, RENEW_TIMEOUT_MS, &ignored);
}

static void wait_until(struct lease *l, uint64_t wake_ms, uint64_t now_ms)
{
    struct timespec at;

    clock_gettime(CLOCK_MONOTONIC, &at);
    uint64_t ns = (uint64_t)at.tv_nsec + (wake_ms - now_ms) * 1000000;
    at = (struct timespec){at.tv_sec + (time_t)(ns / 1000000000), (long)(ns % 1000000000)};
    l->wake_ms = wake_ms;
    pthread_cond_clockwait(&l->changed, &l->mutex, CLOCK_MONOTONIC, &at);
}

static void *run_thread(void *arg)
{
    struct lease *l = arg;
    struct calls calls;

    calls_init(&calls, l->calls->name);
    pthread_mutex_lock(&l->mutex);
    while (!l->stops || l->is_kept) {
        uint64_t now_ms = process_now_ms();
        int64_t owner = l->owner, tag = l->tag;
        bool ends = l->is_kept;

        if (!l->stops && (owner == 0 || now_ms < l->due_ms)) {
            wait_until(l, owner == 0 ? now_ms + 3600000 : l->due_ms, now_ms);
            continue;
        }
        l->owner = ends ? 0 : owner;
        l->is_kept = false;
        l->due_ms = now_ms + RENEW_MS;
        pthread_mutex_unlock(&l->mutex);
        renew(&calls, owner, tag, ends);
        pthread_mutex_lock(&l->mutex);
    }
    l->runs = false;
    pthread_mutex_unlock(&l->mutex);
    calls_close(&calls);
    return NULL;
}

static void lock(struct lease *l)
{
    if (l->generation != process_generation()) {
        *l = (struct lease){.calls = l->calls,
                            .generation = process_generation(),
                            .mutex = PTHREAD_MUTEX_INITIALIZER,
                            .changed = PTHREAD_COND_INITIALIZER};
    }
    pthread_mutex_lock(&l->mutex);
}

/* Sets the state of the write lease. Returns its previous owner id, or 0 if there was no lease. */
static int64_t set(struct lease *l, int64_t owner, int64_t tag, bool is_kept)
{
    lock(l);
    int64_t before = l->owner;
    l->owner = owner;
    l->tag = tag;
    l->is_kept = is_kept;
    l->has_sent = false;
    l->due_ms = process_now_ms() + (is_kept ? KEEP_MS : RENEW_MS);
    if (owner != 0 && l->due_ms < l->wake_ms) {
        pthread_cond_signal(&l->changed);
    }
    pthread_mutex_unlock(&l->mutex);
    return before;
}

/* Starts the thread that renews the write lease. It blocks all signals, so that the program's own threads get
 * them. */
static int start_thread(struct lease *l)
{
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    l->stops = false;
    int rc = pthread_create(&l->thread, NULL, run_thread, l);
    l->runs = rc == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc;
}

/* Requests the write lease. If another connection's lease is idle (kept between transactions) or expired,
 * waits instead of failing. That matches plain SQLite, where a connection without an open transaction does
 * not cause SQLITE_BUSY. */
static int ask(struct lease *l, int64_t tag, struct error *e)
{
    uint64_t timeout_ms = process_settings()->timeout_ms, end_ms = process_now_ms() + timeout_ms;
    int64_t before = l->last;

    l->last = process_random();
    for (uint64_t pause_ms = 2;; pause_ms = pause_ms < POLL_MAX_MS ? 2 * pause_ms : pause_ms) {
        uint64_t sent_ms = process_now_ms();

        calls_add(l->calls, "lease", "owner tag before", (int64_t[]){l->last, tag, before});
        TRY(calls_send(l->calls, true, timeout_ms, e));
        if (calls_number(l->calls, "taken")) {
            l->sure_ms = sent_ms + SURE_MS;
            return 0;
        }
        if (!calls_number(l->calls, "newest")) {
            return error_set(e, Q_CONFLICT, "another writer has committed");
        }
        /* True if the previous writer has left uncommitted pages, which must be deleted first. */
        bool sweeps = calls_number(l->calls, "sweeps") != 0;
        if (!(sweeps || calls_number(l->calls, "soon")) || process_now_ms() >= end_ms) {
            return error_set(e, Q_BUSY, "another writer has a transaction");
        }
        if (sweeps) {
            calls_add(l->calls, "sweep", "", NULL);
        } else {
            process_pause(pause_ms);
        }
    }
}

int lease_take(struct lease *l, int64_t tag, struct error *e)
{
    lock(l);
    uint64_t now_ms = process_now_ms();
    int rc = l->runs ? 0 : start_thread(l);
    bool is_held = l->owner != 0 && !l->is_kept;
    bool has_it = l->owner != 0 && l->tag == tag && now_ms <= (is_held ? l->sure_ms : l->due_ms);
    l->is_kept = l->is_kept && !has_it;
    pthread_mutex_unlock(&l->mutex);
    if (rc != 0) {
        return error_errno(e, rc, "starting the thread that renews leases");
    }
    l->taken_ms = now_ms;
    l->advice = now_ms <= l->ended_ms + KEEP_MS ? LEASE_KEEP : LEASE_END;
    if (!has_it) {
        process_pause(l->yield_ms > now_ms ? l->yield_ms - now_ms : 0);
        int rv = ask(l, tag, e);
        /* If the failed request was to confirm a write lease that this connection already held, release the
         * lease. No later call would release it, and the background thread would go on renewing it. */
        if (rv != 0 && is_held) {
            lease_end(l);
        }
        TRY(rv);
        set(l, l->last, tag, false);
    }
    return 0;
}

int lease_use(struct lease *l, int64_t tag, struct error *e)
{
    lock(l);
    bool is_held = l->owner != 0 && !l->is_kept;
    l->has_sent = true;
    pthread_mutex_unlock(&l->mutex);
    return is_held ? 0 : lease_take(l, tag, e);
}

bool lease_is_sure(struct lease *l)
{
    lock(l);
    bool is_sure = l->is_kept || (l->owner != 0 && process_now_ms() <= l->sure_ms);
    pthread_mutex_unlock(&l->mutex);
    return is_sure;
}

/* If another writer wants the lease, delays this connection's next request for it. Other writers poll, and
 * only such pauses let them find the lease free often enough. */
void lease_committed(struct lease *l, enum lease_keep asked, int64_t tag)
{
    bool stays = calls_number(l->calls, "kept") != 0;

    l->ended_ms = process_now_ms();
    uint64_t most_ms = l->ended_ms - l->taken_ms < YIELD_MS ? l->ended_ms - l->taken_ms + 1 : YIELD_MS;
    l->yield_ms =
        calls_number(l->calls, "wanted") ? l->ended_ms + 1 + (uint64_t)process_random() % most_ms : 0;
    set(l, stays ? l->last : 0, tag, stays && asked == LEASE_KEEP);
}

void lease_end(struct lease *l)
{
    int64_t owner = set(l, 0, 0, false);

    if (owner != 0) {
        renew(l->calls, owner, 0, true);
    }
}

void lease_stop(struct lease *l)
{
    lock(l);
    bool joins = l->runs && !l->stops;
    pthread_t thread = l->thread;
    l->stops = true;
    /* Make the renewal thread release the write lease before it exits, unless the transaction has already
     * sent pages to the cluster. */
    l->is_kept = l->owner != 0 && !l->has_sent;
    pthread_cond_signal(&l->changed);
    pthread_mutex_unlock(&l->mutex);
    if (joins) {
        pthread_join(thread, NULL);
    }
}
