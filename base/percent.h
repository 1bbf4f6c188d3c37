/* percent: the percent-encoding of URLs (RFC 3986). */
#ifndef QUORATE_BASE_PERCENT_H
#define QUORATE_BASE_PERCENT_H

#include "base/buf.h"

/* Appends the N bytes at P. Letters, digits and "-._~" stay; all others become %XX. */
void percent_put(struct buf *b, const void *p, size_t n);
/* Appends BEFORE unchanged, and then TEXT encoded. Appends nothing if TEXT is NULL. */
void percent_add(struct buf *b, const char *before, const char *text);

/* Decodes the N bytes at FROM into TO, which needs N bytes and gets no NUL. False at a malformed escape. */
bool percent_decode(const char *from, size_t n, char *to, size_t *ret_len);
/* As percent_decode(), and '+' is a space. Returns how many bytes of FROM precede the first malformed escape:
 * N if there is none. */
size_t percent_decode_form(const char *from, size_t n, char *to, size_t *ret_len);

#endif
