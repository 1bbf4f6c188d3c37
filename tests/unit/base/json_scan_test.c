#include "base/json_scan.h"

#include <jansson.h>
#include <math.h>
#include <stdlib.h>

#include "base/rng.h"
#include "base/utf8.h"
#include "tests/unit/test.h"

enum { ROUNDS = 20000, FLAGS = JSON_DECODE_ANY | JSON_ALLOW_NUL };

#define PICK(rng, texts) (texts)[rng_between(rng, 0, sizeof(texts) / sizeof(texts)[0] - 1)]

static struct cursor text_of(const char *text)
{
    return cursor_of(text, strlen(text));
}

/* Writes the same JSON twice: with white space between its tokens, and without. */
struct generator {
    struct rng rng;
    struct buf spaced, compact;
};

static void put_token(struct generator *g, const char *token)
{
    static const char *const spaces[] = {"", "", "", " ", "\n", "\t\r "};

    buf_printf(&g->spaced, "%s%s", token, PICK(&g->rng, spaces));
    buf_put_text(&g->compact, token);
}

static void put_value(struct generator *g, unsigned depth)
{
    static const char *const scalars[] = {
        "true",          "false",        "null",    "0",        "-0",           "12",
        "-1.5",          "0.25e-3",      "1E+2",    "\"\"",     "\"a 1.5\"",    "\"],}:[{\"",
        "\"\\\\\"",      "\"\\\\\\\"\"", "\"\\/\"", "\"é\\n\"", "\"\\u00e9x\"", "\"\\b\\f\\r\\t\"",
        "\"\\u20ac 7\"", "\"\\u0000\""};
    static const char *const extremes[] = {"9223372036854775807", "-9223372036854775808",
                                           "\"\\ud83d\\uDE00\""};
    static const char *const names[] = {"\"\"", "\"a:\\\"\"", "\"\\u0062\"", "\"{1\""};
    uint64_t kind = rng_between(&g->rng, depth < 4 ? 0 : 4, 8), count = rng_between(&g->rng, 0, 4);

    if (kind >= 4) {
        put_token(g, kind == 4 ? PICK(&g->rng, extremes) : PICK(&g->rng, scalars));
        return;
    }
    put_token(g, kind < 2 ? "[" : "{");
    for (uint64_t i = 0; i < count; i++) {
        put_token(g, i > 0 ? "," : "");
        if (kind >= 2) {
            put_token(g, names[i]);
            put_token(g, ":");
        }
        put_value(g, depth + 1);
    }
    put_token(g, kind < 2 ? "]" : "}");
}

static struct generator generate(uint64_t seed)
{
    struct generator g = {.spaced.max = SIZE_MAX, .compact.max = SIZE_MAX};

    rng_init(&g.rng, seed);
    put_token(&g, "[");
    put_value(&g, 0);
    put_token(&g, "]");
    return g;
}

static void generator_close(struct generator *g)
{
    buf_close(&g->spaced);
    buf_close(&g->compact);
}

static void expect_text(struct cursor view, const char *wanted, size_t n)
{
    struct buf scratch = {.max = SIZE_MAX};
    struct cursor text;

    assert_true(json_scan_text(view, &scratch, &text));
    assert_int_equal(cursor_left(&text), n);
    assert_memory_equal(text.p, wanted, n);
    buf_close(&scratch);
}

/* Compares VIEW with TREE, and its numbers with the next ones in NUMBERS. Returns the number of values. */
static size_t expect_tree(struct cursor view, json_t *tree, struct cursor *numbers)
{
    struct cursor inside = cursor_of(NULL, 0), one;
    size_t values = 1;
    int64_t integer;
    double real;

    if (json_is_array(tree) || json_is_object(tree)) {
        assert_int_equal(*view.p, json_is_array(tree) ? '[' : '{');
        inside = json_scan_inside(view);
    } else if (json_is_string(tree)) {
        expect_text(view, json_string_value(tree), json_string_length(tree));
    } else if (json_is_number(tree)) {
        assert_true(json_scan_number(numbers, &one) && one.p == view.p && one.end == view.end);
        assert_int_equal(json_scan_is_real(view), json_is_real(tree));
        assert_int_equal(json_scan_integer(view, &integer), json_is_integer(tree));
        assert_true(json_is_real(tree) || integer == json_integer_value(tree));
        assert_true(json_scan_real(view, &real) && real == json_number_value(tree));
    } else {
        assert_int_equal(json_scan_is(view, "true"), json_is_true(tree));
        assert_int_equal(json_scan_is(view, "null"), json_is_null(tree));
    }
    for (size_t i = 0; i < json_array_size(tree); i++) {
        assert_true(json_scan_next(&inside, &one));
        values += expect_tree(one, json_array_get(tree, i), numbers);
    }
    for (void *at = json_object_iter(tree); at != NULL; at = json_object_iter_next(tree, at)) {
        assert_true(json_scan_next(&inside, &one));
        expect_text(one, json_object_iter_key(at), json_object_iter_key_len(at));
        assert_true(json_scan_next(&inside, &one));
        values += expect_tree(one, json_object_iter_value(at), numbers);
    }
    assert_false(json_scan_next(&inside, &one));
    return values;
}

TEST_CASE(valid_texts_have_the_values_that_jansson_reads)
{
    for (uint64_t seed = 0; seed < ROUNDS; seed++) {
        struct generator g = generate(seed);
        json_t *tree = json_loadb((const char *)g.spaced.data, g.spaced.len, FLAGS, NULL);
        struct cursor text = cursor_of(g.spaced.data, g.spaced.len), number;
        struct buf copy = {.max = SIZE_MAX};

        assert_true(json_scan_value(&text, JSON_SCAN_NESTING_MAX, &copy));

        assert_int_equal(json_scan_peek(&text), -1);
        assert_int_equal(copy.len, g.compact.len);
        assert_memory_equal(copy.data, g.compact.data, copy.len);
        struct cursor view = cursor_of(copy.data, copy.len), numbers = view;
        assert_in_range(expect_tree(view, tree, &numbers), 2, json_scan_count(view));
        assert_false(json_scan_number(&numbers, &number));
        json_decref(tree);
        buf_close(&copy);
        generator_close(&g);
    }
}

/* Replaces a byte, removes one, or cuts TEXT off. */
static void damage(struct buf *text, struct rng *rng)
{
    static const char bytes[] = "[]{}\",:\\u019.eE+-tn \n\x01";
    size_t at = rng_between(rng, 1, text->len - 1);

    switch (rng_between(rng, 0, 5)) {
    case 0: text->len = at; break;
    case 1: memmove(text->data + at, text->data + at + 1, --text->len - at); break;
    default: text->data[at] = (uint8_t)bytes[rng_between(rng, 0, sizeof bytes - 2)];
    }
}

/* True if the valid JSON TEXT has what only jansson refuses: bytes that are not UTF-8, an unpaired
 * surrogate, a name with NUL, or a number beyond a double. */
static bool is_beyond_jansson(struct cursor text, const json_error_t *why)
{
    struct buf discarded = {.max = 0};
    bool paired = true;

    for (const uint8_t *p = text.p; p < text.end;) {
        size_t n = *p == '"' ? json_scan_skip(p, text.end) : 1;

        paired = paired && (*p != '"' || json_scan_unescape(cursor_of(p, n), &discarded));
        p += n;
    }
    return !paired || !utf8_valid(text.p, cursor_left(&text)) ||
           json_error_code(why) == json_error_null_byte_in_key ||
           json_error_code(why) == json_error_numeric_overflow;
}

TEST_CASE(damaged_texts_are_refused_if_jansson_refuses_their_syntax)
{
    for (uint64_t seed = 0; seed < ROUNDS; seed++) {
        struct generator g = generate(seed);
        json_error_t why;

        damage(&g.spaced, &g.rng);
        size_t n = g.spaced.len;
        char *exact = memcpy(malloc(n), g.spaced.data, n); /* so that reading past the end is seen */
        json_t *tree = json_loadb(exact, n, FLAGS | JSON_DECODE_INT_AS_REAL, &why);
        struct cursor text = cursor_of(exact, n), rest = text, number;

        bool valid = json_scan_value(&rest, JSON_SCAN_NESTING_MAX, NULL) && json_scan_peek(&rest) < 0;

        if ((valid && (tree != NULL || !is_beyond_jansson(text, &why))) != (tree != NULL)) {
            fail_msg("jansson does not agree about %.*s", (int)n, exact);
        }
        assert_true(json_scan_skip(text.p, text.end) <= n && json_scan_count(text) <= n + 1);
        while (json_scan_number(&text, &number)) {
            assert_true(number.p < number.end && number.end <= text.end);
        }
        json_decref(tree);
        free(exact);
        generator_close(&g);
    }
}

static bool begins_with_value(const char *json, unsigned nesting)
{
    struct cursor text = text_of(json);

    return json_scan_value(&text, nesting, NULL);
}

TEST_CASE(a_value_may_be_nested_up_to_the_limit)
{
    assert_true(begins_with_value("[{\"a\":1}]", 2));
    assert_true(begins_with_value("[{\"a\":[]}]", 2));
    assert_false(begins_with_value("[{\"a\":[1]}]", 2));
}

TEST_CASE(a_part_of_a_word_or_number_is_no_value)
{
    assert_true(begins_with_value("1,", 0) && begins_with_value("null x", 0) && begins_with_value("[]x", 0));
    assert_false(begins_with_value("01", 0) || begins_with_value("1.", 0) || begins_with_value("1e+", 0) ||
                 begins_with_value("nullx", 0) || begins_with_value(" ", 0));
}

TEST_CASE(an_unpaired_surrogate_is_replaced_and_reported)
{
    struct buf bytes = {.max = SIZE_MAX};

    assert_false(json_scan_unescape(text_of("\"\\udc80\\ud83d\\u0041\\ud83d\""), &bytes));

    assert_int_equal(bytes.len, 10);
    assert_memory_equal(bytes.data, "\ufffd\ufffdA\ufffd", bytes.len);
    buf_close(&bytes);
}

TEST_CASE(numbers_that_jansson_refuses_are_reals)
{
    struct cursor numbers = text_of("9223372036854775808,-1e999,"), number;
    int64_t integer;
    double real;

    assert_true(json_scan_next(&numbers, &number) && !json_scan_integer(number, &integer));
    assert_true(json_scan_real(number, &real) && real == 0x1p63);
    assert_true(json_scan_next(&numbers, &number) && json_scan_real(number, &real) && real == -HUGE_VAL);
}

TEST_CASE(members_are_found_by_name_and_null_counts_as_missing)
{
    struct cursor a, b, c;

    assert_true(JSON_SCAN_MEMBERS(text_of("{\"x\":{\"c\":1},\"a\":[2],\"b\":null}"), {"a", &a}, {"b", &b},
                                  {"c", &c}));

    assert_true(json_scan_is(a, "[2]") && !json_scan_exists(b) && !json_scan_exists(c));
    assert_false(JSON_SCAN_MEMBERS(text_of("[]"), {"a", &a}));
}
