#include "backup/restore/log_text.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/real_text.h"
#include "base/shorten.h"
#include "storage/command/batch.h"
#include "storage/command/command.h"

/* A large command is logged in parts of 1 MiB. At most PARTS_MAX parts are buffered, for all commands
 * together. */
enum { LINE_BYTES = 512, PARTS_MAX = 256 };

struct part {
    /* A large command is split into parts, each in its own log entry. COMMAND is the id of the command, or 0
     * if this struct is unused. NUMBER identifies the part within the command. */
    uint64_t command, number;
    struct buf bytes;
};

struct log_text {
    void (*tell)(void *ctx, const struct logged_write *write);
    void *ctx;
    struct cursor sender; /* The client that sent the logged command that is being decoded. */
    struct buf text;
    struct part part[PARTS_MAX]; /* the most recently read parts of commands that span several log entries */
    unsigned next_part;
    bool lacks_memory;
};

struct log_text *log_text_new(void (*tell)(void *ctx, const struct logged_write *write), void *ctx)
{
    struct log_text *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return NULL;
    }
    t->tell = tell;
    t->ctx = ctx;
    buf_init(&t->text, SIZE_MAX / 2);
    for (unsigned i = 0; i < PARTS_MAX; i++) {
        buf_init(&t->part[i].bytes, LOAD_PART_BYTES);
    }
    return t;
}

void log_text_free(struct log_text *t)
{
    if (t == NULL) {
        return;
    }
    for (unsigned i = 0; i < PARTS_MAX; i++) {
        buf_close(&t->part[i].bytes);
    }
    buf_close(&t->text);
    free(t);
}

static void put_cursor(struct buf *b, struct cursor bytes)
{
    buf_put_bytes(b, bytes.p, cursor_left(&bytes));
}

/* Passes t->text, the description of one logged write, and its KIND to the callback. Then clears t->text. */
static void tell_text(struct log_text *t, const char *kind)
{
    t->lacks_memory |= t->text.failed != Q_OK;
    if (!t->lacks_memory) {
        t->tell(t->ctx, &(struct logged_write){kind, cursor_of(t->text.data, t->text.len), t->sender});
    }
    buf_clear(&t->text);
}

__attribute__((format(printf, 3, 4))) static void tell_line(struct log_text *t, const char *kind,
                                                            const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;

    va_start(args, format);
    shorten_vprintf(line, sizeof line, format, args);
    va_end(args);
    buf_put_text(&t->text, line);
    tell_text(t, kind);
}

/* ---- describing logged commands as text ---- */

static void put_value(struct buf *b, const struct value *v)
{
    char real[REAL_TEXT_MAX];

    switch (v->type) {
    case VALUE_NULL: buf_put_text(b, "NULL"); break;
    case VALUE_INTEGER: buf_printf(b, "%" PRId64, v->integer); break;
    case VALUE_REAL:
        real_text(v->real, real);
        buf_put_text(b, real);
        break;
    case VALUE_TEXT:
        buf_put_u8(b, '\'');
        put_cursor(b, v->bytes);
        buf_put_u8(b, '\'');
        break;
    case VALUE_BLOB: buf_printf(b, "(%zu bytes)", cursor_left(&v->bytes)); break;
    }
}

/* Returns SQL without surrounding blanks and trailing semicolons, which vary from client to client. */
static struct cursor trimmed(struct cursor sql)
{
    while (cursor_left(&sql) > 0 && (isspace(sql.end[-1]) || sql.end[-1] == ';')) {
        sql.end--;
    }
    while (cursor_left(&sql) > 0 && isspace(sql.p[0])) {
        sql.p++;
    }
    return sql;
}

static void tell_statements(struct log_text *t, struct command *c)
{
    bool is_transaction =
        (c->flags & COMMAND_RECORDED) || ((c->flags & COMMAND_TRANSACTION) && c->statements > 1);

    for (uint32_t i = 0; i < c->statements; i++) {
        struct command_sql s = command_statement(&c->statement);

        put_cursor(&t->text, trimmed(s.sql));
        for (uint32_t k = 0; k < s.parameters; k++) {
            struct cursor name;
            struct value value = command_parameter(&s.parameter, &name);

            buf_put_text(&t->text, k == 0 ? " -- " : ", ");
            put_cursor(&t->text, name);
            buf_put_text(&t->text, cursor_left(&name) > 0 ? "=" : "");
            put_value(&t->text, &value);
        }
        tell_text(t, is_transaction ? "transaction" : "sql");
    }
}

static void tell_key(struct log_text *t, const struct command *c)
{
    buf_put_text(&t->text, c->op == COMMAND_KV_PUT ? "kv put " : "kv delete ");
    put_cursor(&t->text, c->kv.ns);
    buf_put_u8(&t->text, ' ');
    put_cursor(&t->text, c->kv.key);
    if (c->op == COMMAND_KV_PUT) {
        buf_printf(&t->text, " (%zu bytes)", cursor_left(&c->kv.value));
    }
    tell_text(t, "key");
}

static void tell_members(struct log_text *t, const struct command *c)
{
    static const char *const states[] = {[MEMBER_AUTO] = "may become a voter",
                                         [MEMBER_VOTER] = "is a voter",
                                         [MEMBER_STANDBY] = "is a standby",
                                         [MEMBER_LEAVING] = "leaves",
                                         [MEMBER_REMOVED] = "is removed"};

    for (const struct member_change *m = c->change; m < c->change + c->changes; m++) {
        tell_line(t, "member", "member %" PRIu64 " at %.*s %s", m->id, (int)cursor_left(&m->address),
                  (const char *)m->address.p, m->kind == MEMBER_MOVE ? "has moved" : states[m->state]);
    }
}

static bool decode(struct log_text *t, struct cursor bytes, struct command *ret_command)
{
    struct error e;

    t->sender = cursor_of(NULL, 0);
    if (command_decode(bytes.p, cursor_left(&bytes), ret_command, &e) != 0) {
        tell_line(t, "unknown", "a command that this release cannot read: %s", e.text);
        return false;
    }
    t->sender = ret_command->sender;
    return true;
}

/* Reports the SQL statements, key writes or membership changes in the log command C. Ignores other
 * commands. */
static void tell_command(struct log_text *t, struct command *c)
{
    if (c->op == COMMAND_SQL_EXECUTE || c->op == COMMAND_SQL_REQUEST) {
        tell_statements(t, c);
    } else if (c->op == COMMAND_KV_PUT || c->op == COMMAND_KV_DELETE) {
        tell_key(t, c);
    } else if (c->op == COMMAND_MEMBER) {
        tell_members(t, c);
    }
}

/* ---- commands in parts (storage/command/parts.h) ---- */

static struct part *find_part(struct log_text *t, uint64_t command, uint64_t number)
{
    for (struct part *p = t->part; p < t->part + PARTS_MAX; p++) {
        if (p->command == command && p->number == number) {
            return p;
        }
    }
    return NULL;
}

static void keep_part(struct log_text *t, const struct load_command *step)
{
    struct part *p = find_part(t, step->load, step->number);

    if (p == NULL) {
        p = &t->part[t->next_part++ % PARTS_MAX];
        p->command = step->load;
        p->number = step->number;
        buf_clear(&p->bytes);
        put_cursor(&p->bytes, step->bytes);
        t->lacks_memory |= p->bytes.failed != Q_OK;
    }
}

static void drop_parts(struct log_text *t, uint64_t command)
{
    for (struct part *p = t->part; p < t->part + PARTS_MAX; p++) {
        if (p->command == command) {
            p->command = 0;
            buf_close(&p->bytes);
        }
    }
}

/* Passes the SQL of a large script to the callback, one group of statements at a time. SCRIPT has the format
 * of storage/transfer/script_parts.h, without the first byte. */
static void tell_script(struct log_text *t, struct cursor script)
{
    cursor_blob(&script);
    for (struct cursor piece = cursor_blob(&script); cursor_left(&piece) > 0; piece = cursor_blob(&script)) {
        put_cursor(&t->text, piece);
        tell_text(t, "transaction");
    }
}

static void tell_parts(struct log_text *t, const struct load_command *step)
{
    const struct part *p = NULL;
    struct command c;
    struct buf whole;

    buf_init(&whole, SIZE_MAX / 2);
    for (uint64_t i = 1; i <= step->number && (p = find_part(t, step->load, i)) != NULL; i++) {
        buf_put_bytes(&whole, p->bytes.data, p->bytes.len);
    }
    t->lacks_memory |= whole.failed != Q_OK;
    if (p == NULL || whole.len == 0) {
        tell_line(t, "unknown", "a request of about %" PRIu64 " MiB, whose text is not shown", step->number);
    } else if (whole.data[0] == 0) {
        tell_script(t, cursor_of(whole.data + 1, whole.len - 1));
    } else if (decode(t, cursor_of(whole.data, whole.len), &c)) {
        tell_command(t, &c);
    }
    buf_close(&whole);
    drop_parts(t, step->load);
}

static void tell_step(struct log_text *t, const struct load_command *step)
{
    switch (step->step) {
    case LOAD_BEGIN: tell_line(t, "load", "load begins"); break;
    case LOAD_PIECE: break;
    case LOAD_FINISH: tell_line(t, "load", "load replaces all tables"); break;
    case LOAD_ADD: tell_line(t, "load", "load adds its tables"); break;
    case LOAD_ABORT: tell_line(t, "load", "load is aborted"); break;
    case LOAD_PART: keep_part(t, step); break;
    case LOAD_RUN: tell_parts(t, step); break;
    case LOAD_DROP: drop_parts(t, step->load); break;
    }
}

int log_text_add(struct log_text *t, const void *p, size_t n, struct error *e)
{
    struct batch batch;
    struct command c;
    struct error why;

    if (batch_decode(p, n, &batch, &why) != 0) {
        t->sender = cursor_of(NULL, 0);
        tell_line(t, "unknown", "an entry that this release cannot read: %s", why.text);
        batch.commands = 0;
    }
    for (uint32_t i = 0; i < batch.commands; i++) {
        if (!decode(t, cursor_blob(&batch.command), &c)) {
            continue;
        }
        if (c.op == COMMAND_LOAD) {
            tell_step(t, &c.load);
        } else {
            tell_command(t, &c);
        }
    }
    return t->lacks_memory ? error_set(e, Q_NOMEM, "out of memory for the text of a log entry") : 0;
}
