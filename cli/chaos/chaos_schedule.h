/* chaos_schedule: the faults of a run, drawn from a seed before it begins, and their form as text.
 *
 * A step is one fault with its time. It names its node by a role, which the runner resolves when the step is
 * due. In the text each step is a line, in the order of time. The last line says when everything is healed:
 *
 *     TIME KIND [NODE [PEER]] [AMOUNT] [for TIME]      # a comment
 *
 *     0.750s kill leader for 300ms
 *     1.200s delay follower leader 80ms for 2s
 *     1.400s lose-response 2 1 for 1s
 *     5s end
 *
 * NODE is leader, follower, all or a number; PEER is one of these but all. A TIME has the unit s or ms. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_SCHEDULE_H
#define QUORATE_CLI_CHAOS_CHAOS_SCHEDULE_H

#include "base/buf.h"
#include "cli/chaos/chaos_kind.h"

/* A step's node or peer is one of these, or the number of a node, from 1. */
enum { CHAOS_NONE = 0, CHAOS_LEADER = -1, CHAOS_FOLLOWER = -2, CHAOS_ALL = -3 };

enum { CHAOS_SECONDS_MAX = 86400, CHAOS_TEXT_MAX = 64 << 20 };

struct chaos_step {
    uint64_t at_ms, for_ms;
    const struct chaos_kind *kind;
    int node, peer;
    int64_t amount;
};

struct chaos_schedule {
    struct chaos_step *steps; /* owned; in the order of at_ms */
    size_t count, cap;
    uint64_t end_ms;
};

/* Draws steps for END_MS, in a cluster of that many NODES. KINDS must not be empty. The result depends only
 * on the arguments, and a larger END_MS only appends steps. */
void chaos_schedule_draw(const struct chaos_kinds *kinds, unsigned nodes, uint64_t seed, uint64_t end_ms,
                         struct chaos_schedule *ret_schedule);
/* Errors: Q_INVALID, with the number of the line. */
[[nodiscard]] int chaos_schedule_parse(const struct chaos_kinds *kinds, unsigned nodes, struct cursor text,
                                       struct chaos_schedule *ret_schedule, struct error *e);
void chaos_schedule_append(struct chaos_schedule *s, struct chaos_step step);
/* Accepts a zeroed schedule. */
void chaos_schedule_close(struct chaos_schedule *s);

/* Appends the text that chaos_schedule_parse() reads. */
void chaos_schedule_put(const struct chaos_schedule *s, struct buf *out);
/* Appends the line of STEP without its time and line break. */
void chaos_step_put(const struct chaos_step *step, struct buf *out);
/* Appends a blank and the amount of STEP, if its kind has one. A node reads it in the same form. */
void chaos_step_put_amount(const struct chaos_step *step, struct buf *out);

#endif
