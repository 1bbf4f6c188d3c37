/* database_file: reads the file of a database that SQLite may have open in this process, too. A separate
 * descriptor is not safe: POSIX locks belong to the process, and closing any descriptor of the file releases
 * SQLite's locks. The next process that opens the database then believes that it is the only user, and
 * deletes the WAL when it closes (sqlite.org/howtocorrupt.html, 2.2). So the file is opened through SQLite's
 * VFS, which delays the close until it is safe.
 *
 * Threads: any; calls block. */
#ifndef QUORATE_STORAGE_SQLITE_DATABASE_FILE_H
#define QUORATE_STORAGE_SQLITE_DATABASE_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

struct database_file;

/* Errors: Q_NOT_FOUND, Q_IO, Q_NOMEM. */
[[nodiscard]] int database_file_open(const char *path, struct database_file **ret_database, struct error *e);
void database_file_close(struct database_file *d); /* accepts NULL */
[[nodiscard]] int database_file_size(struct database_file *d, uint64_t *ret_size, struct error *e);
/* As struct env_ops' read. */
[[nodiscard]] int database_file_read(struct database_file *d, uint64_t offset, void *p, size_t n,
                                     size_t *ret_n, struct error *e);

#endif
