/* The records of a file (records.h) as rows and entries of a key. (Rows without one: import_once.c.)
 *
 * Each field has a column (fields.h). In JSON, numbers, texts and null are what
 * they are, true and false become 1 and 0, arrays and objects their JSON text. The primary key is the field
 * that --key names. The entry is the record as JSON. */
#include <inttypes.h>
#include <string.h>

#include "cli/common/memory.h"
#include "cli/import/destination.h"
#include "cli/records/seen.h"

enum { SEEN_MAX = 1 << 19 };

struct rows {
    struct import *im;
    struct records *from;
    const char *key;
    bool by_line;       /* the key of a record that does not have this field is its line */
    uint64_t last_line; /* of the survey */
    struct record now;
    struct destination table;
    bool begun; /* the table is there */
    struct insert_value values[INSERT_COLUMNS_MAX];
    struct seen seen; /* the keys of rows and entries that may be on their way */
};

/* ---- columns ---- */

/* An INSERT of no rows: SQLite says whether the key can be one. */
static int check_key(struct rows *r, struct error *e)
{
    const char *table = r->im->table, *key = r->table.fields.columns[r->table.fields.reserved];
    int rv = import_statement(r->im, NULL, e,
                              "INSERT INTO %w (%w) SELECT NULL FROM %w WHERE 0 ON CONFLICT(%w) DO NOTHING",
                              table, key, table, key);

    r->im->key_is_unique = rv == 0;
    if (rv == Q_SQL && e->reason == REASON_NO_UNIQUE_INDEX) {
        progress_note("%s of table %s is not unique: rows are added, also if they are there already", key,
                      table);
        rv = 0;
    }
    return rv;
}

static int match(struct rows *r, const struct record *record, struct error *e)
{
    return fields_match(&r->table.fields, record->names, record->types, record->count, e);
}

/* Of a format that has its own table. */
static int create_with_schema(struct rows *r, struct error *e)
{
    const struct record *columns = &r->from->columns;
    struct fields *f = &r->table.fields;
    int rv =
        import_statement(r->im, NULL, e, "CREATE TABLE IF NOT EXISTS %w (%s", r->im->table, r->from->schema);

    for (unsigned i = 0; rv == 0 && i < columns->count; i++) {
        rv = fields_add_column(f, columns->names[i], "", e);
    }
    r->table.existing = f->column_count;
    return rv == 0 ? fields_reserve(f, fields_find_column(f, r->key), r->key, e) : rv;
}

/* Options that make numbers of texts change nothing in a column that an earlier import has made TEXT. */
static int refit(struct rows *r, struct error *e)
{
    const struct import *im = r->im;
    int rv = im->replace ? destination_refit(&r->table, r->from, e) : 0;

    rv = rv == 0 ? match(r, &r->from->columns, e) : rv;
    const char *column =
        rv == 0 && im->options[0] != 0 ? destination_text_for_numbers(&r->table, r->from) : NULL;
    if (column != NULL) {
        progress_note("column %s of table %s is TEXT, so its numbers become texts%s", column, im->table,
                      im->replace ? "" : "; if import has created the table, --replace changes that");
    }
    return rv;
}

/* Creates the table with the columns that were collected, or those of them that it lacks. */
static int begin_table(struct rows *r, struct error *e)
{
    struct destination *t = &r->table;
    int rv = r->from->schema != NULL ? create_with_schema(r, e) : t->existing > 0 ? refit(r, e) : 0;

    rv = rv == 0 ? destination_create(t, r->from, e) : rv;
    if (rv == 0) {
        json_t *results;

        rv = import_statement(r->im, &results, e, "SELECT EXISTS (SELECT 1 FROM %w)", r->im->table);
        if (rv == 0) {
            r->im->table_has_rows = import_integer_at(import_result_row(results, 0), 0) != 0;
            json_decref(results);
        }
    }
    r->begun = true;
    return rv == 0 ? check_key(r, e) : rv;
}

/* ---- rows ---- */

static void set_values(struct rows *r)
{
    const struct record *record = &r->now;
    struct fields *f = &r->table.fields;

    for (unsigned i = 0; i < f->column_count; i++) {
        r->values[i] = (struct insert_value){.type = INSERT_NULL};
    }
    if (r->by_line) {
        r->values[f->reserved] =
            (struct insert_value){.type = INSERT_INTEGER, .integer = (int64_t)record->line};
    }
    for (unsigned i = 0; i < record->count; i++) {
        unsigned column = (unsigned)fields_column(f, record->names[i]);
        r->values[column] = fields_value(f, column, &record->values[i]);
    }
}

/* Rows of a known key replace those of the table. A new column begins the batch anew. */
static int take_row(struct rows *r, size_t bytes, struct error *e)
{
    const struct fields *f = &r->table.fields;
    struct import *im = r->im;
    int rv = 0;

    if (!r->begun) {
        rv = r->from->schema == NULL ? match(r, &r->now, e) : 0;
        rv = rv == 0 ? begin_table(r, e) : rv;
    }
    rv = rv == 0 ? match(r, &r->now, e) : rv;
    if (rv == 0 && (im->insert.count == 0 || im->insert.columns != f->column_count)) {
        rv = import_flush(im, e);
        rv = rv == 0 ? destination_create(&r->table, r->from, e) : rv;
        insert_begin(&im->insert, im->table, (const char *const *)f->columns, f->column_count,
                     (unsigned)f->reserved, im->key_is_unique ? INSERT_UPDATE : INSERT_REPLACE);
    }
    if (rv != 0) {
        return rv;
    }
    set_values(r);
    return import_row(im, r->values, bytes, e);
}

/* ---- records ---- */

static int key_of(const struct rows *r, char number[FIELDS_NUMBER_MAX], const char **ret_key, size_t *ret_len,
                  struct error *e)
{
    if (r->by_line && fields_value_of(&r->now, r->key) == NULL) {
        *ret_len = (size_t)snprintf(number, FIELDS_NUMBER_MAX, "%" PRIu64, r->now.line);
        *ret_key = number;
        return 0;
    }
    return fields_key(&r->now, r->key, number, ret_key, ret_len, e);
}

static int take_record(struct rows *r, struct error *e)
{
    struct import *im = r->im;
    char number[FIELDS_NUMBER_MAX];
    const char *key = NULL;
    size_t n = r->now.bytes, key_len = 0, entry_bytes = im->ns == NULL ? 0 : im->table == NULL ? n : n / 2;
    int rv = key_of(r, number, &key, &key_len, e);

    /* Requests overtake each other, and the last record of a key must win. */
    if (rv == 0 && (r->seen.count == SEEN_MAX || !seen_add(&r->seen, key, key_len))) {
        rv = import_drain(im, e);
        seen_close(&r->seen);
        seen_add(&r->seen, key, key_len);
    }
    if (rv == 0 && im->table != NULL) {
        rv = take_row(r, n - entry_bytes, e);
    }
    if (rv == 0 && im->ns != NULL) {
        rv = import_entry(im, key, key_len, r->now.text, r->now.text_len, entry_bytes, e);
    }
    return rv;
}

static int check_record(void *ctx, const struct record *record, struct error *e)
{
    struct rows *r = ctx;
    char number[FIELDS_NUMBER_MAX];
    const char *key;
    size_t len;

    if (r->by_line && (r->from->place.in_array || record->line == r->last_line)) {
        return error_set(
            e, Q_CONFLICT,
            "release 0.1 has filled table %s, whose rows are replaced by the number of their line, and this "
            "file does not have one object a line: use --append to add its rows",
            r->im->table);
    }
    r->now = *record;
    r->last_line = record->line;
    return key_of(r, number, &key, &len, e);
}

/* Collects the columns. A pipe is read once: its columns are added as they come. */
static int survey(struct rows *r, struct error *e)
{
    uint64_t records;
    int rv = destination_read(&r->table, r->from, e);

    rv = rv == 0 ? match(r, &r->from->columns, e) : rv;
    return rv == 0 && r->from->columns.count == 0 && ftello(r->from->from) >= 0
               ? destination_survey(&r->table, r->from, check_record, r, &records, e)
               : rv;
}

/* The same without a table: a record that cannot be read is an error before any entry is written. */
static int check_records(struct rows *r, struct error *e)
{
    struct records_place begin = r->from->place;
    struct record record;
    bool end = false;
    int rv = 0;

    begin.at = ftello(r->from->from);
    if (begin.at < 0 || r->from->columns.count > 0) {
        return 0;
    }
    for (uint64_t i = 0;
         rv == 0 && i < r->im->limit && (rv = records_next(r->from, &record, &end, e)) == 0 && !end; i++) {
        rv = check_record(r, &record, e);
    }
    return rv == 0 ? records_return(r->from, &begin, e) : rv;
}

static int take_records(struct rows *r, struct error *e)
{
    struct import *im = r->im;
    bool end = false;
    int rv = r->from->schema != NULL ? 0 : im->table != NULL ? survey(r, e) : check_records(r, e);

    if (rv == 0 && r->by_line) {
        progress_note(
            "warning: release 0.1 has filled table %s without a key, so each line of this file replaces the "
            "row with its number in " IMPORT_LINE_COLUMN " (--append adds all rows instead, from then on)",
            im->table);
    }
    while (rv == 0 && im->read < im->limit && (rv = records_next(r->from, &r->now, &end, e)) == 0 && !end) {
        im->read++;
        rv = take_record(r, e);
    }
    if (rv == 0 && im->table != NULL && !r->begun) {
        rv =
            r->from->schema == NULL && r->from->columns.count > 0 ? begin_table(r, e) : import_nothing(im, e);
    }
    return rv == 0 ? import_drain(im, e) : rv;
}

static int import_keyed(struct import *im, struct records *from, const char *key, bool by_line,
                        struct error *e)
{
    struct rows *r = memory_or_end(calloc(1, sizeof *r));

    r->im = r->table.im = im;
    r->key = r->table.key = key;
    r->from = from;
    r->by_line = by_line;
    fields_init(&r->table.fields);
    int rv = take_records(r, e);
    destination_close(&r->table);
    seen_close(&r->seen);
    free(r);
    return rv;
}

int import_records(struct import *im, struct records *from, const char *key, struct error *e)
{
    key = from->key != NULL ? from->key : key;
    return key != NULL ? import_keyed(im, from, key, false, e) : import_once(im, from, e);
}

int import_by_line(struct import *im, struct records *from, struct error *e)
{
    return import_keyed(im, from, IMPORT_LINE_COLUMN, true, e);
}

int import_nothing(const struct import *im, struct error *e)
{
    if (im->replace) {
        return error_set(e, Q_INVALID, "the file has no rows, so it replaces none: nothing was changed");
    }
    progress_note("the file has no rows: table %s is neither created nor changed", im->table);
    return 0;
}
