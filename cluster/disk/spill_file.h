/* spill_file: a file in DIR/spool for an answer that is too large for memory. It leaves room on the disk for
 * writes. Files that a crash leaves behind are deleted at the next start.
 *
 * Threads: any thread, one at a time for each file; calls block. */
#ifndef QUORATE_CLUSTER_DISK_SPILL_FILE_H
#define QUORATE_CLUSTER_DISK_SPILL_FILE_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/env.h"
#include "base/whole_file.h"

/* The settings that the files of one owner share. Pointers are borrowed. */
struct spill_dir {
    struct env *env;
    const char *dir;           /* the node's data directory */
    const char *prefix;        /* the start of each file name */
    _Atomic uint64_t *numbers; /* the counter that numbers the files */
    uint64_t disk_needed;      /* bytes, as in the replica's status */
};

/* Starts zeroed. */
struct spill_file {
    uint64_t number;       /* 0: it has no name yet */
    struct env_file *file; /* NULL: it is not open */
    uint64_t bytes;
    uint64_t export_bytes; /* see spill_file_renews() */
};

/* Creates DIR/spool, and empties it. Errors: those of the disk. */
[[nodiscard]] int spill_dir_clear(struct env *env, const char *dir, struct error *e);
/* Creates the file PATH in spool/, and that folder too if another program has deleted it. */
[[nodiscard]] int spill_dir_create_file(struct env *env, const char *path, struct env_file **ret_file,
                                        struct error *e);

/* Gives F a name if it has none. Another module may then write the file. */
void spill_file_name(const struct spill_dir *d, struct spill_file *f, char ret_path[WHOLE_FILE_PATH_MAX]);
/* Errors: Q_NO_SPACE, also if writes need the room; Q_IO. */
[[nodiscard]] int spill_file_append(const struct spill_dir *d, struct spill_file *f, const void *p, size_t n,
                                    struct error *e);
/* Replaces the content of TO with N bytes from offset AT. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int spill_file_read(const struct spill_dir *d, struct spill_file *f, uint64_t at, size_t n,
                                  struct buf *to, struct error *e);
/* True if the time limit of the statement that fills F starts again, which it does while the rows are not
 * much larger than the database. So a whole table can be read, but an endless query is stopped. */
bool spill_file_renews(const struct spill_dir *d, struct spill_file *f);
/* F is zeroed afterwards. */
void spill_file_remove(const struct spill_dir *d, struct spill_file *f);

#endif
