/* differences: what a caller tells a merge about differences between a file and the cluster, and what the
 * merge reports about them. */
#ifndef QUORATE_CLI_IMPORT_MERGE_DIFFERENCES_H
#define QUORATE_CLI_IMPORT_MERGE_DIFFERENCES_H

#include <jansson.h>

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

/* One key that is not EQUAL. All pointers are borrowed. */
struct difference {
    const struct difference_counts *in;
    enum difference_state state;
    json_t *key, *columns; /* arrays; COLUMNS may be NULL */
    const char *winner;    /* "file", "cluster", "neither" for equal timestamps, or NULL */
};

/* The rule for a key that has different values in the file and in the cluster. */
enum conflict_rule { CONFLICT_FAIL, CONFLICT_KEEP, CONFLICT_REPLACE, CONFLICT_NEWER };

struct merge_options {
    enum conflict_rule rule;
    const char *time; /* the timestamp column that decides a conflict if the newer row is to win */
    bool is_dry_run;
    /* Optional. Gets each difference, except in new tables. An error ends the merge before it writes. */
    int (*list)(void *ctx, const struct difference *d, struct error *e);
    void *ctx;
};

struct merge_result {
    struct difference_counts *counts; /* one for each table or namespace; their texts are the source's */
    unsigned count;
    /* True if the counts are worth a report: after success, and if a conflict has prevented all writes. */
    bool is_complete;
    bool is_written, differs;
};

#endif
