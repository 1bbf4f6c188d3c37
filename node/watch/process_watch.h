/* process_watch: checks that the process gives its node what that needs: file descriptors, sizes of files,
 * memory, time to run, and its user. It logs what is missing.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_WATCH_PROCESS_WATCH_H
#define QUORATE_NODE_WATCH_PROCESS_WATCH_H

#include <sys/types.h>

#include "env/descriptors.h"
#include "node/options/options.h"

enum {
    PROCESS_WATCH_TICK_MS = 500,
    /* This many file descriptors are reserved for log segments, SQLite's temporary files and peers. */
    PROCESS_WATCH_DESCRIPTORS_KEPT = 24,
};

/* The owner sets the first part; the rest starts zeroed. */
struct process_watch {
    void (*log)(void *ctx, const char *line);
    void *ctx;
    uid_t user; /* the effective user id with which the node started and opened its files */

    /* Private. */
    bool lost_rights;
    /* These rate-limit the warning descriptors_short. REFUSALS_LOGGED_MS is when it was last logged. REFUSALS
     * is how many calls had failed for lack of a file descriptor by then. */
    uint64_t refusals, refusals_logged_ms;
    uint64_t tick_ms; /* monotonic time of the last tick; 0: none yet */
};

/* Fails if the file size limit is too low for the files that a node with the options O creates at once.
 * Otherwise only logs any limit on file size or address space. */
[[nodiscard]] int process_watch_check_limits(const struct process_watch *w, const struct options *o,
                                             struct error *e);
/* Returns the number of clients for which the process has file descriptors. */
unsigned process_watch_clients_max(const struct process_watch *w, const struct options *o);
/* Call every PROCESS_WATCH_TICK_MS. Refills the reserve D. DIR is the data directory. */
void process_watch_tick(struct process_watch *w, struct descriptors *d, const char *dir, uint64_t now_ms);
/* Adds to the fatal error E that the process has changed its user, if it has. */
void process_watch_explain(const struct process_watch *w, struct error *e);

#endif
