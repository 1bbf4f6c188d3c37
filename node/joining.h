/* joining: makes a new node a member: it sends a join request to members of the cluster until one of them
 * answers.
 *
 *     incarnation_take (identity) -> join (cluster/membership/join.h), on the loop -> the answer ->
 *     replica_open -> incarnation_forget
 *
 * A node must repeat its request with the same incarnation, a random number by which the cluster recognizes
 * it. Otherwise its first request would leave a member that never starts. So the incarnation is chosen first,
 * and is durable in the file DIR/joining before the first request:
 *
 *     quorate-joining-2 <incarnation, 16 hex digits> <CRC32C of the text before the space, 8 hex digits>\n
 *
 * Version 1 has no checksum. The file is removed when the data directory is initialized. A node that crashes
 * before then repeats the request with the incarnation that the cluster has accepted.
 *
 * Calls block; functions that take a config run the loop. */
#ifndef QUORATE_NODE_JOINING_H
#define QUORATE_NODE_JOINING_H

#include <uv.h>

#include "cluster/membership/join.h"
#include "node/options/settings.h"

enum { JOINING_CHECK_MS = 3000 };

struct joining_config {
    uv_loop_t *loop;
    struct env *env; /* the I/O interface; it must run on the libuv loop in the field LOOP */
    const struct settings *settings;
    uint64_t timeout_ms; /* time limit of the join; 0: none */
    /* While the node waits to join, it logs join_waiting after a second, and then at this interval. */
    uint64_t say_ms;
    int cancel_fd; /* the join is cancelled when this descriptor becomes readable; -1: none */
    /* Writes one line to the node's log. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Sends join requests until a member answers. Errors: the leader's refusal, with its text (Q_CONFLICT,
 * Q_MISMATCH, Q_INVALID, Q_DENIED, Q_TOO_BIG); Q_TIMEOUT, with the last error in its text; Q_CLOSED if
 * cancelled; those of incarnation_take(). */
[[nodiscard]] int joining_run(const struct joining_config *config, struct join_answer *ret_answer,
                              uint64_t *ret_incarnation, struct error *e);

/* Checks that an initialized directory belongs to the cluster that the option join names. Such a directory
 * does not join again, so that a node can restart with the same command line. Without this check, a node of
 * another cluster would therefore silently stay in that cluster. Asks all named members at once, for at most
 * JOINING_CHECK_MS; the first answer decides. Succeeds if no member answers, as when the whole cluster
 * restarts. Errors: Q_MISMATCH if the directory belongs to another cluster; Q_INVALID if the option replace
 * names the directory's own node; Q_NOMEM. */
[[nodiscard]] int joining_check(const struct joining_config *config, struct error *e);

/* Reads the incarnation, a nonzero number that identifies the joining node, from DIR/joining, or chooses and
 * stores a new one. Creates DIR if necessary. Errors: Q_CORRUPT if the file is malformed; Q_IO, Q_NO_SPACE,
 * Q_CONFLICT (DIR is a file). */
[[nodiscard]] int incarnation_take(struct env *env, const char *dir, uint64_t *ret_incarnation,
                                   struct error *e);
/* Removes DIR/joining, which holds the number that identifies the joining node. Call it once the data
 * directory is initialized, and so stores that number itself. */
[[nodiscard]] int incarnation_forget(struct env *env, const char *dir, struct error *e);

struct replica_status;
/* Warns if the option `replace` is ignored, because this node has joined already. Stays silent if the member
 * to replace is gone, so that the option may remain on the command line after it took effect. */
void joining_warn_if_replace_ignored(const struct settings *settings, const struct replica_status *status,
                                     void (*log)(void *ctx, const char *line), void *ctx);

#endif
