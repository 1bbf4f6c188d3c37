#include "storage/sql/own_tables.h"

#include <string.h>
#include <strings.h>

#include "storage/sql/authorizer.h"
#include "storage/sql/kv_sql.h"
#include "storage/statement/token.h"

#define OTHERS       "substr(%s, 1, 8) <> '" AUTHORIZER_OWN_PREFIX "'"
#define SHOWS_STORES "quorate\\_%"

static_assert(sizeof AUTHORIZER_OWN_PREFIX - 1 == 8, "substr() above takes as many characters");

static const struct {
    const char *name, *columns, *table; /* TABLE is the column with the names of tables */
} lists[] = {
    {"sqlite_schema", "type, name, tbl_name, rootpage, sql", "tbl_name"},
    {"sqlite_master", "type, name, tbl_name, rootpage, sql", "tbl_name"},
    {"pragma_table_list", "schema, name, type, ncol, wr, strict", "name"},
    {"quorate_kv", "ns, key, version, value", NULL},
};

enum { LISTS = sizeof lists / sizeof lists[0], KEYS = LISTS - 1 /* the list of keys */ };
enum {
    NAMED_BYTES_MAX = 128, /* a longer text is not treated as a name */
    PREFIX_BYTES_MIN = 3,  /* a pattern with a shorter prefix is ignored */
    PREFIXES_MAX = 16,
};

/* Each of these names has an underscore, and few other names have one before these suffixes. */
bool own_tables_may_show(const char *sql, size_t n)
{
    const char *end = sql + n;

    for (const char *p = sql; (p = memchr(p, '_', (size_t)(end - p))) != NULL; p++) {
        size_t left = (size_t)(end - p);

        if ((left >= 7 && (strncasecmp(p, "_schema", 7) == 0 || strncasecmp(p, "_master", 7) == 0)) ||
            (left >= 5 && strncasecmp(p, "_list", 5) == 0) || (left >= 3 && strncasecmp(p, "_kv", 3) == 0)) {
            return true;
        }
    }
    return false;
}

bool own_tables_names_list(const char *sql, size_t n)
{
    bool has_pragma = false, found = false;
    struct token t;

    for (const char *at = sql; !found && token_next(&at, sql + n, &t);) {
        has_pragma = has_pragma || token_is(&t, "pragma");
        found = has_pragma && token_names(&t, "table_list");
        for (size_t i = 0; i < LISTS; i++) {
            found = found || token_names(&t, lists[i].name);
        }
    }
    return found;
}

/* The facts about a statement that rewriting it needs. */
struct listing {
    const char *at; /* where the common table expressions are inserted */
    bool has_with;  /* True if the statement's own WITH list follows there. */
    bool rowid;     /* True if the statement mentions a rowid. */
    unsigned lists; /* how many items of lists[] are searched for */
    bool uses[LISTS], any;
    bool qualifies_pragma, qualifies_function;
    void (*put_stores)(struct buf *sql); /* NULL: the stores' tables stay visible */
    struct buf named;                    /* SQL for the names that it mentions, each after a comma */
    struct buf patterns;                 /* SQL for the prefixes of names, each after an OR */
    unsigned prefixes;                   /* in PATTERNS */
};

/* The first token that is not part of EXPLAIN. */
static bool skip_explain(const char **at, const char *end, struct token *t)
{
    bool more = token_next(at, end, t);

    if (more && token_is(t, "explain")) {
        more = token_next(at, end, t);
        if (more && token_is(t, "query")) {
            more = token_next(at, end, t); /* PLAN */
            more = more && token_next(at, end, t);
        }
    }
    return more;
}

/* Returns the position after AS in CREATE TABLE ... AS SELECT; NULL if there is no AS outside of
 * parentheses. */
static const char *find_select(const char *at, const char *end)
{
    struct token t;
    int depth = 0;

    while (token_next(&at, end, &t)) {
        depth += token_is_byte(&t, '(') - token_is_byte(&t, ')');
        if (depth == 0 && token_is(&t, "as")) {
            return at;
        }
    }
    return NULL;
}

/* AT is the position after the statement's own WITH. */
static void place_in_with(const char *at, const char *end, struct listing *l)
{
    struct token t;

    l->has_with = true;
    l->at = at;
    if (token_next(&at, end, &t) && token_is(&t, "recursive")) {
        l->at = at;
    }
}

/* Sets l->at to where common table expressions can be inserted. It stays NULL if the statement reads
 * nothing. */
static void find_place(const char *from, const char *end, bool extends_with, struct listing *l)
{
    const char *at = from;
    struct token t;

    if (!skip_explain(&at, end, &t)) {
        return;
    }
    if (token_is_one_of(&t, "select insert replace update delete values")) {
        l->at = t.p;
    } else if (token_is(&t, "with")) {
        place_in_with(at, end, l);
    } else if (token_is(&t, "create") && token_next(&at, end, &t) && token_is(&t, "table")) {
        l->at = at = find_select(at, end);
        if (extends_with && at != NULL && token_next(&at, end, &t) && token_is(&t, "with")) {
            place_in_with(at, end, l);
        }
    }
}

static bool is_rowid(const struct token *t)
{
    return token_names(t, "rowid") || token_names(t, "_rowid_") || token_names(t, "oid");
}

/* True if the name that ends at AT is called like a function. *RET_AFTER is the position after an empty ();
 * otherwise NULL. */
static bool is_called(const char *at, const char *end, const char **ret_after)
{
    struct token open, close;

    *ret_after = NULL;
    if (!token_next(&at, end, &open) || !token_is_byte(&open, '(')) {
        return false;
    }
    if (token_next(&at, end, &close) && token_is_byte(&close, ')')) {
        *ret_after = at;
    }
    return true;
}

/* True if FROM sqlite_schema or FROM sqlite_master follows at AT. */
static bool is_from_schema(const char *at, const char *end)
{
    struct token t = {.kind = TOKEN_OTHER, .p = ""};

    if (!token_next(&at, end, &t) || !token_is(&t, "from") || !token_next(&at, end, &t)) {
        return false;
    }
    if (token_names(&t, "main") && token_next(&at, end, &t)) {
        token_next(&at, end, &t);
    }
    return token_names(&t, lists[0].name) || token_names(&t, lists[1].name);
}

/* Copies the statement from FROM to END. A common table expression has neither a schema nor arguments, so
 * "main." and "()" are removed. */
static void own_tables_copy(const char *from, const char *end, struct listing *l, struct buf *out)
{
    struct token before[2] = {{.kind = TOKEN_OTHER, .p = ""}, {.kind = TOKEN_OTHER, .p = ""}}, t;
    const char *at = from, *copied = from, *after;

    for (; token_next(&at, end, &t); before[0] = before[1], before[1] = t) {
        size_t i = 0;

        if (l->rowid && token_is_byte(&t, '*') && token_is(&before[1], "select") && is_from_schema(at, end)) {
            buf_put_bytes(out, copied, (size_t)(t.p - copied)); /* all columns, but not the rowid */
            buf_put_bytes(out, lists[0].columns, strlen(lists[0].columns));
            copied = at;
        }
        while (i < l->lists && !token_names(&t, lists[i].name)) {
            i++;
        }
        bool qualified = token_is_byte(&before[1], '.'),
             in_main = qualified && token_names(&before[0], "main");
        if (i == l->lists || (qualified && !in_main) || (is_called(at, end, &after) && after == NULL)) {
            continue;
        }
        if (in_main) {
            buf_put_bytes(out, copied, (size_t)(before[0].p - copied));
            copied = t.p;
        }
        if (after != NULL) {
            buf_put_bytes(out, copied, (size_t)(at - copied));
            copied = at = after;
        }
        l->uses[i] = l->any = true;
    }
    buf_put_bytes(out, copied, (size_t)(end - copied));
}

/* Records the prefix if the text is a pattern of LIKE or GLOB, such as queue_% or queue_*. The text contains
 * no quote. */
static void note_prefix(struct listing *l, const char *p, size_t n)
{
    char prefix[NAMED_BYTES_MAX];
    int len = 0;
    size_t i = 0;

    for (; i < n && p[i] != '%' && p[i] != '*'; i++) {
        prefix[len] = p[i];
        len += p[i] != '\\';
    }
    if (i < n && len >= PREFIX_BYTES_MIN && l->prefixes++ < PREFIXES_MAX) {
        buf_printf(&l->patterns, " OR substr(name, 1, %d) = '%.*s' COLLATE NOCASE", len, len, prefix);
    }
}

static void note_name(struct listing *l, const char *p, size_t n)
{
    bool is_name = n > 0 && n <= NAMED_BYTES_MAX;

    for (size_t i = 0; is_name && i < n; i++) {
        is_name = p[i] >= ' ' && p[i] <= '~' && p[i] != '\'';
    }
    if (is_name) {
        buf_printf(&l->named, ",'%.*s'", (int)n, p);
        note_prefix(l, p, n);
    }
}

/* Finds out which tables of the stores the statement S sees. */
static void note_names(const struct token_statement *s, const struct command_sql *given, struct listing *l)
{
    struct cursor parameter = given != NULL ? given->parameter : cursor_of(NULL, 0), ignored;
    struct token t;

    for (const char *at = s->from; token_next(&at, s->to, &t);) {
        if (t.kind == TOKEN_QUOTED) {
            t = token_unquoted(t);
            note_name(l, t.p, t.n);
            l->put_stores = token_is(&t, SHOWS_STORES) ? NULL : l->put_stores;
        } else if (given == NULL && *t.p == ':' && t.n > 1) {
            buf_printf(&l->named, ",%.*s", (int)t.n, t.p);
        }
    }
    for (uint32_t i = 0; given != NULL && i < given->parameters; i++) {
        struct value v = command_parameter(&parameter, &ignored);

        if (v.type == VALUE_TEXT) {
            note_name(l, (const char *)v.bytes.p, cursor_left(&v.bytes));
        }
    }
}

static void put_named(const struct listing *l, const char *column, struct buf *out)
{
    if (l->named.len > 0) {
        buf_printf(out, " OR %s COLLATE NOCASE IN (", column);
        buf_put_bytes(out, l->named.data + 1, l->named.len - 1);
        buf_put_u8(out, ')');
    }
}

/* Appends the condition for the visible rows of a list that has the names of tables in column TABLE. */
static void put_visible(const struct listing *l, const char *table, struct buf *out)
{
    buf_printf(out, OTHERS, table);
    if (l->put_stores == NULL) {
        return;
    }
    buf_printf(out, " AND (%s COLLATE NOCASE NOT IN (", table);
    l->put_stores(out);
    buf_put_u8(out, ')');
    put_named(l, table, out);
    if (strcmp(table, "name") != 0) {
        put_named(l, "name", out);
    }
    buf_put_bytes(out, l->patterns.data, l->patterns.len);
    buf_put_u8(out, ')');
    out->failed = l->named.failed != Q_OK || l->patterns.failed != Q_OK ? Q_NOMEM : out->failed;
}

static void put_expressions(const struct listing *l, struct buf *out)
{
    const char *rowid = l->rowid ? ", rowid" : "", *comma = "";

    buf_printf(out, l->has_with ? " " : " WITH ");
    for (size_t i = 0; i < LISTS; i++) {
        if (l->uses[i] && i == KEYS) {
            buf_printf(
                out,
                "%squorate_kv AS NOT MATERIALIZED (SELECT * FROM main.quorate_kv AS k WHERE NOT EXISTS "
                "(SELECT 1 FROM main.quorate_kv_expiry AS e WHERE e.ns = k.ns AND e.key = k.key AND "
                "e." KV_SQL_EXPIRED "))",
                comma);
        } else if (l->uses[i]) {
            bool is_function = strcmp(lists[i].table, "tbl_name") != 0;
            const char *also = is_function ? "" : rowid;
            const char *schema = is_function && l->qualifies_function ? "temp" : "main";

            buf_printf(out, "%s%s(%s%s) AS (SELECT %s%s FROM %s.%s WHERE ", comma, lists[i].name,
                       lists[i].columns, also, lists[i].columns, also, schema, lists[i].name);
            put_visible(l, lists[i].table, out);
            buf_put_u8(out, ')');
        }
        comma = l->uses[i] ? ", " : comma;
    }
    buf_printf(out, l->has_with ? ", " : " ");
}

/* Rewrites PRAGMA table_list or PRAGMA main.table_list, if it has no argument. */
static bool hide_in_pragma(const struct token_statement *s, const struct listing *l, struct buf *out)
{
    bool of_main = s->words == 4 && token_is_byte(&s->word[2], '.') && token_names(&s->word[1], "main");

    if (!token_is(&s->word[0], "pragma") || (s->words != 2 && !of_main) ||
        !token_names(&s->word[of_main ? 3 : 1], "table_list")) {
        return false;
    }
    buf_printf(out, "SELECT * FROM %spragma_table_list WHERE %s", l->qualifies_pragma ? "temp." : "",
               of_main ? "schema = 'main' AND " : "");
    put_visible(l, "name", out);
    buf_put_u8(out, 0);
    return true;
}

bool own_tables_hide(const char **sql, const char *end, const struct own_tables_hidden *hidden,
                     struct buf *out)
{
    struct listing l = {.lists = hidden->expired_keys ? LISTS : KEYS,
                        .qualifies_pragma = hidden->qualifies_pragma,
                        .qualifies_function = hidden->qualifies_function,
                        .put_stores = hidden->put_stores,
                        .named = {.max = out->max},
                        .patterns = {.max = out->max}};
    struct token_statement s;
    const char *next = *sql;
    struct buf rest = {.max = out->max};
    struct token t;

    if (!token_next_statement(&next, end, &s)) {
        return false;
    }
    if (hide_in_pragma(&s, &l, out)) {
        *sql = s.to;
        return true;
    }
    find_place(s.from, s.to, hidden->extends_with, &l);
    if (l.at == NULL) {
        return false;
    }
    for (const char *at = l.at; token_next(&at, s.to, &t);) {
        l.rowid = l.rowid || is_rowid(&t);
    }
    own_tables_copy(l.at, s.to, &l, &rest);
    if (l.any) {
        note_names(&s, hidden->given, &l);
        buf_put_bytes(out, s.from, (size_t)(l.at - s.from));
        put_expressions(&l, out);
        buf_put_bytes(out, rest.data, rest.len);
        buf_put_u8(out, 0);
        out->failed = rest.failed != Q_OK ? rest.failed : out->failed;
        *sql = s.to;
    }
    buf_close(&rest);
    buf_close(&l.named);
    buf_close(&l.patterns);
    return l.any;
}
