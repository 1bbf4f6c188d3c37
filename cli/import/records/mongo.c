#include "cli/import/records/mongo.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/json_scan.h"
#include "cli/import/records/moment.h"
#include "cli/import/records/numeral.h"

enum { UUID_BYTES = 16, UUID_SUBTYPE = 4, YEAR_MAX = 9999, FORM_FACTOR = 131 };

struct span {
    const char *p;
    size_t len;
};

/* The state of matching the start of a JSON text against MongoDB's wrappers, such as {"$oid":"..."}. */
struct match {
    const char *json, *end;
    size_t len; /* the length of the whole matched JSON, such as {"$oid":"..."} */
    /* Up to two strings or numbers that matches() has extracted from the JSON, such as the id in
     * {"$oid":"..."}. The digits 0 and 1 in its pattern mark their places. */
    struct span part[2];
    enum mongo_dates dates;
    bool has_former; /* true if the value is a date that release 0.2 formatted differently */
};

/* True if m->json begins with PATTERN, such as {'$oid':'0'}. In PATTERN, ' stands for ". The digits 0 and 1
 * match a string's content or a number, and capture it in m->part[0] and m->part[1]. */
static bool matches(struct match *m, const char *pattern)
{
    const char *p = m->json;

    for (const char *want = pattern; *want != 0; want++) {
        if (*want == '0' || *want == '1') {
            size_t quote = want[-1] == '\'', len = json_scan_skip(p - quote, m->end) - 2 * quote;
            m->part[*want - '0'] = (struct span){.p = p, .len = len};
            p += len;
        } else if (p == m->end || *p++ != (*want == '\'' ? '"' : *want)) {
            return false;
        }
    }
    m->len = (size_t)(p - m->json);
    return true;
}

static void put_string(struct buf *to, struct span x)
{
    /* X is the content of a JSON string; copy the quotes before and after it, too. */
    buf_put_bytes(to, x.p - 1, x.len + 2);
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

/* Appends UNIX_MS as a JSON string. Appends nothing and returns false if the year is not 0 to 9999. */
static bool put_time(struct buf *to, int64_t unix_ms, enum mongo_dates dates)
{
    int ms = (int)((unix_ms % 1000 + 1000) % 1000);
    time_t seconds = (time_t)(unix_ms / 1000 - (unix_ms % 1000 < 0));
    struct tm t;

    if (gmtime_r(&seconds, &t) == NULL || t.tm_year < -1900 || t.tm_year > YEAR_MAX - 1900) {
        return false;
    }
    buf_printf(to, "\"%04d-%02d-%02dT%02d:%02d:%02d", t.tm_year + 1900, t.tm_mon + 1, t.tm_mday, t.tm_hour,
               t.tm_min, t.tm_sec);
    if (ms != 0 || dates == MONGO_DATES) {
        buf_printf(to, ".%03d", ms);
    }
    buf_put_text(to, "Z\"");
    return true;
}

/* Appends a MongoDB date to TO as text. m->part[0] holds the date as milliseconds since 1970. */
static bool put_date(struct buf *to, struct match *m)
{
    struct numeral n;

    if (!numeral_read(m->part[0].p, m->part[0].len, 0, &n) || !n.is_integer) {
        return false;
    }
    m->has_former = n.integer % 1000 == 0;
    return put_time(to, n.integer, m->dates);
}

/* Appends the time X as release 0.2 formatted it. That release only padded a short fraction in a UTC time to
 * milliseconds: .5Z became .500Z. */
static void put_former_text(struct buf *to, struct span x)
{
    const char *point = memchr(x.p, '.', x.len);
    size_t digits = point != NULL ? (size_t)(x.p + x.len - point) - strlen(".Z") : 0;

    if ((digits == 1 || digits == 2) && x.p[x.len - 1] == 'Z' && strspn(point + 1, "0123456789") == digits) {
        buf_printf(to, "\"%.*s%sZ\"", (int)x.len - 1, x.p, digits == 1 ? "00" : "0");
    } else {
        put_string(to, x);
    }
}

/* Parses X, the content of a JSON string, as a time. Truncates to milliseconds, as MongoDB does. */
static bool read_time(struct span x, int64_t *ret_unix_ms)
{
    json_t *text = json_loadb(x.p - 1, x.len + 2, JSON_DECODE_ANY, NULL);
    struct moment m;
    bool is_time = moment_read(text, &m) && m.kind == MOMENT_TIME;

    if (is_time) {
        /* Add 1e-9 before truncating to milliseconds, because the nearest double to a fraction such as 0.3 is
         * slightly too small. */
        *ret_unix_ms = m.whole * 1000 + (int64_t)(m.fraction * 1000 + 1e-9);
    }
    json_decref(text);
    return is_time;
}

/* Appends the MongoDB date string in m->part[0] to TO, in normalized form. A string that is not a valid time
 * is passed to put_former_text(). */
static void put_date_text(struct buf *to, struct match *m)
{
    struct span x = m->part[0];
    size_t at = to->len;
    int64_t unix_ms;

    if (m->dates == MONGO_DATES && read_time(x, &unix_ms) && put_time(to, unix_ms, MONGO_DATES)) {
        m->has_former = to->len - at != x.len + 2 || memcmp(to->data + at, x.p - 1, x.len + 2) != 0;
    } else {
        put_former_text(to, x);
    }
}

/* Decodes the content of a $binary into BYTES. The caller closes BYTES, even after a failure. */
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

static bool put_binary(struct buf *to, struct match *m)
{
    struct buf bytes;
    bool is_uuid, found = read_binary(m, &bytes, &is_uuid);

    if (found && is_uuid) {
        buf_put_u8(to, '"');
        for (unsigned i = 0; i < UUID_BYTES; i++) {
            if (i >= 4 && i <= 10 && i % 2 == 0) {
                buf_put_u8(to, '-');
            }
            hex_put(to, bytes.data + i, 1);
        }
        buf_put_u8(to, '"');
    } else if (found) {
        put_string(to, m->part[0]);
    }
    buf_close(&bytes);
    return found;
}

/* Appends the plain JSON for the MongoDB value at M, such as 5 for {"$numberInt":"5"}. Returns false and
 * appends nothing if the value has no plain form. */
static bool put_value(struct buf *to, struct match *m)
{
    if (matches(m, "{'$oid':'0'}") || matches(m, "{'$uuid':'0'}") || matches(m, "{'$symbol':'0'}")) {
        put_string(to, m->part[0]);
        return true;
    }
    if (matches(m, "{'$date':'0'}")) {
        put_date_text(to, m);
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
        return put_date(to, m);
    }
    if (matches(m, "{'$numberDouble':'0'}")) {
        return put_number(to, m->part[0], true);
    }
    if (matches(m, "{'$numberDecimal':'0'}")) {
        return put_decimal(to, m->part[0]);
    }
    return put_binary(to, m);
}

/* Returns the first letter of the matched MongoDB type, such as 'o' for $oid. $uuid counts as $binary. */
static uint32_t letter_of(const struct match *m)
{
    char first = m->json[strlen("{\"$")];

    return (uint32_t)(first == 'u' ? 'b' : first);
}

struct mongo_found mongo_put_plain(struct buf *to, const char *json, size_t n, enum mongo_dates dates)
{
    const char *end = json + n, *copied = json;
    struct mongo_found found = {.any = false};

    for (const char *p = json; p < end;) {
        struct match m = {.json = p, .end = end, .dates = dates};
        if (!matches(&m, "{'$")) {
            p += *p == '"' ? json_scan_skip(p, end) : 1;
            continue;
        }
        buf_put_bytes(to, copied, (size_t)(p - copied));
        size_t at = to->len;
        bool unwrapped = put_value(to, &m);
        copied = unwrapped ? p + m.len : p;
        p = unwrapped ? copied : p + 1;
        found.any = found.any || unwrapped;
        found.has_former = found.has_former || (unwrapped && m.has_former);
        if (to->len > at && to->data[at] == '"') {
            found.form = found.form * FORM_FACTOR + letter_of(&m);
        }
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
        hex_put(to, bytes.data, bytes.len);
        buf_put_u8(to, '\'');
    }
    buf_close(&bytes);
    return found;
}
