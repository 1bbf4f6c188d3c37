#include "storage/command/statement_rights.h"

#include <string.h>

#include "storage/command/transaction_control.h"
#include "storage/statement/token.h"

static bool has_only(const char *p, size_t n, const char *bytes)
{
    while (n > 0 && p[n - 1] != '\0' && strchr(bytes, p[n - 1]) != NULL) {
        n--;
    }
    return n == 0;
}

/* SQLite reads $name(...) as one parameter, with quotes and comments in it. token_next() does not, and could
 * miss a semicolon. */
static bool may_hide_statement(const struct token_statement *s)
{
    const char *at = s->from;
    struct token t;

    while (token_next(&at, s->to, &t)) {
        for (size_t i = 0; t.kind != TOKEN_QUOTED && at < s->to && *at == '(' && i < t.n; i++) {
            if (has_only(t.p + i, 1, "$:@#")) {
                return true;
            }
        }
    }
    return false;
}

/* True if T, which ends at BEHIND, is part of a value, of a parameter, or of NAME =>. Other words are not
 * listed as forbidden, because SQLite finds words where token_next() does not, as in ?1from. */
static bool is_plain(const struct token *t, const char *behind, const char *end)
{
    struct token next;

    switch (t->kind) {
    case TOKEN_QUOTED: return *t->p == '\'';
    case TOKEN_OTHER: return t->n > 1 || has_only(t->p, 1, "?,.+-=>");
    case TOKEN_WORD: break;
    }
    return has_only(t->p, t->n, "0123456789eE") || token_is_one_of(t, "null true false x") ||
           (token_next(&behind, end, &next) && end - next.p >= 2 && memcmp(next.p, "=>", 2) == 0);
}

static bool has_plain_arguments(const struct token_statement *call)
{
    enum { NAME, ARGUMENTS, BEHIND } part = NAME;
    const char *at = call->from;
    bool plain = true;
    struct token t;

    while (plain && token_next(&at, call->to, &t)) {
        if (part == NAME) {
            part = token_is_byte(&t, '(') ? ARGUMENTS : NAME;
        } else if (part == ARGUMENTS && token_is_byte(&t, ')')) {
            part = BEHIND;
        } else {
            plain = part == ARGUMENTS ? is_plain(&t, at, call->to) : token_is_byte(&t, ';');
        }
    }
    return plain;
}

static uint32_t needed_by(const struct token_statement *s)
{
    if (may_hide_statement(s)) {
        return RIGHT_EXECUTE;
    }
    if (token_is(&s->word[0], "call")) {
        return has_plain_arguments(s) ? 0 : RIGHT_QUERY;
    }
    if (token_is_one_of(&s->word[0], "select values")) {
        return RIGHT_QUERY;
    }
    enum control control = transaction_control_of(sql_text_frozen(s->from, s->to));
    return control == CONTROL_NONE || control == CONTROL_SAVEPOINT ? RIGHT_EXECUTE : 0;
}

uint32_t statement_rights_needed(struct cursor sql)
{
    const char *at = (const char *)sql.p;
    struct token_statement s;
    uint32_t needed = 0;

    while ((needed & RIGHT_EXECUTE) == 0 && token_next_statement(&at, (const char *)sql.end, &s)) {
        needed |= needed_by(&s);
    }
    return needed;
}

bool statement_rights_suffice(const struct rights *rights, uint32_t needed)
{
    return rights_have(rights, RIGHT_EXECUTE) || rights_have(rights, needed);
}
