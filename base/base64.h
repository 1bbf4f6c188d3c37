/* base64: encodes and decodes standard base64 with padding (RFC 4648, section 4). */
#ifndef QUORATE_BASE_BASE64_H
#define QUORATE_BASE_BASE64_H

#include "base/buf.h"

/* Appends the base64 encoding of the N bytes at P. */
void base64_put(struct buf *b, const void *p, size_t n);
/* Decodes the N characters at P, and appends the bytes. Returns false if they are not base64, or not its
 * canonical form (unused bits are zero): two encodings of one key would be two different cursors. */
bool base64_put_decoded(struct buf *b, const char *p, size_t n);

/* The same two without padding. The decoder also accepts padding. */
void base64_put_unpadded(struct buf *b, const void *p, size_t n);
bool base64_put_decoded_unpadded(struct buf *b, const char *p, size_t n);

#endif
