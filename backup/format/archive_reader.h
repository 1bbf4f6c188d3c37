/* archive_reader: reads the archived entries after an index, each once and in order, up to the end of the
 * archive, a hole, or damage. If an object is damaged, the reader uses an overlapping object instead. Writers
 * and a prune may run at the same time. The reader keeps one object and the list of names in memory.
 *
 * Threads: any thread, one at a time per reader; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_READER_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_READER_H

#include "backup/format/archive.h"

struct archive_reader;

struct archive_reader_config {
    struct env *env;
    const char *dir; /* of the backups; kept */
    /* Reading starts after this backup. The entries must belong to its history. As the history may have no
     * id, they must also match the backup's term and digest. Borrowed until archive_reader_open() returns. */
    const struct manifest *backup;
    /* Without a backup, to inspect entries: reading starts after this index, and accepts any cluster. */
    uint64_t after;
    uint64_t until; /* the archive may seem to end anywhere after this entry; 0: no limit */
};

/* Lists the archive, which may be empty or missing. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_reader_open(const struct archive_reader_config *config,
                                      struct archive_reader **ret_reader, struct error *e);
void archive_reader_close(struct archive_reader *r); /* NULL is fine */

/* The next entry, whose data is borrowed until the next call. RET_ENTRY->index is 0 at the end: the archive
 * has no later entry. Errors, each with the index that could not be read:
 *     Q_NOT_FOUND   a hole: later entries are there, but not the next one. The text has the hole's indexes
 *     Q_CORRUPT     each object with the next entry is damaged. The text has the file
 *     Q_MISMATCH    that object is of another cluster, or has an unknown version
 *     Q_IO, Q_NOMEM, and other file errors of the env */
[[nodiscard]] int archive_reader_next(struct archive_reader *r, struct archive_entry *ret_entry,
                                      struct error *e);
/* Continues after one of the first three errors, to inspect entries: moves to the next object that begins
 * after the unreadable entry. Returns false if there is none. */
bool archive_reader_skip(struct archive_reader *r);
/* Returns the object with the entry that was returned last, borrowed until the next archive_reader_next(). */
const struct archive_object *archive_reader_object(const struct archive_reader *r);
/* Returns the reader's list of objects, borrowed until the next archive_reader_next(). */
const struct archive_list *archive_reader_list(const struct archive_reader *r);

#endif
