/* merge: an import that first compares all parts of its source with the cluster, and then writes only what is
 * missing or wins.
 *
 *     for each part and target:  compare -> decisions in a temporary file
 *     --dry-run, or a conflict with the rule "fail":  end here
 *     for each part and target:  write what was decided, unless the row has changed since
 *
 * So a merge can be repeated, and a fault anywhere in the source changes nothing. It never deletes. */
#ifndef QUORATE_CLI_IMPORT_MERGE_H
#define QUORATE_CLI_IMPORT_MERGE_H

#include "cli/import/comparison.h"
#include "cli/import/source.h"

struct merge_options {
    enum conflict_rule rule;
    const char *time; /* the column of CONFLICT_NEWER */
};

/* TEXT: of --on-conflict, and is kept. Errors: Q_INVALID. */
int merge_read_rule(const char *text, struct merge_options *ret_options, struct error *e);
/* Prints its report. Parts with a name go to the table of that name, or else to the namespace of IM. A: those
 * of import. RET_DIFFERS: the two sides were not equal. Errors: those of comparison_run() and of the writes;
 * Q_CONFLICT by the rule, or rows have changed between comparing and writing. */
int merge_run(struct import *im, struct source *source, const struct args *a,
              const struct merge_options *options, bool *ret_differs, struct error *e);

#endif
