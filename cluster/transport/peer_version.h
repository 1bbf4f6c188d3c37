/* peer_version: keeps out a member whose command version (storage/command/abilities.h) is below
 * COMMAND_VERSION_MIN.
 *
 * A node states its version in its hello (hello.h), so the handshake decides. Release 0.6.0 does not, and its
 * hello equals that of the releases before it. It announces its version only in the first data frame on the
 * connection that it has dialled. So for a process that states none:
 *
 *   1. The handshakes in both directions succeed, but the owner of the peers learns of neither connection.
 *      Only PING and PONG pass.
 *   2. If its first data frame announces at least the minimum, both connections come up, and that frame is
 *      delivered. Otherwise both are closed.
 *   3. The result holds for the process, which is known by the random mark of its start (rivals.h). Its later
 *      handshakes succeed at once, or are refused with the remedy, which the old node then reports too.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSPORT_PEER_VERSION_H
#define QUORATE_CLUSTER_TRANSPORT_PEER_VERSION_H

#include "cluster/transport/frame.h"
#include "cluster/transport/hello.h"

/* What the last process of one member has announced. Zeros at first. */
struct peer_announcement {
    bool exists;
    uint32_t mark;
    uint8_t command_version;
};

/* True if the version of the process that has sent OTHER is known. */
bool peer_version_is_known(const struct peer_announcement *a, const struct hello *other);
/* True if it is known, and below the minimum. */
bool peer_version_is_too_old(const struct peer_announcement *a, const struct hello *other);
/* Records the first data frame F of that process. An announcement has the type VERSION_FRAME_TYPE. */
void peer_version_take(struct peer_announcement *a, const struct hello *other, const struct frame *f,
                       uint8_t version_frame_type);

#endif
