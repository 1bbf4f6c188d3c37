#include "library/trace.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "library/library.h"
#include "node/node.h"
#include "storage/stores/procedures.h"

/* A statement in the callback is refused. It is not reported, or the callback would recurse without end. */
static thread_local bool is_reporting;

bool trace_is_on(const struct quorate *node)
{
    return node != nullptr && node_hooks(node)->traced != nullptr;
}

void trace_begin(struct trace *t, struct quorate *node, const char *sql, const struct call_limits *limits)
{
    t->node = sql != nullptr && trace_is_on(node) ? node : nullptr;
    if (t->node != nullptr) {
        t->sql = sql;
        t->is_procedure = false;
        t->begun_us = clock_us();
        memcpy(t->tag, limits->tag, sizeof t->tag);
    }
}

struct trace *trace_new(struct quorate *node, const char *sql)
{
    size_t size = sql != nullptr && trace_is_on(node) ? strlen(sql) + 1 : 0;
    struct trace *t = size > 0 ? malloc(sizeof *t + size) : nullptr;

    if (t != nullptr) {
        trace_begin(t, node, memcpy(t + 1, sql, size), call_limits());
    }
    return t;
}

void trace_end(struct trace *t, const struct quorate_error *failed)
{
    if (t == nullptr || t->node == nullptr) {
        return;
    }
    const struct node_hooks *hooks = node_hooks(t->node);
    char call[sizeof "CALL " + PROCEDURES_NAME_MAX];
    const struct quorate_trace report = {.sql = t->is_procedure ? call : t->sql,
                                         .tag = t->tag,
                                         .duration_us = clock_us() - t->begun_us,
                                         .error = failed};
    const bool was_in_callback = call_limits()->in_callback;

    t->node = nullptr;
    if (t->is_procedure) {
        snprintf(call, sizeof call, "CALL %s", t->sql);
    }
    if (!is_reporting) {
        is_reporting = true;
        call_limits()->in_callback = true;
        hooks->traced(hooks->traced_ctx, &report);
        call_limits()->in_callback = was_in_callback;
        is_reporting = false;
    }
}

int trace_report(struct trace *t, struct quorate_error *to, int rv, const struct error *e)
{
    if (t->node != nullptr) {
        struct quorate_error failed;

        trace_end(t, library_report(&failed, rv, e) != 0 ? &failed : nullptr);
    }
    return library_report(to, rv, e);
}
