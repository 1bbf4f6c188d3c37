/* work_limit: how long a command waits for work whose duration grows with the database. A limit that the user
 * has set counts from the beginning. A default counts from the last time at which the nodes were seen to do
 * the work, so it ends only a wait for nodes that hang or are blocked. */
#ifndef QUORATE_CLIENTS_C_WORK_LIMIT_H
#define QUORATE_CLIENTS_C_WORK_LIMIT_H

#include "clients/c/cluster_view.h"

struct work_limit {
    uint64_t ms;
    bool is_default;
    /* The remaining fields are private to this module. */
    uint64_t since_ms, looked_ms;
};

/* Starts the clock of the time limit. A limit may be started again for other work. */
void work_limit_start(struct work_limit *limit);
/* Returns how many milliseconds the next request may wait within the command's overall time LIMIT: at least
 * 1, and at most MOST_MS. */
uint64_t work_limit_turn_ms(const struct work_limit *limit, uint64_t most_ms);
/* True if the time limit has expired. A limit that the user has not set restarts whenever IS_WORKING returns
 * true. That callback is polled ten times within the limit, and once more at its end. */
bool work_limit_is_over(struct work_limit *limit, bool (*is_working)(void *ctx), void *ctx);

/* True if a node reports that its disk hangs, or is full. OWN is the object "quorate" of its /status. */
bool work_disk_hangs(const json_t *own);
bool work_disk_is_full(const json_t *own);
/* True if a node is receiving a snapshot, or is applying the entries that it needs to become ready. OWN is
 * the object "quorate" of its /status. */
bool work_node_catches_up(const json_t *own);
/* A callback for work_limit_is_over() during a membership change. True if some node is catching up, or is
 * taking a snapshot that another node waits for. ENDPOINTS is a struct endpoints. */
bool work_cluster_catches_up(void *endpoints);

/* The state of the progress display for a node that receives a snapshot. The caller sets REPORTER, zeroes the
 * rest, and ends the display with reporter_end(). */
struct work_transfer {
    struct reporter *reporter;
    uint64_t look_ms;
};

/* Shows the progress of a snapshot transfer; call it repeatedly while waiting. It asks the nodes at ENDPOINTS
 * every two seconds. */
void work_show_transfer(struct work_transfer *t, const struct endpoints *endpoints);

#endif
