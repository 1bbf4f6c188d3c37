/* wide_numbers: jansson refuses integers beyond 64 bits, which SQLite's REALs may be written as, and with
 * them the whole JSON. */
#ifndef QUORATE_CLI_COMMON_WIDE_NUMBERS_H
#define QUORATE_CLI_COMMON_WIDE_NUMBERS_H

#include "base/buf.h"

/* If the N bytes have such an integer, appends all of them to TO with "e0" behind it, which makes it a real
 * of the same value, and returns true. The same with 1e999, which becomes the string "Infinity". Else TO is
 * not touched. */
bool wide_numbers_rewrite(const char *json, size_t n, struct buf *to);

#endif
