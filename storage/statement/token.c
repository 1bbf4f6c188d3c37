#include "storage/statement/token.h"

#include <string.h>

static bool in_word(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '$' || (c & 0x80) != 0;
}

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f';
}

static bool starts(const char *p, const char *end, const char *two)
{
    return end - p >= 2 && p[0] == two[0] && p[1] == two[1];
}

/* Returns the end of the quoted token at P, or of its part up to a doubled quote. */
static const char *end_of_quoted(const char *p, const char *end)
{
    const char *close = memchr(p + 1, *p == '[' ? ']' : *p, (size_t)(end - p) - 1);

    return close != NULL ? close + 1 : end;
}

static const char *end_of_word(const char *p, const char *end)
{
    while (p < end && in_word(*p)) {
        p++;
    }
    return p;
}

static const char *skip_blank(const char *p, const char *end)
{
    for (;;) {
        if (p < end && is_space(*p)) {
            p++;
        } else if (starts(p, end, "--")) {
            const char *line = memchr(p, '\n', (size_t)(end - p));
            p = line != NULL ? line + 1 : end;
        } else if (starts(p, end, "/*")) {
            const char *close = memmem(p + 2, (size_t)(end - p) - 2, "*/", 2);
            p = close != NULL ? close + 2 : end;
        } else {
            return p;
        }
    }
}

static const char byte_order_mark[] = {'\xef', '\xbb', '\xbf'};

/* Returns the bytes of the rare space at P, which is before END, or 0. */
static size_t rare_space_at(const char *p, const char *end)
{
    size_t n = sizeof byte_order_mark;

    return (size_t)(end - p) >= n && memcmp(p, byte_order_mark, n) == 0 ? n : *p == '\v';
}

const char *token_skip(const char *sql, const char *end, enum token_rules rules)
{
    for (sql = skip_blank(sql, end); sql < end && (rules & TOKEN_AS_GUARDS) != 0;
         sql = skip_blank(sql, end)) {
        size_t n = (rules & TOKEN_RARE_FORMS) != 0 ? rare_space_at(sql, end) : 0;

        n += (rules & TOKEN_NO_SEMICOLONS) != 0 && *sql == ';';
        if (n == 0) {
            break;
        }
        sql += n;
    }
    return sql;
}

static const char *skip_all(const char *p, const char *end, const char *bytes)
{
    while (p < end && *p != '\0' && strchr(bytes, *p) != NULL) {
        p++;
    }
    return p;
}

/* Returns the end of the parameter whose name begins at P. */
static const char *end_of_parameter(const char *p, const char *end, bool sees_suffix)
{
    p = end_of_word(p, end);
    const char *close = sees_suffix && p < end && *p == '(' ? memchr(p, ')', (size_t)(end - p)) : p - 1;

    return close != NULL ? close + 1 : end;
}

bool token_read(const char **sql, const char *end, enum token_rules rules, struct token *ret_token)
{
    const char *p = token_skip(*sql, end, rules);
    bool sees_rare_forms = (rules & TOKEN_RARE_FORMS) != 0;
    struct token t = {.kind = TOKEN_OTHER, .p = p};

    if (p == end) {
        *sql = p;
        return false;
    }
    if (*p == '\'' || *p == '"' || *p == '`' || *p == '[') {
        t.kind = TOKEN_QUOTED;
        do {
            p = end_of_quoted(p, end);
        } while ((rules & TOKEN_WHOLE_NAMES) != 0 && p < end && *p == *t.p && *p != '[');
    } else if (*p == ':' || *p == '@' || *p == '#' || *p == '$') {
        p = end_of_parameter(p + 1, end, sees_rare_forms);
    } else if (*p == '0' && sees_rare_forms && (starts(p, end, "0x") || starts(p, end, "0X"))) {
        t.kind = TOKEN_WORD;
        p = skip_all(p + 2, end, "0123456789abcdefABCDEF");
    } else if (in_word(*p)) {
        t.kind = TOKEN_WORD;
        p = end_of_word(p, end);
    } else {
        p = *p == '?' && sees_rare_forms ? skip_all(p + 1, end, "0123456789") : p + 1;
    }
    t.n = (size_t)(p - t.p);
    *sql = p;
    *ret_token = t;
    return true;
}

__attribute__((flatten)) bool token_next(const char **sql, const char *end, struct token *ret_token)
{
    return token_read(sql, end, TOKEN_FROZEN, ret_token);
}

bool token_has_rare_space(const char *sql, size_t n)
{
    return memchr(sql, '\v', n) != NULL || (memchr(sql, byte_order_mark[0], n) != NULL &&
                                            memmem(sql, n, byte_order_mark, sizeof byte_order_mark) != NULL);
}

void token_blank_rare_spaces(char *sql, size_t n)
{
    const char *end = sql + n;
    struct token t;

    for (const char *at = skip_blank(sql, end); at < end; at = skip_blank(at, end)) {
        size_t space = rare_space_at(at, end);

        if (space > 0) {
            memset(sql + (at - sql), ' ', space);
        } else {
            token_next(&at, end, &t);
        }
    }
}

/* ---- one token ---- */

struct token token_unquoted(struct token t)
{
    return t.kind == TOKEN_QUOTED && t.n >= 2 ? (struct token){TOKEN_WORD, t.p + 1, t.n - 2} : t;
}

bool token_is(const struct token *t, const char *word)
{
    return t->kind == TOKEN_WORD && (t->n == 0 || (t->p[0] | 0x20) == (word[0] | 0x20)) &&
           text_is(token_bytes(*t), word);
}

bool token_is_one_of(const struct token *t, const char *words)
{
    return t->kind == TOKEN_WORD && text_is_one_of(token_bytes(*t), words);
}

bool token_names(const struct token *t, const char *name)
{
    return t->kind == TOKEN_QUOTED && t->n >= 2
               ? token_compare_names(t, &(struct token){TOKEN_WORD, name, strlen(name)}) == 0
               : token_is(t, name);
}

bool token_begins(const struct token *t, const char *prefix)
{
    size_t quote = t->kind == TOKEN_QUOTED ? 1 : 0;

    return t->kind != TOKEN_OTHER && text_begins(cursor_of(t->p + quote, t->n - quote), prefix);
}

bool token_is_byte(const struct token *t, char byte)
{
    return t->kind == TOKEN_OTHER && t->n == 1 && *t->p == byte;
}

/* Gets the byte of NAME at *AT, and advances *AT. Returns false at the end. */
static bool next_name_byte(const struct token *name, size_t *at, char *ret_byte)
{
    size_t quotes = name->kind == TOKEN_QUOTED && name->n >= 2;

    if (*at + 2 * quotes >= name->n) {
        return false;
    }
    *ret_byte = name->p[*at + quotes];
    *at += quotes > 0 && *ret_byte == *name->p && *ret_byte != '[' ? 2 : 1;
    return true;
}

int token_compare_names(const struct token *a, const struct token *b)
{
    for (size_t i = 0, j = 0;;) {
        char c;
        int x = next_name_byte(a, &i, &c) ? (uint8_t)text_lower(c) : -1;
        int y = next_name_byte(b, &j, &c) ? (uint8_t)text_lower(c) : -1;

        if (x != y || x < 0) {
            return x - y;
        }
    }
}

uint64_t token_hash_name(const struct token *name)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */
    size_t at = 0;

    for (char c; next_name_byte(name, &at, &c);) {
        hash = (hash ^ (uint8_t)text_lower(c)) * UINT64_C(0x100000001b3);
    }
    return hash;
}

void token_copy_name(const struct token *name, char *ret_name)
{
    for (size_t at = 0; next_name_byte(name, &at, ret_name);) {
        ret_name++;
    }
    *ret_name = '\0';
}

/* ---- the words of a statement ---- */

struct words words_of(const char *from, const char *to, enum token_rules rules)
{
    struct words w = {.at = from, .end = to, .rules = rules};

    words_advance(&w);
    return w;
}

bool words_advance(struct words *w)
{
    w->previous_end = w->at;
    if (!token_read(&w->at, w->end, w->rules, &w->next) || *w->next.p == ';') {
        w->next = (struct token){.kind = TOKEN_OTHER, .p = w->previous_end, .n = 0};
    }
    return w->next.n > 0;
}

static bool take_if(struct words *w, bool matches)
{
    if (matches) {
        words_advance(w);
    }
    return matches;
}

bool words_take(struct words *w, const char *words)
{
    return take_if(w, token_is_one_of(&w->next, words));
}

bool words_take_byte(struct words *w, char byte)
{
    return take_if(w, token_is_byte(&w->next, byte));
}

bool words_take_name(struct words *w, struct token *ret_name)
{
    if (w->next.kind != TOKEN_OTHER) {
        *ret_name = w->next;
    }
    return take_if(w, w->next.kind != TOKEN_OTHER);
}

bool words_skip_term(struct words *w)
{
    size_t depth = 0;

    do {
        if (w->next.n == 0 || (depth == 0 && token_is_byte(&w->next, ')'))) {
            return false;
        }
        depth += token_is_byte(&w->next, '(');
        depth -= token_is_byte(&w->next, ')');
        words_advance(w);
    } while (depth > 0);
    return true;
}

bool words_find(struct words *w, const char *words)
{
    while (w->next.n > 0 && !token_is_one_of(&w->next, words)) {
        words_advance(w);
    }
    return take_if(w, w->next.n > 0);
}

/* CREATE TRIGGER, CREATE TEMP TRIGGER; EXPLAIN may stand before them. */
static bool makes_trigger(const struct token_statement *s)
{
    unsigned at = 0;

    if (token_is(&s->word[0], "explain")) {
        at = token_is(&s->word[1], "query") ? 3 : 1;
    }
    return token_is(&s->word[at], "create") &&
           token_is(&s->word[at + (token_is_one_of(&s->word[at + 1], "temp temporary") ? 2 : 1)], "trigger");
}

/* A CREATE TRIGGER ends as in sqlite3_complete(): at an END between two semicolons. The END of a CASE has no
 * semicolon before it. */
bool token_read_statement(const char **sql, const char *end, enum token_rules rules,
                          struct token_statement *ret_statement)
{
    struct token_statement s = {.words = 0};
    bool trigger = false, after_semicolon = false, ended = false;
    struct token t;

    for (size_t i = 0; i < TOKEN_STATEMENT_WORDS; i++) {
        s.word[i] = (struct token){.kind = TOKEN_OTHER, .p = "", .n = 0};
    }
    while (token_read(sql, end, rules, &t)) {
        if (!token_is_byte(&t, ';')) {
            s.from = s.words == 0 ? t.p : s.from;
            if (s.words < TOKEN_STATEMENT_WORDS) {
                s.word[s.words] = t;
            }
            s.words++;
            trigger = trigger || (s.words <= TOKEN_STATEMENT_WORDS && makes_trigger(&s));
            ended = after_semicolon && token_is(&t, "end");
            after_semicolon = false;
        } else if (trigger && !ended) {
            after_semicolon = true;
        } else if (s.words > 0) {
            s.ended = true;
            break;
        }
    }
    s.to = *sql;
    if (s.words > 0) {
        *ret_statement = s;
    }
    return s.words > 0;
}

__attribute__((flatten)) bool token_next_statement(const char **sql, const char *end,
                                                   struct token_statement *ret_statement)
{
    return token_read_statement(sql, end, TOKEN_FROZEN, ret_statement);
}

bool token_first_is(const char *sql, const char *end, const char *words)
{
    struct token first;

    return token_next(&sql, end, &first) && token_is_one_of(&first, words);
}
