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

struct rows {
    /* This member must be first, because the reader's callbacks cast its pointer to the enclosing struct. */
    struct records records;
    sqlite3 *db;
    sqlite3_stmt *select;
    /* True if the reader returns key-value entries. Its SELECT then has the entry's value as an extra last
     * column. */
    bool has_text;
    struct buf labels, blobs;
    const char *names[INSERT_COLUMNS_MAX];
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
    buf_put_u8(&stores, 0);
    done_or_end(stores.failed == Q_OK);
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
        (const char *)stores.data, names, e);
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
    buf_put_u8(&sql, 0);
    done_or_end(sql.failed == Q_OK);
    int rv = sqlite_records_list(path, "%s", (const char *)sql.data, names, e);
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

    sqlite3_finalize(r->select);
    sqlite3_close(r->db);
    buf_close(&r->labels);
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

        TRY(schema_read_value(r->select, (int)i, &v, e));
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
        sqlite3_reset(r->select);
    }
    int rc = sqlite3_step(r->select);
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

        TRY(schema_read_value(r->select, (int)records->columns.count, &text, e));
        ret_record->text = text_of(&text);
        ret_record->text_len = cursor_left(&text.bytes);
    }
    return ret_record->bytes <= RECORD_MAX_BYTES
               ? 0
               : error_set(e, Q_TOO_BIG, "row %" PRIu64 " is longer than %d bytes", ret_record->line,
                           RECORD_MAX_BYTES);
}

/* Opens a reader for TABLE of the file PATH. The buffer SQL holds the SELECT to run. Takes ownership of SQL
 * and of LABELS, the field names. */
static int open_rows(const char *path, const char *table, struct buf *labels, struct buf *sql, bool has_text,
                     struct records **ret_records, struct error *e)
{
    struct rows *r = memory_or_end(calloc(1, sizeof *r));
    struct records *records = &r->records;

    *records = (struct records){.columns = {.names = r->names}, .next = rows_next, .free = rows_free};
    r->has_text = has_text;
    r->labels = *labels;
    buf_init(&r->blobs, SIZE_MAX);
    for (size_t at = 0; at < labels->len && records->columns.count < INSERT_COLUMNS_MAX;
         at += strlen((const char *)labels->data + at) + 1) {
        r->names[records->columns.count++] = (const char *)labels->data + at;
    }
    done_or_end(sql->failed == Q_OK);
    int rv = connection_open_immutable(path, NULL, &r->db, e);
    if (rv == 0) {
        rv = sqlite3_prepare_v2(r->db, (const char *)sql->data, (int)sql->len, &r->select, NULL) == SQLITE_OK
                 ? page_scan_table(r->db, table, strlen(table), e)
                 : unreadable(r->db, e);
    }
    buf_close(sql);
    if (rv == 0) {
        /* Open the SQLite file as a stream too, because records.c calls ftello() on a reader's stream. */
        records->from = fopen(path, "rbe");
        records->owns_from = records->from != NULL;
        rv = records->from != NULL ? 0 : error_errno(e, errno, "%s", path);
    }
    if (rv != 0) {
        records_free(records);
        return rv;
    }
    *ret_records = records;
    return 0;
}

int sqlite_records_of_table(const char *path, const char *table, struct records **ret_records,
                            struct error *e)
{
    struct buf labels = {.max = SIZE_MAX}, sql = {.max = SIZE_MAX};
    int rv = sqlite_records_list(path, "SELECT name FROM temp.pragma_table_info(%Q)", table, &labels, e);

    if (rv != 0) {
        buf_close(&labels);
        return rv;
    }
    for (size_t at = 0; at < labels.len; at += strlen((const char *)labels.data + at) + 1) {
        insert_format(&sql, at == 0 ? "SELECT %w" : ", %w", (const char *)labels.data + at);
    }
    insert_format(&sql, " FROM %w", table);
    return open_rows(path, table, &labels, &sql, false, ret_records, e);
}

int sqlite_records_of_namespace(const char *path, const char *ns, struct records **ret_records,
                                struct error *e)
{
    static const char fields[] = SQLITE_RECORDS_KEY "\0ttl";
    struct buf labels = {.max = SIZE_MAX}, sql = {.max = SIZE_MAX};
    int rv = sqlite_records_list(
        path, "SELECT name FROM sqlite_schema WHERE name IN ('quorate_kv', 'quorate_kv_expiry')", NULL,
        &labels, e);
    struct timespec now;
    bool expires = labels.len > sizeof "quorate_kv";

    if (rv == 0 && labels.len == 0) {
        rv = error_set(e, Q_INVALID, "it has no keys: --namespace needs a file of quorate dump");
    }
    if (rv != 0) {
        buf_close(&labels);
        return rv;
    }
    buf_clear(&labels);
    buf_put_bytes(&labels, fields, sizeof fields);
    /* Put a fixed time into the query, so that every pass over the SQLite file agrees on which key-value
     * entries have expired. */
    clock_gettime(CLOCK_REALTIME, &now);
    insert_format(&sql,
                  expires ? "SELECT CAST(key AS TEXT), (SELECT until - %d FROM quorate_kv_expiry AS e WHERE "
                            "e.ns = k.ns AND e.key = k.key)"
                          : "SELECT CAST(key AS TEXT), NULL",
                  (int64_t)now.tv_sec * 1000);
    insert_format(
        &sql, " AS ttl, CAST(value AS BLOB) FROM quorate_kv AS k WHERE ns = %Q AND ifnull(ttl, 1) > 0", ns);
    return open_rows(path, "quorate_kv", &labels, &sql, true, ret_records, e);
}
