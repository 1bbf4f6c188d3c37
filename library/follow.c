/* The change feed of quorate.h. A struct quorate_follower holds one batch of changes (stores/follow_page.h),
 * and reads the next one when it has returned all changes of that batch. */
#include <stdio.h>
#include <stdlib.h>

#include "base/race_detector.h"
#include "library/call_options.h"
#include "library/change.h"
#include "library/follow_call.h"
#include "library/library.h"
#include "library/queue.h"

struct quorate_follower {
    struct follow_feed feed; /* The follower holds a reference to its node (node_hold()). */
    atomic_uint holders;     /* the program, and each call */
    atomic_bool is_pending;  /* true from the submission of a queued call until its callback */
    struct call_limits limits;
    struct follow_page page;
    /* Index of the next change to examine in the batch that was last fetched from the change feed. */
    size_t event;
    uint64_t from;        /* the position in the change feed from which the next change is returned */
    struct change change; /* the change that was last returned to the program */
    char prefix[]; /* Only changes of keys with this prefix are returned. It is stored in hexadecimal. */
};

static struct quorate_follower *follower_of(struct follow_feed *feed)
{
    return CONTAINER_OF(feed, struct quorate_follower, feed);
}

static void follower_release(struct follow_feed *feed)
{
    struct quorate_follower *f = follower_of(feed);

    if (reference_drop(&f->holders)) {
        follow_page_close(&f->page);
        change_close(&f->change);
        node_release(feed->node);
        free(f);
    }
}

/* ---- reading pages ---- */

/* Makes the follower's options those of this thread. Returns the old ones, for queue_restore_limits(). */
static struct call_limits use_limits(const struct quorate_follower *f)
{
    const struct call_limits before = *call_limits();

    *call_limits() = f->limits;
    call_limits()->in_callback = before.in_callback;
    return before;
}

static struct call *new_call(struct quorate_follower *f, enum follow_goal goal, uint64_t wait_ms,
                             struct error *e)
{
    struct call *call = follow_call_new(&f->feed, f->from, goal, wait_ms, e);

    if (call != NULL) {
        atomic_fetch_add(&f->holders, 1);
    }
    return call;
}

static void take_page(struct quorate_follower *f, struct call *call)
{
    if (follow_call_take_page(call, &f->page)) {
        f->event = 0;
        f->from = f->page.events == 0 ? f->page.next : f->page.from;
    }
}

static int read_blocking(struct quorate_follower *f, enum follow_goal goal, uint64_t wait_ms, struct error *e)
{
    const struct call_limits before = use_limits(f);
    struct call *call = new_call(f, goal, wait_ms, e);
    int rv = call != NULL ? call_wait(call, e) : Q_NOMEM;

    if (rv == 0) {
        take_page(f, call);
    }
    if (call != NULL) {
        call_release(call);
    }
    queue_restore_limits(&before);
    return rv;
}

static int read_queued(struct quorate_queue *queue, struct quorate_follower *f, enum follow_goal goal,
                       uint64_t wait_ms, void (*finish)(struct call *), call_callback *done, void *ctx,
                       struct error *e)
{
    const struct call_limits before __attribute__((cleanup(queue_restore_limits))) = use_limits(f);

    TRY(queue_check(queue, done != NULL, e));
    TRY(queue_check_node(queue, f->feed.node, e));
    struct call *call = new_call(f, goal, wait_ms, e);
    if (call == NULL) {
        return Q_NOMEM;
    }
    atomic_store(&f->is_pending, true);
    int rv = queue_push(queue, call, finish, done, ctx, e);
    if (rv != 0) {
        atomic_store(&f->is_pending, false);
    }
    return rv;
}

/* ---- the next change ---- */

/* Skips the changes of the fetched batch that lack the follower's key prefix. Returns false if none remains.
 */
static bool find_change(struct quorate_follower *f)
{
    while (f->event < f->page.events && !follow_page_selects(&f->page, f->event, f->page.from, f->prefix)) {
        f->event++;
    }
    if (f->event == f->page.events) {
        f->from = f->page.next;
    }
    return f->event < f->page.events;
}

/* Sets RET_CHANGE to the next change of the fetched batch. RET_CHANGE stays NULL if there is none. */
static int take_change(struct quorate_follower *f, const struct quorate_change **ret_change, struct error *e)
{
    if (find_change(f)) {
        TRY(change_set(&f->change, f->feed.source.kind, &f->page, f->event, e));
        f->event++;
        f->from = f->change.change.position + 1;
        *ret_change = &f->change.change;
    }
    return 0;
}

static int check_idle(const struct quorate_follower *f, struct error *e)
{
    if (f == NULL) {
        return error_set(e, Q_INVALID, "there is no follower");
    }
    return !atomic_load(&f->is_pending)
               ? 0
               : error_set(e, Q_INVALID, "a call of this follower is pending: make the next in its callback");
}

static int next_change(struct quorate_follower *f, uint64_t timeout_ms,
                       const struct quorate_change **ret_change, struct error *e)
{
    if (ret_change == NULL) {
        return error_set(e, Q_INVALID, "there is no place for the change");
    }
    *ret_change = NULL;
    TRY(check_idle(f, e));
    if (!find_change(f)) {
        TRY(read_blocking(f, FOLLOW_CHANGE, timeout_ms, e));
    }
    return take_change(f, ret_change, e);
}

int quorate_follow_next(struct quorate_follower *f, uint64_t timeout_ms,
                        const struct quorate_change **ret_change, struct quorate_error *error)
{
    struct error e;

    return library_report(error, next_change(f, timeout_ms, ret_change, &e), &e);
}

static void finish_next(struct call *call)
{
    struct quorate_follower *f = follower_of(call->subject);
    const struct quorate_change *change = NULL;
    struct quorate_error error;
    int rv =
        atomic_load(&f->feed.is_closed) ? submission_explain_cancel(&call->error) : (int)call->error.code;

    if (rv == 0) {
        take_page(f, call);
        rv = take_change(f, &change, &call->error);
    }
    library_report(&error, rv, &call->error);
    atomic_store(&f->is_pending, false);
    ((quorate_change_callback *)call->queued.done)(call->queued.ctx, change, rv != 0 ? &error : NULL);
}

int quorate_submit_follow_next(struct quorate_queue *queue, struct quorate_follower *f, uint64_t timeout_ms,
                               quorate_change_callback *done, void *ctx, struct quorate_error *error)
{
    struct error e;
    int rv = check_idle(f, &e);

    if (rv == 0) {
        rv = read_queued(queue, f, find_change(f) ? FOLLOW_NOTHING : FOLLOW_CHANGE, timeout_ms, finish_next,
                         (call_callback *)done, ctx, &e);
    }
    return library_report(error, rv, &e);
}

/* ---- opening and closing ---- */

static int check_source(enum quorate_source source, const char *name, const char *prefix, uint64_t from,
                        struct error *e)
{
    if ((unsigned)source > QUORATE_SOURCE_LOG) {
        return error_set(e, Q_INVALID, "unknown source %d of changes", (int)source);
    }
    if (name == NULL || name[0] == '\0' || strlen(name) > FOLLOW_NAME_MAX) {
        return error_set(e, Q_INVALID, "the name of a table, namespace or log has 1 to %d bytes",
                         FOLLOW_NAME_MAX);
    }
    if (prefix != NULL && (source != QUORATE_SOURCE_KEYS || strlen(prefix) > KV_KEY_MAX)) {
        return error_set(e, Q_INVALID, "a prefix is only for keys, and has at most %d bytes", KV_KEY_MAX);
    }
    return from <= INT64_MAX || from == FOLLOW_LATEST
               ? 0
               : error_set(e, Q_INVALID, "invalid position %llu: must be below 2^63",
                           (unsigned long long)from);
}

/* Allocates a reader of the change feed, with a reference to NODE. Returns NULL and sets E on error. */
static struct quorate_follower *follower_new(struct quorate *node, const struct quorate_call_options *options,
                                             enum quorate_source source, const char *name, const char *prefix,
                                             uint64_t from, struct error *e)
{
    static const enum follow_source_kind kinds[] = {[QUORATE_SOURCE_TABLE] = SOURCE_TABLE,
                                                    [QUORATE_SOURCE_KEYS] = SOURCE_KEYS,
                                                    [QUORATE_SOURCE_LOG] = SOURCE_LOG};

    if (check_source(source, name, prefix, from, e) != 0) {
        return NULL;
    }
    size_t n = prefix != NULL ? strlen(prefix) : 0;
    struct quorate_follower *f = calloc(1, sizeof *f + 2 * n + 1);

    if (f == NULL) {
        error_set(e, Q_NOMEM, "out of memory for a follower");
        return NULL;
    }
    node_hold(node);
    atomic_init(&f->holders, 1);
    f->feed.node = node;
    f->feed.source.kind = kinds[source];
    f->feed.prefix = f->prefix;
    f->feed.release = follower_release;
    snprintf(f->feed.source.name, sizeof f->feed.source.name, "%s", name);
    for (size_t i = 0; i < n; i++) {
        snprintf(f->prefix + 2 * i, 3, "%02X", (unsigned char)prefix[i]);
    }
    call_options_read(options, &f->limits);
    f->from = from;
    return f;
}

int quorate_follow(struct quorate *node, const struct quorate_call_options *options,
                   enum quorate_source source, const char *name, const char *prefix, uint64_t from,
                   struct quorate_follower **ret_follower, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;

    if (ret_follower != NULL) {
        *ret_follower = NULL;
    }
    if (node == NULL || ret_follower == NULL) {
        return library_report(error,
                              error_set(&e, Q_INVALID, "there is no node, or no place for the follower"), &e);
    }
    struct quorate_follower *f = follower_new(node, options, source, name, prefix, from, &e);
    int rv = f != NULL ? read_blocking(f, FOLLOW_PAGE, 0, &e) : (int)e.code;

    if (rv == 0) {
        *ret_follower = f;
    } else {
        quorate_follow_close(f);
    }
    return library_report(error, rv, &e);
}

static void finish_opening(struct call *call)
{
    struct quorate_follower *f = follower_of(call->subject);
    struct quorate_error error;
    int rv = library_report(&error, (int)call->error.code, &call->error);

    if (rv == 0) {
        take_page(f, call);
        atomic_store(&f->is_pending, false);
    } else {
        quorate_follow_close(f);
        f = NULL;
    }
    ((quorate_follower_callback *)call->queued.done)(call->queued.ctx, f, rv != 0 ? &error : NULL);
}

int quorate_submit_follow(struct quorate_queue *queue, const struct quorate_call_options *options,
                          enum quorate_source source, const char *name, const char *prefix, uint64_t from,
                          quorate_follower_callback *done, void *ctx, struct quorate_error *error)
{
    struct error e;
    struct quorate_follower *f = follower_new(queue_node(queue), options, source, name, prefix, from, &e);
    int rv = f != NULL ? read_queued(queue, f, FOLLOW_PAGE, 0, finish_opening, (call_callback *)done, ctx, &e)
                       : (int)e.code;

    if (rv != 0) {
        quorate_follow_close(f);
    }
    return library_report(error, rv, &e);
}

uint64_t quorate_follow_position(const struct quorate_follower *f)
{
    return f != NULL ? f->from : 0;
}

void quorate_follow_close(struct quorate_follower *f)
{
    if (f != NULL) {
        atomic_store(&f->feed.is_closed, true);
        follower_release(&f->feed);
    }
}
