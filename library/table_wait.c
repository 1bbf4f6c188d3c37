#include "library/table_wait.h"

#include "cluster/replica/replica.h"
#include "cluster/replica/replica_status.h"
#include "library/repeat.h"
#include "stores/call_sql.h"

/* To limit the load, a query is repeated only after a pause of this many times its last duration. */
enum { PAUSE_TIMES = 4 };
enum { BEHIND_CHECK_MS = 1000 };

/* A call that waits for a table to change. If it was given SQL, a reader thread first finds the tables that
 * the SQL reads. Then look() checks the tables after each applied entry and each tick, until the call
 * ends. */
struct wait_call {
    struct call call;
    struct table_watch watch;
    /* QUERY is the SQL whose tables the caller watches. Finding those tables needs one of the node's reader
     * threads. The second buffer holds a dummy query ("SELECT 1"), which is submitted only to get a callback
     * on such a thread. */
    struct buf query, nothing;
    struct replica_request request;
};

static void wait_call_close(struct call *call)
{
    struct wait_call *c = CONTAINER_OF(call, struct wait_call, call);

    buf_close(&c->query);
    buf_close(&c->nothing);
}

static void look(struct table_watch *c);

static void on_entry(struct replica_wait *entry, const struct error *failed)
{
    struct table_watch *c = CONTAINER_OF(entry, struct table_watch, entry);

    if (failed != NULL && failed->code == Q_CLOSED) {
        c->done(c, failed);
    } else {
        look(c);
    }
}

/* True if this node lags in applying writes, and so would notice a table's change late. The watched query
 * must then be run again, so that the leader answers it. Checks at most once in BEHIND_CHECK_MS, and returns
 * false in between. */
static bool check_behind(struct table_watch *c, const struct replica_role *role, uint64_t now)
{
    struct replica_status status;

    if (now - c->checked_ms < BEHIND_CHECK_MS) {
        return false;
    }
    c->checked_ms = now;
    replica_status(node_replica(c->call->node), &status);
    return role->left_behind || status.behind != NULL;
}

static void look(struct table_watch *c)
{
    struct replica *replica = node_replica(c->call->node);
    uint64_t now = clock_ms();
    struct replica_role role;

    replica_role(replica, &role);
    c->led_ms = role.leader != 0 && !role.fenced && !role.removed ? now : c->led_ms;
    c->again = c->again || check_behind(c, &role, now) || now - c->led_ms > REPLICA_LEADERLESS_MS ||
               (role.applied > c->wait.index && replica_touched(replica, &c->wait.tables, c->wait.index));
    if ((c->again && now >= c->pause_until_ms) || now >= c->wait.until_ms || call_ends_wait(c->call) ||
        (c->stops != NULL && atomic_load(c->stops))) {
        c->done(c, NULL);
        return;
    }
    c->entry = (struct replica_wait){.index = role.applied + 1, .reached = on_entry};
    replica_wait(replica, &c->entry);
}

void table_watch_begin(struct table_watch *w)
{
    w->led_ms = w->checked_ms = clock_ms();
    w->pause_until_ms = w->led_ms + w->wait.read_ms * PAUSE_TIMES;
    look(w);
}

static void on_watched(struct table_watch *watch, const struct error *failed)
{
    call_end_with(watch->call, failed);
}

static void on_reader(struct replica_request *request, UNUSED const uint8_t *result, UNUSED size_t n)
{
    struct wait_call *c = CONTAINER_OF(request, struct wait_call, request);

    replica_read_tables(node_replica(c->call.node), c->query.data, c->query.len, &c->watch.wait.tables);
}

/* Begins to wait for changes after the lookup of the query's tables. If the lookup failed with any error but
 * Q_CLOSED, the call waits for a change of any table. */
static void on_tables(struct replica_request *request, const struct replica_answer *answer)
{
    struct wait_call *c = CONTAINER_OF(request, struct wait_call, request);

    if (answer->error.code == Q_CLOSED) {
        call_end_with(&c->call, &answer->error);
    } else {
        table_watch_begin(&c->watch);
    }
}

static void wait_call_enter(struct loop_queue_item *visit)
{
    struct wait_call *c = CONTAINER_OF(visit, struct wait_call, call.visit);

    if (c->query.len == 0) {
        table_watch_begin(&c->watch);
        return;
    }
    c->request = (struct replica_request){.command = c->nothing.data,
                                          .len = c->nothing.len,
                                          .level = READ_NONE,
                                          .timeout_ms = node_request_timeout_ms(c->call.node),
                                          .format = on_reader,
                                          .done = on_tables};
    replica_submit(node_replica(c->call.node), &c->request);
}

/* Builds the commands that find out which tables SQL reads. If memory runs out, the call waits for a change
 * of any table instead. */
static void put_commands(struct wait_call *c, const char *sql)
{
    c->watch.wait.tables = (struct touched_tables){.any = true};
    buf_init(&c->query, SIZE_MAX);
    buf_init(&c->nothing, SIZE_MAX);
    call_sql_put(&c->query, COMMAND_SQL_QUERY, sql, NULL, 0);
    call_sql_put(&c->nothing, COMMAND_SQL_QUERY, "SELECT 1", NULL, 0);
    if (c->query.failed != Q_OK || c->nothing.failed != Q_OK) {
        buf_close(&c->query);
    }
}

int table_wait(struct quorate *node, const struct call_limits *limits, const struct table_wait *wait,
               bool *ret_again, struct error *e)
{
    uint64_t now = clock_ms();
    struct repeat once;

    *ret_again = false;
    if (now >= wait->until_ms) {
        return 0;
    }
    struct wait_call *c = call_new(sizeof *c, node, wait_call_enter, wait->until_ms - now, e);
    if (c == NULL) {
        return Q_NOMEM;
    }
    c->call.close = wait_call_close;
    c->watch = (struct table_watch){.call = &c->call, .wait = *wait, .done = on_watched};
    if (wait->sql != NULL) {
        put_commands(c, wait->sql);
    }
    repeat_begin(&once, node, limits);
    int rv = call_wait(&c->call, e);
    *ret_again = rv == 0 && c->watch.again;
    if (rv == Q_TIMEOUT && !call_is_cancelled()) {
        /* The wait for a table change timed out before the event loop answered. Report this as "no change",
         * not as an error. */
        rv = 0;
    }
    repeat_end(&once);
    call_release(&c->call);
    return rv;
}
