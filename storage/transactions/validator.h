/* validator: validates the COMMITs of concurrent transactions, one after the other.
 *
 * A COMMIT is *pending* from its validation until it is applied. The validator is a private connection that
 * contains the applied state and the writes of the pending COMMITs. It never returns a result to a client.
 * Validation replays a transaction's statement log on that connection. If all results are the same, the
 * writes stay there, and the COMMIT is pending. Otherwise they are rolled back.
 *
 * The caller must append the COMMITs to the Raft log in the order of their validation. If a pending COMMIT
 * fails, or another write changes the clients' tables, the caller must reset the validator; until then, every
 * node refuses the COMMITs that pass, because they name a wrong base (state.h).
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_TRANSACTIONS_VALIDATOR_H
#define QUORATE_STORAGE_TRANSACTIONS_VALIDATOR_H

#include "storage/transactions/open_transaction.h"

struct validator;

/* Does no I/O. Returns NULL if there is no memory. */
struct validator *validator_new(struct private_pool *pool);
/* Blocks for a moment. Accepts NULL. */
void validator_free(struct validator *v);

/* Call these two around a series of validations. If RESET is true, the validator starts again from the
 * applied state; no COMMIT may be pending then. Returns false if the validator has no snapshot, which with
 * RESET means a failure of this node. Blocking. */
bool validator_enter(struct validator *v, bool reset);
void validator_leave(struct validator *v);

/* As open_transaction_validate(). Returns VALIDATION_NEEDS_RESET if the validator must be reset first: it is
 * full, has lost its snapshot, or may lack side effects of the pending COMMITs (table_use.h). */
enum validation_result validator_run(struct validator *v, struct open_transaction *t,
                                     const struct rights *rights);

#endif
