/* archive_writer: appends to the archive of a backup directory. It finds where the archive ends, refuses the
 * directory of a node or of another history, and omits the entries up to the oldest backup.
 *
 * A purge may remove old backups at any moment, and the writer has no lock. So each archive_writer_put()
 * lists the backups first, and also cuts the previous object, which may have arrived just after the purge.
 * It reads that object back, too: storage that was away, or was set back, has lost it.
 *
 * Threads: any thread, one at a time per writer; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_WRITER_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_WRITER_H

#include "backup/format/archive.h"
#include "storage/sqlite/dispatch.h"

struct archive_writer {
    /* Set by the caller. */
    struct env *env;
    const char *dir; /* kept */
    uint64_t node;
    struct history_mark owner; /* the position of the node */
    enum which_sqlite sqlite;  /* of the node */
    /* After each call: indexes of backups; 0: there is none. */
    uint64_t oldest_backup, newest_backup;
    /* After archive_writer_begin(). */
    bool other_sqlite;          /* true if another SQLite than the node's made the newest backup */
    struct archive_range range; /* the last range, without damaged last objects; zeros: there is none */
    bool may_begin_earlier;     /* true if RANGE begins before the newest backup, where the listing began */
    uint64_t hole_first;        /* the first entry that no earlier range and no oldest backup has */
    struct archive_mark {
        uint64_t index, term; /* index 0: there is none */
        uint32_t sum;
    } last_entry; /* the log of the same cluster has the same entry */
    /* Private. */
    struct archive_name last_object;
};

struct archive_mark archive_mark_of(const struct archive_entry *entry);

/* Creates DIR and DIR/log if they are missing, and reads what they hold. Errors: Q_MISMATCH backups or
 * entries of another history or of a newer release; Q_CONFLICT DIR is the directory of a node; Q_NOT_FOUND,
 * Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_writer_begin(struct archive_writer *w, struct error *e);
/* Drops the entries up to the oldest backup from O, and writes the remaining entries, if any. O must have the
 * id of its history. *RET_BYTES: the size of the file, or 0. After the last object, call it once more with an
 * empty object. Errors, after which you call archive_writer_begin() again: Q_IO also if the previous object
 * is lost; Q_MISMATCH the directory now has the backups of another history; those of archive_write(). */
[[nodiscard]] int archive_writer_put(struct archive_writer *w, struct archive_object *o, uint64_t *ret_bytes,
                                     struct error *e);

/* Checks by the names of the files that DIR still has the entries of RANGE that follow its oldest backup, or
 * in an object store its newest. Errors: Q_NOT_FOUND it lacks some; Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_writer_check(struct env *env, const char *dir, const struct archive_range *range,
                                       struct error *e);

#endif
