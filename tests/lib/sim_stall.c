#include "tests/lib/sim_stall.h"

#include <fnmatch.h>
#include <string.h>

#include "tests/lib/sim_env.h"

/* A piece of work runs at once, so it cannot get faster when the file recovers. This limits its delay. */
enum { SLOW_MAX_US = 2000000, SIDE_US = 5000000 };

static const char wal[] = "db.sqlite-wal", log_files[] = "log";

/* The files that docs/run/repair.md names. A call to a side file is late only after SIDE_US. */
static const struct watched_file {
    const char *pattern, *name;
    bool is_side;
} watched[] = {
    {"/node/log/*", log_files, false},   {"/node/db.sqlite", "db.sqlite", false},
    {"/node/db.sqlite-wal", wal, false}, {"/node/db.sqlite-vacuum*", "db.sqlite-vacuum", true},
    {"/node/chunks/*", "chunks", true},  {"/node/manifests/*", "manifests", true},
    {"/node/stage/*", "stage", true},    {"/node/spool/*", "spool", true},
    {"/node/ballast", "ballast", true},
};

/* Returns NULL for any other file. Only a hang makes a call to a side file late. */
static const struct watched_file *watched_as(const char *path, bool hangs)
{
    for (const struct watched_file *f = watched; f < watched + sizeof watched / sizeof watched[0]; f++) {
        if (f->is_side && !hangs) {
            break;
        }
        if (fnmatch(f->pattern, path, 0) == 0) {
            return f;
        }
    }
    return NULL;
}

void sim_stall_begin(struct sim_world *w, struct sim_stall *stall, const struct event *end)
{
    *stall = (struct sim_stall){.end = end, .began_us = w->sched->now_us};
    list_push(&w->stalls, &stall->link);
}

void sim_stall_end(struct sim_stall *stall)
{
    if (stall->end != NULL) {
        list_remove(&stall->link);
        stall->end = NULL;
    }
}

void sim_stall_unblock(struct sim_node *node)
{
    sched_cancel(node->sched, &node->unblock);
    if (!node->stopped) {
        sim_gate_open(node->sched, &node->running);
    }
}

static void on_unblock(struct event *ev)
{
    sim_stall_unblock(CONTAINER_OF(ev, struct sim_node, unblock));
}

static void block_loop(struct sim_node *node, uint64_t us)
{
    if (!event_pending(&node->unblock)) {
        event_init(&node->unblock, EVENT_FINISH, node->id, &node->file_works, on_unblock);
        sched_after(node->sched, &node->unblock, us == SIM_DISK_HANGS ? 0 : us);
        sim_gate_close(&node->running);
    }
}

uint64_t sim_stall_call(struct sim_world *w, struct sim_stall *stall, const struct sim_file_call *call)
{
    struct sim_disk_faults faults = sim_disk_faults(w->node->disk);
    bool is_bad = faults.file != NULL && (call->verb != SIM_READ || faults.file_reads) &&
                  fnmatch(faults.file, call->path, 0) == 0;

    if (stall == NULL && is_bad) {
        block_loop(w->node, faults.file_us);
    }
    if (stall == NULL || stall->hangs) {
        return 0;
    }
    stall->hangs = is_bad && faults.file_us == SIM_DISK_HANGS;
    uint64_t more_us = is_bad && !stall->hangs && stall->slow_us < SLOW_MAX_US ? faults.file_us : 0;
    const struct watched_file *file = watched_as(call->path, stall->hangs);

    stall->slow_us += more_us;
    stall->all_us += file != NULL ? call->us + more_us : 0;
    if (stall->hangs || (file != NULL && call->us + more_us > stall->longest_us)) {
        stall->file = file != NULL ? file->name : NULL;
        stall->allowed_us = file != NULL && file->is_side ? SIDE_US : 0;
        stall->verb = call->verb;
        stall->longest_us = call->us + more_us;
    }
    return more_us;
}

/* The age of the call that is in progress, as if all calls were like the longest one. */
static uint64_t age_us(const struct sim_stall *stall, uint64_t now_us)
{
    uint64_t us = now_us - stall->began_us;

    if (stall->end->slot == 0 && event_pending(stall->end)) {
        return us;
    }
    return us < stall->all_us && stall->longest_us > 0 ? us % stall->longest_us : 0;
}

struct disk_wait sim_stall_measure(const struct sim_world *w)
{
    static const char *const verbs[] = {[SIM_READ] = "read", [SIM_WRITE] = "write", [SIM_SYNC] = "sync"};
    struct disk_wait wait = {.late_us = 0};

    LIST_EACH (&w->stalls, l) {
        const struct sim_stall *stall = CONTAINER_OF(l, struct sim_stall, link);
        uint64_t us = stall->file != NULL ? age_us(stall, w->sched->now_us) * w->node->clock_rate / 1000 : 0;
        bool commit_waits =
            stall->verb == SIM_WRITE &&
            (stall->file == wal || (stall->file == log_files && stall->end->kind == EVENT_LAND));

        if (us > stall->allowed_us + wait.late_us) {
            wait.late_us = us - stall->allowed_us;
            wait.call = verbs[stall->verb];
            wait.file = stall->file;
        }
        if (commit_waits && us > wait.commit_us) {
            wait.commit_us = wait.commit_late_us = us;
        }
    }
    return wait;
}
