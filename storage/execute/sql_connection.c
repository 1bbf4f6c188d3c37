#include "storage/execute/sql_connection.h"

#include "storage/sqlite/stop_handler.h"

/* Instructions of SQLite's virtual machine between two checks of the clock. One instruction may take 0.1
 * s. */
enum { PROGRESS_STEPS = 200 };

bool sql_is_long(struct sql *s)
{
    s->is_long = s->is_long || (s->brief_until_ns > 0 && store_now_ns(s->config) > s->brief_until_ns) ||
                 (s->reading != NULL && reading_must_stop(s->reading));
    return s->is_long;
}

bool sql_must_stop(struct sql *s)
{
    return (s->ends != NULL && atomic_load(s->ends)) || sql_is_long(s) ||
           (s->deadline_ns > 0 && store_now_ns(s->config) > s->deadline_ns);
}

static int on_progress(void *context)
{
    return sql_must_stop(context);
}

static bool must_stop(void *context)
{
    return sql_must_stop(context);
}

void sql_allow_timeouts(struct sql *s)
{
    sqlite3_progress_handler(s->db, PROGRESS_STEPS, on_progress, s);
    authorizer_watch(s->authorizer, must_stop, s);
    s->has_timeouts = true;
}

void sql_begin_statements(struct sql *s, uint64_t deadline_ns)
{
    s->deadline_ns = deadline_ns;
    if (s->has_timeouts) {
        stop_handler_set(must_stop, s);
    }
}

void sql_end_statements(struct sql *s)
{
    s->deadline_ns = 0;
    if (s->has_timeouts) {
        stop_handler_set(NULL, NULL);
    }
}

void sql_trust(const struct sql *s, bool trusted)
{
    authorizer_trust(s->authorizer, trusted && s->transaction != NULL);
}
