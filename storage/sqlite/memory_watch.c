#include "storage/sqlite/memory_watch.h"

#include <fcntl.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/thread_memory.h"
#include "storage/sqlite/dispatch.h"
#include "storage/sqlite/host_process.h"
#include "storage/sqlite/page_cache.h"
#include "storage/sqlite/spare_blocks.h"

constexpr int64_t LIMIT_MAX = INT64_C(1) << 50; /* so that sums of limits do not overflow */

enum { CEILING_EXTRA = 80 * 1024 * 1024 }; /* above the limit: more than the largest value */
enum { BLOCK_EXTRA = 24 }; /* headers and padding: a third of a parsed schema, whose blocks are small */

static struct allocator {
    sqlite3_mem_methods below;
    atomic_bool counts;           /* true if SQLite has used the functions of this module */
    atomic_bool lacks_statistics; /* true if SQLITE_CONFIG_MEMSTATUS is off */
} allocators[SQLITES];

static _Atomic int64_t allowed; /* the sum of the limits of all watches */

static thread_local int64_t ceiling = INT64_MAX; /* of thread_memory */
static thread_local uint64_t refusals;

static bool may_allocate(int more)
{
    if (thread_memory.bytes + more <= ceiling) {
        return memory_budget_allows(more);
    }
    refusals++;
    return false;
}

static void *counted_malloc(const sqlite3_mem_methods *below, int n)
{
    void *p = may_allocate(n) ? spare_blocks_malloc(below, n) : NULL;

    thread_memory_add(p != NULL ? below->xSize(p) + BLOCK_EXTRA : 0);
    return p;
}

static void counted_free(const sqlite3_mem_methods *below, void *p)
{
    int n = below->xSize(p);

    thread_memory_remove(n + BLOCK_EXTRA);
    if (n >= SPARE_BLOCK_MIN && memory_claim_is_for_client()) {
        below->xFree(p); /* spare blocks belong to the share of the next write */
    } else {
        spare_blocks_free(below, p, n);
    }
}

static void *counted_realloc(const sqlite3_mem_methods *below, void *old, int n)
{
    int before = below->xSize(old);
    void *p = may_allocate(n - before) ? spare_blocks_realloc(below, old, before, n) : NULL;

    thread_memory_add(p != NULL ? below->xSize(p) - before : 0);
    return p;
}

/* SQLite gives these three no context, and the host's threads have selected no SQLite. */
#define COUNTED(name, which)                                                                                 \
    static void *name##_malloc(int n)                                                                        \
    {                                                                                                        \
        return counted_malloc(&allocators[which].below, n);                                                  \
    }                                                                                                        \
    static void name##_free(void *p)                                                                         \
    {                                                                                                        \
        counted_free(&allocators[which].below, p);                                                           \
    }                                                                                                        \
    static void *name##_realloc(void *old, int n)                                                            \
    {                                                                                                        \
        return counted_realloc(&allocators[which].below, old, n);                                            \
    }

COUNTED(linked, LINKED_SQLITE)
COUNTED(loaded, LOADED_SQLITE)

static int counted_init(void *data)
{
    struct allocator *a = data;

    atomic_store(&a->counts, true);
    return a->below.xInit(a->below.pAppData);
}

static void counted_shutdown(void *data)
{
    struct allocator *a = data;

    atomic_store(&a->counts, false); /* the host may set another allocator now */
    a->below.xShutdown(a->below.pAppData);
}

static void install(void)
{
    bool is_linked = dispatch_current() == LINKED_SQLITE;
    struct allocator *a = &allocators[dispatch_current()];

    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &a->below) == SQLITE_OK) {
        sqlite3_mem_methods counted = {.xMalloc = is_linked ? linked_malloc : loaded_malloc,
                                       .xFree = is_linked ? linked_free : loaded_free,
                                       .xRealloc = is_linked ? linked_realloc : loaded_realloc,
                                       .xSize = a->below.xSize,
                                       .xRoundup = a->below.xRoundup,
                                       .xInit = counted_init,
                                       .xShutdown = counted_shutdown,
                                       .pAppData = a};

        sqlite3_config(SQLITE_CONFIG_MALLOC, &counted);
        /* No host needs the statistics, which take a mutex for each allocation. */
        if (is_linked) {
            sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
            page_cache_install();
        }
    }
    sqlite3_initialize();
    void *probe = sqlite3_malloc(1);
    atomic_store(&a->lacks_statistics, sqlite3_memory_used() == 0);
    sqlite3_free(probe);
    host_process_guard();
}

void memory_watch_install(void)
{
    static pthread_once_t once[SQLITES] = {PTHREAD_ONCE_INIT, PTHREAD_ONCE_INIT};

    pthread_once(&once[dispatch_current()], install);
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
    static thread_local struct timespec read_at;
    static thread_local int64_t bytes;
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    if (now.tv_nsec != read_at.tv_nsec || now.tv_sec != read_at.tv_sec) {
        int64_t found = read_resident();

        bytes = found >= 0 ? found : bytes;
        read_at = now;
    }
    return bytes;
}

static bool counts(void)
{
    return atomic_load(&allocators[dispatch_current()].counts);
}

/* Only for an SQLite whose allocator is not counted. */
static int64_t used_by_process(void)
{
    return atomic_load(&allocators[dispatch_current()].lacks_statistics) ? resident() : sqlite3_memory_used();
}

void memory_watch_begin(struct memory_watch *w, uint64_t max)
{
    *w = (struct memory_watch){.thread_before = thread_memory.bytes,
                               .process_before = counts() ? 0 : used_by_process(),
                               .max = max < LIMIT_MAX ? (int64_t)max : LIMIT_MAX,
                               .refusals = refusals};
    thread_memory.peak = thread_memory.bytes;
    ceiling = thread_memory.bytes + w->max + CEILING_EXTRA;
    atomic_fetch_add(&allowed, w->max);
}

bool memory_watch_is_exceeded(const struct memory_watch *w)
{
    return refusals != w->refusals || thread_memory.peak - w->thread_before > w->max ||
           (!counts() && used_by_process() - w->process_before > atomic_load(&allowed));
}

void memory_watch_end(const struct memory_watch *w)
{
    ceiling = INT64_MAX;
    atomic_fetch_sub(&allowed, w->max);
}
