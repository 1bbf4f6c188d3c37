/* chaos_ledger: the built-in workload, which tests the cluster itself. Its clients insert numbered rows into
 * the table chaos_writes: once, with retries under an idempotency key, or in an open transaction. The ledger
 * is the list of what they were told.
 *
 * The run fails if an acknowledged row is missing, a row appears twice, a refused row is present, a read
 * misses a row that was acknowledged before it began, or the healed cluster accepts no write.
 *
 * Threads: the clients share a thread of their own. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_LEDGER_H
#define QUORATE_CLI_CHAOS_CHAOS_LEDGER_H

#include "cli/chaos/chaos_run.h"

extern const struct chaos_workload chaos_ledger;

#endif
