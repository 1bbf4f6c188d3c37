#include "cli/import/records/json_tables.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/quote.h"
#include "cli/common/json_stream.h"

enum { NAME_MAX_BYTES = 200, LIST_MAX = 200 };

/* A top-level JSON field that can be imported as a table: its value is an array or object that contains only
 * objects. */
struct table {
    char name[NAME_MAX_BYTES + 1];
    /* The file position after the opening bracket of the JSON value that holds the rows. */
    struct records_place place;
    /* The bracket that closes the JSON array or object with the rows; 0 if no such value was found. */
    int closer;
    uint64_t rows;
};

struct survey {
    struct records *records;
    const struct records_json_options *options;
    struct json_stream stream;
    struct buf name;
    uint64_t values;
    bool is_closed;  /* true if the file's top-level object was read to its end */
    bool has_other;  /* true if the value of some top-level field is not an object */
    bool is_tinydb;  /* true if every top-level field so far maps numbers to objects, as TinyDB's tables do */
    unsigned filled; /* the number of tables in the file that have rows */
    /* FIRST is the file's first table with rows or, if all are empty, its first table. NAMED is the table
     * that the user named. */
    struct table first, named;
    char list[LIST_MAX]; /* The names of the file's non-empty tables, as a list for messages. */
};

static bool is_number(const struct buf *name)
{
    return name->len > 2 && strspn((const char *)name->data + 1, "0123456789") == name->len - 2;
}

/* Reads a JSON array or object to its end, and describes it in T. Sets t->closer to 0 if some element is not
 * an object, and so cannot be a row. Returns false if the JSON is malformed. */
static bool read_table(struct survey *v, struct table *t)
{
    struct json_stream *s = &v->stream;
    int closer = json_stream_next(s) == '{' ? '}' : ']', c = ',';

    t->closer = closer;
    t->place = (struct records_place){.at = ftello(s->from), .line = s->line, .in_array = true};
    v->is_tinydb = v->is_tinydb && closer == '}';
    while (c == ',' && json_stream_peek(s) != closer) {
        if (closer == '}' && !json_stream_name(s, &v->name)) {
            return false;
        }
        t->closer = json_stream_peek(s) == '{' ? t->closer : 0;
        v->is_tinydb = v->is_tinydb && t->closer != 0 && is_number(&v->name);
        if (!json_stream_value(s, NULL)) {
            return false;
        }
        t->rows++;
        records_show_progress(v->records, v->options->reporter, ++v->values);
        c = json_stream_next(s);
    }
    return (c == ',' ? json_stream_next(s) : c) == closer;
}

static void add_table(struct survey *v, const struct table *t)
{
    const char *wanted = v->options->rows != NULL ? v->options->rows : v->options->table;
    size_t len = strlen(v->list);

    if (wanted != NULL && strcmp(t->name, wanted) == 0) {
        v->named = *t;
    }
    if (v->first.closer == 0 || (v->filled == 0 && t->rows > 0)) {
        v->first = *t;
    }
    if (t->rows > 0 && v->filled++ < LIST_MAX) {
        bool fits = len + strlen(t->name) + sizeof ", , ..." < sizeof v->list;
        snprintf(v->list + len, sizeof v->list - len, "%s%s", len > 0 ? ", " : "", fits ? t->name : "...");
        v->filled = fits ? v->filled : LIST_MAX;
    }
}

static bool read_field(struct survey *v)
{
    struct json_stream *s = &v->stream;
    struct table t = {0};

    if (!json_stream_name(s, &v->name)) {
        return false;
    }
    json_t *name = json_loadb((const char *)v->name.data, v->name.len, JSON_DECODE_ANY, NULL);
    snprintf(t.name, sizeof t.name, "%s", name != NULL ? json_string_value(name) : "?");
    json_decref(name);
    int c = json_stream_peek(s);
    v->has_other = v->has_other || c != '{';
    if (c != '{' && c != '[') {
        v->is_tinydb = false;
        return json_stream_value(s, NULL);
    }
    bool whole = read_table(v, &t);
    if (t.closer != 0) {
        add_table(v, &t);
    }
    return whole;
}

/* Scans the whole file. Returns false if it is not exactly one complete object. */
static bool read_file(struct survey *v)
{
    struct json_stream *s = &v->stream;
    int c = json_stream_next(s) == '{' ? ',' : EOF;

    while (c == ',') {
        c = json_stream_peek(s) == '}' || read_field(v) ? json_stream_next(s) : EOF;
    }
    v->is_closed = c == '}';
    return v->is_closed && json_stream_next(s) == EOF;
}

static int choose_tinydb(const struct survey *v, const struct table **ret_table, struct error *e)
{
    const struct table *t =
        v->named.closer != 0 && (v->named.rows > 0 || v->filled == 0) ? &v->named : &v->first;

    if (t != &v->named && v->filled > 1) {
        return error_set(e, Q_INVALID,
                         "the file is a database of TinyDB with the tables %s: import each by itself, such "
                         "as with --rows %s",
                         v->list, quote_word(t->name).text);
    }
    if (v->filled > 1) {
        reporter_note(v->options->reporter,
                      "the file is a database of TinyDB with the tables %s: only %s is read, with the number "
                      "of each document as doc_id (--rows NAME reads another)",
                      v->list, t->name);
    } else {
        reporter_note(v->options->reporter,
                      "the file is a database of TinyDB: each document of its table %s is a row, with its "
                      "number as doc_id (--plain-json%s reads the file as one row)",
                      t->name, v->options->again);
    }
    *ret_table = t;
    return 0;
}

/* Chooses the table to import. Leaves RET_TABLE unset if the whole object is to be one row. */
static int choose_json_tables(const struct survey *v, bool whole, const struct table **ret_table,
                              struct error *e)
{
    const struct records_json_options *o = v->options;
    bool is_tinydb =
        v->is_tinydb && !o->is_plain && (v->filled > 0 || strcmp(v->first.name, "_default") == 0);

    if (!whole) {
        if (o->rows == NULL && (!is_tinydb || v->is_closed)) {
            return 0; /* records_json.c reports malformed JSON later, when it reads the records. */
        }
        return error_set(e, Q_INVALID,
                         "the file is not one whole JSON object%s: it is damaged or cut off in line %" PRIu64,
                         o->rows != NULL ? ", which --rows needs" : "", v->stream.line);
    }
    if (o->rows != NULL && v->named.closer == 0) {
        return error_set(e, Q_INVALID, "the file has no field \"%s\" with objects for --rows (it has %s)",
                         o->rows, v->filled > 0 ? v->list : "none");
    }
    if (o->rows != NULL) {
        *ret_table = &v->named;
        if (is_tinydb) {
            reporter_note(v->options->reporter,
                          "the file is a database of TinyDB: each document of its table %s is a row, with "
                          "its number as doc_id",
                          o->rows);
        }
        return 0;
    }
    if (is_tinydb) {
        return choose_tinydb(v, ret_table, e);
    }
    if (v->filled > 0 && v->stream.bytes > RECORD_MAX_BYTES) {
        return error_set(e, Q_TOO_BIG,
                         "the file is one object, and longer than the %d bytes of a row: --rows %s makes a "
                         "row of each object in that field",
                         RECORD_MAX_BYTES, quote_word(v->first.name).text);
    }
    if (v->filled > 0 && !o->is_plain) {
        reporter_note(
            v->options->reporter,
            "the file is one object, so it is one row: --rows %s%s makes a row of each object in that field",
            quote_word(v->first.name).text, o->again);
    } else if (!v->has_other && v->values > 0 && !o->is_plain) {
        reporter_note(v->options->reporter,
                      "the file is one object, so it is one row: several rows are an array of objects, as "
                      "pandas writes with orient=\"records\"");
    }
    return 0;
}

int json_tables_choose(struct records *r, const struct records_json_options *options, int *ret_closer,
                       struct error *e)
{
    struct survey v = {.records = r,
                       .options = options,
                       .stream = {.from = r->from, .line = r->place.line},
                       .is_tinydb = true};
    const struct table none = {.place = {.at = ftello(r->from), .line = r->place.line}}, *t = &none;

    buf_init(&v.name, RECORD_MAX_BYTES);
    bool whole = read_file(&v);
    reporter_end(options->reporter);
    buf_close(&v.name);
    int rv = ferror(r->from) ? records_read_error(v.stream.line, e) : choose_json_tables(&v, whole, &t, e);
    *ret_closer = t->closer;
    TRY(rv);
    return records_return(r, &t->place, e);
}
