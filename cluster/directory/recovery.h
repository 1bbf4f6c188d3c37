/* recovery: makes a new cluster of what one node has, after a majority of the members was lost for good.
 *
 * The new cluster has another id than the old one and a single member, the node, which keeps its id. Its
 * content is that of all entries in the node's log, committed or not: a member that was lost may have
 * acknowledged them. All of it is made in a directory below, and takes the place of the old state when it is
 * durable. The names in the node's directory:
 *     recovery         a new state that is being made; unfinished, whatever it looks like
 *     recovered        a new state that is complete; no node starts while `meta` is in it
 *     before-recovery  the old state, to which it has gone
 * `recovery` is renamed to `recovered`. Then all files of the old state move to `before-recovery`, `meta` as
 * the last one, and after it all files of the new state into the directory, `meta` again as the last one.
 * Each step is durable before the next, so the place of the two `meta` says how far it has come, and doing it
 * again ends well. Directories are emptied, not removed: a rename may replace an empty one.
 *
 * Threads: any; calls block. */
#ifndef QUORATE_CLUSTER_DIRECTORY_RECOVERY_H
#define QUORATE_CLUSTER_DIRECTORY_RECOVERY_H

#include "cluster/directory/cluster_info.h"
#include "cluster/transport/peers_config.h"
#include "storage/command/batch.h"

#define RECOVERY_NEW  "recovery"
#define RECOVERY_DONE "recovered"
#define RECOVERY_OLD  "before-recovery"

struct offline;

/* The directory of a node that does not run. */
struct recovery {
    struct env *env;
    const char *dir, *vfs; /* borrowed */
    struct env_file *lock; /* no node can start here */
    struct offline *log;   /* NULL if it cannot be read */
    uint64_t id, incarnation;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    struct cluster_info cluster_info; /* an empty name: the directory has none */
    uint64_t applied, applied_term;   /* the last entry that its database has */
    uint8_t digest[DIGEST_BYTES];     /* of the database; zeros: not known */
    uint64_t index, term;             /* the last entry that a recovery would have */
    uint64_t time_ms;                 /* Unix time of the last write among them; 0: none */
    uint64_t lost;                    /* damaged entries behind it */
    uint64_t bytes;                   /* of the database */
    uint64_t needed, free;            /* bytes of disk space */
    bool votes;                       /* it can take part in an election as it is */
    bool under_way;                   /* a recovery of it was interrupted; nothing else is known */
    char problem[ERROR_TEXT_MAX];     /* why it cannot be recovered; "" */
    struct peers_member self;
    struct peers_member voters[PEERS_MAX]; /* where they are known to be */
    unsigned voter_count;
};

/* Reads DIR, and changes nothing. DIR and VFS are kept. What is wrong with the data is in PROBLEM. Errors:
 * Q_NOT_FOUND DIR is no node's; Q_CONFLICT a process uses it; Q_IO, Q_NOMEM. */
int recovery_open(struct env *env, const char *dir, const char *vfs, struct recovery *ret_recovery,
                  struct error *e);
void recovery_close(struct recovery *r); /* a zeroed one is fine */

/* For a program that starts a node in DIR, which need not exist. Q_CONFLICT: a recovery was interrupted; the
 * text names the command that completes it. */
int recovery_check(struct env *env, const char *dir, struct error *e);

/* Whether the directory of node ID with this INCARNATION is another one than R has met: it was made anew
 * after a disk was lost, and lacks the data of before. */
bool recovery_is_new(const struct recovery *r, uint64_t id, uint64_t incarnation);

/* Whether A has a more recent log than B, by the rule of Raft's elections. */
bool recovery_is_ahead(const struct recovery *a, const struct recovery *b);

struct recovery_options {
    /* Of a directory without cluster info: as the nodes were started. */
    const char *cluster_name;
    bool foreign_keys;
    uint64_t instructions_max;
    uint64_t result_max;
    void (*copied)(void *ctx, uint64_t bytes, uint64_t all); /* now and then; NULL: not told */
    void *ctx;
};

/* Makes the new cluster, or completes what was interrupted. After an error the old state is as it was, unless
 * UNDER_WAY says otherwise: then it is to be called again. Errors: Q_CORRUPT the database is damaged;
 * Q_NO_SPACE; those of store_open() and store_apply(). */
int recovery_run(struct recovery *r, const struct recovery_options *options, struct error *e);

#endif
