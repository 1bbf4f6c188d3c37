#include "library/follow_call.h"

#include <stdlib.h>

#include "cluster/replica/replica_status.h"
#include "library/repeat.h"
#include "library/table_wait.h"

/* A read is not retried with less time than this. */
enum { ATTEMPT_MS_MIN = 100 };

struct follow_call {
    struct call call;
    struct follow_feed *feed;
    enum follow_goal goal;
    uint64_t from, wait_ms;
    uint64_t timeout_ms;          /* of one read, with its retries */
    uint64_t began_ms, until_ms;  /* when the current read began; when the call stops waiting */
    struct submission submission; /* the current attempt to read */
    struct follow_page page;
    struct error page_failed;
    struct replica_wait pause;
    struct table_watch watch;
};

static void read_page(struct follow_call *c);

static void parse_page(struct replica_request *request, const uint8_t *result, size_t n)
{
    struct follow_call *c = CONTAINER_OF(request, struct follow_call, submission.request);
    struct env *env = replica_config(node_replica(c->call.node))->env;

    c->page_failed.code = (enum error_code)follow_page_read(&c->page, &c->feed->source, c->from,
                                                            env_wall_ms(env), result, n, &c->page_failed);
}

static bool has_change(const struct follow_call *c)
{
    for (size_t i = 0; i < c->page.events; i++) {
        if (follow_page_selects(&c->page, i, c->page.from, c->feed->prefix)) {
            return true;
        }
    }
    return false;
}

static void on_watched(struct table_watch *watch, const struct error *failed)
{
    struct follow_call *c = CONTAINER_OF(watch, struct follow_call, watch);

    if (failed == NULL && (call_ends_wait(&c->call) || atomic_load(&c->feed->is_closed))) {
        submission_explain_cancel(&c->call.error);
        call_end(&c->call);
    } else if (failed == NULL && watch->again) {
        read_page(c);
    } else {
        call_end_with(&c->call, failed);
    }
}

static void on_page(struct follow_call *c)
{
    const uint64_t now = clock_ms();

    if (c->goal == FOLLOW_PAGE || has_change(c) || (!c->page.more && now >= c->until_ms)) {
        call_end(&c->call);
        return;
    }
    c->from = c->page.next;
    if (c->page.more) {
        read_page(c);
        return;
    }
    c->watch = (struct table_watch){
        .call = &c->call,
        .wait = {.index = c->submission.result.index, .read_ms = now - c->began_ms, .until_ms = c->until_ms},
        .stops = &c->feed->is_closed,
        .done = on_watched};
    follow_page_tables(&c->feed->source, &c->watch.wait.tables);
    call_prolong(&c->call, c->until_ms - now);
    table_watch_begin(&c->watch);
}

static void attempt(struct follow_call *c, uint64_t timeout_ms);

static void on_paused(struct replica_wait *pause, const struct error *failed)
{
    struct follow_call *c = CONTAINER_OF(pause, struct follow_call, pause);
    const uint64_t spent_ms = clock_ms() - c->began_ms;

    if (failed != NULL && failed->code == Q_CLOSED) {
        call_end_with(&c->call, failed);
    } else if (spent_ms + ATTEMPT_MS_MIN > c->timeout_ms) {
        call_end_with(&c->call, &c->submission.error);
    } else {
        attempt(c, c->timeout_ms - spent_ms);
    }
}

static void on_answered(struct submission *s)
{
    struct follow_call *c = CONTAINER_OF(s, struct follow_call, submission);
    struct replica_role role;

    if (s->error.code == Q_OK) {
        if (s->result.bytes != NULL) { /* the leader has answered, and not a reader of this node */
            parse_page(&s->request, s->result.bytes, s->result.len);
        }
        if (c->page_failed.code == Q_OK) {
            on_page(c);
        } else {
            call_end_with(&c->call, &c->page_failed);
        }
    } else if (error_is_retryable_if_idempotent(&s->error) && !call_is_left(&c->call)) {
        replica_role(node_replica(c->call.node), &role);
        c->pause = (struct replica_wait){.index = role.applied + 1, .reached = on_paused};
        replica_wait(node_replica(c->call.node), &c->pause);
    } else {
        call_end_with(&c->call, &s->error);
    }
}

/* The read is linearizable, because a node that has not reached the requested position yet would wrongly
 * report that changes are missing. */
static void attempt(struct follow_call *c, uint64_t timeout_ms)
{
    struct buf command = {.max = SIZE_MAX};

    follow_page_put_command(&c->feed->source, c->from, &command);
    if (buf_check(&command, "the command", &c->call.error) != 0) {
        buf_close(&command);
        call_end(&c->call);
        return;
    }
    submission_close(&c->submission);
    c->submission = (struct submission){.cancel = call_cancel_flag(&c->call), .ended = on_answered};
    submission_init(&c->submission, c->call.node, &command, READ_LINEARIZABLE, timeout_ms,
                    (struct requester){});
    c->submission.request.format = parse_page;
    submission_begin(&c->submission);
}

static void read_page(struct follow_call *c)
{
    c->began_ms = clock_ms();
    call_prolong(&c->call, c->timeout_ms);
    attempt(c, c->timeout_ms);
}

static void follow_call_enter(struct loop_queue_item *visit)
{
    struct follow_call *c = CONTAINER_OF(visit, struct follow_call, call.visit);

    c->until_ms = repeat_deadline_ms(c->wait_ms);
    if (c->goal == FOLLOW_NOTHING) {
        call_end(&c->call);
    } else {
        read_page(c);
    }
}

static void follow_call_close(struct call *call)
{
    struct follow_call *c = CONTAINER_OF(call, struct follow_call, call);

    submission_close(&c->submission);
    follow_page_close(&c->page);
    c->feed->release(c->feed);
}

struct call *follow_call_new(struct follow_feed *feed, uint64_t from, enum follow_goal goal, uint64_t wait_ms,
                             struct error *e)
{
    const uint64_t timeout_ms = call_timeout_ms(feed->node);
    struct follow_call *c = call_new(sizeof *c, feed->node, follow_call_enter, timeout_ms, e);

    if (c == NULL) {
        return NULL;
    }
    c->call.close = follow_call_close;
    c->call.subject = c->feed = feed;
    c->goal = goal;
    c->from = from;
    c->wait_ms = wait_ms;
    c->timeout_ms = timeout_ms;
    return &c->call;
}

bool follow_call_take_page(struct call *call, struct follow_page *page)
{
    struct follow_call *c = CONTAINER_OF(call, struct follow_call, call);

    if (c->goal == FOLLOW_NOTHING) {
        return false;
    }
    follow_page_close(page);
    *page = c->page;
    c->page = (struct follow_page){.event = NULL};
    return true;
}
