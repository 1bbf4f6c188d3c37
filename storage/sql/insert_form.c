#include "storage/sql/insert_form.h"

#include <string.h>

#include "base/quote.h"
#include "storage/statement/token.h"

#define NEW_ID INSERT_ID_FUNCTION "(NULL)"

enum { NOT_LISTED = -1, IS_COMMAND = -2 };

/* ---- reading ---- */

static bool read_head(struct words *w, struct insert_form *form)
{
    struct token table, ignored;

    if (!words_take(w, "replace") &&
        (!words_take(w, "insert") || (words_take(w, "or") && !words_take_name(w, &ignored)))) {
        return false;
    }
    if (!words_take(w, "into") || !words_take_name(w, &table) ||
        (words_take_byte(w, '.') && !words_take_name(w, &table)) ||
        (words_take(w, "as") && !words_take_name(w, &ignored))) {
        return false;
    }
    form->table = token_bytes(token_unquoted(table));
    if (words_take_byte(w, '(')) {
        form->columns = w->previous_end;
        while (words_take_name(w, &ignored) && words_take_byte(w, ',')) {
        }
        form->columns_end = w->previous_end;
        return words_take_byte(w, ')');
    }
    return true;
}

static bool ends_source(const struct words *w)
{
    struct words rest = *w;

    return w->next.n == 0 || token_is(&w->next, "returning") ||
           (words_take(&rest, "on") && token_is(&rest.next, "conflict"));
}

static bool read_source(struct words *w, struct insert_form *form)
{
    form->from = w->next.p;
    form->rows = 1;
    if (words_take(w, "default")) {
        form->source = INSERT_DEFAULTS;
        return words_take(w, "values") && form->columns == NULL;
    }
    if (words_take(w, "values")) {
        form->source = INSERT_VALUES;
        for (; token_is_byte(&w->next, '(') && words_skip_term(w); form->rows++) {
            if (!words_take_byte(w, ',')) {
                return true;
            }
        }
        return false;
    }
    form->source = INSERT_SELECT;
    bool selects = token_is_one_of(&w->next, "select with");
    while (selects && !ends_source(w)) {
        form->rows += token_is(&w->next, "union");
        selects = words_skip_term(w);
    }
    return selects;
}

/* True for SELECT ?, 1 UNION ALL SELECT ?, 'a', as Django 3 sends it. Other values can change in a subquery:
 * they get an affinity, or are no longer JSON. */
static bool selects_only_values(const struct insert_form *form)
{
    for (struct words w = words_of(form->from, form->to, TOKEN_FROZEN); w.next.n > 0; words_advance(&w)) {
        bool fits = words_take(&w, "union") ? token_is(&w.next, "all")
                                            : token_is_one_of(&w.next, "select null") ||
                                                  strchr("?:@$'0123456789.-,", w.next.p[0]) != NULL;
        if (!fits) {
            return false;
        }
    }
    return true;
}

const char *insert_form_id_shadow(struct cursor create)
{
    struct words w = words_of((const char *)create.p, (const char *)create.end, TOKEN_FROZEN);

    words_find(&w, "using");
    if (token_begins(&w.next, "rtree")) {
        return "rowid";
    }
    while (words_find(&w, "content")) {
        if (token_is_byte(&w.next, '=')) {
            return NULL;
        }
    }
    return "content";
}

bool insert_form_read(struct cursor sql, struct insert_form *ret_form)
{
    struct insert_form form = {.begin = (const char *)sql.p, .end = (const char *)sql.end};
    struct words w = words_of(form.begin, form.end, TOKEN_FROZEN);
    struct token more;

    if (!read_head(&w, &form) || !read_source(&w, &form) || !ends_source(&w)) {
        return false;
    }
    form.to = w.previous_end;
    form.has_upsert = token_is(&w.next, "on");
    form.is_plain = form.source == INSERT_SELECT ? !form.has_upsert && selects_only_values(&form)
                                                 : !form.has_upsert || form.rows == 1;
    while (w.next.n > 0) {
        words_advance(&w);
    }
    *ret_form = form;
    return !token_next(&w.at, w.end, &more);
}

/* ---- writing ---- */

static void put_part(struct buf *out, const char *from, const char *to)
{
    buf_put_bytes(out, from, (size_t)(to - from));
}

static void put_string(struct buf *out, const char *text)
{
    buf_put_bytes(out, text, strlen(text));
}

/* Returns the position of NAME among the columns of TARGET, or NOT_LISTED. */
static int place_in_table(const struct insert_target *target, const struct token *name)
{
    const char *column = (const char *)target->columns.p;

    for (int i = 0; column < (const char *)target->columns.end; i++, column += strlen(column) + 1) {
        if (token_is(name, column)) {
            return i;
        }
    }
    return NOT_LISTED;
}

/* Returns the position of the id in a row of the statement, or NOT_LISTED. Returns IS_COMMAND for a name that
 * is neither a column nor the rowid: that is a command of FTS5. */
static int place_of_id(const struct insert_form *form, const struct insert_target *target)
{
    struct token name;
    int place = NOT_LISTED;

    if (form->source == INSERT_DEFAULTS) {
        return NOT_LISTED;
    }
    if (form->columns == NULL) {
        return target->key;
    }
    struct words w = words_of(form->columns, form->columns_end, TOKEN_FROZEN);
    for (int i = 0; words_take_name(&w, &name); i++) {
        name = token_unquoted(name);
        int column = place_in_table(target, &name);
        if (column == NOT_LISTED && !token_is_one_of(&name, "rowid oid") && !token_is(&name, "_rowid_")) {
            return IS_COMMAND;
        }
        place = column == NOT_LISTED || column == target->key ? i : place;
        words_take_byte(&w, ',');
    }
    return place;
}

/* True if the value at PLACE in the row at W is the word NULL. */
static bool has_null_at(struct words w, int place)
{
    words_advance(&w);
    for (int i = 0; i < place; i++) {
        while (!words_take_byte(&w, ',') && words_skip_term(&w)) {
        }
    }
    return words_take(&w, "null") && (token_is_byte(&w.next, ',') || token_is_byte(&w.next, ')'));
}

bool insert_form_gives_id(const struct insert_form *form, const struct insert_target *target)
{
    if (form->source != INSERT_VALUES) {
        return false;
    }
    int place = place_of_id(form, target);
    struct words w = words_of(form->from, form->to, TOKEN_FROZEN);

    words_take(&w, "values");
    for (bool more = place >= 0; more; more = words_skip_term(&w) && words_take_byte(&w, ',')) {
        if (!has_null_at(w, place)) {
            return true;
        }
    }
    return false;
}

/* Appends the text before the source, with the rowid as the last column. */
static void put_head_with_id(const struct insert_form *form, const struct insert_target *target,
                             struct buf *out)
{
    const char *column = (const char *)target->columns.p;

    put_part(out, form->begin, form->columns != NULL ? form->columns_end : form->from);
    put_string(out, form->columns != NULL ? ", " : "(");
    while (form->columns == NULL && form->source != INSERT_DEFAULTS &&
           column < (const char *)target->columns.end) {
        quote_put(out, '"', column, strlen(column));
        put_string(out, ", ");
        column += strlen(column) + 1;
    }
    buf_printf(out, "%s) ", target->rowid);
}

/* Appends the row of values at W, with its parentheses and its id. */
static void put_row_with_id(struct words *w, int place, struct buf *out)
{
    int i = 0;

    do {
        words_advance(w); /* the parenthesis, or a comma */
        const char *value = w->next.p;
        while (!token_is_byte(&w->next, ',') && words_skip_term(w)) {
        }
        put_string(out, i == 0 ? "(" : ", ");
        put_string(out, i == place ? INSERT_ID_FUNCTION "(" : "");
        put_part(out, value, value < w->previous_end ? w->previous_end : value);
        put_string(out, i++ == place ? ")" : "");
    } while (token_is_byte(&w->next, ','));
    put_string(out, place == NOT_LISTED ? ", " NEW_ID ")" : ")");
    words_advance(w);
}

static void put_values_with_ids(const struct insert_form *form, int place, struct buf *out)
{
    struct words w = words_of(form->from, form->to, TOKEN_FROZEN);

    words_take(&w, "values");
    for (const char *before = "VALUES "; token_is_byte(&w.next, '('); before = ", ") {
        put_string(out, before);
        put_row_with_id(&w, place, out);
        words_take_byte(&w, ',');
    }
}

bool insert_form_rewrite(const struct insert_form *form, const struct insert_target *target, struct buf *out)
{
    int place = place_of_id(form, target);

    if (place == IS_COMMAND || (place != NOT_LISTED && form->source == INSERT_SELECT)) {
        return false;
    }
    if (place == NOT_LISTED) {
        put_head_with_id(form, target, out);
    } else {
        put_part(out, form->begin, form->from);
    }
    switch (form->source) {
    case INSERT_VALUES: put_values_with_ids(form, place, out); break;
    case INSERT_DEFAULTS: put_string(out, "VALUES (" NEW_ID ")"); break;
    case INSERT_SELECT:
        put_string(out, "SELECT *, " NEW_ID " FROM (");
        put_part(out, form->from, form->to);
        put_string(out, ") WHERE 1"); /* otherwise SQLite parses ON CONFLICT as a join's ON */
        break;
    }
    buf_put_u8(out, ' ');
    put_part(out, form->to, form->end);
    return true;
}
