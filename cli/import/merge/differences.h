/* differences: reports how an imported file differs from the cluster's data that it is merged into, as text
 * or as one line of JSON. The list of differing keys is buffered in a temporary file, so a failure does not
 * print a partial list. */
#ifndef QUORATE_CLI_IMPORT_MERGE_DIFFERENCES_H
#define QUORATE_CLI_IMPORT_MERGE_DIFFERENCES_H

#include <jansson.h>
#include <stdio.h>

#include "base/error.h"

enum difference_state { ONLY_IN_CLUSTER, ONLY_IN_FILE, DIFFERENT, EQUAL, DIFFERENCE_STATES };

/* The result of comparing one table or key-value namespace of the imported file with the cluster's. */
struct difference_counts {
    /* NAME names the compared table or namespace, and KIND says which it is: "table" or "namespace". PREFIX,
     * unless NULL, starts each imported key. */
    const char *kind, *name, *prefix;
    /* IS_NEW is true if the cluster lacks the table. HAS_SCHEMA is true if the imported file contains the
     * table's CREATE TABLE; without that statement, the table is created only if there are rows to import. */
    bool is_new, has_schema;
    uint64_t rows[DIFFERENCE_STATES];
    /* The number of the cluster's rows that are to be replaced by a differing row of the imported file. */
    uint64_t replaced;
};

/* The report of merging an imported file into the cluster's data. The caller sets the first three fields and
 * zeroes the rest. */
struct differences {
    bool json;
    bool is_dry_run; /* With --dry-run, the report also lists the keys that differ. */
    /* True if a conflict rule (--on-conflict) decides whether the file or the cluster wins. */
    bool has_rule;
    /* The remaining fields are private to this module. */
    FILE *list;
};

void differences_close(struct differences *d);
/* Adds a differing KEY of the table or namespace IN to the merge report; STATE must not be EQUAL. KEY and
 * COLUMNS are JSON arrays. WINNER names the version that prevails: "file", "cluster", or "neither" for equal
 * timestamps. COLUMNS and WINNER may be NULL. Errors: Q_IO, Q_NO_SPACE. */
[[nodiscard]] int differences_add(struct differences *d, const struct difference_counts *in,
                                  enum difference_state state, json_t *key, json_t *columns,
                                  const char *winner, struct error *e);
/* Prints the merge report: the list of differing keys, and the counts for each table or namespace. IS_WRITTEN
 * is true if the merge has written its changes to the cluster. */
[[nodiscard]] int differences_print(struct differences *d, const struct difference_counts *counts,
                                    unsigned count, bool is_written, struct error *e);

#endif
