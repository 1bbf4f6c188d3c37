#include "cluster/context/context.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/shorten.h"

void context_log(const struct context *c, const char *format, ...)
{
    char line[1024];
    va_list args;

    va_start(args, format);
    shorten_vprintf(line, sizeof line, format, args);
    va_end(args);
    c->config->log(c->config->ctx, line);
}

bool context_send(const struct context *c, uint64_t to, enum peers_queue queue, uint8_t type,
                  const void *body, size_t n)
{
    return !c->dead && peers_send(c->peers, to, queue, (uint8_t)type, body, n);
}

int context_keep_wal_name(const struct context *c, struct error *e)
{
    return env_sync_dir(c->env, c->config->dir, e);
}

int context_check(const struct context *c, struct error *e)
{
    return context_is_stopping(c) ? error_set(e, Q_CLOSED, "this node is stopping") : 0;
}
