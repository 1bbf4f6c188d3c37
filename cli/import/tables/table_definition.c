#include "cli/import/tables/table_definition.h"

#include <ctype.h>

#include "base/quote.h"
#include "storage/statement/token.h"

/* The state of rewriting an SQL statement token by token. The input before the pointer COPIED has already
 * been appended to the buffer OUT, or was omitted. */
struct rewriter {
    struct buf *out;
    const char *copied;
    struct words w;
};

static struct token take(struct rewriter *r)
{
    const struct token t = r->w.next;

    words_advance(&r->w);
    return t;
}

/* A number is no name. */
static bool is_name(const struct token *t, const char *name)
{
    return token_names(t, name) && !isdigit((unsigned char)t->p[0]);
}

/* Omits from the rewritten SQL the input between FROM and the end of the last consumed token. */
static void leave_out(struct rewriter *r, const char *from)
{
    from = from > r->copied ? from : r->copied;
    buf_put_bytes(r->out, r->copied, (size_t)(from - r->copied));
    r->copied = r->w.previous_end;
}

static void replace_name(struct rewriter *r, const char *name)
{
    leave_out(r, take(r).p);
    quote_put(r->out, '"', name, strlen(name));
}

static void take_list(struct rewriter *r)
{
    if (token_is_byte(&r->w.next, '(')) {
        words_skip_term(&r->w);
    }
}

/* Consumes the tokens of a foreign key clause that follow the keyword REFERENCES. */
static void take_parent(struct rewriter *r)
{
    take(r);
    take_list(r);
    for (;;) {
        if (words_take(&r->w, "on")) {
            take(r);
            words_take(&r->w, "set no");
            take(r);
        } else if (words_take(&r->w, "match initially")) {
            take(r);
        } else {
            struct rewriter before = *r;

            words_take(&r->w, "not");
            if (!words_take(&r->w, "deferrable")) {
                *r = before;
                return;
            }
        }
    }
}

/* Rewrites the foreign key clause that begins at FROM. The rewriter R must have just consumed the keyword
 * REFERENCES. Returns true if the clause was omitted from the output. */
static bool rewrite_foreign_key(struct rewriter *r, const char *from, const char *table,
                                struct table_definition *d)
{
    if (is_name(&r->w.next, table)) {
        replace_name(r, d->table);
    } else if (d->drops_foreign_keys) {
        take_parent(r);
        leave_out(r, from);
        d->dropped++;
        return true;
    }
    return false;
}

/* Rewrites the body of a CREATE TABLE or CREATE INDEX statement: its columns, constraints and expressions.
 * Removes the qualifier "TABLE." before column names. */
static void rewrite_body(struct rewriter *r, const char *table, struct table_definition *d)
{
    const char *schema = NULL;
    /* The output offset of the last token that was not omitted, if that token is a comma; otherwise 0. */
    size_t comma = 0;

    while (r->w.next.n > 0) {
        struct token t = take(r);

        if (token_is(&t, "foreign") && words_take(&r->w, "key")) {
            take_list(r);
            words_take(&r->w, "references");
            if (rewrite_foreign_key(r, t.p, table, d)) {
                /* Remove the comma before the omitted foreign key, unless another constraint follows without
                 * a comma of its own. */
                if (comma > 0 && comma < r->out->len && r->w.next.kind == TOKEN_OTHER) {
                    r->out->len = comma;
                }
                continue;
            }
        } else if (token_is(&t, "references")) {
            rewrite_foreign_key(r, t.p, table, d);
        } else if (is_name(&t, table) && words_take_byte(&r->w, '.')) {
            leave_out(r, schema != NULL ? schema : t.p);
            buf_put_u8(r->out, ' ');
        }
        /* Remember any name before a dot, so that it is removed with the table name in schema.table.column.
         * The name need not be a real schema, because SQLite ignores it in CREATE TABLE and CREATE INDEX. */
        schema = t.kind != TOKEN_OTHER && words_take_byte(&r->w, '.') ? t.p : NULL;
        comma = token_is_byte(&t, ',') ? r->out->len + (size_t)(t.p - r->copied) : 0;
    }
}

/* The parsing expects neither IF NOT EXISTS nor a schema before the object's name, because SQLite stores
 * CREATE statements without them. */
void table_definition_put(struct buf *out, const struct schema_object *o, struct table_definition *d)
{
    struct rewriter r = {
        .out = out, .copied = o->sql, .w = words_of(o->sql, o->sql + strlen(o->sql), TOKEN_AS_SQLITE)};
    bool moves = strcmp(o->table, d->table) != 0;

    take(&r);
    words_take(&r.w, "unique virtual");
    take(&r);
    if (strcmp(o->name, d->name) != 0) {
        replace_name(&r, d->name);
    } else {
        take(&r);
    }
    if (moves && strcmp(o->type, "index") == 0 && words_take(&r.w, "on")) {
        replace_name(&r, d->table);
        rewrite_body(&r, o->table, d);
    } else if (moves && o->kind == SCHEMA_TABLE) {
        rewrite_body(&r, o->table, d);
    }
    buf_put_text(out, r.copied);
    buf_put_u8(out, 0);
}
