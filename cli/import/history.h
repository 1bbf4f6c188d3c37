/* history: which files were added to a table without a key, and which rows they brought.
 *
 * Nothing in a table shows that, and its rows may be changed or deleted later. So three tables have it, under
 * the table's name (tbl) and a number for each file (n). They change in the transaction that adds the rows:
 *
 *     _imports       records  how many of the file's first records were added
 *                    digest   of these (fingerprint.h)
 *                    Earlier releases read and write this table alone, so it keeps its columns
 *     _import_files  counts only while digest and time are those in _imports
 *                    path, content, options, types, sample: what the file is known by when it is read in
 *                             another way, or was corrected
 *                    stopped  the table has refused a row
 *                    located  _import_rows has all its rows
 *                    owner    the n that they stand under: another one if a longer file has continued it
 *                    last_row a hash of that row, where rowids may be given again
 *     _import_rows   first, last: a range of rowids
 *
 * A batch fails, and changes nothing, unless the digest in _imports is that of the records before it. So a
 * request may be repeated, and an import goes on behind its last row, also if the rest of the file was
 * corrected or has grown. Errors of all functions: those of import_ask(). */
#ifndef QUORATE_CLI_IMPORT_HISTORY_H
#define QUORATE_CLI_IMPORT_HISTORY_H

#include "cli/import/destination.h"
#include "cli/import/fingerprint.h"

enum { HISTORY_RANGES_MAX = 256 };

/* How far a file was read. */
struct history_position {
    struct records_place place; /* of the next record */
    struct fingerprint print;
};

/* The rowids of a batch, as far as the file gives them. */
struct history_rowids {
    unsigned given, ranges; /* RANGES may be more than there is room for */
    struct {
        int64_t first, last;
    } range[HISTORY_RANGES_MAX];
};

/* Zeroed, but for the first three. */
struct history {
    struct destination *table; /* which exists */
    struct records *from;
    uint64_t records; /* of FROM, up to the limit of the import */
    struct destination_facts facts;
    /* The entry of this file, as it is in the database. */
    int64_t number;
    char digest[FINGERPRINT_TEXT], content[FINGERPRINT_TEXT];
    bool continues; /* it is that of an earlier import, whose file stays known */
    bool located, stopped, has_written;
};

/* The next row of a batch has this value in the column that is the rowid. */
void history_note_rowid(struct history_rowids *ids, const struct insert_value *value);
/* Append to BODY what stands before and behind the INSERT of a batch, which has ROWS rows and ends at TO. */
int history_put_before(const struct history *h, const struct fingerprint *to, struct buf *body,
                       struct error *e);
int history_put_behind(const struct history *h, const struct fingerprint *to, unsigned rows,
                       const struct history_rowids *ids, struct buf *body, struct error *e);
/* Whether E, of import_ask() with such a body, says that the digest in _imports was another one. */
bool history_has_moved(const struct history *h, const struct error *e);
/* Whether it is that of TO. */
int history_is_at(const struct history *h, const struct fingerprint *to, bool *ret_is, struct error *e);
/* That batch is in the table. */
void history_advance(struct history *h, const struct fingerprint *to, unsigned rows,
                     const struct history_rowids *ids);
/* Of the row with the highest rowid that the file with this NUMBER brought. */
int history_hash_last_row(const struct history *h, int64_t number, char ret_text[FINGERPRINT_TEXT],
                          struct error *e);
/* No more batches come. STOPPED: the table refuses the next row. */
int history_finish(const struct history *h, bool stopped, struct error *e);

#endif
