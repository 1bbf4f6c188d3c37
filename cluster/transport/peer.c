#include "cluster/transport/peer.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PEER_MAGIC = 0x9ee90001 };

static void start_timer(struct peer *p, uint64_t us)
{
    env_timer_start(p->peers->env, p->timer, env_now_us(p->peers->env) + us);
}

/* Waits between half the delay and all of it, so that nodes that lost each other do not dial in step. */
static void dial_later(struct peer *p)
{
    uint64_t half_us = (uint64_t)p->delay_ms * 500;
    uint32_t random;

    assert(p->session.state == SESSION_NONE);
    env_random(p->peers->env, &random, sizeof random);
    start_timer(p, half_us + random % (half_us + 1));
    p->delay_ms = p->delay_ms * 2 < PEER_DELAY_MAX_MS ? p->delay_ms * 2 : PEER_DELAY_MAX_MS;
}

bool peer_up(const struct peer *p)
{
    return p->session.state == SESSION_READY && p->has_come_up;
}

bool peer_is_banned(const struct peer *p, const struct hello *other)
{
    return p->ban[0] != '\0' && p->banned_mark == other->life.mark;
}

bool peer_is_foreign(const struct peers *peers, uint64_t id)
{
    const struct peer *p = peers != NULL ? transport_member(peers, id) : NULL;

    return p != NULL && env_now_ms(peers->env) < p->foreign_until_ms;
}

bool peer_record_handshake(struct peer *p, const struct handshake *h)
{
    const char *address = strcmp(h->other.address, p->address) != 0 ? h->other.address : "";
    bool is_new = address[0] != '\0' && strcmp(address, p->reported_address) != 0;

    memcpy(p->api_address, h->other.api_address, sizeof p->api_address);
    snprintf(p->reported_address, sizeof p->reported_address, "%s", address);
    p->refusal[0] = '\0';
    p->was_too_old = false;
    if (!peer_is_banned(p, &h->other)) {
        p->ban[0] = '\0';
    }
    p->foreign_until_ms = 0;
    return is_new;
}

void peer_notify_moved(const struct peer *p)
{
    char reported_address[PEERS_ADDRESS_MAX + 1]; /* a copy, because the callback may change P */

    if (p->reported_address[0] != '\0' && !p->gone && !p->peers->self.closing) {
        memcpy(reported_address, p->reported_address, sizeof reported_address);
        p->peers->config.moved(p->peers->self.ctx, p->id, reported_address);
    }
}

static unsigned first_place(const struct peer *p)
{
    return p->reported_address[0] != '\0' ? PEER_AT_REPORTED : PEER_AT_KNOWN;
}

/* Returns the place to dial after an attempt at p->place has failed. */
static unsigned next_place(const struct peer *p)
{
    const struct peers *peers = p->peers;
    bool searches = metric_get(&peers->metrics[TRANSPORT_CONNECTED]) == 0 ||
                    (peers->config.needs_all != NULL && peers->config.needs_all(peers->self.ctx));
    unsigned places = PEER_ELSEWHERE + (searches ? peers->config.elsewhere_count : 0), next = p->place + 1;

    while (next >= PEER_ELSEWHERE && next < places &&
           strcmp(peers->config.elsewhere[next - PEER_ELSEWHERE], peers->address) == 0) {
        next++; /* that is this node itself */
    }
    return next < places ? next : first_place(p);
}

/* Urgent frames first; all of them wait while the network is full. */
static void send_waiting(struct peer *p)
{
    while (peer_up(p) && session_unsent(&p->session) < PEERS_WINDOW_BYTES) {
        size_t n;
        uint8_t *bytes = send_queue_take(&p->send_queue[PEERS_URGENT], &n);
        if (bytes == NULL) {
            bytes = send_queue_take(&p->send_queue[PEERS_BULK], &n);
        }
        if (bytes == NULL) {
            return;
        }
        session_send(&p->session, bytes, n);
    }
}

static void ping(struct peer *p)
{
    session_send_control(&p->session, SESSION_PING, &(struct buf){.len = 0}, false);
    start_timer(p, PEER_PING_US);
}

/* Adds N, which is 1 or -1, to the gauges of connected members. */
static void count_connected(struct peer *p, int n)
{
    struct metric *metrics = p->peers->metrics;

    metric_add(&metrics[TRANSPORT_CONNECTED], n);
    metric_add(&metrics[TRANSPORT_ENCRYPTED], p->session.handshake.protection.encrypted ? n : 0);
    metric_add(&metrics[TRANSPORT_CERTIFIED], p->session.handshake.mutual ? n : 0);
}

void peer_come_up(struct peer *p)
{
    if (p->session.state != SESSION_READY || p->has_come_up ||
        !peer_version_is_known(&p->announcement, &p->session.handshake.other)) {
        return;
    }
    p->has_come_up = true;
    p->delay_ms = PEER_DELAY_MIN_MS;
    p->told.len = 0;
    peer_record_handshake(p, &p->session.handshake); /* connected, so a new address needs no redial */
    transport_count(p->peers, TRANSPORT_UP_DIALLED, 1);
    count_connected(p, 1);
    p->peers->config.up(p->peers->self.ctx, p->id);
    if (peer_up(p)) {
        peer_notify_moved(p);
    }
}

static void on_ready(void *owner)
{
    struct peer *p = CAST(struct peer, owner, PEER_MAGIC);

    if (peer_version_is_too_old(&p->announcement, &p->session.handshake.other)) {
        session_close(&p->session); /* it has announced its version since its ANSWER */
        return;
    }
    ping(p); /* the first frame makes the other side call reconnected() */
    peer_come_up(p);
}

/* On an outgoing connection, only PONG frames may arrive. They just keep the session open. */
static void on_frame(void *owner, const struct frame *f)
{
    struct peer *p = CAST(struct peer, owner, PEER_MAGIC);

    if (f->flags != FRAME_CONTROL || f->type != SESSION_PONG || f->len != 0) {
        session_stray_frame(&p->session, f);
    }
}

static void on_drained(void *owner)
{
    send_waiting(CAST(struct peer, owner, PEER_MAGIC));
}

/* Frees a former member after its last connection has ended. */
static void peer_end(struct peer *p, bool was_up)
{
    struct peers *peers = p->peers;
    uint64_t id = p->id;
    const struct peer *readded = transport_member(peers, id);

    assert(p->gone);
    peer_free(p);
    if (was_up && (readded == NULL || !peer_up(readded))) {
        peers->config.down(peers->self.ctx, id);
    }
}

static void on_ended(void *owner, UNUSED bool was_ready)
{
    struct peer *p = CAST(struct peer, owner, PEER_MAGIC);
    struct peers *peers = p->peers;
    bool was_up = p->has_come_up;

    p->has_come_up = false;
    send_queue_clear(&p->send_queue[PEERS_URGENT]);
    send_queue_clear(&p->send_queue[PEERS_BULK]);
    if (was_up) {
        count_connected(p, -1);
    }
    if (peers->self.closing) {
        return;
    }
    if (p->gone) {
        peer_end(p, was_up);
        return;
    }
    if (p->redial) {
        p->redial = false;
        peer_dial(p);
    } else {
        p->place = was_up ? first_place(p) : next_place(p);
        dial_later(p);
    }
    if (was_up) {
        transport_count(peers, TRANSPORT_LOST, 1);
        peers->config.down(peers->self.ctx, p->id);
    }
}

static const struct session_callbacks session_callbacks = {
    .ready = on_ready,
    .frame = on_frame,
    .drained = on_drained,
    .ended = on_ended,
};

const char *peer_address(const struct peer *p)
{
    if (p->place >= PEER_ELSEWHERE) {
        return p->peers->config.elsewhere[p->place - PEER_ELSEWHERE];
    }
    return p->place == PEER_AT_REPORTED && p->reported_address[0] != '\0' ? p->reported_address : p->address;
}

void peer_dial(struct peer *p)
{
    struct error e;

    if (p->session.state != SESSION_NONE || p->peers->self.closing || p->gone) {
        return;
    }
    env_timer_stop(p->peers->env, p->timer);
    if (session_dial(&p->session, p->peers, p->id, peer_address(p), &session_callbacks, p, &e) != 0) {
        dial_later(p);
    }
    p->session.searches = p->place >= PEER_ELSEWHERE;
}

void peer_redial(struct peer *p, bool close_up)
{
    p->place = first_place(p);
    if (peer_up(p) && !close_up) {
        return;
    }
    p->delay_ms = PEER_DELAY_MIN_MS;
    p->redial = p->session.state != SESSION_NONE;
    session_close(&p->session);
    peer_dial(p);
}

static void on_timer(void *owner)
{
    struct peer *p = CAST(struct peer, owner, PEER_MAGIC);

    if (p->session.state == SESSION_READY) {
        ping(p);
    } else {
        peer_dial(p);
    }
}

int peer_new(struct peers *peers, const struct peers_member *member, struct list *list, struct error *e)
{
    struct peer *p = calloc(1, sizeof *p);

    if (p == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a peer");
    }
    p->magic = PEER_MAGIC;
    p->peers = peers;
    p->id = member->id;
    memcpy(p->address, member->address, sizeof p->address);
    p->delay_ms = PEER_DELAY_MIN_MS;
    p->place = PEER_AT_KNOWN;
    send_queue_init(&p->send_queue[PEERS_URGENT], PEERS_QUEUE_MAX);
    send_queue_init(&p->send_queue[PEERS_BULK], PEERS_QUEUE_MAX);
    list_push(list, &p->link);
    p->timer = env_timer_new(peers->env, on_timer, p);
    return p->timer != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a timer");
}

void peer_free(struct peer *p)
{
    list_remove(&p->link);
    session_drop(&p->session);
    send_queue_clear(&p->send_queue[PEERS_URGENT]);
    send_queue_clear(&p->send_queue[PEERS_BULK]);
    env_timer_free(p->peers->env, p->timer);
    p->magic = 0;
    free(p);
}

bool peer_close(struct peer *p)
{
    env_timer_stop(p->peers->env, p->timer);
    session_close(&p->session);
    return p->session.state == SESSION_NONE;
}

bool peer_send(struct peer *p, enum peers_queue queue, uint8_t type, const void *body, size_t n)
{
    if (!peer_up(p) || n > PEERS_FRAME_MAX || !send_queue_put(&p->send_queue[queue], type, body, n)) {
        transport_count(p->peers, queue == PEERS_URGENT ? TRANSPORT_DROPPED_URGENT : TRANSPORT_DROPPED_BULK,
                        1);
        return false;
    }
    transport_count(p->peers, TRANSPORT_FRAMES_SENT, 1);
    /* Small frames can wait for drained(), which comes after whatever the network holds now. */
    if (session_unsent(&p->session) == 0 || p->send_queue[queue].bytes >= SEND_QUEUE_PIECE_BYTES) {
        send_waiting(p);
    }
    return true;
}
