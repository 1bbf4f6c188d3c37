/* private_trial: tries a write beside the writer, so that entries are applied meanwhile. A second writer runs
 * it on a private snapshot (private_vfs.h). No page of that writer reaches the database or its WAL.
 *
 * Threads: any. The trial counts as a read (reads.h). */
#ifndef QUORATE_STORAGE_ENGINE_PRIVATE_TRIAL_H
#define QUORATE_STORAGE_ENGINE_PRIVATE_TRIAL_H

#include "storage/transactions/private_pool.h"

/* As store_try(). */
[[nodiscard]] int private_trial_run(struct private_pool *pool, const struct trial_limits *limits,
                                    const void *command, size_t n, struct trial *ret_trial, struct error *e);

#endif
