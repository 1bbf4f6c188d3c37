#include "storage/rw_sets/rw_tracker.h"

#include <stdlib.h>
#include <string.h>

#include "storage/sql/insert_form.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/definition.h"
#include "storage/statement/token.h"

enum { DEPTH_MAX = 32, DIGITS_MAX = 18 };

/* One fact about the table or view NAME. All names are hashes: rw_set_table(). */
struct schema_object {
    uint64_t name;
    enum object_kind {
        OBJECT_TABLE,          /* OTHER: the name of its INTEGER PRIMARY KEY, or 0 */
        OBJECT_VIEW,           /* with SQL */
        OBJECT_VIRTUAL,        /* with SQL */
        OBJECT_INSERT_TRIGGER, /* with SQL */
        OBJECT_CHANGE_TRIGGER, /* with SQL */
        OBJECT_UNIQUE,         /* it has a unique key besides its rowid */
        OBJECT_CLAUSE,         /* a constraint has ON CONFLICT */
        OBJECT_PARENT,         /* it references OTHER */
        OBJECT_CHILD,          /* OTHER references it, and a foreign key of OTHER has an action */
        OBJECT_ID_SHADOW,      /* it has the ids of the virtual table OTHER */
        OBJECT_SHADOW,         /* it is another part of a virtual table */
    } kind;
    uint64_t other;
    char *sql;
    uint64_t visited;
};

static uint64_t name_of(struct token t)
{
    return token_hash_name(&t);
}

/* Returns a tokenizer that is positioned before the first word of SQL. */
static struct words words_in(const char *sql)
{
    return (struct words){.at = sql, .end = sql + strlen(sql), .rules = TOKEN_AS_SQLITE};
}

/* ---- the schema ---- */

/* Returns the position of the first object whose name is not below NAME. */
static size_t first_of(const struct rw_tracker *t, uint64_t name)
{
    size_t from = 0, to = t->count;

    while (from < to) {
        size_t middle = (from + to) / 2;

        if (t->object[middle].name < name) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

static struct schema_object *find_object(const struct rw_tracker *t, uint64_t name, enum object_kind kind)
{
    for (size_t i = first_of(t, name); i < t->count && t->object[i].name == name; i++) {
        if (t->object[i].kind == kind) {
            return &t->object[i];
        }
    }
    return NULL;
}

/* SQL may be NULL, and is copied. */
static int add_object(struct rw_tracker *t, uint64_t name, enum object_kind kind, uint64_t other,
                      const char *sql, struct error *e)
{
    struct schema_object added = {name, kind, other, sql != NULL ? strdup(sql) : NULL, 0};
    size_t place = first_of(t, name);

    if ((sql != NULL && added.sql == NULL) || !array_grow(&t->object, t->count, &t->cap, sizeof added)) {
        free(added.sql);
        return error_set(e, Q_NOMEM, "out of memory for the schema");
    }
    memmove(&t->object[place + 1], &t->object[place], (t->count++ - place) * sizeof added);
    t->object[place] = added;
    return 0;
}

static int add_constraints(struct rw_tracker *t, uint64_t table, const char *sql, struct error *e)
{
    struct words w = words_in(sql);
    bool has_action = sql_text_has(sql_text_whole(sql), "cascade set");

    while (words_advance(&w)) {
        if (token_is(&w.next, "conflict")) {
            TRY(add_object(t, table, OBJECT_CLAUSE, 0, NULL, e));
        } else if (token_is(&w.next, "references") && words_advance(&w)) {
            TRY(add_object(t, table, OBJECT_PARENT, name_of(w.next), NULL, e));
            TRY(has_action ? add_object(t, name_of(w.next), OBJECT_CHILD, table, NULL, e) : 0);
        }
    }
    return 0;
}

/* Records NAME if it is a shadow table. The virtual tables must have been added already. */
static int add_if_shadow(struct rw_tracker *t, const char *name, struct error *e)
{
    const char *bar = strrchr(name, '_');
    const struct schema_object *owner =
        bar != NULL ? find_object(t, rw_set_table(name, (size_t)(bar - name)), OBJECT_VIRTUAL) : NULL;

    if (owner == NULL) {
        return 0;
    }
    const struct token suffix = {TOKEN_WORD, bar + 1, strlen(bar + 1)};
    const char *of_ids = insert_form_id_shadow(cursor_of(owner->sql, strlen(owner->sql)));
    bool has_ids = of_ids != NULL && token_is(&suffix, of_ids);
    if (!has_ids && !token_is_one_of(&suffix, "config data docsize idx node parent segdir segments stat")) {
        return 0;
    }
    return add_object(t, rw_set_table(name, strlen(name)), has_ids ? OBJECT_ID_SHADOW : OBJECT_SHADOW,
                      owner->name, NULL, e);
}

/* SQLite names a selected rowid after the INTEGER PRIMARY KEY, or else "rowid". */
static int add_table(struct rw_tracker *t, sqlite3 *db, const char *name, const char *rowid, struct error *e)
{
    uint64_t table = rw_set_table(name, strlen(name));
    sqlite3_stmt *select = NULL;

    if (rowid == NULL) {
        TRY(add_object(t, table, OBJECT_UNIQUE, 0, NULL, e));
        return add_object(t, table, OBJECT_TABLE, 0, NULL, e);
    }
    char *sql = sqlite3_mprintf("SELECT %s FROM main.\"%w\"", rowid, name);
    int rv = sql != NULL ? statement_new(db, sql, &select, e) : error_set(e, Q_NOMEM, "out of memory");
    const char *key = rv == 0 ? sqlite3_column_name(select, 0) : NULL;
    key = key == NULL || sqlite3_stricmp(key, "rowid") == 0 ? rowid : key;
    rv = rv != 0 ? rv : add_object(t, table, OBJECT_TABLE, rw_set_table(key, strlen(key)), NULL, e);
    sqlite3_finalize(select);
    sqlite3_free(sql);
    return rv;
}

static int add_schema_row(struct rw_tracker *t, sqlite3 *db, const struct digest *digest, sqlite3_stmt *row,
                          struct error *e)
{
    const char *type = (const char *)sqlite3_column_text(row, 0);
    const char *name = (const char *)sqlite3_column_text(row, 1);
    const char *sql = (const char *)sqlite3_column_text(row, 2);

    if (type == NULL || name == NULL || sql == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the schema");
    }
    uint64_t table = rw_set_table(name, strlen(name));
    if (strcmp(type, "index") == 0) {
        bool is_unique = sqlite3_strnicmp(sql, "CREATE INDEX", 12) != 0;

        return is_unique ? add_object(t, table, OBJECT_UNIQUE, 0, NULL, e) : 0;
    }
    if (strcmp(type, "trigger") == 0) {
        return add_object(t, table,
                          definition_trigger(sql_text_whole(sql)) != TRIGGER_ON_CHANGE
                              ? OBJECT_INSERT_TRIGGER
                              : OBJECT_CHANGE_TRIGGER,
                          0, sql, e);
    }
    if (sqlite3_column_int64(row, 3) == 0) {
        return add_object(t, table, strcmp(type, "view") == 0 ? OBJECT_VIEW : OBJECT_VIRTUAL, 0, sql, e);
    }
    TRY(add_if_shadow(t, name, e));
    TRY(add_constraints(t, table, sql, e));
    return add_table(t, db, name, digest_table_of(digest, name)->rowid, e);
}

void rw_tracker_close(struct rw_tracker *t)
{
    for (size_t i = 0; i < t->count; i++) {
        free(t->object[i].sql);
    }
    free(t->object);
    t->object = NULL;
    t->count = t->cap = 0;
    t->knows_schema = false;
}

int rw_tracker_update(struct rw_tracker *t, sqlite3 *db, const struct digest *digest, struct error *e)
{
    sqlite3_stmt *rows = NULL;

    if (t->knows_schema && t->schema == digest_schema_sum(digest)) {
        return 0;
    }
    rw_tracker_close(t);
    int rv = statement_new(
        db, "SELECT type, tbl_name, ifnull(sql, ''), rootpage FROM main.sqlite_schema ORDER BY 4", &rows, e);
    while (statement_next(rows, "reading the schema", &rv, e)) {
        rv = add_schema_row(t, db, digest, rows, e);
    }
    sqlite3_finalize(rows);
    t->knows_schema = rv == 0;
    t->schema = digest_schema_sum(digest);
    return rv != 0 && sql_error_is_node_failure((enum error_code)rv) ? rv : 0;
}

/* ---- reads ---- */

static void add_text(struct rw_tracker *t, const char *sql, unsigned depth);

/* True the first time that the current statement reaches O. A conflict clause also holds in the triggers of
 * its statement, so they are read again after the first clause. */
static bool visit(struct rw_tracker *t, struct schema_object *o, unsigned depth)
{
    uint64_t mark = 2 * t->statements + t->has_clause;
    bool is_first = o->visited != mark;

    o->visited = mark;
    t->into->is_unknown = t->into->is_unknown || depth == DEPTH_MAX;
    return is_first && depth < DEPTH_MAX;
}

/* Moves W from SET to the WHERE of that UPDATE. */
static void skip_assignments(struct words *w)
{
    for (int depth = 0; words_advance(w) && (depth != 0 || !token_is(&w->next, "where"));) {
        depth += token_is_byte(&w->next, '(') - token_is_byte(&w->next, ')');
    }
}

/* True if no further row can satisfy a WHERE whose first term ends before W. */
static bool ends_condition(struct words w)
{
    if (!words_advance(&w) || token_is_byte(&w.next, ')') ||
        token_is_one_of(&w.next, "limit order returning")) {
        return true;
    }
    bool narrows = token_is(&w.next, "and");
    while (narrows && words_advance(&w)) {
        narrows = !token_is(&w.next, "or");
    }
    return narrows;
}

/* W is at the name of TABLE, after FROM or UPDATE. True if the statement uses only its row *RET_ID. */
static bool names_one_row(struct words w, const struct schema_object *table, int64_t *ret_id)
{
    if (words_advance(&w) && token_is(&w.next, "set")) {
        skip_assignments(&w);
    }
    if (!token_is(&w.next, "where") || !words_advance(&w)) {
        return false;
    }
    struct token column = w.next;
    if (words_advance(&w) && token_is_byte(&w.next, '.') && name_of(column) == table->name &&
        words_advance(&w)) {
        column = w.next;
        words_advance(&w);
    }
    if (name_of(column) != table->other || !token_is_byte(&w.next, '=') || !words_advance(&w) ||
        w.next.n > DIGITS_MAX || strspn(w.next.p, "0123456789") != w.next.n) {
        return false;
    }
    *ret_id = strtoll(w.next.p, NULL, 10);
    return ends_condition(w);
}

static bool is_shadow(const struct rw_tracker *t, uint64_t name)
{
    return find_object(t, name, OBJECT_SHADOW) != NULL || find_object(t, name, OBJECT_ID_SHADOW) != NULL;
}

/* A virtual table reads each table that its definition names, such as that of content=. */
static void read_whole(struct rw_tracker *t, uint64_t name, unsigned depth)
{
    struct schema_object *view = find_object(t, name, OBJECT_VIEW);
    struct schema_object *module = find_object(t, name, OBJECT_VIRTUAL);

    if (module != NULL || find_object(t, name, OBJECT_TABLE) != NULL) {
        rw_set_add_table(t->into, name, ACCESS_READS);
    }
    if (view != NULL && visit(t, view, depth)) {
        add_text(t, view->sql, depth + 1);
    }
    if (module != NULL && visit(t, module, depth)) {
        for (struct words w = words_in(module->sql); words_advance(&w);) {
            read_whole(t, name_of(w.next), depth + 1);
        }
    }
}

/* W is at a word that may name a table. IS_FIRST is true if it follows FROM or UPDATE. */
static void add_read(struct rw_tracker *t, const struct words *w, bool is_first, unsigned depth)
{
    uint64_t name = name_of(w->next);
    const struct schema_object *table = find_object(t, name, OBJECT_TABLE);
    int64_t id;

    if (token_begins(&w->next, "sqlite_") || token_begins(&w->next, "pragma_") ||
        token_names(&w->next, "dbstat") || is_shadow(t, name)) {
        t->into->is_unknown = true;
    } else if (table != NULL && is_first && names_one_row(*w, table, &id)) {
        rw_set_add(t->into, name, ACCESS_READS, id, id);
    } else {
        read_whole(t, name, depth);
    }
}

/* ---- writes ---- */

/* What the text of one statement says about its write. */
struct write {
    uint64_t table; /* 0: it does not write */
    bool inserts;
    unsigned clauses;   /* OR IGNORE, REPLACE, ON CONFLICT and the like */
    bool has_condition; /* a WHERE follows ON CONFLICT */
};

/* Adds what the constraints and the triggers of W read. The hook shows nothing of a row that a conflict
 * clause skips. In a client's INSERT with one clause, the count of changes shows it. */
static void add_write(struct rw_tracker *t, struct write w, unsigned depth)
{
    struct rw_set *into = t->into;
    bool is_virtual = find_object(t, w.table, OBJECT_VIRTUAL) != NULL;

    w.clauses += find_object(t, w.table, OBJECT_CLAUSE) != NULL;
    t->has_clause = t->has_clause || w.clauses > 0;
    into->is_unknown = into->is_unknown || is_shadow(t, w.table);
    if (t->has_clause && (depth > 0 || !w.inserts || w.clauses > 1 || w.has_condition || is_virtual)) {
        rw_set_add_table(into, w.table, ACCESS_READS);
        rw_set_add_table(into, w.table, ACCESS_FREES);
    } else if (t->has_clause) {
        rw_set_add_table(into, w.table, ACCESS_FINDS);
    }
    if (is_virtual) {
        rw_set_add(into, w.table, ACCESS_INSERTS, 0, 0); /* the hook does not show all virtual tables */
    }
    if (w.inserts && depth > 0) {
        rw_set_add_table(into, w.table, ACCESS_TAKES_ID);
    }
    bool changes = !w.inserts || t->has_clause;
    t->inserts_into = depth == 0 && !changes ? w.table : 0;
    for (size_t i = first_of(t, w.table); i < t->count && t->object[i].name == w.table; i++) {
        struct schema_object *o = &t->object[i];
        bool fires =
            (o->kind == OBJECT_INSERT_TRIGGER && w.inserts) || (o->kind == OBJECT_CHANGE_TRIGGER && changes);

        if (o->kind == OBJECT_PARENT) {
            rw_set_add_table(into, o->other, ACCESS_FINDS);
        } else if (fires && visit(t, o, depth)) {
            add_text(t, o->sql, depth + 1);
        } else if (o->kind == OBJECT_CHILD && changes && visit(t, o, depth)) {
            add_write(t, (struct write){.table = o->other}, depth + 1);
        }
    }
}

/* ---- statements ---- */

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Moves W to the next word that is not part of a qualified column, or of the OR of INSERT and UPDATE. */
static bool next_plain_word(struct words *w, const struct token *before, struct write *write)
{
    while (words_advance(w)) {
        struct words after = *w;

        if (token_is(&w->next, "or") && token_is_one_of(before, "insert update")) {
            write->clauses++;
            words_advance(w);
        } else if (w->next.kind != TOKEN_OTHER && !is_digit(*w->next.p) && words_advance(&after) &&
                   token_is_byte(&after.next, '.') && !is_digit(*after.at)) {
            bool is_schema = token_names(&w->next, "main");

            *w = after;
            if (!is_schema) {
                words_advance(w);
            }
        } else {
            return true;
        }
    }
    return false;
}

/* Adds the accesses of the next statement of W. In a trigger, the first one includes the CREATE TRIGGER
 * clause. */
static void add_statement(struct rw_tracker *t, struct words *w, unsigned depth)
{
    struct token before = {.kind = TOKEN_OTHER}, earlier = before;
    struct write write = {.table = 0};
    bool has_source = false, has_conflict = false;

    for (; next_plain_word(w, &before, &write); earlier = before, before = w->next) {
        bool is_first = token_is_one_of(&before, "from update");
        bool is_listed = has_source && (token_is_byte(&before, ',') || token_is_byte(&before, '('));

        if (w->next.kind == TOKEN_OTHER) {
            continue;
        }
        if (token_is(&before, "into")) {
            write = (struct write){name_of(w->next), true, write.clauses + token_is(&earlier, "replace"), 0};
            continue;
        }
        if ((token_is(&before, "update") && !token_is(&w->next, "set")) ||
            (token_is(&before, "from") && token_is(&earlier, "delete"))) {
            write.table = name_of(w->next);
        }
        /* The name of a full-text table among its columns is a command. */
        if (is_first || is_listed || token_is_one_of(&before, "join in") ||
            (write.inserts && name_of(w->next) == write.table &&
             find_object(t, write.table, OBJECT_VIRTUAL) != NULL)) {
            add_read(t, w, is_first, depth);
        }
        bool is_clause = token_is(&w->next, "conflict") && token_is(&before, "on");
        write.clauses += is_clause;
        has_conflict = has_conflict || is_clause;
        write.has_condition = write.has_condition || (has_conflict && token_is(&w->next, "where"));
        has_source = has_source || token_is(&w->next, "from");
    }
    if (write.table != 0) {
        add_write(t, write, depth);
    }
}

static void add_text(struct rw_tracker *t, const char *sql, unsigned depth)
{
    for (struct words w = words_in(sql); w.at < w.end;) {
        add_statement(t, &w, depth);
    }
}

/* True if a parameter of SQL touches a word, as in ?FROM: its value or its number would be read as a part of
 * that word. Sets *RET_SUBTRACTS if a parameter touches a minus: a negative value then begins a comment. */
static bool has_joined_parameter(const char *sql, const char *end, bool *ret_subtracts)
{
    struct token before = {.kind = TOKEN_OTHER, .p = "", .n = 0}, t;

    for (; token_read(&sql, end, TOKEN_AS_SQLITE, &t); before = t) {
        bool is_parameter = t.kind == TOKEN_OTHER && strchr("?:@#$", *t.p) != NULL;

        if (before.p + before.n != t.p) {
            continue;
        }
        if ((is_parameter && before.kind == TOKEN_WORD) || (*before.p == '?' && t.kind == TOKEN_WORD)) {
            return true;
        }
        *ret_subtracts = *ret_subtracts || (is_parameter && token_is_byte(&before, '-'));
    }
    return false;
}

void rw_tracker_statement(struct rw_tracker *t, sqlite3_stmt *statement)
{
    const char *sql = sqlite3_sql(statement), *end = sql + strlen(sql);
    enum verb verb = sql_text_verb(sql_text_whole(sql));

    t->inserts_into = 0;
    if (t->into->is_unknown || ((verb & VERBS_CONTROL) != 0 && verb != VERB_ROLLBACK)) {
        return;
    }
    bool has_parameters = sqlite3_bind_parameter_count(statement) > 0, subtracts = false;
    if (!t->knows_schema || (verb & (VERBS_QUERY | VERBS_CHANGE | VERB_WITH)) == 0 ||
        (has_parameters && has_joined_parameter(sql, end, &subtracts))) {
        t->into->is_unknown = true;
        return;
    }
    bool needs_values = has_parameters && verb != VERB_INSERT;
    char *with_values = needs_values ? sqlite3_expanded_sql(statement) : NULL;
    bool uses_values = with_values != NULL && !(subtracts && strstr(with_values, "--") != NULL);
    t->statements++;
    t->has_clause = false;
    add_text(t, uses_values ? with_values : sql, 0);
    sqlite3_free(with_values);
}

/* An insert that has failed on a duplicate key would also fail after further inserts. So it has only found a
 * key, and the set stays known. */
void rw_tracker_failed(struct rw_tracker *t, int code)
{
    bool is_duplicate = code == SQLITE_CONSTRAINT_UNIQUE || code == SQLITE_CONSTRAINT_PRIMARYKEY;

    t->has_failed = true;
    if (is_duplicate && t->inserts_into != 0) {
        rw_set_add_table(t->into, t->inserts_into, ACCESS_FINDS);
    } else {
        t->into->is_unknown = true;
    }
}

/* ---- rows ---- */

static void add_row(const struct rw_tracker *t, struct access access)
{
    if (t->into != NULL) {
        rw_set_add(t->into, access.table, access.kind, access.first, access.last);
    }
    if (t->noted != NULL) {
        t->noted(t->ctx, &access);
    }
}

void rw_tracker_row(void *tracker, const char *table, int operation, int64_t before, int64_t after)
{
    const struct rw_tracker *t = tracker;

    if (t->into == NULL && t->noted == NULL) {
        return;
    }
    uint64_t name = rw_set_table(table, strlen(table));
    if (is_shadow(t, name)) {
        const struct schema_object *of_ids = find_object(t, name, OBJECT_ID_SHADOW);

        if (of_ids != NULL && operation == SQLITE_INSERT) {
            add_row(t, (struct access){of_ids->other, ACCESS_INSERTS, after, after});
        }
        return;
    }
    if (operation != SQLITE_INSERT) {
        add_row(t, (struct access){name, ACCESS_CHANGES, before, before});
    }
    if (operation == SQLITE_DELETE ||
        (operation == SQLITE_UPDATE && (before != after || find_object(t, name, OBJECT_UNIQUE) != NULL))) {
        add_row(t, (struct access){name, ACCESS_FREES, INT64_MIN, INT64_MAX});
    }
    if (operation == SQLITE_INSERT || (operation == SQLITE_UPDATE && before != after)) {
        add_row(t, (struct access){name, ACCESS_INSERTS, after, after});
    }
}
