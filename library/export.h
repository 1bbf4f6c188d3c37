/* export: the common code of dumps and on-demand backups. Each export runs on its own thread, with the stack
 * size and the signal mask of a node's thread, while the caller waits. It writes through its own env, so a
 * directory that hangs blocks neither a thread of the node nor its stop.
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_EXPORT_H
#define QUORATE_LIBRARY_EXPORT_H

#include "library/call.h"
#include "node/quorate.h"

/* In place of a time for the calls that copy a database: only a cancel ends them. */
#define EXPORT_NO_TIMEOUT UINT64_MAX

/* Runs WRITE when NODE has applied all acknowledged writes. FILES are the plain files of this machine. Its
 * thread has the cancel of OPTIONS. Errors: those of WRITE, and of a linearizable read. */
int export_run(struct quorate *node, const struct quorate_call_options *options,
               int (*write)(void *ctx, struct env *files, struct error *e), void *ctx, struct error *e);
/* For WRITE, between two pieces. Errors: Q_TIMEOUT, the call was cancelled. */
int export_check_cancel(struct error *e);

#endif
