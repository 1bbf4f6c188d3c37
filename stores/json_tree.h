/* json_tree: parses and prints Jansson's trees. A node uses it in place of Jansson's own functions.
 *
 * For each real, Jansson 2.14 calls localeconv(3), whose result all threads share. If the host program has a
 * decimal comma, its threads and the node's overwrite each other's decimal point, and Jansson aborts in
 * either of them. So this module converts the reals itself.
 *
 * Threads: any; json_tree_write() needs the locale "C", which a node's threads have. */
#ifndef QUORATE_STORES_JSON_TREE_H
#define QUORATE_STORES_JSON_TREE_H

#include <jansson.h>

#include "base/json.h"

/* Parses the N bytes of TEXT with Jansson's FLAGS, except JSON_DECODE_INT_AS_REAL. A text with reals must not
 * have duplicate keys, whatever the flags. Returns a new reference, or NULL with the cause in WHY, which may
 * be NULL. */
json_t *json_tree_parse(const void *text, size_t n, size_t flags, json_error_t *why);
/* Writes TREE as the next value of J. Each real keeps a point or an exponent, so it is read as a real again.
 */
void json_tree_write(struct json *j, json_t *tree);

/* These return the member KEY of OBJECT, or "", 0 or false if it is missing or has another type. */
const char *json_tree_text(const json_t *object, const char *key);
uint64_t json_tree_number(const json_t *object, const char *key);
bool json_tree_flag(const json_t *object, const char *key);

#endif
