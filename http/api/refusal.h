/* refusal: error responses. Each names its reason in the header X-Quorate-Reason. X-Quorate-Number carries a
 * numeric detail, such as a key's version, if there is one. JSON responses under /v1/ repeat both as
 * members. */
#ifndef QUORATE_HTTP_API_REFUSAL_H
#define QUORATE_HTTP_API_REFUSAL_H

#include "base/json.h"
#include "http/server/http.h"

/* Returns the HTTP status for the error CODE. */
int refusal_status(enum error_code code);
/* The same for the error of a write. A deposed one gets 409, so that no client tries another node. */
int refusal_status_of_write(const struct error *why);
/* Returns an error whose text begins with "leader not found", as rqlite's clients expect. That is the error
 * WHY if its text already does, and otherwise a static error with the code Q_NO_LEADER. */
const struct error *refusal_without_leader(const struct error *why);

/* Sets the headers X-Quorate-Reason and X-Quorate-Number from WHY. The caller sends the answer. */
void refusal_mark(struct http_request *r, const struct error *why);
/* Reports the error WHY in R's response headers, like refusal_mark(), and as the members "error", "reason"
 * and "number" of the JSON object that J is writing. */
void refusal_put(struct http_request *r, struct json *j, const struct error *why);
/* Writes the JSON array "results" for a request that produced no SQL results: [{"error": TEXT}], or [] if
 * TEXT is NULL. Some clients of rqlite look for errors only in this array, and treat status 200 with [] as
 * success. */
void refusal_put_results(struct json *j, const char *text);
/* Sets X-Quorate-Reason from the status, if R's answer has an error status and lacks that header. */
void refusal_complete(struct http_request *r);

/* Answers R with WHY as text, as rqlite does. A missing leader is reported in rqlite's words. */
void refuse_text(struct http_request *r, int status, const struct error *why);
/* Answers R with WHY as JSON, in the form of the routes under /v1/. */
void refuse_json(struct http_request *r, int status, const struct error *why);
/* As refuse_json() with status 412, for a precondition that does not hold. */
void refuse_condition(struct http_request *r, const char *text);
/* Answers R, on a route that changes the cluster, with the error WHY as JSON. Unlike refuse_json(), derives
 * the HTTP status from WHY, and adds the name of its error code as "code". */
void refuse_change(struct http_request *r, const struct error *why);
/* Answers R with WHY in the JSON form that Hrana's clients expect. */
void refuse_hrana(struct http_request *r, int status, const struct error *why);
/* Answers R with WHY in the form that its path uses (path_form.h), and derives the status from WHY. */
void refuse_request(struct http_request *r, const struct error *why);
/* If R asks for a WebSocket, answers with an error that recommends HTTP, and returns true. */
bool refuse_websocket(struct http_request *r);

#endif
