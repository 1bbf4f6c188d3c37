/* command: storage/command/command.h. What decodes is walked to its end, and encoded again gives the same
 * bytes. */
#include <string.h>

#include "storage/command/command.h"
#include "tests/fuzz/target.h"

enum {
    BYTES_MAX = 64 * 1024,
    ADDED_FLAGS = COMMAND_RIGHTS | COMMAND_STREAM | COMMAND_RECORDED | COMMAND_CHECKED
};

/* AT: where the statement SQL begins in COMMAND. A shared text stays shared. */
static void put_statement(struct buf *b, const struct command *command, const uint8_t *at,
                          const struct command_sql *sql)
{
    if (sql->sql.p > at) {
        command_put_statement(b, sql->sql.p, cursor_left(&sql->sql), sql->parameters);
        return;
    }
    FUZZ_CHECK((command->flags & COMMAND_CHECKED) != 0, "only a checked commit shares texts");
    FUZZ_CHECK(sql->sql.p >= command->statement.p && sql->sql.end <= at,
               "a shared text lies in the earlier statements");
    buf_put_u32(b, (uint32_t)cursor_left(&sql->sql) | COMMAND_SHARED_TEXT);
    buf_put_u32(b, (uint32_t)(at - sql->sql.p));
    buf_put_u32(b, sql->parameters);
}

static void put_sql(struct buf *b, const struct command *command)
{
    struct cursor statements = command->statement, records = command->recorded.records;

    command_put_sql(b, command->op, command->flags & ~(unsigned)ADDED_FLAGS, command->statements);
    for (uint32_t i = 0; i < command->statements; i++) {
        const uint8_t *at = statements.p;
        struct command_sql sql = command_statement(&statements);
        put_statement(b, command, at, &sql);
        for (uint32_t j = 0; j < sql.parameters; j++) {
            struct cursor name;
            struct value value = command_parameter(&sql.parameter, &name);
            command_put_parameter(b, name.p, cursor_left(&name), &value);
        }
        FUZZ_CHECK(!sql.parameter.bad, "parameters of what was decoded can be walked");
    }
    FUZZ_CHECK(!statements.bad && cursor_left(&statements) == 0, "statements fill the bytes");
    if ((command->flags & COMMAND_STREAM) != 0) {
        command_add_stream(b, &command->stream);
    }
    if ((command->flags & COMMAND_RECORDED) != 0) {
        for (uint32_t i = 0; i < command->statements; i++) {
            command_get_record(&records);
        }
        FUZZ_CHECK(!records.bad && cursor_left(&records) == 0, "each statement has one record");
        command_add_recorded(b, &command->recorded);
    }
}

static void put(struct buf *b, const struct command *command)
{
    const struct kv_command *kv = &command->kv;

    switch (command->op) {
    case COMMAND_SQL_EXECUTE:
    case COMMAND_SQL_QUERY:
    case COMMAND_SQL_REQUEST: put_sql(b, command); break;
    case COMMAND_KV_PUT: command_put_kv_put(b, kv->ns, kv->key, kv->value, kv->condition, kv->version); break;
    case COMMAND_KV_GET: command_put_kv_get(b, kv->ns, kv->key); break;
    case COMMAND_KV_DELETE: command_put_kv_delete(b, kv->ns, kv->key, kv->condition, kv->version); break;
    case COMMAND_KV_LIST:
        command_put_kv_list(b, kv->ns, kv->key, kv->has_after ? &kv->after : NULL, kv->limit,
                            kv->with_values);
        break;
    case COMMAND_LOAD: command_put_load(b, &command->load); break;
    case COMMAND_RECOUNT: command_put_recount(b, &command->recount); break;
    case COMMAND_MEMBER: command_put_member(b, command->change, command->changes); break;
    }
    if ((command->flags & COMMAND_RIGHTS) != 0) {
        command_set_rights(b, &command->rights);
    }
    if ((command->flags & COMMAND_KEYED) != 0) {
        command_put_key(b, &command->key);
    }
    if ((command->flags & COMMAND_SENT) != 0) {
        command_add_sender(b, command->sender.p, cursor_left(&command->sender));
    }
}

static void run(const uint8_t *p, size_t n)
{
    struct command command;
    struct error e;
    struct buf b;

    if (command_decode(p, n, &command, &e) != 0) {
        FUZZ_CHECK(e.code == Q_MISMATCH || e.code == Q_CORRUPT || e.code == Q_INVALID,
                   "a refusal has one of the codes that are promised");
        return;
    }
    buf_init(&b, BYTES_MAX);
    put(&b, &command);
    FUZZ_CHECK(b.len == n && memcmp(b.data, p, n) == 0, "a command is encoded in one way only");
    buf_close(&b);
}

static struct cursor text(const char *s)
{
    return cursor_of(s, strlen(s));
}

static void stream_seeds(struct seeds *s, struct buf *b)
{
    const struct command_record record = {.number = 2, .stream = {STREAM_FOREIGN_KEYS_ON, {.last_rowid = 5}}};
    struct buf records = {.max = BYTES_MAX};

    command_put_sql(b, COMMAND_SQL_QUERY, 0, 1);
    command_put_statement(b, "SELECT 1", 8, 0);
    command_add_stream(b, &record.stream);
    seeds_take(s, "stream", b);

    command_put_sql(b, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, 1);
    command_put_statement(b, "DELETE FROM t", 13, 0);
    command_put_record(&records, &record);
    command_add_recorded(b, &(struct command_recorded){.records = cursor_of(records.data, records.len),
                                                       .answer = text("answer"),
                                                       .base = 9});
    command_add_key(b, "stream", "key", 3, false);
    seeds_take(s, "recorded", b);
    buf_close(&records);
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const struct value values[] = {
        {.type = VALUE_NULL}, {.type = VALUE_INTEGER, .integer = -7}, {.type = VALUE_REAL, .real = 2.5}};
    struct value bytes = {.type = VALUE_BLOB, .bytes = text("bytes")}, words = bytes;
    struct cursor after = text("key");

    words.type = VALUE_TEXT;
    command_put_sql(b, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, 2);
    command_put_statement(b, "INSERT INTO t VALUES (?, :a)", 28, 5);
    for (unsigned i = 0; i < 3; i++) {
        command_put_parameter(b, "a", i == 2 ? 1 : 0, &values[i]);
    }
    command_put_parameter(b, NULL, 0, &bytes);
    command_put_parameter(b, "b", 1, &words);
    command_put_statement(b, "SELECT 1", 8, 0);
    seeds_add(s, "execute", b->data, b->len);

    command_set_rights(b, &(struct rights){.bits = RIGHT_QUERY, .calls = cursor_of("queue.put", 10)});
    command_add_sender(b, "ada 10.0.0.1", 12);
    seeds_take(s, "rights", b);

    command_put_kv_put(b, text("app"), text("key"), text("value"), KV_IF_VERSION, 3);
    seeds_take(s, "put", b);
    command_put_kv_delete(b, text("app"), text("key"), KV_IF_PRESENT, 0);
    seeds_take(s, "delete", b);
    command_put_kv_get(b, text("app"), text("key"));
    seeds_take(s, "get", b);
    command_put_kv_list(b, text("app"), text(""), &after, 10, true);
    seeds_take(s, "list", b);
    stream_seeds(s, b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
