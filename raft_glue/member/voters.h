/* voters: checks a request about one member against a configuration, with errors for the operator. Whether
 * the change is safe now is for the driver to say. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_VOTERS_H
#define QUORATE_RAFT_GLUE_MEMBER_VOTERS_H

#include "raft_glue/core/configuration.h"
#include "raft_glue/member/consensus_types.h"

/* MEMBERS with the change; close it. Errors: Q_NOT_FOUND; Q_CONFLICT it is so already; Q_INVALID, Q_NOMEM. */
int voters_change(const struct raft_configuration *members, enum consensus_change what, uint64_t id,
                  struct raft_configuration *ret_next, struct error *e);
/* Whether member ID can lead in place of LEADER. Errors: Q_NOT_FOUND, Q_INVALID. */
int voters_check_successor(const struct raft_configuration *members, uint64_t leader, uint64_t id,
                           struct error *e);

#endif
