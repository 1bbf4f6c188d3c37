/* replay: applies log entries to a database that no node uses, as a node would, and compares the digests
 * that the leaders put into the entries. The caller supplies the entries.
 *
 * Threads: any, one at a time per object; calls block. */
#ifndef QUORATE_CLUSTER_DIRECTORY_REPLAY_H
#define QUORATE_CLUSTER_DIRECTORY_REPLAY_H

#include "storage/engine/store.h"

struct replayer;

/* STORE is kept. COMPARES: a digest that differs is an error. Errors: Q_NOMEM. */
int replay_new(struct store *store, bool compares, struct replayer **ret_replay, struct error *e);
void replay_free(struct replayer *r); /* NULL is fine */

/* Adds the next entry: P and N as for store_apply(), copied. Entries wait until several can share a
 * transaction, so an error may be that of an earlier one; its text names the index. After an error the
 * database must be discarded. Errors: Q_MISMATCH a digest differs; those of store_apply() and
 * store_checkpoint(). */
int replay_add(struct replayer *r, uint64_t index, uint64_t term, const void *p, size_t n, struct error *e);
/* Applies the entries that wait. Errors: the same. */
int replay_finish(struct replayer *r, struct error *e);

/* Compares the digest in BATCH without applying the batch. An entry carries the digest of an earlier index,
 * so only a later entry can confirm the last applied one. Errors: Q_MISMATCH. */
int replay_compare(struct replayer *r, const struct batch *batch, struct error *e);
/* The last position at which the digest was the leader's; at first, that of the store. Borrowed. */
const struct store_position *replay_confirmed(const struct replayer *r);

#endif
