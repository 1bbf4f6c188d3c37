/* wide_numbers: rewrites numbers for which jansson would reject a whole document, such as a REAL of SQLite
 * that is written as an integer beyond 64 bits. */
#ifndef QUORATE_CLI_COMMON_WIDE_NUMBERS_H
#define QUORATE_CLI_COMMON_WIDE_NUMBERS_H

#include "base/buf.h"

/* Appends the N bytes of JSON to TO, with "e0" after -0 and each integer beyond 64 bits, which makes them
 * reals, and with the string "Infinity" for 1e999. Returns false and leaves TO alone if nothing needs
 * that. */
bool wide_numbers_rewrite(const char *json, size_t n, struct buf *to);

#endif
