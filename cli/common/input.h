/* input: reads and checks the input files of a command, including standard input. */
#ifndef QUORATE_CLI_COMMON_INPUT_H
#define QUORATE_CLI_COMMON_INPUT_H

#include <stdio.h>

#include "base/buf.h"

/* Appends the file PATH to TO; "-" is standard input. The caller must check TO for overflow. Errors: system
 * errors. */
[[nodiscard]] int input_read_file(const char *path, struct buf *to, struct error *e);
/* Copies the rest of FROM to TO. RET_BYTES may be NULL. Returns false if a read or write failed. */
bool input_copy(FILE *from, FILE *to, uint64_t *ret_bytes);
/* Returns Q_INVALID if the database PATH ends inside a page. SQLite notices missing pages, but pads a partial
 * page with zeros. Call it before SQLite opens PATH: closing a file drops the process's locks on it. */
[[nodiscard]] int input_check_whole(const char *path, struct error *e);
/* Checks that the SQLite file PATH holds its whole database. While in use and after a crash, a part is in the
 * -wal or -journal file. Errors: Q_CONFLICT, which names that file and gives advice; Q_INVALID if PATH is
 * empty or truncated; Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int input_check_alone(const char *path, struct error *e);

#endif
