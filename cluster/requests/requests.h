/* requests: the state machine of all requests under way on this node: which way each goes (writer, leader,
 * reader) and when it has waited long enough. route() decides, and again whenever the leader has changed.
 *
 * A write:
 *   1. If it is larger than a log entry, it goes in parts (split.h, large.h), each of which is a write.
 *   2. At the leader, trials.h takes it to the log. Another node forwards it (rpc.h, forwarded.h).
 *   3. "Not the leader" means that nothing was done: it is routed again. If the answer is lost, the
 *      outcome is unknown, and it is never sent again.
 *
 * A read:
 *   1. It gets the index that it must see: none at level none; else the leader's commit index, which for a
 *      linearizable read a majority has confirmed since the read began.
 *   2. It waits until this node has applied that index. A follower that stays behind sends it to the leader.
 *   3. A reader thread runs it. An idle node does so already during step 1, and keeps the result if that
 *      is not older than the index.
 *
 * Without a leader, a request waits for two election timeouts. */
#ifndef QUORATE_CLUSTER_REQUESTS_REQUESTS_H
#define QUORATE_CLUSTER_REQUESTS_REQUESTS_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/requests/request.h"
#include "storage/engine/store.h"

/* How long the leader has to say what became of a write that was given up. */
enum { REQUESTS_WITHDRAW_MS = 100 };
/* How long a read may take that runs before its index is known. */
enum { REQUESTS_EARLY_MS = 2 };
/* A follower that is behind for so long lets the leader answer its reads; for so long, it is not ready. */
enum { REQUESTS_BEHIND_MS = 1000, REQUESTS_FAR_BEHIND_MS = 5000 };
/* A command that is larger than this, or than an entry of the log, goes in parts. */
enum { REQUESTS_WHOLE_MAX = 8 * 1024 * 1024, REQUESTS_COUNTERS = 13 };

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct requests {
    struct context *context;
    /* Of fence.h and vacuum.h, which need this module. */
    bool (*may_answer)(void *ctx, struct error *why);
    bool (*leader_reads)(void *ctx);
    int (*vacuum)(void *ctx, struct vacuum_wait *wait, struct error *e);

    /* Private. */
    struct list under_way;   /* struct replica_request */
    struct list catching_up; /* as well, in no order of index */
    struct list seeking;     /* as well: a leader */
    struct list large;       /* of large.h: writes that go in parts */
    struct list splits;      /* of split.h: long requests that go one part after the other */
    struct request_sender sender;
    struct list answered; /* to be told from the timer, because they ended inside requests_submit() */
    struct env_timer *soon;
    bool submitting;
    uint64_t advanced_ms; /* env_wall_ms() when an entry was last applied; 0: not yet */
    uint64_t goal,
        goal_ms; /* the next commit index that this node has to apply, and since when it knows it */
    unsigned count;
    struct metric counters[REQUESTS_COUNTERS];
};

int requests_open(struct requests *rs, struct error *e); /* Q_NOMEM */
void requests_close(struct requests *rs);                /* also of those that were never opened */

/* Whether this node takes requests at all, also reads: what a removed one has is too old. Whether its content
 * may be shown is for fence_may_answer(). Errors: Q_CLOSED; Q_NO_LEADER; Q_BUSY. */
int requests_check(const struct context *c, struct error *e);
/* Whether this node would serve a read from its own database now. */
bool requests_may_read(const struct requests *rs);
/* As replica_submit() says. */
void requests_submit(struct requests *rs, struct replica_request *request);
/* Whether COMMAND, which has LEN bytes, is too large for one entry. */
bool requests_need_parts(const struct requests *rs, const struct command *command, size_t len);
/* As large_send(). */
int requests_send_in_parts(struct requests *rs, struct replica_request *whole,
                           void (*done)(struct replica_request *, const struct replica_answer *),
                           struct error *e);
/* More was applied: requests that wait for an index may go on. */
void requests_advanced(struct requests *rs);
/* Ends what is past its deadline; sends on what has waited for a leader. Call about every 50 ms. */
void requests_tick(struct requests *rs);
/* Ends whatever waits for others: it is too late to hear from them. What a reader works on ends by itself. */
void requests_give_up(struct requests *rs);
/* Tells those that have ended, instead of the timer that does so soon. Not inside another call. */
void requests_tell(struct requests *rs);
/* Why this node cannot answer reads from its own database in time, as a static text; NULL: it can. */
const char *requests_why_behind(const struct requests *rs);
/* No request is under way. */
bool requests_idle(const struct requests *rs);
/* A read of READ_NONE that did not come here. Any thread. */
void requests_count_read(struct requests *rs);
/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *requests_check_state(const struct requests *rs);

#endif
