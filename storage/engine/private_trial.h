/* private_trial: the trial run of a long write. It runs one command within limits on a private snapshot
 * (private_vfs.h), as if it were the next entry, and rolls it back. No page reaches the database or its WAL,
 * and entries are applied meanwhile.
 *
 * Threads: any. The trial run counts as a read (reads.h). */
#ifndef QUORATE_STORAGE_ENGINE_PRIVATE_TRIAL_H
#define QUORATE_STORAGE_ENGINE_PRIVATE_TRIAL_H

#include "storage/command/store_types.h"

struct private_pool;

/* POOL is store_transactions(). Errors: Q_CORRUPT a page fails its checksum. Other failures are refusals. */
[[nodiscard]] int private_trial_run(struct private_pool *pool, const struct trial_limits *limits,
                                    const void *command, size_t n, struct trial *ret_trial, struct error *e);

#endif
