#include "cluster/requests/large.h"

#include <assert.h>
#include <stdlib.h>

#include "base/object.h"
#include "storage/command/result.h"
#include "storage/functions/determinism.h"

enum { LARGE_MAGIC = 0x51c0de30, HEAD_BYTES = 64 };

struct slot {
    struct large *owner;
    struct replica_request request;
    struct buf command;
    bool busy;
};

struct large {
    OBJECT_MAGIC;
    struct list link; /* in the caller's list */
    const struct request_sender *by;
    struct replica_request *whole; /* NULL once it has been answered */
    void (*done)(struct replica_request *whole, const struct replica_answer *answer);
    uint64_t timeout_ms;
    enum read_level level;
    uint64_t load, parts; /* the id of the load, and how many parts were sent */
    size_t part_bytes, at;
    uint64_t progress_ms;
    struct error failed; /* the first error */
    struct slot slot[LARGE_WINDOW];
};

static void large_continue(struct large *l);
static void on_run(struct replica_request *request, const struct replica_answer *answer);

static bool is_abandoned(const struct replica_request *request)
{
    const struct large *l = CONTAINER_OF(request, const struct slot, request)->owner;

    return l->whole != NULL && l->whole->abandoned != NULL && l->whole->abandoned(l->whole);
}

static void large_submit(struct slot *s,
                         void (*done)(struct replica_request *, const struct replica_answer *))
{
    struct large *l = s->owner;

    assert(!s->busy);
    s->busy = true;
    s->request = (struct replica_request){
        .command = s->command.data,
        .len = s->command.len,
        .level = l->level,
        .timeout_ms = l->timeout_ms,
        .only_here = l->whole != NULL && l->whole->only_here,
        .abandoned = is_abandoned,
        .done = done,
    };
    if (done == on_run) {
        s->request.requester = l->whole->requester;
    }
    if (done == on_run && l->whole->submit_last_step != NULL) {
        l->whole->submit_last_step(l->whole, &s->request);
    } else {
        l->by->submit(l->by->context, &s->request);
    }
}

static void send_step(struct slot *s, enum load_step step, uint64_t number, const uint8_t *p, size_t n,
                      void (*done)(struct replica_request *, const struct replica_answer *))
{
    const struct load_command load = {
        .step = step, .load = s->owner->load, .number = number, .bytes = cursor_of(p, n)};

    buf_clear(&s->command);
    command_put_load(&s->command, &load);
    large_submit(s, done);
}

static struct slot *release_slot(struct replica_request *request)
{
    struct slot *s = CONTAINER_OF(request, struct slot, request);

    CAST(struct large, s->owner, LARGE_MAGIC);
    assert(s->busy);
    s->busy = false;
    return s;
}

static void large_end(struct large *l)
{
    list_remove(&l->link);
    for (unsigned i = 0; i < LARGE_WINDOW; i++) {
        buf_close(&l->slot[i].command);
    }
    l->magic = 0;
    free(l);
}

static void on_dropped(struct replica_request *request, const struct replica_answer *answer)
{
    (void)answer; /* parts that could not be dropped now are removed later */
    large_end(release_slot(request)->owner);
}

static void answer_whole(struct large *l, const struct replica_answer *answer)
{
    struct replica_request *whole = l->whole;

    assert(whole != NULL);
    l->whole = NULL;
    l->done(whole, answer);
}

/* True if a step has succeeded. Otherwise keeps its error, unless there is an earlier one. */
static bool check_step(struct large *l, const struct replica_answer *answer)
{
    struct cursor c = cursor_of(answer->result, answer->len);
    struct error why = answer->error, e;
    enum result_kind kind;

    if (why.code == Q_OK && result_decode(&c, &kind, &why, &e) != 0) {
        why = e;
    } else if (why.code == Q_OK && kind != RESULT_ERROR) {
        return true;
    }
    l->failed = l->failed.code == Q_OK ? why : l->failed;
    return false;
}

static void on_run(struct replica_request *request, const struct replica_answer *answer)
{
    struct slot *s = release_slot(request);
    struct large *l = s->owner;
    struct replica_answer kept = *answer;
    bool done = check_step(l, answer);

    /* The last step has no idempotency key. The whole command is routed again, so that its key counts. */
    answer_whole(l, kept.error.reason == REASON_DEPOSED ? NULL : &kept);
    if (done) {
        large_end(l);
    } else {
        send_step(s, LOAD_DROP, 0, NULL, 0, on_dropped);
    }
}

static void on_part(struct replica_request *request, const struct replica_answer *answer)
{
    struct slot *s = release_slot(request);
    struct large *l = s->owner;
    uint64_t now = env_now_ms(l->by->context->env);

    if (answer->error.code == Q_UNKNOWN && now < l->progress_ms + l->timeout_ms && l->failed.code == Q_OK) {
        large_submit(s, on_part); /* a part may safely arrive twice */
        return;
    }
    if (check_step(l, answer)) {
        l->progress_ms = now;
    }
    large_continue(l);
}

static bool is_idle(const struct large *l)
{
    for (unsigned i = 0; i < LARGE_WINDOW; i++) {
        if (l->slot[i].busy) {
            return false;
        }
    }
    return true;
}

/* The command has not run, so the outcome is never unknown. */
static void large_give_up(struct large *l)
{
    struct replica_answer answer = {.error = l->failed};

    assert(is_idle(l));
    if (answer.error.code == Q_UNKNOWN) {
        error_set(&answer.error, Q_TIMEOUT, "the write did not get into the log in time: nothing was done");
    }
    answer_whole(l, &answer);
    send_step(&l->slot[0], LOAD_DROP, 0, NULL, 0, on_dropped);
}

static void large_continue(struct large *l)
{
    size_t len = l->whole->len;

    for (unsigned i = 0; i < LARGE_WINDOW && l->at < len && l->failed.code == Q_OK; i++) {
        size_t n = len - l->at < l->part_bytes ? len - l->at : l->part_bytes;

        if (!l->slot[i].busy) {
            l->at += n;
            l->parts++;
            send_step(&l->slot[i], LOAD_PART, l->parts, l->whole->command + l->at - n, n, on_part);
            if (l->parts == 1) {
                return; /* the first part makes room for the others */
            }
        }
    }
    if (!is_idle(l)) {
        return;
    }
    if (l->failed.code != Q_OK) {
        large_give_up(l);
    } else {
        send_step(&l->slot[0], LOAD_RUN, l->parts, NULL, 0, on_run);
    }
}

void large_forget(struct list *larges)
{
    LIST_EACH_SAFE (larges, item) {
        large_end(CONTAINER_OF(item, struct large, link));
    }
}

int large_send(struct list *larges, const struct request_sender *by, struct replica_request *whole,
               size_t part_bytes,
               void (*done)(struct replica_request *whole, const struct replica_answer *answer),
               struct error *e)
{
    struct large *l = calloc(1, sizeof *l);
    bool room = l != NULL;

    part_bytes = part_bytes > whole->len / LOAD_PARTS_MAX ? part_bytes : whole->len / LOAD_PARTS_MAX + 1;
    part_bytes = part_bytes < LOAD_PART_BYTES ? part_bytes : LOAD_PART_BYTES;
    for (unsigned i = 0; i < LARGE_WINDOW && room; i++) {
        l->slot[i].owner = l;
        buf_init(&l->slot[i].command, part_bytes + HEAD_BYTES);
        room = buf_reserve(&l->slot[i].command, part_bytes + HEAD_BYTES) != NULL;
    }
    if (!room) {
        for (unsigned i = 0; i < LARGE_WINDOW && l != NULL; i++) {
            buf_close(&l->slot[i].command);
        }
        free(l);
        return error_set(e, Q_NOMEM, "out of memory for a large write");
    }
    l->magic = LARGE_MAGIC;
    l->by = by;
    l->whole = whole;
    l->done = done;
    l->timeout_ms = whole->timeout_ms;
    l->level = whole->level;
    l->part_bytes = part_bytes;
    l->progress_ms = env_now_ms(l->by->context->env);
    env_random(l->by->context->env, &l->load, sizeof l->load);
    l->load |= 1; /* 0 is none */
    list_push(larges, &l->link);
    large_continue(l);
    return 0;
}

bool large_exceeds_length_limit(const struct command *command)
{
    struct cursor next = command->statement, name;
    bool found = command->op == COMMAND_KV_PUT && cursor_left(&command->kv.value) > DETERMINISM_LENGTH_MAX;

    for (uint32_t i = 0; command_is_sql(command->op) && i < command->statements && !found; i++) {
        struct command_sql one = command_statement(&next);

        found = cursor_left(&one.sql) > DETERMINISM_LENGTH_MAX;
        for (uint32_t k = 0; k < one.parameters && !found; k++) {
            struct value v = command_parameter(&one.parameter, &name);
            found = (v.type == VALUE_TEXT || v.type == VALUE_BLOB) &&
                    cursor_left(&v.bytes) > DETERMINISM_LENGTH_MAX;
        }
    }
    return found;
}
