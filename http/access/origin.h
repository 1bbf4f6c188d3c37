/* origin: decides which web pages may use this node. Any page that a user opens can send requests to a node
 * that the user's machine reaches. Browsers name the page's origin in the request headers; other clients do
 * not, and are not affected.
 *
 * A page may use the node that served it, and nodes whose option http-allow-origin lists its origin. Over
 * loopback the name in the Host header is checked, too: the owner of a domain can resolve it to 127.0.0.1,
 * and the owner's page then appears to come from the node (DNS rebinding). That is not possible with an IP
 * address, a name without a dot, or the node's own URL. */
#ifndef QUORATE_HTTP_ACCESS_ORIGIN_H
#define QUORATE_HTTP_ACCESS_ORIGIN_H

#include "base/error.h"
#include "http/server/http.h"

struct origin_rules {
    /* The web origins that may use the node, separated by commas or blanks; "*": all; "": none. */
    const char *allowed;
    const char *own; /* the URL at which clients reach this node; may be "" */
    bool takes_logins;
};

/* Validates ALLOWED, a list of web origins. Returns Q_INVALID if an entry is malformed. */
[[nodiscard]] int origin_check(const char *allowed, struct error *e);
/* Returns a static text that says why request R's origin is refused, or NULL if it is allowed. All of R's
 * headers must have arrived. */
const char *origin_refuses(const struct origin_rules *rules, const struct http_request *r);
/* Sets the CORS headers, which tell a browser that its page may read the answer. */
void origin_set_headers(const struct origin_rules *rules, struct http_request *r);

#endif
