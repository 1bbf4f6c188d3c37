/* events: the recent history of a node, for operators: the log lines that log_events.h marks as history, each
 * with cause, evidence and advice.
 *
 * The file DIR/events keeps them across a restart. It has one line for each event, at most EVENTS_MAX, with
 * these fields, separated by blanks:
 *
 *     CRC32C of the rest (8 hexadecimal digits), id, node, number of occurrences, log line
 *
 * The file is replaced as a whole (base/whole_file.h); a power loss may lose the latest events. A reader
 * skips lines whose checksum is wrong.
 *
 * Threads: events_add() and events_put() any, the others the loop. */
#ifndef QUORATE_NODE_REPORT_EVENTS_H
#define QUORATE_NODE_REPORT_EVENTS_H

#include "base/env.h"

struct events;
struct json;

enum {
    EVENTS_MAX = 256,       /* maximum number of events in the history; older ones are dropped */
    EVENTS_LINE_MAX = 1100, /* maximum bytes of one event's line; the rest is cut off */
    EVENTS_SAVE_MS = 5000,  /* The file DIR/events is rewritten at most once in this time. */
};

[[nodiscard]] int events_new(struct events **ret_events, struct error *e);
/* Frees the history. Call it after the env has ended, so that no save is running. V may be NULL. */
void events_free(struct events *v);

/* Adds the log line LINE to the history of recent events, if its kind of event is recorded there. A line of a
 * rate-limited event (log_events.h) replaces a recent line that differs only in numbers. NODE is this node's
 * id, or 0 if that is not known yet. */
void events_add(struct events *v, uint64_t node, uint64_t wall_ms, const char *line);
/* Loads DIR/events, skips its damaged lines, puts its events before those in memory, and enables saving.
 * Blocks. RET_ENDED_MS gets the Unix time of the last saved event if the node's previous run ended without a
 * clean shutdown, otherwise 0. */
void events_open(struct events *v, struct env *env, const char *dir, uint64_t *ret_ended_ms);
/* True if events_open() would report that the previous run ended without a clean shutdown. Blocks, and writes
 * nothing. */
bool events_show_crash(struct env *env, const char *dir);
/* Writes DIR/events, also if no event is new. Blocks. Does nothing while a save is running. */
void events_rewrite(struct events *v);
/* Saves new events to DIR/events on a worker thread, at most once in EVENTS_SAVE_MS. */
void events_tick(struct events *v);
/* Saves new events, and blocks. Call it when the node stops, while it still holds the lock of DIR. */
void events_save(struct events *v);

/* Appends the member "events" to the open object of J: those with an id above AFTER, in their order. */
void events_put(struct events *v, struct json *j, uint64_t after);

#endif
