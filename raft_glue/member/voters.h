/* voters: checks a request about one member against a configuration, with errors for the operator. The driver
 * decides whether the change is safe now. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_VOTERS_H
#define QUORATE_RAFT_GLUE_MEMBER_VOTERS_H

#include "raft_glue/core/configuration.h"
#include "raft_glue/member/consensus_types.h"

/* Returns a copy of MEMBERS with the change; close it. Errors: Q_NOT_FOUND; Q_CONFLICT nothing would change;
 * Q_INVALID, Q_NOMEM. */
[[nodiscard]] int voters_change(const struct raft_configuration *members, enum consensus_change what,
                                uint64_t id, struct raft_configuration *ret_next, struct error *e);
/* Checks that member ID can take over from LEADER. Errors: Q_NOT_FOUND, Q_INVALID. */
[[nodiscard]] int voters_check_successor(const struct raft_configuration *members, uint64_t leader,
                                         uint64_t id, struct error *e);

#endif
