/* text: the small languages: base64, percent escapes, queries, durations, dates, addresses, UTF-8 in JSON.
 * What one end writes, the other reads, and where two of ours read the same, they agree. */
#include <jansson.h>
#include <string.h>

#include "base/base64.h"
#include "base/json.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "clients/c/endpoints.h"
#include "env/address.h"
#include "http/api/params.h"
#include "http/server/query.h"
#include "http/sql/parsed_type.h"
#include "tests/fuzz/target.h"

enum { BYTES_MAX = 8 * FUZZ_INPUT_MAX };

static void check_base64(const uint8_t *p, size_t n)
{
    struct buf text, back;

    buf_init(&text, BYTES_MAX);
    buf_init(&back, BYTES_MAX);
    base64_put(&text, p, n);
    FUZZ_CHECK(base64_put_decoded(&back, (const char *)text.data, text.len) && back.len == n &&
                   (n == 0 || memcmp(back.data, p, n) == 0),
               "what was written is read back");

    buf_clear(&back);
    if (base64_put_decoded(&back, (const char *)p, n)) {
        buf_clear(&text);
        base64_put(&text, back.data, back.len);
        FUZZ_CHECK(text.len == n && (n == 0 || memcmp(text.data, p, n) == 0), "bytes have one spelling");
    }
    buf_close(&text);
    buf_close(&back);
}

static void check_percent(const uint8_t *p, size_t n)
{
    struct buf text;
    char *back;
    size_t len = 0;

    buf_init(&text, BYTES_MAX);
    percent_put(&text, p, n);
    back = malloc(text.len + 1);
    FUZZ_CHECK(back != NULL, "there is memory");
    FUZZ_CHECK(percent_decode((const char *)text.data, text.len, back, &len) && len == n &&
                   (n == 0 || memcmp(back, p, n) == 0),
               "the node reads what the command line writes");
    free(back);
    buf_close(&text);

    back = malloc(n > 0 ? n : 1);
    FUZZ_CHECK(back != NULL, "there is memory");
    FUZZ_CHECK(!percent_decode((const char *)p, n, back, &len) || len <= n, "decoding makes nothing longer");
    free(back);
}

static void check_json(const uint8_t *p, size_t n)
{
    struct buf text;
    struct json j;
    json_t *back;

    buf_init(&text, BYTES_MAX);
    js_init(&j, &text, false);
    js_text(&j, p, n);
    back = json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    FUZZ_CHECK(back != NULL, "a text becomes JSON");
    if (utf8_valid(p, n)) {
        FUZZ_CHECK(json_string_length(back) == n && (n == 0 || memcmp(json_string_value(back), p, n) == 0),
                   "and is the same if it is UTF-8");
    }
    json_decref(back);
    buf_close(&text);
}

static void check_copy(const uint8_t *p, size_t n)
{
    json_t *value = json_loadb((const char *)p, n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL), *copy;
    struct buf text;

    buf_init(&text, BYTES_MAX);
    size_t taken = js_copy(&text, p, n);
    FUZZ_CHECK(taken <= n && (taken == 0 || text.len <= taken), "a copy is no longer");
    if (value != NULL &&
        (n == 0 || memchr(p, 0, n) == NULL)) { /* jansson takes a zero behind 1e2 for a blank */
        copy = json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        FUZZ_CHECK(taken > 0 && json_equal(value, copy), "a copy of JSON has the same value");
        json_decref(copy);
    }
    json_decref(value);
    buf_close(&text);
}

static void check_times(const uint8_t *p, size_t n, const char *text)
{
    const struct value v = {.type = VALUE_TEXT, .bytes = cursor_of(p, n)};
    int64_t ns;

    params_parse_duration(text, &ns);
    FUZZ_CHECK(parsed_type_for(cursor_of("datetime", strlen("datetime")), &v) != NULL ||
                   n >= strlen("2024-01-02 03:04:05"),
               "only a whole time fits the type datetime");
}

static void check_places(const char *text)
{
    struct address address;
    struct sockaddr_storage socket;
    struct endpoints list = {.count = 0};
    struct error e;

    if (address_parse(text, &address, &e) == 0) {
        address_numeric(&address, &socket);
    } else {
        FUZZ_CHECK(e.code == Q_INVALID || e.code == Q_TOO_BIG, "a refusal has one of the promised codes");
    }
    if (endpoints_add(&list, text, &e) != 0) {
        FUZZ_CHECK(e.code == Q_INVALID || e.code == Q_TOO_BIG, "a refusal has one of the promised codes");
    }
    for (unsigned i = 0; i < list.count; i++) {
        char host[ENDPOINT_MAX], port[8];
        endpoint_split(list.url[i], host, port);
        FUZZ_CHECK(host[0] != 0 && port[0] != 0, "an endpoint has host and port");
    }
}

static void check_query(const char *text)
{
    char error[64];
    struct buf b;

    buf_init(&b, BYTES_MAX);
    query_parse(text, &b, error, sizeof error);
    FUZZ_CHECK(b.failed == Q_OK && strlen(error) < sizeof error, "a query is taken apart");
    struct cursor c = cursor_of(b.data, b.len);
    while (cursor_left(&c) > 0) {
        for (unsigned i = 0; i < 2; i++) {
            cursor_blob(&c);
            FUZZ_CHECK(cursor_u8(&c) == 0, "names and values are terminated");
        }
    }
    FUZZ_CHECK(!c.bad, "its parts fill the bytes");
    buf_close(&b);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    char *text = input_string(&input, FUZZ_INPUT_MAX);

    check_base64(p, n);
    check_percent(p, n);
    check_json(p, n);
    check_copy(p, n);
    check_times(p, n, text);
    check_places(text);
    check_query(text);
    free(text);
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const char *const texts[] = {
        "aGVsbG8=",
        "a%2Fb+c%zz&d=%41;e&=f",
        "1h2m3.5s4ms5us6ns",
        "2024-02-29T23:59:59.123456789+05:30",
        "[fe80::1]:4001",
        "http://a:1,b:2,[::1]:3/",
        "-9223372036854775808ns",
        "9999-12-31 24:00",
        "caf\xc3\xa9<>&\x7f",
        " {\"a\\u00e9\" : [ -1.50e+2, 0, true, null, {} ], \"b\":\"\\\"\"} ",
        "\xf0\x9f\x98\x80\xed\xa0\x80\xff",
    };

    seeds_add_texts(s, texts, sizeof texts / sizeof texts[0]);
    for (unsigned i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char name[8];
        put_choices(b, 0, (uint8_t)strlen(texts[i])); /* and behind a length, as input_string() wants it */
        buf_put_bytes(b, texts[i], strlen(texts[i]));
        snprintf(name, sizeof name, "text%u", i);
        seeds_take(s, name, b);
    }
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
