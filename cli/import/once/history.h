/* history: records which files were imported into a table without a key, and which rows each file added.
 *
 * The target table does not show where its rows came from, and they may be changed or deleted later. So three
 * extra tables record the imports, by table name (tbl) and a number for each file (n). They change in the
 * transaction that adds the rows:
 *
 *     _imports       records  how many of the file's first records were added
 *                    digest   the digest of these records (fingerprint.h)
 *                    Earlier releases use only this table, so its columns must not change
 *     _import_files  A row is valid only while its digest and time equal those in _imports
 *                    path, content, options, types, sample: identify the file even if it is read with
 *                             other options, or was corrected
 *                    stopped  the table refused a row
 *                    located  _import_rows lists all rows of the file
 *                    owner    the n of these rows in _import_rows; differs if a longer file extends this one
 *                    last_row a hash of the file's last row, if the table may reuse rowids
 *     _import_rows   first, last: a range of rowids
 *
 * A batch fails, and changes nothing, unless _imports has the digest of the records before the batch. So a
 * request may be repeated, and an import resumes after its last row, even if the rest of the file was
 * corrected or has grown. Errors of all functions: those of import_ask(). */
#ifndef QUORATE_CLI_IMPORT_ONCE_HISTORY_H
#define QUORATE_CLI_IMPORT_ONCE_HISTORY_H

#include "cli/import/once/fingerprint.h"
#include "cli/import/writing/destination.h"

enum { HISTORY_RANGES_MAX = 256 };

/* A position in the imported file, with the fingerprint of the records before it. */
struct history_position {
    struct records_place place; /* The position of the next record in the imported file. */
    struct fingerprint print;
};

/* The rowids that the file specifies for the rows of a batch. */
struct history_rowids {
    /* GIVEN counts the rows whose rowid comes from the file. RANGES counts the runs of consecutive rowids
     * among them, and may exceed the size of range[]. */
    unsigned given, ranges;
    struct {
        int64_t first, last;
    } range[HISTORY_RANGES_MAX];
};

/* The history of the file that is being imported. The caller sets the first three fields and zeroes the
 * rest. */
struct history {
    struct destination *table; /* the target table, which must exist in the cluster */
    struct records *from;
    uint64_t records; /* The number of records in the imported file, but at most --limit. */
    struct destination_facts facts;
    /* The next fields mirror what the import history tables store about the current file. */
    int64_t number;
    char digest[FINGERPRINT_TEXT], content[FINGERPRINT_TEXT];
    /* True if the file extends a shorter one that was imported earlier. The next batch then duplicates that
     * file's row in _imports before overwriting it, because the shorter file may be imported again. */
    bool continues;
    bool located, stopped, has_written;
};

/* Records in IDS that the next row of a batch has VALUE in its rowid column. */
void history_note_rowid(struct history_rowids *ids, const struct insert_value *value);
/* These two functions append to BODY the updates of the import history that go before and after a batch's
 * INSERT. The batch has ROWS rows. TO is the fingerprint of the file up to the end of the batch. */
[[nodiscard]] int history_put_before(const struct history *h, const struct fingerprint *to, struct buf *body,
                                     struct error *e);
[[nodiscard]] int history_put_behind(const struct history *h, const struct fingerprint *to, unsigned rows,
                                     const struct history_rowids *ids, struct buf *body, struct error *e);
/* True if the error E, from import_ask(), means that a batch was refused because the file's import is not at
 * the expected position: the digest in the table _imports differs. */
bool history_has_moved(const struct history *h, const struct error *e);
/* Sets *RET_IS to whether the table _imports shows the file as imported exactly up to TO, the fingerprint of
 * its first records. */
[[nodiscard]] int history_is_at(const struct history *h, const struct fingerprint *to, bool *ret_is,
                                struct error *e);
/* Updates the history H after a batch of rows was committed. TO is the fingerprint of the file up to the end
 * of that batch. */
void history_advance(struct history *h, const struct fingerprint *to, unsigned rows,
                     const struct history_rowids *ids);
/* Hashes the last row, by rowid, that an import added. NUMBER identifies the import in the table _imports. */
[[nodiscard]] int history_hash_last_row(const struct history *h, int64_t number,
                                        char ret_text[FINGERPRINT_TEXT], struct error *e);
/* Updates _import_files after the last batch. STOPPED means that the table refused the next row. */
[[nodiscard]] int history_finish(const struct history *h, bool stopped, struct error *e);

#endif
