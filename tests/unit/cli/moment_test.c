#include "cli/import/records/moment.h"

#include "tests/unit/test.h"

enum { REFUSED = 2 };

/* How the JSON value A compares with B: -1, 0, 1 or REFUSED. */
static int order_of(const char *a, const char *b)
{
    json_t *first = json_loads(a, JSON_DECODE_ANY, NULL), *second = json_loads(b, JSON_DECODE_ANY, NULL);
    struct moment x, y;
    int order = 0;

    assert_true(first != NULL && second != NULL);
    bool good = moment_read(first, &x) && moment_read(second, &y) && moment_compare(&x, &y, &order);
    json_decref(first);
    json_decref(second);
    return good ? order : REFUSED;
}

TEST_CASE(a_time_is_the_same_in_each_zone_and_spelling)
{
    static const char *const times[] = {"\"2024-03-05\"",
                                        "\"2024-03-05 00:00\"",
                                        "\"2024-03-05T00:00:00.000+00:00\"",
                                        "\"2024-03-05T00:00:00+0000\"",
                                        "\"2024-03-05 01:00:00+01\"",
                                        "\"2024-03-05 05:45:00 +0545\"",
                                        "\"2024-03-04T20:30:00-03:30\""};

    for (unsigned i = 0; i < sizeof times / sizeof times[0]; i++) {
        assert_int_equal(order_of(times[i], "\"2024-03-05T00:00:00Z\""), 0);
    }
}

TEST_CASE(the_smallest_difference_counts)
{
    assert_int_equal(order_of("\"2024-03-05T00:00:00.000000002Z\"", "\"2024-03-05T00:00:00.000000001Z\""), 1);
    assert_int_equal(order_of("\"2024-03-05T00:00:00Z\"", "\"2024-03-05T00:00:00.5Z\""), -1);
    assert_int_equal(order_of("1709632800000000001", "\"1709632800000000000\""), 1);
    assert_int_equal(order_of("\"9\"", "10"), -1);
    assert_int_equal(order_of("-1.5", "-1"), -1);
    assert_int_equal(order_of("2.0", "2"), 0);
}

TEST_CASE(no_value_is_older_than_any)
{
    assert_int_equal(order_of("null", "-5"), -1);
    assert_int_equal(order_of("\"1900-01-01\"", "\"\""), 1);
    assert_int_equal(order_of("null", "\"\""), 0);
}

TEST_CASE(what_is_no_time_or_of_another_kind_is_refused)
{
    static const char *const values[] = {"1709632800",
                                         "true",
                                         "[1]",
                                         "\"now\"",
                                         "\"03/05/2024\"",
                                         "\"2024-02-30\"",
                                         "\"2024-00-05\"",
                                         "\"2024-03-05T24:00\"",
                                         "\"2024-03-05T10:00+1\"",
                                         "\"2024-03-05T10:00 CET\"",
                                         "\"2024-03-05-10\"",
                                         "\"24-03-05\"",
                                         "\"2024-03-05T\""};

    for (unsigned i = 0; i < sizeof values / sizeof values[0]; i++) {
        assert_int_equal(order_of(values[i], "\"2024-03-05\""), REFUSED);
    }
}
