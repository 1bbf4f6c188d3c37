/* memory_budget: the one account of the process's memory, which decides whether clients may have more.
 *
 *     used     what SQLite and buffers (buf.h) have allocated, and what other modules add. In a process that
 *              has nothing but nodes, also the rest of the heap, which is measured now and then.
 *     claim    a piece of work on one thread, in which SQLite and buffers get only the memory that fits
 *
 * Each use has a ceiling, so what is less urgent is refused first:
 *
 *     0 ........... BEGIN .. LARGE .. SMALL ................... WRITE ........ the process's memory
 *     |<------------- clients ------------>|<- the running write ->|<- log ->|
 *
 * The memory of a running write does not count against the clients' ceilings. The log, the applier and all
 * other work outside of a claim are never refused. Before memory_budget_set(), nothing is.
 *
 * Threads: any. Each publishes its count in steps of 64 KiB. */
#ifndef QUORATE_BASE_MEMORY_BUDGET_H
#define QUORATE_BASE_MEMORY_BUDGET_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum memory_use {
    MEMORY_BEGIN, /* a further open transaction, and whatever is only kept in case it is needed */
    MEMORY_LARGE, /* reads, large requests and responses, and further requests that wait */
    MEMORY_SMALL, /* small requests, and the statements of open transactions without the write lock */
    MEMORY_WRITE, /* a write that the leader may still refuse */
    MEMORY_APPLY, /* a committed entry */
};

/* BYTES is what the process may use; 0 removes the budget. */
void memory_budget_set(uint64_t bytes);
uint64_t memory_budget_bytes(void);
/* From now on the whole heap counts. Not for a library, whose host has memory of its own. */
void memory_budget_count_heap(void);
/* The nodes need BYTES more, or less, for their caches and schemas. Clients always get some memory besides.
 */
void memory_budget_add_own(int64_t bytes);
/* BYTES more, or less, of the heap are free for the next write, although malloc() does not know that. */
void memory_budget_add_spare(int64_t bytes);

/* True if N more bytes stay below the ceiling of USE. */
bool memory_budget_fits(enum memory_use use, uint64_t n);
/* True if a server that holds HELD bytes of requests and responses may take N more. */
bool memory_budget_admits(size_t held, size_t n);
/* True if a write of N bytes would fit, were no other write running. */
bool memory_budget_can_write(uint64_t n);
/* True if N more bytes fit, with the share of the log. It measures the heap, so it is for large entries. */
bool memory_budget_can_append(uint64_t n);
/* Counts the times that something of use LEAST, or of a more urgent one, did not fit. */
uint64_t memory_budget_shortages(enum memory_use least);
/* Sets E to the error for a request that did not fit. Returns Q_NOMEM. */
int memory_budget_refuse(struct error *e);

/* Returns free memory to the system if less was used since the last call than before. It can take long.
 * Returns true if it was much less: what was allocated meanwhile is then scattered over nearly empty pages.
 */
bool memory_budget_release(void);

/* ---- claims ---- */

/* The caller provides the memory. */
struct memory_claim {
    bool was_refused; /* read-only */

    /* Private. */
    enum memory_use use;
    int64_t grown;
};

/* Call both on one thread. A claim inside another one has no effect. */
void memory_claim_begin(struct memory_claim *claim, enum memory_use use);
void memory_claim_end(struct memory_claim *claim);
/* Continues with the next piece of work, which has USE. */
void memory_claim_change(struct memory_claim *claim, enum memory_use use);
/* True if the thread has a claim that is not for a write. */
bool memory_claim_is_for_client(void);

/* ---- for allocators ---- */

struct memory_count {
    int64_t unpublished, step; /* STEP is 0 until the thread first publishes */
    struct memory_claim *claim;
};

extern thread_local struct memory_count memory_count __attribute__((visibility("hidden")));

void memory_count_publish(void);
bool memory_count_reserve(int64_t bytes);

/* Call before an allocation of BYTES. Returns false if the thread's claim cannot have them. */
static inline bool memory_budget_allows(int64_t bytes)
{
    return memory_count.unpublished + bytes <= memory_count.step || memory_count_reserve(bytes);
}

/* Call after an allocation. One thread may remove what another has added. */
static inline void memory_budget_add(int64_t bytes)
{
    if ((memory_count.unpublished += bytes) > memory_count.step) {
        memory_count_publish();
    }
}

static inline void memory_budget_remove(int64_t bytes)
{
    if ((memory_count.unpublished -= bytes) < -memory_count.step) {
        memory_count_publish();
    }
}

#endif
