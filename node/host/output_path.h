/* output_path: decides where a command or the library may write a file for the user, such as a dump.
 *
 * After all symbolic links are followed, the file must be neither a file of a node, nor below a folder that
 * a node uses itself (backup/place/own_folders.h). Other names in a data directory are allowed: a container
 * may have no other volume.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_NODE_HOST_OUTPUT_PATH_H
#define QUORATE_NODE_HOST_OUTPUT_PATH_H

#include <limits.h>

#include "base/error.h"

struct output_path {
    char path[PATH_MAX]; /* the given path, or the file that its symbolic link points to */
    bool is_stream;      /* a pipe or a device: write into it, and do not replace it */
};

/* Checks that PATH, which need not exist, may be written. Errors: Q_INVALID the place belongs to a node, or
 * PATH is a symbolic link to a missing file; those of errno. */
[[nodiscard]] int output_path_find(const char *path, struct output_path *ret_output, struct error *e);

/* Returns Q_CONFLICT if OUTPUT has a WAL or a journal, which SQLite would apply to a new database there.
 * With TESTS_LOCKS, an empty WAL that no program uses is accepted: a read-only connection leaves one behind.
 * Pass false if this process may have the database open, because the test would release its locks. */
[[nodiscard]] int output_path_check_journals(const struct output_path *output, bool tests_locks,
                                             struct error *e);

#endif
