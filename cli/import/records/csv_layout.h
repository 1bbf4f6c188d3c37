/* csv_layout: finds the separator of a CSV file and the line with its column names, from its first rows.
 *
 * A reading is the table that one separator gives. Its names are in the first row, unless titles come first:
 *
 *   - A row of names follows an empty row, and is wider than all rows above it, as in a bank statement.
 *   - The first rows fill at most half of the columns. But a,,,, directly above numbers is the names.
 *
 * A reading is ruled out if it drops as a title what another reads as a table, or if more of its rows are
 * malformed. If two readings remain, or two lines may have the names, the user decides (decision 74). */
#ifndef QUORATE_CLI_IMPORT_RECORDS_CSV_LAYOUT_H
#define QUORATE_CLI_IMPORT_RECORDS_CSV_LAYOUT_H

#include "cli/import/records/csv.h"
#include "cli/import/records/quoting.h"
#include "cli/import/records/records.h"

struct csv_layout {
    unsigned width; /* The most common number of fields in a row, or 0 if the file has no text. */
    /* True if line 1 has the names, and only those fields have quotes that `quorate sql` would quote. */
    bool has_exact_quotes;
    /* An excerpt of the first non-empty field above the CSV header line; "" if there is none, or --header is
     * given. */
    char title[QUOTING_EXCERPT_MAX];
};

/* Sets the separator of C, and positions C before the column names, or before the first row if there are
 * none. C must be at the start of a seekable file. Errors: Q_INVALID if the layout is ambiguous, or the line
 * of --header is empty or missing; Q_IO. */
[[nodiscard]] int csv_layout_find(struct csv *c, const struct records_csv_options *options,
                                  struct csv_layout *ret_layout, struct error *e);

#endif
