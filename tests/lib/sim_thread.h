/* sim_thread: pieces of work that run elsewhere: ENV_READER side by side, those of the other threads one
 * after another. Between submission, run and done pass small random delays, and the time that the work waited
 * for the disk. */
#ifndef QUORATE_TESTS_LIB_SIM_THREAD_H
#define QUORATE_TESTS_LIB_SIM_THREAD_H

#include <stdint.h>

#include "base/env.h"

struct sim_world;

struct sim_thread {
    struct list waiting;   /* struct sim_work.waiting; of the threads of one thread */
    bool busy;             /* one is on its way through run */
    uint64_t last_done_us; /* no DONE before it: results come in submission order */
};

void sim_threads_init(struct sim_world *w);
void sim_thread_run(struct env *env, struct env_work *work);
/* Forgets all work but that which sleeps, and that of ENV_BACKUP, whose owners may be gone: */
void sim_threads_die(struct sim_world *w);
/* the latter is left now. */
void sim_threads_free(struct sim_world *w);

#endif
