/* archive_job: the part of the archiver that runs on ENV_ARCHIVE, one step at a time. The job owns all memory
 * that the thread uses, so the archiver can be freed while the directory hangs.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_MAKE_ARCHIVE_JOB_H
#define QUORATE_BACKUP_MAKE_ARCHIVE_JOB_H

#include "backup/format/archive_writer.h"
#include "backup/make/backup_target.h"

enum archive_step {
    ARCHIVE_OPEN,  /* reopens the place and calls archive_writer_begin() */
    ARCHIVE_PUT,   /* archive_writer_put() of OBJECT */
    ARCHIVE_CLOSE, /* closes the place; only the job itself runs this step */
};

struct archive_job {
    bool busy;
    /* The owner may use these fields while the job is not BUSY. */
    enum archive_step step;
    struct archive_writer writer; /* the owner sets node and position */
    struct archive_object object;
    bool must_leave; /* the archive has other entries than the log: the next ARCHIVE_OPEN moves the history */
    uint64_t bytes;  /* written by the last step */
    uint64_t ahead;  /* after ARCHIVE_OPEN: backup_place_ahead() */
};

/* TARGET is copied. DONE is called after each step; FAILED is NULL on success. Returns NULL if out of
 * memory. */
struct archive_job *archive_job_new(struct env *env, const struct backup_target *target,
                                    void (*done)(void *owner, const struct error *failed), void *owner);
/* The job must not be busy. ARCHIVE_PUT requires an earlier ARCHIVE_OPEN, and no failure since. */
void archive_job_run(struct archive_job *job, enum archive_step step);
/* Detaches the owner: DONE is not called again. The job finishes its step, writes LAST unless it is empty,
 * and frees itself. The memory of LAST is given. */
void archive_job_detach(struct archive_job *job, struct archive_object *last);

#endif
