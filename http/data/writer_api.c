/* writer_api: frees a file of `quorate run` when the process that writes it has exited.
 *
 * A *writer* is such a process. Its id is the upper half of each lease owner that it uses
 * (clients/file/store.sql). It keeps one request waiting here (clients/file/watch.h), whose connection the
 * kernel closes when the process exits. A proxy can close it, too, so the node does not end the lease, but
 * shortens it to GRACE_MS. A writer that still runs renews it in that time.
 *
 *     waiting ── WAIT_MS, or the node stops ──> respond, free
 *        `── the client has left ──> read ──> shorten the lease, if there is one ──> pause ──> free
 *                                     ^────────────────── ROUNDS times ────────────────'
 *
 * The node reads several times, because the writer's last request may still take or renew the lease, and the
 * cluster may have no leader. Threads: loop only. */
#include "cluster/requests/origin.h"
#include "http/api/deferred.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/server/connection.h"
#include "stores/call_sql.h"
#include "stores/file_writer.h"
#include "stores/waiting.h"

enum { NAME_BYTES_MAX = 64, COMMAND_BYTES_MAX = 4096, FIRST_PAUSE_MS = 50, ROUNDS = 7, TIMEOUT_MS = 1000 };

#define LEASE_OF_WRITER                                                                                      \
    " WHERE name = ?1 AND owner >> 32 = ?2 AND (lease <> 'overdue' OR until > now_ms() + ?3)"

struct writer {
    struct deferred x;
    struct waiting_request waiting;
    char name[NAME_BYTES_MAX + 1];
    uint64_t id;
    uint64_t end_ms; /* no round begins after this time */
    unsigned round;
    bool has_lease; /* the result of the last read, which the reader thread sets */
    struct replica_request request;
    struct buf command;
};

static void writer_free(void *x)
{
    struct writer *w = deferred_of(x);

    buf_close(&w->command);
    deferred_free(&w->x);
}

static void take_lease_row(struct replica_request *request, const uint8_t *result, size_t n)
{
    struct result_sql item;
    struct cursor rows;
    struct error ignored; /* a cluster without files lacks the table */

    CONTAINER_OF(request, struct writer, request)->has_lease =
        call_sql_open(result, n, &item, &rows, &ignored) == 0 && result_next_row(&rows);
}

static void on_result(struct replica_request *request, const struct replica_answer *answer);

/* Only a lease costs a log entry. */
static void submit(struct writer *w, bool writes)
{
    static const struct rights rights = {.bits = RIGHT_QUERY | RIGHT_EXECUTE | RIGHT_PROCEDURE};
    const struct value values[] = {call_sql_text(w->name), call_sql_number(w->id),
                                   call_sql_number(FILE_WRITER_GRACE_MS)};
    const struct origin origin = {.rights = w->x.api->login != nullptr ? &rights : nullptr};
    enum command_op op;
    struct error ignored; /* the lease then expires by itself */

    buf_clear(&w->command);
    call_sql_put(&w->command, writes ? COMMAND_SQL_EXECUTE : COMMAND_SQL_QUERY,
                 writes ? "UPDATE stored_files SET lease = 'overdue', until = now_ms() + ?3" LEASE_OF_WRITER
                        : "SELECT 1 FROM stored_files" LEASE_OF_WRITER,
                 values, 3);
    w->has_lease = false;
    w->request = (struct replica_request){.level = READ_LINEARIZABLE,
                                          .timeout_ms = TIMEOUT_MS,
                                          .format = writes ? nullptr : take_lease_row,
                                          .done = on_result};
    if (origin_apply(&origin, &w->command, &w->request, &op, &ignored) != 0) {
        writer_free(w);
        return;
    }
    replica_submit(w->x.api->config.replica, &w->request);
}

static void on_result(struct replica_request *request, const struct replica_answer *answer)
{
    struct writer *w = deferred_of(CONTAINER_OF(request, struct writer, request));

    if (request->format != nullptr && answer->result != nullptr) {
        take_lease_row(request, answer->result, answer->len);
    }
    if (w->x.api->closed || answer->error.code == Q_CLOSED || w->round + 1 == ROUNDS) {
        writer_free(w);
    } else if (w->has_lease) {
        submit(w, true);
    } else {
        deferred_on_close(&w->x, writer_free);
        deferred_start_timer(&w->x, (uint64_t)FIRST_PAUSE_MS << w->round++);
    }
}

static void begin_round(void *x)
{
    struct writer *w = deferred_of(x);

    deferred_cancel_close(&w->x);
    if (env_now_ms(w->x.api->config.env) > w->end_ms) {
        writer_free(w);
    } else {
        submit(w, false);
    }
}

static void end_wait(struct writer *w, bool has_left)
{
    http_respond(w->x.http, 204, nullptr, nullptr);
    w->x.http = nullptr;
    if (has_left) {
        w->end_ms = env_now_ms(w->x.api->config.env) + FILE_WRITER_ROUNDS_MS;
        submit(w, false);
    } else {
        writer_free(w);
    }
}

static void on_woken(struct waiting_request *waiting, enum waiting_why why)
{
    struct writer *w = deferred_of(CONTAINER_OF(waiting, struct writer, waiting));

    waiting_end(waiting, false);
    end_wait(w, why != WAITING_CLOSED && http_client_left(w->x.http));
}

static void on_left(void *x)
{
    waiting_expire_now(&((struct writer *)deferred_of(x))->waiting);
}

static int begin_wait(struct writer *w, struct error *e)
{
    struct api *api = w->x.api;

    TRY(waiting_check_room(api->waiting, metric_get(&api->metrics[API_SUBSCRIBERS]),
                           http_connections_max(w->x.http), e));
    w->waiting = (struct waiting_request){
        .until_us = env_now_us(api->config.env) + FILE_WRITER_WAIT_MS * UINT64_C(1000),
        .any_age = true,
        .woken = on_woken,
    };
    TRY(waiting_begin(api->waiting, &w->waiting, e));
    http_when_left(w->x.http, on_left, w);
    return 0;
}

void writer_api_watch(void *ctx, struct http_request *r)
{
    struct writer *w = deferred_new(sizeof *w, ctx, r, begin_round);
    struct error e;

    if (w == nullptr) {
        return;
    }
    buf_init(&w->command, COMMAND_BYTES_MAX);
    int rv = params_number(r, "writer", 1, FILE_WRITER_ID_MAX, 0, &w->id, &e);
    if (rv == 0 && (w->id == 0 || !api_read_name(r, NAME_BYTES_MAX, w->name))) {
        rv = error_set(&e, Q_INVALID, "give the name of a file, and the parameter writer");
    }
    if (rv == 0 && http_client_left(r)) {
        end_wait(w, true);
    } else if (rv != 0 || begin_wait(w, &e) != 0) {
        refuse_request(r, &e);
        writer_free(w);
    }
}
