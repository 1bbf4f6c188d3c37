/* merge_report: prints how a file differs from the cluster's data, as text or as one line of JSON. The list
 * of differing keys is buffered in a temporary file, so a failure does not print a partial list. */
#ifndef QUORATE_CLI_COPY_MERGE_REPORT_H
#define QUORATE_CLI_COPY_MERGE_REPORT_H

#include <stdio.h>

#include "cli/import/merge/differences.h"

/* The caller sets JSON, and zeroes the rest. */
struct merge_report {
    bool json;
    FILE *list;
};

void merge_report_close(struct merge_report *r);
/* The callback `list` of struct merge_options, for a struct merge_report. Errors: Q_IO, Q_NO_SPACE. */
[[nodiscard]] int merge_report_add(void *ctx, const struct difference *d, struct error *e);
/* Prints the list of differing keys, and the counts for each table or namespace. Errors: Q_IO. */
[[nodiscard]] int merge_report_print(struct merge_report *r, const struct merge_options *options,
                                     const struct merge_result *result, struct error *e);

#endif
