/* base64: bytes as letters and back: standard base64 with padding (RFC 4648, section 4). */
#ifndef QUORATE_BASE_BASE64_H
#define QUORATE_BASE_BASE64_H

#include "base/buf.h"

/* Appends the letters that stand for the N bytes at P. */
void base64_put(struct buf *b, const void *p, size_t n);
/* Appends what the N characters at P stand for; false if they are anything else, or spelled in another way
 * than an encoder does it (bits that stand for nothing are zero): two spellings of one key would be two
 * cursors for it. */
bool base64_put_decoded(struct buf *b, const char *p, size_t n);

/* The same two without the padding; the second accepts it, too. */
void base64_put_unpadded(struct buf *b, const void *p, size_t n);
bool base64_put_decoded_unpadded(struct buf *b, const char *p, size_t n);

#endif
