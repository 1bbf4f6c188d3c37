/* The functions of quorate.h that return a node's status, at once or when it has changed. */
#include <stdlib.h>

#include "base/saturating.h"
#include "library/library.h"
#include "library/queue.h"
#include "stores/json_tree.h"

/* A struct quorate_status with all the strings and arrays that it points to. */
struct told {
    struct quorate_status status;
    struct node_status from;
    uint64_t version;
    const struct quorate_member *pointers[PEERS_MAX];
    struct quorate_member members[PEERS_MAX];
    const struct quorate_long_write *write_pointers[LONG_WRITES_MAX];
    struct quorate_long_write writes[LONG_WRITES_MAX];
    json_t *found; /* has the texts of CONDITIONS */
    const struct quorate_condition **condition_pointers;
    struct quorate_condition *conditions;
};

static int tell_conditions(struct told *t, struct error *e)
{
    size_t count = json_array_size(t->found);
    t->conditions = calloc(count + 1, sizeof *t->conditions);
    t->condition_pointers = calloc(count + 1, sizeof(struct quorate_condition *));
    if (t->conditions == NULL || t->condition_pointers == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the status");
    }
    for (size_t i = 0; i < count; i++) {
        const json_t *one = json_array_get(t->found, i);

        t->conditions[i] = (struct quorate_condition){
            .name = json_tree_text(one, "name"),
            .severity = json_tree_text(one, "severity"),
            .cause = json_tree_text(one, "cause"),
            .cure = json_tree_text(one, "cure"),
            .since_ms = json_tree_number(one, "since_ms"),
        };
        t->condition_pointers[i] = &t->conditions[i];
    }
    t->status.condition_count = count;
    t->status.conditions = t->condition_pointers;
    return 0;
}

static void library_tell(struct told *t)
{
    const struct replica_status *from = &t->from.replica;

    t->status = (struct quorate_status){
        .id = from->id,
        .leader = from->leader,
        .term = from->term,
        .applied = from->applied,
        .committed = from->commit,
        .state = from->state,
        .cluster = from->cluster_name,
        .ready = from->ready,
        .fenced = from->fenced,
        .disk_full = from->disk_full,
        .disk_hangs = from->disk_hangs,
        .disk_slow = from->disk_slow,
        .disk_free = from->disk_free,
        .disk_needed = from->disk_needed,
        .count = from->count,
        .members = t->pointers,
        .disputed = from->dispute.open,
        .start_ready_ms = t->from.start.ready_ms,
        .start_replayed_entries = t->from.start.replayed,
        .start_after_crash = t->from.start.after_crash,
        .long_write_count = t->from.long_write_count,
        .long_writes = t->write_pointers,
        .version = t->version,
        .preferred_leader = from->preferred_leader,
        .preferred_leader_waits = from->preference_obstacle != NULL ? from->preference_obstacle : "",
    };
    for (unsigned i = 0; i < t->from.long_write_count; i++) {
        const struct long_write_view *w = &t->from.long_writes[i];

        t->writes[i] = (struct quorate_long_write){
            .id = w->id,
            .stage = long_write_stage_name(w->stage),
            .sql = w->sql,
            .account = w->account,
            .age_ms = w->age_ms,
        };
        t->write_pointers[i] = &t->writes[i];
    }
    for (unsigned i = 0; i < from->count; i++) {
        const struct replica_member *m = &from->members[i];

        t->members[i] = (struct quorate_member){
            .id = m->id,
            .address = m->address,
            .http = m->api_address,
            .votes = m->voter,
            .leads = m->id == from->leader,
            .reachable = m->reachable || m->id == from->id,
            .disk_full = m->disk_full,
            .zone = m->zone,
            .pinned = m->wanted == MEMBER_VOTER || m->wanted == MEMBER_STANDBY,
        };
        t->pointers[i] = &t->members[i];
    }
}

void quorate_status_free(struct quorate_status *status)
{
    struct told *t = status != NULL ? CONTAINER_OF(status, struct told, status) : NULL;

    if (t != NULL) {
        json_decref(t->found);
        free(t->conditions);
        free(t->condition_pointers);
        free(t);
    }
}

/* A call that ends with the status as soon as its version differs from AFTER. */
struct watch_call {
    struct call call;
    uint64_t after, deadline_ms;
    struct replica_wait wait;
    struct told *told; /* owned until it is given to the program */
};

static void watch_check(struct watch_call *c)
{
    struct quorate *node = c->call.node;
    uint64_t version = node_status_version(node);

    if (version == 0) {
        error_set(&c->call.error, Q_CLOSED, "this node is stopping");
    } else if (version != c->after) {
        call_read_status(node, &c->told->from);
        c->told->found = node_conditions(node);
        c->told->version = node_status_version(node); /* the conditions may have raised it */
    } else if (clock_ms() >= c->deadline_ms) {
        error_set(&c->call.error, Q_TIMEOUT, "the status has not changed");
    } else if (call_ends_wait(&c->call)) {
        submission_explain_cancel(&c->call.error);
    } else {
        replica_wait(node_replica(node), &c->wait);
        return;
    }
    call_end(&c->call);
}

static void on_event(struct replica_wait *wait, UNUSED const struct error *failed)
{
    watch_check(CONTAINER_OF(wait, struct watch_call, wait));
}

static void watch_enter(struct loop_queue_item *visit)
{
    watch_check(CONTAINER_OF(visit, struct watch_call, call.visit));
}

static void watch_close(struct call *call)
{
    struct told *t = CONTAINER_OF(call, struct watch_call, call)->told;

    quorate_status_free(t != NULL ? &t->status : NULL);
}

/* Returns NULL with Q_NOMEM in E if out of memory. */
static struct watch_call *watch_new(struct quorate *node, uint64_t after, uint64_t timeout_ms,
                                    struct error *e)
{
    struct told *t = calloc(1, sizeof *t);
    struct watch_call *c = t != NULL ? call_new(sizeof *c, node, watch_enter, timeout_ms, e) : NULL;

    if (c == NULL) {
        free(t);
        error_set(e, Q_NOMEM, "out of memory for the status");
        return NULL;
    }
    c->call.close = watch_close;
    c->after = after;
    c->deadline_ms = saturating_add(clock_ms(), timeout_ms);
    c->wait.reached = on_event;
    c->told = t;
    return c;
}

/* Gives the status of C, which has succeeded, to the program. */
static int give_status(struct watch_call *c, struct quorate_status **ret_status, struct error *e)
{
    library_tell(c->told);
    TRY(tell_conditions(c->told, e));
    *ret_status = &c->told->status;
    c->told = NULL;
    return 0;
}

int quorate_wait_status(struct quorate *node, uint64_t after, uint64_t timeout_ms,
                        struct quorate_status **ret_status, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;
    struct watch_call *c = watch_new(node, after, timeout_ms, &e);

    *ret_status = NULL;
    if (c == NULL) {
        return library_report(error, Q_NOMEM, &e);
    }
    if (after == 0) { /* the status is due at once, and only a busy loop delays it */
        call_prolong(&c->call, call_timeout_ms(node));
    }
    int rv = call_wait(&c->call, &e);
    if (rv == 0) {
        rv = give_status(c, ret_status, &e);
    }
    call_release(&c->call);
    return library_report(error, rv, &e);
}

int quorate_get_status(struct quorate *node, struct quorate_status **ret_status, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    return quorate_wait_status(node, 0, 0, ret_status, error);
}

static void watch_finish(struct call *call)
{
    struct quorate_status *status = NULL;
    struct quorate_error error;
    int rv = (int)call->error.code;

    if (rv == 0) {
        rv = give_status(CONTAINER_OF(call, struct watch_call, call), &status, &call->error);
    }
    library_report(&error, rv, &call->error);
    ((quorate_status_callback *)call->queued.done)(call->queued.ctx, status, rv != 0 ? &error : NULL);
}

static int submit_watch(struct quorate_queue *queue, uint64_t after, quorate_status_callback *done, void *ctx,
                        struct error *e)
{
    uint64_t timeout_ms = call_limits()->timeout_ms != 0 ? call_limits()->timeout_ms : UINT64_MAX;

    TRY(queue_check(queue, done != NULL, e));
    struct watch_call *c = watch_new(queue_node(queue), after, timeout_ms, e);
    return c != NULL ? queue_push(queue, &c->call, watch_finish, (call_callback *)done, ctx, e) : Q_NOMEM;
}

int quorate_submit_watch(struct quorate_queue *queue, const struct quorate_call_options *options,
                         uint64_t after, quorate_status_callback *done, void *ctx,
                         struct quorate_error *error)
{
    QUEUE_OPTIONS_UNTIL_RETURN(options);
    struct error e;

    return library_report(error, submit_watch(queue, after, done, ctx, &e), &e);
}
