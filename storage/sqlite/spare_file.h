/* spare_file: a database file or a WAL that is opened in advance, for a later connection. That connection
 * then works even if another program has deleted or moved the file meanwhile.
 *
 * Threads: any. One connection at a time borrows the file. */
#ifndef QUORATE_STORAGE_SQLITE_SPARE_FILE_H
#define QUORATE_STORAGE_SQLITE_SPARE_FILE_H

#include <sqlite3.h>

struct spare_file;

/* Opens the existing file that SQLite has opened as NAME. TYPE is SQLITE_OPEN_MAIN_DB or SQLITE_OPEN_WAL.
 * Returns NULL after a failure. */
struct spare_file *spare_file_open(sqlite3_vfs *vfs, const char *name, int type);
void spare_file_close(struct spare_file *s); /* accepts NULL; the file must not be borrowed */

/* Returns the open file, or NULL if S is NULL, is borrowed already, or was opened under another NAME. */
sqlite3_file *spare_file_borrow(struct spare_file *s, const char *name);
/* In place of xClose(). */
void spare_file_give_back(struct spare_file *s);

#endif
