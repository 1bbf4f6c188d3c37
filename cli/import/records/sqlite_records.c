#include "cli/import/records/sqlite_records.h"

#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <string.h>
#include <time.h>

#include "clients/c/memory.h"
#include "storage/command/command.h"
#include "storage/integrity/page_scan.h"
#include "storage/sql/schema_list.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/statement.h"
#include "storage/stores/inventory.h"
#include "storage/stores/store_tables.h"
#include <assert.h>

struct rows {
    /* This member must be first, because the reader's callbacks cast its pointer to the enclosing struct. */
    struct records records;
    sqlite3 *db;
    struct schema_rows table; /* For key-value entries, only its SELECT and the number of columns are set. */
    /* True if the reader returns key-value entries. Its SELECT then has the entry's value as an extra last
     * column. */
    bool has_text;
    struct buf blobs;
    char *names[INSERT_COLUMNS_MAX];
    struct insert_value values[INSERT_COLUMNS_MAX];
};

/* ---- reading the schema of the SQLite file ---- */

static int unreadable(sqlite3 *db, struct error *e)
{
    return error_set(e, sqlite3_errcode(db) == SQLITE_NOMEM ? Q_NOMEM : Q_INVALID, "%s", sqlite3_errmsg(db));
}

/* Appends to NAMES the texts that the query FORMAT selects. FORMAT may have one %Q or %s, for ARGUMENT. */
static int sqlite_records_list(const char *path, const char *format, const char *argument, struct buf *names,
                               struct error *e)
{
    sqlite3 *db = NULL;

    TRY(connection_open_immutable(path, NULL, &db, e));
    char *sql = memory_or_end(sqlite3_mprintf(format, argument));
    int rv = statement_names(db, sql, names) == SQLITE_OK ? 0 : unreadable(db, e);
    sqlite3_free(sql);
    sqlite3_close(db);
    return rv;
}

int sqlite_records_list_tables(const char *path, struct buf *names, struct error *e)
{
    struct buf stores = {.max = SIZE_MAX};

    store_tables_put_select(&stores);
    int rv = sqlite_records_list(
        path,
        "WITH RECURSIVE own AS (SELECT name FROM temp.pragma_table_list WHERE schema = 'main' AND type IN "
        "('table', 'virtual') AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'quorate_*' AND name NOT "
        "IN ('_imports', '_import_files', '_import_rows') AND name NOT IN (%s)), refers AS MATERIALIZED "
        "(SELECT own.name AS "
        "child, k.\"table\" AS parent FROM own, temp.pragma_foreign_key_list(own.name) AS k WHERE parent <> "
        "child COLLATE NOCASE), level(name, n) AS (SELECT name, 0 FROM own UNION SELECT child, n + 1 FROM "
        "level, refers WHERE parent = name COLLATE NOCASE AND n < (SELECT count(*) FROM refers)) SELECT "
        "name FROM level GROUP BY name ORDER BY max(n), name",
        insert_end_text(&stores), names, e);
    buf_close(&stores);
    return rv;
}

int sqlite_records_inventory(const char *path, unsigned *ret_items, struct error *e)
{
    sqlite3 *db = NULL;

    TRY(connection_open_immutable(path, NULL, &db, e));
    int rv = inventory_read(db, ret_items, e) == 0 ? 0 : unreadable(db, e);
    sqlite3_close(db);
    return rv;
}

int sqlite_records_list_store_tables(const char *path, struct buf *names, struct error *e)
{
    struct buf sql = {.max = SIZE_MAX};

    store_tables_put_select(&sql);
    buf_put_text(&sql, " AND name NOT GLOB '_import*'");
    int rv = sqlite_records_list(path, "%s", insert_end_text(&sql), names, e);
    buf_close(&sql);
    return rv;
}

int sqlite_records_list_views(const char *path, struct buf *names, struct error *e)
{
    return sqlite_records_list(
        path, "SELECT name FROM sqlite_schema WHERE type = 'view' AND name <> 'log_surplus'", NULL, names, e);
}

int sqlite_records_list_settings(const char *path, struct buf *settings, struct error *e)
{
    return sqlite_records_list(path,
                               "SELECT 'application_id = ' || application_id FROM temp.pragma_application_id "
                               "WHERE application_id <> 0 UNION ALL SELECT 'user_version = ' || user_version "
                               "FROM temp.pragma_user_version WHERE user_version <> 0",
                               NULL, settings, e);
}

/* ---- reading the SQLite file's rows as records to import ---- */

static void rows_free(struct records *records)
{
    struct rows *r = (struct rows *)records;

    for (unsigned i = 0; i < records->columns.count; i++) {
        free(r->names[i]);
    }
    schema_rows_close(&r->table);
    sqlite3_close(r->db);
    buf_close(&r->blobs);
    free(r);
}

static const char *text_of(const struct value *v)
{
    return v->bytes.p != NULL ? (const char *)v->bytes.p : "";
}

/* Reads the current row into r->values, and adds the size of its texts and blobs to *BYTES. */
static int read_values(struct rows *r, size_t *bytes, struct error *e)
{
    static const enum insert_type types[] = {[VALUE_NULL] = INSERT_NULL,
                                             [VALUE_INTEGER] = INSERT_INTEGER,
                                             [VALUE_REAL] = INSERT_REAL,
                                             [VALUE_TEXT] = INSERT_TEXT,
                                             [VALUE_BLOB] = INSERT_BLOB};
    unsigned count = r->records.columns.count;
    size_t at = 0;

    buf_clear(&r->blobs);
    for (unsigned i = 0; i < count; i++) {
        struct value v;

        TRY(schema_read_value(r->table.select, (int)i, &v, e));
        size_t n = cursor_left(&v.bytes);
        r->values[i] = (struct insert_value){.type = types[v.type],
                                             .is_exact = true,
                                             .integer = v.integer,
                                             .real = v.real,
                                             .text = text_of(&v),
                                             .len = n};
        *bytes += n;
        if (v.type == VALUE_BLOB) {
            buf_put_text(&r->blobs, "x'");
            sodium_bin2hex(memory_or_end(buf_reserve(&r->blobs, 2 * n + 1)), 2 * n + 1, v.bytes.p, n);
            r->blobs.len += 2 * n;
            buf_put_u8(&r->blobs, '\'');
            r->values[i].len = 2 * n + strlen("x''");
        }
    }
    /* Point the blob values into r->blobs only now, because that buffer may move while it grows. */
    for (unsigned i = 0; i < count; i++) {
        if (r->values[i].type == INSERT_BLOB) {
            r->values[i].text = (const char *)r->blobs.data + at;
            at += r->values[i].len;
        }
    }
    return 0;
}

static int rows_next(struct records *records, struct record *ret_record, bool *ret_end, struct error *e)
{
    struct rows *r = (struct rows *)records;

    if (records->place.records == 0) {
        sqlite3_reset(r->table.select);
    }
    int rc = sqlite3_step(r->table.select);
    *ret_end = rc != SQLITE_ROW;
    if (*ret_end) {
        return rc == SQLITE_DONE ? 0 : unreadable(r->db, e);
    }
    *ret_record = records->columns;
    ret_record->line = ++records->place.records;
    ret_record->values = r->values;
    TRY(read_values(r, &ret_record->bytes, e));
    if (r->has_text) {
        struct value text;

        TRY(schema_read_value(r->table.select, (int)records->columns.count, &text, e));
        ret_record->text = text_of(&text);
        ret_record->text_len = cursor_left(&text.bytes);
    }
    return ret_record->bytes <= RECORD_MAX_BYTES
               ? 0
               : error_set(e, Q_TOO_BIG, "row %" PRIu64 " is longer than %d bytes", ret_record->line,
                           RECORD_MAX_BYTES);
}

static int select_table(struct rows *r, const char *name, struct error *e)
{
    /* Rows are matched by their keys, so the rowid is not read. */
    char *copy = memory_or_end(strdup(name));
    int rv = schema_rows_open(r->db, &(struct schema_object){.name = copy}, &r->table, e);

    free(copy);
    return rv == 0 || rv == Q_INVALID ? rv : unreadable(r->db, e);
}

static int select_entries(struct rows *r, const char *ns, struct error *e)
{
    struct buf sql = {.max = SIZE_MAX};
    struct timespec now;
    int64_t tables;

    if (statement_ask(r->db,
                      "SELECT count(*) FROM sqlite_schema WHERE name IN ('quorate_kv', 'quorate_kv_expiry')",
                      NULL, &tables, e) != 0) {
        return unreadable(r->db, e);
    }
    if (tables == 0) {
        return error_set(e, Q_INVALID, "it has no keys: --namespace needs a file of quorate dump");
    }
    /* Put a fixed time into the query, so that every pass over the SQLite file agrees on which key-value
     * entries have expired. */
    clock_gettime(CLOCK_REALTIME, &now);
    insert_format(&sql, "SELECT CAST(key AS TEXT) AS %w, ", SQLITE_RECORDS_KEY);
    insert_format(&sql,
                  tables > 1
                      ? "(SELECT until - %d FROM quorate_kv_expiry AS e WHERE e.ns = k.ns AND e.key = k.key)"
                      : "NULL",
                  (int64_t)now.tv_sec * 1000);
    insert_format(
        &sql, " AS ttl, CAST(value AS BLOB) FROM quorate_kv AS k WHERE ns = %Q AND ifnull(ttl, 1) > 0", ns);
    int rv = statement_new(r->db, insert_end_text(&sql), &r->table.select, e) == 0 ? 0 : unreadable(r->db, e);
    buf_close(&sql);
    r->table.columns = SQLITE_RECORDS_TTL_AT + 1;
    return rv;
}

static int open_rows(struct rows *r, const char *path, const char *name, struct error *e)
{
    const char *table = r->has_text ? "quorate_kv" : name;

    TRY(connection_open_immutable(path, NULL, &r->db, e));
    TRY(r->has_text ? select_entries(r, name, e) : select_table(r, name, e));
    TRY(page_scan_table(r->db, table, strlen(table), e));
    assert(r->table.columns <= INSERT_COLUMNS_MAX);
    for (unsigned i = 0; i < r->table.columns; i++) {
        r->names[r->records.columns.count++] =
            memory_or_end(strdup(sqlite3_column_name(r->table.select, (int)i)));
    }
    /* Open the SQLite file as a stream too, because records.c calls ftello() on a reader's stream. */
    r->records.from = fopen(path, "rbe");
    r->records.owns_from = r->records.from != NULL;
    return r->records.from != NULL ? 0 : error_errno(e, errno, "%s", path);
}

int sqlite_records_open(const char *path, const char *name, bool is_namespace, struct records **ret_records,
                        struct error *e)
{
    struct rows *r = memory_or_end(calloc(1, sizeof *r));

    r->records = (struct records){
        .columns.names = (const char *const *)r->names, .next = rows_next, .free = rows_free};
    r->has_text = is_namespace;
    buf_init(&r->blobs, SIZE_MAX);
    int rv = open_rows(r, path, name, e);
    if (rv != 0) {
        records_free(&r->records);
        return rv;
    }
    *ret_records = &r->records;
    return 0;
}
