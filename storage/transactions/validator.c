#include "storage/transactions/validator.h"

#include <stdlib.h>

#include "storage/transactions/private_pool.h"

enum { COMMITS_MAX = 1024, BYTES_FACTOR = 8 /* its memory, in multiples of concurrent_bytes */ };

struct head {
    struct private_lease lease;
    unsigned commits;
};

struct head *head_new(struct private_pool *pool)
{
    struct head *h = calloc(1, sizeof *h);

    if (h != NULL) {
        private_lease_init(&h->lease, pool);
    }
    return h;
}

void head_free(struct head *h)
{
    if (h != NULL) {
        private_lease_close(&h->lease);
        free(h);
    }
}

bool head_enter(struct head *h, bool reset)
{
    struct private_connection *c;
    struct error ignored;

    private_lease_enter(&h->lease);
    if (reset) {
        h->commits = 0;
        private_lease_give_up(&h->lease, true);
    }
    if (reset && private_lease_borrow(&h->lease, 0, &c, &ignored) == 0) {
        private_lease_keep(&h->lease, c);
    }
    return h->lease.connection != NULL;
}

void head_leave(struct head *h)
{
    private_lease_leave(&h->lease);
}

/* True if H has room, and has all that its COMMITs will write to the clients' tables. */
static bool can_add_commit(const struct head *h)
{
    struct private_connection *c = h->lease.connection;
    struct error ignored;

    return h->commits < COMMITS_MAX &&
           private_connection_memory(c) <= BYTES_FACTOR * h->lease.pool->config->concurrent_bytes &&
           private_connection_update_names(c, &ignored) == 0 && !c->names.has_commit_effects;
}

enum open_transaction_check head_check(struct head *h, struct open_transaction *t,
                                       const struct rights *rights)
{
    struct private_connection *c = h->lease.connection;
    struct error ignored;

    if (c == NULL || (h->commits > 0 && !can_add_commit(h))) {
        return CHECK_LATER;
    }
    enum open_transaction_check check = transaction_save(&c->transaction, &ignored) == 0
                                            ? open_transaction_check(t, rights, c)
                                            : CHECK_FAILED;
    /* OR ROLLBACK and an interrupted write also roll back the earlier COMMITs. */
    bool is_sound = check != CHECK_FAILED, keeps_snapshot = is_sound && check != CHECK_NEEDS_TURN;
    while (keeps_snapshot && c->transaction.depth > 1) {
        keeps_snapshot = !transaction_lost(&c->transaction);
        if (keeps_snapshot &&
            (check == CHECK_PASSED ? transaction_release : transaction_undo)(&c->transaction, &ignored)) {
            keeps_snapshot = is_sound = false;
        }
    }
    if (!keeps_snapshot) {
        private_lease_give_up(&h->lease, is_sound);
    }
    h->commits += check == CHECK_PASSED;
    return check;
}
