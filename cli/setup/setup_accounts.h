/* setup_accounts: changes an account in the accounts.json of a setup directory. If the account exists, the
 * file is written again with one account on each line.
 *
 * A token changes in two steps, so that no request fails (docs/internals/decisions/0058-two-tokens.md). Each
 * change can be repeated after an interruption. Errors: Q_NOT_FOUND if there is no account NAME; Q_INVALID
 * if a node would refuse the file; those of setup_files.h. */
#ifndef QUORATE_CLI_SETUP_SETUP_ACCOUNTS_H
#define QUORATE_CLI_SETUP_SETUP_ACCOUNTS_H

#include "cli/setup/setup_files.h"
#include "cli/terminal/args.h"

/* Applies --renew, --revoke or --remove to the account NAME of --account. Without these options, adds it with
 * setup_add_account(). Errors: also Q_CONFLICT if the account does not allow the change. */
[[nodiscard]] int setup_accounts_change(struct setup_files *f, const struct args *a, struct error *e);

#endif
