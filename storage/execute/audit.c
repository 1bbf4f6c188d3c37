#include "storage/execute/audit.h"

#include <inttypes.h>
#include <string.h>

#include "base/utf8.h"
#include "storage/command/result.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/sql_values.h"
#include "storage/stores/retention.h"

static const char keep_sql[] = "SELECT ifnull(max(keep), 0) FROM quorate_audit_settings";
static const char write_sql[] =
    "INSERT INTO quorate_audit (number, at, log_index, client, request, statement, result)"
    " SELECT ifnull(max(number), 0) + 1, ?1, ?2, ?3, ?4, ?5, ?6 FROM quorate_audit";

void audit_close(struct audit *a)
{
    sqlite3_finalize(a->write);
    memset(a, 0, sizeof *a);
}

int audit_refresh(struct audit *a, struct error *e)
{
    uint64_t version = (uint64_t)digest_table_of(a->w->digest, "quorate_audit_settings")->sum;

    if (version == a->version) {
        return 0;
    }
    a->keep_ms = 0;
    int rv = version != 0 ? statement_ask(a->w->db, keep_sql, NULL, &a->keep_ms, e) : 0;
    a->version = rv == 0 ? version : 0;
    a->w->counts_rows = audit_is_on(a);
    return rv;
}

bool audit_is_on(const struct audit *a)
{
    return a->keep_ms > 0;
}

/* ---- requests ---- */

static void put_key(struct buf *out, const char *verb, const struct kv_command *kv)
{
    buf_printf(out, "%s %.*s/", verb, (int)cursor_left(&kv->ns), (const char *)kv->ns.p);
    buf_put_bytes(out, kv->key.p, cursor_left(&kv->key));
}

static const char *describe_change(const struct member_change *change)
{
    if (change->kind == MEMBER_MOVE) {
        return "moves to ";
    }
    if (change->state == MEMBER_LEAVING) {
        return "leaves";
    }
    return change->state == MEMBER_REMOVED ? "is removed" : "belongs to the cluster at ";
}

static void put_members(struct buf *out, const struct command *command)
{
    for (unsigned i = 0; i < command->changes; i++) {
        const struct member_change *change = &command->change[i];

        buf_printf(out, "%smember %" PRIu64 ": %s", i > 0 ? "; " : "", change->id, describe_change(change));
        if (change->state != MEMBER_LEAVING && change->state != MEMBER_REMOVED) {
            buf_put_bytes(out, change->address.p, cursor_left(&change->address));
        }
    }
}

/* Describes the command. Appends nothing for a read, or for a step of a request that gets its own row. */
static void put_description(struct buf *out, const struct command *command)
{
    struct cursor next = command->statement;
    char text[AUDIT_STATEMENT_MAX];

    switch (command->op) {
    case COMMAND_SQL_EXECUTE:
    case COMMAND_SQL_REQUEST:
        for (uint32_t i = 0; i < command->statements && out->len < AUDIT_STATEMENT_MAX; i++) {
            struct cursor sql = command_statement(&next).sql;

            sql_values_hide((const char *)sql.p, cursor_left(&sql), text, sizeof text);
            buf_printf(out, "%s%s", i > 0 ? "; " : "", text);
        }
        break;
    case COMMAND_KV_PUT: put_key(out, "put", &command->kv); break;
    case COMMAND_KV_DELETE: put_key(out, "delete", &command->kv); break;
    case COMMAND_MEMBER: put_members(out, command); break;
    case COMMAND_LOAD:
        if (command->load.step == LOAD_RUN) {
            buf_printf(out, "a request that is larger than a log entry");
        } else if (command->load.step == LOAD_FINISH) {
            buf_printf(out, "load: all content is replaced");
        } else if (command->load.step == LOAD_ADD) {
            buf_printf(out, "load: tables are added");
        }
        break;
    default: break;
    }
}

/* ---- results ---- */

/* COUNTED: the rows of the statements that are not a store's. Only the items have those of a store's
 * procedure. */
static void put_items(struct buf *out, struct cursor c, uint64_t counted)
{
    struct result_sql item;
    uint64_t rows = 0;

    while (result_next_item(&c, &item)) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            buf_printf(out, "%.*s", (int)cursor_left(&item.text), (const char *)item.text.p);
            return;
        }
        rows += item.item == RESULT_WRITE ? item.rows_affected : 0;
        result_skip_rows(&c, &item);
    }
    buf_printf(out, "done, %" PRIu64 " rows changed", counted > rows ? counted : rows);
}

static void put_result(struct buf *out, struct cursor result, uint64_t counted)
{
    enum replay replay = REPLAY_NONE;
    enum result_kind kind;
    struct error why, ignored;
    uint64_t index;

    if (result_decode(&result, &kind, &why, &ignored) != 0) {
        return;
    }
    switch (kind) {
    case RESULT_ERROR: buf_printf(out, "%s", why.text); break;
    case RESULT_SQL: put_items(out, result, counted); break;
    case RESULT_REPLAY:
        (void)result_get_replay(&result, &replay, &index, NULL);
        buf_printf(out, "%s by log entry %" PRIu64,
                   replay == REPLAY_OTHER ? "refused: its idempotency key was used" : "was done already",
                   index);
        break;
    case RESULT_KV_PUT:
    case RESULT_KV_DELETE:
        buf_printf(out, "%s", cursor_u8(&result) ? "done" : "the condition does not hold");
        break;
    default: buf_printf(out, "done");
    }
}

void audit_hide_quoted(struct buf *result)
{
    size_t from = 0, to = result->len;

    while (from < to && result->data[from] != '\'' && result->data[from] != '"') {
        from++;
    }
    while (to > from + 1 && result->data[to - 1] != result->data[from]) {
        to--;
    }
    if (from < to) {
        to = to > from + 1 ? to : result->len; /* the message was truncated */
        result->data[from] = '?';
        memmove(result->data + from + 1, result->data + to, result->len - to);
        result->len -= to - from - 1;
    }
}

/* ---- the leader's own commands ---- */

/* Appends the description and the result of a retention rule's run. Appends nothing unless the command ends
 * such a run and its ANSWER has the two texts. */
static void put_rule_run(const struct audit *a, const struct command *command, struct cursor answer,
                         struct buf *what, struct buf *result)
{
    struct cursor next = command->statement;
    struct result_sql item;
    struct error ignored;

    if (!sql_can(a->w, ABILITY_CORRECTED_STORES) || command->op != COMMAND_SQL_EXECUTE ||
        command->statements != 1) {
        return;
    }
    struct cursor sql = command_statement(&next).sql;
    if (cursor_left(&sql) < strlen(RETENTION_RAN) ||
        memcmp(sql.p, RETENTION_RAN, strlen(RETENTION_RAN)) != 0 ||
        result_open(answer.p, cursor_left(&answer), RESULT_SQL, &answer, &ignored) != 0) {
        return;
    }
    if (result_next_item(&answer, &item) && item.item == RESULT_ROWS && item.columns == 2 &&
        result_next_row(&answer)) {
        struct value statement = value_get(&answer), figures = value_get(&answer);

        buf_put_bytes(what, statement.bytes.p, cursor_left(&statement.bytes));
        buf_put_bytes(result, figures.bytes.p, cursor_left(&figures.bytes));
    }
}

/* ---- rows ---- */

/* Returns at most MAX bytes of B, cut at a character boundary. In invalid UTF-8, each non-ASCII byte becomes
 * a question mark. */
static struct cursor text_of(struct buf *b, size_t max)
{
    size_t n = b->len < max ? b->len : max;

    while (n > 0 && n < b->len && (b->data[n] & 0xc0) == 0x80) {
        n--;
    }
    if (!utf8_valid(b->data, n)) {
        for (size_t i = 0; i < n; i++) {
            b->data[i] = b->data[i] < 0x80 ? b->data[i] : '?';
        }
    }
    return n > 0 ? cursor_of(b->data, n) : cursor_of("", 0); /* SQLite would bind a null pointer as NULL */
}

static int write_row(struct audit *a, const struct cursor *sender, struct buf *what, struct buf *result,
                     struct error *e)
{
    struct cursor client = cursor_left(sender) > 0 ? *sender : cursor_of("", 0), request = client,
                  statement = text_of(what, AUDIT_STATEMENT_MAX), answer = text_of(result, AUDIT_RESULT_MAX);
    const uint8_t *blank = memrchr(client.p, ' ', cursor_left(&client)); /* before the path */

    blank = blank != NULL ? memrchr(client.p, ' ', (size_t)(blank - client.p)) : NULL;
    request.p = blank != NULL ? blank + 1 : client.end;
    client.end = blank != NULL ? blank : client.end;
    TRY(statement_keep(a->w->db, write_sql, &a->write, e));
    return statement_write(a->write, "writing the audit", e, "iitttt", (int64_t)a->w->time_ms,
                           (int64_t)a->w->index, &client, &request, &statement, &answer);
}

int audit_write(struct audit *a, const void *bytes, size_t n, const struct cursor *answer, struct error *e)
{
    struct command command;
    struct buf what = {.max = SIZE_MAX}, result = {.max = SIZE_MAX};

    if (command_decode(bytes, n, &command, NULL) != 0) {
        return 0;
    }
    if ((command.flags & COMMAND_SENT) != 0 && cursor_left(&command.sender) == 0) {
        put_rule_run(a, &command, *answer, &what, &result);
    } else {
        put_description(&what, &command);
        put_result(&result, *answer, sql_can(a->w, ABILITY_AUDITED_RETURNING) ? a->w->rows_changed : 0);
        audit_hide_quoted(&result);
    }
    int rv = buf_check(&what, "the audit", e);
    if (rv == 0) {
        rv = buf_check(&result, "the audit", e);
    }
    if (rv == 0 && what.len > 0) {
        rv = write_row(a, &command.sender, &what, &result, e);
    }
    buf_close(&what);
    buf_close(&result);
    return rv;
}
