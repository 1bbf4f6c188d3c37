/* setup_accounts: changes an account that exists in the accounts.json of a setup directory. The file is
 * written again with one account on each line.
 *
 * A token changes in two steps, so that no request fails (docs/internals/decisions/0058-two-tokens.md). Each
 * function can be repeated after an interruption. Errors: Q_NOT_FOUND if there is no account NAME; Q_INVALID
 * if a node would refuse the file; those of setup_files.h. */
#ifndef QUORATE_CLI_SETUP_SETUP_ACCOUNTS_H
#define QUORATE_CLI_SETUP_SETUP_ACCOUNTS_H

#include "cli/setup/setup_files.h"

/* Gives the account a second token, in admin/NAME.token.new. A second token that it has already stays.
 * Errors: also Q_CONFLICT if the account has no token. */
int setup_accounts_renew(struct setup_files *f, const char *name, struct error *e);
/* Revokes the first of the account's two tokens. The second moves to admin/NAME.token. Errors: also
 * Q_CONFLICT if the account has no second token. */
int setup_accounts_revoke(struct setup_files *f, const char *name, struct error *e);
/* Deletes the account, and the files with its password and tokens. Errors: also Q_CONFLICT for admin, with
 * which admin/env logs in. */
int setup_accounts_remove(struct setup_files *f, const char *name, struct error *e);

#endif
