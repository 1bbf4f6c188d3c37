/* command_version: finds the highest command version (storage/command/abilities.h) that all members know.
 *
 * Each node announces its highest version in the first frame of a connection: FRAME_COMMAND_VERSION, whose
 * body is one byte. The transport refuses a member below COMMAND_VERSION_MIN
 * (cluster/transport/peer_version.h). A leader writes entries with the highest version that every member has
 * announced. So an upgrade takes effect when the last member has been upgraded and has connected once. With
 * the option max-rules a node announces a lower version than it knows, so that the operator can still
 * downgrade.
 *
 * A database is too old if it has content and its version is below the minimum, or if it is on the system's
 * SQLite. Its node takes part in Raft and applies entries, but serves no client until an entry has raised the
 * version (cluster/replica/version_raise.h) and switched the SQLite (cluster/replica/sqlite_switch.h).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_COMMAND_VERSION_H
#define QUORATE_CLUSTER_CONTEXT_COMMAND_VERSION_H

#include "cluster/context/context.h"
#include "cluster/context/member_slots.h"
#include "storage/command/batch.h"

struct member_versions {
    uint8_t own; /* the version that this node announces */
    struct member_slots slots;
    uint8_t max[PEERS_MAX]; /* by slot: the version that the member has announced */
};

/* This node will not announce the HELD_BACK newest versions, but at least COMMAND_VERSION_MIN. */
void command_version_init(struct member_versions *versions, unsigned held_back);
/* Handles a FRAME_COMMAND_VERSION from member ID. Errors: Q_CORRUPT. */
[[nodiscard]] int command_version_received(struct member_versions *versions, uint64_t id, const uint8_t *body,
                                           size_t n, struct error *e);
/* Returns the highest version that all members know, at least COMMAND_VERSION_MIN. A member that has
 * announced nothing counts with that minimum. RET_WAITING, if not NULL, gets a member that counts with a
 * lower version than this node knows, or 0. */
uint8_t command_version_common(const struct context *c, uint64_t *ret_waiting);
/* Returns the version of an entry that is written now, as far as this node knows. It is never below the
 * version in force. */
uint8_t command_version_next(const struct context *c);
/* True if this node's database has content, and a version below COMMAND_VERSION_MIN. */
bool command_version_is_below_minimum(const struct context *c);
/* True if this node's database is too old to be served. */
bool command_version_is_too_old(const struct context *c);
/* True if the database is on the system's SQLite, and only the operator can bring the switch about. */
bool command_version_waits_for_operator(const struct context *c);
/* True if the database has content, and a lower version than command_version_next(). */
bool command_version_can_rise(const struct context *c);

#endif
