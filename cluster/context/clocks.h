/* clocks: compares this node's clock with those of the voters, and gives log entries the majority's time.
 *
 * Each node reports its clock on each new connection, every CLOCKS_REPORT_MS, and after a jump. The receiver
 * keeps the distance to its own monotonic clock, so it can compute the other clock at any moment: also just
 * after its own clock has jumped. Absent members count only while no other voter is connected.
 *
 * The reference is the voter's clock that has the most voters' clocks within CLOCKS_FAR_MS. At a tie, as
 * between two nodes whose third is down, it is a clock that is not far before the time of the log:
 *   - The latest steady one. A clock is steady if it has not jumped since it agreed with another voter's. A
 *     node sees each jump of its own clocks, but not that they stood still in a paused machine.
 *   - Otherwise the earliest one: an early time deletes nothing.
 * A node that is far from the reference uses the reference's time, and is unfit to lead (fitness.h). A sole
 * voter is its own reference.
 *
 * FRAME_CLOCK, little-endian: u64 Unix time in ms, then u8 1 if the clock is steady.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_CLOCKS_H
#define QUORATE_CLUSTER_CONTEXT_CLOCKS_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/context/member_slots.h"

enum { CLOCKS_FAR_MS = 10000, CLOCKS_REPORT_MS = 2000 };

/* The owner provides the memory, which starts zeroed. */
struct clocks {
    /* Read-only for other modules. */
    struct metric gauge;
    /* Private. */
    struct context *context;
    struct member_slots slots;
    struct member_clock {
        int64_t offset_ms; /* its clock minus running_ms() */
        bool is_steady;
    } members[PEERS_MAX];       /* by slot */
    int64_t reported_offset_ms; /* of this node, at REPORTED_MS */
    uint64_t reported_ms;
    uint64_t tick_ms;      /* env_now_ms() at the last tick */
    int64_t running_ms;    /* running_ms() at the last tick */
    bool was_steady;       /* at the last tick */
    uint64_t far_since_ms; /* 0: the clock was right at the last tick */
};

void clocks_init(struct clocks *k, struct context *context);
void clocks_tick(struct clocks *k); /* call about every 50 ms */

/* Returns the Unix time for a write: this node's, unless that is far from the majority's. */
uint64_t clocks_time_ms(const struct clocks *k);
/* True if this node's clock is far from the majority's at this moment. */
bool clocks_is_wrong(const struct clocks *k);

/* Sends this node's clock to member ID. Call it when the connection has come up. */
void clocks_report(const struct clocks *k, uint64_t id);
/* Handles a FRAME_CLOCK. Errors: Q_CORRUPT. */
[[nodiscard]] int clocks_received(struct clocks *k, uint64_t from, const uint8_t *body, size_t n,
                                  struct error *e);

#endif
