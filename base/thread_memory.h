/* thread_memory: counts the memory that a thread allocates for buffers (buf.h), and for whatever else reports
 * to it. One thread may free what another has allocated, so only the change of a count has a meaning. The
 * same memory counts against the budget of the process (memory_budget.h).
 *
 * Threads: each has its own counts. */
#ifndef QUORATE_BASE_THREAD_MEMORY_H
#define QUORATE_BASE_THREAD_MEMORY_H

#include <stdint.h>

#include "base/memory_budget.h"

struct thread_memory {
    int64_t bytes; /* allocated, less freed */
    int64_t peak;  /* the highest BYTES since a caller has set this field */
};

extern thread_local struct thread_memory thread_memory __attribute__((visibility("hidden")));

static inline void thread_memory_add(int64_t bytes)
{
    thread_memory.bytes += bytes;
    if (thread_memory.bytes > thread_memory.peak) {
        thread_memory.peak = thread_memory.bytes;
    }
    memory_budget_add(bytes);
}

static inline void thread_memory_remove(int64_t bytes)
{
    thread_memory.bytes -= bytes;
    memory_budget_remove(bytes);
}

#endif
