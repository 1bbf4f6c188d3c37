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
#ifndef QUORATE_NODE_REPORT_LOG_LINES_H
#define QUORATE_NODE_REPORT_LOG_LINES_H

#include <stdint.h>

#include "base/error.h"
#include "node/quorate.h"

enum {
    LOG_LINES_EVERY_MS = 60000,
    LOG_QUEUE_BYTES = 256 * 1024,
    LOG_PATIENCE_MS = 1000, /* A node that stops or fails waits at most this long for blocked log output. */
};

struct log_lines;

struct log_lines_config {
    /* This callback gets each log line, on the log thread. If it is NULL, lines go to stderr, with time and
     * node id. */
    void (*line)(void *ctx, const char *text);
    void *line_ctx;
    /* This callback reports the node's failure. It runs once, on the log thread, after the lines that were
     * queued before log_lines_end(). May be NULL. */
    void (*ended)(void *ctx, const struct quorate_error *reason);
    void *ended_ctx;
    struct events *events; /* Each line that is logged is also passed to this event history. */
};

/* Creates the log, and starts its thread with all signals blocked. Errors: Q_NOMEM, Q_IO. */
[[nodiscard]] int log_lines_new(const struct log_lines_config *config, struct log_lines **ret_lines,
                                struct error *e);
/* Queues LINE for the log thread, and never blocks. NODE is this node's id, or 0 if that is not known yet. */
void log_lines_put(struct log_lines *l, uint64_t node, const char *line, uint64_t now_ms);
/* Writes each repeated log line that the rate limit has delayed for a minute; call it regularly. If ALL is
 * true, as when the node stops, writes all delayed lines. */
void log_lines_tick(struct log_lines *l, uint64_t node, uint64_t now_ms, bool all);
/* Reports that the node has failed. The log thread calls the configured callback ENDED within
 * LOG_PATIENCE_MS, unless the program's log callback blocks that thread. */
void log_lines_end(struct log_lines *l, const struct error *why);
/* Writes the queued lines, for at most LOG_PATIENCE_MS, and frees L. It does not wait longer for a callback
 * that hangs, and no callback begins afterwards. May be called within ENDED. L may be NULL. */
void log_lines_close(struct log_lines *l);

#endif
