/* file_users: finds out whether another program has a local database open. Calls block. */
#ifndef QUORATE_CLI_FILE_FILE_USERS_H
#define QUORATE_CLI_FILE_FILE_USERS_H

#include "base/error.h"

/* Returns Q_CONFLICT if another process has the database PATH open, or the index of a WAL beside PATH. This
 * process must not have it open, because the check drops the process's POSIX locks on it. */
[[nodiscard]] int file_users_check(const char *path, struct error *e);
/* The part of that check that opens no file. It sees only the processes whose descriptors /proc shows. */
[[nodiscard]] int file_users_check_visible(const char *path, struct error *e);

#endif
