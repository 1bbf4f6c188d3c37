/* client_defaults: whether a new stream expects foreign keys on, as in libSQL, or off, as in SQLite
 * (docs/internals/decisions/0032-applications.md). A client says so with the parameter `defaults`. */
#ifndef QUORATE_HTTP_HRANA_CLIENT_DEFAULTS_H
#define QUORATE_HTTP_HRANA_CLIENT_DEFAULTS_H

#include "base/error.h"
#include "http/server/http.h"

/* Gets the enum stream_flags of the stream that R opens. Errors: Q_INVALID the parameter has an unknown
 * value, or R needs it. */
[[nodiscard]] int client_defaults_read(const struct http_request *r, uint16_t *ret_flags, struct error *e);

#endif
