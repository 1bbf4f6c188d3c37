/* skip_record: an attempt has gone past a write without doing it. The record takes the key of that write, so
 * no other attempt can do it, and gives the others the outcomes of this one.
 *
 * It is the result of a command that selects it as a BLOB. That command has no COMMAND_STREAM, so no step can
 * have such a result. Only with ABILITY_KEPT_FAILURES: older nodes would take it for a write that was done.
 *
 * Format, little-endian:
 *     u32 from            the first step whose outcome it has: 0, unless the outcomes before are too long
 *     u64 ends            XXH3-64 of the enum outcome_end of the steps before FROM
 *     the stream          after its last outcome (storage/command/stream.h)
 *     the outcomes        until the end (storage/command/outcome.h) */
#ifndef QUORATE_CLUSTER_STREAMS_SKIP_RECORD_H
#define QUORATE_CLUSTER_STREAMS_SKIP_RECORD_H

#include "storage/engine/stream_run.h"

/* Makes the command, without its key, for RUN as it is now. The write lies at or behind SINCE. */
void skip_record_put(struct buf *command, const struct stream_run *run, const struct stream_run_mark *since);
/* False: RESULT is not that of such a command. RET_RECORD is borrowed from it. */
bool skip_record_find(struct cursor result, struct cursor *ret_record);
/* RUN, of these STEPS, becomes what the attempt of RECORD was. False, and RUN stays as it is: a step whose
 * outcome RECORD does not have has ended in another way, or has not run. */
bool skip_record_take(struct cursor record, struct cursor steps, struct stream_run *run);

#endif
