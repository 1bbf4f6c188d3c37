#include "storage/transactions/validator.h"

#include <stdlib.h>

#include "storage/transactions/private_pool.h"

enum { COMMITS_MAX = 1024, BYTES_FACTOR = 8 /* its memory, in multiples of concurrent_bytes */ };

struct validator {
    struct private_lease lease;
    unsigned commits;
};

struct validator *validator_new(struct private_pool *pool)
{
    struct validator *v = calloc(1, sizeof *v);

    if (v != NULL) {
        private_lease_init(&v->lease, pool);
    }
    return v;
}

void validator_free(struct validator *v)
{
    if (v != NULL) {
        private_lease_close(&v->lease);
        free(v);
    }
}

bool validator_enter(struct validator *v, bool reset)
{
    struct private_connection *c;
    struct error ignored;

    private_lease_enter(&v->lease);
    if (reset) {
        v->commits = 0;
        private_lease_give_up(&v->lease, true);
    }
    if (reset && private_lease_borrow(&v->lease, COMMAND_VERSION_MIN, &c, &ignored) == 0) {
        private_lease_keep(&v->lease, c);
    }
    return v->lease.connection != NULL;
}

void validator_leave(struct validator *v)
{
    private_lease_leave(&v->lease);
}

/* True if V is within its limits, and contains all that the pending COMMITs will write to the clients'
 * tables. */
static bool can_add_commit(const struct validator *v)
{
    struct private_connection *c = v->lease.connection;
    struct error ignored;

    return v->commits < COMMITS_MAX &&
           private_connection_memory(c) <= BYTES_FACTOR * v->lease.pool->config->concurrent_bytes &&
           private_connection_update_names(c, &ignored) == 0 && !c->names.has_commit_effects;
}

enum validation_result validator_run(struct validator *v, struct open_transaction *t,
                                     const struct rights *rights)
{
    struct private_connection *c = v->lease.connection;
    struct error ignored;

    if (c == NULL || (v->commits > 0 && !can_add_commit(v))) {
        return VALIDATION_NEEDS_RESET;
    }
    enum validation_result result = transaction_save(&c->transaction, &ignored) == 0
                                        ? open_transaction_validate(t, rights, c)
                                        : VALIDATION_FAILED;
    /* OR ROLLBACK and an interrupted write also roll back the earlier COMMITs. */
    bool is_sound = result != VALIDATION_FAILED, keeps_snapshot = is_sound && result != VALIDATION_TOO_SLOW;
    while (keeps_snapshot && c->transaction.depth > 1) {
        keeps_snapshot = !transaction_lost(&c->transaction);
        if (keeps_snapshot && (result == VALIDATION_PASSED ? transaction_release
                                                           : transaction_undo)(&c->transaction, &ignored)) {
            keeps_snapshot = is_sound = false;
        }
    }
    if (!keeps_snapshot) {
        private_lease_give_up(&v->lease, is_sound);
    }
    v->commits += result == VALIDATION_PASSED;
    return result;
}
