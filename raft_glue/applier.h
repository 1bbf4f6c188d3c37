/* applier: applies committed entries to the store, in order, on the apply thread, and gives their results
 * to the batcher, on the loop.
 *
 * Entries are applied in runs. The loop prepares a second run while the thread applies the first, so the
 * thread wakes once for each run and does not wait for the loop. If no request waits for results,
 * applier_pace() makes the runs longer, and their entries share transactions. Every batch header carries the
 * leader's digest at an earlier index; the applier compares it with this node's digest at that index.
 *
 * A run keeps whole results only for the entries that the batcher waits for, so a follower keeps none.
 *
 * A long entry (BATCH_LONG) has a run of its own, so that the entries before it are reported without delay.
 * The owner decides when it may begin.
 *
 * If the disk is too full for an entry, the database stays unchanged. That entry and all later ones wait for
 * applier_retry(). After store_interrupt_entry() they wait for good. Every other failure of the store is
 * fatal.
 *
 * Threads: loop only; the work runs on the apply thread. */
#ifndef QUORATE_RAFT_GLUE_APPLIER_H
#define QUORATE_RAFT_GLUE_APPLIER_H

#include "raft_glue/batcher.h"
#include "raft_glue/member/consensus.h"
#include "storage/engine/store.h"

struct applier;

enum {
    APPLIER_RUN_ENTRIES_MAX = 64,
    APPLIER_URGENT_BYTES_MAX = 8 * 1024, /* a run with at most this much payload is probably short */
};

struct applier_config {
    struct env *env;
    struct consensus *consensus;
    struct store *store;
    struct batcher *batcher; /* gets the position and the results; may be NULL */
    /* Called instead of batcher_applied() if there is no batcher. Entry INDEX of
     * TERM has been applied. RESULTS is borrowed, and holds one blob for each command. May be NULL. */
    void (*applied)(void *ctx, uint64_t index, uint64_t term, struct cursor results);
    /* Optional. Returns false if the long entry INDEX of TERM must wait. Each applier_poll() asks again. */
    bool (*may_apply_long)(void *ctx, uint64_t index, uint64_t term);
    /* Called after each run of entries, when the position has advanced. */
    void (*advanced)(void *ctx);
    /* Called if a leader's digest at INDEX differs from this node's. One of the two databases is wrong. */
    void (*differs)(void *ctx, uint64_t index);
    void (*fatal)(void *ctx, const struct error *why); /* the disk or the database failed */
    void *ctx;
};

[[nodiscard]] int applier_new(const struct applier_config *config, struct applier **ret_applier,
                              struct error *e);
/* No run may be in progress (applier_idle()), unless the env has ended. Accepts NULL. */
void applier_free(struct applier *a);

/* Starts as many runs as possible. Call it when the applicable index has advanced. */
void applier_poll(struct applier *a);
/* Sets the minimum interval between runs that no request waits for, so that entries share transactions. The
 * default, 0, applies each entry as soon as possible. */
void applier_pace(struct applier *a, uint64_t us);
/* Records that a request waits for INDEX, so that the interval does not delay it. */
void applier_need(struct applier *a, uint64_t index);
/* Starts no further runs. Runs in progress finish. */
void applier_stop(struct applier *a);
/* Applies no entry after INDEX until the limit changes; UINT64_MAX removes the limit. INDEX must be at least
 * the applicable index, because entries up to that index may already be in a run. */
void applier_limit(struct applier *a, uint64_t index);
/* Applies no entry from INDEX on, until a call with 0. No run may have that entry. */
void applier_pause_before(struct applier *a, uint64_t index);
/* The long entry that may_apply_long() holds back; 0 if there is none. */
uint64_t applier_held_index(const struct applier *a);
/* The time since the run of a long entry began, and at least 1; 0 if there is no such run. */
uint64_t applier_long_run_ms(const struct applier *a);
/* True if no run is on the apply thread. */
bool applier_idle(const struct applier *a);
/* True if an entry waits for disk space. All later entries wait too. */
bool applier_lacks_room(const struct applier *a);
/* Retries the entries that wait for disk space. Call it about every second while applier_lacks_room(). */
void applier_retry(struct applier *a);

/* Call it after the store's database was replaced while the applier was idle. Continues at the position of
 * the new database, even after applier_stop() or a failure, and discards the entries that waited. */
void applier_restart(struct applier *a);

/* The position of the database as of the last completed run. */
const struct store_position *applier_position(const struct applier *a);
/* The earliest time of a batch in the database, if this applier has applied its first batch; else 0. */
uint64_t applier_first_ms(const struct applier *a);
/* Returns this node's digest after entry INDEX. False if INDEX is not applied yet, is too old, or was applied
 * before the applier started. */
bool applier_digest(const struct applier *a, uint64_t index, uint8_t ret_digest[DIGEST_BYTES]);
/* The index up to which the log is durable on every member, according to the applied batch headers. */
uint64_t applier_floor(const struct applier *a);

/* Returns a static text that names a broken invariant, or NULL if all hold. Call it between two events. */
const char *applier_check_state(const struct applier *a);
void applier_metrics(struct applier *a, struct metrics *metrics);

#endif
