/* subscribers: the clients that follow a table, a namespace, a log or a queue, and the reads that they share.
 * The caller delivers the events to the clients.
 *
 *     subscribers_join -> BEHIND --- a read reaches the end ---> CURRENT
 *                         ^                                       |
 *                         '-- subscribers_resume <- PARKED <--------' a page comes while it is paused
 *
 * Each source has two reads at most. One is for all current subscribers, and runs when a table has changed
 * (waiting.h). The other serves the subscribers that are behind, in turn; its page also goes to every other
 * subscriber whose position it covers. No page is kept for a subscriber, so a slow subscriber delays no other
 * and needs no memory here. Threads: loop only. */
#ifndef QUORATE_HTTP_DATA_SUBSCRIBERS_H
#define QUORATE_HTTP_DATA_SUBSCRIBERS_H

#include "http/api/api.h"
#include "stores/follow_page.h"

struct feed;

/* Its owner embeds it and fills the first part. The callbacks may call each function below. */
struct subscriber {
    uint64_t from; /* the position that it gets next; the owner only reads it after joining */
    /* PAGE, which is borrowed, covers the position FROM that the subscriber had. */
    void (*deliver)(struct subscriber *, const struct follow_page *page, uint64_t from);
    /* The last callback: it has left. Q_CLOSED: the node stops; Q_NO_LEADER; those of a read. */
    void (*failed)(struct subscriber *, const struct error *why);
    bool checked; /* FROM is not beyond the log. The owner may set it before joining, if subscribers_are_at()
                   */
    /* Private; zeroed at first. */
    struct list link;
    struct feed *feed;
    bool paused, parked;
};

/* Whether the current subscribers of SOURCE get position FROM next. */
bool subscribers_are_at(struct api *api, const struct follow_source *source, uint64_t from);
/* F is kept until it leaves. Its first page reflects all writes that were acknowledged before, unless it is
 * CHECKED already: then it gets none until something changes. FAILED may come inside. */
void subscribers_join(struct api *api, const struct follow_source *source, struct subscriber *f);
/* No callback follows. Also if F has left, or never joined. */
void subscribers_leave(struct subscriber *f);
/* F gets no page until it resumes. FAILED may come inside the second. */
void subscribers_pause(struct subscriber *f);
void subscribers_resume(struct subscriber *f);
/* After waiting_stop(): all fail with Q_CLOSED. */
void subscribers_stop(struct api *api);

#endif
