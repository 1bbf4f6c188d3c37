#include "node/host/caller_files.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/race_detector.h"

struct caller_file {
    struct caller_files *all;
    struct list link;
    atomic_uint holders;
    struct spill_dir dir;
    struct spill_file file;
    struct env_work removal;
};

bool caller_files_init(struct caller_files *all)
{
    *all = (struct caller_files){.process = getpid(), .lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&all->files);
    return gate_init(&all->gate) == 0;
}

void caller_files_close(struct caller_files *all)
{
    gate_close(&all->gate);
    pthread_mutex_destroy(&all->lock);
}

void caller_files_begin(struct caller_files *all, struct env *env, const char *dir)
{
    struct error ignored;

    /* Remove leftover spool files. Ignore errors, so that the node starts even on a full disk; a later write
     * reports the problem. */
    (void)spill_dir_clear(env, dir, &ignored);
    all->dir = (struct spill_dir){.env = env, .dir = dir, .prefix = "caller", .numbers = &all->numbers};
}

void caller_files_end(struct caller_files *all)
{
    struct list *link;

    gate_lock_exclusive(&all->gate);
    while ((link = list_pop(&all->files)) != NULL) {
        spill_file_remove(&all->dir, &CONTAINER_OF(link, struct caller_file, link)->file);
    }
    all->dir.env = NULL;
    gate_unlock(&all->gate);
}

/* Takes the shared lock that keeps the node from removing the files. Also disables pthread cancellation,
 * because a cancelled thread would never release that lock. */
static int enter(struct caller_files *all, int *ret_cancel_state, struct error *e)
{
    *ret_cancel_state = PTHREAD_CANCEL_ENABLE;
    if (getpid() != all->process) {
        return error_set(e, Q_CLOSED, "this process was forked from the one that has the node");
    }
    gate_lock_shared(&all->gate);
    if (all->dir.env == NULL) {
        gate_unlock(&all->gate);
        return error_set(e, Q_CLOSED, "this node has stopped");
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, ret_cancel_state);
    return 0;
}

static int leave(struct caller_files *all, int cancel_state, int rv)
{
    gate_unlock(&all->gate);
    pthread_setcancelstate(cancel_state, NULL);
    return rv;
}

struct caller_file *caller_file_new(struct caller_files *all, uint64_t disk_needed, struct error *e)
{
    if (all->dir.env == NULL) {
        error_set(e, Q_CLOSED, "this node is stopping");
        return NULL;
    }
    struct caller_file *f = malloc(sizeof *f);
    if (f == NULL) {
        error_set(e, Q_NOMEM, "out of memory for a file");
        return NULL;
    }
    *f = (struct caller_file){.all = all, .holders = 1, .dir = all->dir};
    f->dir.disk_needed = disk_needed;
    pthread_mutex_lock(&all->lock);
    list_push(&all->files, &f->link);
    pthread_mutex_unlock(&all->lock);
    return f;
}

struct caller_file *caller_file_hold(struct caller_file *f)
{
    atomic_fetch_add(&f->holders, 1);
    return f;
}

static void remove_now(struct caller_file *f)
{
    struct caller_files *all = f->all;
    int state;

    if (enter(all, &state, NULL) == 0) {
        spill_file_remove(&f->dir, &f->file);
        pthread_mutex_lock(&all->lock);
        list_remove(&f->link);
        pthread_mutex_unlock(&all->lock);
        leave(all, state, 0);
    }
}

void caller_file_release(struct caller_file *f)
{
    if (f != NULL && reference_drop(&f->holders)) {
        remove_now(f);
        free(f);
    }
}

static void remove_on_thread(struct env_work *work)
{
    remove_now(CONTAINER_OF(work, struct caller_file, removal));
}

static void on_removed(struct env_work *work)
{
    free(CONTAINER_OF(work, struct caller_file, removal));
}

void caller_file_release_later(struct caller_file *f)
{
    if (f == NULL || f->all->dir.env == NULL || f->file.number == 0) {
        caller_file_release(f);
    } else if (reference_drop(&f->holders)) {
        f->removal = (struct env_work){.run = remove_on_thread, .done = on_removed, .thread = ENV_WORKER};
        env_run(f->dir.env, &f->removal);
    }
}

void caller_file_name(struct caller_file *f, char ret_path[WHOLE_FILE_PATH_MAX])
{
    spill_file_name(&f->dir, &f->file, ret_path);
}

int caller_file_append(struct caller_file *f, const void *p, size_t n, uint64_t *ret_at, bool *ret_renews,
                       struct error *e)
{
    int state;

    TRY(enter(f->all, &state, e));
    *ret_at = f->file.bytes;
    int rv = spill_file_append(&f->dir, &f->file, p, n, e);
    *ret_renews = rv == 0 && spill_file_renews(&f->dir, &f->file);
    return leave(f->all, state, rv);
}

int caller_file_read(struct caller_file *f, uint64_t at, size_t n, struct buf *to, struct error *e)
{
    int state;

    TRY(enter(f->all, &state, e));
    return leave(f->all, state, spill_file_read(&f->dir, &f->file, at, n, to, e));
}
