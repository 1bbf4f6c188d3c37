/* restore_schedule: at an interval, the node with the turn (backup_turn.h) tests that its backups restore.
 *
 *            due, and this node's turn:              the backups and the archive reach that index,
 *            it notes its index and digest           or they fail
 *     IDLE --------------------------------> WAITING ----------------------------------------------> RUNNING
 *      ^                                                                                 (restore_job.h) |
 *      +-------------------------------------------------------------------------------------------------+
 *
 * Each node stores the newest result that it knows (restore_result.h), and sends it on each connection as
 * FRAME_RESTORE_RESULT. So all nodes report the same, and a restart or another turn changes neither the
 * report nor the schedule.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_RESTORE_RESTORE_SCHEDULE_H
#define QUORATE_BACKUP_RESTORE_RESTORE_SCHEDULE_H

#include "backup/make/backups.h"

/* As replica_attach(). Call it also on a node that tests nothing. Errors: Q_NOMEM. */
[[nodiscard]] int restore_schedule_attach(struct replica *r, struct error *e);
/* Deletes what an interrupted test has left, and begins the schedule unless EVERY_MS is 0. Blocks. BACKUPS is
 * kept until replica_stop() or replica_abandon(), and may be NULL if EVERY_MS is 0. */
void restore_schedule_start(struct replica *r, struct backups *backups, uint64_t every_ms,
                            struct metrics *metrics);
/* Cancels a running test, which is repeated later. Returns true if the node has no files of a test. */
bool restore_schedule_cancel(struct replica *r);
/* Adds the key "restore_test" with an object, if the node has a schedule. */
void restore_schedule_put_status(const struct replica *r, struct json *j);

#endif
