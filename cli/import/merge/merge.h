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

/* Runs the merge. Each table or collection of SOURCE goes to the table of the same name, or to IM's namespace
 * if there is one. KEY is as for target_open_table(); NULL also stands for the key that SOURCE defines. The
 * caller frees ret_result->counts, also after an error. Errors: those of comparison_run() and of the writes;
 * Q_CONFLICT if the rule forbids a difference, or if rows changed after the comparison. */
[[nodiscard]] int merge_run(struct import *im, struct source *source, const char *key,
                            const struct merge_options *options, struct merge_result *ret_result,
                            struct error *e);

#endif
