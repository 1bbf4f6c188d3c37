/* archive_writer: appends to the archive of a directory of backups: finds where it ends, refuses the
 * directory of a node or of another history, and keeps out the entries up to the oldest backup.
 *
 * A purge may remove old backups at any moment, and the writer has no lock. So each archive_writer_put()
 * lists the backups first, and also cuts the object before it, which may have arrived just after the purge.
 *
 * Threads: any thread, one at a time per writer; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_WRITER_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_WRITER_H

#include "backup/format/archive.h"

struct archive_writer {
    /* The caller's. */
    struct env *env;
    const char *dir; /* kept */
    uint64_t node;
    struct history_mark owner; /* the position of the node */
    /* After each call: indexes of backups; 0: there is none. */
    uint64_t oldest_backup, newest_backup;
    /* After archive_writer_begin(). */
    bool other_sqlite;          /* the newest backup is of another SQLite than that of this process */
    struct archive_range range; /* the last one, up to damage at its end; zeros: there is none */
    struct archive_mark {
        uint64_t index, term; /* index 0: there is none */
        uint32_t sum;
    } last_entry; /* the log of the same cluster has the same entry */
    /* Private. */
    struct archive_name last_object;
};

struct archive_mark archive_mark_of(const struct archive_entry *entry);

/* Makes DIR and DIR/log if need be, and finds out what they hold. Errors: Q_MISMATCH backups or entries of
 * another history or of a newer release; Q_CONFLICT it is the directory of a node; Q_NOT_FOUND, Q_NO_SPACE,
 * Q_IO, Q_NOMEM. */
int archive_writer_begin(struct archive_writer *w, struct error *e);
/* O has the id of its history. Drops the entries up to the oldest backup from it, and writes the others, if
 * there are any. *RET_BYTES: the size of the file, or 0. Call it once more after the last object, with an
 * empty one. Errors: as archive_write(); then begin again. */
int archive_writer_put(struct archive_writer *w, struct archive_object *o, uint64_t *ret_bytes,
                       struct error *e);

#endif
