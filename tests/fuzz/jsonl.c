/* jsonl: files of JSON and CSV on their way into the cluster, import_records() of
 * cli/import/writing/import.h, with the rest of import.h replaced by this file: an SQLite database in memory
 * takes the cluster's place. */
#include <jansson.h>
#include <sqlite3.h>
#include <string.h>

#include "base/utf8.h"
#include "cli/import/writing/import.h"
#include "tests/fuzz/target.h"

static sqlite3 *db;
static uint64_t entries;

static void bind_json(sqlite3_stmt *statement, int at, const json_t *value)
{
    if (json_is_string(value)) {
        sqlite3_bind_text64(statement, at, json_string_value(value), json_string_length(value),
                            SQLITE_TRANSIENT, SQLITE_UTF8);
    } else if (json_is_integer(value)) {
        sqlite3_bind_int64(statement, at, json_integer_value(value));
    } else if (json_is_real(value)) {
        sqlite3_bind_double(statement, at, json_real_value(value));
    } else if (json_is_array(value)) {
        size_t n = json_array_size(value);
        uint8_t *bytes = malloc(n + 1);
        for (size_t i = 0; i < n; i++) {
            bytes[i] = (uint8_t)json_integer_value(json_array_get(value, i));
        }
        sqlite3_bind_blob64(statement, at, bytes, n, free);
    }
}

static json_t *row_of(sqlite3_stmt *statement)
{
    json_t *row = json_array();

    for (int i = 0; i < sqlite3_column_count(statement); i++) {
        switch (sqlite3_column_type(statement, i)) {
        case SQLITE_INTEGER:
            json_array_append_new(row, json_integer(sqlite3_column_int64(statement, i)));
            break;
        case SQLITE_NULL: json_array_append_new(row, json_null()); break;
        default:
            json_array_append_new(row, json_string((const char *)sqlite3_column_text(statement, i)));
            break;
        }
    }
    return row;
}

/* One element of a request's array: SQL, or SQL and its parameters. */
static int run_statement(const json_t *item, json_t *results, struct error *e)
{
    const json_t *sql = json_is_array(item) ? json_array_get(item, 0) : item;
    sqlite3_stmt *statement;
    json_t *rows = json_array();

    FUZZ_CHECK(utf8_valid(json_string_value(sql), json_string_length(sql)), "a statement is UTF-8");
    const char *rest = json_string_value(sql);
    int rc;
    while ((rc = sqlite3_prepare_v2(db, rest, -1, &statement, &rest)) == SQLITE_OK && *rest != 0 &&
           (rc = sqlite3_step(statement)) == SQLITE_DONE) { /* only the last of several answers */
        sqlite3_finalize(statement);
    }
    for (size_t i = 1; rc == SQLITE_OK && json_is_array(item) && i < json_array_size(item); i++) {
        bind_json(statement, (int)i, json_array_get(item, i));
    }
    while (rc == SQLITE_OK && sqlite3_step(statement) == SQLITE_ROW) {
        json_array_append_new(rows, row_of(statement));
    }
    rc = rc == SQLITE_OK ? sqlite3_errcode(db) : rc;
    int code = rc == SQLITE_OK || rc == SQLITE_DONE ? 0 : error_set(e, Q_SQL, "%s", sqlite3_errmsg(db));
    sqlite3_finalize(statement);
    json_array_append_new(results,
                          json_pack("{s: o, s: i}", "values", rows, "rows_affected", sqlite3_changes(db)));
    return code;
}

int import_ask(struct import *im, const struct buf *body, json_t **ret_results, unsigned *ret_attempts,
               struct error *e)
{
    if (insert_is_packed(body)) {
        return error_set(e, Q_SQL, "FOREIGN KEY constraint failed"); /* the import then sends JSON */
    }
    json_t *root = json_loadb((const char *)body->data, body->len, JSON_ALLOW_NUL, NULL);
    json_t *results = json_array();
    int rc = 0;

    FUZZ_CHECK(json_is_array(root), "a request is an array");
    FUZZ_CHECK(sqlite3_exec(db, "BEGIN", NULL, NULL, NULL) == SQLITE_OK, "a transaction begins");
    for (size_t i = 0; rc == 0 && i < json_array_size(root); i++) {
        rc = run_statement(json_array_get(root, i), results, e);
    }
    FUZZ_CHECK(sqlite3_exec(db, rc == 0 ? "COMMIT" : "ROLLBACK", NULL, NULL, NULL) == SQLITE_OK, "and ends");
    if (ret_attempts != NULL) {
        *ret_attempts = 1;
    }
    if (rc == 0 && ret_results != NULL) {
        *ret_results = json_incref(results);
    }
    json_decref(results);
    json_decref(root);
    return rc;
}

int import_wrote(struct import *im, unsigned rows, size_t input_bytes, struct error *e)
{
    im->rows += rows;
    return 0;
}

int import_statement(struct import *im, json_t **ret_results, struct error *e, const char *format, ...)
{
    struct buf body;
    va_list args;

    buf_init(&body, INSERT_BODY_MAX);
    va_start(args, format);
    int rc = insert_statement_of(&body, e, format, args);
    va_end(args);
    FUZZ_CHECK(rc == 0 || rc == Q_TOO_BIG, "a statement is UTF-8");
    rc = rc == 0 ? import_ask(im, &body, ret_results, NULL, e) : rc;
    buf_close(&body);
    return rc;
}

static int64_t count_rows(void)
{
    sqlite3_stmt *statement;
    int64_t n = 0;

    if (sqlite3_prepare_v2(db, "SELECT count(*) FROM t", -1, &statement, NULL) == SQLITE_OK &&
        sqlite3_step(statement) == SQLITE_ROW) {
        n = sqlite3_column_int64(statement, 0);
    }
    sqlite3_finalize(statement);
    return n;
}

int import_row(struct import *im, const struct insert *like, const struct insert_value *values, uint64_t line,
               size_t input_bytes, struct error *e)
{
    struct buf body;

    buf_init(&body, INSERT_BODY_MAX);
    row_batch_clear(&im->batch);
    row_batch_add(&im->batch, like, values, line);
    int rc = row_batch_put(&im->batch, (struct row_range){.end = 1}, INSERT_ROWS, &body, e);
    rc = rc == 0 ? import_ask(im, &body, NULL, NULL, e) : rc;
    buf_close(&body);
    return rc;
}

int import_entry(struct import *im, const void *key, size_t key_len, const void *value, size_t len,
                 size_t input_bytes, struct error *e)
{
    FUZZ_CHECK(utf8_valid(key, key_len) && utf8_valid(value, len) && len > 0, "an entry is a line");
    entries++;
    return 0;
}

int import_drain(struct import *im, struct error *e)
{
    return 0;
}

/* Bits of the first byte. */
enum {
    NO_TABLE = 1,
    NAMESPACE = 2,
    KEY = 4,
    APPEND = 8,
    CSV = 16,
    EXISTING = 32,
    AS_DATABASES = 64,
    REPLACE = 128
};

static int run_import(struct import *im, FILE *from, const char *key, unsigned choice, struct error *e)
{
    bool append = (choice & APPEND) != 0, csv = (choice & CSV) != 0;
    struct records_csv_options options = {.header = -1,
                                          .wants_text = im->ns != NULL,
                                          .skip_bad = append,
                                          .escape = (choice & AS_DATABASES) != 0 ? '\\' : 0,
                                          .decimal = (choice & AS_DATABASES) != 0 ? ',' : 0};
    struct records_json_options json = {.table = im->table, .wants_text = im->ns != NULL, .again = ""};
    struct records *records;
    int rc = csv ? records_csv_new(from, &options, &records, e) : records_json_open(from, &json, &records, e);

    if (rc == 0) {
        rc = import_records(im, records, key, e);
        FUZZ_CHECK(rc != 0 || !csv || records->rows == im->read,
                   "the rows that were found are the ones that came");
        records_free(records);
    }
    return rc;
}

static void run(const uint8_t *p, size_t n)
{
    unsigned choice = n > 0 ? *p : 0;
    struct import im = {.table = (choice & NO_TABLE) != 0 && (choice & NAMESPACE) != 0 ? NULL : "t",
                        .ns = (choice & NAMESPACE) != 0 ? "app" : NULL,
                        .path = "",
                        .options = "",
                        .append = (choice & APPEND) != 0,
                        .limit = UINT64_MAX,
                        .skip_bad = (choice & APPEND) != 0};
    FILE *from = n > 1 && utf8_valid(p + 1, n - 1) ? fmemopen((void *)(uintptr_t)(p + 1), n - 1, "r") : NULL;
    bool keyed = (choice & KEY) != 0 || im.ns != NULL;
    struct error e;

    if (from == NULL) {
        return;
    }
    entries = 0;
    FUZZ_CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK, "there is memory");
    FUZZ_CHECK((choice & EXISTING) == 0 ||
                   sqlite3_exec(db, "CREATE TABLE t (a UNIQUE, id TEXT CHECK (id <> 'x'))", NULL, NULL,
                                NULL) == SQLITE_OK,
               "there is a table");
    if (run_import(&im, from, keyed ? "id" : NULL, choice, &e) == 0) {
        FUZZ_CHECK(im.table == NULL || keyed || count_rows() == (int64_t)(im.read - im.skipped),
                   "every line became a row");
        FUZZ_CHECK(im.ns == NULL || entries == im.read, "every line became an entry");
        if (!keyed && (choice & APPEND) == 0 && count_rows() > 1) {
            FUZZ_CHECK(sqlite3_exec(db, "DELETE FROM t WHERE rowid = (SELECT min(rowid) FROM t)", NULL, NULL,
                                    NULL) == SQLITE_OK,
                       "a row is deleted");
            int64_t rows = count_rows();
            im.read = 0;
            rewind(from);
            im.replace = (choice & REPLACE) != 0;
            rows += im.replace; /* the deleted one comes back */
            FUZZ_CHECK(run_import(&im, from, NULL, choice, &e) == 0 && count_rows() == rows,
                       "the same file again adds nothing, whatever became of its rows, or replaces them");
        }
    } else {
        FUZZ_CHECK(e.code == Q_INVALID || e.code == Q_TOO_BIG || e.code == Q_SQL || e.code == Q_CONFLICT,
                   "a refusal has one of the promised codes");
    }
    row_batch_close(&im.batch);
    fclose(from);
    sqlite3_close(db);
}

static void seeds(struct seeds *s, struct buf *b)
{
    seeds_add_literal(s, "existing",
                      "\x38"
                      "a,ID\n1,x\n2,y\n2,z\n3,u\n4,v\n");
    seeds_add_literal(s, "existing_json", "\x20{\"a\": 1}\n{\"id\": 2, \"a\": 2}\n{\"id\": 3}\n");
    seeds_add_literal(s, "dump",
                      "\x50"
                      "a\tb\n1.234,5\t\\N\nx\\ty\\\\\t\"a\\\"b\"\n\x1a");
    seeds_add_literal(s, "array", "\0[{\"a\": 12345678901234567890},\n  {\"a\": [1]}, {\"b\": -0}\n]\n");
    seeds_add_literal(
        s, "csv",
        "\20Sales\r\n\r\nid;name;sum\r\n1;\"a;\"\"b\"\"\n\";1.50\r\n2;;2.25\r\nid;name;sum\r\n3;x\r\n");
    seeds_add_literal(s, "bad_csv", "\30id,id,\n1,\"a\"b,\n2,3,4,5\n6,\"7,8\n9,10,=\"011\"\n");
    seeds_add_literal(s, "lines",
                      "\0{\"id\": 1, \"name\": \"a\", \"tags\": [1, {\"x\": null}]}\n\n{\"ID\": "
                      "2.5, \"na\\\"me\": true}\r\n"
                      "{\"id\": \"three\", \"name\": \"\\u0000\\ud83d\\ude00\", \"_line\": 1}");
    seeds_add_literal(s, "keyed",
                      "\6{\"id\": \"a\"}\n{\"id\": 7, \"b\": 1}\n{\"id\": 1e3}\n{\"id\": \"a\"}\n");
    seeds_add_literal(s, "replaced", "\220a,b\n1,x\n2,y\n");
    seeds_add_literal(
        s, "numbers",
        "\20a;b;c\n1.10;+4930123456;-inf\n1.1;1E5;6.02214076000000012e23\n\nTotal;n/a;Zo\xeb\n");
    seeds_add_literal(s, "tinydb",
                      "\0{\"_default\": {}, \"t\": {\"1\": {\"a\": NaN}, \"2\": {\"doc_id\": [Infinity]}}}");
    seeds_add_literal(
        s, "mongodb",
        "\6{\"id\": {\"$oid\": \"65\"}, \"b\": {\"$binary\": {\"base64\": \"AP8=\", \"subType\": \"00\"}},"
        "\"a\": [{\"$date\": {\"$numberLong\": \"-1\"}}, {\"$numberDecimal\": \"1.5\"}]}\n");
    seeds_add_literal(s, "bad", "\0[1]\n");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 4};
