/* session: the lifetime of one connection: handshake, deadlines, liveness, frames.
 *
 *      dial                     accept
 *       |                          |
 *   CONNECTING --- opened ---> SHAKING --- handshake done ---> READY
 *       |                       |   \                          |   |
 *       |         refused with  |    \ refused      last frame |   | damaged frame, silence,
 *       |         a message     v     \ silently      is sent  v   | session_close()
 *       |                  LINGERING   \                LINGERING  |
 *       |     linger is over,  |        |                     |    |
 *       v     or closed there  v        v                     v    v
 *      CLOSING --- the network's last callback ---> NONE: ended() was called
 *
 * A session that is not READY after SESSION_HANDSHAKE_MS is refused. LINGERING waits at most
 * SESSION_LINGER_MS for the other side to read the last frame and close. A READY session that receives no
 * byte for SESSION_DIALLER_IDLE_MS or SESSION_ACCEPTOR_IDLE_MS is closed. A session with a guest is closed
 * after SESSION_GUEST_MS in any case. Before READY the other side may send HANDSHAKE_READ_MAX bytes in total.
 * Afterwards the size limit of a frame depends on its role.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_SESSION_H
#define QUORATE_CLUSTER_TRANSPORT_SESSION_H

#include "cluster/transport/frame.h"
#include "cluster/transport/handshake.h"
#include "cluster/transport/transport.h"

enum {
    SESSION_HANDSHAKE_MS = 5000,
    SESSION_LINGER_MS = 1000,
    SESSION_DIALLER_IDLE_MS = 4000,
    SESSION_ACCEPTOR_IDLE_MS = 6000,
    SESSION_GUEST_MS = 10000,
};

/* Control frames of a READY session. PING and PONG are empty; JOIN and JOINED pass between a guest and a
 * member, once, and join_message.h describes them. */
enum session_control { SESSION_PING = HANDSHAKE_TYPES, SESSION_PONG, SESSION_JOIN, SESSION_JOINED };

enum session_state {
    SESSION_NONE,
    SESSION_CONNECTING,
    SESSION_HANDSHAKE,
    SESSION_READY,
    SESSION_LINGERING,
    SESSION_CLOSING
};

/* Never called inside session_dial(), session_accept() or session_close(). Each may call session_close(). */
struct session_callbacks {
    void (*ready)(void *owner); /* the handshake is done; its fields name the other side */
    void (*frame)(void *owner, const struct frame *f); /* a frame of a READY session; borrowed */
    void (*progress)(void *owner);                     /* optional: bytes have arrived in READY */
    void (*drained)(void *owner);                      /* optional: READY, and no bytes are unsent */
    /* Optional, called instead of transport_refused(): either side has refused the handshake, or this side
     * has refused a frame. */
    void (*refused)(void *owner, const struct error *why);
    /* The last callback, called once. The session may then be reused or freed. WAS_READY: it had reached
     * READY. */
    void (*ended)(void *owner, bool was_ready);
};

struct session {
    OBJECT_MAGIC;
    enum session_state state;
    bool was_ready;
    bool searches; /* set by the owner after session_dial(): true if the address is only a guess */
    struct peers *peers;
    struct env_conn *conn;
    struct faulty_link *faulty; /* NULL unless the node accepts faults */
    struct env_timer *timer;
    struct frame_decoder decoder;
    struct handshake handshake;
    size_t unauthenticated;              /* bytes received before READY */
    uint64_t last_byte_us;               /* when bytes last arrived; with a guest, when READY began */
    char address[PEERS_ADDRESS_MAX + 1]; /* of the other side */
    const struct session_callbacks *callbacks;
    void *owner;
};

/* S must be zeroed, or its ended() must have been called. CALLBACKS are kept, ADDRESS is copied. WANTED is
 * the node expected at ADDRESS; a guest accepts any node. Errors: Q_NOMEM; then there will be no callback,
 * and an accepted CONN is closed. */
[[nodiscard]] int session_dial(struct session *s, struct peers *peers, uint64_t wanted, const char *address,
                               const struct session_callbacks *callbacks, void *owner, struct error *e);
[[nodiscard]] int session_accept(struct session *s, struct peers *peers, struct env_conn *conn,
                                 const struct session_callbacks *callbacks, void *owner, struct error *e);

/* Call it after the secrets have changed. NOW maps the index of each old secret to its new index, or to
 * TRANSPORT_SECRET_GONE. Returns false if the secret of S was removed; the owner should then close S. */
bool session_keeps_secret(struct session *s, const unsigned now[PEERS_SECRETS_MAX]);

/* Gives whole frames to the network. The bytes are given. */
void session_send(struct session *s, uint8_t *bytes, size_t n);
/* Bytes that the network has not taken yet. READY only. */
size_t session_unsent(const struct session *s);
/* Sends a control frame, and closes the buffer BODY. LAST: the connection closes after the frame was read. If
 * memory is short, the connection closes at once. */
void session_send_control(struct session *s, enum session_control type, struct buf *body, bool last);

/* Closes the connection without sending a frame. May be called again, and in SESSION_NONE. */
void session_close(struct session *s);
/* Frees the resources of S when the env will not call back for it any more. May be called in SESSION_NONE. */
void session_drop(struct session *s);
/* Refuses an unauthenticated session for a reason outside the handshake. No refusal is sent. */
void session_refuse(struct session *s, const struct error *why);
/* Closes because of a frame that is damaged or not understood, and counts and reports that. */
void session_bad_frame(struct session *s, const struct error *why);
/* The same for the unexpected frame F. */
void session_stray_frame(struct session *s, const struct frame *f);

#endif
