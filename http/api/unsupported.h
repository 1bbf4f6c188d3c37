/* unsupported: refuses a request that asks for something which its route would ignore.
 *
 * A write under /v1/ may have only the query parameters of its route, and those whose absence changes no
 * data. Other requests may have unknown parameters, as in rqlite, unless they look like a misspelling. */
#ifndef QUORATE_HTTP_API_UNSUPPORTED_H
#define QUORATE_HTTP_API_UNSUPPORTED_H

#include "base/error.h"
#include "http/server/http.h"

/* Checks the query parameters of R, and the header If-Match of a write. Errors: Q_INVALID. */
[[nodiscard]] int unsupported_check(struct http_request *r, struct error *e);

#endif
