#include "cluster/transport/inbound.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/transport/join_message.h"
#include "cluster/transport/peer.h"
#include "cluster/transport/peer_version.h"
#include "cluster/transport/session.h"

enum { INBOUND_MAGIC = 0x1b0a0d01 };

/* No further PONG is sent while this many bytes are unsent. */
enum { UNREAD_PONGS_MAX = 64 * FRAME_HEADER_BYTES };

struct inbound {
    OBJECT_MAGIC;
    struct peers *peers;
    struct list link;
    struct peer *member; /* NULL until authenticated, for a guest, and after the member was removed */
    uint64_t guest;      /* the guest's number until it is answered; else 0 */
    bool has_asked;      /* true if the guest has sent its JOIN */
    bool has_received;   /* true if a frame from the member has arrived */
    bool is_accepted;    /* true if the member's command version is known, and high enough */
    uint64_t pong_ms;    /* when the last PONG was sent */
    struct session session;
};

static void inbound_free(struct inbound *i)
{
    session_drop(&i->session);
    list_remove(&i->link);
    i->magic = 0;
    free(i);
}

static void pong(struct inbound *i)
{
    if (session_unsent(&i->session) < UNREAD_PONGS_MAX) {
        i->pong_ms = env_now_ms(i->peers->env);
        session_send_control(&i->session, SESSION_PONG, &(struct buf){.len = 0}, false);
    }
}

/* Closes the connections from MEMBER, other than EXCEPT. */
static void close_connections_of(const struct peer *member, const struct inbound *except)
{
    LIST_EACH (&member->peers->inbounds, item) {
        struct inbound *i = CONTAINER_OF(item, struct inbound, link);
        if (i->member == member && i != except) {
            i->member = NULL;
            session_close(&i->session);
        }
    }
}

static void inbound_answer(struct inbound *i, const struct join_answer *answer)
{
    struct buf body;

    buf_init(&body, JOIN_ANSWER_BYTES_MAX);
    join_answer_put(&body, answer);
    i->guest = 0;
    session_send_control(&i->session, SESSION_JOINED, &body, true);
}

static void admit_guest(struct inbound *newest)
{
    struct peers *peers = newest->peers;
    struct join_answer busy = {.count = 0};
    unsigned guests = 0;

    assert(newest->guest == 0);
    transport_count(peers, TRANSPORT_GUESTS, 1);
    newest->guest = ++peers->last_guest;
    LIST_EACH (&peers->inbounds, item) {
        guests += CONTAINER_OF(item, struct inbound, link)->guest != 0;
    }
    if (guests > INBOUND_GUESTS_MAX) {
        error_set(&busy.error, Q_BUSY, "%d nodes are being admitted already: try again", INBOUND_GUESTS_MAX);
        inbound_answer(newest, &busy);
    }
}

/* A new node gets the id that its certificate is for, and no other one. */
static int check_asked_id(const struct inbound *i, const struct join_ask *ask, struct error *e)
{
    uint64_t certified = i->session.handshake.certified;

    if (certified == 0 || ask->incarnation == 0 || ask->id == certified) {
        return 0;
    }
    return error_set(e, Q_DENIED,
                     "the new node has the certificate of node %" PRIu64 " and asks for the id %" PRIu64,
                     certified, ask->id);
}

/* A guest may send one JOIN, and no other frame. */
static void on_guest_frame(struct inbound *i, const struct frame *f)
{
    struct peers *peers = i->peers;
    struct join_ask ask;
    struct error e;

    if (f->flags != FRAME_CONTROL || f->type != SESSION_JOIN || i->has_asked) {
        session_stray_frame(&i->session, f);
    } else if (join_ask_get(f->body, f->len, &ask, &e) != 0) {
        session_bad_frame(&i->session, &e);
    } else {
        i->has_asked = true;
        if (check_asked_id(i, &ask, &e) != 0) {
            inbound_answer(i, &(struct join_answer){.error = e});
            return;
        }
        peers->config.asked_to_join(peers->self.ctx, i->guest, &ask);
    }
}

static void on_ready(void *owner)
{
    struct inbound *i = CAST(struct inbound, owner, INBOUND_MAGIC);
    struct peers *peers = i->peers;

    assert(i->member == NULL);
    if (i->session.handshake.guest) {
        admit_guest(i);
        return;
    }
    i->member = transport_member(peers, i->session.handshake.other.id);
    /* It may have been removed or refused during its handshake. */
    if (i->member == NULL || peer_is_banned(i->member, &i->session.handshake.other)) {
        i->member = NULL;
        session_close(&i->session);
        return;
    }
    close_connections_of(i->member, i);
    i->member->mark = i->session.handshake.other.life.mark;
    i->is_accepted = peer_version_is_known(&i->member->announcement, &i->session.handshake.other);
    i->member->report.len = 0;
    i->pong_ms = env_now_ms(peers->env);
    bool has_moved = peer_record_handshake(i->member, &i->session.handshake);
    transport_count(peers, TRANSPORT_UP_ACCEPTED, 1);
    if (has_moved) {
        peer_redial(i->member, false);
    } else {
        peer_dial(i->member); /* a member that reaches us can probably be reached */
    }
    peer_notify_moved(i->member);
}

static bool is_ping(const struct frame *f)
{
    return f->flags == FRAME_CONTROL && f->type == SESSION_PING && f->len == 0;
}

/* Takes a frame of a member whose command version is not known. True if the frame is to be delivered. */
static bool accept_member(struct inbound *i, const struct frame *f)
{
    const struct hello *other = &i->session.handshake.other;
    struct peers *peers = i->peers;
    struct peer *member = i->member;
    struct error e;

    if (is_ping(f)) {
        pong(i);
        return false;
    }
    if (f->flags != 0) {
        session_stray_frame(&i->session, f);
        return false;
    }
    peer_version_take(&member->announcement, other, f, peers->config.version_frame_type);
    if (peer_version_is_too_old(&member->announcement, other)) {
        inbounds_leave(member);
        peer_redial(member, true); /* the next handshake tells the member why */
        handshake_explain_old(peers->self.id, member->id, &e);
        transport_refused(peers, HANDSHAKE_ACCEPTOR, TRANSPORT_REFUSED_HERE, i->session.address, member->id,
                          &e);
        return false;
    }
    i->is_accepted = true;
    peer_come_up(member);
    return i->member != NULL && !peers->self.closing;
}

static void on_frame(void *owner, const struct frame *f)
{
    struct inbound *i = CAST(struct inbound, owner, INBOUND_MAGIC);
    struct peers *peers = i->peers;

    if (i->session.handshake.guest) {
        on_guest_frame(i, f);
        return;
    }
    if (!i->is_accepted && !accept_member(i, f)) {
        return;
    }
    if (!i->has_received) {
        i->has_received = true;
        peers->config.reconnected(peers->self.ctx, i->member->id);
        if (i->member == NULL || peers->self.closing) {
            return;
        }
    }
    i->member->last_received_ms = env_now_ms(peers->env);
    if (f->flags == 0) {
        transport_count(peers, TRANSPORT_FRAMES_RECEIVED, 1);
        peers->config.received(peers->self.ctx, i->member->id, f->type, f->body, f->len);
    } else if (is_ping(f)) {
        pong(i);
    } else {
        session_stray_frame(&i->session, f);
    }
}

/* A PING can be queued behind a large frame for longer than the dialler waits. So a PONG is also sent while
 * bytes arrive. */
static void on_progress(void *owner)
{
    struct inbound *i = CAST(struct inbound, owner, INBOUND_MAGIC);
    if (!i->session.handshake.guest && env_now_ms(i->peers->env) - i->pong_ms >= INBOUND_PONG_MS) {
        pong(i);
    }
    if (i->member == NULL || !i->is_accepted || !frame_is_partial(&i->session.decoder)) {
        return;
    }
    i->member->last_received_ms = env_now_ms(i->peers->env);
    if (i->peers->config.arriving != NULL) {
        i->peers->config.arriving(i->peers->self.ctx, i->member->id);
    }
}

static void on_ended(void *owner, bool was_ready)
{
    struct inbound *i = CAST(struct inbound, owner, INBOUND_MAGIC);

    if (was_ready && !i->session.handshake.guest && !i->peers->self.closing) {
        transport_count(i->peers, TRANSPORT_LOST, 1);
    }
    inbound_free(i);
}

static const struct session_callbacks session_callbacks = {
    .ready = on_ready,
    .frame = on_frame,
    .progress = on_progress,
    .ended = on_ended,
};

/* Drops the oldest connection that is not authenticated, if there are too many. */
static void limit_half_open(struct peers *peers)
{
    struct inbound *oldest = NULL;
    unsigned half_open = 0;
    struct error e;

    LIST_EACH (&peers->inbounds, item) {
        struct inbound *i = CONTAINER_OF(item, struct inbound, link);
        if (!i->session.was_ready && i->session.state != SESSION_CLOSING) {
            oldest = oldest != NULL ? oldest : i;
            half_open++;
        }
    }
    if (half_open > INBOUND_HALF_OPEN_MAX) {
        transport_count(peers, TRANSPORT_HALF_OPEN_DROPPED, 1);
        error_set(&e, Q_BUSY, "more than %d connections wait to be authenticated: the oldest is dropped",
                  INBOUND_HALF_OPEN_MAX);
        session_refuse(&oldest->session, &e);
        session_close(&oldest->session); /* it may have been refused before */
    }
}

void inbounds_accept(struct peers *peers, struct env_conn *conn)
{
    struct inbound *i = calloc(1, sizeof *i);

    if (i == NULL) {
        env_conn_close(peers->env, conn);
        return;
    }
    i->magic = INBOUND_MAGIC;
    i->peers = peers;
    list_init(&i->link);
    if (session_accept(&i->session, peers, conn, &session_callbacks, i, NULL) != 0) {
        free(i);
        return;
    }
    list_push(&peers->inbounds, &i->link);
    limit_half_open(peers);
}

struct session *inbounds_session(const struct peer *m)
{
    LIST_EACH (&m->peers->inbounds, item) {
        struct inbound *i = CONTAINER_OF(item, struct inbound, link);
        if (i->member == m) {
            return &i->session;
        }
    }
    return NULL;
}

void inbounds_leave(const struct peer *m)
{
    close_connections_of(m, NULL);
}

void inbounds_keep_secrets(struct peers *peers, const unsigned now[PEERS_SECRETS_MAX])
{
    LIST_EACH (&peers->inbounds, item) {
        struct inbound *i = CONTAINER_OF(item, struct inbound, link);
        bool is_lingering =
            i->session.state == SESSION_LINGERING; /* its last frame is still being delivered */
        if (!is_lingering && !session_keeps_secret(&i->session, now)) {
            session_close(&i->session);
        }
    }
}

static struct inbound *find_guest(struct peers *peers, uint64_t guest)
{
    LIST_EACH (&peers->inbounds, item) {
        struct inbound *i = CONTAINER_OF(item, struct inbound, link);
        if (i->guest == guest) {
            return i;
        }
    }
    return NULL;
}

bool inbounds_guest_waits(struct peers *peers, uint64_t guest)
{
    return find_guest(peers, guest) != NULL;
}

void inbounds_answer_guest(struct peers *peers, uint64_t guest, const struct join_answer *answer)
{
    struct inbound *i = find_guest(peers, guest);

    if (i != NULL) {
        inbound_answer(i, answer);
    }
}

void inbounds_close(struct peers *peers)
{
    LIST_EACH (&peers->inbounds, item) {
        session_close(&CONTAINER_OF(item, struct inbound, link)->session);
    }
}

void inbounds_free(struct peers *peers)
{
    LIST_EACH_SAFE (&peers->inbounds, item) {
        inbound_free(CONTAINER_OF(item, struct inbound, link));
    }
}
