#include "storage/transfer/load.h"

#include <stdlib.h>
#include <string.h>

#include "base/quote.h"
#include "base/shorten.h"
#include "storage/functions/functions.h"
#include "storage/integrity/digest_table.h"
#include "storage/sql/expansion.h"
#include "storage/sql/schema_list.h"
#include "storage/sql/shadow_tables.h"
#include "storage/sql/sql_bind.h"
#include "storage/sql/word_checks.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/token.h"
#include "storage/stores/store_tables.h"
#include "storage/transfer/load_hidden.h"

enum { RECORD_HEADER = 5, VALUES_MAX = 32767, STATE_ROW = -1, KEPT_ROW = -2, FILE_NAMES_MAX = 256 };

/* For a NULL from sqlite3_column_text(), of a column that always has a value. */
static int out_of_memory(struct error *e)
{
    return error_set(e, Q_NOMEM, "out of memory for a name");
}

/* ---- rows of quorate_load ---- */

static int keep_row(struct sql *w, int64_t number, const struct cursor *bytes, struct error *e)
{
    return statement_run_with(w->db, "REPLACE INTO quorate_load VALUES (?1, ?2)", "writing quorate_load", e,
                              "ib", number, bytes);
}

static int forget_rows(struct sql *w, uint64_t from, uint64_t to, struct error *e)
{
    return statement_run_with(w->db, "DELETE FROM quorate_load WHERE number BETWEEN ?1 AND ?2",
                              "writing quorate_load", e, "ii", (int64_t)from, (int64_t)to);
}

/* Appends row NUMBER to OUT, if it is there. */
static int read_row(struct sql *w, int64_t number, struct buf *out, bool *ret_there, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = statement_with(w->db, "SELECT data FROM quorate_load WHERE number = ?1", &row, e, "i", number);

    *ret_there = statement_next(row, "reading quorate_load", &rv, e);
    if (*ret_there) {
        buf_put_bytes(out, sqlite3_column_blob(row, 0), (size_t)sqlite3_column_bytes(row, 0));
    }
    sqlite3_finalize(row);
    TRY(rv);
    return buf_check(out, "a piece of the load", e);
}

/* ---- twins ----
 *
 * Rows go into tables that no client sees while the pieces arrive, so that the last entry has none to write.
 * The twin of table t is quorate_new_t, with the same columns and constraints; the twins of its indexes are
 * named in the same way. At the end the tables are made by their own statements, without rows, and change
 * places with their twins in the file: only sqlite_schema.rootpage is written.
 *
 * A twin has neither AUTOINCREMENT nor the parents of foreign keys: it fills no sqlite_sequence, and what
 * clients write to its future parents does not concern it. */

#define TWINS "LIKE 'quorate\\_new\\_%' ESCAPE '\\'"
/* Of what SQLite names itself: sqlite_autoindex_TABLE_1. */
#define TWIN_OF_R                                                                                            \
    "t.type = r.type AND t.tbl_name = '" DIGEST_TWIN_PREFIX "' || r.tbl_name COLLATE NOCASE AND t.name ="    \
    " CASE WHEN r.sql IS NULL THEN 'sqlite_autoindex_" DIGEST_TWIN_PREFIX "' || substr(r.name, 18)"          \
    " ELSE '" DIGEST_TWIN_PREFIX "' || r.name END COLLATE NOCASE"

static const char twins_sql[] = "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name " TWINS;
/* The schema has no index. With t as the inner table of a join, SQLite builds one for the statement. */
static const char pairs_sql[] =
    "SELECT r.type, r.name, t.name, r.rowid, r.rootpage, t.rowid, t.rootpage"
    " FROM main.sqlite_schema AS r CROSS JOIN main.sqlite_schema AS t ON " TWIN_OF_R
    " WHERE t.tbl_name " TWINS " ORDER BY r.type, r.name"; /* sorted: read at once */
static const char lacking_sql[] =
    "SELECT r.name FROM main.sqlite_schema AS r LEFT JOIN main.sqlite_schema AS t ON " TWIN_OF_R
    " WHERE r.type = 'index' AND t.name IS NULL AND '" DIGEST_TWIN_PREFIX "' || r.tbl_name COLLATE NOCASE"
    " IN (SELECT name FROM main.sqlite_schema WHERE type = 'table') ORDER BY r.rowid";
static const char place_sql[] = "UPDATE main.sqlite_schema SET rootpage = ?2 WHERE rowid = ?1";

/* The name that T stands for, with the prefix, in quotes. */
static void put_twin_name(struct buf *b, const struct token *t)
{
    const char *p = t->p, *end = t->p + t->n;
    char quote = t->kind == TOKEN_QUOTED ? *p : '\0';

    if (quote != '\0') {
        p++;
        end -= end > p;
    }
    buf_printf(b, "\"" DIGEST_TWIN_PREFIX);
    for (; p < end; p++) {
        p += *p == quote && quote != '\0' && p + 1 < end; /* it is doubled */
        buf_put_bytes(b, "\"\"", *p == '"' ? 2 : 0);
        buf_put_bytes(b, p, *p != '"');
    }
    buf_put_u8(b, '"');
}

static void put_rest(struct buf *b, const char *at, const char *end)
{
    const char *from = at;
    struct token t;

    while (token_next(&at, end, &t)) {
        if (token_is(&t, "autoincrement")) {
            buf_put_bytes(b, from, (size_t)(t.p - from));
            from = t.p + t.n;
        } else if (token_is(&t, "references") && token_next(&at, end, &t)) {
            buf_put_bytes(b, from, (size_t)(t.p - from));
            buf_printf(b, DIGEST_TWIN_PREFIX);
            from = t.p + t.n;
        }
    }
    buf_put_bytes(b, from, (size_t)(end - from));
}

static bool is_name(const struct token *t)
{
    return t->kind != TOKEN_OTHER && !token_is(t, "if");
}

/* The statement for the twin of what SQL makes. False: that is neither a table with columns nor an index. */
static bool put_twin(struct buf *b, const char *sql, size_t n)
{
    const char *at = sql, *end = sql + n, *behind;
    struct token t, name, next;

    if (!token_next(&at, end, &name) /* CREATE */ || !token_next(&at, end, &t)) {
        return false;
    }
    bool unique = token_is(&t, "unique");
    if (unique && !token_next(&at, end, &t)) {
        return false;
    }
    bool table = token_is(&t, "table");
    if ((!table && !token_is(&t, "index")) || !token_next(&at, end, &name) || !is_name(&name)) {
        return false;
    }
    behind = at;
    if (!token_next(&at, end, &next) || !(table ? token_is_byte(&next, '(') : token_is(&next, "on"))) {
        return false;
    }
    buf_printf(b, "CREATE %s%s main.", unique ? "UNIQUE " : "", table ? "TABLE" : "INDEX");
    put_twin_name(b, &name);
    if (!table) {
        if (!token_next(&at, end, &name) || !is_name(&name)) {
            return false;
        }
        buf_printf(b, " ON ");
        put_twin_name(b, &name);
        behind = at;
    }
    put_rest(b, behind, end);
    return true;
}

static int run_twin(struct sql *w, const struct buf *sql, struct error *e)
{
    sqlite3_stmt *statement = NULL;
    /* digest_follow() reads the whole schema. Without it, the digest scans the new twins after the piece. */
    bool follows = !sql_can(w, ABILITY_TWINS_BY_PIECE);

    /* The digest may have a row to read back, or to refuse: a savepoint that is undone would forget it. */
    TRY(follows ? digest_follow(w->digest, e) : digest_follow_rows(w->digest, e));
    TRY(transaction_save(w->transaction, e));
    authorizer_allow_own_names(w->authorizer, true);
    int rc = sqlite3_prepare_v2(w->db, (const char *)sql->data, (int)sql->len, &statement, NULL);
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(statement);
    }
    int rv = rc == SQLITE_DONE ? 0 : sql_error(w->db, rc, "preparing a table of the load", e);
    sqlite3_finalize(statement);
    authorizer_allow_own_names(w->authorizer, false);
    authorizer_take_reason(w->authorizer);
    if (rv == 0 && follows) {
        rv = digest_follow(w->digest, e);
    }
    return transaction_settle(w->transaction, rv, e);
}

/* Creates the twin of the table or index that SQL, a checked statement of N bytes, would create. A virtual
 * table, or a statement that SQLite refuses, gets no twin. That is no error here: the end of the load reports
 * a refused statement. */
static int make_twin(struct sql *w, const char *sql, size_t n, struct error *e)
{
    struct buf twin = {.max = SIZE_MAX};
    int rv = 0;

    if (put_twin(&twin, sql, n)) {
        rv = buf_check(&twin, "a statement", e);
        if (rv == 0) {
            rv = run_twin(w, &twin, e);
        }
    }
    buf_close(&twin);
    return rv;
}

/* Whether table NAME has a twin. TWIN, which is empty, gets the name for one. */
static int find_twin(struct sql *w, struct cursor name, struct buf *twin, bool *ret_found, struct error *e)
{
    buf_put_text(twin, DIGEST_TWIN_PREFIX);
    buf_put_bytes(twin, name.p, cursor_left(&name));
    buf_put_u8(twin, 0);
    TRY(buf_check(twin, "a name", e));
    twin->len--;
    const char *text = (const char *)twin->data;
    int rc = sqlite3_table_column_metadata(w->db, "main", text, NULL, NULL, NULL, NULL, NULL, NULL);
    if (rc != SQLITE_OK && rc != SQLITE_ERROR) {
        return sql_error(w->db, rc, "reading the schema", e);
    }
    *ret_found = rc == SQLITE_OK && strlen(text) == twin->len;
    return 0;
}

static int drop_twins(struct sql *w, struct error *e)
{
    return statement_run_each(w->db, twins_sql, "DROP TABLE main.\"%w\";", e);
}

/* Swaps each table and index with its twin: for SQLite by root page, for the digest by name. */
static int swap_places(struct sql *w, sqlite3_stmt *pairs, struct error *e)
{
    int rv = 0;

    while (statement_next(pairs, "reading the schema", &rv, e)) {
        const char *type = (const char *)sqlite3_column_text(pairs, 0);
        const char *name = (const char *)sqlite3_column_text(pairs, 1);
        const char *twin = (const char *)sqlite3_column_text(pairs, 2);

        if (type == NULL || name == NULL || twin == NULL) {
            return out_of_memory(e);
        }
        if (strcmp(type, "table") == 0) {
            rv = digest_swap(w->digest, name, twin, e);
        }
        for (int i = 0; rv == 0 && i < 2; i++) {
            rv = statement_run_with(w->db, place_sql, "writing the schema", e, "ii",
                                    (int64_t)sqlite3_column_int64(pairs, 3 + 2 * i),
                                    (int64_t)sqlite3_column_int64(pairs, 6 - 2 * i));
        }
    }
    return rv;
}

/* All tables that have a twin, and no rows yet, get those of the twin; the twins go. An index without a twin
 * is made anew. Errors: also of a client's data (an index that is not unique). */
static int swap_twins(struct sql *w, struct error *e)
{
    sqlite3_stmt *pairs = NULL;
    /* This reads the schema, if need be. Once that is writable, SQLite would hide a failure to read it. */
    int rv = statement_new(w->db, pairs_sql, &pairs, e);

    if (rv == 0) {
        rv = statement_once(w->db, "PRAGMA writable_schema = ON", e);
    }
    if (rv == 0) {
        rv = swap_places(w, pairs, e);
    }
    sqlite3_finalize(pairs);
    /* Reads the schema again; also after a failure. */
    int reset = statement_once(w->db, "PRAGMA writable_schema = RESET", rv == 0 ? e : NULL);
    TRY(rv);
    TRY(reset);
    TRY(statement_run_each(w->db, lacking_sql, "REINDEX main.\"%w\";", e));
    TRY(drop_twins(w, e));
    return digest_follow(w->digest, e);
}

/* ---- the stream ---- */

/* What was done of a load before its end: row -1, and records that are not written yet. */
struct stage {
    uint64_t last, bytes, need, kept;
    bool ended;       /* END came: whatever follows waits, and is refused then */
    struct buf table; /* the body of the TABLE record whose rows go into its twin; empty: none */
    struct buf waits; /* records that wait for the end, as they came */
};

/* Records on their way into the database: bytes in, in pieces of any size, statements out. */
struct stream {
    struct sql *w;
    struct stage *stage;  /* makes twins of tables and writes the rows to them, and keeps all else. NULL: does
                             all that the records say, where rows of tables that have a twin are none of the
                             stream's */
    struct buf bytes;     /* of a record that is not whole yet */
    bool begun, ended;    /* HEADER came; END came */
    sqlite3_stmt *insert; /* of the table that rows are for; NULL: none */
    unsigned values;
    bool twin;            /* that table's rows came before */
    bool adds;            /* the old content stays */
    bool renumbers;       /* the rows go beside others, and get new rowids */
    int64_t last_counter; /* with ADDS: the highest rowid of sqlite_sequence before the load */
};

static struct stream stream_of(struct sql *w, struct stage *stage)
{
    return (struct stream){
        .w = w, .stage = stage, .bytes = {.max = LOAD_RECORD_MAX + LOAD_PIECE_MAX + RECORD_HEADER}};
}

static void close_stream(struct stream *s)
{
    sqlite3_finalize(s->insert);
    buf_close(&s->bytes);
}

static int malformed(struct error *e)
{
    return error_set(e, Q_INVALID, "the pieces are not the stream of a load");
}

static int run_setting(struct stream *s, const char *name, uint32_t value, struct error *e)
{
    char sql[100];

    sqlite3_snprintf(sizeof sql, sql, "PRAGMA %s = %d", name, (int)value);
    return s->adds && value == 0 ? 0 : statement_once(s->w->db, sql, e);
}

static bool drops_new_counters(const struct stream *s)
{
    return s->adds && sql_can(s->w, ABILITY_ADDED_COUNTERS);
}

static int find_last_counter(struct stream *s, struct error *e)
{
    static const char what[] = "reading sqlite_sequence";
    int64_t exists = 0;

    TRY(statement_ask(s->w->db, "SELECT count(*) FROM main.sqlite_schema WHERE name = 'sqlite_sequence'",
                      what, &exists, e));
    return exists == 0 ? 0
                       : statement_ask(s->w->db, "SELECT ifnull(max(rowid), 0) FROM main.sqlite_sequence",
                                       what, &s->last_counter, e);
}

/* SQLite has made a counter for each table without a twin. It would hide the counter of the source. */
static int drop_new_counters(struct stream *s, struct error *e)
{
    char sql[100];

    sqlite3_snprintf(sizeof sql, sql, "DELETE FROM main.sqlite_sequence WHERE rowid > %lld",
                     (long long)s->last_counter);
    return statement_once(s->w->db, sql, e);
}

static int run_header(struct stream *s, struct cursor *c, struct error *e)
{
    uint8_t version = cursor_u8(c);
    uint32_t user_version = cursor_u32(c), application_id = cursor_u32(c);

    if (c->bad || s->begun || version != LOAD_STREAM_VERSION) {
        return malformed(e);
    }
    s->begun = true;
    if (drops_new_counters(s)) {
        TRY(find_last_counter(s, e));
    }
    TRY(run_setting(s, "user_version", user_version, e));
    return run_setting(s, "application_id", application_id, e);
}

/* Turns RC into Q_SQL, with the authorizer's reason or else SQLite's message. A failure of this node is
 * returned unchanged. */
static int failed_load(struct stream *s, int rc, const char *sql, size_t n, struct error *e)
{
    const char *reason = authorizer_take_reason(s->w->authorizer);
    int code = sql_error(s->w->db, rc, "statement", e);

    if (sql_error_is_node_failure((enum error_code)code)) {
        return code;
    }
    return error_set(e, Q_SQL, "%s, in: %s", reason != NULL ? reason : sqlite3_errmsg(s->w->db),
                     SHORTENED_N(sql, n, 80));
}

static bool is_create(const char *sql, size_t n)
{
    return memchr(sql, 0, n) == NULL && token_first_is(sql, sql + n, "create");
}

/* Checks the N bytes of SQL, a CREATE, for names that the authorizer does not report, and WITH_TOKENIZERS for
 * those. */
static int check_words(const struct stream *s, const char *sql, size_t n, bool with_tokenizers,
                       struct error *e)
{
    char *plain = strndup(sql, n);

    if (plain == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a definition");
    }
    if (command_version_has(s->w->command_version, ABILITY_WIDER_GUARDS)) {
        token_blank_rare_spaces(plain, n);
    }
    int rv = word_checks_reserved_names(plain, n, e);
    if (rv == 0 && with_tokenizers) {
        rv = word_checks_tokenizers(plain, n, e);
    }
    free(plain);
    return rv;
}

/* The statement is compiled and run untrusted, with the restrictions of a client. */
static int run_schema(struct stream *s, struct cursor *c, struct error *e)
{
    const char *sql = (const char *)c->p, *tail = sql;
    size_t n = cursor_left(c);
    sqlite3_stmt *statement = NULL;

    if (!is_create(sql, n)) {
        return malformed(e);
    }
    if (sql_checks(s->w)) {
        TRY(check_words(s, sql, n, command_version_has(s->w->command_version, ABILITY_TOKENIZER_CHECK), e));
    }
    authorizer_trust(s->w->authorizer, false);
    int rc = sqlite3_prepare_v2(s->w->db, sql, (int)n, &statement, &tail);
    if (rc == SQLITE_OK && command_version_has(s->w->command_version, ABILITY_WIDER_GUARDS)) {
        rc = authorizer_check_compiled(s->w->authorizer, &statement);
    }
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(statement);
    }
    int rv = rc == SQLITE_DONE ? 0 : failed_load(s, rc, sql, n, e);
    sqlite3_finalize(statement);
    authorizer_take_reason(s->w->authorizer);
    authorizer_trust(s->w->authorizer, true);
    c->p = c->end;
    TRY(rv);
    struct token more;
    return token_next(&tail, sql + n, &more) ? malformed(e) : 0;
}

/* The head of a TABLE record; its columns follow. */
struct table {
    struct cursor name;
    unsigned rowid, columns;
};

static bool read_table(struct cursor *c, struct table *ret_table)
{
    struct table t = {.name = cursor_blob(c)};

    t.rowid = cursor_u8(c);
    t.columns = cursor_u16(c);
    *ret_table = t;
    return !c->bad && t.rowid <= SCHEMA_ROWID_NAMES && t.columns + t.rowid > 0 && t.columns < VALUES_MAX;
}

static int empty_table(struct stream *s, struct cursor name, struct error *e)
{
    struct buf empty = {.max = SIZE_MAX};

    buf_printf(&empty, "DELETE FROM main.");
    quote_put(&empty, '"', (const char *)name.p, cursor_left(&name));
    buf_put_u8(&empty, 0);
    int rv = buf_check(&empty, "a statement", e);
    if (rv == 0) {
        rv = statement_once(s->w->db, (const char *)empty.data, e);
    }
    buf_close(&empty);
    return rv;
}

/* Rows of T go INTO a table. */
static int begin_rows(struct stream *s, const struct table *t, struct cursor into, struct cursor *c,
                      struct error *e)
{
    struct buf insert = {.max = SIZE_MAX};

    /* The table's own ON CONFLICT could drop rows for which this SQLite computes other values. */
    buf_printf(&insert, "INSERT %sINTO main.", sql_can(s->w, ABILITY_WIDER_GUARDS) ? "OR ABORT " : "");
    quote_put(&insert, '"', (const char *)into.p, cursor_left(&into));
    buf_printf(&insert, "(%s", t->rowid > 0 ? schema_rowid_names[t->rowid - 1] : "");
    for (unsigned i = 0; i < t->columns; i++) {
        struct cursor name = cursor_blob(c);
        buf_put_bytes(&insert, ",", i > 0 || t->rowid > 0);
        quote_put(&insert, '"', (const char *)name.p, cursor_left(&name));
    }
    buf_printf(&insert, ") VALUES (");
    s->values = t->columns + (t->rowid > 0);
    for (unsigned i = 0; i < s->values; i++) {
        buf_printf(&insert, i > 0 ? ",?" : "?");
    }
    buf_put_u8(&insert, ')');
    buf_put_u8(&insert, 0);
    int rv = c->bad ? malformed(e) : buf_check(&insert, "a statement", e);
    if (rv == 0) {
        rv = statement_new(s->w->db, (const char *)insert.data, &s->insert, e);
    }
    buf_close(&insert);
    return rv;
}

/* Returns the hidden table that the TABLE record C names, if the load may bring it; otherwise NULL. */
static const struct hidden_table *hidden_table_of(const struct stream *s, struct cursor c)
{
    return !s->adds && sql_can(s->w, ABILITY_WHOLE_LOAD) ? load_hidden_find(cursor_blob(&c)) : NULL;
}

static int run_table(struct stream *s, struct cursor *c, struct error *e)
{
    struct table t;

    sqlite3_finalize(s->insert);
    s->insert = NULL;
    if (hidden_table_of(s, *c) != NULL) { /* its rows are in its twin */
        c->p = c->end;
        return 0;
    }
    bool good = read_table(c, &t);
    const struct token name = {TOKEN_WORD, (const char *)t.name.p, cursor_left(&t.name)};
    if (!good || token_begins(&name, AUTHORIZER_OWN_PREFIX)) {
        return malformed(e);
    }
    s->renumbers = s->adds && token_is(&name, "sqlite_sequence");
    TRY(digest_follow(s->w->digest, e));
    struct buf twin = {.max = SIZE_MAX};
    int rv = find_twin(s->w, t.name, &twin, &s->twin, e);
    buf_close(&twin);
    TRY(rv);
    if (!s->renumbers) {
        TRY(empty_table(s, t.name, e));
    } else if (drops_new_counters(s)) {
        TRY(drop_new_counters(s, e));
    }
    return begin_rows(s, &t, t.name, c, e);
}

static int failed_row(const struct stream *s, int rc, struct error *e)
{
    if (rc != SQLITE_TOOBIG || s->stage == NULL || !sql_can(s->w, ABILITY_WIDER_GUARDS)) {
        return sql_error(s->w->db, rc, "a row of the load", e);
    }
    struct cursor record = cursor_of(s->stage->table.data, s->stage->table.len), name = cursor_blob(&record);

    return error_set(
        e, Q_TOO_BIG,
        "table %.*s: string or blob too big: the limit is %d bytes for a row, and for a generated value",
        (int)cursor_left(&name), (const char *)name.p, sqlite3_limit(s->w->db, SQLITE_LIMIT_LENGTH, -1));
}

static int run_row(struct stream *s, struct cursor *c, struct error *e)
{
    int rc = SQLITE_OK;

    if (s->insert == NULL || (s->twin && s->stage == NULL)) {
        return malformed(e);
    }
    for (unsigned i = 0; rc == SQLITE_OK && i < s->values; i++) {
        struct value v = value_get(c);
        rc = i == 0 && s->renumbers ? SQLITE_OK : sql_bind_value(s->insert, (int)i + 1, &v);
    }
    if (c->bad) {
        return malformed(e);
    }
    if (rc == SQLITE_OK) {
        rc = statement_run(s->insert);
    }
    return rc == SQLITE_OK ? 0 : failed_row(s, rc, e);
}

static int run_record(struct stream *s, uint8_t kind, struct cursor *c, struct error *e)
{
    if (kind == LOAD_FILES && !s->begun && cursor_left(c) == 0 && sql_can(s->w, ABILITY_PROTECTED_FILES)) {
        return 0;
    }
    if (kind == LOAD_ALL && !s->begun && cursor_left(c) == 0 && sql_can(s->w, ABILITY_WHOLE_LOAD)) {
        return 0;
    }
    if (s->ended || (kind != LOAD_HEADER && !s->begun)) {
        return malformed(e);
    }
    switch (kind) {
    case LOAD_HEADER: TRY(run_header(s, c, e)); break;
    case LOAD_SCHEMA: TRY(run_schema(s, c, e)); break;
    case LOAD_TABLE: TRY(run_table(s, c, e)); break;
    case LOAD_ROW: TRY(run_row(s, c, e)); break;
    case LOAD_END: s->ended = true; break;
    default: return malformed(e);
    }
    return cursor_left(c) > 0 ? malformed(e) : 0;
}

/* C is the body of a TABLE record. Without a twin, or if its INSERT is refused, the rows wait. */
static int stage_table(struct stream *s, struct cursor c, struct error *e)
{
    struct buf twin = {.max = SIZE_MAX};
    struct table t;

    sqlite3_finalize(s->insert);
    s->insert = NULL;
    if (!read_table(&c, &t)) {
        return 0;
    }
    int rv = find_twin(s->w, t.name, &twin, &s->twin, e);
    if (rv == 0 && s->twin) {
        rv = begin_rows(s, &t, cursor_of(twin.data, twin.len), &c, e);
        rv = rv != 0 && !sql_error_is_node_failure((enum error_code)rv) ? 0 : rv;
    }
    buf_close(&twin);
    return rv;
}

/* Whether C has the values of a row and nothing else. */
static bool is_row(const struct stream *s, struct cursor c)
{
    for (unsigned i = 0; i < s->values && !c.bad; i++) {
        value_get(&c);
    }
    return !c.bad && cursor_left(&c) == 0;
}

static int stage_record(struct stream *s, uint8_t kind, struct cursor *c, struct error *e)
{
    struct stage *stage = s->stage;
    int rv = 0;

    if (kind == LOAD_ROW && s->insert != NULL && !stage->ended && is_row(s, *c)) {
        return run_row(s, c, e);
    }
    buf_put_u8(&stage->waits, kind);
    buf_put_blob(&stage->waits, c->p, cursor_left(c));
    if (kind == LOAD_SCHEMA && !stage->ended) {
        const char *sql = (const char *)c->p;
        size_t n = cursor_left(c);
        int words = is_create(sql, n) ? check_words(s, sql, n, false, e) : Q_DENIED;

        if (words != Q_DENIED) { /* the end of the load reports a refused definition */
            rv = words == 0 ? make_twin(s->w, sql, n, e) : words;
        }
    } else if (kind == LOAD_TABLE && !stage->ended) {
        const struct hidden_table *hidden = hidden_table_of(s, *c);

        TRY(hidden != NULL ? make_twin(s->w, hidden->create, strlen(hidden->create), e) : 0);
        buf_clear(&stage->table);
        buf_put_bytes(&stage->table, c->p, cursor_left(c));
        rv = stage_table(s, *c, e);
    }
    stage->ended = stage->ended || kind == LOAD_END;
    TRY(rv);
    return buf_check(&stage->waits, "what waits for the end of the load", e);
}

/* Appends N bytes to the stream, and processes the records that are complete. After an error, only
 * close_stream() may be called. */
static int put_bytes(struct stream *s, const void *p, size_t n, struct error *e)
{
    size_t at = 0;
    int rv = 0;

    buf_put_bytes(&s->bytes, p, n);
    if (buf_check(&s->bytes, "a record of the load", e)) {
        return s->bytes.failed == Q_NOMEM ? Q_NOMEM : malformed(e);
    }
    while (rv == 0 && s->bytes.len - at >= RECORD_HEADER) {
        const uint8_t *record = s->bytes.data + at;
        size_t size = get_le32(record + 1);
        struct cursor body = cursor_of(record + RECORD_HEADER, size);

        if (size > LOAD_RECORD_MAX) {
            return malformed(e);
        }
        if (s->bytes.len - at - RECORD_HEADER < size) {
            break;
        }
        rv = s->stage != NULL ? stage_record(s, record[0], &body, e) : run_record(s, record[0], &body, e);
        at += RECORD_HEADER + size;
    }
    if (at > 0) {
        memmove(s->bytes.data, s->bytes.data + at, s->bytes.len - at);
    }
    s->bytes.len -= at;
    return rv;
}

/* The same with what SQL, which has the parameter LAST, selects from quorate_load. */
static int put_pieces(struct stream *s, const char *sql, int64_t last, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = statement_with(s->w->db, sql, &rows, e, "i", last);

    while (statement_next(rows, "reading pieces", &rv, e)) {
        rv = put_bytes(s, sqlite3_column_blob(rows, 0), (size_t)sqlite3_column_bytes(rows, 0), e);
    }
    sqlite3_finalize(rows);
    return rv;
}

/* ---- pieces ----
 *
 * With ABILITY_STAGED_LOAD, in the order of their numbers: each piece that is whole up to there is read, its
 * rows go into twins, and it is let go. */

static void close_stage(struct stage *s)
{
    buf_close(&s->waits);
    buf_close(&s->table);
}

/* close_stage() it, also after an error. */
static int read_stage(struct sql *w, struct stage *s, bool *ret_there, struct error *e)
{
    struct buf row = {.max = SIZE_MAX};

    *s = (struct stage){.table = {.max = SIZE_MAX}, .waits = {.max = SIZE_MAX}};
    int rv = read_row(w, STATE_ROW, &row, ret_there, e);
    if (rv == 0 && *ret_there) {
        struct cursor c = cursor_of(row.data, row.len);

        s->last = cursor_u64(&c);
        s->bytes = cursor_u64(&c);
        s->need = cursor_u64(&c);
        s->kept = cursor_u64(&c);
        s->ended = cursor_u8(&c) != 0;
        struct cursor table = cursor_blob(&c);
        buf_put_bytes(&s->table, table.p, cursor_left(&table));
        rv = c.bad ? error_set(e, Q_CORRUPT, "the state of the load does not decode")
                   : buf_check(&s->table, "the state of the load", e);
    }
    buf_close(&row);
    return rv;
}

static int write_stage(struct sql *w, const struct stage *s, struct error *e)
{
    struct buf row = {.max = SIZE_MAX};

    buf_put_u64(&row, s->last);
    buf_put_u64(&row, s->bytes);
    buf_put_u64(&row, s->need);
    buf_put_u64(&row, s->kept);
    buf_put_u8(&row, s->ended);
    buf_put_blob(&row, s->table.data, s->table.len);
    struct cursor bytes = cursor_of(row.data, row.len);
    int rv = buf_check(&row, "the state of the load", e);
    if (rv == 0) {
        rv = keep_row(w, STATE_ROW, &bytes, e);
    }
    buf_close(&row);
    return rv;
}

/* What is LEFT of the stream is kept in place of the pieces up to NUMBER. */
static int keep_left(struct sql *w, struct stage *s, uint64_t number, struct cursor left, struct error *e)
{
    struct cursor waits = cursor_of(s->waits.data, s->waits.len);

    if (s->bytes > 0) {
        TRY(forget_rows(w, 1, s->last, e));
    }
    if (cursor_left(&left) > 0) {
        TRY(keep_row(w, (int64_t)number, &left, e));
    }
    if (cursor_left(&waits) > 0) {
        TRY(keep_row(w, KEPT_ROW - (int64_t)s->kept, &waits, e));
    }
    s->kept += cursor_left(&waits) > 0;
    buf_clear(&s->waits);
    s->bytes = cursor_left(&left);
    s->need = s->bytes < RECORD_HEADER ? RECORD_HEADER : RECORD_HEADER + (uint64_t)get_le32(left.p + 1);
    return 0;
}

/* Feeds S the bytes that are left of earlier pieces, then piece NUMBER, and keeps what is left after that. */
static int stream_piece(struct stream *s, uint64_t number, const struct cursor *piece, struct error *e)
{
    static const char left_sql[] =
        "SELECT data FROM quorate_load WHERE number BETWEEN 1 AND ?1 ORDER BY number";
    struct stage *stage = s->stage;

    if (stage->table.len > 0) {
        TRY(stage_table(s, cursor_of(stage->table.data, stage->table.len), e));
    }
    if (stage->bytes > 0) {
        TRY(put_pieces(s, left_sql, (int64_t)stage->last, e));
    }
    TRY(put_bytes(s, piece->p, cursor_left(piece), e));
    return keep_left(s->w, stage, number, cursor_of(s->bytes.data, s->bytes.len), e);
}

/* Piece NUMBER is the next one in order. It is processed if it completes a record, and otherwise kept. */
static int load_take(struct sql *w, struct stage *stage, uint64_t number, const struct cursor *piece,
                     struct error *e)
{
    struct stream s = stream_of(w, stage);

    if (stage->bytes + cursor_left(piece) < stage->need) {
        stage->bytes += cursor_left(piece);
        stage->last = number;
        return keep_row(w, (int64_t)number, piece, e);
    }
    int rv = stream_piece(&s, number, piece, e);
    close_stream(&s);
    stage->last = number;
    return rv;
}

/* Processes the pieces that arrived early, and are next in order now. */
static int take_next(struct sql *w, struct stage *s, struct error *e)
{
    struct buf piece = {.max = SIZE_MAX};
    bool there = true;
    int rv = 0;

    while (rv == 0 && there) {
        uint64_t number = s->last + 1;

        buf_clear(&piece);
        rv = read_row(w, (int64_t)number, &piece, &there, e);
        if (rv == 0 && there) {
            struct cursor bytes = cursor_of(piece.data, piece.len);
            rv = forget_rows(w, number, number, e);
            if (rv == 0) {
                rv = load_take(w, s, number, &bytes, e);
            }
        }
    }
    buf_close(&piece);
    return rv;
}

static int take_in_order(struct sql *w, struct stage *s, uint64_t number, const struct cursor *piece,
                         struct error *e)
{
    TRY(load_take(w, s, number, piece, e));
    TRY(take_next(w, s, e));
    return write_stage(w, s, e);
}

/* Accepts a piece, which may be a duplicate. A load that began without a stage only stores it. */
static int put_piece(struct sql *w, uint64_t number, const struct cursor *piece, struct error *e)
{
    struct stage s;
    bool there;
    int rv = read_stage(w, &s, &there, e);

    if (rv == 0 && (!there || number > s.last + 1)) {
        rv = keep_row(w, (int64_t)number, piece, e);
    } else if (rv == 0 && number > s.last) {
        rv = take_in_order(w, &s, number, piece, e);
    }
    close_stage(&s);
    return rv;
}

/* Q_CONFLICT unless PIECES are all that came, without a gap. RET_STAGED: it began with a stage. */
static int check_pieces(struct sql *w, uint64_t pieces, bool *ret_staged, struct error *e)
{
    static const char count_sql[] = "SELECT count(*) FROM quorate_load WHERE number > 0";
    static const char last_sql[] = "SELECT ifnull(max(number), 0) FROM quorate_load";
    struct stage s;
    int64_t count = 0, last = 0;
    int rv = read_stage(w, &s, ret_staged, e);

    if (rv == 0) {
        rv = statement_ask(w->db, count_sql, "counting pieces", &count, e);
    }
    if (rv == 0) {
        rv = statement_ask(w->db, last_sql, "counting pieces", &last, e);
    }
    bool all = *ret_staged ? s.last == pieces && last <= (int64_t)pieces
                           : (uint64_t)count == pieces && (uint64_t)last == pieces;
    if (rv == 0 && !all) {
        rv = error_set(e, Q_CONFLICT, "pieces of the load are missing");
    }
    close_stage(&s);
    return rv;
}

/* ---- the old content ---- */

/* The digest does not see the rows that a DROP takes: it must look before a table of that name comes back. */
static int drop_pieces(struct sql *w, struct error *e)
{
    TRY(drop_twins(w, e));
    TRY(statement_once(w->db, "DROP TABLE IF EXISTS quorate_load", e));
    return digest_follow(w->digest, e);
}

static int make_table(struct sql *w, uint64_t load, bool finished, struct error *e)
{
    static const char make_sql[] =
        "CREATE TABLE quorate_load (number INTEGER PRIMARY KEY, data BLOB NOT NULL)";
    uint8_t row[9] = {0};
    struct cursor bytes = cursor_of(row, sizeof row);

    put_le64(row, load);
    row[8] = finished;
    TRY(drop_pieces(w, e));
    TRY(statement_once(w->db, make_sql, e));
    return keep_row(w, 0, &bytes, e);
}

static int load_drop(struct sql *w, const struct schema_object *o, struct error *e)
{
    char *sql = o->kind == SCHEMA_SEQUENCE
                    ? sqlite3_mprintf("DELETE FROM sqlite_sequence")
                    : sqlite3_mprintf("DROP %s IF EXISTS main.\"%w\"", o->type, o->name);
    int rv = sql != NULL ? statement_once(w->db, sql, e) : error_set(e, Q_NOMEM, "out of memory");

    sqlite3_free(sql);
    return rv;
}

/* Triggers and views first, and virtual tables before their shadows. */
static unsigned turn_of(const struct schema_object *o)
{
    switch (o->kind) {
    case SCHEMA_OTHER: return strcmp(o->type, "index") == 0 ? 3 : 0;
    case SCHEMA_VIRTUAL: return 1;
    case SCHEMA_TABLE:
    case SCHEMA_SHADOW:
    case SCHEMA_SEQUENCE: return 2;
    }
    return 3;
}

static int drop_all(struct sql *w, struct error *e)
{
    struct schema_list old = {.object = NULL};
    int rv = schema_list_read_in_entry(w->db, sql_can(w, ABILITY_TABLE_FUNCTIONS), &old, e);

    for (unsigned turn = 0; rv == 0 && turn < 3; turn++) { /* indexes go with their tables */
        for (size_t i = 0; rv == 0 && i < old.count; i++) {
            rv = turn_of(&old.object[i]) == turn ? load_drop(w, &old.object[i], e) : 0;
        }
    }
    if (rv == 0) {
        rv = digest_follow(w->digest, e);
    }
    schema_list_close(&old);
    return rv;
}

/* Sets RET_NAMES to the first names of the stored files; "" if there are none. */
static int find_files(struct sql *w, char ret_names[FILE_NAMES_MAX], struct error *e)
{
    char definition[200];

    ret_names[0] = '\0';
    TRY(statement_ask_text(
        w->db, "SELECT (SELECT sql FROM main.sqlite_schema WHERE type = 'table' AND name = 'stored_files')",
        "reading the schema", definition, sizeof definition, e));
    if (!store_tables_has_with_files("stored_files", definition)) {
        return 0;
    }
    return statement_ask_text(w->db, STORE_TABLES_FILES_SQL, "listing the files", ret_names, FILE_NAMES_MAX,
                              e);
}

/* The stored files are the databases of other programs. */
static int check_files(struct sql *w, struct error *e)
{
    char names[FILE_NAMES_MAX];

    TRY(find_files(w, names, e));
    if (names[0] == '\0') {
        return 0;
    }
    return error_set(e, Q_INVALID,
                     "the load would delete the stored files (%s): nothing was changed. To replace them too, "
                     "use the parameter replace_files, or quorate load --replace-files",
                     names);
}

/* The first record of the stream says what the load may delete besides tables. */
static int check_scope(struct sql *w, struct error *e)
{
    struct buf first = {.max = SIZE_MAX};
    bool there = false;
    int rv = read_row(w, KEPT_ROW, &first, &there, e);
    uint8_t kind = first.len > 0 ? first.data[0] : LOAD_HEADER;

    buf_close(&first);
    TRY(rv);
    if (sql_can(w, ABILITY_WHOLE_LOAD)) {
        if (kind == LOAD_ALL) {
            return 0;
        }
        TRY(load_hidden_check_end(w, kind == LOAD_FILES, e));
    }
    return kind == LOAD_FILES ? 0 : check_files(w, e);
}

/* ---- steps ---- */

static int check_foreign_keys(struct sql *w, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = statement_new(w->db, "PRAGMA main.foreign_key_check", &rows, e);

    if (statement_next(rows, "checking foreign keys", &rv, e)) {
        const unsigned char *table = sqlite3_column_text(rows, 0);

        rv = table != NULL ? error_set(e, Q_INVALID, "table %s breaks a foreign key", table)
                           : out_of_memory(e);
    }
    sqlite3_finalize(rows);
    return rv;
}

/* Runs the records that waited for the end, then the pieces. */
static int run_kept_records(struct sql *w, bool adds, struct error *e)
{
    static const char sql[] = "SELECT data FROM quorate_load WHERE number NOT IN (-1, 0) AND number <= ?1"
                              " ORDER BY number > 0, abs(number)";
    struct stream s = stream_of(w, NULL);

    s.adds = adds;
    int rv = put_pieces(&s, sql, INT64_MAX, e);
    if (rv == 0 && (!s.ended || s.bytes.len > 0)) {
        rv = malformed(e);
    }
    close_stream(&s);
    return rv;
}

/* Foreign keys are checked at the end, when all rows are there. */
static int install_content(struct sql *w, bool adds, bool staged, bool foreign_keys, struct error *e)
{
    if (!adds) {
        TRY(drop_all(w, e));
    }
    TRY(run_kept_records(w, adds, e));
    bool has_guards = sql_checks(w) && sql_can(w, ABILITY_WIDER_GUARDS);
    if (has_guards) {
        TRY(shadow_tables_check(w->db, e));
    }
    if (adds && has_guards) { /* the file's views may name those of the database */
        TRY(expansion_check_views(w->db, w->command_version, e));
    }
    TRY(digest_follow(w->digest, e));
    if (!adds && sql_can(w, ABILITY_WHOLE_LOAD)) {
        TRY(load_hidden_install(w, e));
    }
    if (staged) {
        TRY(swap_twins(w, e));
    }
    if (!foreign_keys || !sql_checks(w)) {
        return 0;
    }
    return adds ? foreign_keys_check(w->db, sql_can(w, ABILITY_TABLE_FUNCTIONS), e)
                : check_foreign_keys(w, e);
}

/* Defensive mode is off meanwhile, so that shadow tables and the schema may be written. */
static int load_finish(struct sql *w, bool adds, bool staged, bool foreign_keys, struct error *e)
{
    int defensive = 0, off;

    sqlite3_db_config(w->db, SQLITE_DBCONFIG_DEFENSIVE, -1, &defensive);
    sqlite3_db_config(w->db, SQLITE_DBCONFIG_DEFENSIVE, 0, &off);
    int rv = install_content(w, adds, staged, foreign_keys, e);
    sqlite3_db_config(w->db, SQLITE_DBCONFIG_DEFENSIVE, defensive, &off);
    return rv;
}

static int begin_load(struct sql *w, uint64_t load, struct error *e)
{
    TRY(make_table(w, load, false, e));
    if (!command_version_has(w->command_version, ABILITY_STAGED_LOAD)) {
        return 0;
    }
    return write_stage(w, &(struct stage){.need = RECORD_HEADER}, e);
}

static int run_step(struct sql *w, const struct load_command *command, bool foreign_keys, bool *ret_changed,
                    struct error *e)
{
    struct buf held = {.max = SIZE_MAX};
    bool there, staged;
    int rv = read_row(w, 0, &held, &there, e);
    bool mine = held.len == 9 && get_le64(held.data) == command->load, open = mine && held.data[8] != 1;

    buf_close(&held);
    if (rv != 0 && rv != Q_SQL) { /* Q_SQL means that there is no such table */
        return rv;
    }
    *ret_changed = command->step == LOAD_BEGIN ? !mine : open;
    if (command->step == LOAD_BEGIN) {
        return mine ? 0 : begin_load(w, command->load, e);
    }
    if (command->step == LOAD_ABORT) {
        return open ? drop_pieces(w, e) : 0;
    }
    if (!mine) {
        return error_set(e, Q_CONFLICT, "another load has begun meanwhile, or this one was given up");
    }
    if (!open) {
        return 0;
    }
    if (command->step == LOAD_PIECE) {
        return put_piece(w, command->number, &command->bytes, e);
    }
    TRY(check_pieces(w, command->number, &staged, e));
    if (command->step == LOAD_FINISH && sql_checks(w) && sql_can(w, ABILITY_PROTECTED_FILES)) {
        TRY(check_scope(w, e));
    }
    TRY(load_finish(w, command->step == LOAD_ADD, staged, foreign_keys, e));
    return make_table(w, command->load, true, e);
}

int load_run(struct sql *w, const struct load_command *command, bool *ret_changed, struct error *e)
{
    int foreign_keys, off;

    sqlite3_db_config(w->db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &foreign_keys);
    sqlite3_db_config(w->db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, &off);
    int rv = run_step(w, command, foreign_keys != 0, ret_changed, e);
    sqlite3_db_config(w->db, SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys, &off);
    return rv;
}

/* SQLite stores these words in this spelling, whatever the client wrote. */
bool load_piece_has_schema(struct cursor piece)
{
    static const char *const words[] = {"CREATE TABLE ", "CREATE INDEX ", "CREATE UNIQUE INDEX "};
    size_t n = cursor_left(&piece);

    for (size_t i = 0; n > 0 && i < sizeof words / sizeof words[0]; i++) {
        if (memmem(piece.p, n, words[i], strlen(words[i])) != NULL) {
            return true;
        }
    }
    return false;
}
