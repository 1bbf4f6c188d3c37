/* restoring: marks a directory in which a restore runs, or was killed. No node starts there, because it would
 * begin a cluster without the restored content.
 *
 * The mark is the empty file DIR/restoring.
 *
 * Threads: any; blocks. */
#ifndef QUORATE_CLUSTER_DIRECTORY_RESTORING_H
#define QUORATE_CLUSTER_DIRECTORY_RESTORING_H

#include "base/env.h"

#define RESTORING_NAME "restoring"

/* Marks DIR, which must exist, durably. Call it before any other file is created there. Errors: Q_CONFLICT it
 * is marked already; Q_TOO_BIG the name is too long; Q_IO, Q_NO_SPACE, Q_NOMEM. */
[[nodiscard]] int restoring_begin(struct env *env, const char *dir, struct error *e);
/* Removes the mark, if there is one. Call it when all other files are durable or deleted. Errors: as
 * above. */
[[nodiscard]] int restoring_end(struct env *env, const char *dir, struct error *e);
/* Call it before starting a node in DIR, which need not exist. Q_CONFLICT: it is marked; the text says what
 * to do. */
[[nodiscard]] int restoring_check(struct env *env, const char *dir, struct error *e);

#endif
