#include "storage/sqlite/memory_watch.h"

#include <fcntl.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "storage/sqlite/host_process.h"

#define LIMIT_MAX (INT64_C(1) << 50) /* so that sums of limits do not overflow */

static sqlite3_mem_methods below;
static _Thread_local int64_t allocated; /* by this thread, less what it has freed */
static atomic_bool counts;              /* true if SQLite has used the functions of this module */
static atomic_bool lacks_statistics;    /* true if SQLITE_CONFIG_MEMSTATUS is off */
static _Atomic int64_t allowed;         /* the sum of the limits of all watches */

static void *counted_malloc(int n)
{
    void *p = below.xMalloc(n);

    allocated += p != NULL ? below.xSize(p) : 0;
    return p;
}

static void counted_free(void *p)
{
    allocated -= below.xSize(p);
    below.xFree(p);
}

static void *counted_realloc(void *old, int n)
{
    int before = below.xSize(old);
    void *p = below.xRealloc(old, n);

    allocated += p != NULL ? below.xSize(p) - before : 0;
    return p;
}

static int counted_init(void *data)
{
    atomic_store(&counts, true);
    return below.xInit(data);
}

static void counted_shutdown(void *data)
{
    atomic_store(&counts, false); /* the host may set another allocator now */
    below.xShutdown(data);
}

static void install(void)
{
    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &below) == SQLITE_OK) {
        sqlite3_mem_methods counted = {counted_malloc, counted_free, counted_realloc,  below.xSize,
                                       below.xRoundup, counted_init, counted_shutdown, below.pAppData};

        sqlite3_config(SQLITE_CONFIG_MALLOC, &counted);
#ifdef QUORATE_OWN_SQLITE /* no host needs the statistics, which take a mutex for each allocation */
        sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
#endif
    }
    sqlite3_initialize();
    void *probe = sqlite3_malloc(1);
    atomic_store(&lacks_statistics, sqlite3_memory_used() == 0);
    sqlite3_free(probe);
    host_process_guard();
}

void memory_watch_install(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, install);
}

/* Returns the resident bytes of the process that no file backs, or -1 without /proc. */
static int64_t read_resident(void)
{
    char text[128] = "", *at = text;
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return -1;
    }
    bool has_text = read(fd, text, sizeof text - 1) > 0;
    close(fd);
    (void)strtoll(at, &at, 10); /* the size of the address space */
    int64_t pages = strtoll(at, &at, 10);
    return has_text ? (pages - strtoll(at, NULL, 10)) * sysconf(_SC_PAGESIZE) : -1;
}

/* A watch asks every few instructions, so the answer is kept until the kernel's next tick. */
static int64_t resident(void)
{
    static _Thread_local struct timespec read_at;
    static _Thread_local int64_t bytes;
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    if (now.tv_nsec != read_at.tv_nsec || now.tv_sec != read_at.tv_sec) {
        int64_t found = read_resident();

        bytes = found >= 0 ? found : bytes;
        read_at = now;
    }
    return bytes;
}

static int64_t used(void)
{
    if (atomic_load(&counts)) {
        return allocated;
    }
    return atomic_load(&lacks_statistics) ? resident() : sqlite3_memory_used();
}

void memory_watch_begin(struct memory_watch *w, uint64_t max)
{
    *w = (struct memory_watch){.before = used(), .max = max < LIMIT_MAX ? (int64_t)max : LIMIT_MAX};
    atomic_fetch_add(&allowed, w->max);
}

bool memory_watch_is_exceeded(const struct memory_watch *w)
{
    return used() - w->before > (atomic_load(&counts) ? w->max : atomic_load(&allowed));
}

void memory_watch_end(const struct memory_watch *w)
{
    atomic_fetch_sub(&allowed, w->max);
}
