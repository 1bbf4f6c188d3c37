/* origin: which web pages may use this node. Any page that somebody opens can send requests to a node that
 * his machine reaches; browsers say in the head of a request where it comes from. Other clients say nothing
 * and are not concerned.
 *
 * A page may use the node that it came from itself, and those whose option http-allow-origin names its
 * origin. Over loopback the name in the Host header counts, too: the owner of a name can make it lead to
 * 127.0.0.1, and his page then seems to come from the node. An address, a name without a dot, and the node's
 * own URL cannot be such a name. */
#ifndef QUORATE_HTTP_ACCESS_ORIGIN_H
#define QUORATE_HTTP_ACCESS_ORIGIN_H

#include "base/error.h"
#include "http/server/http.h"

struct origin_rules {
    const char *allowed; /* origins, separated by commas or blanks; "*": all; "": none */
    const char *own;     /* the URL at which clients reach this node; may be "" */
    bool takes_logins;
};

/* Q_INVALID: something in ALLOWED is no origin. */
int origin_check(const char *allowed, struct error *e);
/* Why R, whose head is there, is not answered (static); NULL: it is. */
const char *origin_refuses(const struct origin_rules *rules, const struct http_request *r);
/* Sets what tells a browser that its page may read the answer. */
void origin_set_headers(const struct origin_rules *rules, struct http_request *r);

#endif
