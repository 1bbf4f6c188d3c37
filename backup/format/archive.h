/* archive: the committed log entries of a cluster, as objects (archive_object.h) in DIR/log, where DIR is a
 * backup directory. A backup and the entries after it give the database of any later time.
 *
 * An object never changes. Two nodes may write the same entries at the same time, so objects may overlap, and
 * no function needs a lock. Entries that are in no object are a hole. The entries after a hole are useful
 * only with a backup at or after the hole's last entry.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_H

#include "backup/format/archive_object.h"
#include "base/reporter.h"
#include "base/whole_file.h"

/* ---- listing objects by their names ---- */

/* Entries without a hole. There is a hole between two ranges. */
struct archive_range {
    uint64_t first, last;
    uint64_t time_ms; /* the latest time of its objects (struct archive_name); 0: it has no batch */
};

/* The caller may read all fields. Takes 32 bytes of memory per object. */
struct archive_list {
    struct archive_name *object; /* by their first index, then the longest first */
    size_t objects, object_room;
    struct archive_range *range; /* in the order of their indexes */
    size_t ranges, range_room;
    uint64_t from; /* objects that end at or before this index may be left out; 0: none is */
};

/* Without DIR/log the list is empty. Other files in it are ignored. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_list_read(struct env *env, const char *dir, struct archive_list *ret_list,
                                    struct error *e);
/* Like archive_list_read(), but may leave out the objects that have none of the entries from FROM to UNTIL
 * (0: to the end), so that the older files of an object store cost no requests. The last object before FROM
 * is listed in any case. */
[[nodiscard]] int archive_list_part(struct env *env, const char *dir, uint64_t from, uint64_t until,
                                    struct archive_list *ret_list, struct error *e);
void archive_list_close(struct archive_list *list); /* accepts a zeroed list */
/* Returns the range with the entry INDEX + 1, or NULL. Its end is how far a backup at INDEX can be rolled
 * forward. */
const struct archive_range *archive_list_range_after(const struct archive_list *list, uint64_t index);

/* ---- one object ---- */

/* Creates DIR/log if it is missing, and removes the unfinished files of NODE. */
[[nodiscard]] int archive_prepare(struct env *env, const char *dir, uint64_t node, struct error *e);
/* Writes O, which must not be empty, as an object of NODE. The file is durable on return. RET_BYTES gets its
 * size, and may be NULL. Errors: Q_NOT_FOUND there is no DIR/log; Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_write(struct env *env, const char *dir, const struct archive_object *o,
                                uint64_t node, uint64_t *ret_bytes, struct error *e);
/* Replaces the content of O; after an error O is empty. Errors, with the name of the file: Q_NOT_FOUND;
 * Q_CORRUPT, also if the content does not match NAME; Q_MISMATCH an unknown version; Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_load(struct env *env, const char *dir, const struct archive_name *name,
                               struct archive_object *o, struct error *e);
/* Removes the entries up to INDEX from the object *NAME, which must have some of them. First writes the later
 * entries as a new object of NODE, reads it back, and sets *NAME to it. If there are no later entries, or if
 * the object is damaged or missing, *NAME is zeroed. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM; Q_MISMATCH an unknown
 * version. */
[[nodiscard]] int archive_cut(struct env *env, const char *dir, struct archive_name *name, uint64_t index,
                              uint64_t node, struct error *e);
/* Prefetches NAME for an archive_load() that follows soon (env_expect()). */
void archive_prefetch(struct env *env, const char *dir, const struct archive_name *name);

/* ---- all objects ---- */

/* Finds the position at which the archive ends, from its last readable object; index 0: there is none.
 * BACKUP is the index of the newest backup, or 0. Errors: Q_MISMATCH an unknown version; Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_find_end(struct env *env, const char *dir, uint64_t backup,
                                   struct history_mark *ret_mark, struct error *e);

/* Removes the entries up to INDEX, the index of the oldest backup, from all files in DIR/log, finished or
 * not. The rest of an object that is cut becomes an object of node 0. RET_REMOVED gets the number of removed
 * objects, and may be NULL. After an error, repeat the call to continue. Errors: as archive_cut(). */
[[nodiscard]] int archive_prune(struct env *env, const char *dir, uint64_t index, uint64_t *ret_removed,
                                struct error *e);

/* archive_verify() reads each object, and skips an object that is pruned meanwhile. Holes are not damage:
 * archive_list_read() shows them. */
struct archive_verify {
    /* The position of the newest backup, or NULL if unknown. An object of another history counts as
     * damaged. */
    const struct history_mark *backup;
    /* Called for each damaged object, with its file name and the problem. */
    void (*damage)(void *ctx, const struct error *what);
    void *ctx;
    struct reporter *reporter;
    /* Results. ENTRIES counts the entries of overlapping objects twice. */
    uint64_t objects, damaged, entries;
};
/* Returns 0 also if it finds damage. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int archive_verify(struct env *env, const char *dir, struct archive_verify *verify,
                                 struct error *e);

#endif
