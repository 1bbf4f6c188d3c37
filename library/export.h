/* export: the common code of dumps and on-demand backups. Each export runs on its own thread, with the stack
 * size and the signal mask of a node's thread, while the caller waits. It writes through its own I/O
 * interface (base/env.h), so a hanging target directory blocks neither the node's threads nor its shutdown.
 *
 * Threads: any but the loop. The caller must have a reference to the node. */
#ifndef QUORATE_LIBRARY_EXPORT_H
#define QUORATE_LIBRARY_EXPORT_H

#include "library/call.h"
#include "node/quorate.h"

/* The calls that make a dump or a backup use this infinite timeout; only a cancellation ends their wait. */
constexpr uint64_t EXPORT_NO_TIMEOUT = UINT64_MAX;

/* Waits until NODE has applied all acknowledged writes, then runs the callback WRITE on a new thread. The
 * cancel flag in OPTIONS also applies to that thread. The callback gets FILES, the I/O interface for
 * unencrypted local files. Errors: those of the callback, and of a linearizable read. */
[[nodiscard]] int export_run(struct quorate *node, const struct quorate_call_options *options,
                             int (*write)(void *ctx, struct env *files, struct error *e), void *ctx,
                             struct error *e);
/* Returns Q_TIMEOUT if the export was cancelled. The callback of export_run() calls this between the pieces
 * that it copies. */
[[nodiscard]] int export_check_cancel(struct error *e);

#endif
