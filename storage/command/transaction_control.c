#include "storage/command/transaction_control.h"

#include <string.h>

#include "storage/command/command.h"
#include "storage/statement/token.h"

enum { FLAGS_AT = 2 }; /* command.h: after version and op */

/* The statements of a command, whatever string they are in. */
struct walk {
    uint8_t *data; /* of the command */
    struct cursor next;
    uint32_t left; /* strings */
    const char *at, *end;
};

static enum control control_of(const struct token_statement *s)
{
    const struct token *word = s->word;
    unsigned at = 1;

    if (token_is_one_of(&word[0], "savepoint release")) {
        return CONTROL_SAVEPOINT;
    }
    bool begin = token_is(&word[0], "begin"), rollback = token_is(&word[0], "rollback");
    if (!begin && !rollback && !token_is_one_of(&word[0], "commit end")) {
        return CONTROL_NONE;
    }
    at += begin && token_is_one_of(&word[at], "deferred immediate exclusive concurrent");
    bool named = token_is(&word[at], "transaction");
    at += named;
    if (rollback && token_is(&word[at], "to")) {
        return CONTROL_SAVEPOINT;
    }
    at += named && at < s->words; /* SQLite allows a name, and ignores it */
    if (at != s->words) {
        return CONTROL_NONE;
    }
    if (begin) {
        return CONTROL_BEGIN;
    }
    return rollback ? CONTROL_ROLLBACK : CONTROL_COMMIT;
}

enum control transaction_control_of(struct sql_text statement)
{
    struct token_statement s;

    return sql_text_is(statement, VERBS_CONTROL) && token_next_statement(&statement.at, statement.end, &s)
               ? control_of(&s)
               : CONTROL_NONE;
}

static struct walk walk_all(struct buf *command, const struct command *c)
{
    return (struct walk){.data = command->data, .next = c->statement, .left = c->statements};
}

static struct walk walk_one(struct buf *command, const struct cursor *text)
{
    return (struct walk){.data = command->data, .at = (const char *)text->p, .end = (const char *)text->end};
}

static bool walk_next(struct walk *w, struct token_statement *ret_statement)
{
    while (w->at == NULL || !token_next_statement(&w->at, w->end, ret_statement)) {
        if (w->left == 0) {
            return false;
        }
        struct cursor text = command_statement(&w->next).sql;
        w->left--;
        w->at = (const char *)text.p;
        w->end = (const char *)text.end;
    }
    return true;
}

/* Line ends stay, so that the line numbers in later error messages stay right. */
static void blank(char *from, const char *to)
{
    for (; from < to; from++) {
        *from = *from == '\n' ? '\n' : ' ';
    }
}

static void leave_out(const struct walk *w, const struct token_statement *s)
{
    blank((char *)w->data + ((const uint8_t *)s->from - w->data), s->to);
}

/* A quick test, because most requests have no control statement. One would be the first statement, or follow
 * a semicolon. */
static bool may_hold_control(const struct cursor *text)
{
    const char *at = (const char *)text->p, *end = (const char *)text->end;
    struct token first;

    if (!token_next(&at, end, &first)) {
        return false;
    }
    if (token_is_one_of(&first, "begin commit end rollback savepoint release")) {
        return true;
    }
    const char *semicolon = memchr(text->p, ';', cursor_left(text));
    return semicolon != NULL && ++semicolon < end && token_next(&semicolon, end, &first);
}

/* Blanks out BEGIN and COMMIT in a text that is atomic anyway, if they form pairs and there is no other
 * control statement. */
static void leave_out_pairs(struct walk w)
{
    struct walk again = w;
    struct token_statement s;
    bool open = false;

    while (walk_next(&w, &s)) {
        enum control control = control_of(&s);

        if (control != CONTROL_NONE && control != (open ? CONTROL_COMMIT : CONTROL_BEGIN)) {
            return;
        }
        open = open != (control != CONTROL_NONE);
    }
    while (!open && walk_next(&again, &s)) {
        if (control_of(&s) != CONTROL_NONE) {
            leave_out(&again, &s);
        }
    }
}

static int transaction_control_refuse(const struct token *word, struct error *e)
{
    return error_set(e, Q_SQL,
                     "%.*s is not allowed here, and nothing was done: a transaction cannot stay open between "
                     "these requests. "
                     "Send all its statements in one request, with ?transaction, or with BEGIN first and "
                     "COMMIT last; or open it with "
                     "a client of /v3/pipeline (docs/use/clients.md), or at the prompt of quorate sql",
                     (int)word->n, word->p);
}

/* The remaining control statements must be one BEGIN and one COMMIT or ROLLBACK around the whole request;
 * anything else is refused. */
static int settle_transaction_control(struct buf *command, const struct command *c, struct error *e)
{
    bool together = (c->flags & COMMAND_TRANSACTION) != 0, outside = false;
    struct walk w = walk_all(command, c);
    struct token_statement s, begin = {.words = 0}, end = {.words = 0};

    while (walk_next(&w, &s)) {
        enum control control = control_of(&s);

        if (control == CONTROL_NONE) {
            outside = outside || ((begin.words == 0 || end.words > 0) && !token_is(&s.word[0], "pragma"));
            if (end.words > 0 && control_of(&end) == CONTROL_ROLLBACK) {
                return transaction_control_refuse(&end.word[0], e);
            }
        } else if (control == CONTROL_BEGIN && begin.words == 0 && end.words == 0) {
            begin = s;
        } else if ((control == CONTROL_ROLLBACK || (control == CONTROL_COMMIT && begin.words > 0)) &&
                   end.words == 0 && (begin.words > 0 || together)) {
            end = s;
        } else {
            return transaction_control_refuse(&s.word[0], e);
        }
    }
    if (begin.words == 0 && end.words == 0) {
        return 0;
    }
    if (end.words == 0 || (outside && !together)) {
        return transaction_control_refuse(begin.words > 0 ? &begin.word[0] : &end.word[0], e);
    }
    if (begin.words > 0) {
        leave_out(&w, &begin);
    }
    if (control_of(&end) == CONTROL_COMMIT || c->op == COMMAND_SQL_QUERY) {
        leave_out(&w, &end);
    }
    put_le16(command->data + FLAGS_AT, (uint16_t)(c->flags | COMMAND_TRANSACTION));
    return 0;
}

/* Blanks the byte order marks of the statements with one of VERBS. Returns false if there is no mark. */
static bool blank_marks(struct buf *command, const struct command *c, unsigned verbs)
{
    struct cursor next = c->statement;
    bool any = false;

    for (uint32_t i = 0; i < c->statements; i++) {
        struct cursor text = command_statement(&next).sql;

        if (cursor_left(&text) > 0) {
            any |= sql_text_blank_marks((char *)command->data + (text.p - command->data), cursor_left(&text),
                                        verbs);
        }
    }
    return any;
}

static int settle_statements(struct buf *command, const struct command *c, struct error *e)
{
    struct cursor next = c->statement;
    bool any = false;

    for (uint32_t i = 0; i < c->statements; i++) {
        struct cursor text = command_statement(&next).sql;

        if (may_hold_control(&text)) {
            leave_out_pairs(walk_one(command, &text));
            any = true;
        }
    }
    if (any && (c->flags & COMMAND_TRANSACTION) != 0) {
        leave_out_pairs(walk_all(command, c));
    }
    return any ? settle_transaction_control(command, c, e) : 0;
}

/* The marks of other statements stay if they can: an idempotency key covers the bytes of the command, and an
 * earlier release may have executed the first attempt. */
int transaction_control_settle(struct buf *command, struct error *e)
{
    struct command c;

    if (command->failed != Q_OK || command_decode(command->data, command->len, &c, NULL) != 0 ||
        !command_is_sql(c.op)) {
        return 0;
    }
    bool has_marks = blank_marks(command, &c, VERBS_CONTROL);
    int rv = settle_statements(command, &c, e);
    if (rv != 0 && has_marks) {
        blank_marks(command, &c, VERBS_ANY);
        rv = settle_statements(command, &c, e);
    }
    return rv;
}

/* ---- scripts ---- */

/* True if S is PRAGMA foreign_keys, with or without a value, and nothing more. */
static bool is_foreign_keys(const struct token_statement *s)
{
    const struct token *word = s->word;

    return token_is(&word[0], "pragma") && token_is(&word[1], "foreign_keys") &&
           (s->words == 2 || (s->words == 4 && token_is_byte(&word[2], '=')) ||
            (s->words == 5 && token_is_byte(&word[2], '(') && token_is_byte(&word[4], ')')));
}

/* Any other value is left for the store to interpret. */
static bool is_on(const struct token_statement *s)
{
    return token_is_one_of(&s->word[3], "on yes true 1");
}

/* Returns the PRAGMA foreign_keys = OFF that no statement follows, if there is one. */
static struct token_statement clean(char *sql, size_t n, bool *was_off)
{
    const char *at = sql, *end = n > 0 ? sql + n : sql; /* an empty script may be NULL */
    struct token_statement s, off = {.words = 0};

    while (token_next_statement(&at, end, &s)) {
        enum control control = control_of(&s);

        if (control == CONTROL_BEGIN || control == CONTROL_COMMIT ||
            (is_foreign_keys(&s) && is_on(&s) && !*was_off)) {
            blank(sql + (s.from - sql), s.to);
        } else {
            off = is_foreign_keys(&s) && !is_on(&s) ? s : (struct token_statement){.words = 0};
            *was_off = *was_off || off.words > 0;
        }
    }
    return off;
}

void script_clean(char *sql, size_t n)
{
    bool was_off = false;
    struct token_statement off = clean(sql, n, &was_off);

    if (off.words > 0) {
        blank(sql + (off.from - sql), off.to);
    }
}

void script_clean_piece(char *sql, size_t n, bool *was_off)
{
    clean(sql, n, was_off);
}
