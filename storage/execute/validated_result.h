/* validated_result: lets the COMMIT of an open transaction check the results that its client got from the
 * stores' tables. Writes to the stores do not wait for the write lock, so only the log entry can check them.
 *
 * The COMMIT contains such a read at its place among the writes. Its record (command.h) has the flag
 * RECORD_VALIDATES_RESULT, as has that of a write that uses the stores and returns rows. The hash of each
 * such result is added to the command's effect. A read has STREAM_USES_STORES only if it has succeeded.
 *
 * Only the leader compares that effect (storage/command/refusals.h), so an entry needs ABILITY_REFUSALS.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_EXECUTE_VALIDATED_RESULT_H
#define QUORATE_STORAGE_EXECUTE_VALIDATED_RESULT_H

#include "storage/command/command.h"
#include "storage/command/outcome.h"

/* A COMMIT describes no statement, so a record has no other use for this bit. */
enum { RECORD_VALIDATES_RESULT = STREAM_DESCRIBES };

/* Hashes the rows of OUTCOME, or the code of its failure. SEED is that of the transaction, and NUMBER that of
 * the statement's record. */
uint64_t validated_result_hash(const uint8_t seed[COMMAND_SEED_BYTES], uint32_t number,
                               const struct outcome *outcome);

#endif
