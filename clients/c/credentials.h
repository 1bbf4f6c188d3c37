/* credentials: the Authorization header of this process. One header serves all requests, because the members
 * of a cluster share their accounts. The first of these sources that is present is used:
 *
 *     --token-file; --user; user:password@ in an endpoint; QUORATE_TOKEN; QUORATE_USER; the login of a
 *     parent `quorate run`
 *
 * A user's password comes from --password-file, QUORATE_PASSWORD, or a prompt at the terminal. If
 * QUORATE_USER is set, QUORATE_PASSWORD applies only to that user. */
#ifndef QUORATE_CLIENTS_C_CREDENTIALS_H
#define QUORATE_CLIENTS_C_CREDENTIALS_H

#include "cli/terminal/args.h"

/* The size in bytes of a buffer for a user name, a password or a token. */
enum { CREDENTIALS_TEXT_MAX = 512 };

/* Reads the credentials that the command line A or the environment names. Call it before the first request.
 * Errors: Q_INVALID, Q_DENIED if other users can read the file, and system errors. */
[[nodiscard]] int credentials_take(const struct args *a, struct error *e);
/* Uses the percent-encoded "NAME:PASSWORD" of an endpoint, N bytes at TEXT, unless credentials are already
 * set. Errors: Q_INVALID. */
[[nodiscard]] int credentials_take_url(const char *text, size_t n, struct error *e);
/* Removes the variables of a login from the environment, so that no child inherits them. */
void credentials_clear_environment(void);
/* Returns the header "Authorization: ...", borrowed, or NULL if there are no credentials. */
const char *credentials_header(void);

/* Asks for a password at the terminal, without echo. With TWICE it asks twice, or reads one line from
 * standard input if that is not a terminal. Errors: Q_INVALID, and system errors. */
[[nodiscard]] int credentials_ask(const char *prompt, bool twice, char ret_text[CREDENTIALS_TEXT_MAX],
                                  struct error *e);

/* Uses NAME and PASSWORD for all later requests. Errors: as credentials_take(). */
[[nodiscard]] int credentials_use(const char *name, const char *password, struct error *e);
/* Replaces the process's Authorization header with NEXT, which may be NULL, and takes ownership of NEXT.
 * Returns the old header, which the caller frees. */
char *credentials_replace(char *next);

#endif
