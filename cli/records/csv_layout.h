/* csv_layout: finds the separator of a CSV file and the line with its column names, from its first rows.
 *
 * The names are in the first row, unless one of these patterns shows that titles come before them:
 *
 *   - A row of names follows an empty row, and is wider than all rows above it, as in a bank statement.
 *   - The first rows fill at most half of the columns. But a row like a,,,, directly above values is
 *     taken as the names. */
#ifndef QUORATE_CLI_RECORDS_CSV_LAYOUT_H
#define QUORATE_CLI_RECORDS_CSV_LAYOUT_H

#include "cli/records/csv.h"
#include "cli/records/quoting.h"
#include "cli/records/records.h"

struct csv_layout {
    unsigned width; /* The most common number of fields in a row, or 0 if the file has no text. */
    /* An excerpt of the first non-empty field above the CSV header line; "" if there is none, or --header is
     * given. */
    char title[QUOTING_EXCERPT_MAX];
};

/* Sets the separator of C, and positions C before the column names, or before the first row if there are
 * none. C must be at the start of a seekable file. Errors: Q_INVALID if the line of --header is empty or
 * missing; Q_IO. */
[[nodiscard]] int csv_layout_find(struct csv *c, const struct records_csv_options *options,
                                  struct csv_layout *ret_layout, struct error *e);

#endif
