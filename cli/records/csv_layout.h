/* csv_layout: finds the separator of a CSV file and the line with its column names, from its first rows.
 *
 * The names are in the first row, unless the rows show that titles stand above them:
 *
 *   - A row of names follows an empty row, and is wider than all above it, as in a bank's statement.
 *   - The first rows fill at most half of the columns. But a,,,, directly above values has the names.
 */
#ifndef QUORATE_CLI_RECORDS_CSV_LAYOUT_H
#define QUORATE_CLI_RECORDS_CSV_LAYOUT_H

#include "cli/records/csv.h"
#include "cli/records/quoting.h"
#include "cli/records/records.h"

struct csv_layout {
    unsigned width;                  /* fields of most rows; 0: the file has no text */
    char title[QUOTING_EXCERPT_MAX]; /* the first text above the names, unless the user named their line */
};

/* C is at the beginning of a file that can be read again. Sets its separator, and leaves it before the names,
 * or before the first row if there are none. Errors: Q_INVALID the line of --header is empty or missing;
 * Q_IO. */
int csv_layout_find(struct csv *c, const struct records_csv_options *options, struct csv_layout *ret_layout,
                    struct error *e);

#endif
