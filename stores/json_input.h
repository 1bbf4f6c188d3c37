/* json_input: reads the JSON that clients send. Threads: any. */
#ifndef QUORATE_STORES_JSON_INPUT_H
#define QUORATE_STORES_JSON_INPUT_H

#include "storage/command/command.h"

/* The most values in one statement or body. Each takes about 40 bytes in a tree, so this limits that memory
 * for a body of any size. */
enum { JSON_INPUT_VALUES_MAX = 2 * 1000 * 1000 };

/* Errors: Q_TOO_BIG if VALUES is above that limit. */
[[nodiscard]] int json_input_check_count(size_t values, struct error *e);
/* Finds the text of a JSON body, after any byte order mark. Errors: Q_INVALID the body is compressed, or in
 * UTF-16. */
[[nodiscard]] int json_input_text(const void *body, size_t n, struct cursor *ret_text, struct error *e);

struct json_t;
/* Converts a number, text, null or boolean to a value, which borrows from V. Returns false if V is an array
 * or object. */
bool json_input_scalar(const struct json_t *v, struct value *ret_value);

#endif
