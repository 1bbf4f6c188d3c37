#include "cluster/requests/key_clock.h"

#include <assert.h>

#include "cluster/context/clocks.h"
#include "cluster/requests/requests.h"
#include "raft_glue/applier.h"
#include "storage/stores/due_times.h"

enum { TIMEOUT_MS = 60000, FALL_RETRY_MS = 1000 };

/* COMMAND is given. A failure only keeps the keys for one more interval. */
static void key_clock_send(struct key_clock *k, struct buf *command, enum read_level level,
                           void (*done)(struct replica_request *, const struct replica_answer *))
{
    assert(!k->busy);
    k->busy = command->failed == Q_OK;
    if (k->busy) {
        memcpy(k->command, command->data, command->len);
        k->request = (struct replica_request){.command = k->command,
                                              .len = command->len,
                                              .level = level,
                                              .timeout_ms = TIMEOUT_MS,
                                              .only_here = true,
                                              .done = done};
        requests_submit(k->context->requests, &k->request);
    }
    buf_close(command);
}

static struct buf key_clock_command(const struct key_clock *k, enum command_op op, const char *sql)
{
    struct buf command = {.max = sizeof k->command};

    command_put_sql(&command, op, 0, 1);
    command_put_statement(&command, sql, strlen(sql), 0);
    return command;
}

static void on_tick_written(struct replica_request *request, UNUSED const struct replica_answer *answer)
{
    CONTAINER_OF(request, struct key_clock, request)->busy = false;
}

static void on_keys_read(struct replica_request *request, const struct replica_answer *answer)
{
    struct key_clock *k = CONTAINER_OF(request, struct key_clock, request);
    struct result_sql item;
    struct cursor body;
    struct error ignored;

    k->busy = false;
    if (answer->error.code == Q_OK &&
        result_open(answer->result, answer->len, RESULT_SQL, &body, &ignored) == 0 &&
        result_next_item(&body, &item) && result_skip_rows(&body, &item) > 0) {
        struct buf command = key_clock_command(k, COMMAND_SQL_REQUEST, "SELECT 1");

        command_put_key(&command, &(struct command_key){.only_rows = false});
        /* An empty sender keeps the leader's own write out of the audit. */
        command_add_sender(&command, "", 0);
        key_clock_send(k, &command, READ_STRONG, on_tick_written);
    }
}

static void write_if_time_fell(struct key_clock *k, uint64_t now)
{
    const struct context *c = k->context;
    const struct store_position *at = applier_position(c->applier);

    if (k->busy || now < k->fall_retry_ms || !c->raft->leads || context_is_stopping(c) ||
        !due_times_must_move(at->command_version, at->time_ms, clocks_time_ms(c->clocks))) {
        return;
    }
    struct buf command = key_clock_command(k, COMMAND_SQL_REQUEST, "SELECT 1");

    k->fall_retry_ms = now + FALL_RETRY_MS;
    command_add_sender(&command, "", 0);
    key_clock_send(k, &command, READ_STRONG, on_tick_written);
}

void key_clock_tick(struct key_clock *k, struct context *context)
{
    uint64_t now = env_now_ms(context->env);
    bool started = k->context != NULL;

    k->context = context;
    write_if_time_fell(k, now);
    if (now < k->due_ms || k->busy) {
        return;
    }
    k->due_ms = now + KEY_CLOCK_INTERVAL_MS;
    if (started && context->raft->leads && !context_is_stopping(context)) {
        struct buf command = key_clock_command(
            k, COMMAND_SQL_QUERY, "SELECT 1 FROM quorate_answers WHERE key > zeroblob(16) LIMIT 1");

        key_clock_send(k, &command, READ_NONE, on_keys_read);
    }
}
