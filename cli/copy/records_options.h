/* records_options: parses the options of import that say how to read a file. */
#ifndef QUORATE_CLI_COPY_RECORDS_OPTIONS_H
#define QUORATE_CLI_COPY_RECORDS_OPTIONS_H

#include "cli/import/records/source.h"
#include "cli/terminal/args.h"

/* The options that say how to parse a file, as initializers of struct args_option. An option whose help
 * begins with "CSV:" or "JSON:" is valid only for that format. */
/* clang-format off */
#define RECORDS_OPTIONS \
    TEXT_READER_OPTION, \
    {"separator", ARGS_TEXT, "CHAR", \
     .help = "CSV: character between fields, tab or none (default: found in the file)"}, \
    {"quote", ARGS_TEXT, "CHAR", .help = "CSV: character around fields, or none (default: \")"}, \
    {"header", ARGS_NUMBER, "LINE", NULL, 0, INT64_MAX, \
     "CSV: line with the column names; 0: none (default: found in the file)"}, \
    {"escape", ARGS_TEXT, "CHAR", \
     .help = "CSV: \\ if the file writes \\\" for a quote in a field, or \\N for NULL"}, \
    {"decimal", ARGS_TEXT, "CHAR", .help = "CSV: , if numbers are written 1.234,50, or . for 1,234.50"}, \
    {"null", ARGS_TEXTS, "TEXT", .help = "CSV: text that means NULL, besides the empty field; repeatable"}, \
    {"type", ARGS_TEXTS, "COLUMN=TYPE", \
     .help = "CSV: text, integer, real or any; TYPE alone is for all; repeatable"}, \
    {"last-line", ARGS_NUMBER, "LINE", NULL, 1, INT64_MAX, "CSV: skip the lines after it, such as totals"}, \
    {"empty-rows", ARGS_TEXT, "RULE", .help = "CSV: keep rows without values as NULLs, or skip them"}, \
    {"skip-bad", .help = "CSV: leave out rows that cannot be read, and name them"}, \
    {"rows", ARGS_TEXT, "FIELD", \
     .help = "JSON: field that has the rows, such as a table of TinyDB"}, \
    {"plain-json", .help = "JSON: read files of MongoDB and TinyDB like any other"}
/* clang-format on */

/* Reads the RECORDS_OPTIONS from the command line A. RET_OPTIONS points into A and TYPES. Errors: Q_INVALID,
 * with the name of the bad option. */
[[nodiscard]] int records_options_read(const struct args *a, struct records_type types[INSERT_COLUMNS_MAX],
                                       struct records_options *ret_options, struct error *e);
/* Returns Q_INVALID if A has an option that does not apply to FORMAT, the format of the file PATH. */
[[nodiscard]] int records_options_check(const struct args *a, enum import_format format, const char *path,
                                        struct error *e);
/* Appends --format and the RECORDS_OPTIONS of A as text, except for --skip-bad, which changes no value. */
void records_options_put(const struct args *a, struct buf *to);

#endif
