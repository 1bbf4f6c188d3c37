/* waiting: requests that wait until a table that they read has changed. The caller repeats the read.
 *
 *     waiting_begin -> an entry changes a table -> woken(CHANGED) -> the request reads again -> waiting_begin
 *                   -> its time is over, the client has left, the node stops -> woken -> waiting_end
 *
 * Requests with the same hash make the same read. The first of them repeats it, and the others do so only if
 * its result has changed. After the repeated reads have ended, the module pauses for four times their
 * duration, which leaves most of the time to other requests. Threads: loop only. */
#ifndef QUORATE_HTTP_API_WAITING_H
#define QUORATE_HTTP_API_WAITING_H

#include "base/list.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"

enum {
    WAITING_MAX = 10000,   /* requests */
    WAITING_PAUSE_MS = 10, /* at least, between two looks */
};

enum waiting_why {
    WAITING_CHANGED,    /* an entry has changed a table: read here */
    WAITING_LEADERLESS, /* this node has no leader, or must not answer: read as the client wants it */
    WAITING_OVER,       /* UNTIL_US or DUE_US has come, or waiting_expire_now() was called */
    WAITING_CLOSED,     /* the node stops */
};

struct waiting;
struct waiting_group;

/* One request. Its owner embeds it and fills the first part. */
struct waiting_request {
    uint64_t same;     /* equal for requests that read the same */
    uint64_t index;    /* what its last answer reflects */
    uint64_t until_us; /* env_now_us() */
    uint64_t due_us;   /* it can find something then, without a change; 0: nobody knows. Of requests that read
                          the same only the first is woken then */
    unsigned wakes;    /* so many others look when it has found something, as it took that; 0: all */
    bool any_age;      /* it reads at READ_NONE: it needs no leader */
    struct touched_tables tables; /* what it reads */
    /* Never inside waiting_begin(). It waits no more: waiting_begin() or waiting_end() comes next, now or
     * later. */
    void (*woken)(struct waiting_request *, enum waiting_why why);
    /* Private; zeroed at first. */
    struct list link;
    struct waiting *all;
    struct waiting_group *group;
    struct env_timer *timer;
    uint64_t look; /* that woke it */
    bool waits;
};

/* MAX: requests that may wait; 0: WAITING_MAX. METRICS gets what it counts. NULL: out of memory. */
struct waiting *waiting_new(struct env *env, struct replica *replica, unsigned max, struct metrics *metrics);
/* Wakes all with WAITING_CHANGED, whatever has changed: their clients may have lost rights. */
void waiting_wake(struct waiting *w);
/* Wakes all with WAITING_CLOSED. None can begin any more. */
void waiting_stop(struct waiting *w);
/* After waiting_stop(). What the replica still has to call is waited for. NULL is fine. */
void waiting_free(struct waiting *w);

/* The last read of R gave what its client has already. Errors: Q_BUSY there are too many; Q_NOMEM; Q_CLOSED;
 * then R has ended. */
int waiting_begin(struct waiting *w, struct waiting_request *r, struct error *e);
/* R is answered. CHANGED: it found something else than before, so others look, too. Also if R never
 * waited. */
void waiting_end(struct waiting_request *r, bool changed);
/* R is woken soon, if it waits: its client has left. */
void waiting_expire_now(struct waiting_request *r);

#endif
