/* credentials_watch: logs when the file of backup-credentials becomes invalid. The object store clients read
 * the file themselves, and keep their previous keys in that case.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_CREDENTIALS_WATCH_H
#define QUORATE_NODE_CREDENTIALS_WATCH_H

#include "node/reload.h"

/* Watches FILE, whose path is kept while RELOAD lives. Does nothing if FILE is "" or names a role
 * (role:ec2). */
void credentials_watch(struct reload *reload, const char *file);

#endif
