#include "storage/sql/unreported_reads.h"

#include <string.h>

#include "storage/statement/token.h"

enum { LEVELS_MAX = 256 }; /* of parentheses; each name in deeper ones counts as a table */

/* The part of a statement that a token is in. */
enum clause { ELSEWHERE, TABLES, CONDITION };

struct scan {
    bool is_stored, joins, joins_root_page;
    bool inserts; /* true after INTO, unless the statement begins with WITH: SQLite then copies nothing */
    bool copies;  /* true if the last FROM follows a star in an INSERT */
    bool expects_table; /* true if a name would be that of a table */
    size_t depth;
    enum clause clause[LEVELS_MAX];
};

static const struct token no_token = {.kind = TOKEN_OTHER, .p = ""};

/* A quick check: false for most statements. */
static bool may_have_any(const char *sql, size_t n)
{
    return text_holds(cursor_of(sql, n), "using") || text_holds(cursor_of(sql, n), "natural") ||
           (memchr(sql, '*', n) != NULL && text_holds(cursor_of(sql, n), "into"));
}

static void find_joins(struct scan *s, const char *sql, const char *end)
{
    bool in_using = false;

    for (struct token t, before = no_token; token_read(&sql, end, TOKEN_AS_GUARDS, &t); before = t) {
        bool is_natural = token_is(&t, "natural");

        in_using = token_is(&t, "using") || (in_using && !token_is_byte(&t, ')'));
        s->joins = s->joins || in_using || is_natural;
        s->joins_root_page = s->joins_root_page || is_natural || (in_using && token_names(&t, "rootpage"));
        s->is_stored = s->is_stored || (token_is(&before, "create") && token_is_one_of(&t, "view trigger"));
    }
}

/* Moves past T, which follows BEFORE. Returns true if T may name a table of a FROM clause. Only reserved
 * words end that clause: any other may be an alias. */
static bool pass_token(struct scan *s, const struct token *before, const struct token *t)
{
    bool is_expected = s->expects_table;

    s->depth += token_is_byte(t, '(');
    s->depth -= token_is_byte(t, ')') && s->depth > 0;
    s->expects_table = false;
    if (s->depth >= LEVELS_MAX) {
        return true;
    }
    enum clause *clause = &s->clause[s->depth];
    if (token_is_byte(t, '(')) {
        *clause = is_expected ? TABLES : ELSEWHERE;
        s->expects_table = is_expected;
    } else if (token_is(t, "join") || (token_is(t, "from") && !token_is(before, "distinct")) ||
               (token_is_byte(t, ',') && *clause != ELSEWHERE)) {
        *clause = TABLES;
        s->expects_table = true;
        s->copies = s->inserts && token_is_byte(before, '*');
    } else if (token_is_byte(t, '.')) {
        s->expects_table = *clause == TABLES;
    } else if (token_is(t, "on") && *clause == TABLES) {
        *clause = CONDITION;
    } else if (token_is_one_of(t, "select values where group having order limit set returning")) {
        *clause = ELSEWHERE;
    } else {
        return is_expected;
    }
    return false;
}

static struct unreported_read read_of(const struct scan *s, enum unreported_way way, struct token name)
{
    struct unreported_read read = {
        .way = way, .has_root_page = way != UNREPORTED_JOIN || s->joins_root_page, .is_stored = s->is_stored};

    name = token_unquoted(name);
    memcpy(read.table, name.p, name.n < sizeof read.table ? name.n : sizeof read.table - 1);
    return read;
}

bool unreported_reads_check(const char *sql, bool (*allows)(void *ctx, const struct unreported_read *read),
                            void *ctx)
{
    const char *end = sql + strlen(sql);
    struct token first, t, before = no_token, earlier = no_token;
    const char *at = sql;

    if (!token_read(&at, end, TOKEN_AS_GUARDS, &first) ||
        (!token_is(&first, "alter") && !may_have_any(sql, (size_t)(end - sql)))) {
        return true;
    }
    struct scan s = {.depth = 0};
    find_joins(&s, sql, end);
    for (; token_read(&at, end, TOKEN_AS_GUARDS, &t); earlier = before, before = t) {
        struct unreported_read read;

        s.inserts = s.inserts || (token_is(&t, "into") && !token_is(&first, "with"));
        if (pass_token(&s, &before, &t) && (s.copies || s.joins)) {
            read = read_of(&s, s.copies ? UNREPORTED_COPY : UNREPORTED_JOIN, t);
        } else if (token_is(&earlier, "rename") && token_is(&before, "to")) {
            read = read_of(&s, UNREPORTED_RENAME, t);
        } else {
            continue;
        }
        if (!allows(ctx, &read)) {
            return false;
        }
    }
    return true;
}
