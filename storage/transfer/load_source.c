#include "storage/transfer/load_source.h"

#include <stdlib.h>
#include <string.h>

#include "storage/integrity/computed_indexes.h"
#include "storage/integrity/state.h"
#include "storage/sql/build.h"
#include "storage/sql/expansion.h"
#include "storage/sql/schema_list.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/temp_vfs.h"
#include "storage/statement/sql_text.h"
#include "storage/stores/inventory.h"
#include "storage/transfer/load.h"
#include "storage/transfer/load_hidden.h"
#include "storage/transfer/stored_columns.h"
#include "storage/transfer/window_vfs.h"

/* In this order; from PHASE_TABLES on, each walks the list of objects. */
enum phase { PHASE_HEADER, PHASE_HIDDEN, PHASE_TABLES, PHASE_ROWS, PHASE_OTHERS, PHASE_END };

struct load_source {
    struct vfs_layer *windows, *temps, *bridge;
    enum which_sqlite sqlite; /* of all that follows */
    sqlite3 *db;
    struct authorizer authorizer; /* of DB, if it has the functions of a store */
    struct schema_list list;
    enum phase phase;
    size_t at;                      /* in the list */
    bool in_rows, has_table_record; /* the rows of a table are being read; its TABLE record is written */
    bool has_hidden;                /* the stream includes the hidden tables */
    struct schema_rows rows;
    struct load_source_progress progress;
};

/* Turns errors that an invalid or corrupt file causes into Q_INVALID: they are not this node's fault. */
static int blame_file(int code, struct error *e)
{
    struct error why = *e;

    if (code == Q_MISMATCH) {
        return error_set(e, Q_INVALID, "%s", why.text);
    }
    return code == Q_CORRUPT || code == Q_SQL || code == Q_IO
               ? error_set(e, Q_INVALID, "invalid SQLite data: %s", why.text)
               : code;
}

static int load_source_check(struct load_source *s, struct error *e)
{
    char answer[201];

    TRY(statement_ask_text(s->db, "PRAGMA integrity_check(1)", "checking it", answer, sizeof answer, e));
    if (strcmp(answer, "ok") == 0) {
        return 0;
    }
    /* Another SQLite may have computed the entries of an index. A load builds its indexes anew. */
    if (answer[0] != '*' && strstr(answer, "index ") != NULL) {
        TRY(computed_indexes_check_rest(s->db, answer, sizeof answer, e));
    }
    return answer[0] == '\0' ? 0 : error_set(e, Q_INVALID, "invalid SQLite data: %s", answer);
}

/* Checks the file with a store's functions. The indexes in a copy of a store's database hold their results:
 * some decimals differ from SQLite's, and this SQLite may lack a function. */
static int check_as_store(struct load_source *s, struct error *e)
{
    TRY(determinism_attach_own(&s->authorizer, s->db, e));
    return load_source_check(s, e);
}

/* Refuses an empty file in WAL mode. If a program has the file open, all content may be in FILE-wal, which is
 * not loaded. */
static int check_not_in_wal(const struct load_source *s, struct error *e)
{
    enum { READ_VERSION_AT = 19, WAL_VERSION = 2 };
    uint8_t version = 0;
    sqlite3_file *file = NULL;
    int64_t is_dump; /* which may have only keys */

    TRY(statement_ask(s->db, STATE_EXISTS_SQL, NULL, &is_dump, e));
    sqlite3_file_control(s->db, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file);
    if (s->list.count > 0 || is_dump ||
        file->pMethods->xRead(file, &version, 1, READ_VERSION_AT) != SQLITE_OK || version != WAL_VERSION) {
        return 0;
    }
    return error_set(e, Q_INVALID,
                     "invalid SQLite data: the file has no tables. They may be in its -wal file: close the "
                     "programs that use it, or copy it with the backup command of sqlite3");
}

static int open_connection(struct load_source *s, const char *path, atomic_bool *is_cancelled,
                           struct error *e)
{
    WITH_SQLITE(s->sqlite);
    TRY(connection_open_immutable(path, s->temps->name, &s->db, e));
    connection_may_give_up(s->db, is_cancelled);
    TRY(expansion_check_file(s->db, e));
    /* The file's CHECKs and generated columns run here, including those with JSON functions. That is safe:
     * nothing can be written, and no function of this connection acts outside of the database. */
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1, NULL);
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    int rv = load_source_check(s, e);
    TRY(rv == Q_INVALID || rv == Q_SQL ? check_as_store(s, e) : rv);
    TRY(state_check_names(s->db, e));
    TRY(schema_list_read(s->db, &s->list, e));
    return check_not_in_wal(s, e);
}

/* The system's SQLite may have written a file whose indexes or schema only it finds sound. */
static int open_file(struct load_source *s, const char *path, const char *vfs, atomic_bool *is_cancelled,
                     struct error *e)
{
    struct error second;

    TRY(window_vfs_new(vfs, &s->windows, e));
    TRY(temp_vfs_new(s->windows->name, path, &s->temps, e));
    int rv = open_connection(s, path, is_cancelled, e);
    bool may_be_older = (rv == Q_INVALID || rv == Q_CORRUPT) && s->list.count == 0;
    if (!may_be_older || build_load(&second) != 0 ||
        vfs_layer_new_bridge(s->temps->name, &s->bridge, &second) != 0) {
        return rv;
    }
    sqlite3_close(s->db);
    s->db = NULL;
    s->sqlite = LOADED_SQLITE;
    return open_connection(s, path, is_cancelled, &second) == 0 ? 0 : rv;
}

int load_source_open(const char *path, const char *vfs, atomic_bool *is_cancelled,
                     struct load_source **ret_source, struct error *e)
{
    struct load_source *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a file");
    }
    int rv = open_file(s, path, vfs, is_cancelled, e);
    if (rv != 0) {
        load_source_close(s);
        return blame_file(rv, e);
    }
    for (size_t i = 0; i < s->list.count; i++) {
        s->progress.tables_all += s->list.object[i].kind == SCHEMA_TABLE;
    }
    *ret_source = s;
    return 0;
}

void load_source_close(struct load_source *s)
{
    if (s != NULL) {
        WITH_SQLITE(s->sqlite);
        schema_rows_close(&s->rows);
        schema_list_close(&s->list);
        sqlite3_close(s->db);
        vfs_layer_free(s->bridge);
        vfs_layer_free(s->temps);
        vfs_layer_free(s->windows);
        free(s);
    }
}

int load_source_compare(struct load_source *s, struct error *e)
{
    WITH_SQLITE(s->sqlite);
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < s->list.count; i++) {
        rv = stored_columns_compare(s->db, &s->list.object[i], e);
    }
    if (rv == Q_MISMATCH) {
        error_append(e, ": quorate restore --from FILE, quorate restore --table "
                        "and quorate import compute them again");
    }
    return rv == 0 ? 0 : blame_file(rv, e);
}

static int read_inventory(struct load_source *s, bool *ret_is_dump, unsigned *ret_items, struct error *e)
{
    int64_t is_dump, format = 0;

    TRY(statement_ask(s->db, STATE_EXISTS_SQL, NULL, &is_dump, e));
    TRY(is_dump ? statement_ask(s->db, "SELECT ifnull((" STATE_FORMAT_SQL "), 0)", NULL, &format, e) : 0);
    if (format > STATE_FORMAT) {
        return error_set(e, Q_INVALID,
                         "the dump is of a newer release, which may have other stores: upgrade first");
    }
    *ret_is_dump = is_dump != 0;
    return inventory_read(s->db, ret_items, e);
}

int load_source_inventory(struct load_source *s, bool *ret_is_dump, unsigned *ret_items, struct error *e)
{
    WITH_SQLITE(s->sqlite);
    int rv = read_inventory(s, ret_is_dump, ret_items, e);

    return rv == 0 ? 0 : blame_file(rv, e);
}

void load_source_add_hidden(struct load_source *s)
{
    s->has_hidden = true;
}

/* ---- records ---- */

static size_t begin_record(struct buf *out, enum load_record kind)
{
    buf_put_u8(out, kind);
    buf_put_u32(out, 0);
    return out->len;
}

static void end_record(struct buf *out, size_t at)
{
    if (out->failed == Q_OK) {
        buf_set_u32(out, at - 4, (uint32_t)(out->len - at));
    }
}

static int put_header(struct load_source *s, struct buf *out, struct error *e)
{
    int64_t user_version, application_id;

    TRY(statement_ask(s->db, "PRAGMA user_version", NULL, &user_version, e));
    TRY(statement_ask(s->db, "PRAGMA application_id", NULL, &application_id, e));
    size_t at = begin_record(out, LOAD_HEADER);
    buf_put_u8(out, LOAD_STREAM_VERSION);
    buf_put_u32(out, (uint32_t)user_version);
    buf_put_u32(out, (uint32_t)application_id);
    end_record(out, at);
    return 0;
}

/* The number that stands for the name of the rowid in a TABLE record. */
static uint8_t rowid_code(const char *rowid)
{
    uint8_t code = SCHEMA_ROWID_NAMES;

    while (code > 0 && rowid != schema_rowid_names[code - 1]) {
        code--;
    }
    return code;
}

static void put_table(const char *name, const struct schema_rows *rows, struct buf *out)
{
    size_t at = begin_record(out, LOAD_TABLE);

    buf_put_blob(out, name, strlen(name));
    buf_put_u8(out, rowid_code(rows->rowid));
    buf_put_u16(out, (uint16_t)rows->columns);
    for (int i = rows->rowid != NULL; i < sqlite3_column_count(rows->select); i++) {
        const char *column = sqlite3_column_name(rows->select, i);

        buf_put_blob(out, column, column != NULL ? strlen(column) : 0);
        out->failed = column != NULL ? out->failed : Q_NOMEM;
    }
    end_record(out, at);
}

static int put_row(struct load_source *s, const char *table, struct buf *out, struct error *e)
{
    size_t at = begin_record(out, LOAD_ROW);

    TRY(schema_rows_put(&s->rows, out, e));
    end_record(out, at);
    if (out->failed == Q_OK && out->len - at > LOAD_RECORD_MAX) {
        return error_set(e, Q_TOO_BIG, "a row of table %s is larger than %d bytes", table, LOAD_RECORD_MAX);
    }
    s->progress.rows++;
    return 0;
}

/* ---- the walk ---- */

/* True if a table uses AUTOINCREMENT. sqlite_sequence outlives the last such table, but would then not exist
 * in the recreated database. */
static bool has_sequence(const struct schema_list *l)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->object[i].kind == SCHEMA_TABLE &&
            sql_text_has(sql_text_whole(l->object[i].sql), "autoincrement")) {
            return true;
        }
    }
    return false;
}

/* Appends the next row, preceded by the TABLE record if a table begins. */
static int walk_rows(struct load_source *s, struct buf *out, struct error *e)
{
    const struct schema_object *o = &s->list.object[s->at];

    if (o->kind != SCHEMA_TABLE && o->kind != SCHEMA_SHADOW &&
        (o->kind != SCHEMA_SEQUENCE || !has_sequence(&s->list))) {
        s->at++;
        return 0;
    }
    if (!s->in_rows) {
        TRY(schema_rows_open(s->db, o, &s->rows, e));
        s->in_rows = true;
        s->has_table_record = false;
    }
    int rc = sqlite3_step(s->rows.select);
    if ((rc == SQLITE_ROW || rc == SQLITE_DONE) && !s->has_table_record) {
        /* A table without rows needs the record too: a new shadow table is not empty. */
        put_table(o->name, &s->rows, out);
        s->has_table_record = true;
    }
    if (rc == SQLITE_ROW) {
        return put_row(s, o->name, out, e);
    }
    s->progress.tables += o->kind == SCHEMA_TABLE;
    s->at++;
    s->in_rows = false;
    schema_rows_close(&s->rows);
    return rc == SQLITE_DONE ? 0 : sql_error(s->db, rc, "reading rows", e);
}

/* Appends the TABLE record of T if the dump has that table. */
static int begin_hidden(struct load_source *s, const struct hidden_table *t, struct buf *out, struct error *e)
{
    int rc = sqlite3_table_column_metadata(s->db, "main", t->name, NULL, NULL, NULL, NULL, NULL, NULL);

    if (rc != SQLITE_OK) {
        s->at++;
        return rc == SQLITE_ERROR ? 0 : sql_error(s->db, rc, "reading the schema", e);
    }
    TRY(statement_new(s->db, t->select, &s->rows.select, e));
    s->rows.columns = (unsigned)sqlite3_column_count(s->rows.select);
    s->in_rows = true;
    put_table(t->name, &s->rows, out);
    return 0;
}

static int walk_hidden(struct load_source *s, struct buf *out, struct error *e)
{
    const struct hidden_table *t = s->has_hidden ? load_hidden_table((unsigned)s->at) : NULL;
    int rv = 0;

    if (t == NULL) {
        s->phase++;
        s->at = 0;
        return 0;
    }
    if (!s->in_rows) {
        return begin_hidden(s, t, out, e);
    }
    if (statement_next(s->rows.select, "reading rows", &rv, e)) {
        return put_row(s, t->name, out, e);
    }
    s->at++;
    s->in_rows = false;
    schema_rows_close(&s->rows);
    return rv;
}

/* Appends the statement of the next object, if it belongs to this phase. Tables come before the rows, and
 * other objects after them. Shadow tables have no statement. */
static void walk_schema(struct load_source *s, struct buf *out)
{
    const struct schema_object *o = &s->list.object[s->at++];
    bool table = o->kind == SCHEMA_TABLE || o->kind == SCHEMA_VIRTUAL;

    if (s->phase == PHASE_TABLES ? table : o->kind == SCHEMA_OTHER) {
        size_t at = begin_record(out, LOAD_SCHEMA);
        buf_put_bytes(out, o->sql, strlen(o->sql));
        end_record(out, at);
    }
}

static int walk_next(struct load_source *s, struct buf *out, struct error *e)
{
    if (s->phase >= PHASE_TABLES && s->at == s->list.count) {
        s->phase++;
        s->at = 0;
        return 0;
    }
    switch (s->phase) {
    case PHASE_HEADER: s->phase++; return put_header(s, out, e);
    case PHASE_HIDDEN: return walk_hidden(s, out, e);
    case PHASE_ROWS: return walk_rows(s, out, e);
    case PHASE_TABLES:
    case PHASE_OTHERS: walk_schema(s, out); return 0;
    case PHASE_END: break;
    }
    return 0;
}

static int read_records(struct load_source *s, size_t most, struct buf *out, bool *ret_end, struct error *e)
{
    while (out->len < most && s->phase != PHASE_END) {
        TRY(walk_next(s, out, e));
        TRY(buf_check(out, "a piece of the load", e));
    }
    if (s->phase == PHASE_END) {
        end_record(out, begin_record(out, LOAD_END));
        TRY(buf_check(out, "a piece of the load", e));
    }
    *ret_end = s->phase == PHASE_END;
    return 0;
}

int load_source_read(struct load_source *s, size_t most, struct buf *out, bool *ret_end, struct error *e)
{
    WITH_SQLITE(s->sqlite);
    int rv = read_records(s, most, out, ret_end, e);

    return rv == 0 ? 0 : blame_file(rv, e);
}

void load_source_progress(const struct load_source *s, struct load_source_progress *ret_progress)
{
    *ret_progress = s->progress;
}
