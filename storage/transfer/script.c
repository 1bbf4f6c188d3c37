#include "storage/transfer/script.h"

#include <inttypes.h>

#include "storage/command/transaction_control.h"
#include "storage/functions/determinism.h"
#include "storage/statement/token.h"

enum { PIECE_BYTES = 128 * 1024 };

/* ---- counters ---- */

/* No other name can have this prefix. */
static bool is_sequence(const struct token *t)
{
    return token_begins(t, "sqlite_sequence");
}

static bool is_of_dump(const struct token_statement *s, bool begun)
{
    return token_is_one_of(&s->word[0], "pragma begin") ||
           (begun && (token_is_one_of(&s->word[0], "create insert analyze commit") ||
                      (token_is(&s->word[0], "delete") && is_sequence(&s->word[2]))));
}

/* Moves *AT past the next token that is BYTE. False if there is none. */
static bool skip_to(const char **at, const char *end, char byte)
{
    struct token t;

    while (token_next(at, end, &t)) {
        if (token_is_byte(&t, byte)) {
            return true;
        }
    }
    return false;
}

/* Parses INSERT INTO sqlite_sequence VALUES('t',3), or INSERT INTO sqlite_sequence(rowid,"name","seq")
 * VALUES(7,'t',3). *RET_NAME is the name, and *RET_ROW is the name with the counter. The rowid is dropped,
 * because another row may have it. */
static bool read_counter(const struct token_statement *s, struct cursor *ret_name, struct cursor *ret_row)
{
    bool columns = token_is_byte(&s->word[3], '('), rowid = columns && token_is(&s->word[4], "rowid");
    const char *at = s->word[3].p, *row, *comma;
    struct token t;

    if (s->words < TOKEN_STATEMENT_WORDS ||
        (columns && (!skip_to(&at, s->to, ')') || !(rowid || token_begins(&s->word[4], "name")))) ||
        !token_next(&at, s->to, &t) || !token_is(&t, "values") || !token_next(&at, s->to, &t) ||
        !token_is_byte(&t, '(') || (rowid && !skip_to(&at, s->to, ','))) {
        return false;
    }
    row = at;
    if (!skip_to(&at, s->to, ',')) {
        return false;
    }
    comma = at - 1;
    if (!skip_to(&at, s->to, ')')) {
        return false;
    }
    *ret_name = cursor_of(row, (size_t)(comma - row));
    *ret_row = cursor_of(row, (size_t)(at - 1 - row));
    return !token_next(&at, s->to, &t) || token_is_byte(&t, ';');
}

static void put_counter(struct buf *b, const struct cursor *name, const struct cursor *row)
{
    buf_put_text(b, "DELETE FROM sqlite_sequence WHERE name=");
    buf_put_bytes(b, name->p, cursor_left(name));
    buf_put_text(b, ";INSERT INTO sqlite_sequence(name,seq) VALUES(");
    buf_put_bytes(b, row->p, cursor_left(row));
    buf_put_text(b, ");");
}

static int keep_counters(struct buf *script, struct script_dump *dump, struct error *e)
{
    const char *begin = (const char *)script->data, *from = begin, *at = begin, *end = begin + script->len;
    struct buf changed = {.max = SIZE_MAX};
    struct token_statement s;
    bool known = true;

    while (!dump->over && token_next_statement(&at, end, &s)) {
        struct cursor name = {.p = NULL}, row = {.p = NULL};
        bool empties = s.words == 3 && token_is(&s.word[0], "delete");
        bool counter = dump->emptied && token_is(&s.word[0], "insert") && is_sequence(&s.word[2]);

        known = !counter || read_counter(&s, &name, &row);
        dump->over = !known || !is_of_dump(&s, dump->begun);
        dump->begun = dump->begun || token_is(&s.word[0], "begin");
        if (!dump->over && (empties || counter)) {
            dump->emptied = true;
            buf_put_bytes(&changed, from, (size_t)(s.from - from));
            from = s.to;
        }
        if (!dump->over && counter) {
            put_counter(&changed, &name, &row);
        }
    }
    if (from == begin || !known) {
        buf_close(&changed);
        return 0;
    }
    buf_put_bytes(&changed, from, (size_t)(end - from));
    int rv = buf_check(&changed, "a script", e);
    if (rv != 0) {
        buf_close(&changed);
        return rv;
    }
    buf_close(script);
    *script = changed;
    return 0;
}

int script_keep_counters(struct buf *script, struct error *e)
{
    return keep_counters(script, &(struct script_dump){.begun = false}, e);
}

/* ---- commits ---- */

static void note_commits(const struct buf *text, struct script_commits *c)
{
    const char *at = (const char *)text->data, *end = text->len > 0 ? at + text->len : at;
    struct token_statement s;

    while (token_next_statement(&at, end, &s)) {
        enum control control = transaction_control_of(sql_text_frozen(s.from, s.to));
        bool begins = control == CONTROL_BEGIN;

        c->invalid =
            c->invalid || (control == CONTROL_NONE && token_is_one_of(&s.word[0], "begin commit end"));
        c->unfinished = c->unfinished || (begins && c->open);
        c->rolls_back = c->rolls_back || control == CONTROL_ROLLBACK;
        c->open = begins || (c->open && control != CONTROL_COMMIT);
    }
}

static int check_commits(const struct script_commits *c, struct error *e)
{
    if (c->invalid) {
        return error_set(e, Q_SQL,
                         "the script has a syntax error in a BEGIN, COMMIT or END, so nothing was loaded: "
                         "check whether a semicolon is missing");
    }
    if (c->rolls_back) {
        return error_set(e, Q_SQL,
                         "the script has a ROLLBACK, so nothing was loaded: remove that transaction, or make "
                         "the dump again");
    }
    if (c->open || c->unfinished) {
        return error_set(e, Q_SQL,
                         "the script has a BEGIN without a COMMIT, so nothing was loaded: check whether the "
                         "file was cut short");
    }
    return 0;
}

int script_check_commits(const struct buf *script, struct error *e)
{
    struct script_commits commits = {.open = false};

    note_commits(script, &commits);
    return check_commits(&commits, e);
}

/* ---- pieces ---- */

/* Returns the length of the whole statements at r->at: at most PIECE_BYTES, unless the first statement is
 * longer. */
static size_t measure_piece(const struct script_reader *r)
{
    struct token_statement s;
    size_t n = 0, left = r->text.len - r->at;

    if (left == 0) {
        return 0;
    }
    const char *from = (const char *)r->text.data + r->at, *at = from;
    while (token_next_statement(&at, from + left, &s) && s.ended && (n == 0 || s.to - from <= PIECE_BYTES)) {
        n = (size_t)(s.to - from);
    }
    return n == 0 && r->ended ? left : n;
}

/* Reads as many bytes as are buffered, so that a long statement is measured only once per doubling of its
 * length. */
static int read_more(struct script_reader *r, struct error *e)
{
    static const char mark[] = "\xef\xbb\xbf";
    size_t left = r->text.len - r->at, wanted = left > PIECE_BYTES ? left : PIECE_BYTES, n = 0;

    if (r->at > 0) {
        memmove(r->text.data, r->text.data + r->at, left);
    }
    r->text.len = left;
    r->at = 0;
    r->text.max = r->piece.max = SIZE_MAX;
    uint8_t *to = buf_reserve(&r->text, wanted);
    TRY(buf_check(&r->text, "a statement", e));
    TRY(r->read(r->ctx, r->offset, to, wanted, &n, e));
    if (r->offset == 0 && n >= strlen(mark) && memcmp(to, mark, strlen(mark)) == 0) {
        r->at = strlen(mark);
    }
    r->offset += n;
    r->text.len += n;
    r->ended = n == 0;
    return 0;
}

static int too_long(const struct script_reader *r, struct error *e)
{
    const char *from = (const char *)r->text.data + r->at, *at = from;
    struct token first = {.p = from};

    token_next(&at, (const char *)r->text.data + r->text.len, &first);
    return error_set(e, Q_SQL,
                     "a statement has more than %d MiB, or a quote is never closed (line %" PRIu64 ")",
                     DETERMINISM_LENGTH_MAX >> 20, 1 + r->lines + text_line_ends(from, first.p));
}

int script_reader_next(struct script_reader *r, struct cursor *ret_piece, struct error *e)
{
    struct cursor last = cursor_of(r->piece.data, r->piece.len);
    size_t n;

    r->lines += text_line_ends(last.p, last.end);
    buf_clear(&r->piece);
    while ((n = measure_piece(r)) == 0 && !r->ended) {
        if (r->text.len - r->at > DETERMINISM_LENGTH_MAX) {
            return too_long(r, e);
        }
        TRY(read_more(r, e));
    }
    if (n > DETERMINISM_LENGTH_MAX) {
        return too_long(r, e);
    }
    if (n > 0) {
        buf_put_bytes(&r->piece, r->text.data + r->at, n);
        r->at += n;
        TRY(buf_check(&r->piece, "a piece of the script", e));
        note_commits(&r->piece, &r->commits);
        TRY(keep_counters(&r->piece, &r->dump, e));
        script_clean_piece((char *)r->piece.data, r->piece.len, &r->keys_off);
    }
    *ret_piece = cursor_of(r->piece.data, r->piece.len);
    return 0;
}

int script_reader_check_commits(struct script_reader *r, const atomic_bool *is_cancelled, struct error *e)
{
    struct cursor piece = {.p = NULL};

    while (!*is_cancelled) {
        TRY(script_reader_next(r, &piece, e));
        if (cursor_left(&piece) == 0) {
            return check_commits(&r->commits, e);
        }
    }
    return error_set(e, Q_CLOSED, "this node is stopping");
}

void script_reader_reset(struct script_reader *r)
{
    buf_close(&r->text);
    buf_close(&r->piece);
    *r = (struct script_reader){.read = r->read, .ctx = r->ctx};
}
