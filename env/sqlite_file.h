/* sqlite_file: checks a file that the user has named as a database, without SQLite.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_ENV_SQLITE_FILE_H
#define QUORATE_ENV_SQLITE_FILE_H

#include "base/error.h"

enum sqlite_file_kind {
    SQLITE_FILE_UNKNOWN, /* empty, unreadable or not a regular file: the code that opens it reports that */
    SQLITE_FILE_PLAIN,
    SQLITE_FILE_OTHER,
};
enum sqlite_file_kind sqlite_file_kind(const char *path);

/* Returns Q_INVALID if the database PATH ends inside a page. SQLite notices missing pages, but pads a partial
 * page with zeros. Call it before SQLite opens PATH: closing a file drops the process's locks on it. */
[[nodiscard]] int sqlite_file_check_whole(const char *path, struct error *e);
/* Checks that the SQLite file PATH holds its whole database. While in use and after a crash, a part is in the
 * -wal or -journal file. Errors: Q_CONFLICT, which names that file and gives advice; Q_INVALID if PATH is
 * empty or truncated; Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int sqlite_file_check_alone(const char *path, struct error *e);

#endif
