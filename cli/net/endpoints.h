/* endpoints: where the nodes are, as a short list of "http://host:port" or "https://host:port" without a
 * slash behind. */
#ifndef QUORATE_CLI_NET_ENDPOINTS_H
#define QUORATE_CLI_NET_ENDPOINTS_H

#include <stdbool.h>

#include "base/buf.h"

enum { ENDPOINTS_MAX = 32, ENDPOINT_MAX = 300 };

struct endpoints {
    unsigned count;
    char url[ENDPOINTS_MAX][ENDPOINT_MAX];
};

/* Adds each of a list, separated by commas or blanks, unless it is there already. NAME:PASSWORD@ before a
 * host goes to credentials.h. "host:port" is taken as http. Errors: Q_INVALID (another scheme, no host, a
 * path, too long), Q_TOO_BIG (too many). */
int endpoints_add(struct endpoints *list, const char *urls, struct error *e);
bool endpoints_has(const struct endpoints *list, const char *url);
/* Host (without the brackets of an IPv6 address) and port, both terminated. PORT is "80", or "443" for https,
 * if the URL has none. */
void endpoint_split(const char *url, char ret_host[ENDPOINT_MAX], char ret_port[8]);
bool endpoint_is_https(const char *url);
/* What stands behind the scheme. */
const char *endpoint_address(const char *url);

/* For a segment of a path or a value in a query (RFC 3986, section 2.1): appends N bytes; all but letters,
 * digits and -._~ become %XX. */
void percent_put(struct buf *b, const void *p, size_t n);
/* Appends BEFORE as it is, and TEXT so. Nothing if TEXT is NULL. */
void percent_add(struct buf *b, const char *before, const char *text);

#endif
