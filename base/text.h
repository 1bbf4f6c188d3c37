/* text: finds words in a text, in upper or lower case. Only ASCII letters have a case, as in SQLite, whatever
 * locale the thread has: in Turkish, I is not the capital of i. */
#ifndef QUORATE_BASE_TEXT_H
#define QUORATE_BASE_TEXT_H

#include "base/buf.h"

static inline char text_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

bool text_begins(struct cursor text, const char *prefix);
bool text_is(struct cursor text, const char *word);
/* WORDS have blanks between them, and none begins with a capital letter or one of @[\]^_. */
bool text_is_one_of(struct cursor text, const char *words);
/* True if PART is anywhere in TEXT. This spares most statements from being tokenized. */
bool text_holds(struct cursor text, const char *part);
/* Returns how many lines end between FROM and TO. */
size_t text_line_ends(const void *from, const void *to);

#endif
