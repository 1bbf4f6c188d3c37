/* earlier: reads the earlier imports from a table's history (history.h), and decides whether one of them
 * imported the current file. Errors of all functions: those of import_ask(). */
#ifndef QUORATE_CLI_IMPORT_ONCE_EARLIER_H
#define QUORATE_CLI_IMPORT_ONCE_EARLIER_H

#include "cli/import/once/history.h"

/* An earlier import into the table. This struct does not own its strings. */
struct earlier {
    int64_t number, owner;
    uint64_t records, types;
    const char *digest, *time, *path, *content, *options, *last_row;
    struct fingerprint_sample sample;
    /* True if the history table _import_files has a row for this import. Otherwise only the fields that come
     * from the table _imports are set. */
    bool described;
    bool stopped, located;
    bool alone; /* true if this is the only earlier import into the table */
    /* The next fields say how this earlier import compares with the file that is being imported. */
    bool begins; /* true if the current file starts with the records of this earlier import */
    /* True if the records that this earlier import read have the same types and numeric values when they are
     * parsed now. An option such as --decimal can change both. */
    bool same_types;
    /* This mask has a bit set for each sampled record of the earlier import that the current file also
     * has. */
    unsigned shared;
    bool goes; /* True if --replace will delete the rows that this earlier import added. */
};

struct earlier_list {
    json_t *results;
    struct earlier *entry; /* the earlier imports, sorted by their number of records */
    size_t count;
    int64_t last; /* The imports into a table are numbered. This is the highest number so far. */
};

/* Creates the history tables and removes stale data: all history of an empty table, so that its files can be
 * imported again, and rowids above the table's highest, which SQLite may give to other rows. */
[[nodiscard]] int earlier_prepare(const struct history *h, struct error *e);
/* Reads the table's earlier imports into ALL, which must be zeroed. The caller closes ALL even on error. */
[[nodiscard]] int earlier_read(const struct history *h, struct earlier_list *all, struct error *e);
void earlier_close(struct earlier_list *all);
/* Sets RET_KEEPS if the last row that an earlier import added is unchanged, or was not recorded. Without
 * AUTOINCREMENT, SQLite reuses rowids after the highest rows are deleted; an unchanged last row shows that
 * none of the import's rowids was reused. */
[[nodiscard]] int earlier_keeps_rowids(const struct history *h, const struct earlier *one, bool *ret_keeps,
                                       struct error *e);
/* Reads the file from position *AT, and compares it with each earlier import in ALL. If the file starts with
 * the records of some imports, sets RET_LONGEST to the longest of them and moves *AT past its records.
 * Otherwise changes neither. */
[[nodiscard]] int earlier_compare(const struct history *h, struct earlier_list *all,
                                  struct history_position *at, struct earlier **ret_longest, struct error *e);
bool earlier_has_path(const struct history *h, const struct earlier *one);
/* True if the earlier import ONE parsed its file with other options than the current import. Older releases
 * recorded no options. */
bool earlier_has_other_options(const struct history *h, const struct earlier *one);
/* True if the import ONE read the current file, but with options that produced different rows. */
bool earlier_was_read_otherwise(const struct history *h, const struct earlier *one);
/* True if the current file seems to be an edited version of the file that the earlier import ONE read. The
 * files are compared by a sample of their records; more must match if their paths differ. Also true if an
 * interrupted --replace of the current file began to delete the rows of ONE. */
bool earlier_was_corrected(const struct history *h, const struct earlier *one);
/* LONGEST is the earlier import that the current one would resume. Returns the latest import in ALL whose
 * rows would then be duplicated, or mixed with rows parsed with other options. Returns NULL if there is
 * none. */
struct earlier *earlier_find_conflict(const struct history *h, const struct earlier_list *all,
                                      struct earlier *longest);

#endif
