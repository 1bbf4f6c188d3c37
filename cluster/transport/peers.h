/* peers: authenticated connections to the other members, and frames over them.
 *
 * Each node dials every other member and sends its frames on the connection that it dialled; a peer's frames
 * arrive on the connection that the peer dialled. So there is one connection per direction, each with a clear
 * owner. handshake.h and frame.h describe the handshake, the frames and their limits. Broken connections are
 * dialled again with growing delays; a frame for a member that is not connected is dropped, as a network
 * would.
 *
 * Two queues per member: an urgent frame waits only for the bulk frames that the network has already taken
 * (PEERS_WINDOW_BYTES). Each queue has a limit; a frame that does not fit is dropped, and peers_send()
 * returns false.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEERS_H
#define QUORATE_CLUSTER_TRANSPORT_PEERS_H

#include "base/metrics.h"
#include "cluster/transport/peers_config.h"

struct peers;

/* Listens and starts dialling. Errors: Q_INVALID (secret too short or too long, id not a member, ...), Q_IO
 * (the address cannot be listened on). */
[[nodiscard]] int peers_open(const struct peers_config *config, struct peers **ret_peers, struct error *e);
/* Drops the queued frames and closes all connections. The only further callback is CLOSED, which is called
 * once, with the config's ctx, after P was freed. May be called from any callback. */
void peers_close(struct peers *p, void (*closed)(void *ctx));
/* Frees at once, without callbacks, when the env will not call back any more: after the crash of a simulated
 * world. NULL is fine. */
void peers_free(struct peers *p);

/* Replaces the members (copied; this node's own entry is skipped). New members are dialled, and moved members
 * are dialled at their new address. The connections of former members are closed, and down() is the only
 * further callback for them. May be called from any callback. Errors, with nothing changed: Q_INVALID (an id
 * of 0, a duplicate id, an invalid address, more than PEERS_MAX), Q_NOMEM. */
[[nodiscard]] int peers_set_members(struct peers *p, const struct peers_member *members, unsigned count,
                                    struct error *e);
/* Gives this node a new ID, closes all connections, and forgets the members: call peers_set_members() next.
 */
void peers_rename(struct peers *p, uint64_t id);
/* Replaces the secrets (copied): at least one, of lengths that peers_open() accepts. Connections that use a
 * removed secret are closed and dialled again. P may be NULL. */
void peers_set_secrets(struct peers *p, const struct peers_secrets *secrets);
/* Call it after this node's certificate or CA has changed. Connections that fell back to the secret, because
 * one side refused the other's certificate, are closed and dialled again. P may be NULL. */
void peers_retry_certificates(struct peers *p);
/* Answers the request that asked_to_join() reported, and closes the connection. Does nothing if the guest has
 * left. May be called from any callback. */
void peers_answer_guest(struct peers *p, uint64_t guest, const struct join_answer *answer);

/* Sends one frame: TYPE and the N bytes at BODY (copied). True if it was queued; false if the member is not
 * connected or its queue is full. In this and the following queries P may be NULL, which means that no peer
 * is connected. */
bool peers_send(struct peers *p, uint64_t to, enum peers_queue queue, uint8_t type, const void *body,
                size_t n);

bool peers_connected(const struct peers *p, uint64_t id);
/* True if the connection on which the member's frames arrive is open. */
bool peers_can_hear(const struct peers *p, uint64_t id);
/* How the connection to a member is protected; "" without a connection. Borrowed until the next callback. */
struct peers_protection {
    const char *encryption; /* "tls"; "" where the env never encrypts */
    const char *proof;      /* how both ends have proved their identity: "certificate" or "secret" */
    /* Why the member's certificate is not accepted; without a connection, why the last connection was
     * refused. "" if there was no refusal. */
    const char *refusal;
};
struct peers_protection peers_protection(const struct peers *p, uint64_t id);
/* Closes the connections with member ID, whose frame has just arrived. Further handshakes with that process
 * fail with the text WHY, on both sides. May be called from any callback. */
void peers_refuse(struct peers *p, uint64_t id, const char *why);
/* Returns such a text, until that member has restarted and connected; NULL if there is none. Borrowed until
 * the next callback. */
const char *peers_refused_member(const struct peers *p);
/* Returns the refusal of a member whose command version is too old, with the remedy; NULL if there is none.
 * Borrowed until the next callback. */
const char *peers_old_member(const struct peers *p);
/* True if member ID is connected, and runs release 0.6.0. */
bool peers_is_previous_release(const struct peers *p, uint64_t id);
/* The member's HTTP URL from its last handshake; "" before the first. Borrowed until the next callback. */
const char *peers_api_address(const struct peers *p, uint64_t id);
/* When a frame, or a part of one, last arrived on the connection that the member dialled (env_now_ms); 0 if
 * never. Its PONGs do not count: a member that cannot dial still sends them, but no vote or other answer. */
uint64_t peers_last_received_ms(const struct peers *p, uint64_t id);

/* Registers connection counters, bytes and frames sent and received, drops, refused handshakes. P must
 * outlive METRICS. */
void peers_metrics(struct peers *p, struct metrics *metrics);

#endif
