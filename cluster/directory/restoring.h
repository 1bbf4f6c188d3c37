/* restoring: the mark of a directory that a restore is at work in, or was when it was killed. No node starts
 * there: it would begin a cluster without the content.
 *
 * File DIR/restoring: empty; that it is there says all.
 *
 * Threads: any; blocks. */
#ifndef QUORATE_CLUSTER_DIRECTORY_RESTORING_H
#define QUORATE_CLUSTER_DIRECTORY_RESTORING_H

#include "base/env.h"

#define RESTORING_NAME "restoring"

/* Before anything else is made in DIR, which must exist; durable when it returns. Errors: Q_CONFLICT it is
 * marked already; Q_TOO_BIG the name is too long; Q_IO, Q_NO_SPACE, Q_NOMEM. */
int restoring_begin(struct env *env, const char *dir, struct error *e);
/* When all else is durable, or gone. Not marked is fine. Errors: as above. */
int restoring_end(struct env *env, const char *dir, struct error *e);
/* Call it before starting a node in DIR, which need not exist. Q_CONFLICT: it is marked; the text says what
 * to do. */
int restoring_check(struct env *env, const char *dir, struct error *e);

#endif
