#include "cli/import/once/history.h"

#include <stdlib.h>
#include <string.h>

#include "cli/common/json_text.h"

void history_note_rowid(struct history_rowids *ids, const struct insert_value *value)
{
    if (value->type == INSERT_NULL) {
        return;
    }
    ids->given++;
    if (value->type != INSERT_INTEGER || ids->ranges > HISTORY_RANGES_MAX) {
        ids->ranges = HISTORY_RANGES_MAX + 1;
    } else if (ids->ranges > 0 && value->integer > INT64_MIN &&
               ids->range[ids->ranges - 1].last == value->integer - 1) {
        ids->range[ids->ranges - 1].last++;
    } else if (ids->ranges++ < HISTORY_RANGES_MAX) {
        ids->range[ids->ranges - 1].first = ids->range[ids->ranges - 1].last = value->integer;
    }
}

static bool stays_located(const struct history *h, unsigned rows, const struct history_rowids *ids)
{
    return h->located && (ids->given == 0 || (ids->given == rows && ids->ranges <= HISTORY_RANGES_MAX));
}

int history_put_before(const struct history *h, const struct fingerprint *to, struct buf *body,
                       struct error *e)
{
    const char *table = h->table->im->table;
    char digest[FINGERPRINT_TEXT];

    fingerprint_digest(to, digest);
    if (h->continues) {
        /* The file being imported is a longer version of an earlier one. Keep a copy of the shorter file's
         * entry in the import history, because that file may be imported again. */
        TRY(insert_statement(
            body, e,
            "REPLACE INTO _import_files SELECT tbl, (SELECT max(n) + 1 FROM _imports WHERE tbl = %Q), "
            "digest, time, owner, path, content, options, types, sample, 0, located, last_row FROM "
            "_import_files WHERE tbl = %Q AND n = %d; INSERT INTO _imports SELECT tbl, (SELECT max(n) "
            "+ 1 FROM _imports WHERE tbl = %Q), records, digest, time FROM _imports WHERE tbl = %Q AND "
            "n = %d",
            table, table, h->number, table, table, h->number));
    }
    TRY(insert_statement(body, e, "DELETE FROM _imports WHERE tbl = %Q AND n = %d AND digest = %Q", table,
                         h->number, h->digest));
    /* The DELETE and this INSERT act as a compare-and-swap on the file's row in _imports. If that row lacks
     * the expected digest, the INSERT violates a NOT NULL or UNIQUE constraint, and the batch fails. */
    return insert_statement(body, e,
                            "INSERT INTO _imports VALUES (%Q, CASE WHEN changes() = %d THEN %d "
                            "END, %d, %Q, datetime())",
                            table, (int64_t)(h->digest[0] != 0), h->number, (int64_t)to->records, digest);
}

int history_put_behind(const struct history *h, const struct fingerprint *to, unsigned rows,
                       const struct history_rowids *ids, struct buf *body, struct error *e)
{
    const struct import *im = h->table->im;
    char digest[FINGERPRINT_TEXT], sample[FINGERPRINT_SAMPLE_TEXT];
    bool located = stays_located(h, rows, ids);

    if (located && ids->given == 0) {
        TRY(insert_statement(
            body, e,
            "REPLACE INTO _import_rows VALUES (%Q, %d, last_insert_rowid() - %d + 1, last_insert_rowid())",
            im->table, h->number, (int64_t)rows));
    }
    for (unsigned i = 0; located && i < ids->ranges; i++) {
        TRY(insert_statement(body, e, "REPLACE INTO _import_rows VALUES (%Q, %d, %d, %d)", im->table,
                             h->number, ids->range[i].first, ids->range[i].last));
    }
    fingerprint_digest(to, digest);
    fingerprint_sample_write(&to->sample, sample);
    return insert_statement(body, e,
                            "REPLACE INTO _import_files VALUES (%Q, %d, %Q, datetime(), %d, %Q, "
                            "%Q, %Q, %d, %Q, 0, %d, NULL)",
                            im->table, h->number, digest, h->number, im->path, h->content, im->options,
                            (int64_t)to->types, sample, (int64_t)located);
}

bool history_has_moved(const struct history *h, const struct error *e)
{
    /* The position in the request, counted from 1, of the INSERT into _imports. That statement fails if the
     * history no longer holds the expected digest of the imported file. */
    uint64_t guard = h->continues ? 3 : 2;

    return e->code == Q_SQL && e->number == guard &&
           (e->reason == REASON_NOT_NULL || e->reason == REASON_UNIQUE);
}

int history_is_at(const struct history *h, const struct fingerprint *to, bool *ret_is, struct error *e)
{
    char digest[FINGERPRINT_TEXT];
    json_t *results;
    TRY(import_statement(h->table->im, &results, e, "SELECT digest FROM _imports WHERE tbl = %Q AND n = %d",
                         h->table->im->table, h->number));
    fingerprint_digest(to, digest);
    *ret_is = strcmp(results_text(results_row(results, 0), 0), digest) == 0;
    json_decref(results);
    return 0;
}

void history_advance(struct history *h, const struct fingerprint *to, unsigned rows,
                     const struct history_rowids *ids)
{
    h->continues = h->stopped = false;
    h->has_written = true;
    h->located = stays_located(h, rows, ids);
    fingerprint_digest(to, h->digest);
}

int history_hash_last_row(const struct history *h, int64_t number, char ret_text[FINGERPRINT_TEXT],
                          struct error *e)
{
    struct import *im = h->table->im;
    json_t *results;
    TRY(import_statement(
        im, &results, e,
        "SELECT * FROM %w WHERE %s = (SELECT max(last) FROM _import_rows WHERE tbl = %Q AND n = %d)",
        im->table, h->facts.rowid, im->table, number));
    char *row = json_text(results_row(results, 0));

    fingerprint_text(row, ret_text);
    free(row);
    json_decref(results);
    return 0;
}

int history_finish(const struct history *h, bool stopped, struct error *e)
{
    struct import *im = h->table->im;
    char last_row[FINGERPRINT_TEXT] = "";
    bool notes_row = h->has_written && h->located && !h->facts.never_reuses;
    int rv = notes_row ? history_hash_last_row(h, h->number, last_row, e) : 0;

    if (rv != 0 || (!notes_row && stopped == h->stopped)) {
        return rv;
    }
    return import_statement(
        im, NULL, e,
        "UPDATE _import_files SET stopped = %d, last_row = ifnull(nullif(%Q, ''), last_row) "
        "WHERE tbl = %Q AND n = %d",
        (int64_t)stopped, last_row, im->table, h->number);
}
