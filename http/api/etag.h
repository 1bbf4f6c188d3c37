/* etag: makes the ETags of answers, and compares them with those of If-Match and If-None-Match (RFC 9110,
 * sections 8.8.3 and 13.1). */
#ifndef QUORATE_HTTP_API_ETAG_H
#define QUORATE_HTTP_API_ETAG_H

#include <stdint.h>

enum { ETAG_MAX = 72 };

/* Writes the ETag of a resource that has a version number: VERSION in quotes. */
void etag_of_version(uint64_t version, char ret_tag[ETAG_MAX]);

/* If-None-Match compares weakly: W/"1" matches "1". If-Match compares strongly: W/"1" never matches. */
enum etag_comparison { ETAG_WEAKLY, ETAG_STRONGLY };

/* True if LIST, the value of If-Match or If-None-Match, is * or contains TAG. */
bool etag_is_in(const char *list, const char *tag, enum etag_comparison how);
/* Returns a static error text if LIST, the value of If-Match, has only weak ETags and so can never match.
 * Otherwise returns NULL. LIST may be NULL. */
const char *etag_explain_weak(const char *list);

#endif
