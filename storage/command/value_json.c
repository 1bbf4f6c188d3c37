#include "storage/command/value_json.h"

#include <math.h>

void value_json_put(struct json *j, const struct value *v)
{
    switch (v->type) {
    case VALUE_NULL: js_null(j); break;
    case VALUE_INTEGER: js_integer(j, v->integer); break;
    case VALUE_REAL:
        if (isinf(v->real)) {
            js_string(j, v->real > 0 ? "Infinity" : "-Infinity"); /* JSON has no such number */
        } else {
            js_real(j, v->real);
            /* js_real() writes a whole number below 2^63 like an integer. */
            buf_put_text(j->out, v->real == trunc(v->real) && fabs(v->real) < 0x1p63 ? ".0" : "");
        }
        break;
    case VALUE_TEXT: js_text(j, v->bytes.p, cursor_left(&v->bytes)); break;
    case VALUE_BLOB: js_base64(j, v->bytes.p, cursor_left(&v->bytes)); break;
    }
}
