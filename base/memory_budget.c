#include "base/memory_budget.h"

#include <inttypes.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>

enum {
    KIB = 1024,
    MIB = 1024 * KIB,
    STEP = 64 * KIB,
    LOG_BYTES = 24 * MIB, /* the largest entry, with its copies for the disk and the network */
    BRIEF_BYTES = MIB,    /* each read gets this much whatever other clients use; threads are few */
    SMALL_BYTES = 64 * KIB,
    /* A server may always hold the first, so that it responds to health checks. Up to the second, which is
     * the largest body and some small ones, its requests count as the next write. */
    HELD_ALWAYS = 256 * KIB,
    HELD_AS_WRITE = 10 * MIB,
};

constexpr int64_t TOTAL_MAX = INT64_C(1) << 50;

thread_local struct memory_count memory_count;

static _Atomic int64_t total, own, spare;
static _Atomic int64_t counted;      /* published by all threads */
static _Atomic int64_t writing;      /* the part of COUNTED that running writes have allocated */
static _Atomic int64_t peak, former; /* the highest COUNTED since the last release, and before that */
static _Atomic uint64_t shortages[MEMORY_APPLY]; /* by use */
static pthread_key_t exit_key;
static atomic_bool has_exit_key;

static struct {
    atomic_bool counts, is_stale;
    _Atomic int64_t uncounted; /* in use beyond COUNTED, at the last measurement */
    _Atomic int64_t growth;    /* of COUNTED since then, without what was freed */
    pthread_mutex_t lock;      /* guards what follows */
    int64_t touched;           /* the most that small blocks have used since free pages were last returned */
} heap = {.lock = PTHREAD_MUTEX_INITIALIZER};

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* ---- the heap ---- */

/* A freed small block stays resident, and a large block cannot reuse it. So its pages are returned before
 * they, with the COMING bytes, could reach the limit of a cgroup. */
static void measure_heap(int64_t coming)
{
    if (!heap.counts || pthread_mutex_trylock(&heap.lock) != 0) {
        return;
    }
    heap.is_stale = false;
    heap.growth = 0;
    const struct mallinfo2 info = mallinfo2();
    int64_t small = (int64_t)info.uordblks, large = (int64_t)info.hblkhd;

    heap.uncounted = larger(small + large - spare - counted, 0);
    heap.touched = larger(heap.touched, small);
    if (heap.touched - small > total / 16 && heap.touched + large + coming > total / 4 * 3) {
        malloc_trim(0);
        heap.touched = small;
    }
    pthread_mutex_unlock(&heap.lock);
}

/* What nobody counts grows together with what is counted. */
static void note_growth(int64_t bytes, int64_t coming)
{
    if (heap.counts && atomic_fetch_add(&heap.growth, bytes) + bytes > total / 32) {
        measure_heap(coming);
    }
}

bool memory_budget_release(void)
{
    int64_t recent = atomic_exchange(&peak, counted), before = former;

    measure_heap(0);
    if (before - recent < larger(MIB, before / 8)) {
        former = larger(before, recent);
        return false;
    }
    former = recent;
    malloc_trim(0);
    return before - recent >= total / 16;
}

/* ---- counting ---- */

static bool is_for_write(const struct memory_claim *claim)
{
    return claim->use >= MEMORY_WRITE;
}

static void add_counted(int64_t bytes)
{
    struct memory_claim *claim = memory_count.claim;
    int64_t now = atomic_fetch_add(&counted, bytes) + bytes;

    if (now > peak) {
        peak = now;
    }
    if (claim != NULL) {
        claim->grown += bytes;
        writing += is_for_write(claim) ? bytes : 0;
    }
    heap.is_stale = true;
}

void memory_count_publish(void)
{
    int64_t bytes = memory_count.unpublished;

    memory_count.unpublished = 0;
    memory_count.step = STEP;
    if (has_exit_key) {
        pthread_setspecific(exit_key, &memory_count);
    }
    add_counted(bytes);
    if (bytes > 0) {
        note_growth(bytes, 0);
    }
}

/* A host may call the library from many short-lived threads. */
static void on_thread_exit(void *count)
{
    struct memory_count *c = count;

    counted += c->unpublished;
    *c = (struct memory_count){.claim = NULL};
}

static void create_exit_key(void)
{
    has_exit_key = pthread_key_create(&exit_key, on_thread_exit) == 0;
}

void memory_budget_set(uint64_t bytes)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, create_exit_key);
    total = bytes < TOTAL_MAX ? (int64_t)bytes : TOTAL_MAX;
}

uint64_t memory_budget_bytes(void)
{
    return (uint64_t)total;
}

void memory_budget_count_heap(void)
{
    heap.counts = true;
}

void memory_budget_add_own(int64_t bytes)
{
    own += bytes;
}

void memory_budget_add_spare(int64_t bytes)
{
    spare += bytes;
}

/* ---- ceilings ---- */

static int64_t write_ceiling(void)
{
    int64_t all = total, log = larger(all / 8, LOG_BYTES);

    return all - (log < all / 4 ? log : all / 4);
}

/* A write may need a third of the memory (cluster/context/write_memory.h). */
static int64_t client_ceiling(enum memory_use use)
{
    static const int sixteenths_less[] = {[MEMORY_BEGIN] = 3, [MEMORY_LARGE] = 1, [MEMORY_SMALL] = 0};
    int64_t all = total, most = larger(all - all / 3 - larger(all / 8, LOG_BYTES), own + all / 4);

    return most - sixteenths_less[use] * (all / 16);
}

static bool is_below_ceiling(enum memory_use use, int64_t n)
{
    int64_t used = counted + heap.uncounted + n;

    return used <= write_ceiling() &&
           (use == MEMORY_WRITE || used - larger(writing, 0) <= client_ceiling(use));
}

bool memory_budget_fits(enum memory_use use, uint64_t n)
{
    int64_t bytes = n < TOTAL_MAX ? (int64_t)n : TOTAL_MAX;

    if (total == 0 || use == MEMORY_APPLY || is_below_ceiling(use, bytes)) {
        return true;
    }
    if (heap.is_stale) {
        measure_heap(0);
    }
    bool fits = is_below_ceiling(use, bytes);
    shortages[use] += !fits;
    return fits;
}

/* Each large body is copied into a command, so what the server holds counts twice. */
bool memory_budget_admits(size_t held, size_t n)
{
    if (held + n <= HELD_AS_WRITE) {
        return held + n <= HELD_ALWAYS || memory_budget_fits(MEMORY_WRITE, n);
    }
    return n <= SMALL_BYTES ? memory_budget_fits(MEMORY_SMALL, n)
                            : memory_budget_fits(MEMORY_LARGE, held + n);
}

bool memory_budget_can_write(uint64_t n)
{
    int64_t more = (int64_t)n - larger(writing, 0);

    if (total != 0 && !is_below_ceiling(MEMORY_WRITE, more)) {
        measure_heap(0);
    }
    return total == 0 || is_below_ceiling(MEMORY_WRITE, more);
}

bool memory_budget_can_append(uint64_t n)
{
    measure_heap((int64_t)n);
    /* The rest is for stacks, and for the kernel's buffers. */
    return total == 0 || counted + heap.uncounted + (int64_t)n <= total - total / 16;
}

uint64_t memory_budget_shortages(enum memory_use least)
{
    uint64_t count = 0;

    for (unsigned use = least; use < MEMORY_APPLY; use++) {
        count += shortages[use];
    }
    return count;
}

int memory_budget_refuse(struct error *e)
{
    return error_set(e, Q_NOMEM,
                     "out of memory: this request does not fit into the node's %" PRId64
                     " MiB beside the others: retry later, ask for less, or give the node more memory",
                     total / MIB);
}

/* ---- claims ---- */

void memory_claim_begin(struct memory_claim *claim, enum memory_use use)
{
    *claim = (struct memory_claim){.use = use};
    if (memory_count.claim == NULL) {
        memory_count.claim = claim;
    }
}

void memory_claim_end(struct memory_claim *claim)
{
    if (memory_count.claim == claim) {
        memory_count.claim = NULL;
        memory_claim_change(claim, claim->use);
    }
}

void memory_claim_change(struct memory_claim *claim, enum memory_use use)
{
    if (claim->grown != 0 && is_for_write(claim)) {
        writing -= claim->grown;
    }
    claim->grown = 0;
    claim->use = use;
}

bool memory_claim_is_for_client(void)
{
    return memory_count.claim != NULL && !is_for_write(memory_count.claim);
}

/* The bytes are published before they are allocated, so that two threads do not get the same free memory. */
bool memory_count_reserve(int64_t bytes)
{
    struct memory_claim *claim = memory_count.claim;

    if (claim == NULL || total == 0) {
        return true;
    }
    memory_count_publish();
    note_growth(bytes, bytes);
    bool is_brief = claim->use == MEMORY_LARGE && claim->grown + bytes <= BRIEF_BYTES;
    enum memory_use use = is_brief ? MEMORY_WRITE : claim->use;
    if (memory_budget_fits(use, (uint64_t)bytes)) {
        add_counted(bytes);
        if (use == MEMORY_APPLY || is_below_ceiling(use, 0)) {
            memory_count.unpublished = -bytes;
            return true;
        }
        add_counted(-bytes);
    }
    claim->was_refused = true;
    return false;
}
