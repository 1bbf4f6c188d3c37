/* highlight() and snippet(), which mark what was found in a text. FTS5's own copy the whole answer for each
 * place that is marked, and count all places for each one: a book that has a common word took minutes, and no
 * one can interrupt them. These take a time that grows with the text. They mark as SQLite 3.45 and later do:
 * places that touch each other get one mark. */
#include "base/buf.h"
#include "base/object.h"
#include "storage/functions/functions.h"

#include <stdlib.h>
#include <string.h>

/* A place that was found; positions are counted in tokens. */
struct place {
    int phrase, begin, end; /* the end is behind it */
};

/* Those of one column, in the order of their positions. */
struct places {
    struct place *place;
    int count;
};

static int list_places(const Fts5ExtensionApi *api, Fts5Context *fts, int column, struct places *ret_places)
{
    struct places p = {0};
    int all = 0, rc = api->xInstCount(fts, &all);

    if (rc != SQLITE_OK) {
        return rc;
    }
    p.place = sqlite3_malloc64(((size_t)all + 1) * sizeof *p.place);
    if (p.place == NULL) {
        return SQLITE_NOMEM;
    }
    for (int i = 0; rc == SQLITE_OK && i < all; i++) {
        int phrase, in, at;

        rc = api->xInst(fts, i, &phrase, &in, &at);
        if (rc == SQLITE_OK && in == column) {
            p.place[p.count++] = (struct place){phrase, at, at + api->xPhraseSize(fts, phrase)};
        }
    }
    if (rc != SQLITE_OK) {
        sqlite3_free(p.place);
        return rc;
    }
    *ret_places = p;
    return SQLITE_OK;
}

/* ---- marking ---- */

struct marker {
    struct places places;
    int next;       /* of them, behind those that overlap here: */
    int begin, end; /* in tokens; begin -1: no more */
    int from, to;   /* what is shown of the text; to -1: all */
    int position;
    const char *open, *close, *text;
    int copied; /* bytes */
    bool is_open;
    sqlite3_str *out;
};

static void next_places(struct marker *m)
{
    const struct places *p = &m->places;

    m->begin = m->end = -1;
    for (; m->next < p->count && (m->begin < 0 || p->place[m->next].begin < m->end); m->next++) {
        const struct place *place = &p->place[m->next];
        m->begin = m->begin < 0 ? place->begin : m->begin;
        m->end = place->end > m->end ? place->end : m->end;
    }
}

static void copy_to(struct marker *m, int end)
{
    if (end > m->copied) {
        sqlite3_str_append(m->out, m->text + m->copied, end - m->copied);
        m->copied = end;
    }
}

static void set_open(struct marker *m, bool open)
{
    if (m->is_open != open) {
        sqlite3_str_appendall(m->out, open ? m->open : m->close);
        m->is_open = open;
    }
}

static int mark_token(void *context, int flags, UNUSED const char *token, UNUSED int n, int from, int to)
{
    struct marker *m = context;

    if ((flags & FTS5_TOKEN_COLOCATED) != 0) {
        return SQLITE_OK;
    }
    int at = m->position++;
    if (m->to >= 0) {
        if (at < m->from || at > m->to) {
            return SQLITE_OK;
        }
        m->copied = m->from > 0 && at == m->from ? from : m->copied;
    }
    if ((at <= m->begin || m->begin < 0) && from > m->copied) {
        set_open(m, false);
    }
    if (at == m->begin && !m->is_open) {
        copy_to(m, from);
        set_open(m, true);
    }
    if (at + 1 == m->end) {
        set_open(m, true); /* what is shown begins in its middle */
        copy_to(m, to);
        next_places(m);
    }
    if (at == m->to) {
        if (m->is_open && m->begin >= 0 && at >= m->begin) {
            copy_to(m, to);
        }
        set_open(m, false);
        copy_to(m, to);
    }
    return sqlite3_str_errcode(m->out);
}

static void give(sqlite3_context *context, struct marker *m, int rc)
{
    if (rc == SQLITE_OK) {
        rc = sqlite3_str_errcode(m->out);
    }
    int length = sqlite3_str_length(m->out);
    char *text = sqlite3_str_finish(m->out);

    sqlite3_free(m->places.place);
    if (rc != SQLITE_OK) {
        sqlite3_free(text);
        sqlite3_result_error_code(context, rc);
    } else if (text != NULL) {
        sqlite3_result_text(context, text, length, sqlite3_free);
    } else {
        sqlite3_result_text(context, "", 0, SQLITE_STATIC);
    }
}

static const char *text_of(sqlite3_value *value)
{
    const char *text = (const char *)sqlite3_value_text(value);

    return text != NULL ? text : "";
}

void excerpt_highlight(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                       sqlite3_value **arguments)
{
    int bytes = 0;

    if (n != 3) {
        sqlite3_result_error(context, "wrong number of arguments to function highlight()", -1);
        return;
    }
    int column = sqlite3_value_int(arguments[0]);
    struct marker m = {.to = -1, .open = text_of(arguments[1]), .close = text_of(arguments[2])};
    int rc = column < 0 || column >= api->xColumnCount(fts) ? SQLITE_RANGE
                                                            : api->xColumnText(fts, column, &m.text, &bytes);
    if (rc == SQLITE_RANGE) {
        sqlite3_result_text(context, "", 0, SQLITE_STATIC);
        return;
    }
    if (rc == SQLITE_OK && m.text == NULL) {
        return;
    }
    m.out = sqlite3_str_new(sqlite3_context_db_handle(context));
    if (rc == SQLITE_OK) {
        rc = list_places(api, fts, column, &m.places);
    }
    if (rc == SQLITE_OK) {
        next_places(&m);
        rc = api->xTokenize(fts, m.text, bytes, &m, mark_token);
        set_open(&m, false);
        copy_to(&m, bytes);
    }
    give(context, &m, rc);
}

/* ---- the best part of a text ---- */

/* Where sentences begin. */
struct sentences {
    const char *text;
    int position, count;
    size_t room;
    int *begin;
};

static int find_sentence(void *context, int flags, UNUSED const char *token, UNUSED int n, int from,
                         UNUSED int to)
{
    struct sentences *s = context;
    int end = from;

    if ((flags & FTS5_TOKEN_COLOCATED) != 0) {
        return SQLITE_OK;
    }
    while (end > 0 && strchr(" \t\n\r", s->text[end - 1]) != NULL && s->text[end - 1] != '\0') {
        end--;
    }
    if (s->position == 0 || (end > 0 && end < from && (s->text[end - 1] == '.' || s->text[end - 1] == ':'))) {
        if (!array_grow(&s->begin, (size_t)s->count, &s->room, sizeof *s->begin)) {
            return SQLITE_NOMEM;
        }
        s->begin[s->count++] = s->position;
    }
    s->position++;
    return SQLITE_OK;
}

/* The places in some tokens of a text, which only move forward. */
struct window {
    const struct places *places;
    int low, high; /* the first place, and the one behind the last */
    int distinct;  /* phrases */
    int *seen;     /* how often each phrase is in it */
};

/* Gives its score: the first place of a phrase counts a thousand times as much as further ones. */
static int move_window(struct window *w, sqlite3_int64 begin, sqlite3_int64 tokens)
{
    const struct place *place = w->places->place;

    for (; w->high < w->places->count && place[w->high].begin < begin + tokens; w->high++) {
        w->distinct += w->seen[place[w->high].phrase]++ == 0;
    }
    for (; w->low < w->high && place[w->low].begin < begin; w->low++) {
        w->distinct -= --w->seen[place[w->low].phrase] == 0;
    }
    return w->distinct * 1000 + w->high - w->low - w->distinct;
}

struct best {
    int column, begin, score;
    int tokens; /* of the column */
};

static void consider(struct best *best, int column, sqlite3_int64 begin, int score, int tokens)
{
    if (score > best->score) {
        *best = (struct best){.column = column, .begin = (int)begin, .score = score, .tokens = tokens};
    }
}

/* With the places that W holds in the middle. */
static sqlite3_int64 center(const struct window *w, int wanted, int tokens)
{
    if (w->low == w->high) {
        return 0;
    }
    int first = w->places->place[w->low].begin, last = w->places->place[w->high - 1].end;
    sqlite3_int64 begin = (sqlite3_int64)first - ((sqlite3_int64)wanted - (last - first)) / 2;

    begin = begin + wanted > tokens ? (sqlite3_int64)tokens - wanted : begin;
    return begin < 0 ? 0 : begin;
}

static void rate(struct best *best, int column, int wanted, int tokens, const struct sentences *s,
                 struct window *here, struct window *sentence)
{
    const struct places *p = here->places;

    for (int i = 0, at = 0; i < p->count; i++) {
        int begin = p->place[i].begin, score = move_window(here, begin, wanted);

        consider(best, column, center(here, wanted, tokens), score, tokens);
        if (s->count == 0 || tokens <= wanted) {
            continue;
        }
        while (at + 1 < s->count && s->begin[at + 1] <= begin) {
            at++;
        }
        if (s->begin[at] < begin) {
            score = move_window(sentence, s->begin[at], wanted) + (s->begin[at] == 0 ? 120 : 100);
            consider(best, column, s->begin[at], score, tokens);
        }
    }
}

static int rate_column(const Fts5ExtensionApi *api, Fts5Context *fts, int column, int wanted,
                       struct best *best)
{
    struct sentences s = {0};
    struct places places = {0};
    int phrases = api->xPhraseCount(fts), bytes = 0, tokens = 0;
    int *seen = sqlite3_malloc64(2 * ((size_t)phrases + 1) * sizeof *seen);
    int rc = seen == NULL ? SQLITE_NOMEM : api->xColumnText(fts, column, &s.text, &bytes);

    if (rc == SQLITE_OK) {
        rc = api->xTokenize(fts, s.text, bytes, &s, find_sentence);
    }
    if (rc == SQLITE_OK) {
        rc = api->xColumnSize(fts, column, &tokens);
    }
    if (rc == SQLITE_OK) {
        rc = list_places(api, fts, column, &places);
    }
    if (rc == SQLITE_OK) {
        memset(seen, 0, 2 * ((size_t)phrases + 1) * sizeof *seen);
        struct window here = {.places = &places, .seen = seen},
                      sentence = {.places = &places, .seen = seen + phrases};
        rate(best, column, wanted, tokens, &s, &here, &sentence);
    }
    sqlite3_free(places.place);
    free(s.begin);
    sqlite3_free(seen);
    return rc;
}

static int show(const Fts5ExtensionApi *api, Fts5Context *fts, struct marker *m, struct best *best,
                int wanted, const char *ellipsis)
{
    int bytes = 0, rc = api->xColumnText(fts, best->column, &m->text, &bytes);

    if (rc == SQLITE_OK && best->tokens == 0) {
        rc = api->xColumnSize(fts, best->column, &best->tokens);
    }
    if (rc == SQLITE_OK) {
        rc = list_places(api, fts, best->column, &m->places);
    }
    if (rc != SQLITE_OK || m->text == NULL) {
        return rc;
    }
    m->from = best->begin;
    m->to = best->begin + wanted - 1;
    if (best->begin > 0) {
        sqlite3_str_appendall(m->out, ellipsis);
    }
    do {
        next_places(m);
    } while (m->begin >= 0 && m->begin < best->begin);
    rc = api->xTokenize(fts, m->text, bytes, m, mark_token);
    set_open(m, false);
    if (m->to >= best->tokens - 1) {
        copy_to(m, bytes);
    } else {
        sqlite3_str_appendall(m->out, ellipsis);
    }
    return rc;
}

void excerpt_snippet(const Fts5ExtensionApi *api, Fts5Context *fts, sqlite3_context *context, int n,
                     sqlite3_value **arguments)
{
    if (n != 5) {
        sqlite3_result_error(context, "wrong number of arguments to function snippet()", -1);
        return;
    }
    int column = sqlite3_value_int(arguments[0]), wanted = sqlite3_value_int(arguments[4]), rc = SQLITE_OK;
    struct best best = {.column = column >= 0 ? column : 0};
    struct marker m = {.open = text_of(arguments[1]),
                       .close = text_of(arguments[2]),
                       .out = sqlite3_str_new(sqlite3_context_db_handle(context))};

    for (int i = 0; rc == SQLITE_OK && i < api->xColumnCount(fts); i++) {
        rc = column < 0 || column == i ? rate_column(api, fts, i, wanted, &best) : SQLITE_OK;
    }
    if (rc == SQLITE_OK) {
        rc = show(api, fts, &m, &best, wanted, text_of(arguments[3]));
    }
    give(context, &m, rc);
}
