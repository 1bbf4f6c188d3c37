#include "storage/statement/sql_text.h"

#include <string.h>

#include "storage/statement/token.h"

static const struct token no_token = {.kind = TOKEN_OTHER, .p = ""};

struct sql_text sql_text_of(const char *sql, size_t n)
{
    return sql_text_in(cursor_of(sql, n));
}

struct sql_text sql_text_in(struct cursor sql)
{
    return (struct sql_text){.at = (const char *)sql.p, .end = (const char *)sql.end};
}

struct sql_text sql_text_whole(const char *sql)
{
    return sql_text_of(sql, strlen(sql));
}

struct sql_text sql_text_frozen(const void *from, const void *to)
{
    return (struct sql_text){.at = from, .end = to, .is_frozen = true};
}

static enum token_rules rules_of(const struct sql_text *text)
{
    return text->is_frozen ? TOKEN_FROZEN : TOKEN_AS_SQLITE;
}

static bool next_token(struct sql_text *text, struct token *ret_token)
{
    return token_read(&text->at, text->end, rules_of(text), ret_token);
}

static struct words first_statement(struct sql_text text)
{
    const char *from = text.is_frozen ? text.at : token_skip(text.at, text.end, TOKEN_AS_GUARDS);

    return words_of(from, text.end, rules_of(&text));
}

/* ---- statements ---- */

const char *sql_text_start(struct sql_text text)
{
    return token_skip(text.at, text.end, rules_of(&text));
}

/* Most texts have no semicolon, and need not be read. */
bool sql_text_next(struct sql_text *script, struct sql_text *ret_statement)
{
    struct token_statement s = {.from = sql_text_start(*script), .to = script->end};
    bool found = s.from < s.to;

    if (found && memchr(s.from, ';', (size_t)(s.to - s.from)) != NULL) {
        found = token_read_statement(&script->at, script->end, rules_of(script), &s);
    }
    script->at = s.to;
    if (found) {
        *ret_statement = (struct sql_text){s.from, s.to, script->is_frozen};
    }
    return found;
}

size_t sql_text_complete(struct sql_text text)
{
    const char *at = text.at;
    struct token_statement s;

    return token_read_statement(&at, text.end, rules_of(&text), &s) && s.ended ? (size_t)(at - text.at) : 0;
}

const char *sql_text_unclosed(struct sql_text text)
{
    struct token last = {.kind = TOKEN_OTHER, .p = text.at};

    while (token_read(&text.at, text.end, text.is_frozen ? TOKEN_FROZEN : TOKEN_RARE_FORMS, &last)) {
    }
    if (last.kind == TOKEN_QUOTED && last.p[0] == '\'' && (last.n == 1 || last.p[last.n - 1] != '\'')) {
        return "'";
    }
    for (const char *at = last.p + last.n; at < text.end; at++) {
        const char *closer = *at == '-' ? "\n" : "*/";

        if (*at == '-' || *at == '/') {
            at = memmem(at + 2, (size_t)(text.end - at) - 2, closer, strlen(closer));
            if (at == NULL) {
                return closer;
            }
            at += strlen(closer) - 1;
        }
    }
    return "";
}

/* ---- the first statement ---- */

static enum verb verb_of(const struct token *t)
{
    static const struct {
        const char *word;
        enum verb verb;
    } verbs[] = {
        {"select", VERB_SELECT},   {"insert", VERB_INSERT},     {"update", VERB_UPDATE},
        {"delete", VERB_DELETE},   {"begin", VERB_BEGIN},       {"commit", VERB_COMMIT},
        {"call", VERB_CALL},       {"with", VERB_WITH},         {"values", VERB_VALUES},
        {"replace", VERB_INSERT},  {"create", VERB_CREATE},     {"alter", VERB_ALTER},
        {"drop", VERB_DROP},       {"analyze", VERB_ANALYZE},   {"reindex", VERB_REINDEX},
        {"vacuum", VERB_VACUUM},   {"pragma", VERB_PRAGMA},     {"explain", VERB_EXPLAIN},
        {"end", VERB_COMMIT},      {"rollback", VERB_ROLLBACK}, {"savepoint", VERB_SAVEPOINT},
        {"release", VERB_RELEASE},
    };

    for (size_t i = 0; t->kind == TOKEN_WORD && i < sizeof verbs / sizeof verbs[0]; i++) {
        if (text_lower(t->p[0]) == verbs[i].word[0] && token_is(t, verbs[i].word)) {
            return verbs[i].verb;
        }
    }
    return VERB_OTHER;
}

/* Returns VERB_OTHER unless the very first bytes are one of the usual verbs and a blank or a line break. */
static enum verb leading_verb(struct sql_text text)
{
    enum { LETTERS = 6 };
    static const struct {
        char word[sizeof(uint64_t)];
        enum verb verb;
    } usual[] = {
        {"select", VERB_SELECT}, {"insert", VERB_INSERT}, {"update", VERB_UPDATE}, {"delete", VERB_DELETE}};

    if (text.end - text.at < (ptrdiff_t)sizeof(uint64_t) ||
        (text.at[LETTERS] != ' ' && text.at[LETTERS] != '\n')) {
        return VERB_OTHER;
    }
    uint64_t lower =
        (get_le64((const uint8_t *)text.at) | UINT64_C(0x202020202020)) & UINT64_C(0xffffffffffff);
    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++) {
        if (lower == get_le64((const uint8_t *)usual[i].word)) {
            return usual[i].verb;
        }
    }
    return VERB_OTHER;
}

/* Each run of a statement asks for its verb about ten times, so the usual ones need no tokenizer. */
enum verb sql_text_verb(struct sql_text text)
{
    enum verb leading = leading_verb(text);

    if (leading != VERB_OTHER) {
        return leading;
    }
    struct words w = first_statement(text);
    enum verb verb = verb_of(&w.next);

    return verb == VERB_EXPLAIN && words_advance(&w) && token_is(&w.next, "call") ? VERB_EXPLAIN_CALL : verb;
}

bool sql_text_is(struct sql_text text, unsigned verbs)
{
    return (sql_text_verb(text) & verbs) != 0;
}

/* REPLACE is no reserved word, so a common table expression can have that name. The verb follows the
 * parenthesis that closes the last one. */
struct sql_text sql_text_after_with(struct sql_text text)
{
    struct words w = first_statement(text);

    for (bool has_with = token_is(&w.next, "with"); has_with && words_skip_term(&w);) {
        if (w.previous_end[-1] == ')' && (verb_of(&w.next) & (VERBS_QUERY | VERBS_CHANGE)) != 0) {
            text.at = w.next.p;
            break;
        }
    }
    return text;
}

struct cursor sql_text_table(struct sql_text text)
{
    struct words w = first_statement(sql_text_after_with(text));
    struct token name = no_token;

    if (!words_take(&w, "insert replace update delete")) {
        w = first_statement(text);
        while (words_find(&w, "from") && w.next.kind == TOKEN_OTHER) {
        }
    } else if (words_take(&w, "or")) {
        words_advance(&w);
    }
    words_take(&w, "into from");
    while (words_take_name(&w, &name) && words_take_byte(&w, '.')) {
    }
    return token_bytes(token_unquoted(name));
}

bool sql_text_is_bare(struct sql_text text)
{
    struct words w = first_statement(text);

    if (words_advance(&w) && token_names(&w.next, "main")) {
        words_advance(&w);
    }
    return w.next.n == 0 && token_skip(w.at, w.end, w.rules | TOKEN_NO_SEMICOLONS) == w.end;
}

bool sql_text_pragma(struct sql_text text, struct sql_pragma *ret_pragma)
{
    struct words w = first_statement(text);
    struct sql_pragma p = {.opens = 0};
    struct token name, value = no_token;

    if (!words_take(&w, "pragma") || !words_take_name(&w, &name) ||
        (words_take_byte(&w, '.') && !words_take_name(&w, &name))) {
        return false;
    }
    if (words_take_byte(&w, '=') || words_take_byte(&w, '(')) {
        p.opens = w.previous_end[-1];
        p.has_more = !words_take_name(&w, &value) || (p.opens == '(' && !words_take_byte(&w, ')'));
    }
    p.name = token_bytes(token_unquoted(name));
    p.value = token_bytes(token_unquoted(value));
    p.has_more = p.has_more || w.next.n > 0;
    *ret_pragma = p;
    return true;
}

/* ---- words ---- */

bool sql_text_has(struct sql_text text, const char *words)
{
    bool found = false;

    for (struct token t; !found && next_token(&text, &t);) {
        found = token_is_one_of(&t, words);
    }
    return found;
}

bool sql_text_has_pair(struct sql_text text, const char *first, const char *second)
{
    bool found = false;

    for (struct token t, before = no_token; !found && next_token(&text, &t); before = t) {
        found = token_is_one_of(&before, first) && token_is_one_of(&t, second);
    }
    return found;
}

bool sql_text_has_name(struct sql_text text, const char *name)
{
    bool found = false;

    for (struct token t; !found && next_token(&text, &t);) {
        found = token_names(&t, name);
    }
    return found;
}

/* SQLite takes (*), (ALL) and (DISTINCT) for (). */
bool sql_text_has_call(struct sql_text text, const char *functions, bool is_empty)
{
    bool found = false;

    for (struct token t, before = no_token; !found && next_token(&text, &t); before = token_unquoted(t)) {
        if (token_is_byte(&t, '(') && token_is_one_of(&before, functions)) {
            struct words w = words_of(text.at, text.end, rules_of(&text));

            found = !is_empty || words_take_byte(&w, ')') || words_take_byte(&w, '*') ||
                    words_take(&w, "all distinct");
        }
    }
    return found;
}

/* A vertical tab stays: SQLite accepts it only after another space. */
static void blank_marks_in(char *from, size_t n)
{
    if (memchr(from, '\v', n) == NULL) {
        token_blank_rare_spaces(from, n);
    }
}

bool sql_text_blank_marks(char *sql, size_t n, unsigned verbs)
{
    if (!token_has_rare_space(sql, n)) {
        return false;
    }
    struct sql_text script = sql_text_of(sql, n), s;
    char *from = sql;
    bool is_chosen = false;

    while (sql_text_next(&script, &s)) {
        const char *to = sql_text_is(s, VERBS_CONTROL | VERB_PRAGMA | VERB_ANALYZE) ? s.end : s.at;

        is_chosen = sql_text_is(s, verbs);
        if (is_chosen) {
            blank_marks_in(from, (size_t)(to - from));
        }
        from = sql + (script.at - sql);
    }
    if (is_chosen) {
        blank_marks_in(from, n - (size_t)(from - sql));
    }
    return true;
}
