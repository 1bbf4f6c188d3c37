/* access: reads from the command line and the environment how a command reaches a cluster, and passes that to
 * the C client. The first source that is present is used:
 *
 *     login        --token-file; --user; user:password@ in an endpoint; QUORATE_TOKEN; QUORATE_USER; the
 *                  login of a parent `quorate run`
 *     password     --password-file; QUORATE_PASSWORD, unless QUORATE_USER names another user; a prompt
 *     CAs          --ca-cert; QUORATE_CA_CERT; those of the operating system
 *     certificate  --cert and --cert-key; QUORATE_CERT and QUORATE_CERT_KEY; none */
#ifndef QUORATE_CLI_ACCESS_ACCESS_H
#define QUORATE_CLI_ACCESS_ACCESS_H

#include "cli/terminal/args.h"
#include "clients/c/credentials.h"
#include "clients/c/databases.h"
#include "clients/c/work_limit.h"

/* Reads the credentials that the command line A or the environment names. Call it before the first request.
 * Errors: Q_INVALID, Q_DENIED if other users can read the file, and system errors. */
[[nodiscard]] int credentials_take(const struct args *a, struct error *e);
/* Asks for a password at the terminal, without echo. With TWICE it asks twice, or reads one line from
 * standard input if that is not a terminal. Errors: Q_INVALID, and system errors. */
[[nodiscard]] int credentials_ask(const char *prompt, bool twice, char ret_text[CREDENTIALS_TEXT_MAX],
                                  struct error *e);

/* Reads the certificate files. Call it before the first request. Errors: as trust_use_files(). */
[[nodiscard]] int trust_take(const struct args *a, struct error *e);

/* Returns the value of --database, or NULL if the option is missing or is DATABASE_DEFAULT. */
const char *databases_chosen(const struct args *a);
/* Like databases_of_environment(), but false if --endpoint is given. */
bool databases_of_shell(const struct args *a, char ret_name[DATABASE_NAME_MAX + 1]);
/* Calls databases_select() if --database is given, and keeps a login other than admin. Call it before the
 * variables are read. */
[[nodiscard]] int databases_take(const struct args *a, struct error *e);
/* Calls databases_each(), unless A names a database, an endpoint or a login. */
[[nodiscard]] int databases_visit(const struct args *a, const struct client *client,
                                  int (*visit)(void *ctx, const char *name, struct client *client,
                                               struct error *e),
                                  void *ctx, struct error *e);

/* Returns the time limit that the command-line option NAME, such as "timeout", specifies. */
struct work_limit work_limit_of(const struct args *a, const char *name);

#endif
