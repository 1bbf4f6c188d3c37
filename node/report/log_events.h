/* log_events: the table of all events that a node logs, each with its level and its description for
 * docs/reference/events.md. */
#ifndef QUORATE_NODE_REPORT_LOG_EVENTS_H
#define QUORATE_NODE_REPORT_LOG_EVENTS_H

#include <stddef.h>

/* How the log lines of an event are rate-limited. Of the lines that count as repeats of each other, only one
 * a minute is written. */
enum log_repeats {
    LOG_ALWAYS, /* No rate limit: each log line of the event is written, even if it repeats. */
    /* Log lines are rate-limited as repeats if they differ only in long numbers, such as ports. */
    LOG_BY_REASON,
    /* All log lines with this event name are rate-limited as repeats, whatever their values are. */
    LOG_BY_EVENT,
    LOG_HISTORY, /* Each line is logged, and is also saved in DIR/events (events.h), even at level info. */
};

struct log_event {
    const char *name, *level;
    enum log_repeats repeats;
    /* HELP explains the event, and CURE tells the operator what to do, both in Markdown. CURE is NULL if
     * there is no advice, or the level is info. */
    const char *help, *cure;
};

static inline bool log_event_is_held(const struct log_event *event)
{
    return event->repeats == LOG_BY_REASON || event->repeats == LOG_BY_EVENT;
}

/* Returns the static description of the event that the log line LINE names, or NULL if it is unknown. */
const struct log_event *log_event_find(const char *line);
/* Returns all events, sorted by name. */
const struct log_event *log_event_table(size_t *ret_count);

#endif
