#include "storage/sqlite/host_process.h"

#include <dlfcn.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stddef.h>

#include "storage/sqlite/dispatch.h"

/* In the order in which SQLite nests them. */
static const int mutexes[] = {
    SQLITE_MUTEX_STATIC_OPEN, SQLITE_MUTEX_STATIC_VFS1, SQLITE_MUTEX_STATIC_PRNG, SQLITE_MUTEX_STATIC_MAIN,
    SQLITE_MUTEX_STATIC_LRU,  SQLITE_MUTEX_STATIC_PMEM, SQLITE_MUTEX_STATIC_MEM,
};

enum { MUTEXES = sizeof mutexes / sizeof mutexes[0] };

static atomic_bool guards[SQLITES];
static thread_local bool has_locked[SQLITES]; /* GUARDS may change during a fork() */

/* The loaded SQLite comes first: with a mutex held, it may call the VFS of the linked one. */
static void lock_all(void)
{
    for (int which = SQLITES; which-- > 0;) {
        has_locked[which] = atomic_load(&guards[which]);
        for (size_t i = 0; has_locked[which] && i < MUTEXES; i++) {
            WITH_SQLITE((enum which_sqlite)which);
            sqlite3_mutex_enter(sqlite3_mutex_alloc(mutexes[i]));
        }
    }
}

static void unlock_all(void)
{
    for (int which = 0; which < SQLITES; which++) {
        for (size_t i = MUTEXES; has_locked[which] && i-- > 0;) {
            WITH_SQLITE((enum which_sqlite)which);
            sqlite3_mutex_leave(sqlite3_mutex_alloc(mutexes[i]));
        }
    }
}

/* Runs when the program or the library is loaded. The first handlers run closest to the fork(). So the
 * host's own handlers, which may close and open its connections, run while the mutexes are free. */
__attribute__((constructor)) static void watch_forks(void)
{
    pthread_atfork(lock_all, unlock_all, unlock_all);
}

/* dlopen() finds nothing if this code is part of the program itself, which is never unloaded. */
static void stay_loaded(void)
{
    Dl_info info;

    if (dladdr(mutexes, &info) != 0 && info.dli_fname != NULL) {
        (void)dlopen(info.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
    }
}

void host_process_guard(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, stay_loaded);
    atomic_store(&guards[dispatch_current()], true);
}
