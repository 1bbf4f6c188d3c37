#include "http/status/health_api.h"

#include "cluster/replica/peer_call.h"
#include "cluster/replica/replica_status.h"
#include "http/api/deferred.h"
#include "http/api/routes.h"
#include "http/server/connection.h"
#include "http/server/request_progress.h"
#include "http/server/server.h"

/* A request for a member's status report normally carries the id after which logged events are wanted. To ask
 * instead whether the member is working on a client's request, a node sends that request's Quorate-Attempt id
 * with this bit set. No event id has this bit. */
constexpr uint64_t QUESTION = UINT64_C(1) << 63;

enum {
    /* The timeout for asking members whether they are working on a client's request. The client waits one
     * second for the answer. */
    ASK_MS = 500,
    /* A member that was silent for longer than this is not asked whether it is working on a client's request.
     * A live member sends a message each second. */
    UNHEARD_MS = 2000
};

/* Whether a member is working on the request that a client asks about. Each member reports its value as one
 * byte, and the client gets the highest. */
enum finding { FOUND_LOST, FOUND_UNKNOWN, FOUND_RUNNING };

struct member_question {
    struct peer_call call;
    struct buf report;
    struct search *search;
};

struct search {
    struct deferred x;
    enum finding found;
    unsigned waiting;
    struct member_question members[];
};

bool health_api_is_question(uint64_t after)
{
    return (after & ~HTTP_ATTEMPT_MAX) == QUESTION;
}

void health_api_report(const struct http_server *server, uint64_t question, struct buf *to)
{
    bool runs = server != NULL && http_server_has_attempt(server, question & HTTP_ATTEMPT_MAX);

    buf_put_u8(to, runs ? FOUND_RUNNING : FOUND_LOST);
}

static void respond_finding(struct http_request *r, enum finding found)
{
    static const char *const texts[] = {"lost", "ok", "running"};

    http_set_header(r, "Cache-Control", "no-store");
    http_respond_text(r, 200, texts[found]);
}

static void end_question(struct search *s)
{
    if (--s->waiting == 0) {
        respond_finding(s->x.http, s->found);
        deferred_free(&s->x);
    }
}

static void on_member_report(struct peer_call *call, const struct error *failed)
{
    struct member_question *q = CONTAINER_OF(call, struct member_question, call);
    struct search *s = deferred_of(q->search);
    bool is_valid = failed == NULL && q->report.len == 1 && q->report.data[0] <= FOUND_RUNNING;
    enum finding found = is_valid ? (enum finding)q->report.data[0] : FOUND_UNKNOWN;

    s->found = found > s->found ? found : s->found;
    buf_close(&q->report);
    end_question(s);
}

static void ask_members(struct api *api, struct http_request *r, uint64_t attempt)
{
    struct replica_status status;

    replica_status(api->config.replica, &status);
    struct search *s = deferred_new(sizeof *s + status.count * sizeof s->members[0], api, r, NULL);
    if (s == NULL) {
        return;
    }
    s->waiting = 1;
    for (unsigned i = 0; i < status.count; i++) {
        const struct replica_member *m = &status.members[i];
        struct member_question *q = &s->members[i];

        if (m->id != status.id && m->reachable && m->last_heard_ms < UNHEARD_MS) {
            q->search = s;
            buf_init(&q->report, 1);
            q->call = (struct peer_call){.timeout_ms = ASK_MS,
                                         .done = on_member_report,
                                         .report = &q->report,
                                         .report_after = QUESTION | attempt};
            s->waiting++;
            replica_contact(api->config.replica, m->id, &q->call);
        }
    }
    end_question(s);
}

void health_api_healthz(void *ctx, struct http_request *r)
{
    uint64_t attempt = http_attempt_in(r, "Quorate-Find-Attempt");

    if (attempt == 0 || http_client_left(r)) {
        http_respond_text(r, 200, "ok");
        return;
    }
    const struct http_request *running = http_connections_find_attempt(http_connections_of(r), attempt);
    if (running != NULL) {
        request_progress_tell(running, r);
        respond_finding(r, FOUND_RUNNING);
    } else {
        ask_members(ctx, r, attempt);
    }
}
