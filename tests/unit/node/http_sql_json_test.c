#include "http/sql/sql_json.h"

#include "stores/json_input.h"
#include "stores/json_tree.h"
#include "tests/unit/test.h"

static unsigned forms;

/* What a body becomes: SQL(parameters) SQL(parameters) ..., or CODE: text. */
static const char *parse_bytes(const void *body, size_t n)
{
    static char shown[4096];
    struct command command;
    struct cursor statement;
    struct buf b, text;
    struct error e = {.code = Q_OK};
    uint32_t statements = 99;

    buf_init(&b, 16 * 1024 * 1024);
    buf_init(&text, sizeof shown - 1);
    if (sql_json_parse(body, n, forms, COMMAND_SQL_EXECUTE, 0, &b, &statements, &e) != 0) {
        buf_printf(&text, "%s: %s", error_name((int)e.code), e.text);
    } else if (statements == 0) {
        assert_int_equal(b.len, 0);
        buf_printf(&text, "nothing");
    } else {
        assert_int_equal(command_decode(b.data, b.len, &command, &e), 0);
        assert_int_equal(command.statements, statements);
        statement = command.statement;
        for (uint32_t i = 0; i < statements; i++) {
            struct command_sql sql = command_statement(&statement);
            buf_printf(&text, "%s%.*s(", i > 0 ? " " : "", (int)cursor_left(&sql.sql),
                       (const char *)sql.sql.p);
            for (uint32_t k = 0; k < sql.parameters; k++) {
                struct cursor name;
                struct value v = command_parameter(&sql.parameter, &name);
                buf_printf(&text, "%s", k > 0 ? "," : "");
                if (cursor_left(&name) > 0) {
                    buf_printf(&text, "%.*s=", (int)cursor_left(&name), (const char *)name.p);
                }
                switch (v.type) {
                case VALUE_NULL: buf_printf(&text, "NULL"); break;
                case VALUE_INTEGER: buf_printf(&text, "%lld", (long long)v.integer); break;
                case VALUE_REAL: buf_printf(&text, "%.17gR", v.real); break;
                case VALUE_TEXT:
                    buf_printf(&text, "'");
                    for (const uint8_t *p = v.bytes.p; p < v.bytes.end; p++) {
                        buf_printf(&text, *p != 0 ? "%c" : "<0>", *p);
                    }
                    buf_printf(&text, "'");
                    break;
                case VALUE_BLOB:
                    buf_printf(&text, "x");
                    for (const uint8_t *p = v.bytes.p; p < v.bytes.end; p++) {
                        buf_printf(&text, "%02x", *p);
                    }
                    break;
                }
            }
            buf_printf(&text, ")");
        }
    }
    assert_int_equal(text.failed, Q_OK);
    memcpy(shown, text.data, text.len);
    shown[text.len] = '\0';
    buf_close(&text);
    buf_close(&b);
    return shown;
}

static const char *parse(const char *body)
{
    return parse_bytes(body, strlen(body));
}

struct row {
    const char *body, *expected;
};

static void check(const struct row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *shown = parse(rows[i].body);
        if (strcmp(shown, rows[i].expected) != 0) {
            fail_msg("%s gives %s, not %s", rows[i].body, shown, rows[i].expected);
        }
    }
}

#define CHECK(rows) check(rows, sizeof rows / sizeof rows[0])

TEST_CASE(statements_are_strings_or_arrays)
{
    static const struct row rows[] = {
        {"[\"SELECT 1\"]", "SELECT 1()"},
        {"[\"a\",\"b\"]", "a() b()"},
        {"[[\"a\"]]", "a()"},
        {"[\"a\",[\"b\",1],\"c\"]", "a() b(1) c()"},
        {" \n[ \"a\" ]\t", "a()"},
        {"[\"\"]", "nothing"},
        {"[\"\",\"a\",[\"\",1]]", "a()"},
        {"[\"\\u00e9\\\"]\"]", "\xc3\xa9\"]()"},
    };
    CHECK(rows);
}

TEST_CASE(other_bodies_get_the_words_that_clients_know)
{
    static const struct row rows[] = {
        {"", "invalid: invalid JSON body"},
        {"[", "invalid: invalid JSON body"},
        {"[\"a\"", "invalid: invalid JSON body"},
        {"[\"a\",]", "invalid: invalid JSON body"},
        {"[\"a", "invalid: invalid JSON body"},
        {"[\"a\\", "invalid: invalid JSON body"},
        {"SELECT 1", "invalid: invalid JSON body"},
        {"[\"\xff\"]", "invalid: invalid JSON body"},
        {"[[\"a\",{\"x\":1,\"x\":2}]]", "invalid: invalid JSON body"},
        {"[[\"a\",{\"x\":1,\"\\u0078\":2}]]", "invalid: invalid JSON body"},
        {"[[\"a\",{\"x\\u0000\":1}]]", "invalid: invalid JSON body"},
        {"[[\"a\",1e999]]", "invalid: invalid JSON body"},
        {"[1,[\"\",1e999]]", "invalid: invalid JSON body"},
        {"[[\"a\",-]]", "invalid: invalid JSON body"},
        {"[[\"a\",01]]", "invalid: invalid JSON body"},
        {"[]", "not_found: no statements"},
        {"{}", "invalid: invalid request"},
        {"{\"a\":[]}", "invalid: invalid request"},
        {"\"SELECT 1\"", "invalid: invalid request"},
        {"1", "invalid: invalid request"},
        {"null", "not_found: no statements"},
        {"[[]]", "invalid: invalid request"},
        {"[1]", "invalid: invalid request"},
        {"[[1]]", "invalid: invalid request"},
        {"[null]", "invalid: invalid request"},
        {"[\"a\",{}]", "invalid: invalid request"},
        {"[[[\"a\"]]]", "invalid: invalid request"},
    };
    CHECK(rows);
}

TEST_CASE(parameters_bind_by_their_json_type)
{
    static const struct row rows[] = {
        {"[[\"a\",0,-1,42]]", "a(0,-1,42)"},
        {"[[\"a\",9223372036854775807,-9223372036854775808]]", "a(9223372036854775807,-9223372036854775808)"},
        {"[[\"a\",9223372036854775808]]", "a(9.2233720368547758e+18R)"},
        {"[[\"a\",-123456789012345670000,100000000000000000000]]", "a(-1.2345678901234567e+20R,1e+20R)"},
        {"[\"a\\\"99999999999999999999\"]", "a\"99999999999999999999()"},
        {"[[\"99999999999999999999\",\"99999999999999999999\"]]",
         "99999999999999999999('99999999999999999999')"},
        {"[[\"a\",1.0,1e2,0.1,99999999999999999999.5]]", "a(1R,100R,0.10000000000000001R,1e+20R)"},
        {"[[\"a\",true,false,null]]", "a(1,0,NULL)"},
        {"[[\"a\",\"text\",\"\",\"a\\u0000b\"]]", "a('text','','a<0>b')"},
        {"[[\"a\",\"x'4'\",\"x'zz'\",\"x'41\",\"y'41'\",\"x'41'x\"]]",
         "a('x'4'','x'zz'','x'41','y'41'','x'41'x')"},
        {"[[\"a\",{\"k\":1,\"l\":\"v\"}]]", "a(k=1,l='v')"},
        {"[[\"a\",{\":k\":1,\"@l\":2,\"$m\":3}]]", "a(k=1,l=2,m=3)"},
        {"[[\"a\",{\"\":1}]]", "a(?=1)"},
        {"[[\"\\ud83d\\ude00\\\\ud800\",\"x\\udc80\\ud83d\",\"\\uD83D\\u0041\",1]]",
         "\xf0\x9f\x98\x80\\ud800('x\xef\xbf\xbd\xef\xbf\xbd','\xef\xbf\xbd"
         "A',1)"},
        {"[[\"a\",1,{\"k\":2},{\"l\":3},4]]", "a(1,k=2,l=3,4)"},
        {"[[\"a\",{}]]", "a()"},
    };
    CHECK(rows);
}

TEST_CASE(a_value_that_could_be_text_or_a_blob_is_refused_with_the_way_out)
{
    static const struct row rows[] = {
        {"[[\"a\",\"x'41'\"]]", "text_strings"},
        {"[[\"a\",\" X'' \"]]", "text_strings"},
        {"[\"b\",[\"a\",{\"k\":\"\\u0078'41'\"}]]", "text_strings"},
        {"[[\"CALL \\\"file.shop.page\\\"\",{\"data\":\"x'41'\"}]]", "text_strings"},
        {"[[\"a\",[]]]", "blob_array"},
        {"[[\"a\",{\"k\":[1,2]}]]", "blob_array"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_says(parse(rows[i].body), "invalid: ");
        assert_says(parse(rows[i].body), rows[i].expected);
    }
}

static const char *parse_with(unsigned chosen, const char *body)
{
    forms = chosen;
    const char *shown = parse(body);
    forms = 0;
    return shown;
}

TEST_CASE(a_flag_gives_each_string_or_each_array_one_type)
{
    assert_string_equal(parse_with(SQL_JSON_TEXT_STRINGS, "[[\"a\",\"x'41'\"]]"), "a('x'41'')");
    assert_string_equal(parse_with(SQL_JSON_BLOB_ARRAYS, "[[\"a\",[ ],[-0,255]]]"), "a(x,x00ff)");
    assert_says(parse_with(SQL_JSON_BLOB_ARRAYS, "[[\"a\",[1,256]]]"), "invalid: with blob_array");
    assert_says(parse_with(SQL_JSON_BLOB_ARRAYS, "[[\"a\",\"x'41'\"]]"), "text_strings");
}

TEST_CASE(an_integer_that_would_lose_digits_is_refused)
{
    assert_says(parse("[[\"a\",18446744073709551615]]"), "rounded");
    assert_says(parse("[[\"a\",-9223372036854775809]]"), "rounded");
}

TEST_CASE(statements_behind_the_array_are_not_dropped)
{
    assert_says(parse("[\"a\"],[\"b\"]"), "invalid: invalid JSON body");
    assert_says(parse("[][\"b\"]"), "invalid: invalid JSON body");
}

TEST_CASE(arrays_that_are_no_bytes_and_named_objects_are_json_text)
{
    static const struct row rows[] = {
        {"[[\"a\",{\"k\":{}}]]", "a(k='{}')"},
        {"[[\"a\",[\"b\"],[1,256],[-1],[1.0],[[1]],[true],[null]]]",
         "a('[\"b\"]','[1,256]','[-1]','[1.0]','[[1]]','[true]','[null]')"},
        {"[[\"a\",[4294967296]]]", "a('[4294967296]')"},
        {"[ [ \"a\" , { \"k\" : { \"b\" : [ 1, 2 ] } , \"l\" : [-1], \"m\" : [ \"x y\" ] } , 7 ] , \"b\" ]",
         "a(k='{\"b\":[1,2]}',l='[-1]',m='[\"x y\"]',7) b()"},
        {"[[\"a\",[0.10,1e999,18446744073709551615],18446744073709551616]]",
         "a('[0.10,1e999,18446744073709551615]',1.8446744073709552e+19R)"},
        {"[[\"a\",[\"\\\"]\\\\\",\"\\u00e9\"]]]", "a('[\"\\\"]\\\\\",\"\\u00e9\"]')"},
        {"[[\"a\",[\"b\",]]]", "invalid: invalid JSON body"},
        {"[[\"a\",[\"b\"]]}", "invalid: invalid JSON body"},
        {"[[\"a\",[\"b\"]]", "invalid: invalid JSON body"},
        {"[[\"a\",[\"b\"] 1]]", "invalid: invalid JSON body"},
        {"[[\"a\",{[\"b\"]:1}]]", "invalid: invalid JSON body"},
        {"[[\"a\",{\"k\":", "invalid: invalid JSON body"},
        {"[[\"a\",[1,,2]]]", "invalid: invalid JSON body"},
    };
    CHECK(rows);
}

TEST_CASE(an_object_is_a_value_only_where_question_marks_lack_one)
{
    static const struct row rows[] = {
        {"[[\"?,?\",\"z\",{\"a\":1}]]", "?,?('z','{\"a\":1}')"},
        {"[[\"?;?\",{},{\"a\":[1]}]]", "?;?('{}','{\"a\":[1]}')"},
        {"[[\"?2\",1,{\"a\":1}]]", "?2(1,'{\"a\":1}')"},
        {"[[\"\\u003f\",{\"a\":1}]]", "?('{\"a\":1}')"},
        {"[[\"?,':a'\",{\"a\":1}]]", "?,':a'('{\"a\":1}')"},
        {"[[\"?\",1,{\"a\":1}]]", "?(1,a=1)"},
        {"[[\"?1,?1\",1,{\"a\":1}]]", "?1,?1(1,a=1)"},
        {"[[\"?,:a\",{\"a\":1}]]", "?,:a(a=1)"},
        {"[[\"'?' -- ?\",{\"a\":1}]]", "'?' -- ?(a=1)"},
        {"[[\"?,?\",{\"[]\":1}]]", "?,?([]=1)"},
        {"[[\"?\",{\"a\":}]]", "invalid: invalid JSON body"},
    };
    CHECK(rows);
}

static char *repeat(const char *head, const char *piece, size_t times, const char *tail)
{
    size_t n = strlen(piece);
    char *text = malloc(strlen(head) + times * n + strlen(tail) + 1), *at = text;
    memcpy(at, head, strlen(head));
    at += strlen(head);
    for (size_t i = 0; i < times; i++, at += n) {
        memcpy(at, piece, n);
    }
    memcpy(at, tail, strlen(tail) + 1);
    return text;
}

static void expect_long(char *text, int code, uint32_t statements, const char *last)
{
    struct buf command;
    struct command decoded;
    struct cursor next;
    struct error e;
    uint32_t count;

    buf_init(&command, SIZE_MAX);
    assert_int_equal(sql_json_parse(text, strlen(text), SQL_JSON_BLOB_ARRAYS, COMMAND_SQL_EXECUTE, 0,
                                    &command, &count, &e),
                     code);
    if (code == 0) {
        assert_int_equal(count, statements);
        assert_int_equal(command_decode(command.data, command.len, &decoded, &e), 0);
        next = decoded.statement;
        for (uint32_t i = 0; i + 1 < statements; i++) {
            command_statement(&next);
        }
        struct command_sql sql = command_statement(&next);
        assert_memory_equal(sql.sql.p, last, strlen(last));
        assert_int_equal(cursor_left(&sql.sql), strlen(last));
    }
    buf_close(&command);
    free(text);
}

/* Such bodies are read in pieces. */
TEST_CASE(a_long_body_is_read_like_a_short_one)
{
    static const char row[] = "\n[\"a],[\\\"\", [1, 2], {\"k\": \"},\"}, 100000000000000000000 ] ,";
    const size_t times = 60000; /* more than three million bytes */

    expect_long(repeat("[", row, times, "\"\", \"z\"]"), 0, (uint32_t)times + 1, "z");
    expect_long(repeat(" [", row, times, "\"z\"] and more"), Q_INVALID, 0, NULL);
    expect_long(repeat("[", row, times, "]"), Q_INVALID, 0, NULL);
    expect_long(repeat("[", row, times, ",\"z\"]"), Q_INVALID, 0, NULL);
    expect_long(repeat("[", row, times, "\"z\""), Q_INVALID, 0, NULL);
    expect_long(repeat("[", row, times, "\"z]"), Q_INVALID, 0, NULL);
    expect_long(repeat("[", row, times, "1]"), Q_INVALID, 0, NULL);
    expect_long(repeat("[]", " ", 2000000, ""), Q_NOT_FOUND, 0, NULL);
    expect_long(repeat("{", " ", 2000000, "}"), Q_INVALID, 0, NULL);
}

TEST_CASE(counts_have_limits)
{
    char *text = repeat("[", "\"a\",", COMMAND_STATEMENTS_MAX, "\"a\"]");
    assert_string_equal(parse(text), "too_big: the request has more than 800000 statements");
    free(text);
    text = repeat("[[\"a\",[1", ",1", JSON_INPUT_VALUES_MAX, "]]]");
    assert_string_equal(parse_with(SQL_JSON_BLOB_ARRAYS, text),
                        "too_big: the body holds more than 2000000 values");
    free(text);
    text = repeat("[[\"a\",", "[", 100000, "");
    assert_string_equal(parse(text), "invalid: invalid JSON body");
    free(text);
    text = repeat("", "[", 100000, "");
    assert_string_equal(parse(text), "invalid: invalid JSON body");
    free(text);
}

/* A client that hears of a bad request may send all of it again, although its other statements were done. */
TEST_CASE(a_statement_with_too_many_parameters_is_left_to_sqlite)
{
    char *text = repeat("[[\"a\",{\"x\":1}", ",1", COMMAND_PARAMETERS_MAX, ",{\"y\":1,\"z\":1}]]");
    struct command command;
    uint32_t statements;
    struct error e;
    struct buf b;
    buf_init(&b, 16 * 1024 * 1024);
    assert_int_equal(
        sql_json_parse(text, strlen(text), SQL_JSON_BLOB_ARRAYS, COMMAND_SQL_EXECUTE, 0, &b, &statements, &e),
        0);
    assert_int_equal(command_decode(b.data, b.len, &command, &e), 0);
    assert_int_equal(command_statement(&command.statement).parameters, COMMAND_PARAMETERS_MAX);
    buf_close(&b);
    free(text);
}

TEST_CASE(a_command_over_its_limit_is_too_big)
{
    struct error e;
    struct buf b;
    uint32_t statements;
    char *text = repeat("[\"", "a", 5000, "\"]");
    buf_init(&b, 1000);
    assert_int_equal(
        sql_json_parse(text, strlen(text), SQL_JSON_BLOB_ARRAYS, COMMAND_SQL_EXECUTE, 0, &b, &statements, &e),
        Q_TOO_BIG);
    buf_close(&b);
    free(text);
}

TEST_CASE(no_bytes_break_the_parser)
{
    static const char alphabet[] = "[]{}\",:\\ux'0123456789.eE+-atrufalsn \0\xff\xc3";
    uint64_t bits = 7;
    for (unsigned i = 0; i < 20000; i++) {
        char body[40];
        size_t n = i % sizeof body;
        for (size_t k = 0; k < n; k++) {
            bits = bits * UINT64_C(6364136223846793005) + 1;
            body[k] = alphabet[(bits >> 33) % (sizeof alphabet - 1)];
        }
        if (n > 2) {
            memcpy(body, "[[\"?\",", i % 3 == 0 || n < 6 ? 3 : 6);
        }
        /* On the heap, so that reading past the end is seen. */
        char *exact = malloc(n + (n == 0));
        memcpy(exact, body, n);
        assert_non_null(parse_bytes(exact, n));
        free(exact);
    }
}

TEST_CASE(reals_are_parsed_and_refused_as_jansson_does_it)
{
    static const char *const texts[] = {
        "1.5",           "[1,-2.5e-3,{\"z\":1E2,\"1.5\\\"\":[3,0.1]},\"\\\\\",4.0,-0]",
        "[--1.5]",       "[01.5]",
        "[1.5.5]",       "[1.5e]",
        "[1.]",          "[.5]",
        "[1-1.5]",       "[1e-999]",
        "[0.5,\n-1e999]"};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        json_error_t why, expected_why;
        json_t *tree = json_tree_parse(texts[i], strlen(texts[i]), JSON_DECODE_ANY, &why);
        json_t *expected = json_loads(texts[i], JSON_DECODE_ANY, &expected_why);

        if (expected != NULL) {
            assert_true(json_equal(tree, expected));
        } else {
            assert_null(tree);
            assert_int_equal(json_error_code(&why), json_error_code(&expected_why));
            assert_int_equal(why.line, expected_why.line);
        }
        json_decref(tree);
        json_decref(expected);
    }
}
