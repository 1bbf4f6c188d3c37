/* archive_object: one file of the archive of the log: consecutive committed entries, and the file's name.
 *
 * Name: FIRST-LAST-TIME-NODE. FIRST and LAST are indexes, as 16 hex digits. TIME (Unix ms) and NODE are
 * decimal. So two nodes never write the same name, and a listing shows what can be restored.
 *
 * Format, little-endian:
 *    8 bytes  "QRTARCH1" or "QRTARCH2"; the last character is the version
 *   16 bytes  cluster id
 *    blob     only in version 2, which a history with an id writes: that id (storage/command/history_id.h)
 *    u64 u64  indexes of the first and of the last entry
 *    u64      term of the entry before the first
 *    u32      with the highest bit: 31 bits of the CRC32C of the database's digest after the last entry.
 *             Else the SQLite of the node that wrote it, 3040 for 3.40. Releases up to 0.3.0 write only the
 *             latter, and copy the field without looking at it
 *    u32 u32  length of the records, and of the block that follows
 *             the records, as one LZ4 block. A record is: u8 type, u64 term, u32 length, payload
 *   16 bytes  XXH3-128 of all before it, in its canonical form; in every version
 *
 * Threads: any thread; one at a time per object. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_OBJECT_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_OBJECT_H

#include "snapshots/chunks/history_mark.h"

enum {
    ARCHIVE_NAME_MAX = 80,                  /* with the NUL */
    ARCHIVE_FULL_BYTES = 4 * 1024 * 1024,   /* an object with this many bytes of records is full */
    ARCHIVE_RECORDS_MAX = 32 * 1024 * 1024, /* the last entry may exceed ARCHIVE_FULL_BYTES */
    ARCHIVE_FILE_MAX = ARCHIVE_RECORDS_MAX + ARCHIVE_RECORDS_MAX / 128,
    ARCHIVE_SUM_BYTES = 16,
    ARCHIVE_COMMANDS = 1, /* the type of a batch (storage/command/batch.h); other entries change no data */
};

struct archive_name {
    uint64_t first, last;
    /* The latest time of a batch in the object, by the clock of the leader that made the batch; 0: it has no
     * batch. It is not the time of the upload. While no client writes, no object is written: the archive then
     * ends at the last write and is still complete. Only a running node can confirm that
     * (backup/make/archiver.h). */
    uint64_t time_ms;
    uint64_t node; /* id of the writing node; 0: a prune wrote the object */
};
void archive_name_text(const struct archive_name *name, char ret_text[ARCHIVE_NAME_MAX]);
/* Returns false if archive_name_text() would not produce TEXT. */
bool archive_name_parse(const char *text, struct archive_name *ret_name);

struct archive_entry {
    uint64_t index, term;
    uint8_t type;        /* as in the log */
    const uint8_t *data; /* borrowed */
    uint32_t len;
    uint64_t time_ms; /* of a batch, else 0. Ignored by archive_object_add() */
};

/* The caller may read all fields. */
struct archive_object {
    uint8_t cluster_id[MANIFEST_CLUSTER_ID_BYTES];
    struct history_id history;
    uint32_t sqlite_version; /* of the writer; 0: unknown. It is stored only if END_SUM is 0 */
    uint32_t end_sum;        /* archive_digest_sum() of the digest after the last entry; 0: unknown */
    uint64_t first, last;    /* last = first - 1: it is empty */
    uint64_t before_term, last_term;
    uint64_t time_ms; /* as in the name */
    struct buf records;
};

/* Empties O but keeps its memory. O then starts after the entry INDEX of TERM. O must be zeroed before the
 * first call. */
void archive_object_begin(struct archive_object *o, uint64_t index, uint64_t term);
void archive_object_close(struct archive_object *o);
/* ENTRY has the index last + 1; it is copied. Errors, and nothing is added: Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int archive_object_add(struct archive_object *o, const struct archive_entry *entry,
                                     struct error *e);
/* Drops the entries up to INDEX, if it has any. */
void archive_object_cut(struct archive_object *o, uint64_t index);
bool archive_object_is_empty(const struct archive_object *o);
struct archive_name archive_object_name(const struct archive_object *o, uint64_t node);
/* The position of its last entry. */
struct history_mark archive_object_mark(const struct archive_object *o);
/* Computes the checksum that follows the first N bytes of a file. */
void archive_sum(const void *p, size_t n, uint8_t ret_sum[ARCHIVE_SUM_BYTES]);
/* Never 0. */
uint32_t archive_digest_sum(const uint8_t digest[MANIFEST_DIGEST_BYTES]);
/* Appends the file's bytes to OUT. O is not empty. Errors: Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int archive_object_encode(const struct archive_object *o, struct buf *out, struct error *e);
/* Replaces the content of O; after an error O is empty. Errors: Q_CORRUPT; Q_MISMATCH an unknown version;
 * Q_NOMEM. */
[[nodiscard]] int archive_object_decode(const void *p, size_t n, struct archive_object *o, struct error *e);

/* A position among the entries of an object, valid until the object changes. */
struct archive_cursor {
    struct cursor records;
    uint64_t index;
};
struct archive_cursor archive_object_entries(const struct archive_object *o);
/* Returns false after the last entry. */
bool archive_cursor_next(struct archive_cursor *c, struct archive_entry *ret_entry);

#endif
