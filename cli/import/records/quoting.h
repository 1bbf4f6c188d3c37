/* quoting: makes text from an input file safe to show in a message. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_QUOTING_H
#define QUORATE_CLI_IMPORT_RECORDS_QUOTING_H

#include <stddef.h>

/* The sizes in bytes of the buffers for an excerpt of the input, and for a quoted shell word. */
enum { QUOTING_EXCERPT_MAX = 48, QUOTING_WORD_MAX = 4096 };

/* Copies the start of N arbitrary bytes to TO as one line of valid UTF-8. Returns TO. */
const char *quoting_excerpt(const char *p, size_t n, char to[QUOTING_EXCERPT_MAX]);
/* Returns TEXT if a shell needs no quotes around it. Otherwise writes it to TO in quotes, and returns TO. */
const char *quoting_for_shell(const char *text, char to[QUOTING_WORD_MAX]);

#endif
