/* joining: makes a new node a member: it sends a join request to members of the cluster until one of them
 * answers.
 *
 *     incarnation_take (identity) -> join (cluster/membership/join.h), on the loop -> the answer ->
 *     replica_open -> incarnation_forget
 *
 * A node must repeat its request with the same incarnation. Otherwise its first request would leave a member
 * that never starts. So the incarnation is chosen first, and is durable in the file DIR/joining before the
 * first request:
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
    struct env *env; /* on that loop */
    const struct settings *settings;
    uint64_t timeout_ms; /* 0: as long as it takes */
    uint64_t say_ms;     /* how often it says that it waits, and why; the first time after a second */
    int cancel_fd;       /* becomes readable when it is to give up; -1: none */
    /* One line for the operator. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Waits for an answer. Errors: the refusal in the leader's own sentence (Q_CONFLICT, Q_MISMATCH, Q_INVALID,
 * Q_DENIED, Q_TOO_BIG); Q_TIMEOUT, which names the last trouble; Q_CLOSED: cancelled; those of
 * incarnation_take(). */
int joining_run(const struct joining_config *config, struct join_answer *ret_answer,
                uint64_t *ret_incarnation, struct error *e);

/* Whether a directory that is a node's already belongs to the cluster that it is told to join. The same
 * command line starts a machine that has joined, again and again, so that is fine; but one of another cluster
 * would go on as that cluster's. All members that are named are asked at once, and the first answer decides.
 * Perhaps no node answers, as when a whole cluster starts again: then it is not looked at. Takes
 * JOINING_CHECK_MS at most. Errors: Q_MISMATCH it is another cluster's; Q_INVALID its node is to take its own
 * place; Q_NOMEM.
 */
int joining_check(const struct joining_config *config, struct error *e);

/* Makes DIR, if need be, and reads or makes the incarnation, which is not 0. Errors: Q_CORRUPT the file is
 * not as above; Q_IO, Q_NO_SPACE, Q_CONFLICT (DIR is a file). */
int incarnation_take(struct env *env, const char *dir, uint64_t *ret_incarnation, struct error *e);
/* It is in the node's own files now. */
int incarnation_forget(struct env *env, const char *dir, struct error *e);

#endif
