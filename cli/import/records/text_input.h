/* text_input: opens a file for import as UTF-8, and tells its format from its name and content. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_TEXT_INPUT_H
#define QUORATE_CLI_IMPORT_RECORDS_TEXT_INPUT_H

#include "cli/common/text_reader.h"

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
    struct text_reader text;
    const char *markup; /* "HTML" or "XML" if the file begins like such a document, and otherwise NULL */
    enum import_format suggested;
};

/* Opens PATH; "-" is standard input. The caller closes ret_input->text, also after an error. Errors: those of
 * text_reader.h; Q_INVALID also for a file that is compressed or has a known binary format. */
[[nodiscard]] int text_input_open(const char *path, const char *encoding, struct text_input *ret_input,
                                  struct error *e);

/* Returns the format with this NAME or file extension, or FORMAT_UNKNOWN. */
enum import_format import_format_of(const char *name);

#endif
