#include "storage/command/command.h"
#include "tests/unit/storage/kit.h"

static int decode(const struct buf *b, struct command *command, struct error *e)
{
    /* In memory of its exact size, so that the sanitizer sees a read past the end. */
    void *copy = malloc(b->len ? b->len : 1);
    if (b->len) {
        memcpy(copy, b->data, b->len);
    }
    int rc = command_decode(copy, b->len, command, e);
    free(copy);
    return rc;
}

static void put_every_kind_of_parameter(struct buf *b)
{
    const struct value values[] = {
        {.type = VALUE_NULL},
        {.type = VALUE_INTEGER, .integer = INT64_MIN},
        {.type = VALUE_REAL, .real = -0.5},
        {.type = VALUE_TEXT, .bytes = kit_cursor("grün")},
        {.type = VALUE_BLOB, .bytes = cursor_of("\0\xff", 2)},
    };

    command_put_sql(b, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, 2);
    command_put_statement(b, "SELECT 1", 8, 5);
    for (size_t i = 0; i < 5; i++) {
        command_put_parameter(b, i == 1 ? "name" : "", i == 1 ? 4 : 0, &values[i]);
    }
    command_put_statement(b, "", 0, 0);
}

struct scene {
    struct buf b; /* what is decoded */
    struct command command;
    struct error e;
};

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, buf_init(&s->b, SIZE_MAX), buf_close(&s->b))

SCENE_TEST(an_sql_command_is_read_back_as_it_was_put)
{
    struct cursor name;
    put_every_kind_of_parameter(&s->b);

    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);

    assert_int_equal(s->command.op, COMMAND_SQL_EXECUTE);
    assert_int_equal(s->command.flags, COMMAND_TRANSACTION);
    assert_int_equal(s->command.statements, 2);
    struct command_sql first = command_statement(&s->command.statement);
    assert_int_equal(cursor_left(&first.sql), 8);
    assert_memory_equal(first.sql.p, "SELECT 1", 8);
    assert_int_equal(first.parameters, 5);
    assert_int_equal(command_parameter(&first.parameter, &name).type, VALUE_NULL);
    assert_int_equal(cursor_left(&name), 0);
    assert_true(command_parameter(&first.parameter, &name).integer == INT64_MIN);
    assert_int_equal(cursor_left(&name), 4);
    assert_memory_equal(name.p, "name", 4);
    assert_true(command_parameter(&first.parameter, &name).real == -0.5);
    struct value v = command_parameter(&first.parameter, &name);
    assert_int_equal(v.type, VALUE_TEXT);
    assert_memory_equal(v.bytes.p, "grün", 5);
    v = command_parameter(&first.parameter, &name);
    assert_int_equal(v.type, VALUE_BLOB);
    assert_int_equal(cursor_left(&v.bytes), 2);
    struct command_sql second = command_statement(&s->command.statement);
    assert_int_equal(cursor_left(&second.sql), 0);
    assert_int_equal(cursor_left(&s->command.statement), 0);
}

SCENE_TEST(kv_commands_are_read_back_as_they_were_put)
{
    struct cursor after = kit_cursor("k5");

    command_put_kv_put(&s->b, kit_cursor("ns"), kit_cursor("key"), kit_cursor("value"), KV_IF_VERSION, 7);
    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);
    assert_int_equal(s->command.op, COMMAND_KV_PUT);
    assert_memory_equal(s->command.kv.ns.p, "ns", 2);
    assert_memory_equal(s->command.kv.key.p, "key", 3);
    assert_int_equal(s->command.kv.condition, KV_IF_VERSION);
    assert_int_equal(s->command.kv.version, 7);
    assert_int_equal(cursor_left(&s->command.kv.value), 5);

    buf_clear(&s->b);
    command_put_kv_delete(&s->b, kit_cursor("ns"), kit_cursor("key"), KV_IF_PRESENT, 0);
    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);
    assert_int_equal(s->command.op, COMMAND_KV_DELETE);
    assert_int_equal(s->command.kv.condition, KV_IF_PRESENT);

    buf_clear(&s->b);
    command_put_kv_get(&s->b, kit_cursor("ns"), kit_cursor("key"));
    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);
    assert_int_equal(s->command.op, COMMAND_KV_GET);

    buf_clear(&s->b);
    command_put_kv_list(&s->b, kit_cursor("ns"), kit_cursor(""), &after, 10, true);
    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);
    assert_int_equal(s->command.op, COMMAND_KV_LIST);
    assert_true(s->command.kv.has_after && s->command.kv.with_values);
    assert_memory_equal(s->command.kv.after.p, "k5", 2);
    assert_int_equal(s->command.kv.limit, 10);
}

static void put_example(struct buf *b, int which)
{
    const struct member_change member = {MEMBER_ADMIT, 4, 7, MEMBER_AUTO, kit_cursor("d:1")};
    struct cursor after = kit_cursor("k5");

    buf_clear(b);
    switch (which) {
    case 0: put_every_kind_of_parameter(b); break;
    case 1:
        command_put_kv_put(b, kit_cursor("ns"), kit_cursor("key"), kit_cursor("value"), KV_IF_VERSION, 7);
        break;
    case 2: command_put_kv_delete(b, kit_cursor("ns"), kit_cursor("key"), KV_ALWAYS, 0); break;
    case 3: command_put_kv_get(b, kit_cursor("ns"), kit_cursor("key")); break;
    case 4: command_put_kv_list(b, kit_cursor("ns"), kit_cursor("p"), &after, 10, true); break;
    case 5: command_put_member(b, &member, 1); break;
    }
}

SCENE_TEST(a_command_that_ends_early_or_late_is_corrupt)
{
    for (int which = 0; which < 6; which++) {
        put_example(&s->b, which);
        assert_int_equal(decode(&s->b, &s->command, &s->e), 0);
        size_t whole = s->b.len;
        for (s->b.len = 0; s->b.len < whole; s->b.len++) {
            assert_int_equal(decode(&s->b, &s->command, &s->e), Q_CORRUPT);
        }
        buf_put_u8(&s->b, 0);
        assert_int_equal(decode(&s->b, &s->command, &s->e), Q_CORRUPT);
    }
}

SCENE_TEST(every_unknown_version_op_and_flag_is_a_mismatch)
{
    for (int which = 0; which < 6; which++) {
        for (unsigned byte = 0; byte < 256; byte++) {
            put_example(&s->b, which);
            s->b.data[0] = (uint8_t)byte;
            assert_int_equal(decode(&s->b, &s->command, &s->e), byte == COMMAND_FORMAT ? 0 : Q_MISMATCH);

            put_example(&s->b, which);
            s->b.data[1] = (uint8_t)byte;
            bool known = (byte >= 1 && byte <= 3) || (byte >= 10 && byte <= 13) || (byte >= 20 && byte <= 22);
            if (!known) {
                assert_int_equal(decode(&s->b, &s->command, &s->e), Q_MISMATCH);
            }
        }
        for (unsigned bit = 0; bit < 16; bit++) {
            put_example(&s->b, which);
            put_le16(s->b.data + 2, (uint16_t)(1u << bit));
            bool lacks = ((1u << bit) & (COMMAND_KEYED | COMMAND_SENT)) != 0 ? command_takes_key(&s->b)
                         : ((1u << bit) & (COMMAND_RECORDED | COMMAND_CHECKED)) != 0
                             ? s->b.data[1] == COMMAND_SQL_REQUEST
                             : ((1u << bit) & (COMMAND_RIGHTS | COMMAND_STREAM)) != 0 &&
                                   s->b.data[1] <= COMMAND_SQL_REQUEST;
            if (lacks) { /* what the flag announces */
                assert_int_not_equal(decode(&s->b, &s->command, &s->e), 0);
            } else {
                assert_int_equal(decode(&s->b, &s->command, &s->e),
                                 which == 0 && (bit == 0 || bit == 4) ? 0 : Q_MISMATCH);
            }
        }
    }
}

SCENE_TEST(an_unknown_condition_is_a_mismatch)
{
    command_put_kv_delete(&s->b, kit_cursor("ns"), kit_cursor("key"), (enum kv_condition)4, 0);

    assert_int_equal(decode(&s->b, &s->command, &s->e), Q_MISMATCH);
}

SCENE_TEST(a_version_without_its_condition_is_corrupt)
{
    command_put_kv_delete(&s->b, kit_cursor("ns"), kit_cursor("key"), KV_IF_ABSENT, 1);

    assert_int_equal(decode(&s->b, &s->command, &s->e), Q_CORRUPT);
}

static int decode_put(struct scene *s, const char *ns, size_t ns_len, size_t key_len)
{
    static char key[KV_KEY_MAX + 1];

    memset(key, 'k', sizeof key);
    buf_clear(&s->b);
    command_put_kv_put(&s->b, cursor_of(ns, ns_len), cursor_of(key, key_len), kit_cursor("v"), KV_ALWAYS, 0);
    return decode(&s->b, &s->command, &s->e);
}

SCENE_TEST(namespaces_and_keys_have_bounds_that_the_error_names)
{
    char ns[KV_NAMESPACE_MAX + 1];
    memset(ns, 'n', sizeof ns);

    assert_int_equal(decode_put(s, ns, KV_NAMESPACE_MAX, KV_KEY_MAX), 0);
    assert_int_equal(decode_put(s, ns, 1, 1), 0);
    assert_int_equal(decode_put(s, "Az09_.-", 7, 1), 0);

    assert_int_equal(decode_put(s, ns, KV_NAMESPACE_MAX + 1, 1), Q_INVALID);
    assert_string_equal(s->e.text, "a namespace has 1 to 128 bytes, this one has 129");
    assert_int_equal(decode_put(s, ns, 0, 1), Q_INVALID);
    assert_int_equal(decode_put(s, "a/b", 3, 1), Q_INVALID);
    assert_int_equal(decode_put(s, "a\0b", 3, 1), Q_INVALID);
    assert_int_equal(decode_put(s, ns, 1, 0), Q_INVALID);
    assert_int_equal(decode_put(s, ns, 1, KV_KEY_MAX + 1), Q_INVALID);
    assert_string_equal(s->e.text, "a key has 1 to 4096 bytes, this one has 4097");
}

SCENE_TEST(a_list_has_a_limit_within_bounds)
{
    const struct {
        uint32_t limit;
        int rc;
    } cases[] = {
        {0, Q_INVALID}, {1, 0}, {KV_LIST_MAX, 0}, {KV_LIST_MAX + 1, Q_INVALID}, {UINT32_MAX, Q_INVALID}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        buf_clear(&s->b);
        command_put_kv_list(&s->b, kit_cursor("ns"), kit_cursor(""), NULL, cases[i].limit, false);
        assert_int_equal(decode(&s->b, &s->command, &s->e), cases[i].rc);
    }
}

SCENE_TEST(counts_beyond_their_bounds_are_corrupt_and_take_no_memory)
{
    command_put_sql(&s->b, COMMAND_SQL_QUERY, 0, 0);
    assert_int_equal(decode(&s->b, &s->command, &s->e), Q_CORRUPT);
    buf_clear(&s->b);
    command_put_sql(&s->b, COMMAND_SQL_QUERY, 0, UINT32_MAX);
    command_put_statement(&s->b, "x", 1, 0);
    assert_int_equal(decode(&s->b, &s->command, &s->e), Q_CORRUPT);
    buf_clear(&s->b);
    command_put_sql(&s->b, COMMAND_SQL_QUERY, 0, 1);
    command_put_statement(&s->b, "x", 1, UINT32_MAX);
    assert_int_equal(decode(&s->b, &s->command, &s->e), Q_CORRUPT);
}

static int decode_text(struct scene *s, const char *sql, size_t n)
{
    buf_clear(&s->b);
    command_put_sql(&s->b, COMMAND_SQL_QUERY, 0, 1);
    command_put_statement(&s->b, sql, n, 0);
    int rc = command_decode(s->b.data, s->b.len, &s->command, &s->e);
    return rc == 0 ? command_check_texts(&s->command, &s->e) : rc;
}

SCENE_TEST(sql_that_is_not_text_is_refused_by_name)
{
    assert_int_equal(decode_text(s, "\xf0\x9f\x90\xa2 \xe2\x82\xac \xc3\xa9", 11), 0);

    assert_int_equal(decode_text(s, "a\0b", 3), Q_INVALID);
    assert_string_equal(s->e.text, "the SQL text holds a NUL byte");
    const char *const bad[] = {"\x80",     "\xc3",         "\xc0\x80",         "\xe0\x80\x80", "\xed\xa0\x80",
                               "\xf5\x80", "\xf4\x90\x80", "\xf0\x80\x80\x80", "\xe2\x82",     "\xe2\x82x"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(decode_text(s, bad[i], strlen(bad[i])), Q_INVALID);
        assert_string_equal(s->e.text, "the SQL text is not UTF-8");
    }
}

TEST_CASE(what_fails_leaves_the_output_alone)
{
    struct command command = {.statements = 4711};
    struct error e;

    assert_int_equal(command_decode("\1\1", 2, &command, &e), Q_CORRUPT);
    assert_int_equal(command_decode(NULL, 0, &command, &e), Q_CORRUPT);

    assert_int_equal(command.statements, 4711);
}

TEST_CASE(only_queries_gets_and_lists_are_known_to_read)
{
    assert_true(command_reads(COMMAND_SQL_QUERY));
    assert_true(command_reads(COMMAND_KV_GET));
    assert_true(command_reads(COMMAND_KV_LIST));
    assert_false(command_reads(COMMAND_SQL_EXECUTE));
    assert_false(command_reads(COMMAND_SQL_REQUEST));
    assert_false(command_reads(COMMAND_KV_PUT));
    assert_false(command_reads(COMMAND_KV_DELETE));
}

SCENE_TEST(changes_of_members_are_read_back_as_they_were_put)
{
    const struct member_change both[] = {
        {MEMBER_STATE, 3, 0, MEMBER_LEAVING, kit_cursor("c:1")},
        {MEMBER_ADMIT, INT64_MAX, UINT64_MAX, MEMBER_AUTO, kit_cursor("d:1")}};
    command_put_member(&s->b, both, 2);

    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);

    assert_int_equal(s->command.op, COMMAND_MEMBER);
    assert_false(command_reads(s->command.op));
    assert_int_equal(s->command.changes, 2);
    assert_int_equal(s->command.change[0].kind, MEMBER_STATE);
    assert_int_equal(s->command.change[0].state, MEMBER_LEAVING);
    assert_int_equal(s->command.change[1].kind, MEMBER_ADMIT);
    assert_true(s->command.change[1].id == INT64_MAX);
    assert_true(s->command.change[1].incarnation == UINT64_MAX);
    assert_int_equal(cursor_left(&s->command.change[1].address), 3);
    assert_memory_equal(s->command.change[1].address.p, "d:1", 3);
}

static int decode_load(struct scene *s, struct load_command load)
{
    buf_clear(&s->b);
    command_put_load(&s->b, &load);
    return command_decode(s->b.data, s->b.len, &s->command, NULL);
}

SCENE_TEST(a_step_of_a_load_comes_back_as_it_was)
{
    static uint8_t bytes[LOAD_PIECE_MAX + 1];
    struct cursor piece = cursor_of(bytes, LOAD_PIECE_MAX), nothing = {NULL, NULL, false};

    assert_int_equal(decode_load(s, (struct load_command){LOAD_BEGIN, UINT64_MAX, 0, nothing}), 0);
    assert_int_equal(s->command.op, COMMAND_LOAD);
    assert_false(command_reads(s->command.op));
    assert_int_equal(s->command.load.step, LOAD_BEGIN);
    assert_true(s->command.load.load == UINT64_MAX);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_PIECE, 5, 7, piece}), 0);
    assert_int_equal(s->command.load.number, 7);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_FINISH, 5, 9, nothing}), 0);
    assert_int_equal(s->command.load.number, 9);
}

SCENE_TEST(a_key_belongs_to_its_scope_and_request)
{
    static const struct {
        const char *scope, *key, *value;
        bool same_name, same_request;
    } cases[] = {{"POST /a", "k", "v", true, true},
                 {"POST /a", "l", "v", false, true},
                 {"POST /b", "k", "v", false, true},
                 {"POST /ak", "", "v", false, true},
                 {"POST /a", "k", "w", true, false}};
    struct command first = {0}, c;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        buf_clear(&s->b);
        command_put_kv_put(&s->b, kit_cursor("ns"), kit_cursor("key"), kit_cursor(cases[i].value), KV_ALWAYS,
                           0);
        command_add_key(&s->b, cases[i].scope, cases[i].key, strlen(cases[i].key), i % 2);
        assert_int_equal(command_decode(s->b.data, s->b.len, &c, NULL), 0);
        assert_int_equal(c.op, COMMAND_KV_PUT);
        assert_int_equal(c.flags, COMMAND_KEYED);
        assert_int_equal(c.key.only_rows, i % 2);
        assert_int_equal(cursor_left(&c.kv.value), 1);
        first = i == 0 ? c : first;
        assert_int_equal(memcmp(c.key.name, first.key.name, sizeof c.key.name) == 0, cases[i].same_name);
        assert_int_equal(memcmp(c.key.request, first.key.request, sizeof c.key.request) == 0,
                         cases[i].same_request);
    }
    assert_int_equal(command_decode(s->b.data, s->b.len - 1, &c, NULL), Q_CORRUPT);
}

SCENE_TEST(a_recount_names_tables_by_their_hash)
{
    struct recount_command given = {.count = 2, .table = {5, UINT64_MAX}};

    command_put_recount(&s->b, &given);
    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), 0);
    assert_int_equal(s->command.op, COMMAND_RECOUNT);
    assert_false(command_reads(s->command.op));
    assert_int_equal(s->command.recount.count, 2);
    assert_true(s->command.recount.table[1] == UINT64_MAX);
    assert_int_equal(command_decode(s->b.data, s->b.len - 1, &s->command, NULL), Q_CORRUPT);
    put_le32(s->b.data + 4, RECOUNT_TABLES_MAX + 1);
    assert_int_equal(command_decode(s->b.data, s->b.len, &s->command, NULL), Q_CORRUPT);
}

SCENE_TEST(a_step_of_a_load_out_of_bounds_is_refused)
{
    static uint8_t bytes[LOAD_PIECE_MAX + 1];
    struct cursor piece = cursor_of(bytes, 1), nothing = cursor_of(bytes, 0),
                  large = cursor_of(bytes, LOAD_PIECE_MAX + 1);

    assert_int_equal(decode_load(s, (struct load_command){LOAD_ADD + 1, 5, 0, nothing}), Q_MISMATCH);
    assert_int_equal(decode_load(s, (struct load_command){0, 5, 0, nothing}), Q_MISMATCH);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_BEGIN, 0, 0, nothing}), Q_CORRUPT);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_PIECE, 5, 0, piece}), Q_CORRUPT);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_PIECE, 5, UINT64_MAX, piece}), Q_CORRUPT);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_PIECE, 5, 1, nothing}), Q_CORRUPT);
    assert_int_equal(decode_load(s, (struct load_command){LOAD_PIECE, 5, 1, large}), Q_CORRUPT);
}

static int decode_member(struct scene *s, struct member_change change, unsigned count)
{
    buf_clear(&s->b);
    command_put_member(&s->b, &change, count);
    return decode(&s->b, &s->command, &s->e);
}

SCENE_TEST(a_change_of_a_member_that_makes_no_sense_is_refused)
{
    const struct member_change good = {MEMBER_ADMIT, 4, 7, MEMBER_AUTO, kit_cursor("d:1")};
    struct member_change bad = good;
    char long_one[MEMBER_ADDRESS_MAX + 2];
    assert_int_equal(decode_member(s, good, 1), 0);

    assert_int_equal(decode_member(s, good, 0), Q_CORRUPT);
    bad.id = 0;
    assert_int_equal(decode_member(s, bad, 1), Q_INVALID);
    bad.id = (uint64_t)INT64_MAX + 1;
    assert_int_equal(decode_member(s, bad, 1), Q_INVALID);
    bad = good;
    bad.kind = (enum member_change_kind)4;
    assert_int_equal(decode_member(s, bad, 1), Q_MISMATCH);
    bad = good;
    bad.state = (enum member_state)6;
    assert_int_equal(decode_member(s, bad, 1), Q_MISMATCH);
    bad = good;
    bad.address = kit_cursor("d: 1");
    assert_int_equal(decode_member(s, bad, 1), Q_INVALID);
    bad.address = kit_cursor("");
    assert_int_equal(decode_member(s, bad, 1), Q_INVALID);
    memset(long_one, 'a', sizeof long_one);
    bad.address = cursor_of(long_one, MEMBER_ADDRESS_MAX + 1);
    assert_int_equal(decode_member(s, bad, 1), Q_INVALID);
    bad.address = cursor_of(long_one, MEMBER_ADDRESS_MAX);
    assert_int_equal(decode_member(s, bad, 1), 0);
}
