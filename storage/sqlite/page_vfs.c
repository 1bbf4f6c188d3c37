#include "storage/sqlite/page_vfs.h"

#include <assert.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/sqlite/frame_buffer.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/vfs_layer.h"
#include "storage/sqlite/wal_chain.h"
#include "storage/sqlite/wal_sums.h"
#include "storage/sqlite/write_quota.h"

enum {
    /* Opcodes for sqlite3_file_control() that no other VFS has. */
    LAST_BAD = 0x51425044,
    MALFORMED = 0x514d414c,
    SYNC_OFTEN = 0x51534f46,
    NAME_COPY = 0x51435059,
    SYNC_BYTES = 1024 * 1024,
    HEADER_BYTES = 100,
};

struct page_vfs {
    struct vfs_layer layer;
    struct wal_sums wal;
    atomic_uint wal_users; /* open files */
    _Atomic uint64_t bad_pages;
    atomic_bool malformed;
    void (*watch)(void *ctx, uint64_t offset);
    void *watch_ctx;
    pthread_mutex_t lock; /* guards the rest */
    char last_bad[PAGE_VFS_TEXT_MAX];
    char copy[PATH_MAX]; /* of page_vfs_name_copy(), as SQLite will spell it */
};

struct page_file {
    struct vfs_layer_file file;
    struct page_vfs *vfs;
    bool is_wal, is_copy;
    struct frame_buffer frames; /* of a WAL: written by SQLite, not yet in the file */
    bool sync_often;            /* a database file: after each SYNC_BYTES */
    int unsynced;               /* bytes */
};

static struct page_file *self(sqlite3_file *f)
{
    return (struct page_file *)(void *)f;
}

static int report_bad_page(struct page_file *f, const char *what, uint64_t number)
{
    struct page_vfs *v = f->vfs;

    atomic_fetch_add(&v->bad_pages, 1);
    pthread_mutex_lock(&v->lock);
    shorten_printf(v->last_bad, sizeof v->last_bad, "%s %llu of %s fails its checksum", what,
                   (unsigned long long)number, f->file.name);
    pthread_mutex_unlock(&v->lock);
    return SQLITE_IOERR_DATA;
}

/* Reads and verifies one page. SQLite reads only pages that belong to the database, so a file that ends
 * before such a page has been truncated.
 *
 * SQLite gets zeros in place of the checksum, and keeps them when it writes the page to the WAL. Otherwise:
 * 1. A write changes one bit of the page, and the WAL has the page with its old checksum.
 * 2. The node is killed, and another program copies the WAL into the file.
 * 3. The page looks exactly as if the disk had flipped that bit. */
static int read_page(struct page_file *f, uint8_t *page, sqlite3_int64 offset)
{
    sqlite3_file *b = f->file.below;
    int rc = b->pMethods->xRead(b, page, PAGE_BYTES, offset);
    uint64_t number = (uint64_t)offset / PAGE_BYTES + 1;

    rc = rc == SQLITE_IOERR_SHORT_READ ? SQLITE_OK : rc;
    if (rc != SQLITE_OK || page_sum_ok(page, number)) {
        page_sum_clear(page);
        return rc;
    }
    memset(page, 0, PAGE_BYTES);
    return report_bad_page(f, "page", number);
}

static int read_pieces(struct page_file *f, uint8_t *p, int n, sqlite3_int64 offset)
{
    uint8_t page[PAGE_BYTES];
    int rc = SQLITE_OK;

    while (n > 0 && rc == SQLITE_OK) {
        int skip = (int)(offset % PAGE_BYTES), part = PAGE_BYTES - skip < n ? PAGE_BYTES - skip : n;

        rc = read_page(f, page, offset - skip);
        if (rc == SQLITE_OK) {
            memcpy(p, page + skip, (size_t)part);
        }
        p += part;
        offset += part;
        n -= part;
    }
    return rc;
}

/* Writes the buffered frames. Call before any other operation on the file. */
static int flush_frames(struct page_file *f)
{
    sqlite3_file *b = f->file.below;
    int n = (int)f->frames.used;

    if (n == 0) {
        return SQLITE_OK;
    }
    f->frames.used = 0;
    int rc = b->pMethods->xWrite(b, f->frames.bytes, n, (sqlite3_int64)f->frames.at);
    if (rc != SQLITE_OK) {
        wal_sums_forget(&f->vfs->wal, f->frames.at, (size_t)n);
    }
    return rc;
}

static int read_wal(struct page_file *f, void *p, int n, sqlite3_int64 offset)
{
    sqlite3_file *b = f->file.below;
    int rc = flush_frames(f);
    uint64_t frame;

    if (rc == SQLITE_OK) {
        rc = b->pMethods->xRead(b, p, n, offset);
    }
    bool is_cut_off = rc == SQLITE_IOERR_SHORT_READ && n == PAGE_BYTES;
    if ((rc == SQLITE_OK || is_cut_off) &&
        !wal_sums_read(&f->vfs->wal, (uint64_t)offset, p, (size_t)n, &frame)) {
        memset(p, 0, (size_t)n);
        rc = report_bad_page(f, "frame", frame);
    }
    return rc;
}

/* SQLite reads the checksum of a frame alone only in a commit: it has appended the last frame, and signs the
 * frames after the one that it reads. Unsigned frames up to that one are signed here. Otherwise:
 * 1. A large write fails, and is rolled back to its savepoint. The commit leaves unsigned frames
 *    (wal_chain.h).
 * 2. A checkpoint copies them and later frames, the log is compacted, and the node crashes.
 * 3. The recovery ends before the unsigned frames, and lays the older ones over the newer file.
 * If the commit ends before that frame, SQLite gets the checksum of the last frame, because its next
 * transaction continues the chain from there. */
static int read_chain_sum(struct page_file *f, void *p, sqlite3_int64 offset)
{
    uint64_t asked = wal_frame_at((uint64_t)offset), last = wal_frame_at(f->frames.end - 1);

    return wal_chain_complete(&f->file.base, asked < last ? asked : last, p);
}

static int page_read(sqlite3_file *file, void *p, int n, sqlite3_int64 offset)
{
    struct page_file *f = self(file);

    if (f->is_wal) {
        return wal_chain_is_sum((uint64_t)offset, (size_t)n) ? read_chain_sum(f, p, offset)
                                                             : read_wal(f, p, n, offset);
    }
    if (offset + n <= HEADER_BYTES) {
        return f->file.below->pMethods->xRead(f->file.below, p, n, offset);
    }
    return n == PAGE_BYTES && offset % PAGE_BYTES == 0 ? read_page(f, p, offset)
                                                       : read_pieces(f, p, n, offset);
}

static int write_frames(struct page_file *f, const void *p, int n, sqlite3_int64 offset)
{
    sqlite3_file *b = f->file.below;

    assert(f->is_wal);
    if (frame_buffer_add(&f->frames, p, (size_t)n, (uint64_t)offset)) {
        /* A commit frame is written before this call returns. Otherwise:
         * 1. SQLite publishes the transaction in the WAL index while its frames are only in this buffer.
         * 2. A reader or a checkpoint on another connection reads those frames from the file.
         * 3. It finds older bytes there, or none, instead of the committed pages. */
        return frame_buffer_due(&f->frames) ? flush_frames(f) : SQLITE_OK;
    }
    int rc = flush_frames(f);
    if (rc != SQLITE_OK) {
        return rc;
    }
    return b->pMethods->xWrite(b, p, n, offset);
}

static int write_wal(struct page_file *f, const void *p, int n, sqlite3_int64 offset)
{
    int rc = write_quota_take((uint64_t)n) ? write_frames(f, p, n, offset) : SQLITE_FULL;

    if (rc != SQLITE_OK) {
        wal_sums_forget(&f->vfs->wal, (uint64_t)offset, (size_t)n);
        return rc;
    }
    return wal_sums_written(&f->vfs->wal, (uint64_t)offset, p, (size_t)n) ? SQLITE_OK : SQLITE_IOERR_NOMEM;
}

static void announce_change(const struct page_file *f, sqlite3_int64 from, sqlite3_int64 to)
{
    const struct page_vfs *v = f->vfs;

    for (sqlite3_int64 at = from; !f->is_copy && v->watch != NULL && at < to; at += PAGE_BYTES) {
        v->watch(v->watch_ctx, (uint64_t)at);
    }
}

/* SQLite writes whole pages to a database file. */
static int page_write(sqlite3_file *file, const void *p, int n, sqlite3_int64 offset)
{
    struct page_file *f = self(file);
    sqlite3_file *b = f->file.below;
    uint8_t page[PAGE_BYTES];
    int rc = SQLITE_OK;

    if (f->is_wal) {
        return write_wal(f, p, n, offset);
    }
    if (n % PAGE_BYTES != 0 || offset % PAGE_BYTES != 0) {
        return SQLITE_IOERR_WRITE;
    }
    announce_change(f, offset, offset + n);
    for (int at = 0; at < n && rc == SQLITE_OK; at += PAGE_BYTES) {
        memcpy(page, (const uint8_t *)p + at, PAGE_BYTES);
        page_sum_set(page, (uint64_t)(offset + at) / PAGE_BYTES + 1);
        rc = b->pMethods->xWrite(b, page, PAGE_BYTES, offset + at);
    }
    f->unsynced += f->sync_often ? n : 0;
    if (rc == SQLITE_OK && f->unsynced >= SYNC_BYTES) {
        f->unsynced = 0;
        rc = b->pMethods->xSync(b, SQLITE_SYNC_NORMAL);
    }
    return rc;
}

static int page_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct page_file *f = self(file);
    int rc = flush_frames(f);
    sqlite3_int64 end;

    if (f->is_wal) {
        wal_sums_cut(&f->vfs->wal, (uint64_t)size);
    } else if ((rc = f->file.below->pMethods->xFileSize(f->file.below, &end)) == SQLITE_OK) {
        announce_change(f, size - size % PAGE_BYTES, end);
    }
    if (rc != SQLITE_OK) {
        return rc;
    }
    return f->file.below->pMethods->xTruncate(f->file.below, size);
}

static int page_sync(sqlite3_file *file, int flags)
{
    struct page_file *f = self(file);
    int rc = flush_frames(f);

    if (rc != SQLITE_OK) {
        return rc;
    }
    return f->file.below->pMethods->xSync(f->file.below, flags);
}

static int page_file_size(sqlite3_file *file, sqlite3_int64 *ret_size)
{
    struct page_file *f = self(file);
    int rc = flush_frames(f);

    if (rc != SQLITE_OK) {
        return rc;
    }
    return f->file.below->pMethods->xFileSize(f->file.below, ret_size);
}

static int page_close(sqlite3_file *file)
{
    struct page_file *f = self(file);

    if (f->is_wal && atomic_fetch_sub(&f->vfs->wal_users, 1) == 1) {
        wal_sums_cut(&f->vfs->wal, 0); /* the next connection that opens the WAL recovers it */
    }
    frame_buffer_free(&f->frames); /* buffered frames belong to a rolled-back transaction */
    return f->file.below->pMethods->xClose(f->file.below);
}

static int name_copy(struct page_vfs *v, const char *path)
{
    sqlite3_vfs *under = v->layer.under;
    char full[sizeof v->copy] = "";
    int rc = under->xFullPathname(under, path, sizeof full, full) & 0xff;

    if (rc == SQLITE_OK) {
        pthread_mutex_lock(&v->lock);
        memcpy(v->copy, full, sizeof full);
        pthread_mutex_unlock(&v->lock);
    }
    return rc;
}

static int page_control(sqlite3_file *file, int op, void *p)
{
    struct page_file *f = self(file);
    struct page_vfs *v = f->vfs;

    if (op == SYNC_OFTEN) {
        f->sync_often = true;
        return SQLITE_OK;
    }
    if (op == NAME_COPY) {
        return name_copy(v, *(const char **)p);
    }
    if (op == MALFORMED) {
        atomic_store(&v->malformed, true);
        return SQLITE_OK;
    }
    if (op != LAST_BAD) {
        return f->file.below->pMethods->xFileControl(f->file.below, op, p);
    }
    pthread_mutex_lock(&v->lock);
    snprintf(p, PAGE_VFS_TEXT_MAX, "%s", v->last_bad);
    pthread_mutex_unlock(&v->lock);
    return SQLITE_OK;
}

static const sqlite3_io_methods methods = {
    .xClose = page_close,
    .xRead = page_read,
    .xWrite = page_write,
    .xTruncate = page_truncate,
    .xSync = page_sync,
    .xFileSize = page_file_size,
    .xFileControl = page_control,
};

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct page_vfs *v = (struct page_vfs *)(void *)vfs;
    struct page_file *f = self(file);

    if ((flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) == 0) {
        return v->layer.under->xOpen(v->layer.under, name, file, flags, ret_flags);
    }
    *f = (struct page_file){.vfs = v, .is_wal = (flags & SQLITE_OPEN_WAL) != 0};
    pthread_mutex_lock(&v->lock);
    f->is_copy = name != NULL && strcmp(name, v->copy) == 0;
    pthread_mutex_unlock(&v->lock);
    int rc = vfs_layer_open(&v->layer, name, &f->file, flags, ret_flags);
    if (rc == SQLITE_OK && f->is_wal) {
        atomic_fetch_add(&v->wal_users, 1);
    }
    return rc;
}

int page_vfs_new(const char *under, struct page_vfs **ret_vfs, struct error *e)
{
    struct vfs_layer *layer;
    TRY(vfs_layer_new(sizeof(struct page_vfs), under, "page", vfs_open, sizeof(struct page_file), &methods,
                      &layer, e));
    *ret_vfs = (struct page_vfs *)(void *)layer;
    pthread_mutex_init(&(*ret_vfs)->lock, NULL);
    wal_sums_init(&(*ret_vfs)->wal);
    return 0;
}

void page_vfs_free(struct page_vfs *v)
{
    if (v != NULL) {
        wal_sums_close(&v->wal);
        pthread_mutex_destroy(&v->lock);
        vfs_layer_free(&v->layer);
    }
}

const char *page_vfs_name(const struct page_vfs *v)
{
    return v->layer.name;
}

void page_vfs_watch(struct page_vfs *v, void (*watch)(void *ctx, uint64_t offset), void *ctx)
{
    v->watch = watch;
    v->watch_ctx = ctx;
}

void page_vfs_announce_replacement(const struct page_vfs *v)
{
    if (v->watch != NULL) {
        v->watch(v->watch_ctx, PAGE_VFS_WHOLE_FILE);
    }
}

uint64_t page_vfs_bad_pages(const struct page_vfs *v)
{
    return atomic_load(&v->bad_pages);
}

void page_vfs_note_malformed(sqlite3 *db)
{
    sqlite3_file_control(db, "main", MALFORMED, NULL);
}

bool page_vfs_is_malformed(const struct page_vfs *v)
{
    return atomic_load(&v->malformed);
}

bool page_vfs_take_malformed(struct page_vfs *v)
{
    return atomic_exchange(&v->malformed, false);
}

bool page_vfs_last_bad(sqlite3 *db, char ret_text[PAGE_VFS_TEXT_MAX])
{
    ret_text[0] = '\0';
    return sqlite3_file_control(db, "main", LAST_BAD, ret_text) == SQLITE_OK && ret_text[0] != '\0';
}

void page_vfs_sync_often(sqlite3 *db)
{
    sqlite3_file_control(db, "main", SYNC_OFTEN, NULL);
}

void page_vfs_name_copy(sqlite3 *db, const char *path)
{
    sqlite3_file_control(db, "main", NAME_COPY, (void *)&path);
}
