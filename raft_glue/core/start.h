/* start: the RAFT_START event of libraft, made from what is durable. Of the entries libraft gets term and
 * type, and the payload only of configurations: so a start reads little of a long log. */
#ifndef QUORATE_RAFT_GLUE_CORE_START_H
#define QUORATE_RAFT_GLUE_CORE_START_H

#include <raft.h>

#include "base/buf.h"
#include "raft_glue/log/log.h"

/* The durable state of a server. */
struct start_state {
    struct log *log;
    uint64_t term, vote;
    const struct raft_snapshot_metadata *snapshot; /* NULL before the first compaction; borrowed */
    uint64_t applied;                              /* index of the database */
};

struct start {
    struct raft_event event; /* the caller may change term and vote; borrows from what follows */
    struct raft_snapshot_metadata snapshot;  /* a copy for libraft, which keeps its configuration */
    struct buf payloads;                     /* of the configuration entries; the others have none */
    struct raft_configuration configuration; /* the newest, of log or snapshot; empty for a blank node */
};

/* Checks that log, snapshot and database fit together, and reads the configurations in the log. Errors: as
 * driver_new(). */
int start_load(struct start *s, const struct start_state *state, struct error *e);
/* ENTRIES_FREED: libraft has failed on the event, and frees its entries then. */
void start_close(struct start *s, bool entries_freed);

#endif
