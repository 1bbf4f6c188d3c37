/* backups: the backups that a node makes by itself, at an interval, into a directory: one that all nodes see,
 * or one of its own. It does not know the command line, nor how they are restored.
 *
 *             due, and this node's turn
 *     IDLE ---------------------------> LOOKING   opens and locks DIR: is its newest backup old enough?
 *                                          |
 *                                          v
 *                                       TAKING    the replica takes a snapshot, or has a fresh one
 *                                          |
 *                                          v
 *                                       COPYING   what DIR lacks of it, in steps; then the manifest
 *                                          |
 *                                          v
 *                                       PRUNING   all but the newest KEEP go
 *                                          |
 *                                          v
 *     IDLE <--------------------------- CLOSING   DIR, at whatever point it ends: not yet due, or it failed
 *
 * The node whose turn it is (backup_turn.h) makes them, and archives the log in between (archiver.h). It
 * makes one at once when the archive needs it. The others read the time of the newest backup at their start
 * and once an interval. What fails is said, counted and tried again; it never stops the node. Neither does a
 * DIR that does not answer any more: that is said after some minutes, and the node works, and stops, without
 * it.
 *
 * The directory may be a remote disk that never answers any more: it is touched one step at a time on
 * a thread of its own, ENV_BACKUP. All functions are for the loop. */
#ifndef QUORATE_BACKUP_BACKUPS_H
#define QUORATE_BACKUP_BACKUPS_H

#include "base/metrics.h"
#include "cluster/replica/replica.h"
#include "storage/command/json.h"

struct backups;

struct backups_config {
    struct env *env;
    struct env *files_env;   /* for DIR: ENV without the encryption of the node's files */
    struct replica *replica; /* kept */
    const char *dir, *credentials_file, *key_file; /* kept; the files may be NULL */
    uint64_t every_ms, log_every_ms;               /* the second may be 0: no archive */
    unsigned keep;
    /* One line for the operator: `event key=value ...`. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Errors: Q_TOO_BIG, Q_NOMEM. */
int backups_new(const struct backups_config *config, struct backups **ret_backups, struct error *e);
/* At any point, while the replica works: what is under way in DIR ends by itself. NULL is fine. */
void backups_free(struct backups *b);

/* A key "backup" with an object: whose turn it is, what this node has made since its start, the last error.
 */
void backups_put_status(const struct backups *b, struct json *j);
/* They leave METRICS again in backups_free(). */
void backups_metrics(struct backups *b, struct metrics *metrics);

#endif
