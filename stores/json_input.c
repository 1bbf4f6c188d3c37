#include "stores/json_input.h"

#include <jansson.h>
#include <string.h>

#include "env/text_file.h"

int json_input_check_count(size_t values, struct error *e)
{
    return values <= JSON_INPUT_VALUES_MAX
               ? 0
               : error_set(e, Q_TOO_BIG, "the body holds more than %d values", JSON_INPUT_VALUES_MAX);
}

int json_input_text(const void *body, size_t n, struct cursor *ret_text, struct error *e)
{
    size_t skip;

    if (n > 2 && memcmp(body, "\x1f\x8b", 2) == 0) {
        return error_set(e, Q_INVALID, "the body is compressed with gzip: send it as it is");
    }
    TRY(text_file_mark(body, n, "the body", &skip, e));
    *ret_text = cursor_of((const uint8_t *)body + skip, n - skip);
    return 0;
}

bool json_input_scalar(const json_t *v, struct value *ret_value)
{
    struct value value = {.type = VALUE_NULL};

    if (json_is_boolean(v) || json_is_integer(v)) {
        value.type = VALUE_INTEGER;
        value.integer = json_is_integer(v) ? json_integer_value(v) : json_is_true(v);
    } else if (json_is_real(v)) {
        value.type = VALUE_REAL;
        value.real = json_real_value(v);
    } else if (json_is_string(v)) {
        value.type = VALUE_TEXT;
        value.bytes = cursor_of(json_string_value(v), json_string_length(v));
    } else if (!json_is_null(v)) {
        return false;
    }
    *ret_value = value;
    return true;
}
