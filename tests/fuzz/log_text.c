/* log_text: backup/restore/log_text.h. The bytes are entries, each a blob. Each write that is told has a
 * kind, and a text that can be read to its end. The same bytes as a time give one that is printed and read
 * back equal, or are refused. */
#include "backup/restore/log_text.h"
#include "cli/backup/time_option.h"
#include "storage/command/batch.h"
#include "storage/command/command.h"
#include "tests/fuzz/target.h"

enum { BYTES_MAX = 64 * 1024 };

static void on_write(void *ctx, const struct logged_write *write)
{
    FUZZ_CHECK(write->kind != NULL && !write->text.bad, "a write has a kind and a text");
    buf_clear(ctx);
    buf_put_bytes(ctx, write->text.p, cursor_left(&write->text));
    buf_put_bytes(ctx, write->sender.p, cursor_left(&write->sender));
}

static void run_time(const uint8_t *p, size_t n)
{
    const uint64_t now_ms = UINT64_C(1772719390250);
    char text[128] = "";
    uint64_t ms, again = 0;
    bool has_zone;
    struct error e;

    if (n > 0 && n < sizeof text) {
        memcpy(text, p, n);
    }
    if (time_option_read(text, now_ms, &ms, &has_zone, &e) == 0) {
        FUZZ_CHECK(time_option_read(time_text(ms).text, now_ms, &again, &has_zone, &e) == 0 && again == ms,
                   "a time that is printed back means the same");
    }
}

static void run(const uint8_t *p, size_t n)
{
    struct buf copy = {.max = SIZE_MAX};
    struct log_text *text = log_text_new(on_write, &copy);

    for (struct cursor entries = cursor_of(p, n); cursor_left(&entries) > 0;) {
        struct cursor entry = cursor_blob(&entries);

        FUZZ_CHECK(log_text_add(text, entry.p, cursor_left(&entry), NULL) == 0, "any entry has a text");
    }
    log_text_free(text);
    buf_close(&copy);
    run_time(p, n);
}

/* COMMAND is emptied. */
static void put_entry(struct buf *b, struct buf *command)
{
    struct buf entry = {.max = BYTES_MAX};

    batch_put_header(&entry, &(struct batch){.index = 2, .term = 1, .commands = 1});
    buf_put_blob(&entry, command->data, command->len);
    buf_put_blob(b, entry.data, entry.len);
    buf_close(&entry);
    buf_clear(command);
}

/* WHOLE is emptied. */
static void put_in_parts(struct buf *b, struct buf *whole)
{
    struct buf step = {.max = BYTES_MAX};

    command_put_load(&step, &(struct load_command){LOAD_PART, 7, 1, cursor_of(whole->data, whole->len)});
    put_entry(b, &step);
    command_put_load(&step, &(struct load_command){.step = LOAD_RUN, .load = 7, .number = 1});
    put_entry(b, &step);
    buf_close(&step);
    buf_clear(whole);
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const char *const times[] = {"2026-03-05T14:03:10.25+01:00", "yesterday 18:00 UTC", "1h 30m ago",
                                        "@1772719390.25"};
    const struct member_change change = {MEMBER_STATE, 2, 0, MEMBER_STANDBY, cursor_of("a:1", 3)};
    struct buf command = {.max = BYTES_MAX};

    command_put_sql(&command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&command, "DELETE FROM t WHERE a = :a", 26, 1);
    command_put_parameter(&command, "a", 1, &(struct value){.type = VALUE_REAL, .real = 2.5});
    put_in_parts(b, &command);
    seeds_take(s, "parts", b);

    buf_put_u8(&command, 0);
    buf_put_blob(&command, "head", 4);
    buf_put_blob(&command, "DROP TABLE t", 12);
    put_in_parts(b, &command);
    seeds_take(s, "script", b);

    command_put_member(&command, &change, 1);
    put_entry(b, &command);
    command_put_kv_delete(&command, cursor_of("app", 3), cursor_of("key", 3), KV_ALWAYS, 0);
    put_entry(b, &command);
    seeds_take(s, "others", b);
    buf_close(&command);

    for (unsigned i = 0; i < sizeof times / sizeof times[0]; i++) {
        seeds_add(s, (char[]){'t', (char)('0' + i), '\0'}, times[i], strlen(times[i]));
    }
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
