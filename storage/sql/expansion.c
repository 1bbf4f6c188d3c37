#include "storage/sql/expansion.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/shorten.h"
#include "storage/sql/expression.h"
#include "storage/sql/generated_columns.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/sql_values.h"
#include "storage/statement/token.h"

enum { NONE = UINT32_MAX };

enum {
    DEPTH_MAX = 1000,      /* of parentheses, and of expressions that refer to each other */
    TABLES_BRIEF = 8,      /* a statement with fewer tables and no WITH is not analyzed, */
    DEPTH_BRIEF = 100,     /* unless it is at least this deep, */
    OPERATORS_BRIEF = 500, /* or has this many operators */
    ANDS_PER_LEVEL = 16,   /* the functions that walk a chain of conditions have small frames */
    BUCKETS = 1024,
    SATURATED = 1 << 30,
};

/* The statement itself, a common table expression or a view. */
struct part {
    struct token name;
    uint32_t with;                     /* the WITH that defines it; NONE: a view, or the statement */
    uint32_t first;                    /* head of the list of the tables that it names */
    uint64_t words, copies, all_words; /* the last two include all that it names; copies 0: not counted yet */
    uint64_t depth, all_depth;         /* as for EXPANSION_DEPTH_MAX; all_depth includes all that it names */
    /* SQLite wraps a SELECT in another for each window, and links the conditions that it moves into one
     * chain. So these add depth wherever they stand. */
    uint32_t windows, ands;
    uint32_t next; /* in its bucket; 0: none */
    bool counting;
};

struct named {
    struct token name;
    uint32_t with; /* the innermost WITH in scope */
    uint32_t next;
};

struct list {
    void *items;
    uint32_t count;
    size_t room;
};

struct graph {
    struct list parts, tables, withs; /* struct part, struct named, uint32_t: the WITH around each */
    bool failed;                      /* True if out of memory. */
    bool limits_depth;
    bool is_wider;    /* ABILITY_WIDER_GUARDS */
    uint32_t *bucket; /* the first part for each hash of a name; 0: none */
};

/* Appends an item of SIZE bytes. Returns NULL if out of memory. */
static void *expansion_add(struct graph *g, struct list *l, size_t size)
{
    if (!array_grow(&l->items, l->count, &l->room, size)) {
        g->failed = true;
        return NULL;
    }
    return (char *)l->items + l->count++ * size;
}

static struct part *part_at(const struct graph *g, uint32_t i)
{
    return (struct part *)g->parts.items + i;
}

static uint32_t add_part(struct graph *g, const struct token *name, uint32_t with)
{
    struct part *p = expansion_add(g, &g->parts, sizeof *p);

    if (p == NULL) {
        return 0;
    }
    *p = (struct part){.name = *name, .with = with, .first = NONE};
    return g->parts.count - 1;
}

/* ---- reading ---- */

/* Where in `WITH name (columns) AS (...), name AS (...)` the reader is. */
enum place { OUTSIDE, NAME, AFTER_NAME, BODY, AFTER_BODY };

/* The reader's state within one pair of parentheses. */
struct level {
    uint32_t with, part;
    uint32_t expression;     /* the part whose body comes next */
    uint32_t selects, inner; /* its own SELECTs; the depth of its deepest parentheses */
    struct expression_height height;
    enum place place;
    bool tables; /* True if commas separate tables. */
    bool table;  /* True if the next name is a table. */
};

struct reader {
    struct graph *g;
    unsigned depth;
    struct level level[DEPTH_MAX];
    uint32_t bucket[BUCKETS];
};

static void add_table(struct reader *r, struct level *l, const struct token *name)
{
    struct named *n = expansion_add(r->g, &r->g->tables, sizeof *n);

    if (n != NULL) {
        struct part *p = part_at(r->g, l->part);

        *n = (struct named){.name = *name, .with = l->with, .next = p->first};
        p->first = r->g->tables.count - 1;
    }
}

static void open_with(struct reader *r, struct level *l)
{
    uint32_t *around = expansion_add(r->g, &r->g->withs, sizeof *around);

    if (around != NULL) {
        *around = l->with;
        l->with = r->g->withs.count - 1;
        l->place = NAME;
    }
}

/* Returns true if T belongs to the head of a WITH. */
static bool read_with(struct reader *r, struct level *l, const struct token *t)
{
    switch (l->place) {
    case OUTSIDE: return false;
    case NAME:
        if (!token_is(t, "recursive")) {
            l->expression = add_part(r->g, t, l->with);
            l->place = AFTER_NAME;
        }
        return true;
    case AFTER_NAME: l->place = token_is(t, "as") ? BODY : AFTER_NAME; return true;
    case BODY: return true; /* NOT MATERIALIZED */
    case AFTER_BODY: l->place = token_is_byte(t, ',') ? NAME : OUTSIDE; return l->place == NAME;
    }
    return false;
}

static void read_word(struct reader *r, struct level *l, const struct token *t)
{
    static const char after_tables[] =
        "where group order having limit window union except intersect select set values returning";

    if (l->table && t->kind != TOKEN_OTHER && !token_is_one_of(t, after_tables)) {
        add_table(r, l, t);
        l->table = false;
    } else if (token_is(t, "with")) {
        open_with(r, l);
    } else if (token_is_one_of(t, "from join")) {
        l->tables = l->table = true;
    } else if (token_is_one_of(t, "in into update")) {
        l->table = true;
    } else if (token_is_one_of(t, after_tables)) {
        l->tables = l->table = false;
    } else if (token_is_byte(t, ',')) {
        l->table = l->tables;
    } else if (token_is_byte(t, '.')) {
        l->table = l->tables && !l->table; /* main.t: the name comes now */
    }
}

static bool is_select(const struct token *t)
{
    return token_is(t, "select") || token_is(t, "values");
}

static uint32_t depth_of(const struct level *l)
{
    return l->selects + l->height.highest + l->inner;
}

static void close_level(struct reader *r)
{
    if (r->depth == 0) {
        return;
    }
    const struct level *closed = &r->level[r->depth--];
    struct level *around = &r->level[r->depth];

    if (closed->part != around->part) {
        part_at(r->g, closed->part)->depth = depth_of(closed);
    } else if (depth_of(closed) >= around->inner) {
        around->inner = depth_of(closed) + 1;
    }
}

static void read_operator(struct reader *r, struct level *l, const struct token *t)
{
    struct part *p = part_at(r->g, l->part);

    expression_measure(&l->height, t);
    p->windows += token_is(t, "over");
    p->ands += token_is(t, "and") ||
               (*t->p >= '0' && *t->p <= '9' && text_holds(token_bytes(*t), "and")); /* ?1AND */
}

/* Reads the text from SQL to END into PART. Returns false if it has DEPTH_MAX nested parentheses. */
static bool read_text(struct reader *r, uint32_t part, const char *sql, const char *end)
{
    struct token t;

    r->depth = 0;
    r->level[0] = (struct level){.with = NONE, .part = part};
    while (!r->g->failed && token_read(&sql, end, r->g->is_wider ? TOKEN_WHOLE_NAMES : TOKEN_FROZEN, &t)) {
        struct level *l = &r->level[r->depth];

        part_at(r->g, l->part)->words++;
        l->selects += is_select(&t);
        if (r->g->is_wider) {
            read_operator(r, l, &t);
        }
        if (token_is_byte(&t, '(')) {
            if (r->depth + 1 == DEPTH_MAX) {
                return false;
            }
            l[1] = (struct level){
                .with = l->with,
                .part = l->place == BODY ? l->expression : l->part,
                .tables = l->table && l->tables,
                .table = l->table && l->tables,
            };
            l->place = l->place == BODY ? AFTER_BODY : l->place;
            l->table = false;
            if (r->g->is_wider && token_first_is(sql, end, "with")) { /* a subquery, and no name of a table */
                l[1].tables = l[1].table = false;
            }
            r->depth++;
        } else if (token_is_byte(&t, ')')) {
            close_level(r);
        } else if (!read_with(r, l, &t)) {
            read_word(r, l, &t);
        }
    }
    while (r->g->is_wider && r->depth > 0) {
        close_level(r);
    }
    part_at(r->g, part)->depth = depth_of(&r->level[0]);
    return true;
}

/* ---- counting ---- */

static bool same_name(const struct token *a, const struct token *b)
{
    struct token x = token_unquoted(*a), y = token_unquoted(*b);

    return x.n == y.n && strncasecmp(x.p, y.p, x.n) == 0;
}

/* Among parts of the same name, the first comes first. */
static void index_parts(struct graph *g)
{
    memset(g->bucket, 0, BUCKETS * sizeof *g->bucket);
    for (uint32_t i = g->parts.count; i > 1; i--) {
        struct part *p = part_at(g, i - 1);
        uint32_t *first = &g->bucket[token_hash_name(&p->name) % BUCKETS];

        p->next = *first;
        *first = i - 1;
    }
}

/* Resolves N to an expression of the nearest WITH that defines the name, or to a view. Returns NULL for a
 * table. */
static struct part *expansion_find(const struct graph *g, const struct named *n)
{
    uint32_t with = n->with, first = g->bucket[token_hash_name(&n->name) % BUCKETS];

    for (;;) {
        for (uint32_t i = first; i != 0; i = part_at(g, i)->next) {
            struct part *p = part_at(g, i);

            if (p->with == with && token_compare_names(&p->name, &n->name) == 0) {
                return p;
            }
        }
        if (with == NONE) {
            return NULL;
        }
        with = ((const uint32_t *)g->withs.items)[with];
    }
}

static uint64_t sum(uint64_t a, uint64_t b)
{
    return a + b < SATURATED ? a + b : SATURATED;
}

static void count(const struct graph *g, struct part *p, unsigned depth)
{
    uint64_t copies = 1, words = p->words, below = 0;

    p->counting = true;
    for (uint32_t i = p->first; i != NONE;) {
        const struct named *n = (const struct named *)g->tables.items + i;
        struct part *named = expansion_find(g, n);

        /* A recursive expression names itself, and is not copied for that. */
        if (named != NULL && !named->counting) {
            if (named->copies == 0 && depth < DEPTH_MAX) {
                count(g, named, depth + 1);
            }
            copies = sum(copies, named->copies > 0 ? named->copies : SATURATED);
            words = sum(words, named->all_words);
            below = named->all_depth > below ? named->all_depth : below;
        }
        i = n->next;
    }
    p->counting = false;
    p->copies = copies;
    p->all_words = words;
    p->all_depth = sum(p->depth + p->windows + p->ands / ANDS_PER_LEVEL, below);
}

static int refuse_depth(const struct graph *g, struct error *e)
{
    return error_set(
        e, Q_SQL,
        "this statement is nested too deeply: the limits are %d parentheses, and %d parentheses%s and "
        "SELECTs together with its common table expressions and views; put a part of it into a table",
        DEPTH_MAX - 1, EXPANSION_DEPTH_MAX, g->is_wider ? ", operators" : "");
}

static int check_expansion(const struct graph *g, struct part *p, uint64_t own_words, struct error *e)
{
    if (p->copies == 0) {
        count(g, p, 0);
    }
    if (p->copies <= EXPANSION_COPIES_MAX && p->all_words <= own_words + EXPANSION_WORDS_MAX) {
        return g->limits_depth && p->all_depth > EXPANSION_DEPTH_MAX ? refuse_depth(g, e) : 0;
    }
    return error_set(
        e, Q_SQL,
        "too many references to common table expressions and views: SQLite would compile %llu copies of "
        "them, with %llu words; the limits are %d and %d; put what is used often into a table",
        (unsigned long long)p->copies, (unsigned long long)p->all_words, EXPANSION_COPIES_MAX,
        EXPANSION_WORDS_MAX);
}

/* ---- names of long expressions ---- */

enum {
    LONG_WORDS = 100, /* shorter expressions are not counted */
    NAMED_MAX = 64,   /* only this many of the longest expressions are counted */
};

/* SELECT <expression> AS name: SQLite copies the expression wherever the statement uses the name. */
struct column {
    struct token name;
    size_t words;
};

struct columns {
    struct column column[NAMED_MAX];
    unsigned count;
};

/* True if NAME, which follows BEFORE, is an alias (with or without AS) and not a part of the expression. */
static bool is_alias(const struct token *before, const struct token *name)
{
    static const char operators[] =
        "and or not is like glob match regexp in then else when case from between escape collate";

    if (name->kind == TOKEN_OTHER || (*name->p >= '0' && *name->p <= '9') ||
        token_is_one_of(name, "end null isnull notnull")) {
        return false;
    }
    return before->kind == TOKEN_OTHER ? token_is_byte(before, ')') : !token_is_one_of(before, operators);
}

static void note_column(struct columns *c, const struct token *name, size_t words)
{
    struct column *shortest = &c->column[0];

    if (c->count < NAMED_MAX) {
        c->column[c->count++] = (struct column){*name, words};
        return;
    }
    for (unsigned i = 1; i < NAMED_MAX; i++) {
        shortest = c->column[i].words < shortest->words ? &c->column[i] : shortest;
    }
    if (words > shortest->words) {
        *shortest = (struct column){*name, words};
    }
}

static void find_columns(const char *sql, const char *end, struct columns *c)
{
    struct {
        bool selects;
        size_t from;    /* the word after which the column begins */
    } level[DEPTH_MAX]; /* each is set when it is reached */
    struct token t, before = {.kind = TOKEN_OTHER}, last = before; /* the two before T */
    unsigned depth = 0;

    level[0].selects = false;
    for (size_t at = 0; token_next(&sql, end, &t); at++, before = last, last = t) {
        bool closes = token_is_byte(&t, ')'), ends = closes || token_is(&t, "from");

        if (level[depth].selects && (ends || token_is_byte(&t, ','))) {
            size_t words = at - level[depth].from;
            if (words >= LONG_WORDS && is_alias(&before, &last)) {
                note_column(c, &last, words);
            }
            level[depth].selects = !ends;
            level[depth].from = at;
        }
        if (token_is(&t, "select")) {
            level[depth].selects = true;
            level[depth].from = at;
        } else if (token_is_byte(&t, '(')) {
            depth += depth + 1 < DEPTH_MAX;
            level[depth].selects = false;
        } else if (closes) {
            depth -= depth > 0;
        }
    }
}

/* Returns the number of words in all copies of the columns C. */
static uint64_t count_repeated(const char *sql, const char *end, const struct columns *c)
{
    uint64_t words = 0;
    struct token t;

    while (c->count > 0 && token_next(&sql, end, &t)) {
        for (unsigned i = 0; i < c->count && t.kind != TOKEN_OTHER; i++) {
            words += same_name(&t, &c->column[i].name) ? c->column[i].words : 0;
        }
    }
    return words;
}

static int check_columns(const char *sql, const char *end, struct error *e)
{
    struct columns c = {.count = 0};

    find_columns(sql, end, &c);
    uint64_t words = count_repeated(sql, end, &c);
    return words <= EXPANSION_WORDS_MAX
               ? 0
               : error_set(e, Q_SQL,
                           "too many references to long expressions by the names of their columns: SQLite "
                           "would compile %llu words, the limit is %d",
                           (unsigned long long)words, EXPANSION_WORDS_MAX);
}

/* ---- the statement, and the views ---- */

/* True if SQL creates a view. Then sets *RET_NAME, and moves *SQL past the name. */
static bool read_view(const char **sql, const char *end, struct token *ret_name)
{
    const char *at = *sql;
    struct token t;

    if (!token_next(&at, end, &t) || !token_is(&t, "create") || !token_next(&at, end, &t) ||
        (token_is_one_of(&t, "temp temporary") && !token_next(&at, end, &t)) || !token_is(&t, "view") ||
        !token_next(&at, end, &t)) {
        return false;
    }
    for (unsigned i = 0; i < 3 && token_is_one_of(&t, "if not exists"); i++) {
        token_next(&at, end, &t);
    }
    const char *after = at;
    if (token_next(&after, end, ret_name) && token_is_byte(ret_name, '.') && token_next(&after, end, &t)) {
        at = after;
    }
    *ret_name = t;
    *sql = at;
    return true;
}

/* A quick check: false for most statements, which need no further analysis. */
static bool may_grow(const char *sql, const char *end, const struct graph *g)
{
    bool counts_operators = g->is_wider && end - sql > OPERATORS_BRIEF, begins_item = false;
    unsigned tables = 0, operators = 0;
    int depth = 0;
    struct token t;

    while (tables < TABLES_BRIEF && token_next(&sql, end, &t)) {
        depth += (token_is_byte(&t, '(') || is_select(&t)) - token_is_byte(&t, ')');
        if (counts_operators) {
            operators += !begins_item && expression_is_operator(&t); /* not the signs in a list of numbers */
            begins_item = *t.p == ',' || *t.p == '(';
        }
        if (token_is(&t, "with") || operators == OPERATORS_BRIEF ||
            (g->limits_depth && depth >= DEPTH_BRIEF)) {
            return true;
        }
        tables += token_is(&t, "from") || token_is(&t, "join");
    }
    return tables == TABLES_BRIEF;
}

static bool add_view(struct reader *r, const char *sql, const char *end)
{
    struct token name;

    if (!read_view(&sql, end, &name)) {
        return true;
    }
    if (r->g->is_wider) { /* the name may go on after a doubled quote */
        sql = name.p;
        token_read(&sql, end, TOKEN_WHOLE_NAMES, &name);
    }
    uint32_t part = add_part(r->g, &name, NONE);
    return r->g->failed || read_text(r, part, sql, end);
}

/* TEXTS receives the SQL of the views. The names of the parts point into it. */
static int add_views(sqlite3 *db, struct reader *r, struct buf *texts, struct error *e)
{
    /* The wider form also ends a comment that a definition has left open. */
    const char *sql =
        r->g->is_wider ? "SELECT group_concat(sql, char(10) || '/**/;') FROM sqlite_schema WHERE type = "
                         "'view' COLLATE NOCASE"
                       : "SELECT group_concat(sql, char(10) || ';') FROM sqlite_schema WHERE type = 'view'";
    struct token_statement s;

    TRY(statement_ask_long(db, sql, "reading the views", texts, e));
    if (r->g->is_wider) {
        token_blank_rare_spaces((char *)texts->data, texts->len - 1);
    }
    const char *at = (const char *)texts->data, *end = at + texts->len - 1;
    while (token_next_statement(&at, end, &s)) {
        add_view(r, s.from, s.to);
    }
    return 0;
}

/* Without DB, no other views are counted. */
static int check_statement(sqlite3 *db, const struct token_statement *s, bool makes_view, struct reader *r,
                           struct error *e)
{
    struct graph *g = r->g;
    struct buf texts = {.max = SIZE_MAX};
    uint64_t own_words = 0;
    int rv = 0;

    add_part(g, &(struct token){.kind = TOKEN_OTHER, .p = ""}, NONE);
    if (!g->failed && !(makes_view ? add_view(r, s->from, s->to) : read_text(r, 0, s->from, s->to))) {
        return g->limits_depth ? refuse_depth(g, e) : 0;
    }
    for (uint32_t i = 0; i < g->parts.count; i++) {
        own_words += part_at(g, i)->words;
        if (g->is_wider && part_at(g, i)->depth > EXPANSION_DEPTH_MAX) { /* also if nothing names it */
            return refuse_depth(g, e);
        }
    }
    rv = db != NULL && g->tables.count > 0 ? add_views(db, r, &texts, e) : 0;
    if (rv == 0 && g->failed) {
        rv = error_set(e, Q_NOMEM, "out of memory");
    }
    index_parts(g);
    for (uint32_t i = makes_view ? 1 : 0; rv == 0 && i < (makes_view ? g->parts.count : 1); i++) {
        rv = check_expansion(g, part_at(g, i), own_words, e);
    }
    buf_close(&texts);
    return rv;
}

static int check_first(sqlite3 *db, const struct token_statement *s, uint8_t command_version, struct error *e)
{
    struct graph g = {.limits_depth = command_version_has(command_version, ABILITY_DEPTH_LIMIT),
                      .is_wider = command_version_has(command_version, ABILITY_WIDER_GUARDS)};
    struct token name;

    if (g.is_wider) {
        TRY(generated_columns_check(db, s, e));
    }
    if (s->to - s->from > LONG_WORDS) {
        TRY(check_columns(s->from, s->to, e));
    }
    const char *from = s->from;
    bool makes_view = read_view(&from, s->to, &name);
    if (!makes_view && !may_grow(s->from, s->to, &g)) {
        return 0;
    }
    struct reader *r = malloc(sizeof *r);
    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    r->g = &g;
    g.bucket = r->bucket;
    int rv = check_statement(db, s, makes_view, r, e);
    free(r);
    free(g.parts.items);
    free(g.tables.items);
    free(g.withs.items);
    return rv;
}

int expansion_check(sqlite3 *db, const char *sql, const char *end, uint8_t command_version, struct error *e)
{
    bool is_wider = command_version_has(command_version, ABILITY_WIDER_GUARDS);
    struct token_statement s;
    struct error mine;

    e = e != NULL ? e : &mine;
    sql = is_wider ? token_skip(sql, end, TOKEN_AS_GUARDS) : sql;
    if (!token_next_statement(&sql, end, &s)) {
        return 0;
    }
    if (!is_wider || !token_has_rare_space(s.from, (size_t)(s.to - s.from))) {
        return check_first(db, &s, command_version, e);
    }
    /* With blanks, a CREATE may turn out to be that of a trigger, which ends later. */
    size_t n = (size_t)((token_is(&s.word[0], "create") ? end : s.to) - s.from);
    char *plain = malloc(n);
    if (plain == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    token_blank_rare_spaces(memcpy(plain, s.from, n), n);
    sql = plain;
    int rv = token_next_statement(&sql, plain + n, &s) ? check_first(db, &s, command_version, e) : 0;
    free(plain);
    return rv;
}

int expansion_check_views(sqlite3 *db, uint8_t command_version, struct error *e)
{
    /* A new view is checked together with all others. */
    static const char sql[] = "CREATE VIEW sqlite_view AS SELECT 1 FROM sqlite_schema";

    return expansion_check(db, sql, sql + sizeof sql - 1, command_version, e);
}

static int check_definitions(sqlite3 *db, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv =
        statement_new(db, "SELECT sql, ifnull(name, '') FROM sqlite_schema WHERE length(sql) > 0", &rows, e);

    while (statement_next(rows, "reading the schema", &rv, e)) {
        const char *sql = (const char *)sqlite3_column_text(rows, 0);
        const char *name = (const char *)sqlite3_column_text(rows, 1);
        struct error why;

        if (sql == NULL || name == NULL) {
            rv = error_set(e, Q_NOMEM, "out of memory");
        } else if (sql_values_has_hiding_parameter(sql, strlen(sql))) {
            rv = error_set(e, Q_SQL, "%s: parameters are not allowed in a definition", SHORTENED(name, 60));
        } else if (sqlite3_strnicmp(sql, "create", 6) == 0 &&
                   expansion_check(NULL, sql, sql + strlen(sql), COMMAND_VERSION_MAX, &why) != 0) {
            rv = error_set(e, why.code, "%s: %s", SHORTENED(name, 60), why.text);
        }
    }
    sqlite3_finalize(rows);
    return rv != 0 ? rv : expansion_check_views(db, COMMAND_VERSION_MAX, e);
}

/* SQLite parses all definitions before the first query, and may overflow the stack there. With a writable
 * schema, it skips those that exceed the limit of length. */
int expansion_check_file(sqlite3 *db, struct error *e)
{
    enum { PARSED_BYTES = 1000 };

    TRY(statement_once(db, "PRAGMA writable_schema = ON", e));
    int length = sqlite3_limit(db, SQLITE_LIMIT_SQL_LENGTH, PARSED_BYTES);
    int rv = check_definitions(db, e);
    sqlite3_limit(db, SQLITE_LIMIT_SQL_LENGTH, length);
    return rv != 0 ? rv : statement_once(db, "PRAGMA writable_schema = RESET", e);
}
