/* accounts: the accounts that may use a node, read from the file of the option `auth`. The format is rqlite's
 * JSON with additional fields.
 *
 *     [{"username": NAME, "password": TEXT or a hash of Argon2id or bcrypt, "token_sha256": HEX,
 *       "certificate": "email:NAME", "DNS:NAME" or "URI:NAME", an alternative name of its subject,
 *       "expires": "2027-01-31" or "2027-01-31T12:00:00Z", "perms": [PERMISSION, ...]}, ...]
 *
 * Every client has the permissions of the account "*". Accounts are reference-counted, so they can outlive a
 * reload of the file. */
#ifndef QUORATE_HTTP_ACCESS_ACCOUNTS_H
#define QUORATE_HTTP_ACCESS_ACCOUNTS_H

#include "storage/command/rights.h"

enum {
    ACCOUNTS_DIGEST_BYTES = 16,
    ACCOUNTS_TOKEN_BYTES = 32,
    ACCOUNTS_NAME_MAX = 128,
    ACCOUNTS_CALLS_MAX = RIGHTS_CALLS_MAX / 2, /* bytes; as many can come from everybody */
    ACCOUNTS_FILE_MAX = 4 * 1024 * 1024
};

#define ACCOUNTS_EVERYBODY "*"
/* Begins the name of a node in its certificate, which is no account. */
#define ACCOUNTS_NODE "URI:quorate://"

/* What a route needs, besides those of storage/command/rights.h. */
enum {
    NEEDS_NOTHING = 1 << 29,
    NEEDS_CALL = 1 << 30, /* the permission to call the procedure that the path names, or to read or write */
};

struct account {
    struct accounts *owner;
    char *name;
    char *password; /* or its hash; NULL: there is no login with a password */
    bool hashed, has_token;
    uint8_t token[ACCOUNTS_TOKEN_BYTES]; /* SHA-256 */
    char *certificate;                   /* a name in it; NULL: there is no login with one */
    uint64_t expires_ms;                 /* Unix time; UINT64_MAX: never */
    struct rights rights;                /* with those of everybody */
    uint8_t *calls;                      /* of RIGHTS */
    struct account *now;                 /* when others have taken the place of OWNER; NULL: it has gone */
};

struct accounts {
    unsigned holders;
    struct accounts *next; /* that have taken its place */
    struct account *account;
    unsigned count;
    struct account *everybody; /* what everybody may do */
    struct account nobody;     /* EVERYBODY, if the file says nothing of it */
    const char *hash;          /* any of their passwords that is one, and takes long to compare; NULL: none */
    bool has_certificates;
    /* Tells whether two nodes have the same accounts, in any order: everybody who sees the status sees it. So
     * it covers names, permissions, certificates, the ends of accounts, and hashes of passwords, whose salt
     * nobody can guess; but of plain passwords, and of tokens, which may have been chosen by people, only
     * that there are some: else guesses could be compared with it. */
    uint8_t digest[ACCOUNTS_DIGEST_BYTES];
};

/* Blocking. The caller holds the accounts. Errors: Q_INVALID, with the line and the cause; Q_DENIED: others
 * may write the file, or read passwords in it; Q_NOMEM. */
int accounts_read(const char *path, struct accounts **ret_accounts, struct error *e);
/* The same for N bytes; WHERE is for errors. */
int accounts_parse(const char *text, size_t n, const char *where, struct accounts **ret_accounts,
                   struct error *e);
/* Adds the permission NAME to the BITS or the CALLS of a struct rights. Errors: Q_INVALID. */
int accounts_take_permission(const char *name, uint32_t *bits, struct buf *calls, struct error *e);
/* Threads: loop only, as are the next ones. */
struct accounts *accounts_hold(struct accounts *a);
void accounts_release(struct accounts *a); /* NULL is fine */
/* OTHER takes the place of A: accounts that log in with the same as before stay logged in. */
void accounts_replace(struct accounts *a, struct accounts *other);

/* NULL: there is none. */
struct account *accounts_find(struct accounts *a, const char *name, size_t n);
/* The one with this token; its time depends on no account. */
struct account *accounts_find_token(struct accounts *a, const char *token, size_t n);
/* The one that logs in with certificates for NAME, as in tls.h. */
struct account *accounts_find_certificate(struct accounts *a, const char *name);

/* Any thread. Takes long for a hash, always as long for a wrong one as for the right one. Errors:
 * Q_DENIED: it is wrong; Q_NOMEM: there is no memory to compare it. */
int accounts_check_password(const char *password, bool hashed, const char *given);
/* The account that has taken the place of ONE, as of now; NULL: there is none, or its time is over. */
struct account *account_now(struct account *one, uint64_t wall_ms);

#endif
