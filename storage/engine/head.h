/* head: the database as it will be when the COMMITs that are on their way are applied. It is a private
 * connection that answers no client. A concurrent transaction runs its trail there; if all answers are the
 * same, its writes stay, and its COMMIT goes into the log behind the others.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_ENGINE_HEAD_H
#define QUORATE_STORAGE_ENGINE_HEAD_H

#include "storage/engine/open_transaction.h"

struct head;

/* Touches no file. NULL: there is no memory. */
struct head *head_new(struct private_pool *pool);
/* Blocks for a moment. NULL is fine. */
void head_free(struct head *h);

/* Blocking, around some checks. ANEW: no COMMIT is on its way, so it begins at the applied state. False: it
 * has no snapshot; if ANEW, for an error of this node. */
bool head_enter(struct head *h, bool anew);
void head_leave(struct head *h);

/* As open_transaction_check(). CHECK_LATER: the head is full or lost, and must begin anew. */
enum open_transaction_check head_check(struct head *h, struct open_transaction *t,
                                       const struct rights *rights);

#endif
