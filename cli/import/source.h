/* source: what an import reads, as one or more parts that have records (records.h).
 *
 *     a file of text or BSON           one part
 *     a folder of mongodump            a part for each collection
 *     a whole database of TinyDB       a part for each table
 *     an SQLite file                   the same; or one part with the keys of a namespace, if it is a dump
 */
#ifndef QUORATE_CLI_IMPORT_SOURCE_H
#define QUORATE_CLI_IMPORT_SOURCE_H

#include "cli/records/records_options.h"

enum source_kind { SOURCE_TEXT, SOURCE_BSON, SOURCE_MONGODUMP, SOURCE_TINYDB, SOURCE_SQLITE, SOURCE_KEYS };

/* Zeroed, but for the first five. */
struct source {
    enum source_kind kind;
    const char *path;
    const struct records_options *options;
    enum import_format format;      /* of SOURCE_TEXT, as for records_open() */
    const struct text_input *input; /* of SOURCE_TEXT and SOURCE_TINYDB */
    /* To be read: */
    unsigned count;  /* of parts */
    const char *key; /* the field that is the key in each part; NULL: the source does not say */
    /* Private. */
    struct buf names;   /* of all tables or collections, each with a zero byte */
    struct buf stems;   /* the same for the files of the collections, without their endings */
    const char **parts; /* those that are chosen */
    char *folder;       /* of the collections */
    FILE *tinydb;
    unsigned told;           /* as in struct records_json_options: a merge opens each part twice */
    unsigned current;        /* the part that RECORDS are of */
    struct records *records; /* NULL: none yet */
    struct records_place begin;
};

/* SOURCE_MONGODUMP for a folder, SOURCE_BSON by the name or content of a regular file, else SOURCE_TEXT. */
enum source_kind source_kind_of(const char *path);
/* Whether PATH is a regular file that has a database of TinyDB, or begins as one and is damaged. */
bool source_is_tinydb(const char *path, const char *encoding);

/* Finds the parts. CHOSEN: names with commas between; NULL: all. Of SOURCE_KEYS it is the namespace. To be
 * closed also after an error. Errors: Q_INVALID, Q_NOT_FOUND, Q_IO. */
int source_open(struct source *s, const char *chosen, struct error *e);
void source_close(struct source *s);

/* The name of a table or collection; NULL if the source has no named parts. */
const char *source_name(const struct source *s, unsigned part);
/* The records of PART, before the first; borrowed until the next call. To read them again from a pipe, the
 * first call needs AGAIN. Errors: those of records.h. */
int source_read(struct source *s, unsigned part, bool again, struct records **ret_records, struct error *e);

#endif
