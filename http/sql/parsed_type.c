#include "http/sql/parsed_type.h"

#include <ctype.h>

/* pyrqlite parses a date without a time. gorqlite cannot, but does not try if the type is in upper case. */
static const char plain_date[] = "DATE";

bool parsed_type_is(struct cursor type)
{
    return cursor_is(&type, "date") || cursor_is(&type, "datetime") || cursor_is(&type, "timestamp") ||
           cursor_is(&type, plain_date) || cursor_is(&type, "boolean");
}

/* Advances TEXT past PATTERN, in which 0 stands for any digit. Returns false if TEXT begins otherwise. */
static bool take(struct cursor *text, const char *pattern)
{
    const uint8_t *p = text->p;

    for (; *pattern != '\0'; pattern++, p++) {
        if (p == text->end || (*pattern == '0' ? !isdigit(*p) : *p != (uint8_t)*pattern)) {
            return false;
        }
    }
    text->p = p;
    return true;
}

static bool take_time(struct cursor *text, const char *pattern)
{
    bool is_time = take(text, pattern);

    for (bool more = is_time && take(text, ".0"); more;) {
        more = take(text, "0");
    }
    return is_time;
}

/* True if the drivers parse REST, which follows the day in a value of a column with this TYPE. */
static bool is_parsed(struct cursor type, struct cursor rest)
{
    if (cursor_is(&type, "datetime") && take_time(&rest, " 00:00:00")) {
        return cursor_left(&rest) == 0;
    }
    if (!take_time(&rest, "T00:00:00")) {
        return false;
    }
    if (cursor_is(&type, "timestamp")) {
        return cursor_left(&rest) == 0 || cursor_is(&rest, "Z");
    }
    return (take(&rest, "Z") || take(&rest, "+00:00") || take(&rest, "-00:00")) && cursor_left(&rest) == 0;
}

/* gorqlite's programs store Unix seconds in such columns. A larger number has another unit. */
static bool takes_seconds(struct cursor type, int64_t v)
{
    constexpr int64_t seconds_max = 100'000'000'000;

    return (cursor_is(&type, "datetime") || cursor_is(&type, "date")) && v > -seconds_max && v < seconds_max;
}

const char *parsed_type_for(struct cursor type, const struct value *v)
{
    struct cursor rest = v->bytes;

    switch (v->type) {
    case VALUE_NULL: return NULL;
    case VALUE_INTEGER: return takes_seconds(type, v->integer) ? NULL : "integer";
    case VALUE_REAL: return "real";
    case VALUE_BLOB: return "blob";
    case VALUE_TEXT: break;
    }
    if (!take(&rest, "0000-00-00")) {
        return "text";
    }
    if (cursor_left(&rest) == 0 && (cursor_is(&type, "date") || cursor_is(&type, plain_date))) {
        return plain_date;
    }
    return is_parsed(type, rest) ? NULL : "text";
}
