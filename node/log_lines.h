/* log_lines: writes a node's log lines to stderr or to the program's own log, on a separate thread.
 *
 * Each line gets level=info, warn or error at its end. Repeated events, such as a member that is refused
 * several times a second, are written at once the first time, then at most once a minute: the last line, with
 * repeated=N for the N lines that it stands for. log_events.h has the level of each event; an event that it
 * does not list has level info, and is never held back.
 *
 * Logging never blocks. If the reader of stderr stops reading, lines wait in a queue of LOG_QUEUE_BYTES.
 * Further lines are dropped, and their number is logged when the queue has room again.
 *
 * Threads: any. */
#ifndef QUORATE_NODE_LOG_LINES_H
#define QUORATE_NODE_LOG_LINES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "node/quorate.h"

enum {
    LOG_LINES_EVERY_MS = 60000,
    LOG_QUEUE_BYTES = 256 * 1024,
    LOG_PATIENCE_MS = 1000, /* how long an end waits for lines that no reader takes */
};

struct log_lines;

struct log_lines_config {
    /* Where lines go; NULL: to stderr, with time and node. Called on the thread. */
    void (*line)(void *ctx, const char *text);
    void *line_ctx;
    /* Called on the thread, once, after the lines that came before log_lines_end(). May be NULL. */
    void (*ended)(void *ctx, const struct quorate_error *reason);
    void *ended_ctx;
    struct events *events; /* get what is written, too */
};

/* Starts the thread, with all signals blocked. Q_NOMEM, Q_IO. */
int log_lines_new(const struct log_lines_config *config, struct log_lines **ret_lines, struct error *e);
/* Never waits. NODE 0: not known yet. */
void log_lines_put(struct log_lines *l, uint64_t node, const char *line, uint64_t now_ms);
/* Writes what has been held back for a minute: call it now and then. ALL: whatever is held back, as the node
 * ends. */
void log_lines_tick(struct log_lines *l, uint64_t node, uint64_t now_ms, bool all);
/* The node has ended by itself: ENDED comes after LOG_PATIENCE_MS at the latest. */
void log_lines_end(struct log_lines *l, const struct error *why);
/* Writes what waits, for LOG_PATIENCE_MS at most, and frees L; a callback that does not return is left alone,
 * and none begins after this. May be called within ENDED. NULL is fine. */
void log_lines_close(struct log_lines *l);

#endif
