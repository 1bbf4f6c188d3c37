/* consensus_copy: the functions of consensus.c for a member whose directory is a copy (copy_check.h). */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_COPY_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_COPY_H

#include "raft_glue/member/copy_check.h"

struct consensus;

const struct copy_check *consensus_copy(const struct consensus *c);
/* Reports that a majority without this node has confirmed the leader of TERM, after this node's start. */
void consensus_confirm_leader(struct consensus *c, uint64_t term);

#endif
