/* archiver: writes the committed log entries to the archive in the backup directory
 * (backup/format/archive.h), while it is this node's turn (backup_turn.h).
 *
 *            the turn begins           the end of the archive is found
 *     IDLE -----------------> LOOKING ---------------------------------> ARCHIVING
 *      ^                        |                                           |
 *      +------------------------+-------------------------------------------+
 *         a failure (retried soon), or the turn ends (after a last object)
 *
 * While ARCHIVING, the loop copies new entries, a few at a time, mostly from the log's cache. The first
 * object of a turn is written at once. Later objects are written at most once an interval, or when they are
 * full. An object waits a moment until the node has applied its last entry, because it carries the digest
 * after that entry.
 *
 * The log keeps the entries that this node has not archived. While another node has the turn, the log keeps
 * the entries that the other node may not have archived yet. If the log cannot keep them
 * (replica_keep_log()), or begins after a snapshot, the node declines the turn, so that another node archives
 * them. If none does, the archive gets a hole. The archiver logs and counts the hole, also one that it finds,
 * and requests a backup. No failure of the directory stops or delays a client's write.
 *
 * The directory may hang forever. The archiver accesses it only on a thread of its own, ENV_ARCHIVE, so that
 * no backup or prune delays the archive. Call all functions on the loop. */
#ifndef QUORATE_BACKUP_MAKE_ARCHIVER_H
#define QUORATE_BACKUP_MAKE_ARCHIVER_H

#include "backup/format/archive.h"
#include "backup/make/backup_target.h"
#include "base/json.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"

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
[[nodiscard]] int archiver_new(const struct archiver_config *config, struct archiver **ret_archiver,
                               struct error *e);
/* Copies the remaining entries for a last object. Call it before archiver_free(), while the replica runs. */
void archiver_finish(struct archiver *a);
/* May be called in any state. The thread still writes the last object, if the env waits long enough. Accepts
 * NULL. */
void archiver_free(struct archiver *a);

/* True if the last attempt in this turn has failed, or is taking too long. */
bool archiver_is_failing(const struct archiver *a);
/* True if another node should take the turn: this one fails, or its log lacks the next entry. */
bool archiver_declines(const struct archiver *a);
/* Errors: Q_MISMATCH the last attempt found that the log and the archive belong to different histories. */
[[nodiscard]] int archiver_check_history(const struct archiver *a, struct error *e);
/* Returns the lowest index at which the archive needs a backup, or 0 if it needs none. The archive needs one
 * if there is no backup, if a hole follows the newest backup, or if the command version or SQLite has changed
 * since that backup. */
uint64_t archiver_wanted_backup(const struct archiver *a);
/* True if the archive needs no backup, and it or a backup has the entry INDEX. */
bool archiver_reaches(const struct archiver *a, uint64_t index);
/* Records that the directory has a backup at INDEX. */
void archiver_note_backup(struct archiver *a, uint64_t index);
/* True if this node has the turn, and no backup follows the last hole yet. */
bool archiver_has_open_hole(const struct archiver *a);

/* The archiver reads back only its last object. Its owner checks the rest of the directory now and then. */
/* Returns the entries since the last hole that the archive must have; FIRST is 0 if they are not known. */
struct archive_range archiver_range(const struct archiver *a);
/* Reports WHY as a failure, and makes the archiver look for the end of the archive again. */
void archiver_note_loss(struct archiver *a, const struct error *why);
/* Records whether the newest backup is damaged. The archive does not count as complete meanwhile. */
void archiver_note_damage(struct archiver *a, bool is_damaged);

/* Adds the key "log" with an object. Its complete_ms is the last time, by this node's clock, at which the
 * archive had every entry that this node knew to be committed. It also advances while no client writes. It is
 * 0 while the end of the archive cannot be restored. */
void archiver_put_status(const struct archiver *a, struct json *j);
/* Registers the metrics. archiver_free() unregisters them. */
void archiver_metrics(struct archiver *a, struct metrics *metrics);

#endif
