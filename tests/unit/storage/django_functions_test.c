/* The functions of Django. tests/scripts/django_functions compares them with Django itself. */
#include "tests/unit/storage/kit.h"

static void expect_in(struct kit *k, bool writes, const char *expression, const char *shown)
{
    char sql[400], rows[400];

    snprintf(sql, sizeof sql, "SELECT (%s) AS v", expression);
    snprintf(rows, sizeof rows, "%s%s", strncmp(shown, "error", 5) == 0 ? "" : "rows v | ", shown);
    if (writes) {
        expect_answer(k, REQUEST(sql), rows);
    } else {
        expect_read(k, sql, rows);
    }
}

static void expect_gives(struct kit *k, const char *expression, const char *shown)
{
    expect_in(k, true, expression, shown);
    expect_in(k, false, expression, shown);
}

KIT_TEST(dates_are_taken_apart_and_truncated, kit_open_file)
{
    expect_gives(k, "django_date_extract('week', '2021-01-03')", "53");
    expect_gives(k, "django_date_extract('iso_year', '2024-12-30 00:00:00')", "2025");
    expect_gives(k, "django_date_extract('week_day', '1969-12-28')", "1");
    expect_gives(k, "django_date_extract('day', '1900-02-29')", "NULL");
    expect_gives(k, "django_date_extract('hour', '2000-02-29')", "error cannot extract...");
    expect_gives(k, "django_time_extract('second', '01:02:03.5')", "3");
    expect_gives(k, "django_date_trunc('quarter', '0987-06-05', NULL, NULL)", "'0987-04-01'");
    expect_gives(k, "django_datetime_trunc('week', '2025-01-01 10:00:00', 'UTC', 'UTC')",
                 "'2024-12-30 00:00:00'");
    expect_gives(k, "django_time_trunc('minute', '23:59:59', NULL, NULL)", "'23:59:00'");
    expect_gives(k, "django_datetime_cast_time('2025-01-01 1:00:00.5', 'UTC-05:17', 'UTC')",
                 "'19:43:00.500000'");
    expect_gives(k, "django_datetime_cast_date('2025-01-01 03:29:59', '-0330', 'UTC')", "'2024-12-31'");
    expect_gives(k, "django_datetime_cast_date('9999-12-31 23:00:00', '+03', 'UTC')", "error ...range...");
}

KIT_TEST(durations_are_added_and_written_as_python_does, kit_open_file)
{
    expect_gives(k, "django_format_dtdelta('+', '2024-02-28 23:59:59', 1000001)",
                 "'2024-02-29 00:00:00.000001'");
    expect_gives(k, "django_format_dtdelta('-', '2024-03-01', 86400000001)", "'2024-02-29'");
    expect_gives(k, "django_format_dtdelta('+', '2024-03-01', -1)", "'2024-02-29'");
    expect_gives(k, "django_format_dtdelta('-', 0, 1)", "'-1 day, 23:59:59.999999'");
    expect_gives(k, "django_format_dtdelta('+', 9223372036854775807, 1)", "error integer overflow");
    expect_gives(k, "django_format_dtdelta('*', 7, 3) || ' ' || django_format_dtdelta('/', 7, 2)",
                 "'21 3.5'");
    expect_gives(k, "django_timestamp_diff('2024-03-01', '2024-02-28')", "172800000000");
    expect_gives(k, "django_time_diff('00:00:00', '00:00:01.5')", "-1500000");
    expect_gives(k, "django_time_diff('00:00:00', NULL)", "NULL");
}

KIT_TEST(only_reads_convert_between_named_zones, kit_open_file)
{
    static const char *const conversions[][2] = {
        {"'2024-03-31 00:59:59', 'Europe/Berlin', 'UTC'", "'01:59:59'"},
        {"'2024-03-31 01:00:00', 'Europe/Berlin', 'UTC'", "'03:00:00'"},
        {"'2024-03-31 02:30:00', 'UTC', 'Europe/Berlin'", "'01:30:00'"}, /* skipped */
        {"'2024-10-27 02:30:00', 'UTC', 'Europe/Berlin'", "'00:30:00'"}, /* repeated */
        {"'2024-10-27 03:00:00', 'UTC', 'Europe/Berlin'", "'02:00:00'"},
        {"'2100-03-28 01:00:00', 'Europe/Berlin', 'UTC'", "'03:00:00'"}, /* by the file's rule */
        {"'2100-01-01 00:00:00', 'Australia/Sydney', 'UTC'", "'11:00:00'"},
        {"'1800-01-01 00:00:00', 'Europe/Berlin', 'UTC'", "'00:53:28'"},
        {"'2024-01-01 12:00:00', 'America/Port-au-Prince', 'UTC'", "'07:00:00'"},
        {"'2024-01-01 12:00:00', 'Europe/../UTC', 'UTC'", "error unknown time zone..."},
        {"'2024-01-01 12:00:00', 'Europe', 'UTC'", "error unknown time zone..."},
        {"'2024-01-01 12:00:00', 'leapseconds', 'UTC'", "error ...time zone..."},
    };
    for (size_t i = 0; i < sizeof conversions / sizeof conversions[0]; i++) {
        char call[200];

        snprintf(call, sizeof call, "django_datetime_cast_time(%s)", conversions[i][0]);
        expect_in(k, false, call, conversions[i][1]);
        expect_in(k, true, call, "error ...is not allowed in writes...");
    }
    expect_gives(k, "django_datetime_cast_time('2024-01-01 12:00:00', 'Asia/Tokyo', 'Asia/Tokyo')",
                 "'12:00:00'");
}

KIT_TEST(a_blob_that_is_no_file_of_a_zone_is_an_error, kit_open_file)
{
    expect_gives(k, "django_datetime_cast_time('2024-01-01 12:00:00', 'UTC', CAST('TZif2' AS BLOB))",
                 "error ...not valid...");
}

KIT_TEST(text_is_counted_in_characters, kit_open_file)
{
    expect_gives(k, "lpad('é', 4, 'ñx') || rpad('é', 2, 'ñx') || lpad('éab', 1, '') || rpad('éab', -1, 'x')",
                 "'ñxñééñééa'");
    expect_gives(k, "reverse('aé😀') || repeat('ab', 2) || repeat('c', -1)", "'😀éaabab'");
    expect_gives(k, "repeat('', 9223372036854775807)", "''");
    expect_gives(k, "repeat('ab', 9223372036854775807)", "error ...too big");
    expect_gives(k, "lpad('a', 70000000, 'b')", "error ...too big");
    expect_gives(k, "md5('')", "'d41d8cd98f00b204e9800998ecf8427e'");
    expect_gives(k,
                 "substr(sha1('abc'), 1, 4) || substr(sha224('abc'), 1, 4) || substr(sha256('abc'), 1, 4) || "
                 "substr(sha384('abc'), 1, 4) || substr(sha512('abc'), 1, 4)",
                 "'a9992309ba78cb00ddaf'");
    expect_gives(k, "coalesce(lpad('a', NULL, 'b'), reverse(NULL), md5(NULL), bitxor(1, NULL), cot(NULL))",
                 "NULL");
}

KIT_TEST(a_variance_skips_null_and_keeps_small_differences_of_large_numbers, kit_open_file)
{
#define ROWS " FROM (VALUES (1e15 + 1), (NULL), (1e15 + 3), (1e15 + 5))"
    expect_gives(
        k, "SELECT var_samp(column1) = 4 AND stddev_samp(column1) = 2 AND var_pop(column1) = 8.0 / 3" ROWS,
        "1");
    expect_gives(k, "SELECT stddev_pop(column1) = 1 AND any_value(column1) = 2 FROM (VALUES (2), (4))", "1");
    expect_gives(k, "SELECT var_samp(1)", "NULL");
    expect_gives(k, "SELECT var_pop('x')", "error ...only numbers");
    expect_gives(k, "bitxor(6, -1) = -7 AND abs(cot(1) - 0.642092615934331) < 1e-15", "1");
}

KIT_TEST(rand_is_the_same_on_every_node, kit_open_file)
{
    struct kit other;

    kit_open_file(&other);
    for (struct kit *node = k; node != NULL; node = node == k ? &other : NULL) {
        RUN(node, "CREATE TABLE t(a DEFAULT (rand()))",
            "INSERT INTO t VALUES (rand()), (rand()); "
            "INSERT INTO t DEFAULT VALUES");
    }
    assert_true(kit_equal(k, &other));
    expect_in(k, false, "SELECT count(DISTINCT a) FROM t WHERE a >= 0 AND a < 1 AND rand() < 1", "3");
    kit_end(&other);
}

KIT_TEST(bits_are_aggregated_without_nulls, kit_open_file)
{
    expect_gives(k,
                 "SELECT bit_and(column1) || ' ' || bit_or(column1) || ' ' || bit_xor(column1) "
                 "FROM (VALUES (NULL), (7), (NULL), (14), (-2))",
                 "'6 -1 -9'");
    expect_gives(k, "SELECT bit_and(NULL)", "NULL");
    expect_gives(k, "SELECT bit_or(1) WHERE 0", "NULL");
    expect_gives(k, "SELECT bit_xor(1.5)", "error ...only integers");
}

KIT_TEST(uuids_are_the_same_on_every_node, kit_open_file)
{
    struct kit other;

    kit_open_file(&other);
    /* This node has run the function before. */
    RUN(&other, "SELECT uuidv7()");
    RUN(k, "SELECT 1");
    for (struct kit *node = k; node != nullptr; node = node == k ? &other : nullptr) {
        RUN(node,
            "CREATE TABLE t(n INTEGER PRIMARY KEY, a UNIQUE DEFAULT (UUIDV4()), b DEFAULT (UUIDV7()), "
            "at DEFAULT (now_ms()))",
            "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c LIMIT 100) "
            "INSERT INTO t(n) SELECT n FROM c");
    }
    assert_true(kit_equal(k, &other));
    expect_gives(k, "SELECT sum(a REGEXP '^[0-9a-f]{12}4[0-9a-f]{3}[89ab][0-9a-f]{15}$') FROM t", "100");
    expect_gives(k, "SELECT sum(b REGEXP printf('^%012x7[0-9a-f]{3}[89ab][0-9a-f]{15}$', at)) FROM t", "100");
    expect_gives(k, "SELECT sum(x.b < y.b) FROM t x JOIN t y ON y.n = x.n + 1", "99");
    expect_gives(k, "uuidv4() <> uuidv4() AND uuidv7() <> uuidv7()", "1");
    kit_end(&other);
}

KIT_TEST(writes_beside_the_previous_release_lack_uuids_and_bits, kit_open_file)
{
    k->command_version = COMMAND_VERSION_6;
    RUN(k, "CREATE TABLE t(a DEFAULT (uuidv4()))");
    expect_in(k, true, "uuidv7()", "error no such function: uuidv7");
    expect_in(k, true, "SELECT bit_or(1)", "error no such function: bit_or");
    expect_answer(k, REQUEST("INSERT INTO t DEFAULT VALUES"), "error ...function: uuidv4...");

    k->command_version = COMMAND_VERSION_7;
    expect_answer(k, REQUEST("INSERT INTO t DEFAULT VALUES RETURNING length(a) AS v"), "rows v | 32");
}

KIT_TEST(writes_of_older_rules_lack_them, kit_open_file)
{
    k->command_version = COMMAND_VERSION_1;
    expect_in(k, true, "md5('')", "error no such function: md5");
    expect_in(k, true, "'a' REGEXP 'a'", "error no such function: REGEXP");
    expect_in(k, false, "'a' REGEXP 'a'", "1");
}
