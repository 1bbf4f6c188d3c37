/* memory: counts the bytes that a server holds for all its clients together. They must fit into the budget of
 * the process (base/memory_budget.h), and into the server's own limit. Loop only. */
#ifndef QUORATE_HTTP_SERVER_MEMORY_H
#define QUORATE_HTTP_SERVER_MEMORY_H

#include <stddef.h>

#include "base/metrics.h"

struct http_memory;

/* Creates a memory budget of MAX bytes, at most INT64_MAX. Returns NULL if memory runs out. */
struct http_memory *http_memory_new(size_t max);
/* Frees M as soon as all counted bytes are given back. M may be NULL. */
void http_memory_free(struct http_memory *m);

/* True if N more bytes fit within the server's memory limit. */
bool http_memory_has(const struct http_memory *m, size_t n);
/* Counts N bytes before they are allocated. Returns false, and counts nothing, if they exceed the limit. */
bool http_memory_take(struct http_memory *m, size_t n);
/* As http_memory_take(), for allocated bytes of a response that the client cannot simply ask for again. They
 * may use the memory of the next write. */
bool http_memory_take_owed(struct http_memory *m, size_t n);
/* Gives N counted bytes back to the memory budget. */
void http_memory_give(struct http_memory *m, size_t n);
/* Counts, in the metrics, one refusal for lack of memory. */
void http_memory_refused(struct http_memory *m);

/* Registers the metrics for bytes in use, the limit, and refusals. They are stored in M. */
void http_memory_metrics(struct http_memory *m, struct metrics *metrics);

#endif
