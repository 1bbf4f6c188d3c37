/* importer: imports one file, or one folder of mongodump, into a running cluster.
 *
 *     importer_init() -> importer_open() -> importer_run() -> importer_close()
 *
 * The first two steps find out what the input is, so that a caller can refuse options that do not fit it. The
 * input then takes one of three ways:
 *
 *     a script    SQL, or the tables of an SQLite file, as one transaction (upload.h)
 *     a merge     compares all records with the cluster before it writes (merge.h)
 *     records     are written as they are read (import.h)
 *
 * Calls block. */
#ifndef QUORATE_CLI_IMPORT_IMPORTER_H
#define QUORATE_CLI_IMPORT_IMPORTER_H

#include "cli/import/merge/differences.h"
#include "cli/import/records/source.h"
#include "cli/import/writing/loader.h"
#include "cli/import/writing/upload.h"

/* Zero is the default of each field, except for PATH, CONNECTIONS and reading.csv.header. Strings are kept.
 */
struct importer_options {
    const char *path;          /* "-" is standard input */
    enum import_format format; /* FORMAT_UNKNOWN: by name and content */
    bool is_bson;              /* overrides FORMAT */
    const char *encoding;
    /* The importer sets the fields that follow from the other options, such as wants_text. */
    struct records_options reading;
    /* READING as the user has typed it. It is stored, to recognize a file that is read in another way. */
    const char *reading_text;
    /* The table for the rows. For a whole database, a comma-separated list of its tables; "*" is all tables
     * of an SQLite file, whatever else it has. */
    const char *table;
    const char *ns;  /* the key-value namespace for the entries */
    const char *key; /* the field that is the key; in a merge, a comma-separated list */
    bool append;     /* adds all rows, even if the file was imported before */
    bool replace;    /* first deletes the rows of an earlier import of the file */
    bool merges;     /* A whole database of MongoDB or TinyDB is merged in any case. */
    struct merge_options merge;
    uint64_t limit; /* the most records to read */
    uint64_t rate;  /* the most rows and entries to write in a second */
    unsigned connections;
    struct reporter *reporter;
};

/* What an import of records has done, also if it has failed. */
struct importer_totals {
    bool has_begun;                                 /* false if it has failed before it reached the cluster */
    uint64_t read, rows, entries, present, skipped; /* as in struct import */
    struct loader_totals written;                   /* Its field REPLACED counts all replaced rows. */
    uint64_t elapsed_us;
};

/* Callers may read all fields. It must not move between importer_init() and importer_close(). */
struct importer {
    struct importer_options options;
    enum import_format format; /* FORMAT_JSON for BSON. It may be FORMAT_UNKNOWN until importer_open(). */
    struct source source;
    struct text_input input;
    bool merges;
    /* The result of importer_run(), for each of the three ways. */
    struct upload_totals script;
    struct merge_result merged;
    struct importer_totals totals;
};

/* Finds the kind of the input from OPTIONS, and from its name and content if it is not a pipe. */
void importer_init(struct importer *x, const struct importer_options *options);
/* Opens the input, and settles its format. Errors: those of text_input_open(). */
[[nodiscard]] int importer_open(struct importer *x, struct error *e);
bool importer_is_script(const struct importer *x);
/* Imports the opened input. The timeout of CLIENT limits each write, and CLIENT learns the other nodes. Text
 * needs a table or a namespace, and a namespace needs a key unless the format defines one. SQL and package
 * lists cannot be merged. Errors: those of source.h, completeness_check(), upload.h, merge_run() and
 * import_once(). */
[[nodiscard]] int importer_run(struct importer *x, struct client *client, struct error *e);
/* Frees X with its results. Returns RV, the caller's result; if a pipe was not text, that error instead. */
int importer_close(struct importer *x, int rv, struct error *e);

#endif
