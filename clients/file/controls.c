#include "clients/file/controls.h"

#include <stdlib.h>
#include <strings.h>

enum { MMAP_MAX = 0x7fff0000 }; /* SQLite's default upper limit */

/* A negative *ARG asks for the flag. */
static void get_or_set(bool *flag, int *arg)
{
    if (*arg < 0) {
        *arg = *flag;
    } else {
        *flag = *arg != 0;
    }
}

/* Returns the previous limit. A negative LIMIT changes nothing. */
static sqlite3_int64 swap_mmap_limit(struct controls *c, sqlite3_int64 limit)
{
    sqlite3_int64 before = c->mmap_limit;

    if (limit >= 0) {
        c->mmap_limit = limit < MMAP_MAX ? limit : MMAP_MAX;
    }
    return before;
}

void controls_set_mmap_size(struct controls *c, const char *value)
{
    sqlite3_int64 limit = strtoll(value, nullptr, strncasecmp(value, "0x", 2) == 0 ? 16 : 10);

    swap_mmap_limit(c, limit > 0 ? limit : 0);
}

/* Only an open file of the unix VFS can make the name. */
static int name_temporary_file(const struct controls *c, char **ret_name)
{
    constexpr int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_EXCLUSIVE |
                          SQLITE_OPEN_DELETEONCLOSE | SQLITE_OPEN_TEMP_JOURNAL;
    sqlite3_file *f = calloc(1, (size_t)c->vfs->szOsFile);
    int rc = f != nullptr ? c->open_local(c->vfs, nullptr, f, flags, nullptr) : SQLITE_NOMEM;

    if (rc == SQLITE_OK) {
        rc = f->pMethods->xFileControl(f, SQLITE_FCNTL_TEMPFILENAME, (void *)ret_name);
        f->pMethods->xClose(f);
    }
    free(f);
    return rc;
}

int controls_handle(struct controls *c, int lock, int op, void *arg)
{
    switch (op) {
    case SQLITE_FCNTL_LOCKSTATE: *(int *)arg = lock; break;
    case SQLITE_FCNTL_LAST_ERRNO:
    case SQLITE_FCNTL_HAS_MOVED:
    case SQLITE_FCNTL_EXTERNAL_READER: *(int *)arg = 0; break;
    case SQLITE_FCNTL_SIZE_HINT:
    case SQLITE_FCNTL_CHUNK_SIZE: break;
    case SQLITE_FCNTL_PERSIST_WAL: get_or_set(&c->persists_wal, arg); break;
    case SQLITE_FCNTL_POWERSAFE_OVERWRITE: get_or_set(&c->is_powersafe, arg); break;
    case SQLITE_FCNTL_MMAP_SIZE: *(sqlite3_int64 *)arg = swap_mmap_limit(c, *(sqlite3_int64 *)arg); break;
    case SQLITE_FCNTL_VFSNAME: *(char **)arg = c->host->mprintf("%s", c->vfs->zName); break;
    case SQLITE_FCNTL_TEMPFILENAME: return name_temporary_file(c, (char **)arg);
    default: return SQLITE_NOTFOUND;
    }
    return SQLITE_OK;
}
