#include "cli/file/file_copy.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/backup/restore_file.h"
#include "cli/common/files.h"
#include "cli/common/input.h"
#include "cli/common/progress.h"
#include "cli/file/file_source.h"
#include "cli/file/file_store.h"
#include "cli/file/file_users.h"
#include "clients/file/vfs.h"

/* The last error from the SQLite VFS that accesses the database files stored in the cluster. */
static struct error reported;

static void keep_report(const char *name, const struct error *e)
{
    error_set(&reported, e->code, "file %s: %s", name, e->text);
}

static int explain(sqlite3 *db, const char *what, struct error *e)
{
    return reported.code != Q_OK ? error_copy(e, &reported)
                                 : error_set(e, Q_INVALID, "%s: %s", what, sqlite3_errmsg(db));
}

static int take_number(void *ret_number, UNUSED int columns, char **values, UNUSED char **names)
{
    *(int64_t *)ret_number = strtoll(values[0], NULL, 10);
    return SQLITE_OK;
}

/* Opens the database PATH and runs SQL. RET_NUMBER gets the first column of the last result row. The caller
 * closes RET_DB even on error. */
static int open_with(const char *path, int flags, const char *sql, sqlite3 **ret_db, int64_t *ret_number,
                     struct error *e)
{
    bool is_open = sqlite3_open_v2(path, ret_db, flags, NULL) == SQLITE_OK &&
                   sqlite3_busy_timeout(*ret_db, 10000) == SQLITE_OK &&
                   sqlite3_exec(*ret_db, sql, take_number, ret_number, NULL) == SQLITE_OK;

    return is_open ? 0 : explain(*ret_db, path, e);
}

/* Starts BACKUP, and returns true if its target DB is still empty. Despite exclusive locking, another client
 * may have written to DB, because the lock is a lease that can expire. */
static bool is_still_empty(sqlite3_backup *backup, sqlite3 *db, int *ret_rc)
{
    sqlite3_file *f = NULL;
    sqlite3_int64 size = 0;

    *ret_rc = backup != NULL ? sqlite3_backup_step(backup, 0) : SQLITE_ERROR;
    if (*ret_rc == SQLITE_OK &&
        sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&f) == SQLITE_OK) {
        f->pMethods->xFileSize(f, &size);
    }
    return size == 0;
}

static int refuse_in_use(struct error *e)
{
    return error_append(e,
                        ", and its later commits would not reach the cluster: stop it, or import a copy from "
                        "sqlite3's .backup");
}

/* Copies the local database PATH, opened as DB[0], to the cluster's file NAME, opened as DB[1]. Exclusive
 * locking keeps other writers out between the check that NAME is empty and the end of the copy. */
static int copy_in(struct client *client, const char *name, const char *path, sqlite3 *db[2],
                   int64_t *ret_bytes, struct error *e)
{
    char uri[CALLS_NAME_MAX + 30];
    struct progress progress;
    int64_t pages = 0;
    bool is_new;
    int rc = SQLITE_OK;

    TRY(input_check_whole(path, e));
    if (file_users_check(path, e) != 0) {
        return refuse_in_use(e);
    }
    /* Open for writing, so that SQLite recovers a leftover WAL or journal. PATH is then self-contained. */
    TRY(open_with(path, SQLITE_OPEN_READWRITE,
                  "BEGIN; SELECT page_count * page_size FROM temp.pragma_page_count, temp.pragma_page_size",
                  &db[0], ret_bytes, e));
    TRY(file_store_create(client, name, &is_new, e));
    snprintf(uri, sizeof uri, "file:/-?quorate=%s", name);
    TRY(open_with(uri, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI,
                  "PRAGMA locking_mode = EXCLUSIVE; PRAGMA page_count", &db[1], &pages, e));
    sqlite3_backup *backup = pages > 0 ? NULL : sqlite3_backup_init(db[1], "main", db[0], "main");
    if (pages > 0 || !is_still_empty(backup, db[1], &rc)) {
        sqlite3_backup_finish(backup);
        return error_set(e, Q_CONFLICT, "the file %s is not empty: use another name, or delete it", name);
    }
    progress_begin(&progress, "pages", "copied");
    while (rc == SQLITE_OK && sqlite3_backup_remaining(backup) > PAGES_PART) {
        rc = sqlite3_backup_step(backup, PAGES_PART);
        pages += PAGES_PART;
        progress_step(&progress, (uint64_t)pages,
                      (uint64_t)(*ret_bytes / sqlite3_backup_pagecount(backup) * pages),
                      (uint64_t)*ret_bytes);
    }
    progress_end(&progress);
    /* The last step commits. A program may have started meanwhile. */
    int rv = file_users_check_visible(path, e);
    rc = rc == SQLITE_OK && rv == 0 ? sqlite3_backup_step(backup, -1) : rc;
    sqlite3_backup_finish(backup);
    if (rv != 0) {
        return refuse_in_use(e);
    }
    return rc == SQLITE_DONE ? 0 : explain(db[1], name, e);
}

int file_copy_in(struct client *client, const char *name, const char *path, int64_t *ret_bytes,
                 struct error *e)
{
    sqlite3 *db[2] = {NULL, NULL};

    /* Turn off the page cache, because the copy reads no page twice. */
    setenv("QUORATE_FILE_CACHE_BYTES", "0", 1);
    vfs_install(&(struct vfs_host){sqlite3_vfs_find, sqlite3_db_config, sqlite3_exec, sqlite3_mprintf,
                                   sqlite3_uri_parameter, sqlite3_filename_journal, sqlite3_filename_wal,
                                   .report = keep_report, .is_import = true});
    int rv = copy_in(client, name, path, db, ret_bytes, e);
    sqlite3_close(db[1]);
    sqlite3_close(db[0]);
    return rv;
}

static int write_file(const struct file_source *s, const char *path, struct error *e)
{
    uint8_t page[PAGES_BYTES];
    struct progress progress;
    struct files_draft draft;
    int rv = 0;

    TRY(files_begin(&draft, path, FILES_NEW, FILES_PRIVATE, e));
    progress_begin(&progress, "pages", "copied");
    for (int64_t at = 0; rv == 0 && at < s->size; at += PAGES_BYTES) {
        size_t n = s->size - at < PAGES_BYTES ? (size_t)(s->size - at) : PAGES_BYTES;

        rv = file_source_read(s, at, page, e);
        if (rv == 0 && fwrite(page, 1, n, draft.to) != n) {
            rv = error_errno(e, errno, "%s", path);
        }
        progress_step(&progress, (uint64_t)at / PAGES_BYTES, (uint64_t)at, (uint64_t)s->size);
    }
    progress_end(&progress);
    return files_end(&draft, rv, e);
}

int file_copy_out(const char *name, const char *dump, const char *path, int64_t *ret_bytes, struct error *e)
{
    struct file_source s;

    TRY(restore_file_check(path, e));
    int rv = file_source_open(&s, name, dump, e) == 0 ? write_file(&s, path, e) : (int)e->code;
    *ret_bytes = s.size;
    file_source_close(&s);
    return rv;
}
