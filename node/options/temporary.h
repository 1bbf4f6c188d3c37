/* temporary: the directory and the defaults of a node with the option temporary.
 *
 * The directory is TMPDIR/quorate-temporary-XXXXXX; TMPDIR defaults to /tmp. Its file "temporary" has the
 * line "quorate temporary INODE", with the inode of the directory: a copy of the directory is not temporary.
 * The node holds flock() on this file while it runs.
 *
 * A directory counts as left over from a dead node, and is removed, if it has such a name and line, belongs
 * to this user, and no process has locked "temporary" or "lock". Only the files that a node makes are
 * removed; with other files the directory stays.
 *
 * Threads: any; calls block. */
#ifndef QUORATE_NODE_OPTIONS_TEMPORARY_H
#define QUORATE_NODE_OPTIONS_TEMPORARY_H

#include "node/options/options.h"

struct temporary;

/* With the option temporary, removes the temporary directories that dead nodes have left, creates a new one,
 * and sets the options O for a one-node cluster. Without it, only checks that the option dir is not a
 * temporary directory, and sets *RET_TEMPORARY to NULL. Errors: Q_INVALID if another option contradicts
 * temporary; those of the file system; Q_NOMEM. */
[[nodiscard]] int temporary_new(struct options *o, struct temporary **ret_temporary, struct error *e);
/* Removes the directory. Call it after the node has ended. T may be NULL. */
void temporary_free(struct temporary *t);

#endif
