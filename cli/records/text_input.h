/* text_input: a file that is imported, as UTF-8 without a byte-order mark, whatever its encoding is; and the
 * format that its name and content suggest. */
#ifndef QUORATE_CLI_RECORDS_TEXT_INPUT_H
#define QUORATE_CLI_RECORDS_TEXT_INPUT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum import_format {
    FORMAT_UNKNOWN,
    FORMAT_CSV,
    FORMAT_TSV,
    FORMAT_JSON, /* objects: lines or an array */
    FORMAT_DEB822,
    FORMAT_SQL,
    FORMAT_SQLITE,
};

struct text_input {
    FILE *from;         /* seekable if the file is and was UTF-8 already */
    uint64_t bytes;     /* 0: unknown */
    bool marked;        /* it begins with a byte-order mark */
    const char *markup; /* "HTML" or "XML" if it begins as these do, else NULL */
    enum import_format suggested;
};

/* Opens PATH, "-" for standard input. ENCODING: as iconv knows it; NULL: what the byte-order mark or the zero
 * bytes of UTF-16 say, else UTF-8. Errors: Q_NOT_FOUND, Q_IO; Q_INVALID an encoding that is not known, or a
 * file that is compressed or of a known binary format. */
int text_input_open(const char *path, const char *encoding, struct text_input *ret_input, struct error *e);
void text_input_close(struct text_input *input); /* a zeroed one is fine */

/* FORMAT_UNKNOWN if there is none of this name. */
enum import_format import_format_of(const char *name);

#endif
