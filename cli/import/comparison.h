/* comparison: compares the records of a file with a target, key by key, and decides what a merge writes. It
 * changes nothing in the cluster. Memory is constant: keys and decisions are in temporary files. */
#ifndef QUORATE_CLI_IMPORT_COMPARISON_H
#define QUORATE_CLI_IMPORT_COMPARISON_H

#include "cli/import/differences.h"
#include "cli/import/target.h"

/* What happens to a key that both sides have with different values. */
enum conflict_rule { CONFLICT_FAIL, CONFLICT_KEEP, CONFLICT_REPLACE, CONFLICT_NEWER };

/* A line for each record begins with one of these. DECISION_REPLACE has the guard (target.h) behind it. */
enum decision { DECISION_NONE = '-', DECISION_ADD = '+', DECISION_REPLACE = '=' };

struct comparison {
    struct target *target;
    enum conflict_rule rule;
    struct differences *report;
    struct difference_counts *counts; /* are added to */
    FILE *decisions;                  /* are appended to */
};

/* Reads FROM twice, from where it stands. Errors: those of records.h and import_select(); Q_INVALID a record
 * has no key, or that of another one, or a time cannot be compared. */
int comparison_run(const struct comparison *c, struct records *from, struct error *e);

#endif
