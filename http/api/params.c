#include "http/api/params.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "base/word.h"
#include "http/api/routes.h"

static const struct {
    const char *name;
    uint64_t ns;
} units[] = {
    /* The first matching unit is used, so "ms" must come before "m". */
    {"ns", 1},
    {"us", 1000},
    {"\xc2\xb5s", 1000}, /* microseconds are spelled with U+00B5 or with U+03BC */
    {"\xce\xbcs", 1000},
    {"ms", 1000000},
    {"s", UINT64_C(1000000000)},
    {"m", UINT64_C(60000000000)},
    {"h", UINT64_C(3600000000000)},
};

/* Parses one number with its unit, and advances *AT. */
static bool parse_part(const char **at, double *ret_ns)
{
    const char *p = *at;
    size_t whole = strspn(p, "0123456789"), fraction = 0;

    if (p[whole] == '.') {
        fraction = strspn(p + whole + 1, "0123456789");
        if (whole + fraction == 0) {
            return false;
        }
        fraction++;
    } else if (whole == 0) {
        return false;
    }
    for (unsigned i = 0; i < sizeof units / sizeof units[0]; i++) {
        size_t n = strlen(units[i].name);
        if (strncmp(p + whole + fraction, units[i].name, n) == 0) {
            *ret_ns = strtod(p, NULL) * (double)units[i].ns;
            *at = p + whole + fraction + n;
            return true;
        }
    }
    return false;
}

bool params_parse_duration(const char *text, int64_t *ret_ns)
{
    const char *p = text;
    bool negative = *p == '-';
    double sum = 0, part;

    p += *p == '-' || *p == '+';
    if (strcmp(p, "0") == 0) {
        *ret_ns = 0;
        return true;
    }
    do {
        if (!parse_part(&p, &part)) {
            return false;
        }
        sum += part;
    } while (*p != '\0');
    if (sum >= (double)INT64_MAX) {
        return false;
    }
    *ret_ns = negative ? -(int64_t)sum : (int64_t)sum;
    return true;
}

static bool is_integer(const char *text)
{
    char *end;
    errno = 0;
    strtoll(text, &end, 10);
    return *text != '\0' && *text != ' ' && *end == '\0' && errno == 0;
}

/* True if two values of a parameter are equal. An empty value equals "true", as both turn a flag on. */
static bool is_same_value(const char *a, size_t a_len, const char *b, size_t b_len)
{
    return (a_len == b_len && memcmp(a, b, a_len) == 0) ||
           ((a_len == 0 || b_len == 0) && strcmp(a_len == 0 ? b : a, "true") == 0);
}

static int check_one_value(const struct http_request *r, const char *name, struct error *e)
{
    size_t first_len = 0, len;
    const char *first = http_param_bytes(r, name, &first_len), *other = first;

    while (other != NULL && (other = http_param_next(r, name, other, &len)) != NULL) {
        if (!is_same_value(first, first_len, other, len)) {
            return error_set(e, Q_INVALID, "query parameter %s is given twice, with different values", name);
        }
    }
    return 0;
}

/* Refuses a query parameter that is repeated with different values, unless no route knows that parameter. */
static int check_repeated(const struct http_request *r, struct error *e)
{
    unsigned count;
    const struct route_parameter *known = api_parameters(&count);

    TRY(check_one_value(r, "dry-run", e));
    for (unsigned i = 0; i < count; i++) {
        TRY(check_one_value(r, known[i].name, e));
    }
    return 0;
}

int params_check(const struct http_request *r, struct error *e)
{
    static const char *const durations[] = {"timeout", "freshness", "db_timeout", "linearizable_timeout"};
    static const char *const integers[] = {"retries", "trailing_logs"};
    const char *text = http_query_error(r);
    uint64_t term;
    int64_t ns;

    if (text != NULL) {
        return error_set(e, Q_INVALID, "%s", text);
    }
    if (http_params_may_repeat(r) && check_repeated(r, e) != 0) {
        return Q_INVALID;
    }
    if (params_flag(r, "freshness_strict") && http_param(r, "freshness") == NULL) {
        return error_set(e, Q_INVALID, "freshness_strict requires freshness");
    }
    for (unsigned i = 0; i < sizeof durations / sizeof durations[0]; i++) {
        text = http_param(r, durations[i]);
        if (text != NULL && !params_parse_duration(text, &ns)) {
            return error_set(e, Q_INVALID, "%s is not a valid duration", durations[i]);
        }
    }
    for (unsigned i = 0; i < sizeof integers / sizeof integers[0]; i++) {
        text = http_param(r, integers[i]);
        if (text != NULL && !is_integer(text)) {
            return error_set(e, Q_INVALID, "%s is not a valid integer", integers[i]);
        }
    }
    TRY(params_number(r, "leader_term", 1, INT64_MAX, 0, &term, e));
    text = http_param(r, "q");
    if (text != NULL && *text == '\0') {
        return error_set(e, Q_INVALID, "query parameter not set");
    }
    return 0;
}

static bool is_on(const char *text)
{
    return text != NULL && !text_is_one_of(cursor_of(text, strlen(text)), "false 0 no off");
}

bool params_flag(const struct http_request *r, const char *name)
{
    return is_on(http_param(r, name));
}

bool params_dry_run(const struct http_request *r)
{
    return is_on(http_param(r, "dry_run")) || is_on(http_param(r, "dry-run"));
}

/* Returns the duration in the query parameter NAME, in units of UNIT_NS, rounded up. Returns OTHERWISE if the
 * parameter is absent, invalid or not positive. */
static uint64_t duration(const struct http_request *r, const char *name, uint64_t unit_ns, uint64_t otherwise)
{
    const char *text = http_param(r, name);
    int64_t ns;
    return text != NULL && params_parse_duration(text, &ns) && ns > 0 ? ((uint64_t)ns + unit_ns - 1) / unit_ns
                                                                      : otherwise;
}

uint64_t params_duration_ms(const struct http_request *r, const char *name, uint64_t otherwise)
{
    return duration(r, name, 1000000, otherwise);
}

uint64_t params_duration_us(const struct http_request *r, const char *name, uint64_t otherwise)
{
    return duration(r, name, 1000, otherwise);
}

bool params_patient(const struct http_request *r, bool by_default)
{
    const char *text = http_param(r, "patient");

    return text != NULL ? is_on(text) : by_default && params_duration_ms(r, "timeout", 0) == 0;
}

uint64_t params_change_timeout_ms(const struct http_request *r, uint64_t otherwise)
{
    uint64_t ms = params_duration_ms(r, "timeout", otherwise);

    return ms > PARAMS_CHANGE_MS_MIN ? ms : PARAMS_CHANGE_MS_MIN;
}

int params_number(const struct http_request *r, const char *name, uint64_t low, uint64_t high,
                  uint64_t otherwise, uint64_t *ret_v, struct error *e)
{
    const char *text = http_param(r, name);

    if (text == NULL) {
        *ret_v = otherwise;
        return 0;
    }
    if (!word_number(text, low, high, ret_v)) {
        return error_set(e, Q_INVALID, "%s must be a number from %" PRIu64 " to %" PRIu64, name, low, high);
    }
    return 0;
}

uint64_t params_leader_term(const struct http_request *r)
{
    uint64_t term;

    return params_number(r, "leader_term", 1, INT64_MAX, 0, &term, NULL) == 0 ? term : 0;
}

int params_wait_us(const struct http_request *r, uint64_t *ret_us, struct error *e)
{
    const char *wait = http_param(r, "wait");
    int64_t ns = 0;

    if (wait != NULL && *wait != '\0' &&
        (!params_parse_duration(wait, &ns) || ns <= 0 || ns / 1000000000 > PARAMS_WAIT_MAX_S)) {
        return error_set(e, Q_INVALID, "wait must be a duration such as 30s, and at most 1h");
    }
    *ret_us = ((uint64_t)ns + 999) / 1000;
    return 0;
}
