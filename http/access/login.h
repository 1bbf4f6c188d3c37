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
    LOGIN_QUEUE_MAX = 64, /* different logins that wait, */
    LOGIN_QUEUE_EACH = 4, /* and those of one address */
    LOGIN_PAUSE_MS = 250, /* before the first wrong login of an address is told; doubles */
    LOGIN_PAUSE_MAX_MS = 4000,
};

struct login;

enum login_verdict {
    LOGIN_RIGHT,
    LOGIN_WRONG,
    LOGIN_BUSY,      /* the queue is full */
    LOGIN_NO_MEMORY, /* to compare the password */
    LOGIN_LATER,     /* DONE is called */
};

/* One that waits; embedded by the caller, until DONE comes or the caller takes it out of its list. */
struct login_wait {
    /* Once, later than login_try(). ACCOUNT is held by the login; NULL unless LOGIN_RIGHT. */
    void (*done)(struct login_wait *w, enum login_verdict verdict, struct account *account);
    struct list link;
    uint64_t due_us; /* private */
};

/* ACCOUNTS is taken. Errors: Q_NOMEM, Q_IO. */
int login_new(uv_loop_t *loop, struct env *env, struct accounts *accounts, struct metrics *metrics,
              struct login **ret_login, struct error *e);
/* No DONE follows. Waits for the password that is being compared. NULL is fine. */
void login_free(struct login *l);
/* Those that count from now on, which are taken. */
void login_set_accounts(struct login *l, struct accounts *accounts);
struct accounts *login_accounts(const struct login *l); /* borrowed */

/* The account that AUTHORIZATION stands for, if that is remembered, and until when (env_now_ms()); else NULL.
 * Borrowed. */
struct account *login_recall(struct login *l, const char *authorization, uint64_t *ret_until_ms);
/* AUTHORIZATION as the client at ADDRESS sent it. ret_account is borrowed, and set with LOGIN_RIGHT. */
enum login_verdict login_try(struct login *l, const char *authorization, const char *address,
                             struct login_wait *w, struct account **ret_account);

#endif
