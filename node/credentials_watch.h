/* credentials_watch: tells the operator when the file of backup-credentials has become invalid. The clients
 * of an object store read it themselves, and keep their earlier keys then.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_CREDENTIALS_WATCH_H
#define QUORATE_NODE_CREDENTIALS_WATCH_H

#include "node/reload.h"

/* FILE is kept as the paths of a reload_set are; "": there is none. */
void credentials_watch(struct reload *reload, const char *file);

#endif
