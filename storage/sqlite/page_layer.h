/* page_layer: the pages that one transaction has written, outside of the database (speculative_vfs.h).
 *
 * While the transaction runs, the layer is an array of *slots*, one for each frame of the WAL. The first
 * slots are in memory, and the others in a temporary file, unless they are freed pages with only zeros. After
 * the commit the layer is *sealed*: it then lists the last version of each page.
 *
 * Functions that return an int return SQLite's code. Threads: one at a time. */
#ifndef QUORATE_STORAGE_SQLITE_PAGE_LAYER_H
#define QUORATE_STORAGE_SQLITE_PAGE_LAYER_H

#include "base/list.h"
#include "storage/sqlite/vfs_layer.h"

struct layer_page {
    uint32_t number, slot;
};

/* The fields are read-only, except for LINK. */
struct page_layer {
    struct list link;
    /* Once it is sealed. */
    struct layer_page *page; /* by ascending number */
    uint32_t pages;
    uint32_t database_pages; /* the size of the database after the transaction */

    uint64_t spilled_bytes; /* the size of the temporary file */

    /* Private. */
    sqlite3_vfs *vfs;
    sqlite3_file *spill;
    uint8_t **memory;
    size_t in_memory, memory_cap, memory_max;
    uint32_t *place; /* of each further slot: its page in SPILL, from 1; 0 if it has only zeros */
    size_t spilled, place_cap;
};

/* VFS opens the temporary file, for all that exceeds MEMORY_BYTES. Returns NULL if there is no memory. */
struct page_layer *page_layer_new(sqlite3_vfs *vfs, uint64_t memory_bytes);
/* Accepts NULL. */
void page_layer_free(struct page_layer *l);

/* Fills SLOT, which is in use or the next one. The bytes count for the write quota. */
int page_layer_write(struct page_layer *l, uint32_t slot, const void *page);
/* Gets the content of SLOT. It is borrowed from L, or read into ROOM, which has PAGE_BYTES. */
int page_layer_read(const struct page_layer *l, uint32_t slot, uint8_t *room, const uint8_t **ret_page);

/* NUMBERS has the page of each of the first SLOTS slots. Returns false if there is no memory. */
bool page_layer_seal(struct page_layer *l, const uint32_t *numbers, uint32_t slots, uint32_t database_pages);
/* Returns NULL if L, which is sealed, does not have that page. */
const struct layer_page *page_layer_find(const struct page_layer *l, uint32_t number);

#endif
