/* content_check: scans the whole database. If the digest does not match the rows, it finds out which of the
 * two is wrong.
 *
 *     scan -- ok --------------------------------------------- done
 *       +-- differs -- recount entry -- compare digests --+--- done, corrected
 *                                                         +--- done, fenced
 *
 * A scan shows that rows and digest differ, but not which of them is wrong. So this node continues to serve,
 * and submits a recount: a log entry at which all members compute the digests of these tables again. If no
 * majority answers, the check is repeated later.
 *
 * If the rows are right and an SQL index differs from its table, this node submits a REINDEX. That helps
 * whether only this disk has lost a write, or SQL has broken the index on all members.
 *
 * While the content is disputed (divergence.h), each member in the dispute scans its whole database in this
 * way. If its digest does not match the rows of a table, all members recount that table. A node whose scan
 * found no mismatch can then vouch for its content. If it was away at that recount, a node whose digest was
 * replaced there submits another one.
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
    REPLICA_CONTENT_RIGHT, /* if FOUND is not ok, the digest was corrected on all members */
    REPLICA_CONTENT_WRONG, /* this node is fenced, and fetches the database of another member */
    REPLICA_CONTENT_OPEN,  /* no majority has answered yet; this node serves, and retries later */
};

/* One check; see replica_check(). */
struct replica_check {
    /* Called once, never inside replica_check(). If FAILED is NULL, FOUND and VERDICT are set. */
    void (*done)(struct replica_check *, const struct error *failed);
    struct store_check found;
    enum replica_verdict verdict;
    uint64_t database_bytes;     /* when the check began */
    _Atomic uint64_t read_bytes; /* so far; it reads the rows, and then all pages */
    /* Private. */
    struct env_work work;
    struct content_check *owner;
    struct error error;
};

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct content_check {
    struct context *context;
    const char *wrong; /* set by the fence: why the content is wrong; NULL: not known to be wrong */
    void (*page_bad)(void *ctx, const struct error *why);

    /* Other modules also set this field. */
    bool wanted; /* true if this node starts a check itself as soon as a leader is known */

    bool busy; /* read-only for other modules: true while a replica_check runs */
    /* Private. */
    bool agreed;                       /* true if the last inquiry found a majority with one digest */
    struct store_recount last_recount; /* the last recount that was applied and logged */
    enum correction_step {
        CORRECTION_IDLE,
        CORRECTION_COUNTING, /* the recount entry is submitted */
        CORRECTION_COUNTED,
        CORRECTION_COMPARING,
    } step;
    struct replica_check *check; /* the check that waits for the verdict, or NULL */
    struct recount_command recount;
    char differing[STORE_CHECK_NAMES_MAX];
    bool is_submitted; /* true while REQUEST and COMMAND are in use, which may outlast their correction */
    struct replica_request request;
    struct buf command;              /* freed by the owner */
    uint64_t index;                  /* of the submitted entry */
    uint64_t retry_at_ms;            /* when to repeat an undecided check; 0: never */
    uint64_t scan_began_ms, scan_ms; /* of the last scan */
    enum replica_verdict logged;
    struct replica_check own; /* the check that WANTED starts */
    uint64_t delay_ms;        /* current delay between retries */
    /* During a dispute: the result of a full scan at index SCAN_FROM or later. */
    enum { SCAN_PENDING, SCAN_RIGHT, SCAN_WRONG } scan;
    uint64_t scan_from;
    uint64_t compare_at_ms; /* when a miscounted node may ask again */
};

/* Implements replica_check(). */
[[nodiscard]] int content_check_begin(struct content_check *c, struct replica_check *check, struct error *e);
void content_check_tick(struct content_check *c);
/* Ends a check that waits for its verdict, because the node stops. */
void content_check_abandon(struct content_check *c);
/* Call it after entries were applied: one of them may be a recount. */
void content_check_applied(struct content_check *c);

/* Call it after a snapshot was installed. Unless IS_PROVEN, it schedules a scan; the node serves meanwhile.
 */
void content_check_installed(struct content_check *c, bool is_proven);

/* Call it when a dispute begins at INDEX. It schedules a full scan, without which this node cannot vouch for
 * its content. */
void content_check_disputed(struct content_check *c, uint64_t index);
/* Call it when an inquiry ends, and this node is not the wrong one. */
void content_check_compared(struct content_check *c, const struct divergence_verdict *verdict);
/* Call it when this node's rows count as right, although a recount may have replaced their digest. */
void content_check_trust(struct content_check *c);
/* Call it when the dispute ends, or the database was replaced. */
void content_check_settled(struct content_check *c);
/* The callback counted() of struct divergence. */
enum divergence_count content_check_counted(void *ctx, uint64_t index);

#endif
