/* spare_blocks: lets SQLite reuse the large blocks that it has just freed.
 *
 * A process with little memory returns such blocks to the kernel at once (daemon/main.c). Each statement with
 * large values would then pay for new pages, and a follower would fall behind a leader with more memory.
 *
 * Spare blocks do not raise the peak of SQLite's memory: they are freed as soon as it needs other memory.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_SQLITE_SPARE_BLOCKS_H
#define QUORATE_STORAGE_SQLITE_SPARE_BLOCKS_H

struct sqlite3_mem_methods;

enum { SPARE_BLOCK_MIN = 2 * 1024 * 1024 };

/* Frees the spare blocks. No block is kept before the first call; from then on, call it regularly. */
void spare_blocks_expire(void);

/* These wrap the functions of ALLOCATOR. SIZE is that of P. */
void *spare_blocks_malloc(const struct sqlite3_mem_methods *allocator, int n);
void *spare_blocks_realloc(const struct sqlite3_mem_methods *allocator, void *p, int size, int n);
void spare_blocks_free(const struct sqlite3_mem_methods *allocator, void *p, int size);

#endif
