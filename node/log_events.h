/* log_events: the table of all events that a node logs, each with its level and its text for the
 * reference. */
#ifndef QUORATE_NODE_LOG_EVENTS_H
#define QUORATE_NODE_LOG_EVENTS_H

#include <stdbool.h>
#include <stddef.h>

/* When lines are the same, so that all but one a minute may be held back. */
enum log_repeats {
    LOG_ALWAYS,    /* never: each line is written */
    LOG_BY_REASON, /* if they say the same but for long numbers */
    LOG_BY_EVENT,  /* if they have the same event */
    LOG_HISTORY,   /* never; and it belongs to the history (events.h), as all that is not info does */
};

struct log_event {
    const char *name, *level;
    enum log_repeats repeats;
    const char *help, *cure; /* in Markdown; CURE is NULL if there is nothing to do, and always so for info */
};

static inline bool log_event_is_held(const struct log_event *event)
{
    return event->repeats == LOG_BY_REASON || event->repeats == LOG_BY_EVENT;
}

/* The event of a line, or NULL if the table does not have it. Static. */
const struct log_event *log_event_find(const char *line);
/* All events, by name. */
const struct log_event *log_event_table(size_t *ret_count);

#endif
