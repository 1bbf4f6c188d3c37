/* temporary: the directory and the defaults of a node with the option temporary.
 *
 * The directory is TMPDIR/quorate-temporary-XXXXXX, in /tmp without that variable. Its file "temporary" has
 * the line "quorate temporary INODE", with the inode of the directory: a copy of the directory is not
 * temporary. The node holds flock() on this file while it runs.
 *
 * A directory is a leftover if it has such a name and line, belongs to this user, and no process has locked
 * "temporary" or "lock". Only the files that a node makes are removed; with other files the directory stays.
 *
 * Threads: any; calls block. */
#ifndef QUORATE_NODE_OPTIONS_TEMPORARY_H
#define QUORATE_NODE_OPTIONS_TEMPORARY_H

#include "node/options/options.h"

struct temporary;

/* Without the option temporary, it only checks that the option dir names no temporary directory, and returns
 * NULL. With it, it removes leftovers, makes a directory, and sets the options of a single node in O.
 * Errors: Q_INVALID an option does not go with it; those of the file system; Q_NOMEM. */
int temporary_new(struct options *o, struct temporary **ret_temporary, struct error *e);
/* Removes the directory; its node has ended. NULL is fine. */
void temporary_free(struct temporary *t);

#endif
