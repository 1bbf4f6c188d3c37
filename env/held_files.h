/* held_files: the files that a node keeps open, and needs at their paths for its next start: the database,
 * its WAL, the log and meta. Another program may delete, move or replace such a file. The node then still
 * writes to the open file, and the path leads to old data or to none.
 *
 * Threads: any. Only held_files_find_moved() accesses the disk under the lock. */
#ifndef QUORATE_ENV_HELD_FILES_H
#define QUORATE_ENV_HELD_FILES_H

#include <pthread.h>
#include <sys/stat.h>

#include "base/list.h"

struct database_file;
struct held_file;
struct spare_file;

enum { HELD_WRITTEN = 2 }; /* the log writes to its last segment and to its mark */

struct held_files {
    pthread_mutex_t lock;
    struct list all;
    struct held_file *written[HELD_WRITTEN]; /* the latest of held_file_note_write(), or NULL */
    unsigned changes;                        /* renames and unlinks that the node has in progress */
};

void held_files_init(struct held_files *set);
/* Files that are still open leave SET, and one thread may release them later. */
void held_files_close(struct held_files *set);

/* Records the file at PATH, which the caller has just opened. Takes over DATABASE, which may be NULL. Returns
 * NULL after a failure: the file is then not checked. */
struct held_file *held_files_add(struct held_files *set, const char *path, struct database_file *database);
/* Returns the file that belongs at PATH, or NULL. */
struct held_file *held_files_find(struct held_files *set, const char *path);
/* Releases a result of held_files_add() or held_files_find(). Accepts NULL. */
void held_file_release(struct held_file *f);
/* The DATABASE of held_files_add(), borrowed from F. */
struct database_file *held_file_database(const struct held_file *f);

/* True if a file belongs at PATH, but PATH leads to another file or to none. */
bool held_files_has_moved(struct held_files *set, const char *path);
/* Returns true, and the path, if any file was not at its path when it was last checked. Each call checks a
 * few files, in turn. With ONLY_WRITTEN it checks only SQLite's files, and those that the log has written
 * last. Of several such files it names the WAL before a segment of the log, and any other before these. */
bool held_files_find_moved(struct held_files *set, bool only_written, char *ret_path, size_t size);
/* Records that the log writes to F, which may be NULL. */
void held_file_note_write(struct held_file *f);
/* Records that SQLite writes to F, which was just added. Takes over SPARE, which may be NULL. */
void held_file_note_sqlite(struct held_file *f, struct spare_file *spare);
/* That SPARE, borrowed from F. */
struct spare_file *held_file_spare(const struct held_file *f);

/* A rename or unlink by the node itself, which must not count as a moved file. */
struct held_change {
    const char *from, *to;      /* FROM is NULL if TO is unlinked */
    struct stat source, target; /* private */
};

/* Call these before and after the system call. */
void held_files_begin_change(struct held_files *set, struct held_change *change);
void held_files_end_change(struct held_files *set, const struct held_change *change, bool succeeded);

#endif
