/* comparison: compares the records of a file with a target, key by key, and decides what a merge writes. It
 * changes nothing in the cluster. Memory is constant: keys and decisions are in temporary files. */
#ifndef QUORATE_CLI_IMPORT_MERGE_COMPARISON_H
#define QUORATE_CLI_IMPORT_MERGE_COMPARISON_H

#include "cli/import/merge/differences.h"
#include "cli/import/merge/target.h"

/* The comparison writes one line for each record to a temporary file, and starts it with one of these bytes.
 * After DECISION_REPLACE comes the stored row's timestamp or version, to detect a concurrent change. */
enum decision { DECISION_NONE = '-', DECISION_ADD = '+', DECISION_REPLACE = '=' };

struct comparison {
    struct target *target;
    const struct merge_options *options;
    /* Receives the counts of imported records that equal the cluster's rows, and that differ from them. */
    struct difference_counts *counts;
    /* An output file with one line per imported record, which says whether the merge writes that record. */
    FILE *decisions;
};

/* Runs the comparison, reading FROM twice from its current position. Errors: those of records.h and
 * import_select(); Q_INVALID if a record has no key or a duplicate key, or if the timestamps that tell which
 * row is newer cannot be compared. */
[[nodiscard]] int comparison_run(const struct comparison *c, struct records *from, struct error *e);

#endif
