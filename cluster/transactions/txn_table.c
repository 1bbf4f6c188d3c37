#include "cluster/transactions/txn_table.h"

enum {
    /* Defaults of settings. */
    TIMEOUT_MS = 30000,
};

uint64_t txn_timeout_ms(const struct context *c)
{
    return c->config->transaction_timeout_ms > 0 ? c->config->transaction_timeout_ms : TIMEOUT_MS;
}
