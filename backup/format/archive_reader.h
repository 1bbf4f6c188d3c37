/* archive_reader: the archived entries behind an index, each once and in order, up to the end of the archive,
 * a hole, or damage. Where objects overlap, another one stands in for a damaged one. It works beside writers
 * and a prune. Memory is one object and the list of names.
 *
 * Threads: any thread, one at a time per reader; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_READER_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_READER_H

#include "backup/format/archive.h"

struct archive_reader;

struct archive_reader_config {
    struct env *env;
    const char *dir; /* of the backups; kept */
    /* The first entry is that behind this backup. The entries must be of its history, and, as that may have
     * no id, fit its term and digest. Borrowed until archive_reader_open() returns. */
    const struct manifest *backup;
    /* Without a backup, to look at entries: the first one is that behind AFTER, of any cluster. */
    uint64_t after;
};

/* Lists the archive, which may be empty or missing. Errors: Q_IO, Q_NOMEM. */
int archive_reader_open(const struct archive_reader_config *config, struct archive_reader **ret_reader,
                        struct error *e);
void archive_reader_close(struct archive_reader *r); /* NULL is fine */

/* The next entry, whose data is borrowed until the next call. RET_ENTRY->index is 0 at the end: the archive
 * has no later entry. Errors, each with the index that could not be read:
 *     Q_NOT_FOUND   a hole: later entries are there, but not the next one. The text has the hole's indexes
 *     Q_CORRUPT     each object with the next entry is damaged. The text has the file
 *     Q_MISMATCH    that object is of another cluster, or has an unknown version
 *     Q_IO, Q_NOMEM, and what else the env says of a file */
int archive_reader_next(struct archive_reader *r, struct archive_entry *ret_entry, struct error *e);
/* After one of the first three errors, to look at entries: goes on with the next object that begins behind
 * the entry that could not be read. False: there is none. */
bool archive_reader_skip(struct archive_reader *r);
/* What the reader has listed. Borrowed until the next archive_reader_next(). */
const struct archive_list *archive_reader_list(const struct archive_reader *r);

#endif
