/* json_input: reads the JSON that clients send. Threads: any. */
#ifndef QUORATE_STORES_JSON_INPUT_H
#define QUORATE_STORES_JSON_INPUT_H

#include "storage/command/command.h"

/* Values in one statement. Each takes some 40 bytes while it is parsed, so this bounds that memory, whatever
 * the body's size. */
enum { JSON_INPUT_VALUES_MAX = 2 * 1000 * 1000 };

/* Finds the text of a JSON body, behind any byte order mark. Errors: Q_INVALID, it is compressed, or in
 * UTF-16. */
int json_input_text(const void *body, size_t n, struct cursor *ret_text, struct error *e);

struct json_t;
/* A number, text, null or boolean as a value, which borrows from V. False: V is an array or object. */
bool json_input_scalar(const struct json_t *v, struct value *ret_value);

#endif
