/* archiver: writes the committed log entries to the archive in the directory of backups
 * (backup/format/archive.h), while it is this node's turn (backup_turn.h).
 *
 *           its turn begins            it knows where the archive ends
 *     IDLE -----------------> LOOKING ---------------------------------> ARCHIVING
 *      ^                        |                                           |
 *      +------------------------+-------------------------------------------+
 *         a failure: it tries again soon; or the turn ends: a last object
 *
 * While ARCHIVING, the loop copies new entries, a few at a time, mostly from the log's cache. They become an
 * object at once when the turn begins, then at most once an interval, or when they fill one.
 *
 * The log keeps what this node has not archived, and out of turn what the node in turn may not have archived
 * yet. If it cannot (replica_keep_log()), the archive gets a hole. That is logged and counted, and the
 * archiver asks for a backup. No failure of the directory stops or delays a write of a client.
 *
 * The directory may never answer: it is touched only on a thread of its own, ENV_ARCHIVE, so that no backup
 * or prune delays it. All functions are for the loop. */
#ifndef QUORATE_BACKUP_ARCHIVER_H
#define QUORATE_BACKUP_ARCHIVER_H

#include "backup/backup_target.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"
#include "storage/command/json.h"

struct archiver;

struct archiver_config {
    struct env *env;
    struct replica *replica; /* kept */
    struct backup_target target;
    uint64_t every_ms;
    /* One line for the operator: `event key=value ...`. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Errors: Q_NOMEM. */
int archiver_new(const struct archiver_config *config, struct archiver **ret_archiver, struct error *e);
/* Before archiver_free(), while the replica works: copies the entries that are left, for a last object. */
void archiver_finish(struct archiver *a);
/* At any point. The thread writes the last object by itself, if the env waits long enough. NULL is fine. */
void archiver_free(struct archiver *a);

/* Whether its last attempt in this turn has failed, or takes too long. */
bool archiver_fails(const struct archiver *a);
/* Errors: Q_MISMATCH its last attempt has found that the log and the archive are of different histories. */
int archiver_check_history(const struct archiver *a, struct error *e);
/* The archive needs a backup at this index or a later one: it has none, or a hole behind the newest one, or
 * the rules or SQLite have changed since. 0: it needs none. */
uint64_t archiver_wanted_backup(const struct archiver *a);
/* The directory has a backup at INDEX. */
void archiver_note_backup(struct archiver *a, uint64_t index);

/* A key "log" with an object. Its complete_ms, by this node's clock, is the last time at which the archive
 * had each entry that this node knew to be committed: it also advances while no client writes. */
void archiver_put_status(const struct archiver *a, struct json *j);
/* They leave METRICS again in archiver_free(). */
void archiver_metrics(struct archiver *a, struct metrics *metrics);

#endif
