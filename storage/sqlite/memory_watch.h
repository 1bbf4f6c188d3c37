/* memory_watch: whether one statement has needed more memory than its limit at any moment, whatever other
 * nodes and threads of the process allocate meanwhile. It counts SQLite's memory and the thread's buffers,
 * such as the result (base/thread_memory.h).
 *
 * SQLite counts only the memory of the whole process. So this module puts a counter for each thread around
 * SQLite's allocator. That is possible only before SQLite is initialized. If the host program has done that,
 * a watch takes the count of the process, and allows for the limits of the other watches that run. If the
 * host has also turned that count off (SQLITE_CONFIG_MEMSTATUS), a watch takes the resident memory of the
 * process.
 *
 * The caller can ask only between two instructions, and one instruction or a compilation can allocate without
 * a bound. So the counter also refuses memory far beyond the limit: SQLite then fails with SQLITE_NOMEM.
 * It also refuses what the thread's claim cannot have (base/memory_budget.h).
 *
 * Threads: any thread; a watch stays on one. */
#ifndef QUORATE_STORAGE_SQLITE_MEMORY_WATCH_H
#define QUORATE_STORAGE_SQLITE_MEMORY_WATCH_H

#include <stdint.h>

struct memory_watch {
    int64_t thread_before, process_before, max;
    uint64_t refusals; /* of its thread, before it began */
};

/* Call before any other use of the selected SQLite (dispatch.h). It stays installed until the process ends
 * (host_process.h). */
void memory_watch_install(void);

void memory_watch_begin(struct memory_watch *w, uint64_t max);
/* Also true if SQLite was refused memory. Ask once more after the statement. */
bool memory_watch_is_exceeded(const struct memory_watch *w);
void memory_watch_end(const struct memory_watch *w);

#endif
