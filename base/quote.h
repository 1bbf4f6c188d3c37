/* quote: writes a text so that SQL or a POSIX shell takes it as one word. */
#ifndef QUORATE_BASE_QUOTE_H
#define QUORATE_BASE_QUOTE_H

#include "base/buf.h"

/* Appends the N bytes at P between two MARKs, with each MARK in them doubled: '"' for a name in SQL. */
void quote_put(struct buf *out, char mark, const void *p, size_t n);
/* Appends TEXT in the single quotes of a shell. */
void quote_put_for_shell(struct buf *out, const char *text);

struct quote_word {
    char text[4 * 4096]; /* a whole path fits */
};

/* Returns TEXT, in the single quotes of a shell only if it needs them. */
struct quote_word quote_word(const char *text);

#endif
