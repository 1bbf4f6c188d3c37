/* database_file: reads the file of a database that SQLite may have open in this process, too. A descriptor of
 * our own would not do: POSIX locks belong to the process, and closing any descriptor of the file takes
 * SQLite's away. The next process that opens the database then takes itself for the only one, and deletes the
 * WAL when it goes (sqlite.org/howtocorrupt.html, 2.2). SQLite's own files know when a descriptor may be
 * closed.
 *
 * Threads: any, one at a time per object; calls block. */
#ifndef QUORATE_STORAGE_SQLITE_DATABASE_FILE_H
#define QUORATE_STORAGE_SQLITE_DATABASE_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

struct database_file;

/* Errors: Q_NOT_FOUND, Q_IO, Q_NOMEM. */
int database_file_open(const char *path, struct database_file **ret_database, struct error *e);
void database_file_close(struct database_file *d); /* NULL is fine */
int database_file_size(struct database_file *d, uint64_t *ret_size, struct error *e);
/* As struct env_ops' read. */
int database_file_read(struct database_file *d, uint64_t offset, void *p, size_t n, size_t *ret_n,
                       struct error *e);

#endif
