/* json_text: converts between jansson's trees and the JSON texts that the command line writes and takes. */
#ifndef QUORATE_CLI_COMMON_JSON_TEXT_H
#define QUORATE_CLI_COMMON_JSON_TEXT_H

#include <jansson.h>

#include "base/buf.h"

enum { JSON_TEXT_REAL_MAX = 32 };

/* Writes the fewest digits that read back as V. jansson would write 0.1 as 0.10000000000000001. */
void json_text_real(double v, char to[JSON_TEXT_REAL_MAX]);
/* Returns V as one line of JSON with such reals, or "" if V is NULL. The caller frees the string. */
char *json_text(const json_t *v);
/* Appends V as jansson writes it, without white space. */
void json_text_put(struct buf *to, const json_t *v);
/* Appends the N bytes at P as a JSON string; unlike js_text(), leaves < and & as they are. Returns false if
 * they are not UTF-8. */
bool json_text_put_string(struct buf *to, const char *p, size_t n);
/* Parses the value of a parameter NAME:=TEXT with jansson's FLAGS, or returns NULL. An object or array
 * becomes a string with its JSON, as in a node, so that its numbers keep their digits. */
json_t *json_text_parameter(const char *text, size_t flags);

#endif
