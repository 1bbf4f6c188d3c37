/* replay: applies log entries to a database that no node uses, as a node would, and compares the digests
 * that the leaders put into the entries. The caller supplies the entries.
 *
 * Threads: any, one at a time per object; calls block. */
#ifndef QUORATE_CLUSTER_DIRECTORY_REPLAY_H
#define QUORATE_CLUSTER_DIRECTORY_REPLAY_H

#include "storage/command/batch.h"

struct replayer;
struct store;
struct store_position;

enum { REPLAY_LEFT_OUT_MAX = 64 };

/* Entries that an operator has named. Each is applied as an entry without commands. Starts zeroed. */
struct replay_left_out {
    unsigned count;
    struct {
        uint64_t index;
        struct buf bytes;         /* set by the replay */
    } entry[REPLAY_LEFT_OUT_MAX]; /* by index */
    struct buf failed; /* set by the replay: u64 index of each later entry in which a write has failed */
};

/* Errors: Q_INVALID there are too many. */
[[nodiscard]] int replay_left_out_add(struct replay_left_out *left, uint64_t index, struct error *e);
/* Errors: Q_INVALID an entry of LEFT is not among those after APPLIED and up to LAST. LEFT may be NULL. */
[[nodiscard]] int replay_left_out_check(const struct replay_left_out *left, uint64_t applied, uint64_t last,
                                        struct error *e);
void replay_left_out_close(struct replay_left_out *left);

/* STORE and LEFT, which may be NULL, are kept. COMPARES: a digest that differs is an error, up to the first
 * entry that is left out. Errors: Q_NOMEM. */
[[nodiscard]] int replay_new(struct store *store, bool compares, struct replay_left_out *left,
                             struct replayer **ret_replay, struct error *e);
void replay_free(struct replayer *r); /* NULL is fine */

/* Adds the next entry: P and N as for store_apply_some(), copied. Entries wait until several can share a
 * transaction, so an error may be that of an earlier one; its text names the index. After an error the
 * database must be discarded. Errors: Q_MISMATCH a digest differs; Q_INVALID an entry that is left out has no
 * commands; those of store_apply_some() and checkpointer_run(). */
[[nodiscard]] int replay_add(struct replayer *r, uint64_t index, uint64_t term, const void *p, size_t n,
                             struct error *e);
/* Applies the entries that wait. Errors: the same. */
[[nodiscard]] int replay_finish(struct replayer *r, struct error *e);

/* Compares the digest in BATCH without applying the batch. An entry carries the digest of an earlier index,
 * so only a later entry can confirm the last applied one. Errors: Q_MISMATCH. */
[[nodiscard]] int replay_compare(struct replayer *r, const struct batch *batch, struct error *e);
/* The last position at which the digest was the leader's; at first, that of the store. Borrowed. */
const struct store_position *replay_confirmed(const struct replayer *r);

#endif
