#include "storage/integrity/digest_table.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "storage/command/abilities.h"
#include "storage/sql/schema_list.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/table_function.h"

enum {
    LONG_VALUE = 4096, /* bytes; longer ones are hashed by themselves instead of copied */
    LONG_VALUE_BIT = 16,
    COLUMN_VIRTUAL = 2, /* "hidden" of PRAGMA table_xinfo */
    COLUMN_STORED = 3,
};

/* SQLite limits the number of columns (SQLITE_MAX_COLUMN: 2,000, at most 32,767), which bounds the bytes of a
 * row. */
#define ROW_BYTES_MAX ((size_t)32767 * (LONG_VALUE + 16))

static digest_sum sum_of(XXH128_hash_t h)
{
    return ((digest_sum)h.high64 << 64) | h.low64;
}

digest_sum digest_schema_hash(const char *type, const char *name, const char *tbl_name, const char *sql)
{
    const char *const texts[] = {type, name, tbl_name, sql};
    /* Each text is hashed separately, so that the boundaries between the texts count. */
    XXH128_hash_t hashes[4] = {{0, 0}, {0, 0}, {0, 0}, {0, 0}};

    for (size_t i = 0; i < 4; i++) {
        if (texts[i] != NULL) {
            hashes[i] = XXH3_128bits(texts[i], strlen(texts[i]));
        }
    }
    return sum_of(XXH3_128bits(hashes, sizeof hashes));
}

static void begin_row(struct buf *row, const struct digest_table *t, sqlite3_int64 rowid)
{
    row->max = ROW_BYTES_MAX;
    buf_clear(row);
    buf_put_u64(row, t->rowid != NULL ? (uint64_t)rowid : 0);
}

/* Reserves only once per value, because this runs for every value that is written. */
static void put_number(struct buf *b, int type, uint64_t number)
{
    uint8_t *p = buf_reserve(b, 1 + sizeof number);

    if (p != NULL) {
        p[0] = (uint8_t)type;
        put_le64(p + 1, number);
        b->len += 1 + sizeof number;
    }
}

static void put_bytes(struct buf *b, int type, const void *bytes, size_t n)
{
    XXH128_hash_t h;

    if (bytes == NULL && n > 0) {
        b->failed = Q_NOMEM; /* SQLite could not convert or expand it */
        return;
    }
    if (n > LONG_VALUE) {
        h = XXH3_128bits(bytes, n);
        buf_put_u8(b, (uint8_t)(type | LONG_VALUE_BIT));
        buf_put_u32(b, (uint32_t)n);
        buf_put_u64(b, h.low64);
        buf_put_u64(b, h.high64);
        return;
    }
    uint8_t *p = buf_reserve(b, 1 + sizeof(uint32_t) + n);
    if (p != NULL) {
        p[0] = (uint8_t)type;
        put_le32(p + 1, (uint32_t)n);
        if (n > 0) {
            memcpy(p + 1 + sizeof(uint32_t), bytes, n);
        }
        b->len += 1 + sizeof(uint32_t) + n;
    }
}

static void put_real(struct buf *b, double real)
{
    uint64_t bits;

    /* 2^63 itself does not fit in an int64. */
    if (real >= -0x1p63 && real < 0x1p63 && (double)(int64_t)real == real && !(real == 0 && signbit(real))) {
        put_number(b, SQLITE_INTEGER, (uint64_t)(int64_t)real);
    } else {
        memcpy(&bits, &real, sizeof bits);
        put_number(b, SQLITE_FLOAT, bits);
    }
}

static void put_value(struct buf *row, sqlite3_value *value)
{
    int type = sqlite3_value_type(value);
    const void *bytes;

    switch (type) {
    case SQLITE_INTEGER: put_number(row, SQLITE_INTEGER, (uint64_t)sqlite3_value_int64(value)); break;
    case SQLITE_FLOAT: put_real(row, sqlite3_value_double(value)); break;
    case SQLITE_TEXT:
    case SQLITE_BLOB: /* the pointer first: asking for it may convert the value, and so change its length */
        bytes = type == SQLITE_TEXT ? sqlite3_value_text(value) : sqlite3_value_blob(value);
        put_bytes(row, type, bytes, (size_t)sqlite3_value_bytes(value));
        break;
    case SQLITE_NULL: buf_put_u8(row, SQLITE_NULL); break;
    }
}

static digest_sum hash_row(const struct buf *row, const struct digest_table *t)
{
    return sum_of(XXH3_128bits_withSeed(row->data, row->len, t->seed));
}

static bool is_column(const struct digest_table *t, const char *name)
{
    for (int i = 0; i < t->columns; i++) {
        if (sqlite3_stricmp(t->column[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Sets T->rowid to the first of the rowid's three SQL names that no column uses. It stays NULL for a table
 * WITHOUT ROWID, and if columns use all three; *RET_HIDDEN is true in the second case. */
static int find_rowid(struct digest_table *t, sqlite3 *db, bool *ret_hidden, struct error *e)
{
    static const char *const candidates[] = {"rowid", "_rowid_", "oid"};
    size_t i = 0;

    while (i < sizeof candidates / sizeof candidates[0] && is_column(t, candidates[i])) {
        i++;
    }
    *ret_hidden = i == sizeof candidates / sizeof candidates[0];
    if (*ret_hidden) {
        return Q_OK;
    }
    int rc = sqlite3_table_column_metadata(db, "main", t->name, candidates[i], NULL, NULL, NULL, NULL, NULL);
    if (rc == SQLITE_NOMEM) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    t->rowid = rc == SQLITE_OK ? candidates[i] : NULL;
    return Q_OK;
}

/* True if a column of this declared type may have REAL affinity (sqlite.org/datatype3.html, 3.1). */
static bool may_be_real(const char *type)
{
    static const char *const words[] = {"%REAL%", "%FLOA%", "%DOUB%"};
    bool real = false;

    for (size_t i = 0; type != NULL && i < sizeof words / sizeof words[0]; i++) {
        real = real || sqlite3_strlike(words[i], type, 0) == 0;
    }
    return real;
}

/* Reads PRAGMA table_xinfo into T->column and the list of stored columns. */
static int read_columns(struct digest_table *t, sqlite3 *db, sqlite3_stmt *info, sqlite3_str *list,
                        struct error *e)
{
    size_t cap = 0;
    int rc;

    while ((rc = sqlite3_step(info)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(info, 1);
        int hidden = sqlite3_column_int(info, 6);

        if (name == NULL || !array_grow(&t->column, (size_t)t->columns, &cap, sizeof *t->column)) {
            return error_set(e, Q_NOMEM, "out of memory");
        }
        t->column[t->columns] = (struct digest_column){
            .name = strdup(name),
            .real = may_be_real((const char *)sqlite3_column_text(info, 2)),
            .stored = hidden != COLUMN_VIRTUAL,
            .has_default = hidden != COLUMN_STORED && sqlite3_column_type(info, 4) != SQLITE_NULL,
            .key = sqlite3_column_int(info, 5),
        };
        if (t->column[t->columns++].name == NULL) {
            return error_set(e, Q_NOMEM, "out of memory");
        }
        if (hidden != COLUMN_VIRTUAL) {
            sqlite3_str_appendf(list, ", \"%w\"", name);
        }
    }
    if (rc == SQLITE_NOMEM) { /* SQLite's message would be about another error */
        return error_set(e, Q_NOMEM, "out of memory");
    }
    return rc == SQLITE_DONE ? Q_OK : sql_error(db, rc, "PRAGMA table_xinfo", e);
}

/* Finds out whether the hook applies the affinity of a REAL column to another column, and which key columns
 * that affects. A table WITHOUT ROWID stores its key first, then the other columns. */
static void find_misread(struct digest_table *t)
{
    int place = 0;

    for (int i = 0; i < t->columns; i++) {
        t->keys += t->column[i].key > 0;
    }
    place = t->keys;
    for (int i = 0; i < t->columns; i++) {
        struct digest_column *c = &t->column[i];
        int at = c->key > 0 ? c->key - 1 : place++;

        c->rounded = c->key > 0 && at != i && t->column[at].real;
        t->misread = t->misread || (at != i && t->column[at].real);
    }
}

/* Returns the parameter for the lowest integer that a rounded key column may stand for; the next parameter is
 * for the highest. The parameters of all key columns come first. */
static int low_of(const struct digest_table *t, int key)
{
    return t->keys + 2 * key - 1;
}

/* The condition that finds a row by its primary key, in the key's order. Compared byte by byte, whatever the
 * column's collation: a key that is unique in its own collation is so in this one. GROUP is true for
 * DIGEST_BY_GROUP. For a rounded column, ?N is then the value that the hook shows, and two more parameters
 * bound the integers that it may stand for. */
static void put_key(const struct digest_table *t, bool group, sqlite3_str *condition)
{
    for (int key = 1; key <= t->keys; key++) {
        for (int i = 0; i < t->columns; i++) {
            const struct digest_column *c = &t->column[i];
            const char *and = key > 1 ? " AND " : "";
            int low = low_of(t, key);

            if (c->key != key) {
                continue;
            }
            if (group && c->rounded) {
                sqlite3_str_appendf(condition,
                                    "%s\"%w\" >= ?%d AND \"%w\" <= ?%d AND"
                                    " (\"%w\" = ?%d COLLATE BINARY OR CAST(\"%w\" AS REAL) = ?%d)",
                                    and, c->name, low, c->name, low + 1, c->name, key, c->name, key);
            } else if (group) {
                sqlite3_str_appendf(condition, "%s\"%w\" = ?%d AND \"%w\" = ?%d COLLATE BINARY", and, c->name,
                                    key, c->name, key);
            } else {
                sqlite3_str_appendf(condition, "%s\"%w\" = ?%d COLLATE BINARY", and, c->name, key);
            }
        }
    }
}

void digest_table_use_version(struct digest_table *t, uint8_t command_version)
{
    if (command_version_has(command_version, ABILITY_EXACT_DIGEST) && t->misread &&
        t->source != DIGEST_BY_GROUP) {
        sqlite3_finalize(t->by_key);
        t->by_key = NULL;
        t->source = DIGEST_BY_GROUP;
    }
}

static enum digest_source choose_source(const struct digest_table *t, bool has_virtual_columns)
{
    if (t->sequence) {
        return DIGEST_BY_SCAN;
    }
    if (!has_virtual_columns) {
        return DIGEST_BY_HOOK;
    }
    return t->rowid != NULL ? DIGEST_BY_KEY : DIGEST_BY_SCAN;
}

static int describe(struct digest_table *t, sqlite3 *db, struct error *e)
{
    sqlite3_stmt *info = NULL;
    sqlite3_str *list = sqlite3_str_new(db), *condition = sqlite3_str_new(db), *group = sqlite3_str_new(db);
    char *sql = sqlite3_mprintf("PRAGMA main.table_xinfo(%Q)", t->name);
    int rc = sql != NULL ? sqlite3_prepare_v2(db, sql, -1, &info, NULL) : SQLITE_NOMEM;
    int rv =
        rc == SQLITE_OK ? read_columns(t, db, info, list, e) : sql_error(db, rc, "PRAGMA table_xinfo", e);
    bool hidden = false, virtual_columns = false, failed;

    if (rv == Q_OK && !t->sequence) {
        rv = find_rowid(t, db, &hidden, e);
    }
    if (rv == Q_OK) {
        for (int i = 0; i < t->columns; i++) {
            virtual_columns = virtual_columns || !t->column[i].stored;
        }
        if (t->rowid != NULL) {
            sqlite3_str_appendf(condition, "%s = ?1", t->rowid);
        } else if (!hidden && !t->sequence && !virtual_columns) {
            find_misread(t);
            put_key(t, false, condition);
            put_key(t, true, group);
        }
        t->source = choose_source(t, virtual_columns);
    }
    sqlite3_finalize(info);
    sqlite3_free(sql);
    failed = sqlite3_str_errcode(list) != SQLITE_OK || sqlite3_str_errcode(condition) != SQLITE_OK ||
             sqlite3_str_errcode(group) != SQLITE_OK;
    t->columns_sql = sqlite3_str_finish(list);
    t->key_sql = sqlite3_str_finish(condition);
    t->group_sql = sqlite3_str_finish(group);
    return rv == Q_OK && failed ? error_set(e, Q_NOMEM, "out of memory") : rv;
}

static enum digest_shadow find_shadow(const struct digest_table *t)
{
    static const struct {
        const char *end, *first, *second;
        enum digest_shadow shadow;
    } shadows[] = {
        {"_config", "k", "v", DIGEST_SHADOW_SETTINGS},
        {"_data", "id", "block", DIGEST_SHADOW_INDEX},
        {"_docsize", "id", "sz", DIGEST_SHADOW_INDEX},
        {"_idx", "segid", "term", DIGEST_SHADOW_INDEX},
        {"_node", "nodeno", "data", DIGEST_SHADOW_INDEX},
        {"_parent", "nodeno", "parentnode", DIGEST_SHADOW_INDEX},
        {"_rowid", "rowid", "nodeno", DIGEST_SHADOW_INDEX},
    };
    const char *end = strrchr(t->name, '_');

    for (size_t i = 0; end != NULL && t->columns >= 2 && i < sizeof shadows / sizeof shadows[0]; i++) {
        if (strcmp(end, shadows[i].end) == 0 && strcmp(t->column[0].name, shadows[i].first) == 0 &&
            strcmp(t->column[1].name, shadows[i].second) == 0) {
            return shadows[i].shadow;
        }
    }
    return DIGEST_NO_SHADOW;
}

const char *digest_table_shown(const struct digest_table *t)
{
    size_t n = sizeof DIGEST_TWIN_PREFIX - 1;

    return strncmp(t->name, DIGEST_TWIN_PREFIX, n) == 0 ? t->name + n : t->name;
}

int digest_table_new(sqlite3 *db, const char *name, digest_sum schema, struct digest_table **ret_table,
                     struct error *e)
{
    struct digest_table *t = calloc(1, sizeof *t);

    if (t == NULL || (t->name = strdup(name)) == NULL) {
        digest_table_free(t);
        return error_set(e, Q_NOMEM, "out of memory");
    }
    t->schema = schema;
    t->seed = XXH3_64bits(digest_table_shown(t), strlen(digest_table_shown(t)));
    t->sequence = sqlite3_stricmp(name, "sqlite_sequence") == 0;
    int rv = describe(t, db, e);
    if (rv != Q_OK) {
        digest_table_free(t);
        return error_wrap(e, "table %s", name);
    }
    t->shadow = find_shadow(t);
    *ret_table = t;
    return Q_OK;
}

void digest_table_free(struct digest_table *t)
{
    if (t != NULL) {
        sqlite3_finalize(t->by_key);
        sqlite3_finalize(t->scan);
        sqlite3_free(t->columns_sql);
        sqlite3_free(t->key_sql);
        sqlite3_free(t->group_sql);
        for (int i = 0; i < t->columns; i++) {
            free(t->column[i].name);
        }
        free(t->column);
        free(t->name);
        free(t);
    }
}

/* SELECT of the rowid (or 0) and the stored columns; CONDITION may be NULL. NOT INDEXED: the rows of the
 * table itself, even where an index covers them. */
static int compile(struct digest_table *t, sqlite3 *db, const char *condition, unsigned flags,
                   sqlite3_stmt **ret_statement, struct error *e)
{
    int stored = 0;

    for (int i = 0; i < t->columns; i++) {
        stored += t->column[i].stored;
    }
    TRY(schema_check_width(db, t->name, stored, e));
    char *sql =
        sqlite3_mprintf("SELECT %s%s FROM main.\"%w\" NOT INDEXED%s%s", t->rowid != NULL ? t->rowid : "0",
                        t->columns_sql != NULL ? t->columns_sql : "", t->name,
                        condition != NULL ? " WHERE " : "", condition != NULL ? condition : "");
    int rc = sql != NULL ? sqlite3_prepare_v3(db, sql, -1, flags, ret_statement, NULL) : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc == SQLITE_OK ? Q_OK : sql_error(db, rc, t->name, e);
}

/* A summary of the rows that a statement returns. */
struct rows {
    digest_sum sum;
    bool any, full;
};

/* Reads all rows of STATEMENT, and resets it. The values are unprotected, which is safe because the
 * connection's own thread uses them at once. */
static int read_rows(struct digest_table *t, sqlite3_stmt *statement, struct buf *row, struct rows *ret_rows,
                     struct error *e)
{
    struct rows rows = {.sum = 0};
    int rv = Q_OK;

    while (statement_next(statement, t->name, &rv, e)) {
        begin_row(row, t, sqlite3_column_int64(statement, 0));
        for (int i = 0, value = 1; i < t->columns; i++) {
            if (t->column[i].stored) {
                put_value(row, sqlite3_column_value(statement, value++));
            }
        }
        rv = buf_check(row, "a row to hash", e);
        rows.sum += hash_row(row, t);
        rows.any = true;
        rows.full = rows.full || (t->rowid != NULL && sqlite3_column_int64(statement, 0) == INT64_MAX) ||
                    (t->sequence && sqlite3_column_int64(statement, 2) == INT64_MAX);
    }
    statement_end(statement);
    *ret_rows = rows;
    return rv;
}

int digest_table_scan(struct digest_table *t, sqlite3 *db, struct buf *row, struct error *e)
{
    struct rows rows;
    unsigned flags = t->sequence ? SQLITE_PREPARE_PERSISTENT : 0;
    int rv = t->scan != NULL ? Q_OK : compile(t, db, NULL, flags, &t->scan, e);

    if (rv == Q_OK) {
        rv = read_rows(t, t->scan, row, &rows, e);
    }
    if (!t->sequence) {
        sqlite3_finalize(t->scan);
        t->scan = NULL;
    }
    if (rv == Q_OK) {
        t->sum = rows.sum;
        t->full = rows.full;
        t->stale = false;
    }
    return rv;
}

#define RANDOM_NAMES_SQL(in)                                                                                 \
    "WITH c AS (SELECT name, rtrim(name, '0123456789') AS stem FROM " in "pragma_table_xinfo(%Q, 'main'))"   \
    "SELECT 1 FROM c JOIN c AS d ON d.name = c.stem || '4' COLLATE NOCASE "                                  \
    "WHERE c.stem GLOB '*:' AND CAST(substr(c.name, length(c.stem) + 1) AS INTEGER) > 4"

int digest_table_has_random_names(const struct digest_table *t, sqlite3 *db, bool qualifies, bool *ret_has,
                                  struct error *e)
{
    sqlite3_stmt *names = NULL;
    char *sql = sqlite3_mprintf(TABLE_FUNCTION_SQL(RANDOM_NAMES_SQL, qualifies), t->name);
    int rc = sql != NULL ? sqlite3_prepare_v2(db, sql, -1, &names, NULL) : SQLITE_NOMEM;

    if (rc == SQLITE_OK) {
        rc = sqlite3_step(names);
    }
    int rv = Q_OK;
    if (rc == SQLITE_ROW || rc == SQLITE_DONE) {
        *ret_has = rc == SQLITE_ROW;
    } else {
        rv = sql_error(db, rc, "PRAGMA table_xinfo", e);
    }
    sqlite3_finalize(names);
    sqlite3_free(sql);
    return rv;
}

/* ---- rows that change ---- */

static void make_stale(struct digest_rows *r, struct digest_table *t)
{
    t->stale = true;
    r->any_stale = true;
}

/* Adds the row that the hook could not show, now that SQLite has written it: it does so before the hook is
 * called again. */
int digest_rows_settle(struct digest_rows *r, struct error *e)
{
    struct digest_table *t = r->pending;
    struct rows rows;

    if (t == NULL) {
        return Q_OK;
    }
    r->pending = NULL;
    int rv = read_rows(t, t->by_key, &r->row, &rows, e);
    if (rv == Q_OK && !rows.any && t->source == DIGEST_BY_GROUP) {
        return Q_OK; /* the last of its group was deleted */
    }
    if (rv == Q_SQL || (rv == Q_OK && !rows.any)) {
        make_stale(r, t); /* its layout is changing under the statement */
        return Q_OK;
    }
    t->sum += rv == Q_OK ? rows.sum : 0;
    return rv;
}

enum { HOOK_SHOWS_DEFAULTS = 3047000 }; /* a version of SQLite */

typedef int (*preupdate_value)(sqlite3 *db, int column, sqlite3_value **ret_value);

/* From SQLite 3.47 on, the hook shows the default of a column that the stored row lacks. In a REAL column it
 * leaves an integer as it is, but SELECT rounds it. */
static bool may_be_unrounded(const struct digest_column *column, sqlite3_value *value)
{
    const sqlite3_int64 exact = INT64_C(1) << 53;

    return column->real && column->has_default && sqlite3_value_type(value) == SQLITE_INTEGER &&
           (sqlite3_value_int64(value) > exact || sqlite3_value_int64(value) < -exact) &&
           sqlite3_libversion_number() >= HOOK_SHOWS_DEFAULTS;
}

/* Hashes the row as the hook shows it. *RET_AMBIGUOUS is true if it ends in NULLs that may stand for columns
 * that the stored row lacks, or if such a column may have another value. */
static int hash_shown(struct digest_rows *r, const struct digest_table *t, preupdate_value get,
                      sqlite3_int64 rowid, bool *ret_ambiguous, digest_sum *ret_hash, struct error *e)
{
    bool ambiguous = false, unrounded = false;

    begin_row(&r->row, t, rowid);
    for (int i = 0; i < t->columns; i++) {
        const struct digest_column *column = &t->column[i];
        sqlite3_value *value;

        int rc = get(r->db, i, &value);
        if (rc != SQLITE_OK) {
            return sql_error(NULL, rc, "preupdate hook", e);
        }
        put_value(&r->row, value);
        ambiguous = sqlite3_value_type(value) == SQLITE_NULL && (ambiguous || column->has_default);
        unrounded = unrounded || may_be_unrounded(column, value);
    }
    TRY(buf_check(&r->row, "a row to hash", e));
    *ret_ambiguous = ambiguous || unrounded;
    *ret_hash = hash_row(&r->row, t);
    return Q_OK;
}

/* Binds a range that contains all integers that round to SHOWN. Doubles near 2^62 are 1,024 apart, so 2,048
 * is enough. */
static int bind_range(sqlite3_stmt *statement, int low, sqlite3_value *shown)
{
    double real = sqlite3_value_double(shown), reach = fabs(real) >= 0x1p53 ? 2048 : 0;
    bool is_real = sqlite3_value_type(shown) == SQLITE_FLOAT;
    int rc = is_real ? sqlite3_bind_double(statement, low, real - reach)
                     : sqlite3_bind_value(statement, low, shown);

    if (rc != SQLITE_OK) {
        return rc;
    }
    return is_real ? sqlite3_bind_double(statement, low + 1, real + reach)
                   : sqlite3_bind_value(statement, low + 1, shown);
}

/* Binds the key of the row that is changing to T's by_key statement. */
static int bind_key(struct digest_rows *r, struct digest_table *t, preupdate_value get, sqlite3_int64 rowid,
                    struct error *e)
{
    const char *condition = t->source == DIGEST_BY_GROUP ? t->group_sql : t->key_sql;

    if (t->by_key == NULL) {
        TRY(compile(t, r->db, condition, SQLITE_PREPARE_PERSISTENT, &t->by_key, e));
    }
    int rc = t->rowid != NULL ? sqlite3_bind_int64(t->by_key, 1, rowid) : SQLITE_OK;
    for (int i = 0; t->rowid == NULL && i < t->columns && rc == SQLITE_OK; i++) {
        sqlite3_value *value;
        if (t->column[i].key > 0) {
            rc = get(r->db, i, &value);
            if (rc == SQLITE_OK) {
                rc = sqlite3_bind_value(t->by_key, t->column[i].key, value);
            }
            if (rc == SQLITE_OK && t->column[i].rounded && t->source == DIGEST_BY_GROUP) {
                rc = bind_range(t->by_key, low_of(t, t->column[i].key), value);
            }
        }
    }
    return rc == SQLITE_OK ? Q_OK : sql_error(NULL, rc, "preupdate hook", e);
}

/* Subtracts the old row, which is still in its table. */
static int subtract_old(struct digest_rows *r, struct digest_table *t, sqlite3_int64 rowid, struct error *e)
{
    bool read_back = t->source == DIGEST_BY_KEY;
    struct rows old = {.any = true};
    int rv = Q_OK;

    if (!read_back) {
        rv = hash_shown(r, t, sqlite3_preupdate_old, rowid, &read_back, &old.sum, e);
    }
    if (rv == Q_OK && read_back) {
        rv = t->key_sql != NULL ? bind_key(r, t, sqlite3_preupdate_old, rowid, e) : Q_SQL;
        if (rv == Q_OK) {
            rv = read_rows(t, t->by_key, &r->row, &old, e);
        }
    }
    if (rv == Q_SQL || (rv == Q_OK && !old.any)) {
        make_stale(r, t);
        return Q_OK;
    }
    t->sum -= rv == Q_OK ? old.sum : 0;
    return rv;
}

/* Makes the new row pending: digest_rows_settle() reads it back once it is in its table. */
static int read_back_later(struct digest_rows *r, struct digest_table *t, preupdate_value get,
                           sqlite3_int64 rowid, struct error *e)
{
    int rv = t->key_sql != NULL ? bind_key(r, t, get, rowid, e) : Q_SQL;

    if (rv == Q_SQL) {
        make_stale(r, t);
        return Q_OK;
    }
    r->pending = rv == Q_OK ? t : NULL;
    return rv;
}

/* Adds the new row, which is not in its table yet. If it must be read back, it becomes pending. An UPDATE
 * shows all its columns, so only an INSERT that copies whole records from a table of the same layout can be
 * ambiguous. */
static int add_new(struct digest_rows *r, struct digest_table *t, int operation, sqlite3_int64 rowid,
                   struct error *e)
{
    bool read_back = t->source == DIGEST_BY_KEY, ambiguous = false;
    digest_sum hash = 0;

    if (!read_back) {
        TRY(hash_shown(r, t, sqlite3_preupdate_new, rowid, &ambiguous, &hash, e));
        read_back = ambiguous && operation == SQLITE_INSERT;
    }
    if (t->stale) {
        return Q_OK;
    }
    if (!read_back) {
        t->sum += hash;
        return Q_OK;
    }
    return read_back_later(r, t, sqlite3_preupdate_new, rowid, e);
}

static bool equals(int64_t integer, double real)
{
    return real >= -0x1p63 && real < 0x1p63 && (int64_t)real == integer && (double)(int64_t)real == real;
}

/* True if SHOWN, from the row before an UPDATE, and NOW are the same key value, as far as the hook shows. */
static bool same_in_key(sqlite3_value *shown, sqlite3_value *now, bool rounded)
{
    int from = sqlite3_value_type(shown), to = sqlite3_value_type(now);

    if (from == SQLITE_FLOAT && (to == SQLITE_FLOAT || (to == SQLITE_INTEGER && rounded))) {
        return sqlite3_value_double(shown) == sqlite3_value_double(now);
    }
    if (from == SQLITE_INTEGER && to == SQLITE_INTEGER) {
        return sqlite3_value_int64(shown) == sqlite3_value_int64(now);
    }
    if (from == SQLITE_INTEGER && to == SQLITE_FLOAT) {
        return equals(sqlite3_value_int64(shown), sqlite3_value_double(now));
    }
    if (from == SQLITE_FLOAT && to == SQLITE_INTEGER) {
        return equals(sqlite3_value_int64(now), sqlite3_value_double(shown));
    }
    if (from != to) {
        return false;
    }
    int n = sqlite3_value_bytes(now); /* not called for a number, which it would convert to text */
    return sqlite3_value_bytes(shown) == n &&
           (n == 0 || memcmp(sqlite3_value_blob(shown), sqlite3_value_blob(now), (size_t)n) == 0);
}

/* Finds out whether an UPDATE leaves its row in the same group. */
static int stays_in_group(struct digest_rows *r, const struct digest_table *t, bool *ret_stays,
                          struct error *e)
{
    bool stays = true;
    int rc = SQLITE_OK;

    for (int i = 0; i < t->columns && rc == SQLITE_OK && stays; i++) {
        sqlite3_value *shown, *now;
        if (t->column[i].key > 0) {
            rc = sqlite3_preupdate_old(r->db, i, &shown);
            if (rc == SQLITE_OK) {
                rc = sqlite3_preupdate_new(r->db, i, &now);
            }
            stays = rc == SQLITE_OK && same_in_key(shown, now, t->column[i].rounded);
        }
    }
    *ret_stays = stays;
    return rc == SQLITE_OK ? Q_OK : sql_error(NULL, rc, "preupdate hook", e);
}

/* Computes the hash that identifies the group of the row that GET shows. */
static int name_group(struct digest_rows *r, const struct digest_table *t, preupdate_value get,
                      digest_sum *ret_name, struct error *e)
{
    int rc = SQLITE_OK;

    begin_row(&r->row, t, 0);
    for (int i = 0; i < t->columns && rc == SQLITE_OK; i++) {
        sqlite3_value *value;
        if (t->column[i].key > 0 && (rc = get(r->db, i, &value)) == SQLITE_OK) {
            put_value(&r->row, value);
        }
    }
    *ret_name = hash_row(&r->row, t);
    return rc == SQLITE_OK ? buf_check(&r->row, "a key to hash", e)
                           : sql_error(NULL, rc, "preupdate hook", e);
}

bool digest_rows_continues_group(struct digest_rows *r, const struct digest_table *t, int operation)
{
    digest_sum name;

    return r->pending == t && t != NULL && t->source == DIGEST_BY_GROUP && operation != SQLITE_INSERT &&
           !t->stale && name_group(r, t, sqlite3_preupdate_old, &name, NULL) == Q_OK && name == r->group;
}

static int subtract_group(struct digest_rows *r, struct digest_table *t, preupdate_value get, int operation,
                          struct error *e)
{
    struct rows group = {.any = false};

    assert(r->pending == NULL);
    assert(t->source == DIGEST_BY_GROUP);
    int rv = bind_key(r, t, get, 0, e);
    if (rv == Q_OK) {
        rv = read_rows(t, t->by_key, &r->row, &group, e);
    }
    if (rv == Q_SQL || (rv == Q_OK && !group.any && operation != SQLITE_INSERT)) {
        make_stale(r, t);
        return Q_OK;
    }
    if (rv != Q_OK) {
        return rv;
    }
    t->sum -= group.sum;
    TRY(name_group(r, t, get, &r->group, e));
    return read_back_later(r, t, get, 0, e);
}

/* Follows a change in a table whose rows the hook cannot distinguish: subtracts the row's whole group, and
 * adds it again after the change. The hook shows an INSERT exactly, except for missing columns. */
static int change_group(struct digest_rows *r, struct digest_table *t, int operation, struct error *e)
{
    preupdate_value get = operation == SQLITE_INSERT ? sqlite3_preupdate_new : sqlite3_preupdate_old;
    bool stays = true, ambiguous = true;
    digest_sum hash = 0;

    if (operation == SQLITE_INSERT) {
        TRY(hash_shown(r, t, get, 0, &ambiguous, &hash, e));
    }
    if (!ambiguous) {
        t->sum += hash;
        return Q_OK;
    }
    if (r->pending == NULL) { /* otherwise the group is subtracted already */
        TRY(subtract_group(r, t, get, operation, e));
    }
    if (operation == SQLITE_UPDATE && !t->stale) {
        TRY(stays_in_group(r, t, &stays, e));
    }
    if (!stays) {
        TRY(hash_shown(r, t, sqlite3_preupdate_new, 0, &ambiguous, &hash, e));
        t->sum += hash;
    }
    return Q_OK;
}

int digest_rows_change(struct digest_rows *r, struct digest_table *t, int operation, sqlite3_int64 before,
                       sqlite3_int64 after, struct error *e)
{
    if (t->source == DIGEST_BY_SCAN || sqlite3_preupdate_count(r->db) != t->columns) {
        make_stale(r, t);
    }
    if (t->source == DIGEST_BY_GROUP && !t->stale) {
        return change_group(r, t, operation, e);
    }
    if (operation != SQLITE_INSERT && !t->stale) {
        TRY(subtract_old(r, t, before, e));
    }
    if (operation != SQLITE_DELETE && !t->stale) {
        TRY(add_new(r, t, operation, after, e));
    }
    /* A write into the middle of a value is shown as a DELETE, and no INSERT follows it. FTS5 does such
     * writes. */
    if (operation == SQLITE_DELETE && sqlite3_preupdate_blobwrite(r->db) >= 0 && !t->stale) {
        return read_back_later(r, t, sqlite3_preupdate_old, before, e);
    }
    return Q_OK;
}
