/* trace: reports the program's statements to the callback of quorate_options_on_trace(). Without that
 * callback, nothing here reads the clock or copies a text. Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_TRACE_H
#define QUORATE_LIBRARY_TRACE_H

#include "base/error.h"
#include "node/host/call_limits.h"
#include "node/quorate.h"

/* One running statement. */
struct trace {
    struct quorate *node; /* borrowed; NULL if there is nothing to report */
    const char *sql;      /* borrowed */
    bool is_procedure;    /* the caller sets it after the beginning if SQL is the name of a procedure */
    uint64_t begun_us;
    char tag[CALL_TAG_MAX + 1];
};

/* True if NODE, which may be NULL, has a callback. */
bool trace_is_on(const struct quorate *node);
/* Begins the trace T of SQL, with the tag of LIMITS. SQL may be NULL: then nothing is reported. */
void trace_begin(struct trace *t, struct quorate *node, const char *sql, const struct call_limits *limits);
/* Returns a trace that has begun, with its own copy of SQL and the thread's tag; free it with free(). Returns
 * NULL if there is nothing to report, or no memory. */
struct trace *trace_new(struct quorate *node, const char *sql);
/* Reports T, unless it is NULL or has been reported. FAILED is NULL on success. */
void trace_end(struct trace *t, const struct quorate_error *failed);
/* As library_report(), and also ends T. */
int trace_report(struct trace *t, struct quorate_error *to, int rv, const struct error *e);

#endif
