/* value_json: writes a value of SQL as JSON. */
#ifndef QUORATE_STORAGE_COMMAND_VALUE_JSON_H
#define QUORATE_STORAGE_COMMAND_VALUE_JSON_H

#include "base/json.h"
#include "storage/command/command.h"

/* A real has a fraction or an exponent, and an infinity becomes the string "Infinity" or "-Infinity". A blob
 * becomes base64. */
void value_json_put(struct json *j, const struct value *v);

#endif
