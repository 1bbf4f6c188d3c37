/* refusal: error responses. Each has the reason in the header X-Quorate-Reason, and its number, if there is
 * one, in X-Quorate-Number. JSON under /v1/ has both as members, too. */
#ifndef QUORATE_HTTP_API_REFUSAL_H
#define QUORATE_HTTP_API_REFUSAL_H

#include "http/server/http.h"
#include "storage/command/json.h"

/* The status that tells a client of this error. */
int refusal_status(enum error_code code);
/* Q_NO_LEADER in the words that clients of rqlite know: WHY if it begins with them, else a static error. */
const struct error *refusal_without_leader(const struct error *why);

/* Only the headers, for an answer that the caller makes. */
void refusal_mark(struct http_request *r, const struct error *why);
/* The same, and the members of /v1/ in the open object of J: "error", "reason", "number". */
void refusal_put(struct http_request *r, struct json *j, const struct error *why);
/* If the answer of R has a status of failure and no reason: gives it the reason of that status. */
void refusal_complete(struct http_request *r);

/* These answer R. As text, as rqlite does, and in its words if there is no leader. */
void refuse_text(struct http_request *r, int status, const struct error *why);
/* As the routes under /v1/ do. */
void refuse_json(struct http_request *r, int status, const struct error *why);
/* The same for a condition of the request that does not hold: 412. */
void refuse_condition(struct http_request *r, const char *text);
/* As refuse_json(), with "code" and the status of that, as the routes do that change the cluster. */
void refuse_change(struct http_request *r, const struct error *why);
/* As the clients of Hrana read it. */
void refuse_hrana(struct http_request *r, int status, const struct error *why);
/* In the form of R's path (routes.h), with the status of the code. */
void refuse_request(struct http_request *r, const struct error *why);
/* If R asks for a WebSocket: answers what to use instead, and returns true. */
bool refuse_websocket(struct http_request *r);

#endif
