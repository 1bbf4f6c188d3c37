#include "storage/sqlite/page_layer.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/write_quota.h"

struct page_layer *page_layer_new(sqlite3_vfs *vfs, uint64_t memory_bytes)
{
    struct page_layer *l = malloc(sizeof *l);

    if (l != NULL) {
        *l = (struct page_layer){.vfs = vfs, .memory_max = memory_bytes / PAGE_BYTES};
        list_init(&l->link);
    }
    return l;
}

void page_layer_free(struct page_layer *l)
{
    if (l == NULL) {
        return;
    }
    while (l->in_memory > 0) {
        free(l->memory[--l->in_memory]);
    }
    vfs_layer_close_temporary(l->spill);
    free((void *)l->memory);
    free(l->page);
    free(l);
}

static sqlite3_int64 spill_offset(const struct page_layer *l, uint32_t slot)
{
    return (sqlite3_int64)(slot - l->memory_max) * PAGE_BYTES;
}

/* The VFS of a temporary file counts the bytes for the quota. */
static int spill(struct page_layer *l, uint32_t slot, const void *page)
{
    int rc = l->spill == NULL ? vfs_layer_open_temporary(l->vfs, &l->spill) : SQLITE_OK;
    sqlite3_int64 offset = spill_offset(l, slot);

    if (rc != SQLITE_OK) {
        return rc;
    }
    if ((uint64_t)offset >= l->spilled_bytes) {
        l->spilled_bytes = (uint64_t)offset + PAGE_BYTES;
    }
    return l->spill->pMethods->xWrite(l->spill, page, PAGE_BYTES, offset);
}

int page_layer_write(struct page_layer *l, uint32_t slot, const void *page)
{
    if (slot >= l->memory_max) {
        return spill(l, slot, page);
    }
    if (!write_quota_take(PAGE_BYTES)) {
        return SQLITE_FULL;
    }
    assert(slot <= l->in_memory);
    if (slot == l->in_memory) {
        if (!array_grow((void *)&l->memory, l->in_memory, &l->memory_cap, sizeof *l->memory) ||
            (l->memory[slot] = malloc(PAGE_BYTES)) == NULL) {
            return SQLITE_IOERR_NOMEM;
        }
        l->in_memory++;
    }
    memcpy(l->memory[slot], page, PAGE_BYTES);
    return SQLITE_OK;
}

int page_layer_read(const struct page_layer *l, uint32_t slot, uint8_t *room, const uint8_t **ret_page)
{
    if (slot < l->in_memory) {
        *ret_page = l->memory[slot];
        return SQLITE_OK;
    }
    assert(l->spill != NULL);
    *ret_page = room;
    return l->spill->pMethods->xRead(l->spill, room, PAGE_BYTES, spill_offset(l, slot));
}

static int compare_numbers(const void *x, const void *y)
{
    const struct layer_page *a = x, *b = y;

    return (a->number > b->number) - (a->number < b->number);
}

static int compare_versions(const void *x, const void *y)
{
    const struct layer_page *a = x, *b = y;

    return a->number != b->number ? compare_numbers(a, b) : (a->slot > b->slot) - (a->slot < b->slot);
}

bool page_layer_seal(struct page_layer *l, const uint32_t *numbers, uint32_t slots, uint32_t database_pages)
{
    assert(l->page == NULL && slots > 0);
    l->page = malloc(slots * sizeof *l->page);
    if (l->page == NULL) {
        return false;
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        l->page[slot] = (struct layer_page){numbers[slot], slot};
    }
    qsort(l->page, slots, sizeof *l->page, compare_versions);
    for (uint32_t i = 0; i < slots && l->page[i].number <= database_pages; i++) {
        if (i + 1 == slots || l->page[i + 1].number != l->page[i].number) {
            l->page[l->pages++] = l->page[i];
        }
    }
    l->database_pages = database_pages;
    return true;
}

const struct layer_page *page_layer_find(const struct page_layer *l, uint32_t number)
{
    return bsearch(&(struct layer_page){.number = number}, l->page, l->pages, sizeof *l->page,
                   compare_numbers);
}
