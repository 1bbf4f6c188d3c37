/* accounts: the accounts that may use a node, read from the file of the option `auth`. The format is rqlite's
 * JSON with additional fields.
 *
 *     [{"username": NAME, "password": TEXT or a hash of Argon2id or bcrypt, "token_sha256": HEX,
 *       "new_token_sha256": HEX, a second token while the first is being changed,
 *       "certificate": "email:NAME", "DNS:NAME" or "URI:NAME", an alternative name of its subject,
 *       "expires": "2027-01-31" or "2027-01-31T12:00:00Z", "perms": [PERMISSION, ...]}, ...]
 *
 * Every client has the permissions of the account "*", until that expires. Accounts are reference-counted, so
 * they can outlive a reload of the file. */
#ifndef QUORATE_HTTP_ACCESS_ACCOUNTS_H
#define QUORATE_HTTP_ACCESS_ACCOUNTS_H

#include "storage/command/rights.h"

enum {
    ACCOUNTS_DIGEST_BYTES = 16,
    ACCOUNTS_TOKEN_BYTES = 32,
    ACCOUNTS_NAME_MAX = 128,
    /* The maximum size in bytes of an account's list of procedures that it may call and changes that it may
     * subscribe to. The entries inherited from the account "*" have a separate limit of the same size. */
    ACCOUNTS_CALLS_MAX = RIGHTS_CALLS_MAX / 2,
    ACCOUNTS_FILE_MAX = 4 * 1024 * 1024
};

#define ACCOUNTS_EVERYBODY "*"
#define ACCOUNTS_TOKEN     "token_sha256"
#define ACCOUNTS_NEW_TOKEN "new_token_sha256"
/* The prefix of a node's name in its certificate. Such a name never selects an account. */
#define ACCOUNTS_NODE "URI:quorate://"

/* A route's field `needs` holds the permissions that it requires: those of storage/command/rights.h, or these
 * special values. */
enum {
    NEEDS_NOTHING = 1 << 29,
    /* The account needs `query`, `execute`, or the permission to call the procedure in the URL's path. */
    NEEDS_CALL = 1 << 30,
};

struct account {
    struct accounts *owner;
    char *name;
    char *password; /* the password or its hash; NULL if the account has none */
    bool hashed, has_token;
    uint8_t token[ACCOUNTS_TOKEN_BYTES]; /* the SHA-256 of the account's token */
    /* The subject alternative name with which a client certificate logs in to this account; NULL if none. */
    char *certificate;
    uint64_t expires_ms;  /* Unix time at which the account expires; UINT64_MAX: never */
    struct rights rights; /* the account's own rights, plus those of anonymous clients */
    /* Lists the procedures that the account may call, and the data changes that it may subscribe to. This
     * field owns the memory that rights.calls points to. */
    uint8_t *calls;
    /* This account's successor after a reload of the accounts file; NULL if the account was removed or its
     * credentials changed. */
    struct account *now;
    /* A copy of this account without the rights of "*", which replaces it when "*" has expired. NULL if "*"
     * never expires. The copy borrows the strings of its original. */
    struct account *reduced;
    struct account *original; /* in such a copy, the account that owns it; otherwise NULL */
};

struct accounts {
    unsigned holders;
    struct accounts *next; /* the accounts from the next reload of the file; NULL until then */
    /* An account with two tokens is here twice, with one token each. So a client stays logged in as long as
     * its own token is valid. */
    struct account *account;
    unsigned count;
    struct account *everybody; /* the account named "*", even if expired; `nobody` if the file has none */
    struct account nobody;     /* an account without permissions, the fallback for clients without a login */
    /* A password hash to check for unknown names, so that they take as long. NULL if no account has one. */
    const char *hash;
    bool has_certificates;
    /* A hash that shows whether two nodes have the same accounts, in any order. It covers names, permissions,
     * certificates, expiry times and salted password hashes. For plain passwords and tokens it covers only
     * whether they are set: /status shows the hash, so a reader could otherwise test guesses against it. */
    uint8_t digest[ACCOUNTS_DIGEST_BYTES];
    /* The same, but it also covers tokens, which are random. It covers plain passwords if the file has a
     * password hash, whose salt a reader of /status cannot guess. */
    uint8_t full_digest[ACCOUNTS_DIGEST_BYTES];
};

/* Reads the accounts file at PATH, and blocks. The caller gets one reference. Errors: Q_INVALID, with the
 * line and the cause; Q_DENIED if every user may change the file; Q_NOMEM. */
[[nodiscard]] int accounts_read(const char *path, struct accounts **ret_accounts, struct error *e);
/* As accounts_read(), for the N bytes of TEXT. WHERE names the text in errors. */
[[nodiscard]] int accounts_parse(const char *text, size_t n, const char *where,
                                 struct accounts **ret_accounts, struct error *e);
/* Adds the permission NAME to the mask BITS, or to the list CALLS if it names procedures to call or changes
 * to follow. Errors: Q_INVALID. */
[[nodiscard]] int accounts_take_permission(const char *name, uint32_t *bits, struct buf *calls,
                                           struct error *e);
/* Takes a reference to A, and returns A. This and the following functions are for the loop only. */
struct accounts *accounts_hold(struct accounts *a);
/* Drops a reference to A, which may be NULL. */
void accounts_release(struct accounts *a);
/* Records that the reloaded accounts OTHER replace the accounts A. A client stays logged in if its account's
 * credentials are unchanged. */
void accounts_replace(struct accounts *a, struct accounts *other);

/* Returns the account whose name is the N bytes of NAME, or NULL. */
struct account *accounts_find(struct accounts *a, const char *name, size_t n);
/* Returns the account with TOKEN, or NULL. Its running time does not reveal which account matches. */
struct account *accounts_find_token(struct accounts *a, const char *token, size_t n);
/* Returns the account for a certificate's subject alternative NAME, such as "DNS:db1.example", or NULL. */
struct account *accounts_find_certificate(struct accounts *a, const char *name);

/* Compares GIVEN with PASSWORD, on any thread. If HASHED it is slow, and equally slow for a wrong and a right
 * password. Errors: Q_DENIED if GIVEN is wrong; Q_NOMEM. */
int accounts_check_password(const char *password, bool hashed, const char *given);
/* Returns the current version of the account ONE, following all reloads and the expiry of "*". Returns NULL
 * if it was removed, its credentials have changed, or it has expired at WALL_MS. */
struct account *account_now(struct account *one, uint64_t wall_ms);
/* Returns the account that clients without a login have at WALL_MS. Never returns NULL. */
struct account *accounts_anonymous(struct accounts *a, uint64_t wall_ms);

#endif
