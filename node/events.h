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
#ifndef QUORATE_NODE_EVENTS_H
#define QUORATE_NODE_EVENTS_H

#include "base/env.h"

struct events;
struct json;

enum {
    EVENTS_MAX = 256,       /* older ones are forgotten */
    EVENTS_LINE_MAX = 1100, /* bytes of one; the rest is cut off */
    EVENTS_SAVE_MS = 5000,  /* between two writes of the file */
};

int events_new(struct events **ret_events, struct error *e);
/* Nothing is being saved any more: the env has ended. NULL is fine. */
void events_free(struct events *v);

/* Takes LINE, as the log has it, if its event belongs to the history. One that the log holds back when it
 * comes again (log_events.h) takes the place of the one before. NODE 0: not known yet. */
void events_add(struct events *v, uint64_t node, uint64_t wall_ms, const char *line);
/* Blocking: reads DIR/events, whose events come before those that are here. From now on they are saved. What
 * is wrong with the file is left out. RET_ENDED_MS: 0, or the Unix time of the last event of a run that ended
 * without a stop. */
void events_open(struct events *v, struct env *env, const char *dir, uint64_t *ret_ended_ms);
/* Saves what is new, if it is time, on ENV_WORKER. */
void events_tick(struct events *v);
/* Blocking: the node stops, and still holds the lock of DIR. */
void events_save(struct events *v);

/* Appends the member "events" to the open object of J: those with an id above AFTER, in their order. */
void events_put(struct events *v, struct json *j, uint64_t after);

#endif
