/* restore_point: the log index that a restore ends at, and how far each backup can be brought. It reads a
 * directory of backups, and writes nothing. */
#ifndef QUORATE_BACKUP_RESTORE_RESTORE_POINT_H
#define QUORATE_BACKUP_RESTORE_RESTORE_POINT_H

#include "backup/format/archive.h"
#include "backup/format/backup.h"
#include "backup/place/backup_place.h"

/* A directory of backups, with the names of its archived log. */
struct restore_source {
    struct env *env;
    const char *dir;
    struct history_option history;
    struct backup *backup;
    struct archive_list log;
    uint64_t until; /* LOG may lack the objects after this entry; 0: it lacks none of them */
};

struct restore_target;

/* PLACE is kept. May list only the log near TARGET (archive_list_part()), unless that is NULL. Errors: those
 * of backup_open() and archive_list_read(). */
[[nodiscard]] int restore_source_open(const struct backup_place *place, enum backup_use use,
                                      const struct restore_target *target, struct restore_source *ret_source,
                                      struct error *e);
/* Lists the whole log, if a part was left out. Errors: those of archive_list_read(). */
[[nodiscard]] int restore_source_list_all(struct restore_source *s, struct error *e);
void restore_source_close(struct restore_source *s); /* a zeroed one is fine */

/* Whether a time in it is well after this machine's, and so of a clock that was ahead. */
bool restore_source_is_future(const struct restore_source *s, uint64_t time_ms);

/* How far the archived log leads from a backup. */
struct restore_reach {
    uint64_t index, time_ms; /* of the last entry; the backup's own, if no log follows it */
    uint64_t
        hole_last;    /* the entries from INDEX + 1 to this one are missing; 0: nothing is newer than INDEX */
    bool log_goes_on; /* behind the missing entries */
};
/* BACKUP is of the source's catalog, and not damaged. */
struct restore_reach restore_source_reach(const struct restore_source *s, const struct catalog_entry *backup);

/* At most one of INDEX, BEFORE and AT_MS is not 0. None: the newest state. */
struct restore_target {
    uint64_t index, term; /* exactly this backup; TERM 0: any */
    uint64_t before;      /* all entries before this index */
    uint64_t at_ms;       /* all entries up to this Unix time */
};

struct restore_point {
    uint64_t index;
    unsigned backup; /* the place in the catalog of the newest one that leads there */
};

/* Errors, with the nearest moment that can be restored: Q_NOT_FOUND no such backup, a target before the
 * oldest backup, in a hole or behind the end; Q_INVALID a time in the future; Q_CONFLICT it is ambiguous;
 * Q_MISMATCH the backups are of two histories; Q_CORRUPT the newest state is in a damaged backup; those of
 * archive_reader_next(). */
[[nodiscard]] int restore_point_find(const struct restore_source *s, const struct restore_target *target,
                                     struct restore_point *ret_point, struct error *e);
/* Moves on to the next older backup that leads to the same index. False: there is none. */
bool restore_point_older(const struct restore_source *s, struct restore_point *point);
/* Adds to E that the entry INDEX of this time is the last that can be restored. Returns the code of E. */
int restore_point_advise(const struct restore_source *s, uint64_t index, uint64_t time_ms, struct error *e);
/* Sets E to Q_CONFLICT: the entry INDEX has TIME_MS, after AT_MS, and the later entry LAST has not. */
[[nodiscard]] int restore_point_refuse_ambiguous(const struct restore_source *s, uint64_t at_ms,
                                                 uint64_t index, uint64_t time_ms, uint64_t last,
                                                 struct error *e);

#endif
