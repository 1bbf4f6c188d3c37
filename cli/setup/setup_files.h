/* setup_files: the files that quorate setup writes for a cluster with HTTPS and accounts: a secret, a CA,
 * certificates that it signs, and an administrator. Each is there as a whole or not at all, and one that
 * exists stays as it is. */
#ifndef QUORATE_CLI_SETUP_SETUP_FILES_H
#define QUORATE_CLI_SETUP_SETUP_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"
#include "env/tls_certificate.h"

enum { SETUP_TEXT_MAX = 64 * 1024 };

struct setup_files {
    const char *dir;
    const char *top; /* has the CA and all databases; NULL: DIR */
    unsigned written, kept;
};

/* NAME may have a folder before it. The folder is made, for its user alone. REPLACES: also if it exists.
 * Errors: Q_IO and others of errno, with the path. */
int setup_files_put(struct setup_files *f, const char *name, mode_t mode, bool replaces,
                    const struct buf *text, struct error *e);
/* TEXT, terminated by a zero byte behind len, is to be closed by the caller, also after an error. Q_NOT_FOUND
 * if there is no such file. */
int setup_files_get(const struct setup_files *f, const char *name, struct buf *ret_text, struct error *e);
bool setup_files_has(const struct setup_files *f, const char *name);
/* Also a folder, which stays if a person has put something into it. Errors: those of errno, with the path. */
int setup_files_delete(const struct setup_files *f, const char *name, struct error *e);

enum {
    SETUP_OWNER = 0600,
    SETUP_GROUP = 0640, /* root's file, which the node's user reads by its group */
};

/* N random bytes, 32 at most, as a line in base64. The errors are those of setup_files_put(). */
int setup_put_random(struct setup_files *f, const char *name, size_t n, struct error *e);
/* Replaces the file. */
int setup_put_line(struct setup_files *f, const char *name, const char *line, struct error *e);
/* ca.pem and ca.key; in a folder of TOP, a copy of its ca.pem. */
int setup_put_ca(struct setup_files *f, struct error *e);
/* Signed by that CA; replaces files. KEY_MODE: of the key's file. Of SUBJECT, only the names count. Errors:
 * also Q_INVALID, for a name. */
int setup_put_certificate(struct setup_files *f, const char *name, const char *key_name, mode_t key_mode,
                          struct tls_subject *subject, unsigned days, struct error *e);
/* accounts.json: the administrator logs in as admin with the password in admin/password, whose hash alone the
 * nodes know. */
int setup_put_accounts(struct setup_files *f, struct error *e);
/* Adds the account NAME to accounts.json, with PERMS, a list with commas, and the password in
 * admin/NAME.password, or with HAS_TOKEN a new token in admin/NAME.token. Errors: also Q_INVALID, for the
 * name or a permission; Q_CONFLICT it is there. */
int setup_add_account(struct setup_files *f, const char *name, const char *perms, bool has_token,
                      struct error *e);
/* NAME is a file for a shell with what the administrator needs for ENDPOINTS; CA is the file with the CA.
 * Replaces it. */
int setup_put_env(struct setup_files *f, const char *name, const char *endpoints, const char *ca,
                  struct error *e);

enum { ACCOUNT_HASH_MAX = 128, ACCOUNT_TOKEN_MAX = 64 };

/* The Argon2id hash of PASSWORD, terminated. Takes about 50 ms. Errors: Q_NOMEM. */
int account_hash(const char *password, char ret_hash[ACCOUNT_HASH_MAX], struct error *e);
/* A new token that needs no quotes in a URL, and its SHA-256 in hexadecimal, both terminated. Errors: Q_IO.
 */
int account_token(char ret_token[ACCOUNT_TOKEN_MAX], char ret_hash[ACCOUNT_HASH_MAX], struct error *e);

#endif
