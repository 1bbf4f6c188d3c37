/* pristine: opens connections as SQLite would in a process of its own. A host program may have turned on the
 * shared cache, or have another default VFS. Its automatic extensions run in each connection that is opened,
 * and may change any setting, make temporary tables and triggers, attach files, or write.
 *
 * The functions, collations and modules of extensions stay (functions.h). */
#ifndef QUORATE_STORAGE_SQLITE_PRISTINE_H
#define QUORATE_STORAGE_SQLITE_PRISTINE_H

#include <sqlite3.h>

/* Returns the VFS of that name, or NULL. If NAME is NULL, it is SQLite's own VFS for files. */
sqlite3_vfs *pristine_find_vfs(const char *name);

/* A flag for pristine_open(). Without it, the pinned SQLite has no table sqlite_dbpage: a statement that
 * names it must fail with the same error as on a node of 0.4.0. */
enum { PRISTINE_WITH_PAGES = 1 << 30 };

/* As sqlite3_open_v2(), for one thread at a time and with extended result codes. VFS is as above. */
int pristine_open(const char *path, int flags, const char *vfs, sqlite3 **ret_db);
/* True while this thread is in sqlite3_open_v2(), where only an extension writes. temp_vfs refuses that. */
bool pristine_is_opening(void);

/* Gives DB SQLite's defaults again for all that decides what a statement does. Reads no file. Returns
 * SQLite's code. */
int pristine_reset(sqlite3 *db);

#endif
