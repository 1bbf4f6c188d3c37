/* login: finds the account for an Authorization header. Password hashes are slow, so a separate thread checks
 * them, and the result is cached for LOGIN_KEPT_MS:
 *
 *     header --> cached, a token or a plain password: at once
 *        `-----> a hash: the queue --> thread --> cached
 *     wrong ---> answered after a delay, which grows with each failure from the same address
 *
 * No account is ever locked: a wrong password delays only its own answer. A full queue refuses clients that
 * are not cached; clients that have logged in from the same address before go first.
 *
 * Threads: loop only. */
#ifndef QUORATE_HTTP_ACCESS_LOGIN_H
#define QUORATE_HTTP_ACCESS_LOGIN_H

#include <uv.h>

#include "base/env.h"
#include "base/metrics.h"
#include "http/access/accounts.h"

enum {
    LOGIN_KEPT_MS = 10 * 60 * 1000,
    LOGIN_QUEUE_MAX = 64, /* maximum number of distinct logins that wait for a password check */
    LOGIN_QUEUE_EACH = 4, /* maximum number of waiting logins from one client address */
    LOGIN_PAUSE_MS = 250, /* delay of the answer to an address's first wrong login; then it doubles */
    LOGIN_PAUSE_MAX_MS = 4000,
};

struct login;

enum login_verdict {
    LOGIN_RIGHT,
    LOGIN_WRONG,
    LOGIN_BUSY,      /* too many logins wait for a password check */
    LOGIN_NO_MEMORY, /* no memory to check the password */
    LOGIN_LATER,     /* the login's result comes later, through the callback of struct login_wait */
};

/* A pending login. The caller embeds it, and keeps it until DONE. list_remove() on LINK cancels it. */
struct login_wait {
    /* Called once, after login_try() has returned. ACCOUNT is borrowed, and NULL unless LOGIN_RIGHT. */
    void (*done)(struct login_wait *w, enum login_verdict verdict, struct account *account);
    struct list link;
    uint64_t due_us; /* private: the time at which the delayed answer to a failed login is due */
};

/* Creates the login service, which takes ownership of ACCOUNTS. Errors: Q_NOMEM, Q_IO. */
[[nodiscard]] int login_new(uv_loop_t *loop, struct env *env, struct accounts *accounts,
                            struct metrics *metrics, struct login **ret_login, struct error *e);
/* Frees L, which may be NULL. Waits for a running password check. Pending logins get no DONE. */
void login_free(struct login *l);
/* Replaces L's accounts with ACCOUNTS, takes ownership of them, and clears the login cache. */
void login_set_accounts(struct login *l, struct accounts *accounts);
/* Returns the current accounts, borrowed. */
struct accounts *login_accounts(const struct login *l);

/* Returns the cached account for AUTHORIZATION (borrowed), or NULL. RET_UNTIL_MS gets the time when the cache
 * entry expires, in env_now_ms() time. */
struct account *login_recall(struct login *l, const char *authorization, uint64_t *ret_until_ms);
/* Checks the header AUTHORIZATION of the client at ADDRESS. With LOGIN_RIGHT, sets RET_ACCOUNT (borrowed). */
enum login_verdict login_try(struct login *l, const char *authorization, const char *address,
                             struct login_wait *w, struct account **ret_account);

#endif
