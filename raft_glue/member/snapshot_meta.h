/* snapshot_meta: the index, term and members of a snapshot, which replace the entries that a log has dropped.
 * It converts between three forms: in meta, for libraft, and in a snapshot that is sent to other nodes. It
 * writes nothing: STATE is a copy that the caller saves. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_SNAPSHOT_META_H
#define QUORATE_RAFT_GLUE_MEMBER_SNAPSHOT_META_H

#include <raft.h>

#include "base/buf.h"
#include "raft_glue/log/log.h"
#include "raft_glue/member/consensus_types.h"

/* Sets the snapshot of STATE to INDEX, with the newest configuration up to there; the log begins after it.
 * INDEX is a committed index that is not before STATE's snapshot, or the last index of the log. Errors:
 * Q_BUSY the configuration is not known; Q_TOO_BIG; those of log_get(). */
[[nodiscard]] int snapshot_meta_set(struct meta_state *state, struct log *log, uint64_t index,
                                    struct error *e);
/* Copies METADATA into STATE. Its encoded configuration must fit META_CONFIGURATION_MAX. Errors: Q_NOMEM. */
[[nodiscard]] int snapshot_meta_put(struct meta_state *state, const struct raft_snapshot_metadata *metadata,
                                    struct error *e);
/* The snapshot of STATE. Close its configuration. Errors: Q_CORRUPT. */
[[nodiscard]] int snapshot_meta_get(const struct meta_state *state,
                                    struct raft_snapshot_metadata *ret_metadata, struct error *e);

/* The snapshot of STATE for other nodes; it borrows from BYTES. TERM: the current one, in or before which the
 * snapshot's entries were committed. Errors: Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int snapshot_meta_encode(const struct meta_state *state, uint64_t term, struct buf *bytes,
                                       struct consensus_snapshot *ret_snapshot, struct error *e);
/* Reverses snapshot_meta_encode(). Close the configuration. Errors: Q_CORRUPT, Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int snapshot_meta_decode(const struct consensus_snapshot *snapshot,
                                       struct raft_snapshot_metadata *ret_metadata, uint64_t *ret_term,
                                       struct error *e);

#endif
