/* admission: authorizes a request. The client's account (login.h) must have the permissions that the route
 * requires, or a permission that names the procedure or table. The code in storage/ checks any further
 * permissions that an SQL statement needs. Every client has the permissions of the account "*". Without
 * accounts, every request is allowed.
 *
 * The permissions are checked once, when the head of a request is complete, so that a refused client is not
 * asked for its body. They are checked again only if the decision could differ: the account has expired or
 * was replaced while the request waited, or it may send only some statements, which are in the body.
 *
 *     head --> no permission needed, or "*" has it --> admitted
 *       `----> login --> has permission? --> admitted, or 401
 *
 * If there is an Authorization header, only that header identifies the client. Otherwise the client's
 * certificate does. */
#ifndef QUORATE_HTTP_API_ADMISSION_H
#define QUORATE_HTTP_API_ADMISSION_H

#include "http/access/accounts.h"
#include "http/api/api.h"
#include "http/server/connection.h"
#include "http/server/server.h"

/* The value of WWW-Authenticate, the same as rqlite's. */
#define ADMISSION_CHALLENGE "Basic realm=\"rqlite\""

/* The HTTP server's callbacks `admit` and `deny`, for a node with accounts. CTX is the struct api. */
enum http_admission admission_admit(void *ctx, struct http_request *r);
void admission_deny(void *ctx, struct http_request *r, enum http_admission why);
/* Refuses R after admission_covers() was false, and names the permissions of NEEDED that its account lacks.
 */
void admission_deny_statements(struct api *api, struct http_request *r, uint32_t needed);
/* Writes a readable name of R's client: ACCOUNT@ADDRESS, or only the address. */
void admission_name_client(const struct http_request *r, char *ret_text, size_t size);
/* True if the admitted request R is still allowed. It checks permissions only if R's account has changed. */
bool admission_is_still_valid(struct api *api, struct http_request *r);
/* True if the account of the SQL request R lacks the route's permissions, and was admitted only because it
 * may call specific procedures. The handler must then check R's statements
 * (storage/command/statement_rights.h). */
bool admission_is_by_name(struct http_request *r);
/* True if the account of request R may run R's SQL statements, which require the permissions NEEDED. They are
 * checked only if the account has changed since R was admitted, or is limited to specific procedures. */
bool admission_covers(struct api *api, struct http_request *r, uint32_t needed);

#endif
