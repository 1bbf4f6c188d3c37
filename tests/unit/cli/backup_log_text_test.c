/* What quorate backup log says of each kind of command. */
#include "backup/restore/log_text.h"

#include "storage/transfer/script_parts.h"
#include "tests/unit/storage/kit.h"

struct scene {
    struct log_text *text;
    struct buf told; /* "KIND: TEXT\n" for each write */
};

static void on_write(void *ctx, const struct logged_write *write)
{
    buf_printf(ctx, "%s: %.*s\n", write->kind, (int)cursor_left(&write->text), (const char *)write->text.p);
}

static void open_scene(struct scene *s)
{
    buf_init(&s->told, SIZE_MAX);
    s->text = log_text_new(on_write, &s->told);
}

static void close_scene(struct scene *s)
{
    log_text_free(s->text);
    buf_close(&s->told);
}

#define SCENE(name) TEST_CASE_OPENED(name, struct scene, s, open_scene(s), close_scene(s))

/* What an entry with this command is told as. */
static const char *text_of(struct scene *s, struct buf command)
{
    struct buf entry = {.max = SIZE_MAX};

    batch_put_header(&entry, &(struct batch){.index = 2, .term = 1, .commands = 1});
    buf_put_blob(&entry, command.data, command.len);
    buf_clear(&s->told);
    assert_int_equal(log_text_add(s->text, entry.data, entry.len, NULL), 0);
    buf_put_u8(&s->told, 0);
    buf_close(&entry);
    buf_close(&command);
    return (const char *)s->told.data;
}

SCENE(a_statement_has_its_parameters_behind_it)
{
    struct buf command = {.max = SIZE_MAX};

    command_put_sql(&command, COMMAND_SQL_REQUEST, 0, 1);
    command_put_statement(&command, "CALL p(?, :b, ?)", 16, 3);
    command_put_parameter(&command, NULL, 0, &(struct value){.type = VALUE_INTEGER, .integer = -7});
    command_put_parameter(&command, "b", 1, &(struct value){.type = VALUE_TEXT, .bytes = kit_cursor("Ada")});
    command_put_parameter(&command, NULL, 0, &(struct value){.type = VALUE_BLOB, .bytes = kit_cursor("xy")});

    assert_string_equal(text_of(s, command), "sql: CALL p(?, :b, ?) -- -7, b='Ada', (2 bytes)\n");
    assert_string_equal(text_of(s, TOGETHER("A", "B")), "transaction: A\ntransaction: B\n");
}

SCENE(keys_are_told_without_values_and_reads_not_at_all)
{
    assert_string_equal(text_of(s, put_command("app", "k", "secret", KV_ALWAYS, 0)),
                        "key: kv put app k (6 bytes)\n");
    assert_string_equal(text_of(s, delete_command("app", "k", KV_ALWAYS, 0)), "key: kv delete app k\n");
    assert_string_equal(text_of(s, get_command("app", "k")), "");
    assert_string_equal(text_of(s, QUERY("SELECT 1")), "");
}

SCENE(a_command_in_parts_is_told_when_it_runs)
{
    struct buf whole = EXECUTE("DROP TABLE orders");

    assert_string_equal(text_of(s, step_command(LOAD_PART, 7, 2, whole.data + 15, whole.len - 15)), "");
    assert_string_equal(text_of(s, step_command(LOAD_PART, 8, 1, "other", 5)), "");
    assert_string_equal(text_of(s, step_command(LOAD_PART, 7, 1, whole.data, 15)), "");
    assert_string_equal(text_of(s, step_command(LOAD_PART, 7, 1, whole.data, 15)), "");

    assert_string_equal(text_of(s, step_command(LOAD_RUN, 7, 2, NULL, 0)), "sql: DROP TABLE orders\n");
    assert_non_null(strstr(text_of(s, step_command(LOAD_RUN, 8, 2, NULL, 0)), "unknown: "));
    buf_close(&whole);
}

SCENE(a_script_in_parts_is_told_piece_by_piece)
{
    struct buf whole = {.max = SIZE_MAX};

    script_parts_put_head(&whole, NULL);
    buf_put_blob(&whole, "A;", 2);
    buf_put_blob(&whole, "B;", 2);
    buf_put_blob(&whole, "", 0);
    text_of(s, step_command(LOAD_PART, 7, 1, whole.data, whole.len));

    assert_string_equal(text_of(s, step_command(LOAD_RUN, 7, 1, NULL, 0)),
                        "transaction: A;\ntransaction: B;\n");
    buf_close(&whole);
}
