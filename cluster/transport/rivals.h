/* rivals: keeps out a second process with the identity of a living member, such as that of a cloned machine.
 *
 * A process is known by the random mark of its start (raft_glue/member/peer_memory.h). It lives while bytes
 * of it have arrived within RIVALS_SILENT_MS, here or at a member that reports so. Another process of the
 * same directory is its rival.
 *
 *   1. A rival's handshake is refused before this node believes or records anything in its hello.
 *   2. The rival may be the member itself, after a restart. So this node sends a frame on each connection of
 *      the old process. A machine that has restarted resets them, and the rival's next attempt succeeds. If
 *      nothing answers, it succeeds after RIVALS_SILENT_MS.
 *   3. This node also probes: it dials the member, and ends the handshake after the ANSWER. An ANSWER of the
 *      old process proves that both ran at the same time. Bytes on an old connection would not prove that,
 *      because they may have been sent before a restart.
 *   4. With that proof, this node's next hello tells the rival that it is a copy (META_SECOND_PROCESS). That
 *      process stays refused, also while the member restarts.
 *
 * A report, little-endian: for each member whose process lives at the sender, u64 id and u32 mark. It counts
 * while the connection on which it came is open and not silent.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_RIVALS_H
#define QUORATE_CLUSTER_TRANSPORT_RIVALS_H

#include "cluster/transport/transport.h"

enum { RIVALS_SILENT_MS = 2500 }; /* a living member sends a PING and a PONG each second */

/* The callbacks refuse_rival() and is_copy() of struct peers_self. */
[[nodiscard]] int rivals_refuse(const void *peers, const struct hello *other, struct error *e);
bool rivals_is_copy(const void *peers, const struct hello *other);

/* Sends the report to member TO, in a frame of TYPE, if it has changed, and each second: a frame may be lost.
 * Call it about every 100 ms. */
void rivals_report(struct peers *p, uint64_t to, uint8_t type);
/* Takes the report of member FROM. Errors: Q_CORRUPT. */
[[nodiscard]] int rivals_received(struct peers *p, uint64_t from, const uint8_t *body, size_t n,
                                  struct error *e);
/* Returns the id of a rival that keeps trying to connect, and cannot be a restart any more; else 0. P may be
 * NULL. */
uint64_t rivals_lasting(const struct peers *p);

/* Closes the probe; it is freed when its session ends. */
void rivals_close(struct peers *p);
/* Frees the probe, when the env will not call back any more. */
void rivals_free(struct peers *p);

#endif
