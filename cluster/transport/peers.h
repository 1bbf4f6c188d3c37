/* peers: authenticated connections to the other members, and frames over them.
 *
 * Each node dials every other member and sends its frames on the connection that it dialled; what a peer
 * sends comes on the connection that the peer dialled. So there is one connection per direction and no
 * question whose it is. Handshake, frames and their limits are told in handshake.h and frame.h. Broken
 * connections are dialled again with growing delays; a frame for a member that is not connected is dropped,
 * as a network would.
 *
 * Two queues per member: an urgent frame never waits behind a bulk one for longer than what the network has
 * already taken (PEERS_WINDOW_BYTES). Each queue has a limit; what does not fit is dropped and said so to the
 * caller.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEERS_H
#define QUORATE_CLUSTER_TRANSPORT_PEERS_H

#include "base/metrics.h"
#include "cluster/transport/peers_config.h"

struct peers;

/* Listens and starts dialling. Errors: Q_INVALID (secret too short or too long, id not a member, ...), Q_IO
 * (the address cannot be listened on). */
int peers_open(const struct peers_config *config, struct peers **ret_peers, struct error *e);
/* Drops what waits and closes everything. No callback comes any more but CLOSED, once, when the object has
 * been freed; it gets the config's ctx. May be called from any callback. */
void peers_close(struct peers *p, void (*closed)(void *ctx));
/* Frees at once, without callbacks, when the env will not call back any more: after the crash of a simulated
 * world. NULL is fine. */
void peers_free(struct peers *p);

/* From now on these are the members (copied; this node's own entry is skipped): new ones are dialled, those
 * that moved are dialled at their new address, and the connections of those that are gone are closed: of them
 * nothing is heard any more but down(). May be called from any callback. Errors, with nothing changed:
 * Q_INVALID (an id of 0 or twice, an address that is none, more than PEERS_MAX), Q_NOMEM. */
int peers_set_members(struct peers *p, const struct peers_member *members, unsigned count, struct error *e);
/* From now on these are the secrets (copied): at least one, of lengths that peers_open() takes. Connections
 * that began with another one end, and begin anew. P may be NULL. */
void peers_set_secrets(struct peers *p, const struct peers_secrets *secrets);
/* This node has another certificate, or CA: connections that were proved with the secret, as one side refused
 * the other's certificate, end, and begin anew. P may be NULL. */
void peers_retry_certificates(struct peers *p);
/* Answers what asked_to_join() was told, and ends the connection. A guest that is gone does not matter. May
 * be called from any callback. */
void peers_answer_guest(struct peers *p, uint64_t guest, const struct join_answer *answer);

/* Sends one frame: TYPE and the N bytes at BODY (copied). True if it was queued; false if the member is not
 * connected or its queue is full. For this and those that follow P may be NULL: no peer is connected. */
bool peers_send(struct peers *p, uint64_t to, enum peers_queue queue, uint8_t type, const void *body,
                size_t n);

bool peers_connected(const struct peers *p, uint64_t id);
/* How the connection to it is protected; "" without one. Borrowed until the next callback. */
struct peers_protection {
    const char *encryption; /* "tls", or "none"; "" where the env never encrypts */
    const char *proof;      /* by what both ends have proved their identity: "certificate", or "secret" */
    /* Why its certificate is not accepted; without a connection why the last one was refused. "": it was not.
     */
    const char *refusal;
};
struct peers_protection peers_protection(const struct peers *p, uint64_t id);
/* The member's HTTP URL as it told us last; "" if it never did. Borrowed until the next callback. */
const char *peers_api_address(const struct peers *p, uint64_t id);
/* When the last frame from this member arrived (env_now_ms); 0 if never. */
uint64_t peers_last_received_ms(const struct peers *p, uint64_t id);

/* Registers connection counters, bytes and frames sent and received, drops, refused handshakes. P must
 * outlive METRICS. */
void peers_metrics(struct peers *p, struct metrics *metrics);

#endif
