/* waiting: requests that wait until a table that they read has changed. The caller repeats the read.
 *
 *     waiting_begin -> a write changes a table -> woken(CHANGED) -> the request reads again -> waiting_begin
 *                   -> its time is over, the client has left, the node stops -> woken -> waiting_end
 *
 * Requests that make the same read are grouped by a hash of that read. The first of a group repeats the read,
 * and the others do so only if its result has changed. After the repeated reads have ended, the module pauses
 * for four times their duration, which leaves most of the time to other requests. Threads: loop only. */
#ifndef QUORATE_STORES_WAITING_H
#define QUORATE_STORES_WAITING_H

#include "base/list.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"

enum {
    WAITING_MAX = 10000,   /* default limit of waiting requests */
    WAITING_PAUSE_MS = 10, /* minimum pause between two checks for changed tables */
};

enum waiting_why {
    WAITING_CHANGED, /* a write has changed a table, so the request should repeat its read locally */
    /* This node has no leader, is behind, or must not serve reads. The request should repeat its read at the
     * consistency level that its client asked for. */
    WAITING_LEADERLESS,
    WAITING_OVER,   /* the request's timer has fired, or waiting_expire_now() was called */
    WAITING_CLOSED, /* the wait ends because the node is shutting down */
};

struct waiting;
struct waiting_group;

/* A waiting request. Its owner embeds it and sets the public fields. */
struct waiting_request {
    uint64_t same;     /* a hash that is equal for requests that make the same read */
    uint64_t index;    /* log index of the request's last read */
    uint64_t until_us; /* when the request stops waiting for a change, in env_now_us() time */
    /* The time at which to repeat the read even without a write; 0 if unknown. Of several requests that make
     * the same read, only the first is woken then. */
    uint64_t due_us;
    /* How many identical requests to wake when this one finds a result; 0 wakes all. A limit suits results
     * that only one request can take, such as a queue's message. */
    unsigned wakes;
    bool any_age; /* true if the request reads at READ_NONE, and so needs no leader */
    /* True for a call of the library, and for a read that subscribers to changes share. */
    bool has_no_connection;
    struct touched_tables tables; /* the tables that the request reads */
    /* Called when the wait ends, never inside waiting_begin(). The owner must then call waiting_begin() or
     * waiting_end(), at once or later. */
    void (*woken)(struct waiting_request *, enum waiting_why why);
    /* The remaining fields are private, and must start as zeros. */
    struct list link;
    struct waiting *all;
    struct waiting_group *group;
    struct env_timer *timer;
    uint64_t look; /* sequence number of the check for changed tables that woke this request */
    bool waits;
    bool is_expiring; /* true from waiting_expire_now() until the request is woken */
};

/* At most MAX requests may wait; 0 means WAITING_MAX. Registers its metrics in METRICS. Returns NULL if
 * memory runs out. */
struct waiting *waiting_new(struct env *env, struct replica *replica, unsigned max, struct metrics *metrics);
/* Wakes all requests with WAITING_CHANGED, even without a change: their clients may have lost permissions. */
void waiting_wake(struct waiting *w);
/* Wakes all requests with WAITING_CLOSED. From then on, waiting_begin() fails. */
void waiting_stop(struct waiting *w);
/* Frees W. If W still waits for a callback from the replica, returns at once, and that callback frees W. Call
 * waiting_stop() first. W may be NULL. */
void waiting_free(struct waiting *w);

/* Checks that one more client may wait for changes or subscribe to them. The waiting requests plus the number
 * of SUBSCRIBERS must leave a quarter of CONNECTIONS_MAX free for other requests, such as the awaited write.
 * Errors: Q_BUSY. */
[[nodiscard]] int waiting_check_room(const struct waiting *w, int64_t subscribers, unsigned connections_max,
                                     struct error *e);
/* Makes R wait, after a read that found nothing new for its client. Errors: Q_BUSY if too many requests wait;
 * Q_NOMEM; Q_CLOSED. After an error, R is ended as by waiting_end(). */
[[nodiscard]] int waiting_begin(struct waiting *w, struct waiting_request *r, struct error *e);
/* Call this when the request R is answered, whether or not it has waited. CHANGED means that R's read found a
 * new result; identical requests are then woken, too. */
void waiting_end(struct waiting_request *r, bool changed);
/* Wakes R soon with WAITING_OVER, if it waits. For use when its client has left. */
void waiting_expire_now(struct waiting_request *r);

struct env *waiting_env(const struct waiting *w);
/* These remember whether the last call with HASH has found nothing (work_wait.h). HASH is not 0. W keeps
 * about a thousand idle calls, and forgets the oldest. */
void waiting_set_idle(struct waiting *w, uint64_t hash, bool is_idle);
bool waiting_is_idle(const struct waiting *w, uint64_t hash);

#endif
