/* service: creates and frees a node's HTTP API, with the shared state of all endpoints. It also checks each
 * request before its handler, and adds the common headers to each answer.
 *
 *     http_server -> service_gate (OPTIONS, parameters) -> a handler of routes.h -> exchange.h -> replica
 *                 <- service_prepare (headers of every answer) <- http_respond */
#ifndef QUORATE_HTTP_SERVICE_H
#define QUORATE_HTTP_SERVICE_H

#include "http/api/api.h"
#include "http/api/routes.h"

/* Creates the API. The replica must be open. Blocks while it prepares the spool directory. Errors: Q_NOMEM;
 * Q_INVALID for a bad allow_origin; errors of the disk. */
[[nodiscard]] int service_new(const struct api_config *config, struct api **ret_api, struct error *e);
/* Replaces the API's user accounts, and takes ownership of ACCOUNTS. API must have been created with
 * accounts. */
void service_set_accounts(struct api *api, struct accounts *accounts);
/* Answers all reads that are waiting for data to change. Call it before closing the HTTP server. */
void service_stop(struct api *api);
/* Frees the API. The HTTP server must be closed and the replica stopped. An endpoint's work on a thread may
 * finish later, so the config's env must outlive that work. API may be NULL. */
void service_free(struct api *api);
/* The HTTP server's callbacks `gate`, `sink` and `prepare`. CTX is the struct api. */
bool service_gate(void *ctx, struct http_request *r);
struct http_sink *service_sink(void *ctx, struct http_request *r, int *ret_status, const char **ret_why);
void service_prepare(void *ctx, struct http_request *r);

#endif
