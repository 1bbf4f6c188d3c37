#include "cli/records/mongo.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/base64.h"
#include "cli/records/json_stream.h"
#include "cli/records/numeral.h"
#include "storage/command/json.h"

enum { UUID_BYTES = 16, UUID_SUBTYPE = 4, YEAR_MAX = 9999 };

struct span {
    const char *p;
    size_t len;
};

/* JSON that begins with a wrapped value. */
struct match {
    const char *json, *end;
    size_t len;          /* of the wrapped value */
    struct span part[2]; /* of what the pattern leaves open */
};

/* In PATTERN, ' is a quote, and 0 and 1 are parts: the content of a string, or a number. */
static bool matches(struct match *m, const char *pattern)
{
    const char *p = m->json;

    for (const char *want = pattern; *want != 0; want++) {
        if (*want == '0' || *want == '1') {
            const char *end =
                want[-1] == '\'' ? json_stream_end_of(p - 1, m->end) - 1 : json_stream_end_of(p, m->end);
            m->part[*want - '0'] = (struct span){.p = p, .len = (size_t)(end - p)};
            p = end;
        } else if (p == m->end || *p++ != (*want == '\'' ? '"' : *want)) {
            return false;
        }
    }
    m->len = (size_t)(p - m->json);
    return true;
}

static void put_string(struct buf *to, struct span x)
{
    buf_put_bytes(to, x.p - 1, x.len + 2); /* with the quotes that it has */
}

static bool put_number(struct buf *to, struct span x, bool is_real)
{
    struct numeral n;

    if (x.len == 3 && memcmp(x.p, "NaN", 3) == 0) {
        buf_put_text(to, "null");
        return true;
    }
    if (!numeral_read(x.p, x.len, 0, &n)) {
        return false;
    }
    size_t before = to->len;
    if (n.is_word) {
        buf_put_text(to, n.real < 0 ? "-9e999" : "9e999");
    } else if (js_copy(to, x.p, x.len) != x.len) {
        to->len = before;
        return false;
    } else if (is_real && !n.has_point && n.exponent == 0) {
        buf_put_text(to, ".0");
    }
    return true;
}

static bool put_decimal(struct buf *to, struct span x)
{
    struct numeral n;

    if (numeral_read(x.p, x.len, 0, &n) && !n.is_integer && !numeral_is_exact(&n)) {
        put_string(to, x);
        return true;
    }
    return put_number(to, x, false);
}

/* X: milliseconds since 1970. */
static bool put_date(struct buf *to, struct span x)
{
    struct numeral n;
    struct tm t;

    if (!numeral_read(x.p, x.len, 0, &n) || !n.is_integer) {
        return false;
    }
    int ms = (int)((n.integer % 1000 + 1000) % 1000);
    time_t seconds = (time_t)(n.integer / 1000 - (n.integer % 1000 < 0));
    if (gmtime_r(&seconds, &t) == NULL || t.tm_year < -1900 || t.tm_year > YEAR_MAX - 1900) {
        return false;
    }
    buf_printf(to, "\"%04d-%02d-%02dT%02d:%02d:%02d", t.tm_year + 1900, t.tm_mon + 1, t.tm_mday, t.tm_hour,
               t.tm_min, t.tm_sec);
    if (ms != 0) {
        buf_printf(to, ".%03d", ms);
    }
    buf_put_text(to, "Z\"");
    return true;
}

/* X: a time as text. mongoexport writes .5Z for what put_date() writes as .500Z, and they must be equal. */
static void put_date_text(struct buf *to, struct span x)
{
    const char *point = memchr(x.p, '.', x.len);
    size_t digits = point != NULL ? (size_t)(x.p + x.len - point) - strlen(".Z") : 0;

    if ((digits == 1 || digits == 2) && x.p[x.len - 1] == 'Z' && strspn(point + 1, "0123456789") == digits) {
        buf_printf(to, "\"%.*s%sZ\"", (int)x.len - 1, x.p, digits == 1 ? "00" : "0");
    } else {
        put_string(to, x);
    }
}

/* Puts the content of a $binary into BYTES, which is to be closed in any case. */
static bool read_binary(struct match *m, struct buf *bytes, bool *ret_is_uuid)
{
    buf_init(bytes, (size_t)(m->end - m->json));
    if (!matches(m, "{'$binary':{'base64':'0','subType':'1'}}") &&
        !matches(m, "{'$binary':{'subType':'1','base64':'0'}}") &&
        !matches(m, "{'$binary':'0','$type':'1'}")) {
        return false;
    }
    bool good = base64_put_decoded(bytes, m->part[0].p, m->part[0].len) && bytes->failed == Q_OK;
    *ret_is_uuid = bytes->len == UUID_BYTES && strtol(m->part[1].p, NULL, 16) == UUID_SUBTYPE;
    return good;
}

static void put_hex(struct buf *to, uint8_t byte)
{
    buf_put_u8(to, (uint8_t) "0123456789abcdef"[byte >> 4]);
    buf_put_u8(to, (uint8_t) "0123456789abcdef"[byte & 15]);
}

static bool put_binary(struct buf *to, struct match *m)
{
    struct buf bytes;
    bool is_uuid, found = read_binary(m, &bytes, &is_uuid);

    if (found && is_uuid) {
        for (unsigned i = 0; i < UUID_BYTES; i++) {
            buf_put_text(to, i == 0 ? "\"" : i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "");
            put_hex(to, bytes.data[i]);
        }
        buf_put_u8(to, '"');
    } else if (found) {
        put_string(to, m->part[0]);
    }
    buf_close(&bytes);
    return found;
}

/* False: nothing was appended. */
static bool put_value(struct buf *to, struct match *m)
{
    if (matches(m, "{'$oid':'0'}") || matches(m, "{'$uuid':'0'}") || matches(m, "{'$symbol':'0'}")) {
        put_string(to, m->part[0]);
        return true;
    }
    if (matches(m, "{'$date':'0'}")) {
        put_date_text(to, m->part[0]);
        return true;
    }
    if (matches(m, "{'$undefined':true}")) {
        buf_put_text(to, "null");
        return true;
    }
    if (matches(m, "{'$numberInt':'0'}") || matches(m, "{'$numberLong':'0'}")) {
        return put_number(to, m->part[0], false);
    }
    if (matches(m, "{'$date':{'$numberLong':'0'}}") || matches(m, "{'$date':0}")) {
        return put_date(to, m->part[0]);
    }
    return matches(m, "{'$numberDouble':'0'}")    ? put_number(to, m->part[0], true)
           : matches(m, "{'$numberDecimal':'0'}") ? put_decimal(to, m->part[0])
                                                  : put_binary(to, m);
}

bool mongo_put_plain(struct buf *to, const char *json, size_t n)
{
    const char *end = json + n, *copied = json;
    bool found = false;

    for (const char *p = json; p < end;) {
        struct match m = {.json = p, .end = end};
        if (!matches(&m, "{'$")) {
            p = *p == '"' ? json_stream_end_of(p, end) : p + 1;
            continue;
        }
        buf_put_bytes(to, copied, (size_t)(p - copied));
        bool unwrapped = put_value(to, &m);
        copied = unwrapped ? p + m.len : p;
        p = unwrapped ? copied : p + 1;
        found = found || unwrapped;
    }
    buf_put_bytes(to, copied, (size_t)(end - copied));
    return found;
}

bool mongo_put_blob(struct buf *to, const char *json, size_t n)
{
    struct match m = {.json = json, .end = json + n};
    struct buf bytes;
    bool is_uuid, found = read_binary(&m, &bytes, &is_uuid) && !is_uuid;

    if (found) {
        buf_put_text(to, "x'");
        for (size_t i = 0; i < bytes.len; i++) {
            put_hex(to, bytes.data[i]);
        }
        buf_put_u8(to, '\'');
    }
    buf_close(&bytes);
    return found;
}
