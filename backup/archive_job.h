/* archive_job: the part of the archiver that runs on ENV_ARCHIVE, one step at a time. It has all that the
 * thread touches, so its owner can leave while the directory does not answer.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_ARCHIVE_JOB_H
#define QUORATE_BACKUP_ARCHIVE_JOB_H

#include "backup/backup_target.h"
#include "backup/format/archive_writer.h"

enum archive_step {
    ARCHIVE_LOOK,  /* opens the place anew: archive_writer_begin() */
    ARCHIVE_PUT,   /* archive_writer_put() of OBJECT */
    ARCHIVE_CLOSE, /* the job's own last step */
};

struct archive_job {
    bool busy;
    /* The owner's while it is not BUSY. */
    enum archive_step step;
    struct archive_writer writer; /* the owner sets node and position */
    struct archive_object object;
    uint64_t bytes; /* that the last step wrote */
    uint64_t ahead; /* after ARCHIVE_LOOK: backup_place_ahead() */
};

/* TARGET is copied. DONE comes after each step; FAILED is NULL on success. NULL: out of memory. */
struct archive_job *archive_job_new(struct env *env, const struct backup_target *target,
                                    void (*done)(void *owner, const struct error *failed), void *owner);
/* It is not busy. ARCHIVE_PUT needs an ARCHIVE_LOOK, and no failure since. */
void archive_job_run(struct archive_job *job, enum archive_step step);
/* No DONE comes any more. The job ends its step, puts LAST unless that is empty, and frees itself. The memory
 * of LAST is given. */
void archive_job_leave(struct archive_job *job, struct archive_object *last);

#endif
