#include "cli/terminal/args.h"
#include "tests/unit/test.h"

static const struct args_option options[] = {
    {"name", ARGS_TEXT, "TEXT", "nobody", 0, 0, "a text"},
    {"count", ARGS_NUMBER, "N", NULL, 1, INT64_MAX, "a number"},
    {"size", ARGS_SIZE, "BYTES", "4K", 0, 1 << 30, "a size"},
    {"wait", ARGS_TIME, "TIME", NULL, 0, 86400000, "a time"},
    {"loud", ARGS_FLAG, NULL, NULL, 0, 0, "a flag"},
};

enum { WORDS_MAX = 64 };

/* What was read last. */
static struct args a;
static struct error e;

static int tear_down(void **state)
{
    args_close(&a);
    return 0;
}

#define ARGS_TEST(name) TEST_CASE_WITH(name, NULL, tear_down)

/* Parses a line of words between spaces. */
static int try_with(const struct args_option *table, unsigned count, const char *line)
{
    static char text[512];
    static char *words[WORDS_MAX];
    char *save = NULL;
    int n = 0;

    snprintf(text, sizeof text, "%s", line);
    for (char *w = strtok_r(text, " ", &save); w != NULL && n < WORDS_MAX; w = strtok_r(NULL, " ", &save)) {
        words[n++] = w;
    }
    args_close(&a);
    return args_parse(&a, table, count, n, words, &e);
}

static void parse_with(const struct args_option *table, unsigned count, const char *line)
{
    if (try_with(table, count, line) != 0) {
        fail_msg("%s: %s", line, e.text);
    }
}

static void parse(const char *line)
{
    parse_with(options, sizeof options / sizeof options[0], line);
}

static void expect_refused(const char *line, const char *text)
{
    assert_int_equal(try_with(options, sizeof options / sizeof options[0], line), Q_INVALID);
    assert_string_equal(e.text, text);
}

ARGS_TEST(words_and_options_may_come_in_any_order)
{
    parse("one --name x two --count=3 three --loud");
    assert_int_equal(a.word_count, 3);
    assert_string_equal(a.words[0], "one");
    assert_string_equal(a.words[2], "three");
    assert_string_equal(args_text(&a, "name"), "x");
    assert_int_equal(args_number(&a, "count"), 3);
    assert_true(args_flag(&a, "loud"));
}

ARGS_TEST(what_is_not_given_has_its_default)
{
    parse("");
    assert_string_equal(args_text(&a, "name"), "nobody");
    assert_false(args_given(&a, "name"));
    assert_null(args_text(&a, "count"));
    assert_int_equal(args_number(&a, "size"), 4096);
    assert_int_equal(args_number(&a, "timeout"), 10000);
    assert_false(args_flag(&a, "json"));
}

ARGS_TEST(everything_behind_two_dashes_is_a_word)
{
    parse("one -- --name -x --");
    assert_int_equal(a.word_count, 4);
    assert_int_equal(a.tail, 1);
    assert_string_equal(a.words[1], "--name");
    assert_string_equal(a.words[3], "--");
}

ARGS_TEST(a_lone_dash_is_a_word)
{
    parse("ns key -");
    assert_int_equal(a.word_count, 3);
    assert_int_equal(a.tail, 3);
}

ARGS_TEST(endpoints_add_up)
{
    parse("--endpoint http://a:1 --endpoint=http://b:2");
    assert_int_equal(a.endpoint_count, 2);
    assert_string_equal(a.endpoints[1], "http://b:2");
}

ARGS_TEST(a_letter_stands_for_an_option_that_may_be_repeated)
{
    static const struct args_option own[] = {{"file", ARGS_TEXTS, "FILE", NULL, 0, 0, "read it"},
                                             {"param", ARGS_TEXTS, "P", NULL, 0, 0, "a value"}};
    parse_with(own, 2, "-f one --param x=1 --file two --param=y=2 word");
    assert_string_equal(args_value(&a, "file", 0), "one");
    assert_string_equal(args_value(&a, "file", 1), "two");
    assert_string_equal(args_value(&a, "param", 1), "y=2");
    assert_null(args_value(&a, "param", 2));
    assert_int_equal(a.word_count, 1);
}

ARGS_TEST(a_second_value_is_refused_unless_it_is_the_same)
{
    parse("--name a --loud --name=a --loud --wait 60 --wait 1m --count 1 --count 1");
    assert_string_equal(args_text(&a, "name"), "a");
    assert_int_equal(args_number(&a, "wait"), 60000);
    assert_null(args_value(&a, "name", 1));

    static const char *const lines[] = {"--name a --name b", "--name nobody --name=", "--count 1 x --count 2",
                                        "--timeout 1s --timeout 1m", "--user a --user b"};
    for (unsigned i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_int_equal(try_with(options, sizeof options / sizeof options[0], lines[i]), Q_INVALID);
        assert_non_null(strstr(e.text, "twice"));
        assert_memory_equal(e.text, lines[i], strcspn(lines[i], " "));
    }
}

ARGS_TEST(the_values_of_a_list_add_up)
{
    static const struct args_option own[] = {{"tables", ARGS_LIST, "A,B", "none", 0, 0, "a list"}};

    parse_with(own, 1, "--tables a --tables a");
    assert_string_equal(args_text(&a, "tables"), "a");
    assert_int_equal(args_check_one(&a, "tables", &e), 0);

    parse_with(own, 1, "--tables a,b --tables c --tables=c --tables d");
    assert_string_equal(args_text(&a, "tables"), "a,b,c,d");
    assert_int_equal(args_check_one(&a, "tables", &e), Q_INVALID);
}

ARGS_TEST(times_and_sizes_know_their_units)
{
    static const struct {
        const char *line, *name;
        int64_t number;
    } rows[] = {{"--wait 250ms", "wait", 250},     {"--wait 1.5", "wait", 1500},
                {"--wait 2m", "wait", 120000},     {"--wait 3s", "wait", 3000},
                {"--size 64k", "size", 64 * 1024}, {"--size 1.5K", "size", 1536},
                {"--size 17", "size", 17},         {"--timeout 1h", "timeout", 3600000}};

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        print_message("%s\n", rows[i].line);
        parse(rows[i].line);
        assert_int_equal(args_number(&a, rows[i].name), rows[i].number);
    }
}

ARGS_TEST(large_whole_numbers_are_exact)
{
    parse("--count 9223372036854775807");
    assert_true(args_number(&a, "count") == INT64_MAX);
}

ARGS_TEST(mistakes_are_named)
{
    expect_refused("--nmae x", "unknown option --nmae: did you mean --name?");
    expect_refused("--nmae=x", "unknown option --nmae: did you mean --name?");
    expect_refused("--colour x", "unknown option --colour");
    expect_refused("-count", "unknown option -count: write --count");
    expect_refused("-x", "unknown option -x (write -- before words that begin with -)");
    expect_refused("--name", "--name needs a value (TEXT)");
    expect_refused("--loud=yes", "--loud takes no value");
    expect_refused("--count 0", "--count: \"0\" is not a number from 1 to 9223372036854775807");
    expect_refused("--count 1.5", "--count: \"1.5\" is not a number from 1 to 9223372036854775807");
    expect_refused("--count 99999999999999999999",
                   "--count: \"99999999999999999999\" is not a number from 1 to 9223372036854775807");
    expect_refused("--count x", "--count: \"x\" is not a number from 1 to 9223372036854775807");
    expect_refused("--size 5T",
                   "--size: \"5T\" is not a size from 0 to 1073741824 bytes (K, M and G are understood)");
    expect_refused("--wait nan",
                   "--wait: \"nan\" is not a time from 0 to 86400000 milliseconds (write 250ms, 10s or 2m)");
    expect_refused(
        "--wait 1e300s",
        "--wait: \"1e300s\" is not a time from 0 to 86400000 milliseconds (write 250ms, 10s or 2m)");
}

ARGS_TEST(a_command_may_have_its_own_timeout)
{
    static const struct args_option own[] = {{"timeout", ARGS_TIME, "TIME", "60s", 1, 100000, "another"}};
    parse_with(own, 1, "");
    assert_int_equal(args_number(&a, "timeout"), 60000);
}
