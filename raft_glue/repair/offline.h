/* offline: reads the meta and log of a stopped member, without changing them.
 *
 * The caller of offline_open() holds the lock of the directory. Threads: any; blocks. */
#ifndef QUORATE_RAFT_GLUE_REPAIR_OFFLINE_H
#define QUORATE_RAFT_GLUE_REPAIR_OFFLINE_H

#include "raft_glue/log/log.h"
#include "raft_glue/log/meta.h"

enum { OFFLINE_ADDRESS_MAX = 255, OFFLINE_VOTERS_MAX = META_PEERS_MAX };

struct offline_voter {
    uint64_t id;
    char address[OFFLINE_ADDRESS_MAX + 1]; /* from the configuration: its address when it became a member */
};

struct offline {
    struct meta_state meta;
    struct log *log;
    struct log_report report;
    /* The last entry that can be applied after KNOWN_INDEX, the last entry in the database. */
    uint64_t index, term;
    uint64_t time_ms; /* the leader's clock in the last batch up to INDEX; 0: there is none */
    unsigned voters;  /* of the newest configuration up to INDEX */
    struct offline_voter voter[OFFLINE_VOTERS_MAX];
};

/* KNOWN_INDEX and KNOWN_TERM are the entry that the database applied last; 0, 0: none. Errors: Q_NOT_FOUND
 * DIR is not a node's directory; Q_CORRUPT, Q_MISMATCH, Q_IO, Q_NOMEM. */
[[nodiscard]] int offline_open(struct env *env, const char *dir, uint64_t known_index, uint64_t known_term,
                               struct offline **ret_offline, struct error *e);
void offline_close(struct offline *o); /* accepts NULL */

/* Finds damage in the log, and changes nothing. Calls DAMAGE for each damaged place, then HOLE for the
 * entries that are lost. It takes the lock itself. DIR is the node's directory. Errors: as log_open(), where
 * Q_CORRUPT means damage of unknown extent; Q_NOT_FOUND the directory has no meta; Q_CONFLICT a process uses
 * the directory. */
[[nodiscard]] int log_verify(struct env *env, const char *dir,
                             void (*damage)(void *ctx, const struct error *what),
                             void (*hole)(void *ctx, const struct log_hole *hole), void *ctx,
                             struct log_report *ret_report, struct error *e);

#endif
