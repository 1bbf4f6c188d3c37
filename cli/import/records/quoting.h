/* quoting: makes text from an input file safe to show in a message. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_QUOTING_H
#define QUORATE_CLI_IMPORT_RECORDS_QUOTING_H

#include <stddef.h>

enum { QUOTING_EXCERPT_MAX = 48 };

/* Copies the start of N arbitrary bytes to TO as one line of valid UTF-8. Returns TO. */
const char *quoting_excerpt(const char *p, size_t n, char to[QUOTING_EXCERPT_MAX]);

#endif
