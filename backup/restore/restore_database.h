/* restore_database: the database of one moment, as a file in a directory: a backup, with the archived log
 * entries up to that moment applied to it. Each kind of restore begins with it.
 *
 *     restore_database_open    finds the moment, and writes nothing
 *     restore_database_make
 *     restore_database_close */
#ifndef QUORATE_BACKUP_RESTORE_RESTORE_DATABASE_H
#define QUORATE_BACKUP_RESTORE_RESTORE_DATABASE_H

#include "backup/restore/restore_point.h"

struct replay_left_out;

#define RESTORE_DATABASE_NAME "db.sqlite"

enum {
    RESTORE_NOTES_MAX = 4096,
    RESTORE_RESULT_MAX = 64 * 1024 * 1024, /* as quorated has it */
};

/* What an operator should know of a restore that has succeeded: lines, without an end behind the last. */
struct restore_notes {
    char text[RESTORE_NOTES_MAX];
};
void restore_note(struct restore_notes *notes, const char *format, ...) __attribute__((format(printf, 2, 3)));

struct restore_database {
    /* Set by the caller. */
    struct restore_target target;
    bool ignores_digests;    /* a digest that differs from the leader's does not end the replay */
    uint64_t compared_index; /* the caller compares the digest if the restore ends here; 0: nowhere */
    struct replay_left_out *left_out; /* kept; may be NULL */
    struct restore_notes *notes;      /* kept */
    struct reporter *reporter;        /* its units are "chunks", then "entries"; both texts are static */
    /* Called after a few chunks, and after each entry. An error ends the restore. May be NULL. */
    int (*may_continue)(struct restore_database *d, struct error *e);
    /* To be read after restore_database_make(). */
    struct restore_point point;
    struct manifest manifest; /* of the backup that it began with */
    struct {
        uint64_t index, term, time_ms;
        uint8_t digest[MANIFEST_DIGEST_BYTES];
    } at; /* the last entry in the database, and the digest after it */
    /* Private. */
    struct restore_source source;
};

/* PLACE is kept. Errors: those of restore_source_open(), restore_point_find() and replay_left_out_check(). To
 * be closed also then. */
[[nodiscard]] int restore_database_open(struct restore_database *d, const struct backup_place *place,
                                        struct error *e);
/* Writes DIR/db.sqlite, which needs no file beside it, through ENV and the SQLite VFS, which may be NULL. If
 * the backup is damaged, an older one and more of the log stand in for it. What is in DIR after an error is
 * the caller's to remove. Errors, where possible with the last moment that can be restored: Q_CORRUPT damage;
 * Q_MISMATCH a digest differs, the cluster had another SQLite and no digest confirms the last entries, or an
 * entry is of a newer release; Q_NOT_FOUND something was pruned
 * meanwhile; Q_CONFLICT the time is ambiguous, as a leader's clock went back; Q_NO_SPACE, Q_IO, Q_NOMEM;
 * those of may_continue(). */
[[nodiscard]] int restore_database_make(struct restore_database *d, struct env *env, const char *vfs,
                                        const char *dir, struct error *e);
void restore_database_close(struct restore_database *d);

#endif
