#include "storage/stores/call_statement.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/statement/token.h"

static bool is_part_of_name(const struct token *t)
{
    return t->kind == TOKEN_WORD || token_is_byte(t, '.') || token_is_byte(t, '-');
}

bool call_statement_read(struct sql_text statement, struct call_statement *ret_call)
{
    struct words w = words_of(statement.at, statement.end, TOKEN_FROZEN);
    struct call_statement call = {.explains = words_take(&w, "explain")};
    const char *at = w.at, *end = w.end, *behind;
    struct token t;

    if (!token_is(&w.next, "call") || !token_next(&at, end, &t)) {
        return false;
    }
    if (t.kind == TOKEN_QUOTED && *t.p != '\'' && t.n > 2) {
        call.name = t.p + 1;
        call.name_len = t.n - 2;
        behind = at;
    } else {
        for (call.name = behind = t.p; is_part_of_name(&t) && t.p == behind;) {
            behind = t.p + t.n;
            if (!token_next(&at, end, &t)) {
                break;
            }
        }
        call.name_len = (size_t)(behind - call.name);
    }
    at = behind;
    if (call.name_len > 0 && token_next(&at, end, &t) && token_is_byte(&t, '(')) {
        const char *last = at;

        call.arguments = at;
        while (token_next(&at, end, &t)) {
            last = token_is_byte(&t, ';') ? last : t.p;
        }
        call.arguments_len = (size_t)(last - call.arguments);
        if (last == end || *last != ')') {
            return false;
        }
    } else if (call.name_len == 0 || (at != behind && !token_is_byte(&t, ';'))) {
        return false;
    }
    *ret_call = call;
    return true;
}

bool call_statement_next_into(struct cursor *into, struct cursor *ret_name)
{
    const char *at = (const char *)into->p;
    struct token t;

    while (cursor_left(into) > 0 && token_next(&at, (const char *)into->end, &t)) {
        if (*t.p == ':') {
            into->p = (const uint8_t *)at;
            *ret_name = cursor_of(t.p + 1, t.n - 1);
            return true;
        }
    }
    return false;
}

/* True if ":NAME, ..." is all that stands from AT to the END of a statement. */
static bool is_list_of_names(const char *at, const char *end)
{
    unsigned tokens = 0;
    struct token t;

    for (; token_next(&at, end, &t) && !token_is_byte(&t, ';'); tokens++) {
        const struct token word = {TOKEN_WORD, t.p + 1, t.n - 1};
        bool is_name = t.kind == TOKEN_OTHER && *t.p == ':' && t.n > 1 && !token_is(&word, PROCEDURES_CALL);

        if (tokens % 2 == 0 ? !is_name : !token_is_byte(&t, ',')) {
            return false;
        }
    }
    return tokens % 2 == 1 && tokens < 2 * PROCEDURES_PARAMETERS_MAX;
}

bool call_statement_read_nested(struct sql_text statement, struct call_statement *ret_call)
{
    struct sql_text head = statement;
    struct cursor into = cursor_of(NULL, 0);
    struct call_statement call;
    const char *at = statement.at;
    struct token t;

    while (token_next(&at, statement.end, &t)) {
        if (token_is(&t, "into") && is_list_of_names(at, statement.end)) {
            into = cursor_of(at, (size_t)(statement.end - at));
            break;
        }
        head.end = at;
    }
    if (!call_statement_read(head, &call) || call.explains) {
        return false;
    }
    call.arguments = call.arguments != NULL ? call.arguments : "";
    call.into = into;
    *ret_call = call;
    return true;
}

char *call_statement_select(const struct call_statement *call, struct cursor *names)
{
    static const char select[] = "SELECT ";
    const char *at = call->arguments, *end = at + call->arguments_len;
    unsigned argument = 0, depth = 0;
    struct token t, arrow;
    char *text;

    if (asprintf(&text, "%s%.*s", select, (int)call->arguments_len, call->arguments) < 0) {
        return NULL;
    }
    for (bool begins = true;
         names != NULL && argument < PROCEDURES_PARAMETERS_MAX && token_next(&at, end, &t);) {
        const char *behind = at;

        if (begins && t.kind == TOKEN_WORD && token_next(&behind, end, &arrow) && end - arrow.p >= 2 &&
            memcmp(arrow.p, "=>", 2) == 0) {
            names[argument] = cursor_of(t.p, t.n);
            memset(text + strlen(select) + (t.p - call->arguments), ' ', (size_t)(arrow.p + 2 - t.p));
        }
        depth += token_is_byte(&t, '(');
        depth -= token_is_byte(&t, ')');
        begins = depth == 0 && token_is_byte(&t, ',');
        argument += begins;
    }
    return text;
}

/* Appends ITEM, N bytes with a comma at each end, unless LIST has it. Returns whether it was new. */
static bool add_to_list(struct buf *list, const char *item, size_t n)
{
    bool is_new = list->failed == Q_OK && memmem(list->data, list->len, item, n) == NULL;

    if (is_new) {
        buf_put_bytes(list, item + 1, n - 1);
    }
    return is_new;
}

char *call_statement_parameters(const char *body, size_t n, bool knows_into)
{
    const char *at = body, *end = body + n;
    struct token t;
    struct buf list = {.max = SIZE_MAX}, seen = {.max = SIZE_MAX};
    bool is_into = false;

    buf_put_u8(&list, ',');
    buf_put_u8(&seen, ',');
    while (token_next(&at, end, &t)) {
        bool named = t.kind == TOKEN_OTHER && t.n > 1 && *t.p == ':' &&
                     !(t.n == sizeof PROCEDURES_CALL && memcmp(t.p + 1, PROCEDURES_CALL, t.n - 1) == 0);
        char quoted[PROCEDURES_NAME_MAX + 3];

        is_into = knows_into && (token_is(&t, "into") || (is_into && (named || token_is_byte(&t, ','))));
        if (!named || t.n > PROCEDURES_NAME_MAX) {
            continue;
        }
        size_t len = (size_t)snprintf(quoted, sizeof quoted, ",%.*s,", (int)t.n - 1, t.p + 1);
        if (add_to_list(&seen, quoted, len) && !is_into) {
            add_to_list(&list, quoted, len);
        }
    }
    buf_put_u8(&list, 0);
    char *names = list.failed == Q_OK && seen.failed == Q_OK ? strdup((const char *)list.data + 1) : NULL;
    buf_close(&list);
    buf_close(&seen);
    return names;
}
