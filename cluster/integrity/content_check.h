/* content_check: reads the whole database, and finds out which side is wrong if its digest names other rows.
 *
 *     scan -- ok ------------------------------------------------------------------- done
 *       +-- differs -- rules in force? -- count anew (an entry) -- compare digests --+-- done, corrected
 *                            +-- an empty entry first                                +-- done, fenced
 *
 * A scan shows that rows and digest differ, not which of them is wrong. So this node goes on serving, and
 * lets all members count the tables in question anew at one entry. If that cannot be decided now, since no
 * majority is reached or a member is of an older release, it is tried again later.
 *
 * While members have different content and none of them is a majority (divergence.h), each of them reads its
 * whole database in this way. If its digest does not name a table's rows, all members count it anew; a node
 * that has found nothing of the kind can vouch for its content then.
 *
 * Threads: loop only; it scans on ENV_SCAN. */
#ifndef QUORATE_CLUSTER_INTEGRITY_CONTENT_CHECK_H
#define QUORATE_CLUSTER_INTEGRITY_CONTENT_CHECK_H

#include "cluster/context/context.h"
#include "cluster/integrity/divergence.h"
#include "cluster/requests/request.h"
#include "raft_glue/applier.h"
#include "storage/engine/store.h"

struct content_check;

enum replica_verdict {
    REPLICA_CONTENT_RIGHT, /* and so is the digest now; if FOUND is not ok, it has been corrected on all
                              members */
    REPLICA_CONTENT_WRONG, /* the others have shown it: this node is fenced, and gets theirs */
    REPLICA_CONTENT_OPEN,  /* no majority has answered yet: this node goes on, and asks again */
};

/* One check; see replica_check(). */
struct replica_check {
    /* FAILED NULL: FOUND and VERDICT are there. Comes once, not inside replica_check(). */
    void (*done)(struct replica_check *, const struct error *failed);
    struct store_check found;
    enum replica_verdict verdict;
    /* Private. */
    struct env_work work;
    struct content_check *owner;
    struct error error;
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct content_check {
    struct context *context;
    const char *wrong; /* as the fence knows: why this node's content is wrong; NULL: it is not known to be */
    void (*page_bad)(void *ctx, const struct error *why);

    /* Set by others, too. */
    bool wanted; /* a check of this node's own accord, once there is a leader */
    bool agreed; /* a majority has one digest, as the last inquiry found */

    bool busy; /* to be read: a replica_check is under way */
    /* Private. */
    struct store_recount noted; /* the last recount of an entry that was logged */
    enum correction_step {
        CORRECTION_NOT,
        CORRECTION_RAISING, /* an empty entry, so that newer rules are in force */
        CORRECTION_RAISED,
        CORRECTION_COUNTING, /* the entry that counts anew */
        CORRECTION_COUNTED,
        CORRECTION_COMPARING,
    } step;
    struct replica_check *check; /* that waits for the verdict; NULL: none */
    struct recount_command recount;
    char differing[STORE_CHECK_NAMES_MAX];
    struct replica_request request;
    struct buf command;              /* freed by the owner */
    uint64_t index;                  /* of the entry */
    uint64_t again_ms;               /* it was not decided: try again then; 0: not */
    uint64_t scan_began_ms, scan_ms; /* of the last scan */
    enum replica_verdict logged;
    struct replica_check own; /* that is WANTED */
    uint64_t delay_ms;        /* before it is tried again */
    /* While the content is disputed: what a scan of all of it has shown, as of SCAN_FROM or later; and
     * whether this node's digest did not name its rows before it was corrected. */
    enum { SCAN_NOT, SCAN_RIGHT, SCAN_WRONG } scan;
    uint64_t scan_from;
    bool miscounted;
};

/* As replica_check(). */
int content_check_begin(struct content_check *c, struct replica_check *check, struct error *e);
void content_check_tick(struct content_check *c);
/* Ends a check whose verdict will not come. */
void content_check_abandon(struct content_check *c);
/* Entries were applied: one of them may have counted anew. */
void content_check_applied(struct content_check *c);

/* The content is disputed since INDEX: whether this node can vouch for its own, only a scan of all of it
 * tells. */
void content_check_disputed(struct content_check *c, uint64_t index);
/* It is disputed no more, or this node has another database. */
void content_check_settled(struct content_check *c);
/* As struct divergence's counted(). */
enum divergence_count content_check_counted(void *ctx, uint64_t index);

#endif
