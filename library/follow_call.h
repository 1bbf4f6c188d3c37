/* follow_call: one call that reads pages of a change feed (stores/follow_page.h), until one has a change for
 * the follower. It serves blocking and queued calls.
 *
 *       .-- no leader: the next tick --.
 *       v                              |
 *     reading -------------------------+--> ended: a change, an error, or the time is over
 *       ^                              |
 *       '-- the table has changed -- watching
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_FOLLOW_CALL_H
#define QUORATE_LIBRARY_FOLLOW_CALL_H

#include "library/call.h"
#include "stores/follow_page.h"

/* What is followed. It does not change while a call uses it, except for IS_CLOSED. */
struct follow_feed {
    struct quorate *node;
    struct follow_source source;
    const char *prefix;    /* as for follow_page_selects() */
    atomic_bool is_closed; /* ends a wait for changes */
    /* Called when a call that was made for the feed is freed, on any thread. */
    void (*release)(struct follow_feed *);
};

enum follow_goal {
    FOLLOW_NOTHING, /* the call ends at once, because the follower has a change in memory */
    FOLLOW_PAGE,    /* it reads one page */
    FOLLOW_CHANGE,  /* it reads and waits, for up to WAIT_MS */
};

/* Makes a call within the call_limits() of this thread, whose timeout applies to each read. FEED is its
 * subject. Returns NULL with Q_NOMEM in E if out of memory. */
struct call *follow_call_new(struct follow_feed *feed, uint64_t from, enum follow_goal goal, uint64_t wait_ms,
                             struct error *e);
/* For a CALL that has ended without an error. If it has read a page, closes PAGE, moves the last page there,
 * and returns true. */
bool follow_call_take_page(struct call *call, struct follow_page *page);

#endif
