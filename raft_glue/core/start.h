/* start: builds libraft's RAFT_START event from the durable state. libraft gets the term and type of each
 * entry, and the payload only of configurations, so a start reads little of a long log. */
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
    struct raft_event event; /* the caller may change term and vote; borrows from the fields below */
    struct raft_snapshot_metadata snapshot;  /* a copy for libraft, which keeps its configuration */
    struct buf payloads;                     /* of the configuration entries; the others have none */
    struct raft_configuration configuration; /* the newest, of log or snapshot; empty for a blank node */
};

/* Checks that log, snapshot and database are consistent, and reads the configurations in the log. Errors: as
 * driver_new(). */
[[nodiscard]] int start_load(struct start *s, const struct start_state *state, struct error *e);
/* ENTRIES_FREED is true if libraft has failed on the event: it frees the entries in that case. */
void start_close(struct start *s, bool entries_freed);

#endif
