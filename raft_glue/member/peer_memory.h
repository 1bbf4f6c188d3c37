/* peer_memory: what members remember of each other, so that a node notices when its disk was set back to an
 * older state, which may lack a vote or an acknowledgement.
 *
 *   1. Each start has a number, which is durable before it is sent, and a random mark.
 *   2. Other members note both in their meta, with the highest term that the node sent, and the highest
 *      committed entry that it had durable.
 *   3. When two members connect, each says what it remembers of the other. A disk that has not got that far,
 *      or has another mark for that start, is an old copy.
 *
 * It saves nothing: meta_save_observed() does. Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_PEER_MEMORY_H
#define QUORATE_RAFT_GLUE_MEMBER_PEER_MEMORY_H

#include <raft.h>

#include "raft_glue/member/member_files.h"

/* Notes the term of MESSAGE, if its sender has that durable. */
void peer_memory_note_message(struct member_files *f, const struct raft_message *message);
/* Member ID has INDEX, a committed entry, durable. */
void peer_memory_note_index(struct member_files *f, uint64_t id, uint64_t index);
/* What others are to remember of this node, which is in TERM and may apply INDEX. */
struct meta_peer peer_memory_describe(const struct member_files *f, uint64_t term, uint64_t index);
/* Member FROM remembers SEEN of this directory, which is in TERM. Q_CONFLICT: the disk is an old copy. */
int peer_memory_check(const struct member_files *f, uint64_t term, uint64_t from,
                      const struct meta_peer *seen, struct error *e);

#endif
