/* target: a table or a namespace of the cluster that a merge compares records with, and writes them to.
 *
 * A merge reads the records three times: for survey(), for put_given(), and for write(). The node compares
 * them, so the types and collations of a table's columns count as they do in its own statements. */
#ifndef QUORATE_CLI_IMPORT_TARGET_H
#define QUORATE_CLI_IMPORT_TARGET_H

#include "cli/import/import.h"
#include "cli/import/value_rows.h"

/* Each row of both SELECTs of a target begins with a text that identifies a key, and the KEY_COUNT values of
 * that key. In the comparison, a row for each record, the guard follows: a text that changes with the row's
 * time or version, or NULL if the cluster does not have the key. The rest is for read_difference(). */
enum { TARGET_IDENTITY_AT, TARGET_KEY_AT };

/* Of a key that both sides have. Its values are to be released by the caller. */
struct target_difference {
    bool differs;
    json_t *columns;                  /* an array of the names of those that differ */
    json_t *cluster_time, *file_time; /* both NULL: there is no such column */
};

struct target {
    struct import *im;
    const char *kind, *name; /* "table" or "namespace", and its name */
    const char *prefix;      /* of the keys in a namespace, before a slash; NULL: none */
    const char *time;        /* the column or member that tells which side is newer; NULL: none */
    unsigned key_count;
    /* A date as release 0.2 wrote it (mongo.h) is equal to the date of the file. Set before put_selects(). */
    bool takes_former;
    bool is_new;    /* the cluster does not have the table */
    uint64_t unmet; /* rows that were not written, since another client was first */

    /* Errors: Q_INVALID the record has no key. */
    int (*survey)(struct target *t, const struct record *record, struct error *e);
    /* The comparison is BEFORE VALUES ... BEHIND. KEYS selects all keys that the cluster has. */
    void (*put_selects)(struct target *t, struct buf *before, struct buf *behind, struct buf *keys);
    /* Puts the values of a row, behind its number. */
    int (*put_given)(struct target *t, const struct record *record, struct value_rows *rows, struct error *e);
    /* ROW: of the comparison; AT: the place behind its guard. */
    void (*read_difference)(const struct target *t, const json_t *row, size_t at,
                            struct target_difference *ret_difference);
    /* GUARD NULL: adds the record, unless its key has come meanwhile. Else replaces the row; with a TIME only
     * if the row still has this guard. Errors of both: those of import_ask() and import_entry(). */
    int (*write)(struct target *t, const struct record *record, const char *guard, struct error *e);
    int (*flush)(struct target *t, struct error *e);
    void (*free)(struct target *t);
};

/* KEY: columns with commas between; NULL: the primary key of the table. All arguments are kept. Errors: those
 * of import_ask(); Q_INVALID there is no key, or it is not unique in the table. */
int target_open_table(struct import *im, const char *table, const char *key, const char *time,
                      struct target **ret_target, struct error *e);
/* Errors: those of import_ask(). */
int target_has_table(struct import *im, const char *table, bool *ret_has, struct error *e);

/* The namespace of IM. KEY: the field of a record. TTL_AT: the field with the milliseconds until the entry
 * expires, or -1. */
struct target *target_open_namespace(struct import *im, const char *prefix, const char *key, int ttl_at,
                                     const char *time);

#endif
