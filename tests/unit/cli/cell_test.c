/* Values of a result as text. */
#include "cli/sql/cell.h"

#include <math.h>

#include "base/rng.h"
#include "cli/common/json_text.h"
#include "tests/unit/test.h"

static const char *text_of(struct value v)
{
    static char text[CELL_NUMBER_MAX + 1];
    struct cell c = {};

    assert_true(cell_of_value(&c, &v, "NULL"));
    snprintf(text, sizeof text, "%.*s", (int)c.n, c.bytes);
    buf_close(&c.digits);
    return text;
}

#define REAL(v)    text_of((struct value){.type = VALUE_REAL, .real = (v)})
#define INTEGER(v) text_of((struct value){.type = VALUE_INTEGER, .integer = (v)})

TEST_CASE(numbers_have_the_fewest_digits_that_give_them_back)
{
    assert_string_equal(INTEGER(0), "0");
    assert_string_equal(INTEGER(INT64_MIN), "-9223372036854775808");
    assert_string_equal(REAL(2), "2.0");
    assert_string_equal(REAL(-0.0), "-0.0");
    assert_string_equal(REAL(-0.05), "-0.05");
    assert_string_equal(REAL(0.0001), "0.0001");
    assert_string_equal(REAL(0.00001), "1e-05");
    assert_string_equal(REAL(0.1 + 0.2), "0.30000000000000004");
    assert_string_equal(REAL(1e15), "1000000000000000.0");
}

TEST_CASE(reals_with_few_decimals_look_as_printf_writes_them)
{
    char wanted[REAL_TEXT_MAX];
    struct rng rng;

    rng_init(&rng, 1);
    for (unsigned i = 0; i < 50000; i++) {
        uint64_t digits = rng_next(&rng) >> rng_between(&rng, 8, 60);
        double v = (double)digits / pow(10, (double)rng_between(&rng, 2, 19));

        real_text(v, wanted);
        if (v != trunc(v)) {
            assert_string_equal(REAL(v), wanted);
        }
    }
}

TEST_CASE(reals_with_exponents_keep_their_values_in_json)
{
    json_t *reals = json_pack("[f,f,f,f,s]", 1.5e20, 2.5e-5, 0.1, 2.0, "1.50");
    char *text = json_text(reals);
    json_t *again = json_loads(text, 0, NULL);

    assert_true(json_equal(reals, again));
    assert_non_null(strstr(text, ",0.1,2.0,"));
    json_decref(again);
    free(text);
    json_decref(reals);
}

TEST_CASE(a_blob_and_an_infinity_are_written_as_in_json)
{
    assert_string_equal(text_of((struct value){.type = VALUE_BLOB, .bytes = cursor_of("\0a", 2)}), "x'0061'");
    assert_string_equal(REAL(-INFINITY), "-Infinity");
}

TEST_CASE(values_that_a_node_never_packs_are_refused)
{
    struct cell c;

    assert_false(cell_of_value(&c, &(struct value){.type = VALUE_REAL, .real = NAN}, ""));
    assert_false(cell_of_value(&c, &(struct value){.type = VALUE_TEXT, .bytes = cursor_of("\xff", 1)}, ""));
}
