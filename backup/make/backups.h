/* backups: the backups that a node makes by itself, at an interval. The directory is either shared by all
 * nodes or local to this node.
 *
 *             due, and this node's turn
 *     IDLE ----------------------------> LOOK     opens and locks DIR: is its newest backup old enough?
 *                                          |
 *                                          v
 *                                        TAKE     the replica takes a snapshot, or has a fresh one
 *                                          |
 *                                          v
 *                                        COPY     the chunks that DIR lacks, in steps; then the manifest
 *                                          |
 *                                          v
 *                                        PRUNE    removes all but the newest KEEP backups
 *                                          |
 *                                          v
 *     IDLE <---------------------------- CLOSE    closes DIR; also if no backup is due, or after a failure
 *
 * The node that has the turn (backup_turn.h) makes the backups, and archives the log in between (archiver.h).
 * It makes a backup at once when the archive needs one. The other nodes read the time of the newest backup
 * when they start and once an interval. While IDLE, the node with the turn checks now and then that the files
 * of the newest backup and of the archive are still there, and makes a backup if some are lost. A failure is
 * logged, counted and retried; it never stops the node.
 *
 * If a prune or the restore test finds damage, the node reads the newest backup before it prunes again. While
 * it still has that snapshot, it removes the damaged chunks and returns to COPY, once.
 *
 * The directory may be a remote disk that hangs forever, so it is accessed one step at a time on a thread of
 * its own, ENV_BACKUP. A hang is logged after some minutes, and the node runs and shuts down without waiting
 * for the directory. Call all functions on the loop. */
#ifndef QUORATE_BACKUP_MAKE_BACKUPS_H
#define QUORATE_BACKUP_MAKE_BACKUPS_H

#include "backup/make/backup_target.h"
#include "base/json.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"

struct backups;

struct backups_config {
    struct env *env;
    struct env *files_env;   /* for DIR: ENV without the encryption of the node's files */
    struct replica *replica; /* kept */
    const char *dir, *credentials_file, *key_file; /* kept; the files may be NULL */
    const char *mount_table;                       /* kept; as for backup_target_init() */
    uint64_t every_ms, log_every_ms;               /* the second may be 0: no archive */
    unsigned keep;
    /* One line for the operator: `event key=value ...`. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Errors: Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int backups_new(const struct backups_config *config, struct backups **ret_backups,
                              struct error *e);
/* May be called in any state, while the replica runs. A step in progress in DIR ends by itself. Accepts
 * NULL. */
void backups_free(struct backups *b);

/* ---- for the restore test, which shares ENV_BACKUP ---- */

/* Borrowed. */
const struct backup_target *backups_target(const struct backups *b);
bool backups_archive_log(const struct backups *b);

enum backups_reach {
    BACKUPS_BEHIND,  /* a backup is running or missing, or the archive has not reached the index */
    BACKUPS_REACHED, /* without an archive, any backup counts */
    BACKUPS_FAILING,
};
/* Whether INDEX should be restorable, as far as the node that has the turn knows. */
enum backups_reach backups_reach(const struct backups *b, uint64_t index);
/* Makes a backup at once, if this node has the turn, reads it back, and writes its damaged chunks again. */
void backups_request(struct backups *b);
/* Records that the directory answered at AT_MS (monotonic). A step that waits for the thread does not count
 * as hanging before that. */
void backups_note_answer(struct backups *b, uint64_t at_ms);

/* ---- status ---- */

/* The texts are borrowed until the loop continues. A cause is "" if there is none. */
struct backups_status {
    bool has_turn;
    /* The path or URL that has this history: the configured directory, or a folder in it; "": not known yet.
     * A node out of turn reads it only once an interval. */
    const char *folder;
    /* Why this node's last backup failed. */
    const char *error;
    /* Why this node's last prune failed. The node repeats the prune until it succeeds, also out of turn. */
    const char *prune_error;
    /* Why the newest writes cannot be restored. It stays until the newest backup is whole. */
    const char *damage;
    /* Set while the folder that this history has left without a restore or a recovery still has backups of
     * it. The node that has the turn reads that from the directory, so it outlasts restarts and turns. */
    const char *moved;
};
void backups_status(const struct backups *b, struct backups_status *ret_status);
/* Adds the key "backup" with an object: whether this node has the turn, the backups that it has made since
 * its start, and the texts of backups_status(). */
void backups_put_status(const struct backups *b, struct json *j);
/* Registers the metrics. backups_free() unregisters them. */
void backups_metrics(struct backups *b, struct metrics *metrics);

#endif
