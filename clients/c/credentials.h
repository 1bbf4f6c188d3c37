/* credentials: the Authorization header of this process. One header serves all requests, because the members
 * of a cluster share their accounts. */
#ifndef QUORATE_CLIENTS_C_CREDENTIALS_H
#define QUORATE_CLIENTS_C_CREDENTIALS_H

#include <stddef.h>

#include "base/error.h"

/* The size in bytes of a buffer for a user name, a password or a token. */
enum { CREDENTIALS_TEXT_MAX = 512 };

/* Uses the percent-encoded "NAME:PASSWORD" of an endpoint, N bytes at TEXT, unless credentials are already
 * set. Errors: Q_INVALID. */
[[nodiscard]] int credentials_take_url(const char *text, size_t n, struct error *e);
/* Removes the variables of a login from the environment, so that no child inherits them. */
void credentials_clear_environment(void);
/* Returns the header "Authorization: ...", borrowed, or NULL if there are no credentials. */
const char *credentials_header(void);

/* Uses NAME and PASSWORD for all later requests. Errors: Q_INVALID. */
[[nodiscard]] int credentials_use(const char *name, const char *password, struct error *e);
/* Likewise for a bearer token. WHERE names its source in errors. */
[[nodiscard]] int credentials_use_token(const char *token, const char *where, struct error *e);
/* Replaces the process's Authorization header with NEXT, which may be NULL, and takes ownership of NEXT.
 * Returns the old header, which the caller frees. */
char *credentials_replace(char *next);

#endif
