#include "backup/make/archive_job.h"

#include <assert.h>
#include <stdlib.h>

#include "base/object.h"

enum { ARCHIVE_JOB_MAGIC = 0x41524332 };

struct job_memory {
    OBJECT_MAGIC;
    struct archive_job job;
    struct env *env;
    struct env_work work;
    /* Used only by the loop. */
    void (*done)(void *owner, const struct error *failed);
    void *owner; /* NULL after archive_job_detach() */
    struct archive_object last;
    /* Used only by the thread while the job is busy. */
    struct backup_target target;
    struct backup_place *place; /* NULL: it is not open */
    int rv;
    struct error failed;
};

static struct job_memory *memory_of_job(struct archive_job *job)
{
    return CAST(struct job_memory, CONTAINER_OF(job, struct job_memory, job), ARCHIVE_JOB_MAGIC);
}

static struct job_memory *memory_of_work(struct env_work *work)
{
    return CAST(struct job_memory, CONTAINER_OF(work, struct job_memory, work), ARCHIVE_JOB_MAGIC);
}

/* ---- on the thread ---- */

static void close_archive_place(struct job_memory *m)
{
    backup_place_close(m->place);
    m->place = NULL;
}

static int look_at_archive(struct job_memory *m)
{
    struct archive_writer *w = &m->job.writer;

    if (m->job.must_leave && m->place != NULL) {
        TRY(backup_target_leave(&m->target, &w->owner, m->place->dir, &m->failed));
    }
    close_archive_place(m);
    TRY(backup_target_open(&m->target, &w->owner, BACKUP_CREATE, &m->place, &m->failed));
    assert(m->place != NULL);
    m->job.ahead = backup_place_ahead(m->place, &w->owner);
    w->env = m->place->env;
    w->dir = m->place->dir;
    return archive_writer_begin(w, &m->failed);
}

static void run_archive_step(struct env_work *work)
{
    struct job_memory *m = memory_of_work(work);
    struct archive_job *job = &m->job;

    switch (job->step) {
    case ARCHIVE_OPEN: m->rv = look_at_archive(m); break;
    case ARCHIVE_PUT: m->rv = archive_writer_put(&job->writer, &job->object, &job->bytes, &m->failed); break;
    case ARCHIVE_CLOSE: close_archive_place(m); break;
    }
    if (m->rv != 0) {
        close_archive_place(m);
    }
}

static void free_job(struct env_work *work)
{
    struct job_memory *m = memory_of_work(work);

    close_archive_place(m);
    archive_object_close(&m->job.object);
    archive_object_close(&m->last);
    m->magic = 0;
    free(m);
}

/* ---- on the loop ---- */

static void end_without_owner(struct job_memory *m)
{
    if (m->place == NULL) {
        free_job(&m->work);
    } else if (archive_object_is_empty(&m->last)) {
        archive_job_run(&m->job, ARCHIVE_CLOSE);
    } else {
        archive_object_close(&m->job.object);
        m->job.object = m->last;
        m->last = (struct archive_object){.first = 0};
        archive_job_run(&m->job, ARCHIVE_PUT);
    }
}

static void after_archive_step(struct env_work *work)
{
    struct job_memory *m = memory_of_work(work);

    m->job.busy = false;
    if (m->owner != NULL) {
        m->done(m->owner, m->rv != 0 ? &m->failed : NULL);
    } else {
        end_without_owner(m);
    }
}

struct archive_job *archive_job_new(struct env *env, const struct backup_target *target,
                                    void (*done)(void *owner, const struct error *failed), void *owner)
{
    struct job_memory *m = calloc(1, sizeof *m);

    if (m == NULL) {
        return NULL;
    }
    m->magic = ARCHIVE_JOB_MAGIC;
    m->env = env;
    m->work = (struct env_work){
        .run = run_archive_step, .done = after_archive_step, .left = free_job, .thread = ENV_ARCHIVE};
    m->done = done;
    m->owner = owner;
    m->target = *target;
    return &m->job;
}

void archive_job_run(struct archive_job *job, enum archive_step step)
{
    struct job_memory *m = memory_of_job(job);

    assert(!job->busy && (step != ARCHIVE_PUT || m->place != NULL));
    job->step = step;
    job->busy = true;
    env_run(m->env, &m->work);
}

void archive_job_detach(struct archive_job *job, struct archive_object *last)
{
    struct job_memory *m = memory_of_job(job);

    m->owner = NULL;
    m->last = *last;
    *last = (struct archive_object){.first = 0};
    if (!job->busy) {
        end_without_owner(m);
    }
}
