#include "storage/execute/changes.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json.h"
#include "base/shorten.h"
#include "base/utf8.h"
#include "storage/sql/sql_bind.h"
#include "storage/sqlite/statement.h"
#include "storage/stores/stores.h"

#define FOLLOWED     "log_changes"
#define KEYS_TABLE   "quorate_kv"
#define OF_NAMESPACE KEYS_TABLE "/"

struct changes_table {
    char *log;     /* changes.NAME */
    char *name;    /* in it */
    char *spelled; /* the name of the table, if that has another case; else NULL */
    bool followed; /* false: no longer, or not any more once the command is over */
    bool reset;    /* the command's record is a reset */
    uint64_t made; /* MADE of its digest_table when the command began */
    size_t notes;
    sqlite3_stmt *row; /* reads one row */
    uint64_t row_made; /* MADE of its digest_table when it was compiled */
    bool *is_key;      /* of its columns, but for the first, which is the rowid */
    bool has_key;
    char *limits;               /* SQL that sets those of its log again; NULL: it has none */
    int64_t last, bytes, added; /* what log_ends has of its log, and records of this command; -1: not read */
};

/* A row of TABLE[table] has changed. */
struct changes_note {
    unsigned table;
    int64_t rowid;
    size_t key, key_len; /* in KEYS: the key that it had; no bytes: there was no row */
    size_t ns_len;       /* not 0: KEY is a key of the key-value store, and its namespace is before it */
};

static int out_of_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for changes of rows");
}

/* ---- which tables are followed ---- */

static void close_row(struct changes_table *t)
{
    sqlite3_finalize(t->row);
    free(t->is_key);
    t->row = NULL;
    t->is_key = NULL;
}

static struct changes_table *changes_find(const struct changes *c, const char *name)
{
    for (unsigned i = 0; i < c->tables; i++) {
        if (strcmp(c->table[i].name, name) == 0) {
            return &c->table[i];
        }
    }
    return NULL;
}

static struct changes_table *find_table(const struct changes *c, const char *name)
{
    for (unsigned i = 0; c->checks && i < c->tables; i++) {
        if (sqlite3_stricmp(c->table[i].name, name) == 0) {
            return &c->table[i];
        }
    }
    return c->checks ? NULL : changes_find(c, name);
}

static const char *name_in_schema(const struct changes_table *t)
{
    return t->spelled != NULL ? t->spelled : t->name;
}

/* Runs SQL with the parameter NAME, and sets *TEXT to a copy of the first value, if there is a row. */
static int copy_first_text(struct changes *c, const char *sql, const char *name, const char *what,
                           char **text, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = statement_with(c->db, sql, &row, e, "s", name);

    if (statement_next(row, what, &rv, e)) {
        const char *found = (const char *)sqlite3_column_text(row, 0);

        *text = found != NULL ? strdup(found) : NULL;
        rv = *text != NULL ? 0 : out_of_memory(e);
    }
    sqlite3_finalize(row);
    return rv;
}

static int read_spelling(struct changes *c, struct changes_table *t, struct error *e)
{
    static const char sql[] =
        "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE";
    int rc = sqlite3_table_column_metadata(c->db, "main", t->name, NULL, NULL, NULL, NULL, NULL, NULL);

    if (rc != SQLITE_OK) { /* a table that was dropped costs no search */
        return rc == SQLITE_ERROR ? 0 : sql_error(c->db, rc, "looking for a followed table", e);
    }
    return copy_first_text(c, sql, t->name, "reading the schema", &t->spelled, e);
}

/* Finds the table of T as the schema is now. RET_MADE: as in struct digest_table. */
static int look_up(struct changes *c, struct changes_table *t, uint64_t *ret_made, struct error *e)
{
    *ret_made = t->spelled != NULL && c->checks ? digest_table_of(c->digest, t->spelled)->made : 0;
    if (*ret_made != 0) {
        return 0;
    }
    free(t->spelled);
    t->spelled = NULL;
    *ret_made = digest_table_of(c->digest, t->name)->made;
    if (*ret_made != 0 || !c->checks || strncmp(t->name, OF_NAMESPACE, strlen(OF_NAMESPACE)) == 0) {
        return 0;
    }
    int rv = read_spelling(c, t, e);
    *ret_made = digest_table_of(c->digest, name_in_schema(t))->made;
    return rv;
}

/* TO gets two digits for each byte, as from SQL's hex(), and a NUL. */
static void to_hex(const struct cursor *bytes, char *to)
{
    for (size_t i = 0; i < cursor_left(bytes); i++) {
        *to++ = "0123456789ABCDEF"[bytes->p[i] >> 4];
        *to++ = "0123456789ABCDEF"[bytes->p[i] & 15];
    }
    *to = '\0';
}

static struct changes_table *find_namespace(const struct changes *c, const struct cursor *ns)
{
    char name[sizeof OF_NAMESPACE + 2 * (size_t)KV_NAMESPACE_MAX] = OF_NAMESPACE;

    if (c->tables == 0 || cursor_left(ns) == 0 || cursor_left(ns) > KV_NAMESPACE_MAX) {
        return NULL;
    }
    to_hex(ns, name + strlen(OF_NAMESPACE));
    return changes_find(c, name);
}

static int changes_add(struct changes *c, const char *name, struct changes_table **ret_table, struct error *e)
{
    struct changes_table *more = reallocarray(c->table, c->tables + 1, sizeof *more);
    struct changes_table t = {.row = NULL};

    c->table = more != NULL ? more : c->table;
    if (more == NULL || asprintf(&t.log, "changes.%s", name) < 0) {
        return out_of_memory(e);
    }
    t.name = t.log + strlen("changes.");
    c->table[c->tables] = t;
    *ret_table = &c->table[c->tables++];
    return 0;
}

/* True if the tables of the logs are the store's, and not a client's of the same names. One of them may have
 * been altered. */
static bool has_own_tables(const struct changes *c)
{
    return digest_is_of_store(c->digest, FOLLOWED) || digest_is_of_store(c->digest, "log_ends");
}

/* A number that changes with the list of the followed tables; 0: none is followed. */
static uint64_t version_of_followed(const struct changes *c)
{
    uint64_t version = (uint64_t)digest_table_of(c->digest, FOLLOWED)->sum;

    return version != 0 && has_own_tables(c) ? version : 0;
}

/* Tables that are no longer followed stay: notes may name them. NEW_ONES begin with a reset. */
static int read_tables(struct changes *c, bool new_ones, struct error *e)
{
    uint64_t version = version_of_followed(c);
    sqlite3_stmt *rows;
    int rv = 0;

    for (unsigned i = 0; i < c->tables; i++) {
        c->table[i].followed = false;
    }
    c->version = version;
    if (version == 0) {
        return 0;
    }
    TRY(statement_new(c->db, "SELECT name FROM main." FOLLOWED " ORDER BY name", &rows, e));
    while (statement_next(rows, "reading " FOLLOWED, &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);
        struct changes_table *t = name != NULL ? changes_find(c, name) : NULL;

        if (t == NULL) {
            rv = name != NULL ? changes_add(c, name, &t, e) : out_of_memory(e);
            if (rv != 0) {
                break;
            }
            /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): changes_add() has set T */
            t->reset = new_ones;
            t->made = digest_table_of(c->digest, name)->made;
        }
        t->followed = true;
    }
    sqlite3_finalize(rows);
    return rv;
}

static void drop_tables(struct changes *c)
{
    for (unsigned i = 0; i < c->tables; i++) {
        close_row(&c->table[i]);
        free(c->table[i].log);
        free(c->table[i].spelled);
        free(c->table[i].limits);
    }
    free(c->table);
    c->table = NULL;
    c->tables = 0;
    c->version = 0;
    c->old = false;
}

static int refresh_tables(struct changes *c, struct error *e)
{
    if (version_of_followed(c) == c->version && !c->old) {
        return 0;
    }
    drop_tables(c);
    int rv = read_tables(c, false, e);
    if (rv != 0) {
        drop_tables(c);
    }
    return rv;
}

/* Finds followed names that refer to a view or a table without rowids. With ENDS they are no longer followed;
 * otherwise they are an error. */
static int check_tables(struct changes *c, bool ends, struct error *e)
{
    static const char sql[] = "SELECT s.name, quote(f.name), CASE WHEN s.type = 'view' THEN 'a view'"
                              " WHEN s.rootpage > 0 THEN 'a table without rowids' ELSE 'a virtual table' END"
                              " FROM main.sqlite_schema s CROSS JOIN main." FOLLOWED " f ON f.name = s.name"
                              " WHERE s.type IN ('table', 'view') ORDER BY s.name";
    struct buf deletes = {.max = SIZE_MAX};
    sqlite3_stmt *rows = NULL;
    int rv = statement_new(c->db, sql, &rows, e);

    while (statement_next(rows, "reading the schema", &rv, e)) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);
        const char *quoted = (const char *)sqlite3_column_text(rows, 1);
        const char *kind = (const char *)sqlite3_column_text(rows, 2);

        if (name == NULL || quoted == NULL || kind == NULL) {
            rv = out_of_memory(e);
        } else if (digest_table_of(c->digest, name)->rowid != NULL) {
            continue;
        } else if (ends) {
            buf_printf(&deletes, "DELETE FROM main." FOLLOWED " WHERE name = %s;", quoted);
        } else {
            rv = error_set(e, Q_SQL,
                           "the changes of %s are followed, so it cannot be %s: call changes.disable first",
                           SHORTENED(name, 100), kind);
        }
    }
    sqlite3_finalize(rows);
    buf_put_u8(&deletes, 0);
    if (rv == 0) {
        rv = buf_check(&deletes, "the names of tables", e);
    }
    if (rv == 0) {
        rv = statement_once(c->db, (const char *)deletes.data, e);
    }
    buf_close(&deletes);
    return rv;
}

/* ---- rows as JSON ---- */

static int compile_row(struct changes *c, struct changes_table *t, struct error *e)
{
    uint64_t made = digest_table_of(c->digest, name_in_schema(t))->made;

    if (t->is_key != NULL && t->row_made == made) {
        return 0;
    }
    close_row(t);
    const char *rowid = digest_table_of(c->digest, name_in_schema(t))->rowid;
    if (rowid == NULL) {
        return error_set(e, Q_SQL, "the table %s has no rowids: it cannot be followed", t->name);
    }
    char *sql = sqlite3_mprintf("SELECT %s, * FROM main.\"%w\" WHERE %s = ?", rowid, t->name, rowid);
    if (sql == NULL) {
        return out_of_memory(e);
    }
    int rv = statement_new(c->db, sql, &t->row, e);
    sqlite3_free(sql);
    TRY(rv);
    int columns = sqlite3_column_count(t->row);
    t->is_key = calloc((size_t)columns, sizeof *t->is_key);
    if (t->is_key == NULL) {
        return out_of_memory(e);
    }
    t->has_key = false;
    for (int i = 1; i < columns; i++) {
        int is_key = 0;

        sqlite3_table_column_metadata(c->db, "main", t->name, sqlite3_column_name(t->row, i), NULL, NULL,
                                      NULL, &is_key, NULL);
        t->is_key[i] = is_key != 0;
        t->has_key = t->has_key || is_key != 0;
    }
    t->row_made = made;
    return 0;
}

/* False when SQLite had no memory for it. */
static bool put_column(const struct changes *c, struct json *j, sqlite3_stmt *row, int i)
{
    struct value v;
    bool fine = sql_bind_column(row, i, &v);

    js_key(j, sqlite3_column_name(row, i));
    switch (v.type) {
    case VALUE_NULL: js_null(j); break;
    case VALUE_INTEGER: js_integer(j, v.integer); break;
    case VALUE_REAL:
        if (c->checks && isinf(v.real)) {
            js_string(j, v.real > 0 ? "Infinity" : "-Infinity");
        } else {
            js_real(j, v.real);
        }
        break;
    case VALUE_TEXT: js_text(j, v.bytes.p, cursor_left(&v.bytes)); break;
    case VALUE_BLOB: js_base64(j, v.bytes.p, cursor_left(&v.bytes)); break;
    }
    return fine;
}

/* The row that is read, or only its KEY. */
static bool put_object(const struct changes *c, const struct changes_table *t, bool key, struct buf *out)
{
    struct json j;
    bool fine = true;

    js_init(&j, out, false);
    js_begin_object(&j);
    if (key && !t->has_key) {
        js_key(&j, "rowid");
        js_integer(&j, sqlite3_column_int64(t->row, 0));
    }
    for (int i = 1; fine && i < sqlite3_column_count(t->row); i++) {
        fine = (key && !t->is_key[i]) || put_column(c, &j, t->row, i);
    }
    js_end_object(&j);
    return fine;
}

/* The key of row ROWID, and, if ROW is not NULL, all of it. ret_found false: there is no such row. */
static int read_row(struct changes *c, struct changes_table *t, int64_t rowid, struct buf *key,
                    struct buf *row, bool *ret_found, struct error *e)
{
    TRY(compile_row(c, t, e));
    int rv = 0;
    sqlite3_bind_int64(t->row, 1, rowid);
    *ret_found = statement_next(t->row, "reading a row that changed", &rv, e);
    if (*ret_found && (!put_object(c, t, true, key) || (row != NULL && !put_object(c, t, false, row)))) {
        rv = out_of_memory(e);
    }
    statement_end(t->row);
    return rv;
}

/* ---- what changes ---- */

static int note(struct changes *c, struct changes_table *t, int64_t rowid, bool was_there, struct error *e)
{
    size_t at = c->keys.len;
    bool found;

    if (!array_grow(&c->note, c->count, &c->cap, sizeof *c->note)) {
        return out_of_memory(e);
    }
    int rv = was_there ? read_row(c, t, rowid, &c->keys, NULL, &found, e) : 0;
    if (rv == 0) {
        rv = buf_check(&c->keys, "the keys of rows that change", e);
    }
    if (rv == 0 && c->limits_keys && c->keys.len > CHANGES_KEY_BYTES_MAX) {
        rv = Q_TOO_BIG;
    }
    if (rv == Q_SQL || rv == Q_TOO_BIG) { /* the columns are changing under the statement; too many to keep */
        c->keys.len = at;
        c->keys.failed = Q_OK;
        t->reset = true;
        return 0;
    }
    TRY(rv);
    c->note[c->count++] = (struct changes_note){
        .table = (unsigned)(t - c->table), .rowid = rowid, .key = at, .key_len = c->keys.len - at};
    return 0;
}

/* Whether a further change of T gets a note. */
static bool count_note(const struct changes *c, struct changes_table *t)
{
    if (t == NULL || c->failed.code != Q_OK) {
        return false;
    }
    t->reset = t->reset || ++t->notes > CHANGES_ROWS_MAX;
    return !t->reset;
}

/* Column I of the row that is about to change; no bytes unless it has this TYPE. False: no memory. */
static bool read_changing(sqlite3 *db, int operation, int i, int type, struct cursor *ret_bytes)
{
    sqlite3_value *v;

    if ((operation == SQLITE_INSERT ? sqlite3_preupdate_new(db, i, &v) : sqlite3_preupdate_old(db, i, &v)) !=
        SQLITE_OK) {
        return false;
    }
    size_t n = sqlite3_value_type(v) == type ? (size_t)sqlite3_value_bytes(v) : 0;
    const void *p = NULL;
    if (n > 0) {
        p = type == SQLITE_TEXT ? sqlite3_value_text(v) : sqlite3_value_blob(v);
    }
    *ret_bytes = cursor_of(p, p != NULL ? n : 0);
    return n == 0 || p != NULL;
}

/* A put of a key that has expired deletes it first: that is one change. */
static bool is_last_note(const struct changes *c, const struct changes_table *t, const struct cursor *key)
{
    const struct changes_note *last = c->count > 0 ? &c->note[c->count - 1] : NULL;

    return last != NULL && &c->table[last->table] == t && last->key_len == cursor_left(key) &&
           memcmp(c->keys.data + last->key, key->p, last->key_len) == 0;
}

/* No statement changes the namespace or the key of a row. */
static int note_key(struct changes *c, int operation, struct error *e)
{
    struct cursor ns, key;

    if (!read_changing(c->db, operation, 0, SQLITE_TEXT, &ns) ||
        !read_changing(c->db, operation, 1, SQLITE_BLOB, &key)) {
        return out_of_memory(e);
    }
    struct changes_table *t = find_namespace(c, &ns);
    size_t n = cursor_left(&key);
    if (n == 0 || n > KV_KEY_MAX || !count_note(c, t) || is_last_note(c, t, &key)) {
        return 0;
    }
    buf_put_bytes(&c->keys, ns.p, cursor_left(&ns));
    buf_put_bytes(&c->keys, key.p, n);
    if (c->keys.failed != Q_OK || !array_grow(&c->note, c->count, &c->cap, sizeof *c->note)) {
        return out_of_memory(e);
    }
    c->note[c->count++] = (struct changes_note){
        .table = (unsigned)(t - c->table), .key = c->keys.len - n, .key_len = n, .ns_len = cursor_left(&ns)};
    return 0;
}

/* Before the change. */
static void on_change(void *ctx, const char *name, int operation, int64_t before, int64_t after)
{
    struct changes *c = ctx;
    struct changes_table *t = find_table(c, name);
    bool inserts = operation == SQLITE_INSERT;
    struct error e;

    if (c->with_keys && strcmp(name, KEYS_TABLE) == 0) {
        if (note_key(c, operation, &e)) {
            c->failed = e;
        }
        return;
    }
    if (!count_note(c, t)) {
        return;
    }
    if ((!inserts && note(c, t, before, true, &e)) ||
        ((inserts || (operation == SQLITE_UPDATE && after != before)) && note(c, t, after, false, &e))) {
        c->failed = e;
    }
}

void changes_save(struct changes *c, unsigned depth)
{
    c->mark[depth] = c->count;
}

void changes_undo(struct changes *c, unsigned depth)
{
    c->count = c->count > c->mark[depth] ? c->mark[depth] : c->count;
}

/* ---- the log ---- */

static int read_ends(struct changes *c, struct changes_table *t, struct error *e)
{
    int rv = 0;

    t->last = t->bytes = t->added = 0;
    TRY(statement_keep(c->db, "SELECT last, bytes FROM main.log_ends WHERE log = ?", &c->end, e));
    sqlite3_bind_text(c->end, 1, t->log, -1, SQLITE_STATIC);
    if (statement_next(c->end, "reading log_ends", &rv, e)) {
        t->last = sqlite3_column_int64(c->end, 0);
        t->bytes = sqlite3_column_int64(c->end, 1);
    }
    statement_end(c->end);
    return rv;
}

/* KEY may be NULL. */
static int append(struct changes *c, struct changes_table *t, const char *key, const struct buf *record,
                  struct error *e)
{
    static const char sql[] = "INSERT INTO main.log_records(log, position, at, bytes, key, body)"
                              " VALUES(?, ?, now_ms(), ?, nullif(?, ''), ?)";

    TRY(buf_check(record, "a record of the change feed", e));
    TRY(statement_keep(c->db, sql, &c->append, e));
    const struct cursor body = cursor_of(record->data, record->len);
    t->bytes += (int64_t)record->len;
    t->added++;
    return statement_write(c->append, "writing the change feed", e, "siist", t->log, (int64_t)++t->last,
                           (int64_t)record->len, key != NULL ? key : "", &body);
}

static int save_ends(struct changes *c, const struct changes_table *t, struct error *e)
{
    static const char sql[] = "INSERT INTO main.log_ends(log, last, bytes) VALUES(?, ?, ?)"
                              " ON CONFLICT DO UPDATE SET last = excluded.last, bytes = excluded.bytes";

    TRY(statement_keep(c->db, sql, &c->save, e));
    return statement_write(c->save, "writing the change feed", e, "sii", t->log, t->last, t->bytes);
}

/* ---- records ---- */

static int put_delete(struct changes *c, struct changes_table *t, const struct changes_note *n,
                      struct buf *record, struct error *e)
{
    buf_clear(record);
    buf_printf(record, "{\"op\":\"delete\",\"key\":%.*s}", (int)n->key_len,
               (const char *)c->keys.data + n->key);
    return append(c, t, NULL, record, e);
}

/* KEY and ROW are empty scratch buffers. */
static int put_row_records(struct changes *c, const struct changes_note *n, struct buf *key, struct buf *row,
                           struct buf *record, struct error *e)
{
    struct changes_table *t = &c->table[n->table];
    const void *old = c->keys.data + n->key;
    bool found = false;

    TRY(read_row(c, t, n->rowid, key, row, &found, e));
    TRY(buf_check(key, "the key of a row in a table that is followed", e));
    bool same = found && key->len == n->key_len && memcmp(key->data, old, key->len) == 0;
    if (n->key_len > 0 && !same) {
        TRY(put_delete(c, t, n, record, e));
    }
    if (!found) {
        return 0;
    }
    buf_clear(record);
    buf_printf(record, "{\"op\":\"put\",\"key\":%.*s,", (int)key->len, (const char *)key->data);
    if (row->failed == Q_TOO_BIG) {
        buf_printf(record, "\"large\":true}");
    } else {
        buf_printf(record, "\"row\":%.*s}", (int)row->len, (const char *)row->data);
        TRY(buf_check(row, "a row that changed", e));
    }
    return append(c, t, NULL, record, e);
}

static int put_note(struct changes *c, const struct changes_note *n, struct buf *record, struct error *e)
{
    struct buf key = {.max = CHANGES_RECORD_MAX}, row = {.max = CHANGES_RECORD_MAX};
    int rv = put_row_records(c, n, &key, &row, record, e);

    buf_close(&key);
    buf_close(&row);
    return rv;
}

/* ROW has the version and the value; NULL: there is no such key. False: SQLite had no memory. */
static bool write_key_record(const struct cursor *key, sqlite3_stmt *row, struct buf *record)
{
    struct json j;
    bool fine = true;

    buf_clear(record);
    js_init(&j, record, false);
    js_begin_object(&j);
    js_put_string(&j, "op", row != NULL ? "put" : "delete");
    if (utf8_valid(key->p, cursor_left(key))) {
        js_put_text(&j, "key", key->p, cursor_left(key));
    } else {
        js_key(&j, "key_base64");
        js_base64(&j, key->p, cursor_left(key));
    }
    if (row != NULL) {
        js_put_unsigned(&j, "version", (uint64_t)sqlite3_column_int64(row, 0));
        if (sqlite3_column_int64(row, 1) > (int64_t)CHANGES_RECORD_MAX / 4 * 3) {
            js_put_bool(&j, "large", true);
        } else {
            struct cursor value = statement_bytes(row, 2);

            fine = cursor_left(&value) > 0 || sqlite3_column_int64(row, 1) == 0;
            js_key(&j, "value");
            js_base64(&j, value.p, cursor_left(&value));
        }
    }
    js_end_object(&j);
    return fine;
}

static int put_key_note(struct changes *c, const struct changes_note *n, struct buf *record, struct error *e)
{
    /* A large value is not read from the disk. */
    static const char sql[] = "SELECT version, length(value), CASE WHEN length(value) <= ?3 THEN value END"
                              " FROM main." KEYS_TABLE " WHERE ns = ?1 AND key = ?2";
    const struct cursor key = cursor_of(c->keys.data + n->key, n->key_len);
    const struct cursor ns = cursor_of(key.p - n->ns_len, n->ns_len);
    char hex[2 * KV_KEY_MAX + 1];
    int rv = 0;

    TRY(statement_keep(c->db, sql, &c->value, e));
    if (statement_bind(c->value, "tbi", &ns, &key, (int64_t)CHANGES_RECORD_MAX) != SQLITE_OK) {
        rv = out_of_memory(e);
    }
    bool found = statement_next(c->value, "reading a key that changed", &rv, e);
    if (rv == 0 && !write_key_record(&key, found ? c->value : NULL, record)) {
        rv = out_of_memory(e);
    }
    statement_end(c->value);
    TRY(rv);
    to_hex(&key, hex);
    return append(c, &c->table[n->table], hex, record, e);
}

static int write_resets(struct changes *c, struct buf *record, struct error *e)
{
    for (unsigned i = 0; i < c->tables; i++) {
        struct changes_table *t = &c->table[i];
        uint64_t made;
        int rv = look_up(c, t, &made, e);

        t->reset = t->reset || t->made != made;
        t->added = -1; /* not read yet */
        TRY(rv);
        if (t->followed && t->reset) {
            buf_clear(record);
            buf_printf(record, "{\"op\":\"reset\"}");
            TRY(read_ends(c, t, e));
            TRY(append(c, t, NULL, record, e));
        }
    }
    return 0;
}

static int write_notes(struct changes *c, struct buf *record, struct error *e)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct changes_note *n = &c->note[i];
        struct changes_table *t = &c->table[n->table];

        if (!t->followed || t->reset) {
            continue;
        }
        if (t->added < 0) {
            TRY(read_ends(c, t, e));
        }
        TRY(n->ns_len > 0 ? put_key_note(c, n, record, e) : put_note(c, n, record, e));
    }
    return 0;
}

static int write_records(struct changes *c, struct error *e)
{
    struct buf record = {.max = 3 * (size_t)CHANGES_RECORD_MAX};
    int rv = write_resets(c, &record, e);

    if (rv == 0) {
        rv = write_notes(c, &record, e);
    }
    for (unsigned i = 0; rv == 0 && i < c->tables; i++) {
        rv = c->table[i].added > 0 ? save_ends(c, &c->table[i], e) : 0;
    }
    buf_close(&record);
    return rv;
}

/* ---- feeds of another history ---- */

/* Of a row of log_ends: no record has followed its beginning. */
#define UNUSED_FEED "(first > last AND last > 0 AND last % 1000000 = 0)"
#define NEW_FEEDS   "(SELECT log FROM main.log_ends WHERE log GLOB 'changes.*' AND " UNUSED_FEED ")"
#define HAS_USED_FEEDS                                                                                       \
    "SELECT EXISTS(SELECT 1 FROM main.log_ends WHERE log GLOB 'changes.*' AND NOT " UNUSED_FEED ")"

/* Feeds jump ahead, also those that are disabled, but no log of a client with such a name. Their groups come
 * along, so the reset is the next record of each. */
static int jump_ahead(struct changes *c, struct error *e)
{
    static const char add[] = "INSERT OR IGNORE INTO main.log_ends(log, last, bytes)"
                              " SELECT 'changes.' || name, 0, 0 FROM main." FOLLOWED;
    static const char jump[] =
        "UPDATE main.log_ends AS e SET (first, last, bytes) = (SELECT n + 1, n, 0"
        " FROM (SELECT iif(e.last BETWEEN 0 AND 1 << 52, e.last - e.last % 1000000, 0) + ?1 AS n))"
        " WHERE log GLOB 'changes.*'"
        " AND (log IN (SELECT 'changes.' || name FROM main." FOLLOWED ") OR NOT EXISTS(SELECT 1"
        " FROM main.log_records r WHERE r.log = e.log AND r.position = e.first AND r.body NOT GLOB "
        "'{\"op\":\"*'))";
    static const char clear[] =
        "DELETE FROM main.log_records WHERE log IN " NEW_FEEDS ";"
        "UPDATE main.log_groups AS g SET position = (SELECT last FROM main.log_ends e WHERE e.log = g.log)"
        " WHERE log IN " NEW_FEEDS;
    int64_t by;

    TRY(statement_once(c->db, add, e));
    TRY(statement_ask(c->db, "SELECT (1000000 + (random() & 0xffffffffff) % 99000000) * 1000000", NULL, &by,
                      e));
    TRY(statement_run_with(c->db, jump, "writing the change feed", e, "i", by));
    return statement_once(c->db, clear, e);
}

/* Writes the records of a command that has replaced the tables of the feeds: a reset for each. */
static int reset_all(struct changes *c, struct error *e)
{
    c->old = true;
    TRY(digest_follow(c->digest, e));
    TRY(read_tables(c, true, e));
    for (unsigned i = 0; i < c->tables; i++) {
        c->table[i].reset = true;
    }
    return write_records(c, e);
}

/* Like reset_all(), for feeds that may come from another history. */
static int adopt_feeds(struct changes *c, struct error *e)
{
    TRY(check_tables(c, true, e));
    TRY(jump_ahead(c, e));
    return reset_all(c, e);
}

/* Whether the tables of the feeds are there. A dump may make them one at a time. */
static bool has_store(const struct changes *c)
{
    static const char *const tables[] = {FOLLOWED, "log_ends", "log_records", "log_groups"};
    bool has = has_own_tables(c);

    for (size_t i = 0; has && i < sizeof tables / sizeof tables[0]; i++) {
        has = digest_table_of(c->digest, tables[i])->made != 0;
    }
    return has;
}

/* ---- commands ---- */

void changes_init(struct changes *c, sqlite3 *db, struct digest *digest)
{
    *c = (struct changes){.db = db, .digest = digest};
    buf_init(&c->keys, SIZE_MAX);
}

void changes_close(struct changes *c)
{
    drop_tables(c);
    free(c->note);
    buf_close(&c->keys);
    sqlite3_finalize(c->append);
    sqlite3_finalize(c->end);
    sqlite3_finalize(c->save);
    sqlite3_finalize(c->value);
    memset(c, 0, sizeof *c);
}

void changes_use_version(struct changes *c, uint8_t command_version)
{
    c->with_keys = command_version_has(command_version, ABILITY_KEY_CHANGES);
    c->checks = command_version_has(command_version, ABILITY_FOLLOWED_TABLES);
    c->jumps = command_version_has(command_version, ABILITY_HISTORY);
    c->limits_keys = command_version_has(command_version, ABILITY_LONG_WRITES);
}

int changes_has_namespace(struct changes *c, const struct cursor *ns, bool *ret_has, struct error *e)
{
    if (c->with_keys) {
        TRY(refresh_tables(c, e));
    }
    *ret_has = c->with_keys && find_namespace(c, ns) != NULL;
    return 0;
}

int changes_begin(struct changes *c, struct error *e)
{
    c->count = 0;
    buf_clear(&c->keys);
    c->failed.code = Q_OK;
    TRY(refresh_tables(c, e));
    c->schema = digest_status(c->digest)->schema_version;
    c->made = digest_table_of(c->digest, FOLLOWED)->made;
    for (unsigned i = 0; i < c->tables; i++) {
        TRY(look_up(c, &c->table[i], &c->table[i].made, e));
        c->table[i].reset = false;
        c->table[i].notes = 0;
    }
    digest_watch(c->digest, c->tables > 0 ? on_change : NULL, c);
    return 0;
}

void changes_forget(struct changes *c)
{
    digest_watch(c->digest, NULL, NULL);
}

int changes_end(struct changes *c, struct error *e)
{
    changes_forget(c);
    if (c->failed.code != Q_OK) {
        return error_copy(e, &c->failed);
    }
    bool altered = digest_status(c->digest)->schema_version != c->schema;
    int64_t loaded = 0;

    if (altered && c->jumps && digest_table_of(c->digest, FOLLOWED)->made != c->made && has_store(c)) {
        TRY(statement_ask(c->db, HAS_USED_FEEDS, "reading log_ends", &loaded, e));
    }
    if (loaded != 0) { /* by the SQL of a dump */
        return adopt_feeds(c, e);
    }
    if (version_of_followed(c) != c->version) {
        c->old = altered = true;
        TRY(read_tables(c, true, e));
    }
    if (altered && c->checks && c->version != 0) {
        TRY(check_tables(c, false, e));
    }
    return c->tables > 0 ? write_records(c, e) : 0;
}

/* ---- another database ---- */

static int read_limits(struct changes *c, struct changes_table *t, struct error *e)
{
    static const char sql[] =
        "SELECT 'REPLACE INTO main.log_limits VALUES(' || quote(log) || ',' || quote(age) || ','"
        " || quote(count) || ',' || quote(bytes) || ')' FROM main.log_limits WHERE log = ?";

    free(t->limits);
    t->limits = NULL;
    return copy_first_text(c, sql, t->log, "reading log_limits", &t->limits, e);
}

int changes_keep(struct changes *c, struct error *e)
{
    int rv = changes_begin(c, e);

    changes_forget(c);
    TRY(rv);
    for (unsigned i = 0; i < c->tables; i++) {
        TRY(read_ends(c, &c->table[i], e));
        TRY(read_limits(c, &c->table[i], e));
    }
    return 0;
}

/* Empties the log of T. It continues after the highest position that it had in the old or the new
 * database. */
static int carry_over(struct changes *c, const struct changes_table *t, struct error *e)
{
    char *sql = sqlite3_mprintf(
        "INSERT OR IGNORE INTO main." FOLLOWED " VALUES(%Q); DELETE FROM main.log_records WHERE log = %Q;"
        "INSERT INTO main.log_ends(log, first, last, bytes) VALUES(%Q, %lld, %lld, 0)"
        " ON CONFLICT DO UPDATE SET last = max(last, excluded.last), first = max(last, excluded.last) + 1,"
        " bytes = 0; %s",
        t->name, t->log, t->log, t->last + 1, t->last, t->limits != NULL ? t->limits : "");
    int rv = sql != NULL ? statement_once(c->db, sql, e) : out_of_memory(e);

    sqlite3_free(sql);
    return rv;
}

int changes_carry_over(struct changes *c, struct error *e)
{
    struct stores_procedure enable;
    int rv = 0;

    if (c->tables == 0) {
        return c->jumps && has_store(c) ? adopt_feeds(c, e) : 0;
    }
    if (digest_table_of(c->digest, FOLLOWED)->made == 0 && stores_find("changes.enable", 14, &enable)) {
        struct stores_text tables = stores_tables(&enable);
        char *sql = strndup(tables.p, tables.n);

        rv = sql != NULL ? statement_once(c->db, sql, e) : out_of_memory(e);
        free(sql);
    }
    for (unsigned i = 0; rv == 0 && i < c->tables; i++) {
        rv = carry_over(c, &c->table[i], e);
    }
    if (rv != 0) {
        c->old = true;
        return rv;
    }
    return c->jumps ? adopt_feeds(c, e) : reset_all(c, e);
}

int changes_enter_history(struct changes *c, bool began, struct error *e)
{
    if (!has_store(c)) {
        return 0;
    }
    int rv = changes_begin(c, e);
    changes_forget(c);
    TRY(rv);
    if (began) {
        return adopt_feeds(c, e);
    }
    for (unsigned i = 0; i < c->tables; i++) {
        c->table[i].reset =
            c->table[i].spelled != NULL; /* older command versions did not record its changes */
    }
    TRY(check_tables(c, true, e));
    return changes_end(c, e);
}
