#include "raft_glue/member/read_index.h"

#include <assert.h>
#include <string.h>

#include "base/buf.h"

void read_index_init(struct read_index *r, struct metric *rounds, struct metric *reads)
{
    *r = (struct read_index){.rounds = rounds, .reads = reads};
    list_init(&r->waiting);
    list_init(&r->running);
}

/* A read never joins the running round. Otherwise:
 * 1. A round begins with commit index 41.
 * 2. Entry 42 is committed and acknowledged, and its client then reads.
 * 3. The read gets index 41, and may miss that write. */
void read_index_add(struct read_index *r, struct consensus_read *read)
{
    list_push(&r->waiting, &read->link);
    metric_add(r->reads, 1);
}

void read_index_put(uint8_t bytes[READ_INDEX_BYTES], uint8_t kind, uint64_t term, uint64_t round)
{
    bytes[0] = kind;
    put_le64(bytes + 1, term);
    put_le64(bytes + 9, round);
}

static void read_index_finish(struct list *reads, uint64_t index, const struct error *failed)
{
    struct list pending, *link;
    list_take(&pending, reads); /* reads that the callbacks add wait for a round of their own */
    while ((link = list_pop(&pending)) != NULL) {
        struct consensus_read *read = CONTAINER_OF(link, struct consensus_read, link);
        read->done(read, index, failed);
    }
}

static void fail_all(struct read_index *r)
{
    struct error why;
    error_set(&why, Q_NOT_LEADER, "this node does not lead");
    read_index_finish(&r->running, 0, &why);
    read_index_finish(&r->waiting, 0, &why);
}

static bool has_majority(const struct read_index *r)
{
    unsigned yes = 0;
    for (unsigned i = 0; i < r->count; i++) {
        yes += r->answered[i] ? 1 : 0;
    }
    return yes * 2 > r->count;
}

static void read_index_ask(struct read_index *r, uint64_t now_ms,
                           void (*send)(void *ctx, uint64_t to, const uint8_t *bytes, size_t n), void *ctx)
{
    uint8_t bytes[READ_INDEX_BYTES];
    read_index_put(bytes, ENVELOPE_READ_ASK, r->term, r->round);
    r->asked_ms = now_ms;
    for (unsigned i = 0; i < r->count; i++) {
        if (!r->answered[i]) {
            send(ctx, r->voters[i], bytes, sizeof bytes);
        }
    }
}

static void start_round(struct read_index *r, const struct read_index_view *view)
{
    assert(list_empty(&r->running));
    assert(view->leads);
    list_take(&r->running, &r->waiting);
    r->round++;
    r->term = view->term;
    r->index = view->commit;
    r->count = view->count;
    memcpy(r->voters, view->voters, sizeof r->voters);
    for (unsigned i = 0; i < view->count; i++) {
        r->answered[i] = view->voters[i] == view->self;
    }
    metric_add(r->rounds, 1);
}

uint64_t read_index_poll(struct read_index *r, const struct read_index_view *view, uint64_t now_ms,
                         uint64_t repeat_ms,
                         void (*send)(void *ctx, uint64_t to, const uint8_t *bytes, size_t n), void *ctx)
{
    if (!view->may_lead || (!list_empty(&r->running) && view->term != r->term)) {
        fail_all(r);
        return list_empty(&r->waiting) ? UINT64_MAX : now_ms; /* callbacks may have added reads */
    }
    for (;;) {
        if (list_empty(&r->running)) {
            if (list_empty(&r->waiting) || !view->leads) {
                return UINT64_MAX;
            }
            start_round(r, view);
            read_index_ask(r, now_ms, send, ctx);
        }
        if (!has_majority(r)) {
            if (now_ms >= r->asked_ms + repeat_ms) {
                read_index_ask(r, now_ms, send, ctx);
            }
            return r->asked_ms + repeat_ms;
        }
        read_index_finish(&r->running, r->index, NULL);
    }
}

bool read_index_answer(struct read_index *r, uint64_t from, uint64_t term, uint64_t round)
{
    if (list_empty(&r->running) || round != r->round || term != r->term) {
        return false;
    }
    for (unsigned i = 0; i < r->count; i++) {
        if (r->voters[i] == from) {
            r->answered[i] = true;
            return true;
        }
    }
    return false;
}

bool read_index_is_witness(const struct read_index_view *view, uint64_t id, uint64_t term)
{
    unsigned yes = 0;
    for (unsigned i = 0; i < view->count; i++) {
        yes += view->voters[i] == view->self || view->voters[i] == id;
    }
    return view->leads && term == view->term && yes > view->count / 2;
}
