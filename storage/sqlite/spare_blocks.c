#include "storage/sqlite/spare_blocks.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stddef.h>

#include "base/memory_budget.h"

enum { BLOCKS_MAX = 128 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct block {
    const sqlite3_mem_methods *allocator;
    void *p;
    int size;
} blocks[BLOCKS_MAX];
static atomic_uint count; /* changed only under the mutex */
static atomic_bool is_enabled;
static atomic_llong growth; /* of SQLite's other memory, since there are spare blocks */

static void free_all(void)
{
    pthread_mutex_lock(&mutex);
    while (count > 0) {
        const struct block *last = &blocks[--count];

        last->allocator->xFree(last->p);
        memory_budget_add_spare(-last->size);
    }
    growth = 0;
    pthread_mutex_unlock(&mutex);
}

void spare_blocks_expire(void)
{
    is_enabled = true;
    free_all();
}

/* SQLite's other memory is about to grow by BYTES, or to shrink. */
static void give_way(int bytes)
{
    if (count > 0 && atomic_fetch_add(&growth, bytes) + bytes >= SPARE_BLOCK_MIN) {
        free_all();
    }
}

static void *take(const sqlite3_mem_methods *allocator, int n)
{
    void *p = NULL;

    pthread_mutex_lock(&mutex);
    for (unsigned i = 0; i < count && p == NULL; i++) {
        if (blocks[i].allocator == allocator && blocks[i].size >= n) {
            p = blocks[i].p;
            memory_budget_add_spare(-blocks[i].size);
            blocks[i] = blocks[--count];
        }
    }
    pthread_mutex_unlock(&mutex);
    return p;
}

static bool keep(const sqlite3_mem_methods *allocator, void *p, int size)
{
    pthread_mutex_lock(&mutex);
    bool fits = count < BLOCKS_MAX;
    if (fits) {
        blocks[count++] = (struct block){.allocator = allocator, .p = p, .size = size};
        memory_budget_add_spare(size);
    }
    pthread_mutex_unlock(&mutex);
    return fits;
}

void *spare_blocks_malloc(const sqlite3_mem_methods *allocator, int n)
{
    void *spare = n >= SPARE_BLOCK_MIN && count > 0 ? take(allocator, n) : NULL;

    if (spare == NULL) {
        give_way(n);
        return allocator->xMalloc(n);
    }
    void *cut = allocator->xRealloc(spare, n);
    return cut != NULL ? cut : spare;
}

void *spare_blocks_realloc(const sqlite3_mem_methods *allocator, void *p, int size, int n)
{
    give_way(n - size);
    return allocator->xRealloc(p, n);
}

void spare_blocks_free(const sqlite3_mem_methods *allocator, void *p, int size)
{
    if (size < SPARE_BLOCK_MIN || !is_enabled || !keep(allocator, p, size)) {
        give_way(-size);
        allocator->xFree(p);
    }
}
