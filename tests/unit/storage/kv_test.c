#include "tests/unit/storage/kit.h"

/* The answer of a reader. */
static const char *get(struct kit *k, const char *ns, const char *key)
{
    uint64_t index;

    return kit_read(k, get_command(ns, key), 0, &index);
}

static const char *list(struct kit *k, const char *prefix, const char *after, uint32_t limit, bool values)
{
    uint64_t index;

    return kit_read(k, list_command("ns", prefix, after, limit, values), 0, &index);
}

KIT_TEST(a_value_is_put_and_got_and_its_version_counts, kit_open_file)
{
    assert_string_equal(get(k, "ns", "a"), "get none");
    assert_string_equal(kit_put(k, "ns", "a", "one"), "put done v1");
    assert_string_equal(kit_put(k, "ns", "a", "two"), "put done v2");
    assert_string_equal(kit_put(k, "ns", "a", "two"), "put done v3");
    assert_string_equal(kit_put(k, "ns", "b", ""), "put done v1");

    assert_string_equal(get(k, "ns", "a"), "get v3 'two'");
    assert_string_equal(get(k, "ns", "b"), "get v1 ''");
    assert_string_equal(get(k, "other", "a"), "get none");
}

KIT_TEST(cas_with_a_stale_version_changes_nothing, kit_open_file)
{
    kit_put(k, "ns", "a", "one");
    kit_put(k, "ns", "a", "two");

    expect_answer(k, put_command("ns", "a", "three", KV_IF_VERSION, 1), "put refused v2");
    assert_string_equal(get(k, "ns", "a"), "get v2 'two'");
    expect_answer(k, put_command("ns", "a", "three", KV_IF_VERSION, 2), "put done v3");
    expect_answer(k, delete_command("ns", "a", KV_IF_VERSION, 2), "delete refused v3");
    expect_answer(k, delete_command("ns", "a", KV_IF_VERSION, 3), "delete done v0 existed");
    expect_answer(k, put_command("ns", "a", "four", KV_IF_VERSION, 3), "put refused v0");
    expect_answer(k, put_command("ns", "a", "four", KV_IF_VERSION, 0), "put refused v0");
    assert_string_equal(get(k, "ns", "a"), "get none");
}

KIT_TEST(conditions_on_presence_hold_only_when_they_should, kit_open_file)
{
    expect_answer(k, put_command("ns", "a", "x", KV_IF_PRESENT, 0), "put refused v0");
    expect_answer(k, put_command("ns", "a", "x", KV_IF_ABSENT, 0), "put done v1");
    expect_answer(k, put_command("ns", "a", "y", KV_IF_ABSENT, 0), "put refused v1");
    expect_answer(k, put_command("ns", "a", "y", KV_IF_PRESENT, 0), "put done v2");
    expect_answer(k, delete_command("ns", "a", KV_IF_ABSENT, 0), "delete refused v2");
    expect_answer(k, delete_command("ns", "b", KV_IF_ABSENT, 0), "delete done v0");
    expect_answer(k, delete_command("ns", "a", KV_IF_PRESENT, 0), "delete done v0 existed");
    expect_answer(k, delete_command("ns", "a", KV_IF_PRESENT, 0), "delete refused v0");
    expect_answer(k, delete_command("ns", "a", KV_ALWAYS, 0), "delete done v0");
}

KIT_TEST(a_version_never_names_two_values_of_a_key, kit_open_file)
{
    kit_put(k, "ns", "a", "1");
    kit_put(k, "ns", "a", "2");
    kit_put(k, "ns", "a", "3");
    kit_put(k, "ns", "b", "1");

    expect_answer(k, delete_command("ns", "a", KV_ALWAYS, 0), "delete done v0 existed");
    assert_string_equal(kit_put(k, "ns", "a", "again"), "put done v4");
    expect_answer(k, delete_command("ns", "b", KV_ALWAYS, 0), "delete done v0 existed");
    assert_string_equal(kit_put(k, "ns", "b", "again"), "put done v4");
    assert_string_equal(kit_put(k, "ns", "c", "new"), "put done v4");
    assert_string_equal(kit_put(k, "other", "a", "new"), "put done v1");
}

KIT_TEST(versions_go_on_after_a_restart, kit_open_file)
{
    kit_put(k, "ns", "a", "1");
    kit_answer(k, delete_command("ns", "a", KV_ALWAYS, 0));

    kit_reopen(k);

    assert_string_equal(kit_put(k, "ns", "a", "2"), "put done v2");
}

static void open_with_keys(struct kit *k)
{
    const char *const keys[] = {"b/2", "a", "b/1", "b", "b/", "b0", "c", "b/\xff", "b/\xff\xff"};

    kit_open_file(k);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        kit_put(k, "ns", keys[i], keys[i]);
    }
    kit_put(k, "nr", "z", "other");
    kit_put(k, "nt", "a", "other");
}

KIT_TEST(a_list_is_in_byte_order_and_within_its_prefix_and_namespace, open_with_keys)
{
    assert_string_equal(list(k, "", NULL, 100, false),
                        "list a v1, b v1, b/ v1, b/1 v1, b/2 v1, b/\xff v1, b/\xff\xff v1, b0 v1, c v1");
    assert_string_equal(list(k, "b/", NULL, 100, false),
                        "list b/ v1, b/1 v1, b/2 v1, b/\xff v1, b/\xff\xff v1");
    assert_string_equal(list(k, "b/\xff", NULL, 100, false), "list b/\xff v1, b/\xff\xff v1");
    assert_string_equal(list(k, "\xff\xff", NULL, 100, false), "list");
    assert_string_equal(list(k, "b0", NULL, 100, true), "list b0 v1 'b0'");
}

KIT_TEST(a_list_goes_on_after_its_cursor_and_says_whether_there_is_more, open_with_keys)
{
    assert_string_equal(list(k, "b/", NULL, 2, false), "list b/ v1, b/1 v1, more");
    assert_string_equal(list(k, "b/", "b/1", 2, false), "list b/2 v1, b/\xff v1, more");
    assert_string_equal(list(k, "b/", "b/\xff", 2, false), "list b/\xff\xff v1");
    assert_string_equal(list(k, "b/", "b/\xff\xff", 2, false), "list");
    assert_string_equal(list(k, "b/", "a", 1, false), "list b/ v1, more");
    assert_string_equal(list(k, "b/", "b", 1, false), "list b/ v1, more");
    assert_string_equal(list(k, "b/", "b/", 1, false), "list b/1 v1, more");
    assert_string_equal(list(k, "b/", "c", 1, false), "list");
    assert_string_equal(list(k, "", "b0", 10, false), "list c v1");
    assert_string_equal(list(k, "", "", 1, false), "list a v1, more");
    assert_string_equal(list(k, "b/", NULL, 5, false),
                        "list b/ v1, b/1 v1, b/2 v1, b/\xff v1, b/\xff\xff v1");
}

KIT_TEST(the_longest_keys_are_listed_and_paged, kit_open_file)
{
    static uint8_t longest[KV_KEY_MAX];
    struct cursor key = cursor_of(longest, sizeof longest);
    struct buf b;
    uint64_t index;
    buf_init(&b, SIZE_MAX);
    memset(longest, 0xff, sizeof longest);
    command_put_kv_put(&b, kit_cursor("ns"), key, kit_cursor("v"), KV_ALWAYS, 0);
    kit_answer(k, b);

    buf_init(&b, SIZE_MAX);
    command_put_kv_list(&b, kit_cursor("ns"), key, NULL, 10, false);
    assert_int_equal(strlen(kit_read(k, b, 0, &index)), strlen("list  v1") + KV_KEY_MAX);
    buf_init(&b, SIZE_MAX);
    command_put_kv_list(&b, kit_cursor("ns"), key, &key, 10, false);
    assert_string_equal(kit_read(k, b, 0, &index), "list");
}

KIT_TEST(a_list_reads_no_more_than_its_range, kit_open_file)
{
    const char *plan =
        kit_query(k, "EXPLAIN QUERY PLAN SELECT key, version, CASE WHEN 1 THEN value END FROM quorate_kv"
                     " WHERE ns = 'n' AND key >= x'00' AND key < x'01' ORDER BY key LIMIT 10");
    assert_says(plan, "'SEARCH quorate_kv USING PRIMARY KEY (ns=? AND key>? AND key<?)'");
    assert_null(strstr(plan, "SCAN"));
}

KIT_TEST(reads_through_the_log_see_the_writes_before_them_in_the_entry, kit_open_file)
{
    kit_add(k, put_command("ns", "a", "one", KV_ALWAYS, 0));
    kit_add(k, get_command("ns", "a"));
    kit_add(k, put_command("ns", "a", "two", KV_IF_VERSION, 1));
    kit_add(k, list_command("ns", "", NULL, 5, true));
    expect_results(k, "put done v1", "get v1 'one'", "put done v2", "list a v2 'two'", NULL);
}

KIT_TEST(a_write_on_a_reader_is_refused, kit_open_file)
{
    uint64_t index;

    assert_string_equal(kit_read(k, put_command("ns", "a", "v", KV_ALWAYS, 0), 0, &index),
                        "failed invalid: attempt to change database via query operation");
    assert_string_equal(get(k, "ns", "a"), "get none");
}

KIT_TEST(a_list_over_the_limit_of_a_result_is_an_error, kit_open_file)
{
    static char value[40000];
    k->config.result_max = STORE_RESULT_MIN;
    kit_reopen(k);
    memset(value, 'v', sizeof value - 1);
    kit_put(k, "ns", "a", value);
    kit_put(k, "ns", "b", value);

    assert_string_equal(list(k, "", NULL, 10, true),
                        "failed too_big: the result is larger than the limit of 65536 bytes");
    assert_string_equal(list(k, "", NULL, 10, false), "list a v1, b v1");
}
