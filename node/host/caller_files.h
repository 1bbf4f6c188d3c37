/* caller_files: gives threads of the host program access to the node's files: large results and dumps in
 * DIR/spool. The program may keep a file's handle after the node has ended. The node removes
 * all such files when it ends, and any later use fails with Q_CLOSED.
 *
 * Threads: any, unless a function says otherwise; calls block. */
#ifndef QUORATE_NODE_HOST_CALLER_FILES_H
#define QUORATE_NODE_HOST_CALLER_FILES_H

#include <sys/types.h>

#include "base/list.h"
#include "base/whole_file.h"
#include "cluster/disk/spill_file.h"
#include "cluster/replica/replica.h"
#include "storage/execute/gate.h"

/* The set of temporary files that a node shares with threads of the host program. All fields are private. */
struct caller_files {
    pid_t process;
    /* File operations hold this lock shared, and caller_files_end() holds it exclusively. */
    struct gate gate;
    /* The directory of the temporary files, DIR/spool; dir.env is NULL while the node does not run. */
    struct spill_dir dir;
    _Atomic uint64_t numbers;
    pthread_mutex_t lock; /* This lock guards the list of files. */
    struct list files;
};

/* Initializes an empty set of spool files. Returns false if out of memory. */
bool caller_files_init(struct caller_files *all);
void caller_files_close(struct caller_files *all);
/* Clears DIR/spool, and allows new files there. Call it on the loop, while the node starts. ENV and DIR must
 * stay valid until caller_files_end(). */
void caller_files_begin(struct caller_files *all, struct env *env, const char *dir);
/* Waits for running file operations, and removes the temporary files in ALL from DIR/spool. Loop only. */
void caller_files_end(struct caller_files *all);

#define CALLER_FILE_FAILED "the rows are too large for memory, and this node cannot keep them in spool/"

/* One file in DIR/spool, made by its first write. It is written by one thread, and then only read. */
struct caller_file;

/* Creates the handle of a new spool file. DISK_NEEDED is replica_disk_needed(). Returns NULL on error
 * (Q_NOMEM, Q_CLOSED). E may be NULL. Loop only, or in a read that the loop waits for before
 * caller_files_end(). */
struct caller_file *caller_file_new(struct caller_files *all, uint64_t disk_needed, struct error *e);
struct caller_file *caller_file_hold(struct caller_file *f);
/* Drops a reference; the last release removes the file. Call it before caller_files_close(). F may be
 * NULL. */
void caller_file_release(struct caller_file *f);
/* Like caller_file_release(), but for the loop: another thread removes the file. */
void caller_file_release_later(struct caller_file *f);

/* Returns the path of F, so that another module can write the file. Loop only. */
void caller_file_name(struct caller_file *f, char ret_path[WHOLE_FILE_PATH_MAX]);
/* Appends N bytes to the temporary file F, which buffers the rows of a query. Sets *RET_RENEWS to true if the
 * query's timeout should restart because of this progress (spill_file_renews()). Errors: those of
 * spill_file_append(); Q_CLOSED. */
[[nodiscard]] int caller_file_append(struct caller_file *f, const void *p, size_t n, uint64_t *ret_at,
                                     bool *ret_renews, struct error *e);
/* Reads N bytes at offset AT of the temporary file F. Errors: those of spill_file_read(); Q_CLOSED. */
[[nodiscard]] int caller_file_read(struct caller_file *f, uint64_t at, size_t n, struct buf *to,
                                   struct error *e);

#endif
