/* earlier: the imports that the history of a table tells of (history.h), and whether the file that is
 * imported now was one of them. Errors of all functions: those of import_ask(). */
#ifndef QUORATE_CLI_IMPORT_EARLIER_H
#define QUORATE_CLI_IMPORT_EARLIER_H

#include "cli/import/history.h"

/* An earlier import into the table. Texts are borrowed. */
struct earlier {
    int64_t number, owner;
    uint64_t records, types;
    const char *digest, *time, *path, *content, *options, *last_row;
    struct fingerprint_sample sample;
    bool described; /* in _import_files; else it has only the fields of _imports */
    bool stopped, located;
    bool alone; /* the table has no other */
    /* Compared with this file: */
    bool begins;     /* it begins with these records */
    bool same_types; /* and reads them as the same values */
    unsigned shared; /* a bit for each hash of the sample that it has */
    bool goes;       /* --replace */
};

struct earlier_list {
    json_t *results;
    struct earlier *entry; /* sorted by their records */
    size_t count;
    int64_t last; /* number */
};

/* Creates the tables. A table that was emptied wants its files again. A rowid above the highest one will be
 * given to another row.
 */
int earlier_prepare(const struct history *h, struct error *e);
/* ALL, zeroed at first, is to be closed also after an error. */
int earlier_read(const struct history *h, struct earlier_list *all, struct error *e);
void earlier_close(struct earlier_list *all);
/* Without AUTOINCREMENT, SQLite gives a rowid again when all rows from it on were deleted. RET_KEEPS: that
 * cannot have happened, since the last row of ONE is as it was. */
int earlier_keeps_rowids(const struct history *h, const struct earlier *one, bool *ret_keeps,
                         struct error *e);
/* Reads the file from *AT on, and compares each entry with it. RET_LONGEST: the last one that it begins with,
 * or NULL; *AT moves behind its records. */
int earlier_compare(const struct history *h, struct earlier_list *all, struct history_position *at,
                    struct earlier **ret_longest, struct error *e);
bool earlier_has_path(const struct history *h, const struct earlier *one);
/* An earlier release has noted no options. */
bool earlier_has_other_options(const struct history *h, const struct earlier *one);
/* Whether it was this file, and the options made other rows of it. */
bool earlier_was_read_otherwise(const struct history *h, const struct earlier *one);
/* Whether it was this file before some of its rows were changed, or before a --replace that did not end.
 * Under another name more must speak for it. */
bool earlier_was_corrected(const struct history *h, const struct earlier *one);
/* The latest entry whose rows would be there twice, or be mixed with rows of other options, if the file went
 * on behind LONGEST. NULL: none. */
struct earlier *earlier_find_conflict(const struct history *h, const struct earlier_list *all,
                                      struct earlier *longest);

#endif
