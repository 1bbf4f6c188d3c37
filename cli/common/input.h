/* input: what a command reads as a whole: files, and standard input, which can be read only once. */
#ifndef QUORATE_CLI_COMMON_INPUT_H
#define QUORATE_CLI_COMMON_INPUT_H

#include <stdio.h>

#include "base/buf.h"

/* Appends the file PATH to TO, which knows whether it had room; "-" is standard input. Errors: those of the
 * system. */
int input_read_file(const char *path, struct buf *to, struct error *e);
/* The first line of the file PATH, cut to MAX bytes; false: there is none. */
bool input_line(const char *path, char *to, size_t max);
/* Copies what is left of FROM to TO; RET_BYTES, if not NULL. False: one of them has failed. */
bool input_copy(FILE *from, FILE *to, uint64_t *ret_bytes);
/* SQLite notices missing pages, but fills a last page that is cut off with zeros. Q_INVALID: PATH is such a
 * file. Call it before SQLite opens PATH: to close a file drops the locks that the process has on it. */
int input_check_whole(const char *path, struct error *e);
/* Whether the SQLite file PATH is all there is of its database. While somebody uses it, and after a crash,
 * SQLite keeps a part in files beside it. Q_CONFLICT names the file that has the rest, and says what to do.
 * Errors: Q_INVALID it is empty or truncated; Q_NOT_FOUND, Q_IO. */
int input_check_alone(const char *path, struct error *e);
/* A file without a name, in TMPDIR, /var/tmp or /tmp, or in memory where these cannot be written. NULL: errno
 * says why. */
FILE *input_temporary(void);

#endif
