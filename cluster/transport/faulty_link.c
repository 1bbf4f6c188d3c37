#include "cluster/transport/faulty_link.h"

#include <stdlib.h>
#include <string.h>

struct piece {
    struct list item;
    uint8_t *bytes;
    size_t n;
    uint64_t held_us;
};

static struct link_fault find_fault(const struct faulty_link *l)
{
    struct link_fault fault = l->knows_peer ? l->faults->find(l->faults, l->peer) : (struct link_fault){};

    if (!l->is_established) {
        fault.cuts_to = fault.cuts_from = fault.cuts_to || fault.cuts_from;
    }
    return fault;
}

/* BYTES are given. Returns false if out of memory. */
static bool hold(struct faulty_link *l, struct faulty_link_queue *queue, uint8_t *bytes, size_t n)
{
    struct piece *piece = bytes != NULL ? malloc(sizeof *piece) : NULL;

    if (piece == NULL) {
        free(bytes);
        return false;
    }
    *piece = (struct piece){.bytes = bytes, .n = n, .held_us = env_now_us(l->env)};
    list_push(&queue->pieces, &piece->item);
    queue->bytes += n;
    return true;
}

/* Removes the first piece. The caller frees its bytes. */
static struct piece take(struct faulty_link_queue *queue)
{
    struct piece *first = CONTAINER_OF(list_pop(&queue->pieces), struct piece, item), copy = *first;

    queue->bytes -= first->n;
    free(first);
    return copy;
}

static void clear(struct faulty_link_queue *queue)
{
    while (!list_empty(&queue->pieces)) {
        free(take(queue).bytes);
    }
}

static void send_due(struct faulty_link *l)
{
    struct link_fault fault = find_fault(l);

    while (l->conn != NULL && !fault.cuts_to && !list_empty(&l->out.pieces)) {
        uint64_t due_us =
            CONTAINER_OF(l->out.pieces.next, struct piece, item)->held_us + fault.delay_ms * 1000;

        if (env_now_us(l->env) < due_us) {
            env_timer_start(l->env, l->timer, due_us);
            return;
        }
        struct piece piece = take(&l->out);
        env_send(l->env, l->conn, piece.bytes, piece.n);
    }
}

static void release(void *ctx)
{
    struct faulty_link *l = ctx;

    while (l->conn != NULL && !find_fault(l).cuts_from && !list_empty(&l->in.pieces)) {
        struct piece piece = take(&l->in);

        l->received(l->owner, piece.bytes, piece.n);
        free(piece.bytes);
    }
    if (l->conn != NULL && l->has_gap && !find_fault(l).cuts_from) {
        l->broken(l->owner);
    }
    send_due(l);
}

void link_faults_changed(struct link_faults *faults)
{
    LIST_EACH (&faults->links, item) {
        release(CONTAINER_OF(item, struct faulty_link, item));
    }
}

struct faulty_link *faulty_link_new(struct link_faults *faults, struct env *env)
{
    struct faulty_link *l = calloc(1, sizeof *l);

    if (l == NULL || (l->timer = env_timer_new(env, release, l)) == NULL) {
        free(l);
        return NULL;
    }
    l->faults = faults;
    l->env = env;
    list_init(&l->out.pieces);
    list_init(&l->in.pieces);
    list_push(&faults->links, &l->item);
    return l;
}

void faulty_link_free(struct faulty_link *l)
{
    if (l != NULL) {
        clear(&l->out);
        clear(&l->in);
        list_remove(&l->item);
        env_timer_free(l->env, l->timer);
        free(l);
    }
}

void faulty_link_send(struct faulty_link *l, uint8_t *bytes, size_t n)
{
    struct link_fault fault = find_fault(l);

    if (l->conn == NULL) {
        free(bytes);
    } else if (!fault.cuts_to && fault.delay_ms == 0 && list_empty(&l->out.pieces)) {
        env_send(l->env, l->conn, bytes, n);
    } else if (hold(l, &l->out, bytes, n)) {
        l->faults->hit(l->faults, l->peer,
                       (struct link_fault){.cuts_to = fault.cuts_to, .delay_ms = fault.delay_ms});
        send_due(l);
    } else { /* no later byte may follow the lost ones */
        env_conn_close(l->env, l->conn);
        l->conn = NULL;
    }
}

size_t faulty_link_unsent(const struct faulty_link *l)
{
    return l->out.bytes > FAULTY_LINK_BYTES ? l->out.bytes - FAULTY_LINK_BYTES : 0;
}

void faulty_link_receive(struct faulty_link *l, const uint8_t *bytes, size_t n)
{
    if (!find_fault(l).cuts_from && list_empty(&l->in.pieces) && !l->has_gap) {
        l->received(l->owner, bytes, n);
        return;
    }
    uint8_t *copy = !l->has_gap && l->in.bytes + n <= FAULTY_LINK_BYTES ? malloc(n) : NULL;

    l->has_gap = !hold(l, &l->in, copy != NULL ? memcpy(copy, bytes, n) : NULL, n);
    l->faults->hit(l->faults, l->peer, (struct link_fault){.cuts_from = true});
}

bool faulty_link_holds_bytes(const struct faulty_link *l)
{
    return l->out.bytes + l->in.bytes > 0;
}
