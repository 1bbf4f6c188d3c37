/* unsynced: records how to undo each change to files and directories that was not synced, for a simulated
 * power cut.
 *
 * Contents and size of a file are durable after a sync of that file. A creation, rename or deletion is
 * durable after a sync of its directory. A rename of a directory, or between two directories, is durable
 * after a sync of either parent, and so is each earlier change of a name, as in a journal.
 *
 * The old contents of overwritten blocks are kept in a file without a name, and a deleted file is kept open.
 * Memory is one bit for each block of a changed file, and at most UNSYNCED_MAX closed files and as many
 * names. A change that cannot be recorded, at that limit or for lack of memory, descriptors or space, makes
 * changes durable early, as the kernel's writeback may. So nothing here fails before the undo.
 *
 * Threads: one at a time, and no change may be in progress during another call. Calls block. */
#ifndef QUORATE_ENV_UNSYNCED_H
#define QUORATE_ENV_UNSYNCED_H

#include <stdint.h>
#include <sys/uio.h>

#include "base/error.h"
#include "base/list.h"

enum { UNSYNCED_MAX = 128 };

struct unsynced_file;
struct unsynced_name;

/* Memory of the caller; the fields are private. */
struct unsynced {
    const char *dir;
    struct list files, names; /* oldest first */
};

/* The old contents are kept in DIR. The string is kept. */
void unsynced_init(struct unsynced *u, const char *dir);
/* Leaves the files as they are. No file may be held. */
void unsynced_close(struct unsynced *u);

/* Opens the regular file at PATH, or returns NULL. Closing a descriptor drops the POSIX locks of the process,
 * so hold a file as long as SQLite has it open: this module then closes none of it. */
struct unsynced_file *unsynced_hold(struct unsynced *u, const char *path);
/* Accepts NULL. */
void unsynced_release(struct unsynced *u, struct unsynced_file *f);
/* Returns a descriptor for reading and writing, borrowed from F. */
int unsynced_descriptor(const struct unsynced_file *f);

/* Call these before the operation on the file FD. A truncation changes all bytes from the new size on. */
void unsynced_note_change(struct unsynced *u, int fd, uint64_t offset, uint64_t bytes);
void unsynced_note_durable_write(struct unsynced *u, int fd, uint64_t offset, const struct iovec *parts,
                                 int count);
void unsynced_note_sync(struct unsynced *u, int fd);
void unsynced_note_directory_sync(struct unsynced *u, const char *path);
/* True if the file FD has changes that were not synced. */
bool unsynced_has_changes(const struct unsynced *u, int fd);

enum unsynced_verb { UNSYNCED_CREATE, UNSYNCED_RENAME, UNSYNCED_DELETE };
/* Call these before and after PATH is created, deleted, or replaced by FROM. FROM is NULL except for a
 * rename. Pass the result on, even if it is NULL. */
struct unsynced_name *unsynced_begin_name(struct unsynced *u, enum unsynced_verb verb, const char *path,
                                          const char *from);
void unsynced_end_name(struct unsynced *u, struct unsynced_name *name, bool has_happened);

/* Undoes all changes that are not durable. A deleted file returns as a copy. Errors: the first of
 * error_errno(); the other changes are undone anyway. */
[[nodiscard]] int unsynced_undo(struct unsynced *u, struct error *e);

#endif
