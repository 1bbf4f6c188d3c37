/* source: the input of an import, as one or more parts, each a sequence of records (records.h).
 *
 *     a file of text or BSON           one part
 *     a folder of mongodump            a part for each collection
 *     a whole database of TinyDB       a part for each table
 *     an SQLite file                   a part for each table; or one part for a key-value namespace */
#ifndef QUORATE_CLI_IMPORT_RECORDS_SOURCE_H
#define QUORATE_CLI_IMPORT_RECORDS_SOURCE_H

#include "cli/import/records/records.h"
#include "cli/import/records/text_input.h"

enum source_kind { SOURCE_TEXT, SOURCE_BSON, SOURCE_MONGODUMP, SOURCE_TINYDB, SOURCE_SQLITE, SOURCE_KEYS };

struct records_options {
    struct records_csv_options csv;
    struct records_json_options json;
};

/* The input of an import. The caller sets the first five fields and zeroes the rest. */
struct source {
    enum source_kind kind;
    const char *path;
    const struct records_options *options;
    enum import_format format; /* The format of a text file (SOURCE_TEXT), or FORMAT_UNKNOWN to detect it. */
    const struct text_input *input; /* The opened file, when importing text or a TinyDB database. */
    /* source_open() sets the next fields, and the caller may read them. */
    unsigned count;  /* the number of parts, such as tables or collections, in the source */
    const char *key; /* the name of the records' key field, or NULL if the source's format defines none */
    /* The remaining fields are private to this module. */
    struct buf names;   /* names of all tables or collections, each NUL-terminated */
    struct buf stems;   /* file names of the collections without extensions, each NUL-terminated */
    const char **parts; /* the names of the tables or collections to import; they point into NAMES */
    char *folder;       /* The mongodump folder that has the collections' BSON files. */
    FILE *tinydb;
    /* A bit mask of the notes already shown to the user. It is kept between passes over the input, so that a
     * merge, which makes several passes, shows each note once. */
    unsigned told;
    unsigned current; /* the index of the table or collection that is being read */
    /* The reader of the table, collection or file that is being imported, or NULL. */
    struct records *records;
    struct records_place begin;
};

/* Returns SOURCE_MONGODUMP for a folder, SOURCE_BSON for a BSON file (by name or content), or SOURCE_TEXT. */
enum source_kind source_kind_of(const char *path);
/* True if PATH is a regular file with a TinyDB database, or a damaged file that starts like one. */
bool source_is_tinydb(const char *path, const char *encoding);

/* True if S is a whole database of MongoDB or TinyDB, which defines its own table names and keys. */
static inline bool source_is_database(const struct source *s)
{
    return s->kind == SOURCE_MONGODUMP || s->kind == SOURCE_TINYDB;
}

/* Finds the tables or collections to import from the source S. CHOSEN is a comma-separated list of their
 * names, or NULL for all; for a dump's key-value entries (SOURCE_KEYS) it is the namespace. The caller closes
 * S even after an error. Errors: Q_INVALID, Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int source_open(struct source *s, const char *chosen, struct error *e);
void source_close(struct source *s);

/* Returns the name of the input's table or collection number PART, or NULL if it has no name. */
const char *source_name(const struct source *s, unsigned part);
/* Returns a reader at the first record of the table, collection or file number PART. The reader is borrowed
 * until the next call. To read a pipe more than once, set AGAIN in the first call. Errors: those of
 * records.h. */
[[nodiscard]] int source_read(struct source *s, unsigned part, bool again, struct records **ret_records,
                              struct error *e);

#endif
