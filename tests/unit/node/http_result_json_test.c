#include "http/sql/result_json.h"

#include <math.h>

#include "tests/unit/test.h"

static struct buf result, out;

static int set_up(void **state)
{
    buf_init(&result, 1024 * 1024);
    buf_init(&out, 1024 * 1024);
    return 0;
}

static int tear_down(void **state)
{
    buf_close(&result);
    buf_close(&out);
    return 0;
}

#define RESULT_TEST(name) TEST_CASE_WITH(name, set_up, tear_down)

static const struct result_json_options plain, associative = {.associative = true},
                                               timings = {.timings = true}, blob_array = {.blob_array = true},
                                               exact = {.exact = true};

static const char *render(const struct result_json_options *options)
{
    struct json j;
    struct error e;
    buf_clear(&out);
    js_init(&j, &out, false);
    if (result_json_write(&j, cursor_of(result.data, result.len), options, &e) != 0) {
        return error_name((int)e.code);
    }
    buf_put_u8(&out, 0);
    return (const char *)out.data;
}

/* Columns as "name type", ended by NULL. */
static size_t begin_rows(uint32_t count, ...)
{
    size_t at = result_put_rows(&result, count);
    va_list args;
    va_start(args, count);
    for (uint32_t i = 0; i < count; i++) {
        const char *name = va_arg(args, const char *), *space = strrchr(name, '|');
        buf_put_blob(&result, name, (size_t)(space - name));
        buf_put_blob(&result, space + 1, strlen(space + 1));
    }
    va_end(args);
    return at;
}

static void row(void)
{
    buf_put_u8(&result, 1);
}

static void end_rows(void)
{
    buf_put_u8(&result, 0);
}

static void integer(int64_t v)
{
    value_put(&result, &(struct value){.type = VALUE_INTEGER, .integer = v});
}

static void real(double v)
{
    value_put(&result, &(struct value){.type = VALUE_REAL, .real = v});
}

static void null(void)
{
    value_put(&result, &(struct value){.type = VALUE_NULL});
}

static void text(const char *s)
{
    value_put(&result, &(struct value){.type = VALUE_TEXT, .bytes = cursor_of(s, strlen(s))});
}

static void blob(const void *p, size_t n)
{
    value_put(&result, &(struct value){.type = VALUE_BLOB, .bytes = cursor_of(p, n)});
}

RESULT_TEST(writes_say_only_what_is_not_zero)
{
    assert_string_equal(render(&plain), "[]");
    result_put_write(&result, 0, 0, 0);
    result_put_write(&result, 0, 7, 1);
    result_put_write(&result, 0, 0, 3);
    result_put_write(&result, 0, -5, 0);
    assert_string_equal(render(&plain),
                        "[{},{\"last_insert_id\":7,\"rows_affected\":1},{\"rows_affected\":3},"
                        "{\"last_insert_id\":-5}]");
    assert_string_equal(render(&associative),
                        "[{\"rows\":null},{\"last_insert_id\":7,\"rows_affected\":1,\"rows\":null},"
                        "{\"rows_affected\":3,\"rows\":null},{\"last_insert_id\":-5,\"rows\":null}]");
}

RESULT_TEST(errors_and_comments)
{
    result_put_statement_error(&result, 5, "no such table: \"t\"");
    result_put_empty(&result, 0);
    assert_string_equal(render(&plain), "[{\"error\":\"no such table: \\\"t\\\"\"},{}]");
    assert_string_equal(render(&associative), "[{\"error\":\"no such table: \\\"t\\\"\"},{\"rows\":[]}]");
    assert_string_equal(render(&timings), "[{\"error\":\"no such table: \\\"t\\\"\"},{}]");
}

RESULT_TEST(timings_are_seconds)
{
    result_put_write(&result, 1500, 0, 0);
    size_t at = begin_rows(1, "a|INT");
    end_rows();
    result_set_elapsed(&result, at, 2000000000);
    assert_string_equal(render(&timings),
                        "[{\"time\":0.0000015},{\"columns\":[\"a\"],\"types\":[\"int\"],\"time\":2}]");
    assert_string_equal(render(&plain), "[{},{\"columns\":[\"a\"],\"types\":[\"int\"]}]");
}

RESULT_TEST(a_read_without_rows_has_columns_and_types_but_no_values)
{
    begin_rows(3, "id|INTEGER", "name|VARCHAR(20)", "x|");
    end_rows();
    assert_string_equal(
        render(&plain),
        "[{\"columns\":[\"id\",\"name\",\"x\"],\"types\":[\"integer\",\"varchar(20)\",\"\"]}]");
    assert_string_equal(render(&associative),
                        "[{\"types\":{\"id\":\"integer\",\"name\":\"varchar(20)\",\"x\":\"\"},\"rows\":[]}]");
}

RESULT_TEST(undeclared_types_are_those_of_the_first_row)
{
    begin_rows(5, "i|", "r|", "t|", "n|", "b|");
    row(), integer(1), real(1.5), text("a"), null(), blob("AB", 2);
    row(), blob("AB", 2), blob("AB", 2), blob("AB", 2), blob("AB", 2), integer(9);
    end_rows();
    assert_string_equal(render(&plain),
                        "[{\"columns\":[\"i\",\"r\",\"t\",\"n\",\"b\"],"
                        "\"types\":[\"integer\",\"real\",\"text\",\"blob\",\"blob\"],"
                        "\"values\":[[1,1.5,\"a\",null,\"QUI=\"],[[65,66],[65,66],[65,66],\"QUI=\",9]]}]");
}

RESULT_TEST(values_keep_their_exact_value)
{
    begin_rows(4, "a|INTEGER", "b|REAL", "c|TEXT", "d|NUMERIC");
    row(), integer(INT64_MAX), real(2.0), text("<\xff>"), null();
    row(), integer(INT64_MIN), real(INFINITY), text(""), integer(9007199254740993);
    end_rows();
    assert_string_equal(
        render(&plain),
        "[{\"columns\":[\"a\",\"b\",\"c\",\"d\"],\"types\":[\"integer\",\"real\",\"text\",\"numeric\"],"
        "\"values\":[[9223372036854775807,2.0,\"\\u003c\\ufffd\\u003e\",null],"
        "[-9223372036854775808,\"Infinity\",\"\",9007199254740993]]}]");
}

RESULT_TEST(booleans_and_times_come_back_as_they_are_stored)
{
    begin_rows(4, "b|BOOLEAN", "d|DATE", "dt|DateTime", "ts|TIMESTAMP");
    row(), integer(1), text("2024-01-02"), text("2024-01-02 03:04:05"), integer(100000000000);
    end_rows();
    assert_says(render(&plain), "[[1,\"2024-01-02\",\"2024-01-02 03:04:05\",100000000000]]");
    assert_says(render(&associative),
                "{\"b\":1,\"d\":\"2024-01-02\",\"dt\":\"2024-01-02 03:04:05\",\"ts\":100000000000}");
}

RESULT_TEST(a_date_type_is_reported_only_if_the_drivers_can_parse_all_values)
{
    static const char *const cases[][3] = {
        {"c|DATETIME", "2024-01-02 03:04:05.12", "datetime"},
        {"c|DATETIME", "2024-01-02T03:04:05-07:30", "datetime"},
        {"c|DATETIME", "2024-01-02 03:04:05+00:00", "text"},
        {"c|DATETIME", "2024-01-02", "text"},
        {"c|TIMESTAMP", "2024-01-02T03:04:05.123456", "timestamp"},
        {"c|TIMESTAMP", "2024-01-02 03:04:05", "text"},
        {"c|DATE", "2024-01-02", "DATE"},
        {"c|DATE", "2024-01-02T00:00:00Z", "date"},
        {"c|DATE", "soon", "text"},
    };
    char expected[40];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        buf_clear(&result);
        begin_rows(1, cases[i][0]);
        row(), null();
        row(), text(cases[i][1]);
        row(), text("2024-01-02T03:04:05Z");
        end_rows();
        snprintf(expected, sizeof expected, "\"types\":[\"%s\"]", cases[i][2]);
        assert_says(render(&plain), expected);
    }
}

RESULT_TEST(milliseconds_and_booleans_are_reported_as_integers_and_seconds_as_times)
{
    begin_rows(3, "s|DATETIME", "ms|DATETIME", "b|BOOLEAN");
    row(), integer(1704164645), integer(100000000000), integer(1);
    end_rows();
    assert_says(render(&plain), "\"types\":[\"datetime\",\"integer\",\"integer\"]");
}

RESULT_TEST(a_blob_never_looks_like_the_text_of_a_text_column)
{
    begin_rows(5, "a|BLOB", "b|TEXT", "c|JSON", "d|NVARCHAR(9)", "e|");
    row(), blob("a", 1), blob("b", 1), blob("c", 1), blob("\xff", 1), blob("e", 1);
    row(), blob("", 0), null(), null(), null(), null();
    end_rows();
    assert_says(render(&plain), "\"values\":[[\"YQ==\",[98],[99],[255],\"ZQ==\"],[\"\",");
    assert_says(render(&blob_array), "\"values\":[[[97],[98],[99],[255],[101]],[[],");
}

RESULT_TEST(a_string_is_base64_exactly_if_the_type_of_its_column_says_blob)
{
    begin_rows(7, "a|BLOB", "b|BLOB", "c|", "d|UUID", "e|UUID", "f|DATE", "g|LONGBLOB");
    row(), blob("A", 1), null(), integer(5), null(), blob("A", 1), blob("A", 1), blob("A", 1);
    row(), null(), blob("A", 1), text("test"), null(), null(), null(), null();
    row(), text("QQ=="), null(), blob("A", 1), blob("A", 1), text("QQ=="), text("QQ=="), real(INFINITY);
    end_rows();
    assert_says(
        render(&plain),
        "\"types\":[\"text\",\"blob\",\"integer\",\"uuid blob\",\"uuid\",\"text\",\"text\"],\"values\":["
        "[[65],null,5,null,[65],[65],[65]],[null,\"QQ==\",\"test\",null,null,null,null],"
        "[\"QQ==\",null,[65],\"QQ==\",\"QQ==\",\"QQ==\",\"Infinity\"]]");
    assert_says(render(&associative), "{\"a\":[65],\"b\":null,");
    assert_says(render(&blob_array), "\"types\":[\"blob\",\"blob\",\"integer\",\"uuid\",");
}

RESULT_TEST(exact_values_look_as_in_sql_whatever_their_column_declares)
{
    begin_rows(4, "b|BOOLEAN", "d|DATE", "t|TEXT", "r|REAL");
    row(), integer(1), text("2024-01-02"), blob("ab", 2), real(2);
    row(), integer(0), integer(1700000000), blob("", 0), real(0.5);
    end_rows();
    assert_says(render(&exact), "\"values\":[[1,\"2024-01-02\",\"x'6162'\",2.0],[0,1700000000,\"x''\",0.5]]");
}

RESULT_TEST(what_is_not_what_its_column_declares_stays_as_it_is)
{
    begin_rows(4, "b|BOOLEAN", "d|DATE", "t|TEXT", "r|REAL");
    row(), integer(2), integer(5), blob("\xff\x00", 2), real(-INFINITY);
    row(), integer(-1), text("2019-06-13 11:49:31.237 +00:00"), blob("ab", 2), real(1e19);
    end_rows();
    assert_says(render(&plain), "\"types\":[\"integer\",\"text\",\"text\",\"real\"],\"values\":["
                                "[2,5,[255,0],\"-Infinity\"],"
                                "[-1,\"2019-06-13 11:49:31.237 +00:00\",[97,98],1e+19]]");
}

RESULT_TEST(associative_rows_are_keyed_in_byte_order_and_the_last_of_a_name_counts)
{
    begin_rows(4, "b|TEXT", "a|INTEGER", "b|REAL", "ab|");
    row(), text("first"), integer(1), real(2.5), text("x");
    row(), text("first"), integer(2), null(), null();
    end_rows();
    assert_string_equal(render(&associative),
                        "[{\"types\":{\"a\":\"integer\",\"ab\":\"text\",\"b\":\"real\"},\"rows\":["
                        "{\"a\":1,\"ab\":\"x\",\"b\":2.5},{\"a\":2,\"ab\":null,\"b\":null}]}]");
}

RESULT_TEST(several_statements_stand_in_order)
{
    result_put_write(&result, 0, 1, 1);
    begin_rows(1, "x|");
    row(), integer(1);
    row(), integer(2);
    end_rows();
    result_put_statement_error(&result, 0, "bad");
    assert_string_equal(render(&plain), "[{\"last_insert_id\":1,\"rows_affected\":1},{\"columns\":[\"x\"],"
                                        "\"types\":[\"integer\"],\"values\":[[1],[2]]},{\"error\":\"bad\"}]");
}

RESULT_TEST(bytes_that_break_the_format_are_an_error)
{
    begin_rows(2, "a|INTEGER", "b|");
    row(), integer(1), text("abc");
    end_rows();
    size_t whole = result.len;
    for (size_t n = 1; n < whole; n++) {
        result.len = n;
        assert_string_equal(render(&plain), "corrupt");
        assert_string_equal(render(&associative), "corrupt");
    }
    result.len = whole;
    result.data[9] = 0xff; /* a column count far beyond the bytes */
    result.data[12] = 0x7f;
    assert_string_equal(render(&plain), "corrupt");
}
