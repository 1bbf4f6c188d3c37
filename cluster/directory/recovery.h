/* recovery: makes a new cluster from the data of one node, after a majority of the members was lost
 * permanently.
 *
 * The new cluster has another id than the old one and a single member, the node, which keeps its id. Its
 * content is that of all entries in the node's log, committed or not: a member that was lost may have
 * acknowledged them. The new state is built in a subdirectory, and replaces the old state when it is durable.
 * The names in the node's directory:
 *     recovery         a new state that is being built; always treated as incomplete
 *     recovered        a new state that is complete; no node starts while `meta` is in it
 *     before-recovery  the old state, after it was moved away
 * `recovery` is renamed to `recovered`. Then all files of the old state move to `before-recovery`, and all
 * files of the new state move into the node's directory. Both times `meta` moves last. Each step is durable
 * before the next, so the location of the two `meta` files shows the progress, and an interrupted recovery
 * can be repeated. Directories are emptied, not removed: a rename may replace an empty one.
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
struct replay_left_out;

/* The directory of a node that does not run. */
struct recovery {
    struct env *env;
    const char *dir, *vfs; /* borrowed */
    struct env_file *lock; /* keeps a node from starting in the directory */
    struct offline *log;   /* NULL if it cannot be read */
    uint64_t id, incarnation;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    struct cluster_info cluster_info; /* an empty name: the directory has none */
    uint64_t applied, applied_term;   /* the last entry that its database has */
    uint8_t digest[DIGEST_BYTES];     /* of the database; zeros: not known */
    uint64_t index, term;             /* the last entry that a recovery would have */
    uint64_t time_ms;                 /* Unix time of the last write among them; 0: none */
    uint64_t lost;                    /* damaged entries after INDEX */
    uint64_t bytes;                   /* of the database */
    uint64_t needed, free;            /* bytes of disk space */
    bool votes;                       /* true if the node could vote in its present state */
    bool under_way; /* true if a recovery was interrupted; then the fields about the data are not set */
    char problem[ERROR_TEXT_MAX]; /* why the node cannot be recovered; "" if it can */
    struct peers_member self;
    struct peers_member voters[PEERS_MAX]; /* with their last known addresses */
    unsigned voter_count;
};

/* Reads DIR, and changes nothing. DIR and VFS are kept. PROBLEM describes any defect of the data. Errors:
 * Q_NOT_FOUND DIR is not the directory of a node; Q_CONFLICT a process uses it; Q_IO, Q_NOMEM. */
[[nodiscard]] int recovery_open(struct env *env, const char *dir, const char *vfs,
                                struct recovery *ret_recovery, struct error *e);
void recovery_close(struct recovery *r); /* R may be zeroed */

/* For a program that starts a node in DIR, which need not exist. Q_CONFLICT: a recovery was interrupted; the
 * text names the command that completes it. */
[[nodiscard]] int recovery_check(struct env *env, const char *dir, struct error *e);

/* True if R remembers another incarnation of node ID than INCARNATION. That node has lost its disk, and its
 * new directory lacks the earlier data. */
bool recovery_is_new(const struct recovery *r, uint64_t id, uint64_t incarnation);

/* True if A has a more recent log than B, by the rule of Raft's elections. */
bool recovery_is_ahead(const struct recovery *a, const struct recovery *b);

struct recovery_options {
    /* The options with which the nodes were started; used if the directory has no cluster info. */
    const char *cluster_name;
    bool foreign_keys;
    uint64_t instructions_max;
    uint64_t result_max;
    struct replay_left_out *left_out;                        /* may be NULL */
    void (*copied)(void *ctx, uint64_t bytes, uint64_t all); /* optional: reports progress */
    void *ctx;
};

/* Makes the new cluster, or completes an interrupted recovery. After an error the old state is unchanged,
 * unless UNDER_WAY is set: then the call must be repeated. Errors: Q_CORRUPT the database is damaged;
 * Q_INVALID an entry cannot be left out; Q_NO_SPACE; those of store_open() and store_apply_some(). */
[[nodiscard]] int recovery_run(struct recovery *r, const struct recovery_options *options, struct error *e);

#endif
