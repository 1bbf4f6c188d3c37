/* skip_record: records that an attempt has skipped a write. The record takes the key of that write, so no
 * other attempt can do the write, and it gives the other attempts the outcomes of this one.
 *
 * The record is the result of a command that selects it as a BLOB. That command has no COMMAND_STREAM, so no
 * step can have such a result.
 *
 * Format, little-endian:
 *     u32 from            the first step with an outcome here: 0, unless the earlier outcomes are too long
 *     u64 ends            XXH3-64 of the enum outcome_end of the steps before FROM
 *     the stream          after its last outcome (storage/command/stream.h)
 *     the outcomes        until the end (storage/command/outcome.h) */
#ifndef QUORATE_CLUSTER_ATTEMPTS_SKIP_RECORD_H
#define QUORATE_CLUSTER_ATTEMPTS_SKIP_RECORD_H

#include "storage/execute/stream_run.h"

/* Encodes the command, without its key, for the current state of RUN. The write is at or after SINCE. */
void skip_record_put(struct buf *command, const struct stream_run *run, const struct stream_run_mark *since);
/* Returns false if RESULT is not that of such a command. RET_RECORD is borrowed from RESULT. */
bool skip_record_find(struct cursor result, struct cursor *ret_record);
/* Gives RUN, which runs STEPS, the state of the attempt that made RECORD. Returns false, and leaves RUN
 * unchanged, if a step whose outcome is not in RECORD has ended differently or has not run. */
bool skip_record_take(struct cursor record, struct cursor steps, struct stream_run *run);

#endif
