/* host_process: keeps SQLite usable in a program that forks, or that unloads the node's code. */
#ifndef QUORATE_STORAGE_SQLITE_HOST_PROCESS_H
#define QUORATE_STORAGE_SQLITE_HOST_PROCESS_H

/* From the first call on, for the selected SQLite (dispatch.h):
 * - fork() waits until no thread holds a mutex of SQLite's that the whole process shares. A child would
 *   otherwise inherit it locked, without the thread that unlocks it.
 * - dlclose() leaves this code in memory, because SQLite keeps pointers to it (memory_watch.h).
 * Any thread. */
void host_process_guard(void);

#endif
