/* quoting: text of a file within a message. */
#ifndef QUORATE_CLI_RECORDS_QUOTING_H
#define QUORATE_CLI_RECORDS_QUOTING_H

#include <stddef.h>

enum { QUOTING_EXCERPT_MAX = 48, QUOTING_WORD_MAX = 4096 }; /* bytes */

/* The beginning of any N bytes as one line of UTF-8. Returns TO. */
const char *quoting_excerpt(const char *p, size_t n, char to[QUOTING_EXCERPT_MAX]);
/* TEXT as it is typed in a shell. Returns TEXT or TO. */
const char *quoting_for_shell(const char *text, char to[QUOTING_WORD_MAX]);
/* Bytes of the first character of the N at P; 0: it is not UTF-8. */
size_t quoting_character(const char *p, size_t n);

#endif
