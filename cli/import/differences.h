/* differences: the report of a merge, for people or as one line of JSON. The list of keys waits in a
 * temporary file, so a failure prints no half of it. */
#ifndef QUORATE_CLI_IMPORT_DIFFERENCES_H
#define QUORATE_CLI_IMPORT_DIFFERENCES_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "base/error.h"

enum difference_state { ONLY_IN_CLUSTER, ONLY_IN_FILE, DIFFERENT, EQUAL, DIFFERENCE_STATES };

/* Of one table or namespace. */
struct difference_counts {
    const char *kind, *name, *prefix; /* as in struct target */
    bool is_new, has_schema; /* a new table without rows is created only if the file has its schema */
    uint64_t rows[DIFFERENCE_STATES];
    uint64_t replaced; /* of the different ones */
};

/* Zeroed, but for the first three. */
struct differences {
    bool json;
    bool is_dry_run; /* the keys are listed */
    bool has_rule;   /* that decides which side wins */
    /* Private. */
    FILE *list;
};

void differences_close(struct differences *d);
/* Lists a key of IN, which is not EQUAL. KEY and COLUMNS are arrays. WINNER: "file", "cluster", or "neither"
 * for the same time. COLUMNS and WINNER may be NULL. Errors: Q_IO, Q_NO_SPACE. */
int differences_add(struct differences *d, const struct difference_counts *in, enum difference_state state,
                    json_t *key, json_t *columns, const char *winner, struct error *e);
/* Prints the list, and the counts of each table or namespace. IS_WRITTEN: the merge was done. */
int differences_print(struct differences *d, const struct difference_counts *counts, unsigned count,
                      bool is_written, struct error *e);

#endif
