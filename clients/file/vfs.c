#include "clients/file/vfs.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/list.h"
#include "base/object.h"
#include "clients/file/pages.h"
#include "clients/file/process.h"

enum { HOSTS_MAX = 8 };
enum { VERSIONS_AT = 18, COUNTER_AT = 24, COUNTER_BYTES = 16 }; /* in the header of a database */

struct host {
    struct vfs_host sqlite;
    sqlite3_vfs local;          /* as it was */
    sqlite3_io_methods journal; /* those of its temporary files, without syncs */
};

struct connection {
    struct list link;
    struct host *host;
    struct pages *pages;
    const char *journal, *wal; /* SQLite passes these very pointers as names */
    uint64_t max_age_ms;
    int lock;
    int64_t seen_tag; /* the state that SQLite has in its own cache; 0: it must drop that */
    bool has_moved, was_wal, is_exclusive, has_own_mode, has_reported;
};

struct file {
    sqlite3_file base;
    struct connection *c;
};

/* Under process_lock(). Hosts are only added, each before its VFS is changed. */
static struct host hosts[HOSTS_MAX];
static struct list connections = {&connections, &connections};
/* The cache and the TLS session of the connection that was closed last: PHP opens one for each request. */
static struct pages *_Atomic idle;
static atomic_flag has_written;

static struct connection *connection_of(sqlite3_file *f)
{
    return ((struct file *)f)->c;
}

/* A transaction reports its first error. Only IOERR and FULL make SQLite give up the transaction. */
static int fail(struct connection *c, const struct error *e, int code)
{
    if (!c->has_reported) {
        c->host->sqlite.report(c->pages->calls.name, e);
    }
    c->has_reported = true;
    c->seen_tag = 0;
    return e->code == Q_NO_SPACE ? SQLITE_FULL : code;
}

/* A program may end without closing its connections. */
static void stop_leases(void)
{
    process_lock();
    LIST_EACH (&connections, at) {
        lease_stop(&CONTAINER_OF(at, struct connection, link)->pages->lease);
    }
    process_unlock();
}

/* ---- an open file ---- */

static int file_read(sqlite3_file *f, void *to, int n, sqlite3_int64 at)
{
    struct connection *c = connection_of(f);
    struct error e;

    if (c->lock == SQLITE_LOCK_NONE && at == 0 && n < 512) { /* SQLite reads the header again under a lock */
        memset(to, 0, (size_t)n);
        return SQLITE_IOERR_SHORT_READ;
    }
    /* SQLite keeps its cache if these bytes are as before, which they can be in another state. */
    if (c->has_moved && at == COUNTER_AT && n == COUNTER_BYTES) {
        memset(to, 0xfe, COUNTER_BYTES);
        return SQLITE_OK;
    }
    if (c->lock == SQLITE_LOCK_NONE) {
        error_set(&e, Q_INVALID, "it cannot be opened with nolock=1 or immutable=1");
        return fail(c, &e, SQLITE_IOERR_READ);
    }
    if (pages_read(c->pages, to, (size_t)n, at, &e) != 0) {
        return fail(c, &e, SQLITE_IOERR_READ);
    }
    return at + n > c->pages->size ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
}

static int file_write(sqlite3_file *f, const void *bytes, int n, sqlite3_int64 at)
{
    struct connection *c = connection_of(f);
    struct error e;
    int rv = pages_write(c->pages, bytes, (size_t)n, at, &e);

    if (rv == 0 && at == 0 && n > VERSIONS_AT && ((const uint8_t *)bytes)[VERSIONS_AT] == 2) {
        c->was_wal = true; /* a copy of a database in WAL mode has no WAL here */
        rv = pages_write(c->pages, "\1\1", 2, VERSIONS_AT, &e);
    }
    return rv == 0 ? SQLITE_OK : fail(c, &e, SQLITE_IOERR_WRITE);
}

static int file_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    struct connection *c = connection_of(f);
    struct error e;

    return pages_truncate(c->pages, size, &e) == 0 ? SQLITE_OK : fail(c, &e, SQLITE_IOERR_TRUNCATE);
}

/* Without a lock, the size makes SQLite read, which says why it cannot. */
static int file_size(sqlite3_file *f, sqlite3_int64 *ret_size)
{
    const struct connection *c = connection_of(f);

    *ret_size = c->lock != SQLITE_LOCK_NONE ? c->pages->size : PAGES_BYTES;
    return SQLITE_OK;
}

/* With locking_mode = EXCLUSIVE, SQLite never gives up its first lock, so no other writer may commit. */
static int file_lock(sqlite3_file *f, int level)
{
    struct connection *c = connection_of(f);
    bool begins = c->lock == SQLITE_LOCK_NONE;
    struct error e;
    int rv = 0;

    if (begins) {
        c->has_reported = false;
        rv = pages_begin(c->pages, c->is_exclusive ? 0 : c->max_age_ms, &e);
    }
    if (rv == 0 && (level >= SQLITE_LOCK_RESERVED || c->is_exclusive)) {
        if (!atomic_flag_test_and_set(&has_written)) {
            atexit(stop_leases); /* OpenSSL is loaded by now, so its own handler runs later */
        }
        rv = pages_reserve(c->pages, &e);
        rv = rv == Q_DENIED && level == SQLITE_LOCK_SHARED ? 0 : rv; /* an account may only read */
    }
    switch (rv) {
    case 0: break;
    case Q_BUSY: return SQLITE_BUSY;
    case Q_CONFLICT: return begins ? SQLITE_BUSY : SQLITE_BUSY_SNAPSHOT;
    case Q_DENIED: return fail(c, &e, begins ? SQLITE_AUTH : SQLITE_READONLY);
    default: return fail(c, &e, SQLITE_IOERR_LOCK);
    }
    if (begins) {
        c->has_moved = c->seen_tag != c->pages->state.tag || c->was_wal;
        c->seen_tag = c->pages->state.tag;
        c->was_wal = false;
    }
    c->lock = level > c->lock ? level : c->lock;
    return SQLITE_OK;
}

static int file_unlock(sqlite3_file *f, int level)
{
    struct connection *c = connection_of(f);

    pages_roll_back(c->pages);
    c->lock = level < c->lock ? level : c->lock;
    return SQLITE_OK;
}

/* Never SQLITE_BUSY: SQLite has ended the transaction, and a repeated COMMIT would succeed without it. */
static int commit(struct connection *c, bool is_last_phase)
{
    struct error e;

    if (pages_commit(c->pages, !is_last_phase || c->is_exclusive, &e) != 0) {
        return fail(c, &e, SQLITE_IOERR_FSYNC);
    }
    c->seen_tag = is_last_phase ? c->pages->state.tag : 0;
    return SQLITE_OK;
}

/* WORDS: the answer, the name, and the value or NULL. SQLITE_NOTFOUND leaves the PRAGMA to SQLite. */
static int pragma(struct connection *c, char **words)
{
    const char *name = words[1], *value = words[2];

    if (strcasecmp(name, "quorate_max_age") == 0) {
        if (value != NULL && !process_read_number(value, &c->max_age_ms)) {
            words[0] = c->host->sqlite.mprintf("quorate_max_age takes a whole number of milliseconds");
            return SQLITE_ERROR;
        }
        words[0] = c->host->sqlite.mprintf("%llu", (unsigned long long)c->max_age_ms);
        return SQLITE_OK;
    }
    if (strcasecmp(name, "locking_mode") == 0 && value != NULL) {
        c->is_exclusive =
            strcasecmp(value, "exclusive") == 0 || (c->is_exclusive && strcasecmp(value, "normal") != 0);
    }
    if (strcasecmp(name, "journal_mode") != 0) {
        return SQLITE_NOTFOUND;
    }
    /* Readers and the writer do not wait for each other, as in WAL mode. */
    c->has_own_mode = value != NULL ? strncasecmp(value, "w", 1) != 0 : c->has_own_mode;
    if (c->has_own_mode) {
        return SQLITE_NOTFOUND;
    }
    words[0] = c->host->sqlite.mprintf("wal");
    return SQLITE_OK;
}

/* SQLITE_FCNTL_SYNC also comes in a rollback. But with a super-journal, which is then its argument, SQLite
 * ignores errors of the second phase, so such a commit happens in the first. */
static int file_control(sqlite3_file *f, int op, void *arg)
{
    switch (op) {
    case SQLITE_FCNTL_SYNC: return arg != NULL ? commit(connection_of(f), false) : SQLITE_OK;
    case SQLITE_FCNTL_COMMIT_PHASETWO: return commit(connection_of(f), true);
    case SQLITE_FCNTL_PRAGMA: return pragma(connection_of(f), arg);
    default: return SQLITE_NOTFOUND;
    }
}

static int file_close(sqlite3_file *f)
{
    struct connection *c = connection_of(f);

    process_lock();
    list_remove(&c->link);
    process_unlock();
    pages_disown(c->pages);
    pages_free(atomic_exchange(&idle, c->pages));
    free(c);
    return SQLITE_OK;
}

static int no_sync(UNUSED sqlite3_file *f, UNUSED int flags)
{
    return SQLITE_OK;
}

static int file_is_reserved(UNUSED sqlite3_file *f, int *ret_is)
{
    *ret_is = 0; /* SQLite asks only about a journal that it has found */
    return SQLITE_OK;
}

static int file_characteristics(UNUSED sqlite3_file *f)
{
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

static const sqlite3_io_methods methods = {
    1, file_close, file_read, file_write, file_truncate, no_sync, file_size, file_lock, file_unlock,
    /* Without a size of sectors, SQLite takes 4096. */
    file_is_reserved, file_control, .xDeviceCharacteristics = file_characteristics};

/* ---- which files ---- */

/* VFS may be a program's copy of one that was changed. */
static struct host *host_of(const sqlite3_vfs *vfs)
{
    struct host *found = hosts;

    process_lock();
    for (struct host *h = hosts; h < hosts + HOSTS_MAX; h++) {
        found = h->sqlite.vfs != NULL && h->local.xRandomness == vfs->xRandomness ? h : found;
    }
    process_unlock();
    return found;
}

/* True if PATH names the journal or the WAL of a file of the cluster. */
static bool is_side_file(const char *path)
{
    bool found = false;

    process_lock();
    LIST_EACH (&connections, at) {
        const struct connection *c = CONTAINER_OF(at, struct connection, link);

        found = found || path == c->journal || path == c->wal;
    }
    process_unlock();
    return found;
}

static int open_remote(struct host *h, const char *path, const char *name, sqlite3_file *f)
{
    struct connection *c = calloc(1, sizeof *c);
    struct error e;

    f->pMethods = NULL;
    if (c == NULL) {
        return SQLITE_NOMEM;
    }
    c->pages = atomic_exchange(&idle, NULL);
    if (c->pages != NULL && strcmp(c->pages->calls.name, name) != 0) {
        pages_free(atomic_exchange(&idle, c->pages));
        c->pages = NULL;
    }
    if (c->pages == NULL && pages_new(name, process_settings()->cache_bytes, &c->pages, &e) != 0) {
        h->sqlite.report(path, &e);
        free(c);
        return SQLITE_CANTOPEN;
    }
    c->host = h;
    c->journal = h->sqlite.filename_journal(path);
    c->wal = h->sqlite.filename_wal(path);
    c->max_age_ms = process_settings()->max_age_ms;
    process_lock();
    list_push(&connections, &c->link);
    process_unlock();
    *(struct file *)f = (struct file){{&methods}, c};
    return SQLITE_OK;
}

/* The default VFS reads the link: to close a descriptor of our own would drop the locks of the process. */
static int open_database(struct host *h, sqlite3_vfs *vfs, const char *path, sqlite3_file *f, int flags,
                         int *ret_flags)
{
    char line[3 + sizeof VFS_LINK + CALLS_NAME_MAX + 1] = "";
    const char *name = h->sqlite.uri_parameter(path, "quorate");

    if (name != NULL) {
        if (ret_flags != NULL) {
            *ret_flags = flags;
        }
        return open_remote(h, path, name, f);
    }
    TRY(h->local.xOpen(vfs, path, f, flags, ret_flags));
    f->pMethods->xRead(f, line, sizeof line - 1, 0);
    const char *text =
        line + (strncmp(line, "\xef\xbb\xbf", 3) == 0 ? 3 : 0); /* an editor's byte order mark */
    if (strncmp(text, VFS_LINK, strlen(VFS_LINK)) != 0) {
        return SQLITE_OK;
    }
    f->pMethods->xClose(f);
    line[strcspn(line, "\r\n")] = '\0';
    return open_remote(h, path, text + strlen(VFS_LINK), f);
}

static int open_journal(struct host *h, sqlite3_vfs *vfs, sqlite3_file *f, int *ret_flags)
{
    int flags =
        SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_EXCLUSIVE | SQLITE_OPEN_DELETEONCLOSE;

    TRY(h->local.xOpen(vfs, NULL, f, flags | SQLITE_OPEN_TEMP_JOURNAL, ret_flags));
    process_lock();
    if (h->journal.iVersion == 0) {
        h->journal = *f->pMethods;
        h->journal.xSync = no_sync;
    }
    process_unlock();
    f->pMethods = &h->journal;
    return SQLITE_OK;
}

static int vfs_open(sqlite3_vfs *vfs, const char *path, sqlite3_file *f, int flags, int *ret_flags)
{
    struct host *h = host_of(vfs);

    if (path != NULL && (flags & SQLITE_OPEN_MAIN_DB) != 0) {
        return open_database(h, vfs, path, f, flags, ret_flags);
    }
    if (!is_side_file(path)) {
        return h->local.xOpen(vfs, path, f, flags, ret_flags);
    }
    f->pMethods = NULL;
    return (flags & SQLITE_OPEN_WAL) != 0 ? SQLITE_CANTOPEN : open_journal(h, vfs, f, ret_flags);
}

static int vfs_delete(sqlite3_vfs *vfs, const char *path, int syncs)
{
    return is_side_file(path) ? SQLITE_OK : host_of(vfs)->local.xDelete(vfs, path, syncs);
}

static int vfs_access(sqlite3_vfs *vfs, const char *path, int flags, int *ret_has)
{
    *ret_has = 0;
    return is_side_file(path) ? SQLITE_OK : host_of(vfs)->local.xAccess(vfs, path, flags, ret_has);
}

bool vfs_install(const struct vfs_host *host)
{
    struct host *h = hosts;

    process_settings();
    process_lock();
    while (h < hosts + HOSTS_MAX && h->sqlite.vfs != NULL && h->local.xRandomness != host->vfs->xRandomness) {
        h++;
    }
    if (h < hosts + HOSTS_MAX && h->sqlite.vfs == NULL) {
        *h = (struct host){.sqlite = *host, .local = *host->vfs};
        host->vfs->xOpen = vfs_open;
        host->vfs->xDelete = vfs_delete;
        host->vfs->xAccess = vfs_access;
    }
    process_unlock();
    return h < hosts + HOSTS_MAX;
}
