#include "storage/sqlite/speculative_vfs.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/object.h"
#include "storage/sqlite/idle_methods.h"
#include "storage/sqlite/wal_chain.h"
#include "storage/sqlite/wal_index.h"

/* The WAL restarts after this many frames, because each frame of a page makes the next one slower to
 * index. */
enum { FRAMES_MAX = 100 };

struct speculative_vfs {
    struct vfs_layer layer;
    struct page_writer *pages;
    struct list *layers;
    uint64_t layer_bytes;
    struct page_layer *open; /* NULL until the open transaction writes a page */

    /* The WAL. */
    struct wal_index index;
    uint32_t *numbers; /* of the page of each frame; the first frame is at 0 */
    size_t numbers_cap;
    uint32_t sealed; /* the frames before the open transaction */
};

struct speculative_file {
    sqlite3_file base;
    struct speculative_vfs *vfs;
};

static struct speculative_vfs *vfs_of(sqlite3_file *f)
{
    return ((struct speculative_file *)(void *)f)->vfs;
}

static const struct page_layer *layer_of(const struct list *link)
{
    return CONTAINER_OF(link, const struct page_layer, link);
}

static int copy_slot(const struct page_layer *l, uint32_t slot, uint8_t *ret_page)
{
    const uint8_t *page;
    int rc = page_layer_read(l, slot, ret_page, &page);

    if (rc == SQLITE_OK && page != ret_page) {
        memcpy(ret_page, page, PAGE_BYTES);
    }
    return rc;
}

/* Reads a page as it was before the running transaction. */
static int read_sealed(const struct speculative_vfs *v, uint32_t number, uint8_t *ret_page)
{
    for (const struct list *link = v->layers->prev; link != v->layers; link = link->prev) {
        const struct layer_page *page = page_layer_find(layer_of(link), number);

        if (page != NULL) {
            return copy_slot(layer_of(link), page->slot, ret_page);
        }
    }
    if (number <= page_writer_pages(v->pages)) {
        int rc = page_writer_read(v->pages, number, ret_page);

        /* If a rollback cannot read a page again, SQLite discards its cache only after an I/O error. */
        return rc == SQLITE_NOMEM ? SQLITE_IOERR_NOMEM : rc;
    }
    memset(ret_page, 0, PAGE_BYTES);
    return SQLITE_OK;
}

/* ---- the database file ---- */

static int database_read(sqlite3_file *f, void *p, int n, sqlite3_int64 at)
{
    uint32_t number = (uint32_t)(at / PAGE_BYTES) + 1;
    uint8_t page[PAGE_BYTES];

    if (n == PAGE_BYTES) {
        return read_sealed(vfs_of(f), number, p);
    }
    if (at % PAGE_BYTES + n > PAGE_BYTES) {
        return SQLITE_IOERR_READ;
    }
    int rc = read_sealed(vfs_of(f), number, page);
    if (rc == SQLITE_OK) {
        memcpy(p, page + at % PAGE_BYTES, (size_t)n);
    }
    return rc;
}

static int database_write(UNUSED sqlite3_file *f, UNUSED const void *p, UNUSED int n, UNUSED sqlite3_int64 at)
{
    return SQLITE_READONLY;
}

static int database_size(sqlite3_file *f, sqlite3_int64 *ret_size)
{
    const struct speculative_vfs *v = vfs_of(f);
    uint32_t pages =
        list_empty(v->layers) ? page_writer_pages(v->pages) : layer_of(v->layers->prev)->database_pages;

    *ret_size = (sqlite3_int64)pages * PAGE_BYTES;
    return SQLITE_OK;
}

/* Passes our own controls on to the VFS of the real database, which handles damaged pages and encryption. */
static int database_control(sqlite3_file *f, int op, void *p)
{
    return op >= VFS_LAYER_OWN_CONTROLS
               ? sqlite3_file_control(page_writer_connection(vfs_of(f)->pages), "main", op, p)
               : SQLITE_NOTFOUND;
}

static int map_index(sqlite3_file *f, int i, UNUSED int bytes, UNUSED int extend, void volatile **ret_region)
{
    struct wal_index *index = &vfs_of(f)->index;

    while (index->regions <= (size_t)i) {
        if (!wal_index_grow(index)) {
            return SQLITE_IOERR_NOMEM;
        }
    }
    *ret_region = index->region[i];
    return SQLITE_OK;
}

/* The next connection begins with an empty WAL. */
static int database_close(sqlite3_file *f)
{
    struct speculative_vfs *v = vfs_of(f);

    speculative_vfs_drop_open(v);
    wal_index_close(&v->index);
    v->index = (struct wal_index){.regions = 0};
    v->sealed = 0;
    return SQLITE_OK;
}

/* ---- the WAL ---- */

static bool is_page_of(uint32_t frame, sqlite3_int64 at)
{
    return frame > 0 && at == wal_frame_offset(frame) + WAL_FRAME_HEADER_BYTES;
}

/* Besides pages, SQLite reads whole frames only to recompute their checksums. Nothing verifies those, so a
 * frame needs only the right page number. */
static int wal_read(sqlite3_file *f, void *p, int n, sqlite3_int64 at)
{
    const struct speculative_vfs *v = vfs_of(f);
    uint32_t frame = (uint32_t)wal_frame_at((uint64_t)at);

    if (is_page_of(frame, at)) {
        assert(n == PAGE_BYTES);
        return frame > v->sealed ? copy_slot(v->open, frame - v->sealed - 1, p)
                                 : read_sealed(v, v->numbers[frame - 1], p);
    }
    memset(p, 0, (size_t)n);
    if (n == WAL_FRAME_BYTES) {
        memcpy(p, &(uint32_t){htobe32(v->numbers[frame - 1])}, sizeof(uint32_t));
    }
    return SQLITE_OK;
}

static int wal_write(sqlite3_file *f, const void *p, int n, sqlite3_int64 at)
{
    struct speculative_vfs *v = vfs_of(f);
    uint32_t frame = (uint32_t)wal_frame_at((uint64_t)at);

    if (frame == 0) { /* the WAL restarts */
        v->sealed = 0;
        return SQLITE_OK;
    }
    assert(frame > v->sealed);
    if (!is_page_of(frame, at)) {
        assert(n == WAL_FRAME_HEADER_BYTES);
        if (!array_grow(&v->numbers, frame - 1, &v->numbers_cap, sizeof *v->numbers)) {
            return SQLITE_IOERR_NOMEM;
        }
        v->numbers[frame - 1] = get_be32(p);
        return SQLITE_OK;
    }
    assert(n == PAGE_BYTES);
    if (v->open == NULL && (v->open = page_layer_new(v->layer.under, v->layer_bytes)) == NULL) {
        return SQLITE_IOERR_NOMEM;
    }
    return page_layer_write(v->open, frame - v->sealed - 1, p);
}

/* ---- both: there is no disk, and no other connection ---- */

/* Without this flag, SQLite would write the last frame of each commit twice. */
static int characteristics(UNUSED sqlite3_file *f)
{
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

#define COMMON_METHODS                                                                                       \
    .xTruncate = idle_truncate, .xSync = idle_succeed, .xLock = idle_succeed, .xUnlock = idle_succeed,       \
    .xCheckReservedLock = idle_check_lock, .xSectorSize = idle_sector_size,                                  \
    .xDeviceCharacteristics = characteristics

static const sqlite3_io_methods database_methods = {
    COMMON_METHODS,
    .iVersion = 2,
    .xClose = database_close,
    .xRead = database_read,
    .xWrite = database_write,
    .xFileSize = database_size,
    .xFileControl = database_control,
    .xShmMap = map_index,
    .xShmLock = idle_index_lock,
    .xShmBarrier = idle_barrier,
    .xShmUnmap = idle_succeed,
};

static const sqlite3_io_methods wal_methods = {
    COMMON_METHODS,      .iVersion = 1,          .xClose = idle_close,         .xRead = wal_read,
    .xWrite = wal_write, .xFileSize = idle_size, .xFileControl = idle_control,
};

/* Temporary files are real. */
static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct speculative_vfs *v = (struct speculative_vfs *)(void *)vfs;

    if ((flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) == 0) {
        return vfs_layer_pass(&v->layer, name, file, flags, ret_flags);
    }
    *(struct speculative_file *)(void *)file = (struct speculative_file){
        .base.pMethods = (flags & SQLITE_OPEN_WAL) != 0 ? &wal_methods : &database_methods, .vfs = v};
    if (ret_flags != NULL) {
        *ret_flags = flags;
    }
    return SQLITE_OK;
}

int speculative_vfs_new(const char *under, struct page_writer *pages, struct list *layers,
                        uint64_t layer_bytes, struct speculative_vfs **ret_vfs, struct error *e)
{
    static const sqlite3_io_methods unused = {.iVersion = 0};
    struct vfs_layer *layer;

    TRY(vfs_layer_new(sizeof(struct speculative_vfs), under, "speculative", open_file,
                      sizeof(struct speculative_file), &unused, &layer, e));
    layer->vfs.xDelete = idle_delete;
    layer->vfs.xAccess = idle_access;
    struct speculative_vfs *v = *ret_vfs = (struct speculative_vfs *)(void *)layer;
    v->pages = pages;
    v->layers = layers;
    v->layer_bytes = layer_bytes;
    return 0;
}

void speculative_vfs_free(struct speculative_vfs *v)
{
    if (v != NULL) {
        free(v->numbers);
        vfs_layer_free(&v->layer);
    }
}

const char *speculative_vfs_name(const struct speculative_vfs *v)
{
    return v->layer.name;
}

struct page_layer *speculative_vfs_seal(struct speculative_vfs *v, sqlite3 *db)
{
    const struct wal_commit commit = wal_index_last_commit(db);
    struct page_layer *l = v->open;

    assert(l != NULL && commit.frames > v->sealed);
    if (!page_layer_seal(l, v->numbers + v->sealed, commit.frames - v->sealed, commit.database_pages)) {
        return NULL;
    }
    list_push(v->layers, &l->link);
    v->open = NULL;
    v->sealed = commit.frames;
    if (v->sealed >= FRAMES_MAX) { /* the database file shows the sealed layers, too */
        wal_index_mark_copied(&v->index);
    }
    return l;
}

void speculative_vfs_drop_open(struct speculative_vfs *v)
{
    page_layer_free(v->open);
    v->open = NULL;
}
