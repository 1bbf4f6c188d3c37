#include "cli/common/json_text.h"

#include <string.h>

#include "base/json_scan.h"
#include "clients/c/memory.h"

char *json_text(const json_t *v)
{
    char *text = memory_or_end(v != NULL ? json_dumps(v, JSON_ENCODE_ANY | JSON_COMPACT) : strdup("")),
         *to = text;
    char real[REAL_TEXT_MAX];
    struct cursor rest = cursor_of(text, strlen(text)), number;
    const uint8_t *copied = rest.p;

    while (json_scan_number(&rest, &number)) {
        if (memchr(number.p, '.', cursor_left(&number)) == NULL) {
            continue;
        }
        real_text(strtod((const char *)number.p, NULL), real);
        /* Use the reformatted number only if it is still a real (2.0 must not become 2) and is not longer
         * (1.5e20 must not become 1.5e+20), because the JSON is rewritten in place. */
        if (strpbrk(real, ".e") != NULL && strlen(real) <= cursor_left(&number)) {
            memmove(to, copied, (size_t)(number.p - copied));
            to = mempcpy(to + (number.p - copied), real, strlen(real));
            copied = number.end;
        }
    }
    memmove(to, copied, (size_t)(rest.end - copied) + 1);
    return text;
}

static int append(const char *p, size_t n, void *to)
{
    buf_put_bytes(to, p, n);
    return 0;
}

/* Appends V as jansson writes it, without white space. */
static void json_text_put(struct buf *to, const json_t *v)
{
    done_or_end(json_dump_callback(v, append, to, JSON_ENCODE_ANY | JSON_COMPACT) == 0);
}

bool json_text_put_string(struct buf *to, const char *p, size_t n)
{
    json_t *string = json_stringn(p, n);

    if (string == NULL) {
        return false;
    }
    json_text_put(to, string);
    json_decref(string);
    return true;
}

json_t *json_text_parameter(const char *text, size_t flags)
{
    struct cursor rest = cursor_of(text, strlen(text));
    struct buf copy = {.max = SIZE_MAX};
    int first = json_scan_peek(&rest);

    if (first != '{' && first != '[') {
        return json_loads(text, JSON_DECODE_ANY | flags, NULL);
    }
    bool whole = json_scan_value(&rest, JSON_SCAN_NESTING_MAX, &copy) && json_scan_peek(&rest) < 0;
    json_t *value = whole && copy.failed == Q_OK ? json_stringn((const char *)copy.data, copy.len) : NULL;

    buf_close(&copy);
    return value;
}

bool json_text_is_listed(const json_t *strings, const char *text)
{
    for (size_t i = 0; i < json_array_size(strings); i++) {
        if (strcmp(json_string_value(json_array_get(strings, i)), text) == 0) {
            return true;
        }
    }
    return false;
}
