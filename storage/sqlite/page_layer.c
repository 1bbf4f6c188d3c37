#include "storage/sqlite/page_layer.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/write_quota.h"

static const uint8_t zeros[PAGE_BYTES];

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
    free(l->place);
    free(l->page);
    free(l);
}

static sqlite3_int64 offset_of(uint32_t place)
{
    return (sqlite3_int64)(place - 1) * PAGE_BYTES;
}

/* The VFS of a temporary file counts the bytes for the quota. */
static int spill(struct page_layer *l, uint32_t slot, const void *page)
{
    size_t i = slot - l->memory_max;

    assert(i <= l->spilled);
    if (i == l->spilled) {
        if (!array_grow(&l->place, l->spilled, &l->place_cap, sizeof *l->place)) {
            return SQLITE_IOERR_NOMEM;
        }
        l->place[l->spilled++] = 0;
    }
    if (l->place[i] == 0 && memcmp(page, zeros, PAGE_BYTES) == 0) {
        return write_quota_take(PAGE_BYTES) ? SQLITE_OK : SQLITE_FULL;
    }
    int rc = l->spill == NULL ? vfs_layer_open_temporary(l->vfs, &l->spill) : SQLITE_OK;
    if (rc != SQLITE_OK) {
        return rc;
    }
    if (l->place[i] == 0) {
        l->spilled_bytes += PAGE_BYTES;
        l->place[i] = (uint32_t)(l->spilled_bytes / PAGE_BYTES);
    }
    return l->spill->pMethods->xWrite(l->spill, page, PAGE_BYTES, offset_of(l->place[i]));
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
    assert(slot - l->memory_max < l->spilled);
    uint32_t place = l->place[slot - l->memory_max];
    *ret_page = place != 0 ? room : zeros;
    return place != 0 ? l->spill->pMethods->xRead(l->spill, room, PAGE_BYTES, offset_of(place)) : SQLITE_OK;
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
