/* query: the parameters of a request's query string.
 *
 * The rules are those of Go's net/url, which rqlite's clients were written against: '&' separates parameters,
 * '+' is a space, a parameter without '=' has an empty value, and one with a raw ';' is invalid. */
#ifndef QUORATE_HTTP_SERVER_QUERY_H
#define QUORATE_HTTP_SERVER_QUERY_H

#include "base/buf.h"

/* Appends each parameter of the string QUERY to B, decoded, as: u32 length, name, NUL, u32 length, value,
 * NUL. RET_ERROR, of ERROR_MAX bytes, gets the text of a syntax error, or "". */
void query_parse(const char *query, struct buf *b, char *ret_error, size_t error_max);

#endif
