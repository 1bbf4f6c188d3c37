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
/* Copies the rest of FROM, which messages call NAME, to a temporary file. The caller closes RET_KEPT, which
 * is at its start. Errors: Q_IO, Q_NO_SPACE. */
[[nodiscard]] int input_keep(FILE *from, const char *name, FILE **ret_kept, struct error *e);

#endif
