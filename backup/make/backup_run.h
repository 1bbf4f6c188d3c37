/* backup_run: makes one backup from a source of chunks. A node's schedule, the C library and the command line
 * all use it.
 *
 *     backup_run_begin    reads the manifest, and checks that it belongs to the place
 *     backup_run_step     until IS_DONE; the last step commits the backup
 *     backup_run_prune    optional
 *     backup_run_close
 *
 * After a failure, the run may begin again, also with another snapshot. It reuses the stored chunks.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_MAKE_BACKUP_RUN_H
#define QUORATE_BACKUP_MAKE_BACKUP_RUN_H

#include "backup/place/backup_place.h"

struct backup_run;

struct chunk_source {
    int (*read_manifest)(struct chunk_source *s, struct manifest *ret_m, struct error *e);
    /* Stores some or all of the missing chunks from RUN->next on, and advances RUN->next. */
    int (*copy)(struct chunk_source *s, struct backup_run *run, struct error *e);
};

struct backup_run {
    /* Set by the caller, who zeroes the rest. */
    struct chunk_source *source; /* kept */
    struct backup_place *place;  /* given; opened for an owner */
    struct backup *backup;       /* given; opened in PLACE */
    unsigned keep;               /* the backups that a prune will keep; 0: all */
    bool purges;                 /* if true, it will keep only the new one (struct backup_prune) */
    /* To be read after backup_run_begin(). */
    struct manifest manifest;
    struct backup_totals totals;
    bool is_done;
    bool existed;  /* true if the place had this backup already */
    uint32_t next; /* all chunks before it are stored or requested */
};

/* COMMIT is as for backup_place_check(). Errors: Q_MISMATCH the place has another history, or a purge would
 * keep a backup that is ahead of the new one; those of the source and of backup_begin(). */
[[nodiscard]] int backup_run_begin(struct backup_run *run, uint64_t commit, struct error *e);
/* On a full disk, removes the chunks of interrupted runs and continues. Errors: those of the source and of
 * backup_commit(). */
[[nodiscard]] int backup_run_step(struct backup_run *run, struct error *e);
/* Removes the older backups that are not to be kept. Errors: Q_CORRUPT damaged manifests outlast a purge;
 * those of backup_prune(). */
[[nodiscard]] int backup_run_prune(struct backup_run *run, struct reporter *reporter,
                                   struct backup_prune *ret_prune, struct error *e);
/* Closes BACKUP and PLACE, which may be NULL. The caller may then set them again. */
void backup_run_close(struct backup_run *run);

/* A published snapshot of this process. Each step copies 2 MiB, so the caller can keep the snapshot alive,
 * or stop, between steps. */
struct snapshot_source {
    struct chunk_source source;
    struct in_place *snapshots; /* held */
    uint64_t index, term;
    bool is_damaged; /* after an error: true if the snapshot is damaged or lost */
    struct buf encoded;
};

/* The reference to SNAPSHOTS is given. */
void snapshot_source_init(struct snapshot_source *s, struct in_place *snapshots, uint64_t index,
                          uint64_t term);
void snapshot_source_close(struct snapshot_source *s); /* accepts a zeroed or closed source */

#endif
