/* archive: the committed log entries of a cluster, as objects (archive_object.h) in DIR/log, where DIR is a
 * directory of backups. A backup and the entries behind it give the database of any later moment.
 *
 * An object never changes. Two nodes may write the same entries at the same time, so objects may overlap,
 * and no function needs a lock. Entries that are in no object are a hole: only a backup at or behind the
 * hole's last entry makes the entries behind it useful.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_ARCHIVE_H
#define QUORATE_BACKUP_FORMAT_ARCHIVE_H

#include "backup/format/archive_object.h"
#include "base/whole_file.h"

/* ---- what is there, by the names alone ---- */

/* Entries without a hole. There is a hole between two ranges. */
struct archive_range {
    uint64_t first, last;
    uint64_t time_ms; /* the latest of its objects (struct archive_name); 0: it has no batch */
    size_t objects;
};

/* All of it may be read. It takes 32 bytes of memory for an object. */
struct archive_list {
    struct archive_name *object; /* by their first index, then the longest first */
    size_t objects, object_room;
    struct archive_range *range; /* in the order of their indexes */
    size_t ranges, range_room;
};

/* Without DIR/log the list is empty. Other files in it are ignored. Errors: Q_IO, Q_NOMEM. */
int archive_list_read(struct env *env, const char *dir, struct archive_list *ret_list, struct error *e);
void archive_list_close(struct archive_list *list); /* a zeroed one is fine */
/* The range with the entry INDEX + 1: how far a backup at INDEX can be brought. NULL: there is none. */
const struct archive_range *archive_list_behind(const struct archive_list *list, uint64_t index);

/* ---- one object ---- */

/* Makes DIR/log if need be, and removes the files that writes of NODE have left unfinished. */
int archive_prepare(struct env *env, const char *dir, uint64_t node, struct error *e);
/* Writes O, which is not empty, in the name of NODE. It is durable on return. RET_BYTES, which may be NULL:
 * the size of the file. Errors: Q_NOT_FOUND there is no DIR/log; Q_NO_SPACE, Q_IO, Q_NOMEM. */
int archive_write(struct env *env, const char *dir, const struct archive_object *o, uint64_t node,
                  uint64_t *ret_bytes, struct error *e);
/* Replaces the content of O; after an error O is empty. Errors, with the name of the file: Q_NOT_FOUND;
 * Q_CORRUPT, also if the content is not what NAME says; Q_MISMATCH an unknown version; Q_IO, Q_NOMEM. */
int archive_load(struct env *env, const char *dir, const struct archive_name *name, struct archive_object *o,
                 struct error *e);
/* Removes the entries up to INDEX from the object *NAME, which has some. Its later entries are first written
 * as a new object of NODE, and *NAME becomes that one; without any, or if the object is damaged or gone,
 * *NAME becomes zeros. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM; Q_MISMATCH an unknown version. */
int archive_cut(struct env *env, const char *dir, struct archive_name *name, uint64_t index, uint64_t node,
                struct error *e);
/* Announces that archive_load() of NAME follows soon: env_expect(). */
void archive_expect(struct env *env, const char *dir, const struct archive_name *name);

/* ---- all objects ---- */

/* The position at which the archive ends, by its last object that can be read; index 0: there is none.
 * Errors: Q_MISMATCH an unknown version; Q_IO, Q_NOMEM. */
int archive_find_end(struct env *env, const char *dir, struct history_mark *ret_mark, struct error *e);

/* Afterwards no file in DIR/log, finished or not, has an entry up to INDEX, which is that of the oldest
 * backup. NODE is for archive_cut(): 0 for the process that holds the lock of the backups. *RET_REMOVED,
 * which may be NULL: how many objects went. After an error the same call goes on. Errors: as archive_cut().
 */
int archive_prune(struct env *env, const char *dir, uint64_t index, uint64_t node, uint64_t *ret_removed,
                  struct error *e);

/* Reads each object. One that is pruned meanwhile does not count. Holes are no damage: the list shows them.
 */
struct archive_verify {
    /* Of the newest backup: an object of another history counts as damaged. NULL: unknown. */
    const struct history_mark *backup;
    /* For each damaged object: its file, and what is wrong. */
    void (*damage)(void *ctx, const struct error *what);
    void (*progress)(void *ctx, uint64_t objects_done, uint64_t objects_all); /* may be NULL */
    void *ctx;
    /* What was found. ENTRIES counts those of overlapping objects twice. */
    uint64_t objects, damaged, entries;
};
/* 0 also when damage was found. Errors: Q_IO, Q_NOMEM. */
int archive_verify(struct env *env, const char *dir, struct archive_verify *verify, struct error *e);

#endif
