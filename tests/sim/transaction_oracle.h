/* transaction_oracle: runs all transactions on plain SQLite, the committed ones in the order of the log and
 * each other one at its position, and compares every reply: rows, errors, counters, and whether a transaction
 * is open. random() and now_ms() return what the client saw.
 *
 * A transaction that is lost, done twice, done by half, or done though its client was told otherwise changes
 * the position or the rows of a later one. So the last transaction must read all content.
 *
 * No client may get a row or an error of a transaction before that is committed.
 *
 * It stops where the log has a transaction that may have come late (transaction.h). */
#ifndef QUORATE_TESTS_SIM_TRANSACTION_ORACLE_H
#define QUORATE_TESTS_SIM_TRANSACTION_ORACLE_H

#include "tests/sim/ledger.h"
#include "tests/sim/transaction.h"

/* The outcome of each COMMIT that was sent must be known. Errors: Q_CORRUPT, with the first difference. */
int transaction_oracle_check(const struct transaction_list *all, const struct ledger *ledger,
                             struct error *e);

#endif
