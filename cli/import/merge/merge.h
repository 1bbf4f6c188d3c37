/* merge: an import that first compares all its input with the cluster, and then writes only the rows that the
 * cluster lacks, or that --on-conflict prefers to the cluster's.
 *
 *     for each target table or namespace:  compare -> decisions in a temporary file
 *     --dry-run, or a conflict with the rule "fail":  end here
 *     for each target table or namespace:  write what was decided, unless the row has changed since
 *
 * So a merge can be repeated, and an error anywhere in the input prevents all writes. It never deletes. */
#ifndef QUORATE_CLI_IMPORT_MERGE_MERGE_H
#define QUORATE_CLI_IMPORT_MERGE_MERGE_H

#include "cli/import/merge/comparison.h"
#include "cli/import/records/source.h"

struct merge_options {
    enum conflict_rule rule;
    const char *time; /* the timestamp column that decides a conflict if the newer row is to win */
};

/* Parses TEXT, the value of --on-conflict. RET_OPTIONS may point into TEXT. Errors: Q_INVALID. */
[[nodiscard]] int merge_read_rule(const char *text, struct merge_options *ret_options, struct error *e);
/* Runs the merge and prints its report. Each table or collection of SOURCE goes to the table of the same
 * name, or to IM's namespace if there is one. A is the parsed command line. Sets RET_DIFFERS if source and
 * cluster differed. Errors: those of comparison_run() and of the writes; Q_CONFLICT if --on-conflict forbids
 * a difference, or if rows changed after the comparison. */
[[nodiscard]] int merge_run(struct import *im, struct source *source, const struct args *a,
                            const struct merge_options *options, bool *ret_differs, struct error *e);

#endif
