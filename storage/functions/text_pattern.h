/* text_pattern: matches the patterns of LIKE and GLOB in a time that grows with the length of the text, not
 * with the product of both lengths. It matches exactly the same texts as SQLite, even invalid UTF-8. */
#ifndef QUORATE_STORAGE_FUNCTIONS_TEXT_PATTERN_H
#define QUORATE_STORAGE_FUNCTIONS_TEXT_PATTERN_H

#include <stdint.h>

/* The special characters of a pattern; 0 for none. SQLite reads the first three bytes when it looks for an
 * index. */
struct text_wildcards {
    uint8_t all;     /* any number of characters */
    uint8_t one;     /* any character */
    uint8_t set;     /* begins a set, as [a-z] */
    bool no_case;    /* True if ASCII letters match in both cases. */
    uint32_t escape; /* makes the next character literal */
};

struct text_pattern;

enum text_match {
    TEXT_DIFFERS,
    TEXT_MATCHES,
    TEXT_TOO_COMPLEX, /* only with wildcards for one character, in a text of megabytes */
};

/* PATTERN ends with a NUL. NULL: out of memory. */
struct text_pattern *text_pattern_new(const struct text_wildcards *wildcards, const uint8_t *pattern);
void text_pattern_free(void *pattern);
/* TEXT ends with a NUL. */
enum text_match text_pattern_match(const struct text_pattern *p, const uint8_t *text);
/* Returns the wildcards that P was created with. */
const struct text_wildcards *text_pattern_wildcards(const struct text_pattern *p);

/* Returns the character at *AT, and moves *AT past it; 0 at the end. Decodes as SQLite does, even invalid
 * UTF-8. */
uint32_t text_next(const uint8_t **at);

#endif
