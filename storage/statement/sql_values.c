#include "storage/statement/sql_values.h"

#include <string.h>
#include <xxhash.h>

#include "storage/statement/token.h"

/* ---- parameters ---- */

bool sql_values_next_parameter(struct cursor *sql, struct sql_parameter *ret_parameter)
{
    const char *at = (const char *)sql->p, *end = (const char *)sql->end;
    bool follows_semicolon = false;

    for (struct token t, more; token_read(&at, end, TOKEN_AS_SQLITE, &t);) {
        if (t.kind == TOKEN_OTHER && (*t.p == '?' || t.n > 1)) {
            while (*t.p != '?' && end - at >= 2 && memcmp(at, "::", 2) == 0) { /* $a::b, as in Tcl */
                at++;
                token_read(&at, end, TOKEN_AS_SQLITE, &more);
            }
            *ret_parameter = (struct sql_parameter){cursor_of(t.p, (size_t)(at - t.p)), follows_semicolon};
            sql->p = (const uint8_t *)at;
            return true;
        }
        follows_semicolon = follows_semicolon || *t.p == ';';
    }
    return false;
}

/* The parameters of one statement, numbered as SQLite does it. */
struct parameters {
    struct cursor name[SQL_VALUES_NAMES_MAX];
    size_t names, last; /* the highest number */
};

static bool is_known(const struct parameters *p, struct cursor name)
{
    for (size_t i = 0; i < p->names; i++) {
        if (cursor_left(&p->name[i]) == cursor_left(&name) &&
            memcmp(p->name[i].p, name.p, cursor_left(&name)) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the number that NAME gets; 0 if it repeats an earlier name. */
static size_t number_parameter(struct parameters *p, struct cursor name)
{
    size_t number = 0;

    for (const uint8_t *digit = name.p + 1; *name.p == '?' && digit < name.end; digit++) {
        number = number < 100000000 ? 10 * number + (size_t)(*digit - '0') : number;
    }
    if (number > 0) {
        p->last = number > p->last ? number : p->last;
    } else if (*name.p == '?' || !is_known(p, name)) {
        number = ++p->last;
        if (*name.p != '?' && p->names < SQL_VALUES_NAMES_MAX) {
            p->name[p->names++] = name;
        }
    }
    return number;
}

void sql_values_names(struct cursor statement, struct cursor *names, size_t count)
{
    struct parameters p; /* large, so not zeroed */

    p.names = p.last = 0;
    for (struct sql_parameter next; sql_values_next_parameter(&statement, &next);) {
        size_t number = number_parameter(&p, next.name);

        if (number > 0 && number <= count && cursor_left(&next.name) > 1 && names[number - 1].p == NULL) {
            names[number - 1] = next.name;
        }
    }
}

size_t sql_values_count(const char *sql, size_t n)
{
    struct cursor rest = cursor_of(sql, n);
    struct parameters p; /* large, so not zeroed */
    size_t count = p.names = p.last = 0;

    for (struct sql_parameter next; sql_values_next_parameter(&rest, &next);) {
        if (next.follows_semicolon) {
            count += p.last;
            p.names = p.last = 0;
        }
        number_parameter(&p, next.name);
    }
    return count + p.last;
}

static bool begins_parameter(char c)
{
    return c == ':' || c == '@' || c == '#' || c == '$';
}

/* A quick check, false for most statements: true if a parenthesis may follow the name of a parameter. */
static bool may_have_suffix(const char *sql, const char *end)
{
    for (const char *open = sql; (open = memchr(open, '(', (size_t)(end - open))) != NULL; open++) {
        for (const char *p = open; p > sql && p[-1] != ' ' && p[-1] != '('; p--) {
            if (begins_parameter(p[-1])) {
                return true;
            }
        }
    }
    return false;
}

bool sql_values_has_hiding_parameter(const char *sql, size_t n)
{
    const char *end = sql + n;
    struct token t;

    if (!may_have_suffix(sql, end)) {
        return false;
    }
    while (token_read(&sql, end, TOKEN_AS_GUARDS, &t)) {
        const char *p = begins_parameter(*t.p) ? memchr(t.p, '(', t.n) : NULL;

        while (p != NULL && ++p < sql) {
            if (*p != '\0' && strchr("'\"`[(-/;", *p) != NULL) {
                return true;
            }
        }
    }
    return false;
}

/* ---- without values ---- */

static bool is_byte_of(const struct token *t, const char *bytes)
{
    return t->kind == TOKEN_OTHER && t->n == 1 && strchr(bytes, *t->p) != NULL;
}

/* True if a "x" between the token BEFORE and the text at AT is probably a name, not a string. */
static bool is_likely_name(const struct token *before, const char *at, const char *end)
{
    struct token next = {.kind = TOKEN_OTHER, .p = "", .n = 0};

    token_next(&at, end, &next);
    return is_byte_of(before, ".") || is_byte_of(&next, ".") ||
           token_is_one_of(before, "as by call from into join returning table update") ||
           (!is_byte_of(before, "=<>|") &&
            (is_byte_of(&next, "=<>!") ||
             token_is_one_of(&next, "between glob in is isnull like not notnull")));
}

/* True if T, which is between the token BEFORE and the text at AT, is a value. With ONLY_NAMES, "x" is always
 * a name. */
static bool is_value(const struct token *t, const struct token *before, bool only_names, const char *at,
                     const char *end)
{
    if (t->kind == TOKEN_WORD) {
        return *t->p >= '0' && *t->p <= '9' && !token_is_byte(before, '?');
    }
    return t->kind == TOKEN_QUOTED &&
           (*t->p == '\'' || (*t->p == '"' && !only_names && !is_likely_name(before, at, end)));
}

void sql_values_hide(const char *sql, size_t n, char *ret_sql, size_t size)
{
    const char *at = sql, *end = sql + n, *previous_end = sql;
    struct token t, before = {.kind = TOKEN_OTHER, .p = ";", .n = 1};
    bool value = false, names = false; /* NAMES: no values come before one of the words below */
    size_t len = 0;

    while (token_next(&at, end, &t)) {
        bool apart = t.p > previous_end, continues_value = value && !apart; /* 'it''s', or 1.5 */

        names = token_is_byte(&before, ';')
                    ? token_is_one_of(&t, "alter create drop insert replace")
                    : names && !token_is_one_of(&t, "as begin check default select set values where with");
        value = is_value(&t, &before, names, at, end);
        if (continues_value && (value || token_is_byte(&t, '.'))) {
            value = true;
        } else {
            size_t bytes = value ? 1 : t.n;

            if (len + bytes + 5 > size) {
                memcpy(ret_sql + len, "...", 3);
                len += 3;
                break;
            }
            if (apart && len > 0) {
                ret_sql[len++] = ' ';
            }
            memcpy(ret_sql + len, value ? "?" : t.p, bytes);
            len += bytes;
        }
        before = t;
        previous_end = at;
    }
    ret_sql[len] = '\0';
}

/* Commas and brackets count as values, so that lists of any length have one shape. */
static bool is_outside_shape(const struct token *t)
{
    switch (t->kind) {
    case TOKEN_QUOTED: return t->p[0] == '\'';
    case TOKEN_WORD: return (t->p[0] >= '0' && t->p[0] <= '9') || token_is_one_of(t, "null true false x");
    default: return t->p[0] != '<' && t->p[0] != '=' && t->p[0] != '>';
    }
}

uint64_t sql_values_shape(struct cursor sql)
{
    const char *at = (const char *)sql.p;
    uint64_t shape = 0;

    for (struct token t; token_read(&at, (const char *)sql.end, TOKEN_AS_SQLITE, &t);) {
        shape = is_outside_shape(&t) ? shape : XXH3_64bits_withSeed(t.p, t.n, shape);
    }
    return shape;
}
