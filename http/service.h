/* service: the HTTP API of a node as a whole: the shared state and all endpoints, made and ended together,
 * and what each request passes before its endpoint and each answer after it.
 *
 *     http_server -> service_gate (OPTIONS, parameters) -> a handler of routes.h -> exchange.h -> replica
 *                 <- service_prepare (headers of every answer) <- http_respond */
#ifndef QUORATE_HTTP_SERVICE_H
#define QUORATE_HTTP_SERVICE_H

#include "http/api/api.h"
#include "http/api/routes.h"

/* The replica must be open. Blocking: looks after the spool. Errors: Q_NOMEM; Q_INVALID allow_origin; the
 * disk's.
 */
int service_new(const struct api_config *config, struct api **ret_api, struct error *e);
/* ACCOUNTS, which are taken, count from now on; there were others. */
void service_set_accounts(struct api *api, struct accounts *accounts);
/* Before the HTTP server closes: answers reads that wait for a change. */
void service_stop(struct api *api);
/* The HTTP server must be closed and the replica stopped. What a thread still works on for an endpoint may
 * end later, as long as the config's env is there. NULL is fine. */
void service_free(struct api *api);
/* For struct http_server_config; its ctx is the struct api. */
bool service_gate(void *ctx, struct http_request *r);
struct http_sink *service_sink(void *ctx, struct http_request *r, int *ret_status, const char **ret_why);
void service_prepare(void *ctx, struct http_request *r);

#endif
