/* copy_check: keeps a member whose directory is a copy out of elections and majorities, until it lacks
 * nothing that it has acknowledged.
 *
 * A *suspect* directory was copied. It is either the node's last state, as after a move, or an older one,
 * which has forgotten votes and entries. Each of those counted only together with another voter, so the other
 * voters can replace them:
 *
 *   1. The member takes no part in Raft until every other voter has reported its term, or a majority without
 *      it has confirmed a leader. It skips to that term, and grants no vote in it. So it cannot vote twice,
 *      or acknowledge entries of a leader that it has helped to depose.
 *   2. It then follows a leader, but cannot be elected. It votes only for a candidate that is *complete*: its
 *      log reaches what a leader has sent or committed, or the logs of all other voters. A pre-vote tells
 *      where its sender's log ends.
 *   3. When its own durable log is complete, the directory is no longer suspect.
 *
 * If all directories were moved, the longest log is complete, and wins the election. A sole voter is never
 * suspect. The functions change only the struct. Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_COPY_CHECK_H
#define QUORATE_RAFT_GLUE_MEMBER_COPY_CHECK_H

#include "raft_glue/log/meta.h"

struct raft_configuration;
struct raft_message;

struct log_position {
    uint64_t term, index;
};

/* The caller zeroes it, and sets IS_SUSPECT. Other modules may read it. */
struct copy_check {
    bool is_suspect;
    uint64_t term; /* the highest that was reported or confirmed in step 1 */
    struct copy_witness {
        uint64_t id;
        bool is_voter, has_term, has_end;
        struct log_position end;
    } others[META_PEERS_MAX];
    unsigned count;
    bool knows_voters;            /* false while the log has no configuration */
    uint64_t leader, leader_term; /* the newest leader that was heard in step 1; 0: none */
    bool is_leader_confirmed;
    struct log_position leader_end; /* what a leader has sent or committed; zeros: none has */
};

/* Takes the voters from the newest configuration of the directory. */
void copy_check_set_voters(struct copy_check *k, const struct raft_configuration *members, uint64_t self);

/* Step 1. */
void copy_check_connected(struct copy_check *k, uint64_t id, uint64_t term);
void copy_check_note_leader(struct copy_check *k, const struct raft_message *message);
/* Has no effect if a leader of another term than TERM was heard since. */
void copy_check_confirm_leader(struct copy_check *k, uint64_t term);
bool copy_check_waits(const struct copy_check *k);

/* Step 2. TERM is this node's. A message that is not admitted counts as lost. */
void copy_check_note_message(struct copy_check *k, const struct raft_message *message, uint64_t term);
bool copy_check_admits(const struct copy_check *k, const struct raft_message *message);

/* Step 3. DURABLE is the end of this node's durable log. */
void copy_check_poll(struct copy_check *k, struct log_position durable);

#endif
