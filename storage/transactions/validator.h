/* head: the database as it will be once the pending COMMITs are applied. It is a private connection that
 * answers no client. A concurrent transaction replays its trail there; if all answers are the same, its
 * writes stay, and its COMMIT goes into the log after the others.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_VALIDATOR_H
#define QUORATE_STORAGE_TRANSACTIONS_VALIDATOR_H

#include "storage/transactions/open_transaction.h"

struct validator;

/* Touches no file. Returns NULL if there is no memory. */
struct validator *validator_new(struct private_pool *pool);
/* Blocks for a moment. Accepts NULL. */
void validator_free(struct validator *v);

/* Call these two around a series of checks. Blocking. If RESET is true, no COMMIT is pending, and the head
 * restarts from the applied state. Returns false if the head has no snapshot; with RESET, that means a
 * failure of this node. */
bool validator_enter(struct validator *v, bool reset);
void validator_leave(struct validator *v);

/* As open_transaction_validate(). Returns VALIDATION_LATER if the head must be reset: it is full, has lost
 * its snapshot, or may lack side effects of its COMMITs (table_use.h). */
enum validation_result validator_run(struct validator *v, struct open_transaction *t,
                                     const struct rights *rights);

#endif
