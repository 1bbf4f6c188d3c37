/* command_version: which rules for executing commands (storage/command/abilities.h) all members of the
 * cluster know.
 *
 * Each node announces the highest that it knows as the first frame of a connection: FRAME_COMMAND_VERSION,
 * whose body is one byte. A node of the first release announces nothing and logs the frame as unknown. A
 * leader writes entries by the highest rules that every member has announced, so an upgrade takes effect when
 * the last member has been upgraded and was connected once. With the option max-rules a node announces fewer
 * than it knows, so that the operator can still go back.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_COMMAND_VERSION_H
#define QUORATE_CLUSTER_CONTEXT_COMMAND_VERSION_H

#include "cluster/context/context.h"
#include "storage/command/batch.h"

struct member_versions {
    uint8_t own;
    struct {
        uint64_t id;
        uint8_t max;
    } member[PEERS_MAX];
};

/* A new connection from member ID: it may run another release than before. */
void command_version_forget(struct member_versions *r, uint64_t id);
/* FRAME_COMMAND_VERSION from member ID. Errors: Q_CORRUPT. */
int command_version_received(struct member_versions *r, uint64_t id, const uint8_t *body, size_t n,
                             struct error *e);
/* Whether member ID has announced any, as nodes of the first release do not. */
bool command_version_has_announced(const struct member_versions *r, uint64_t id);
/* The highest rules that all members know. ret_waiting, if not NULL, gets a member that announces fewer than
 * this node knows, or 0. */
uint8_t command_version_common(const struct context *c, uint64_t *ret_waiting);
/* Those of an entry that is written now, as far as this node knows: rules in force stay so. */
uint8_t command_version_next(const struct context *c);
/* Whether command_version_next() may be lower than the leader's: it waits for a member that this node has not
 * met. */
bool command_version_is_unknown(const struct context *c);

#endif
