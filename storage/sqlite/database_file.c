#include "storage/sqlite/database_file.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>

#include <sqlite3.h>

#include "storage/sqlite/dispatch.h"
#include "storage/sqlite/pristine.h"

struct database_file {
    pthread_mutex_t lock; /* SQLite's files are for one thread at a time */
    const char *path;     /* from sqlite3_create_filename(); the VFS keeps the pointer */
    sqlite3_file *file;   /* allocated directly after this struct */
};

/* Sets E to the cause of the VFS's last failure. */
static int database_file_failed(const struct database_file *d, const char *what, struct error *e)
{
    sqlite3_vfs *vfs = pristine_find_vfs(NULL);
    int why = vfs->xGetLastError != NULL ? vfs->xGetLastError(vfs, 0, NULL) : 0;

    return error_errno(e, why != 0 ? why : EIO, "cannot %s %s", what, d->path);
}

int database_file_open(const char *path, struct database_file **ret_database, struct error *e)
{
    WITH_SQLITE(LINKED_SQLITE);
    sqlite3_vfs *vfs = pristine_find_vfs(NULL);
    struct database_file *d = calloc(1, sizeof *d + (size_t)vfs->szOsFile);

    if (d == NULL || (d->path = sqlite3_create_filename(path, "", "", 0, NULL)) == NULL) {
        free(d);
        return error_set(e, Q_NOMEM, "cannot open %s: out of memory", path);
    }
    pthread_mutex_init(&d->lock, NULL);
    d->file = (sqlite3_file *)(d + 1);
    int rc = vfs->xOpen(vfs, d->path, d->file, SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_READONLY, NULL);
    if (rc != SQLITE_OK) {
        int rv = database_file_failed(d, "open", e);
        database_file_close(d);
        return rv;
    }
    *ret_database = d;
    return 0;
}

void database_file_close(struct database_file *d)
{
    if (d != NULL) {
        WITH_SQLITE(LINKED_SQLITE);
        if (d->file->pMethods != NULL) {
            d->file->pMethods->xClose(d->file);
        }
        pthread_mutex_destroy(&d->lock);
        sqlite3_free_filename(d->path);
        free(d);
    }
}

int database_file_size(struct database_file *d, uint64_t *ret_size, struct error *e)
{
    sqlite3_int64 size;

    pthread_mutex_lock(&d->lock);
    int rc = d->file->pMethods->xFileSize(d->file, &size);
    pthread_mutex_unlock(&d->lock);
    if (rc != SQLITE_OK) {
        return database_file_failed(d, "get the size of", e);
    }
    *ret_size = (uint64_t)size;
    return 0;
}

int database_file_read(struct database_file *d, uint64_t offset, void *p, size_t n, size_t *ret_n,
                       struct error *e)
{
    uint64_t size;

    assert(n <= INT_MAX);
    pthread_mutex_lock(&d->lock);
    int rc = d->file->pMethods->xRead(d->file, p, (int)n, (sqlite3_int64)offset);
    pthread_mutex_unlock(&d->lock);
    if (rc == SQLITE_OK) {
        *ret_n = n;
        return 0;
    }
    if (rc != SQLITE_IOERR_SHORT_READ) {
        return database_file_failed(d, "read", e);
    }
    TRY(database_file_size(d, &size, e));
    *ret_n = size > offset ? (size_t)(size - offset) : 0;
    *ret_n = *ret_n < n ? *ret_n : n;
    return 0;
}
