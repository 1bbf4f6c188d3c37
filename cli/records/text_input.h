/* text_input: opens a file for import, converts it to UTF-8 without a byte-order mark, and guesses its format
 * from its name and content. */
#ifndef QUORATE_CLI_RECORDS_TEXT_INPUT_H
#define QUORATE_CLI_RECORDS_TEXT_INPUT_H

#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

enum import_format {
    FORMAT_UNKNOWN,
    FORMAT_CSV,
    FORMAT_TSV,
    FORMAT_JSON, /* The file has JSON objects, one per line or in an array. */
    FORMAT_DEB822,
    FORMAT_SQL,
    FORMAT_SQLITE,
};

struct text_input {
    /* The input as UTF-8. The stream is seekable only for a regular file that needs no conversion. */
    FILE *from;
    uint64_t bytes;     /* the size of the input file, or 0 if it is unknown */
    bool marked;        /* true if the input file begins with a byte-order mark */
    const char *markup; /* "HTML" or "XML" if the file begins like such a document, and otherwise NULL */
    enum import_format suggested;
};

/* Opens PATH; "-" is standard input. ENCODING is a name for iconv. If it is NULL, a byte-order mark or the
 * zero bytes of UTF-16 decide, and the default is UTF-8. Errors: Q_NOT_FOUND, Q_IO; Q_INVALID for an unknown
 * encoding, or a file that is compressed or has a known binary format. */
[[nodiscard]] int text_input_open(const char *path, const char *encoding, struct text_input *ret_input,
                                  struct error *e);
/* Closes INPUT, which may also be a zeroed struct. */
void text_input_close(struct text_input *input);

/* Returns the format with this NAME or file extension, or FORMAT_UNKNOWN. */
enum import_format import_format_of(const char *name);

#endif
