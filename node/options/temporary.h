/* temporary: the directory and the defaults of a node with the option temporary, or of a test cluster.
 *
 * The directory is TMPDIR/quorate-temporary-XXXXXX; TMPDIR defaults to /tmp. Its file "temporary" has the
 * line "quorate temporary INODE", with the inode of the directory: a copy of the directory is not temporary.
 * The node holds flock() on this file while it runs.
 *
 * A directory counts as left over from a dead node, and is removed, if it has such a name and line, belongs
 * to this user, and no process has locked "temporary" or "lock". Only the files that a node makes are
 * removed; with other files the directory stays. The nodes of a test cluster have the folders
 * test-node-N in it, which are removed with all that they contain.
 *
 * Threads: any; calls block. */
#ifndef QUORATE_NODE_OPTIONS_TEMPORARY_H
#define QUORATE_NODE_OPTIONS_TEMPORARY_H

#include <limits.h>

#include "node/options/options.h"

enum { TEMPORARY_NODE_DIR_MAX = PATH_MAX + 32 };

struct temporary;

/* With the option temporary, removes the temporary directories that dead nodes have left, creates a new one,
 * and sets the options O for a one-node cluster. Without it, only checks that the option dir is not a
 * temporary directory, and sets *RET_TEMPORARY to NULL. Errors: Q_INVALID if another option contradicts
 * temporary; those of the file system; Q_NOMEM. */
[[nodiscard]] int temporary_new(struct options *o, struct temporary **ret_temporary, struct error *e);
/* The same for a test cluster, whose nodes get the secret of O, and other options from the caller. The
 * directory is also removed as soon as this process dies. */
[[nodiscard]] int temporary_new_for_cluster(struct options *o, struct temporary **ret_temporary,
                                            struct error *e);
/* These name and remove the data directory of a test cluster's node. */
void temporary_node_dir(const struct temporary *t, int node, char ret_path[TEMPORARY_NODE_DIR_MAX]);
void temporary_remove_node_dir(const struct temporary *t, int node);
/* Removes the directory. Call it after the node has ended. T may be NULL. */
void temporary_free(struct temporary *t);

#endif
