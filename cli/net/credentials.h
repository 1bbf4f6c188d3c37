/* credentials: what this process shows to nodes, so that they know its account: one header for all its
 * requests, as the members of a cluster share their accounts. The first of these counts:
 *
 *     --token-file; --user; user:password@ in an endpoint; QUORATE_TOKEN; QUORATE_USER
 *
 * The password of a user is in --password-file or QUORATE_PASSWORD, or asked for at the terminal. With
 * QUORATE_USER, QUORATE_PASSWORD is for that user alone. */
#ifndef QUORATE_CLI_NET_CREDENTIALS_H
#define QUORATE_CLI_NET_CREDENTIALS_H

#include "cli/common/args.h"

enum { CREDENTIALS_TEXT_MAX = 512 }; /* bytes of a name, a password or a token */

/* Before the first request. Errors: Q_INVALID, Q_DENIED others can read the file, the system's. */
int credentials_take(const struct args *a, struct error *e);
/* "NAME:PASSWORD", N bytes, as an endpoint has it, percent-encoded; unless there are others. Errors:
 * Q_INVALID. */
int credentials_take_url(const char *text, size_t n, struct error *e);
/* "Authorization: ..."; NULL: there are none. Borrowed. */
const char *credentials_header(void);

/* A password from standard input, or the terminal, where it is not shown and with TWICE asked for twice.
 * Errors: Q_INVALID, the system's. */
int credentials_ask(const char *prompt, bool twice, char ret_text[CREDENTIALS_TEXT_MAX], struct error *e);

/* These from now on. Errors: as credentials_take(). */
int credentials_use(const char *name, const char *password, struct error *e);
/* From now on the header is NEXT, which is given; NULL: there is none. Returns the earlier one, to be freed.
 */
char *credentials_replace(char *next);

#endif
