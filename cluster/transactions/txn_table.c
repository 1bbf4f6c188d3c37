#include "cluster/transactions/txn_table.h"

enum { TIMEOUT_MS = 30000 }; /* the default */

uint64_t txn_timeout_ms(const struct context *c)
{
    return c->config->transaction_timeout_ms > 0 ? c->config->transaction_timeout_ms : TIMEOUT_MS;
}
