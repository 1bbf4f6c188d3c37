/* restore_job: one restore test (restore_schedule.h), on ENV_BACKUP. It restores the newest moment into the
 * folder restore-test of the node's directory, reads all rows, compares their digest with the cluster's, and
 * deletes the folder. The job owns all memory that the thread uses, so the node can stop while the backups
 * hang.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_RESTORE_RESTORE_JOB_H
#define QUORATE_BACKUP_RESTORE_RESTORE_JOB_H

#include "backup/make/backup_target.h"
#include "storage/command/batch.h"

struct restore_job;

struct restore_job_config {
    struct env *env; /* for the node's files; kept */
    const char *vfs; /* kept until the env has ended */
    const char *dir; /* the node's; copied */
    struct backup_target target;
    struct history_mark position; /* of the node, to find its backups */
    /* An index, and the node's digest there. With ARCHIVES the restore must reach that index. */
    uint64_t index;
    uint8_t digest[DIGEST_BYTES];
    bool archives;
    uint64_t spare_bytes; /* the job fails before it leaves less of the disk free */
    /* Called once; the job is freed afterwards. INDEX is the restored one. FAILED is NULL on success, and
     * Q_CLOSED if there is no result: the job was cancelled, or its backup was pruned. */
    void (*done)(void *owner, uint64_t index, const struct error *failed);
    void *owner;
};

struct restore_job_progress {
    const char *phase; /* "listing", "chunks", "entries" or "digest"; static */
    unsigned percent;  /* of the chunks, or of the entries */
    /* Monotonic: when the backup directory last answered; now, if the job no longer needs it. */
    uint64_t answered_ms;
};

/* Errors, without DONE: Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int restore_job_start(const struct restore_job_config *config, struct restore_job **ret_job,
                                    struct error *e);
struct restore_job_progress restore_job_progress(const struct restore_job *job);
/* Makes the job end soon. */
void restore_job_cancel(struct restore_job *job);
/* Cancels the job. DONE is not called, and the job frees itself. */
void restore_job_detach(struct restore_job *job);

/* Deletes the folder of an interrupted job from the node's directory DIR. Blocks. Errors: Q_CONFLICT the
 * folder is the directory of another node, and stays; Q_TOO_BIG, Q_IO. */
[[nodiscard]] int restore_job_clear(struct env *env, const char *dir, struct error *e);

#endif
