/* peer_memory: the records that members keep of each other. With them a node detects that its disk was set
 * back to an older state, which may lack a vote or an acknowledgement.
 *
 *   1. Each start has a number, which is durable before it is sent, and a random mark.
 *   2. The other members record both in their meta, with the highest term that the node sent, and the highest
 *      committed entry that was durable on it.
 *   3. When two members connect, each sends its record of the other. A disk that is behind that record, or
 *      has another mark for that start, is an old copy.
 *
 * A member whose record has passed once in this process may later report a higher start. That start was of a
 * copy, beside this process. Unless the copy has also reached a later term or entry, this node takes the
 * start into its own history, and goes on with the next number.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_PEER_MEMORY_H
#define QUORATE_RAFT_GLUE_MEMBER_PEER_MEMORY_H

#include "raft_glue/member/member_files.h"

struct raft_message;

/* The members whose record of this node has passed since its start. Memory of the caller; zeros at first. */
struct peer_memory {
    unsigned count;
    uint64_t passed[META_PEERS_MAX];
};

/* Records durably that member ID exists as INCARNATION. Errors: as meta_admit(). */
[[nodiscard]] int peer_memory_admit(struct member_files *f, uint64_t id, uint64_t incarnation,
                                    struct error *e);
/* Durably drops the record of member ID, which was removed for good. That frees a slot for another member. */
void peer_memory_forget(struct member_files *f, uint64_t id);
/* Saves the records if they have changed; every other save of meta includes them too. Call it every few
 * seconds, and when a connection has ended. Blocks for two small writes. */
void peer_memory_save(struct member_files *f);
/* Returns the record of member ID; its incarnation is 0 if there is none. */
struct meta_peer peer_memory_find(const struct member_files *f, uint64_t id);
/* Returns the state that other members should record for this node. */
struct meta_peer peer_memory_describe(const struct member_files *f);

/* For the modules of this folder. */

/* Records the term of MESSAGE, if that term is durable on its sender. */
void peer_memory_note_message(struct member_files *f, const struct raft_message *message);
/* Records that the committed entry INDEX is durable on member ID. */
void peer_memory_note_index(struct member_files *f, uint64_t id, uint64_t index);
/* Checks this directory against SEEN, member FROM's record of it. Errors: Q_CONFLICT the
 * disk is a copy; those of meta_save(). */
[[nodiscard]] int peer_memory_check(struct peer_memory *m, struct member_files *f, uint64_t from,
                                    const struct meta_peer *seen, struct error *e);

#endif
