/* blanks: the white space of ASCII, and the no-break and wide spaces that come with text from web pages and
 * word processors. */
#ifndef QUORATE_BASE_BLANKS_H
#define QUORATE_BASE_BLANKS_H

#include <stddef.h>

/* Return the number of bytes that are blanks at the beginning, and at the end, of the N bytes of UTF-8 at
 * TEXT. */
size_t blanks_before(const char *text, size_t n);
size_t blanks_after(const char *text, size_t n);

#endif
