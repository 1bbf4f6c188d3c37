/* setup_accounts: makes password hashes and tokens, and keeps the accounts.json of a cluster's directory. A
 * new account goes to the top of the file. Any other change writes the file again, with one account on each
 * line.
 *
 * A token changes in two steps, so that no request fails (docs/internals/decisions/0058-two-tokens.md). Each
 * change can be repeated after an interruption. */
#ifndef QUORATE_CLI_SETUP_SETUP_ACCOUNTS_H
#define QUORATE_CLI_SETUP_SETUP_ACCOUNTS_H

#include "cli/setup/setup_files.h"

enum { ACCOUNT_HASH_MAX = 128, ACCOUNT_TOKEN_MAX = 64 };

/* Computes the Argon2id hash of PASSWORD as a C string. Takes about 50 ms. Errors: Q_NOMEM. */
[[nodiscard]] int account_hash(const char *password, char ret_hash[ACCOUNT_HASH_MAX], struct error *e);
/* Makes a URL-safe token and its SHA-256 in hexadecimal, both as C strings. Errors: Q_IO. */
[[nodiscard]] int account_token(char ret_token[ACCOUNT_TOKEN_MAX], char ret_hash[ACCOUNT_HASH_MAX],
                                struct error *e);
/* Fails with Q_INVALID unless a node accepts NAME for an account with a token, and JSON needs no escape for
 * it. */
[[nodiscard]] int account_check_name(const char *name, struct error *e);

enum account_action {
    ACCOUNT_ADD,    /* with a new secret in admin/NAME.password or admin/NAME.token */
    ACCOUNT_RENEW,  /* adds a second token, in admin/NAME.token.new, unless there is one */
    ACCOUNT_REVOKE, /* keeps only the second token, which moves to admin/NAME.token */
    ACCOUNT_REMOVE, /* also deletes its files */
};

struct account_change {
    const char *name;
    enum account_action action;
    const char *perms; /* of a new account, separated by commas */
    bool has_token;    /* a new account gets a token in place of a password */
};

/* Writes accounts.json with the account admin, unless it exists. Nodes get only the hash of the password in
 * admin/password. Errors: those of setup_files.h. */
[[nodiscard]] int setup_accounts_create(struct setup_files *f, struct error *e);
/* Fails with Q_INVALID if a node would refuse accounts.json, which operators edit by hand. Other errors:
 * those of setup_files_get(). */
[[nodiscard]] int setup_accounts_check(const struct setup_files *f, struct error *e);
/* Errors: Q_NOT_FOUND if there is no such account; Q_CONFLICT if it exists already, or does not allow the
 * change; Q_INVALID for a bad name or permission; those of setup_accounts_check() and setup_files.h. */
[[nodiscard]] int setup_accounts_change(struct setup_files *f, const struct account_change *change,
                                        struct error *e);

#endif
