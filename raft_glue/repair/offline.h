/* offline: meta and log of a member that does not run, to be read and not changed.
 *
 * The caller of offline_open() holds the lock of the directory. Threads: any; blocks. */
#ifndef QUORATE_RAFT_GLUE_REPAIR_OFFLINE_H
#define QUORATE_RAFT_GLUE_REPAIR_OFFLINE_H

#include "raft_glue/log/log.h"
#include "raft_glue/log/meta.h"

enum { OFFLINE_ADDRESS_MAX = 255, OFFLINE_VOTERS_MAX = META_PEERS_MAX };

struct offline_voter {
    uint64_t id;
    char address[OFFLINE_ADDRESS_MAX + 1]; /* in the configuration: where it was when it became a member */
};

struct offline {
    struct meta_state meta;
    struct log *log;
    struct log_report report;
    /* The last entry that can be applied behind KNOWN_INDEX, which is what the database has. */
    uint64_t index, term;
    uint64_t time_ms; /* the leader's clock at the last of them that has commands; 0: there is none */
    unsigned voters;  /* of the newest configuration up to INDEX */
    struct offline_voter voter[OFFLINE_VOTERS_MAX];
};

/* KNOWN_INDEX, KNOWN_TERM: the entry that the database applied last; 0, 0: none. Errors: Q_NOT_FOUND DIR is
 * no node's; Q_CORRUPT, Q_MISMATCH, Q_IO, Q_NOMEM. */
int offline_open(struct env *env, const char *dir, uint64_t known_index, uint64_t known_term,
                 struct offline **ret_offline, struct error *e);
void offline_close(struct offline *o); /* NULL is fine */

/* Finds damage in the log, and changes nothing: calls DAMAGE for each damaged place, then HOLE for the
 * entries that are lost. It takes the lock itself. DIR is the node's directory. Errors: as log_open(), of
 * which Q_CORRUPT is damage that nothing can be said of; Q_NOT_FOUND there is no node's metadata; Q_CONFLICT
 * a process uses the directory. */
int log_verify(struct env *env, const char *dir, void (*damage)(void *ctx, const struct error *what),
               void (*hole)(void *ctx, const struct log_hole *hole), void *ctx, struct log_report *ret_report,
               struct error *e);

#endif
