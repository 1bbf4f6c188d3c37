/* install: the states of a follower from a leader's InstallSnapshot until that snapshot has replaced its
 * database.
 *
 *                 hold: not wanted yet
 *                 .------------------------------.
 *      IDLE -----> FETCHING -----> STAGED -----> RUNNING -----> IDLE
 *            hold     |    staged     |   begin          finish
 *                     '------<--------'
 *                  hold: a newer snapshot
 *
 * FETCHING and STAGED hold the message back from libraft: the node votes and follows as before. libraft
 * receives it when its snapshot is staged and its sender leads the current term. RUNNING: libraft has dropped
 * its log and waits until the database is replaced. */
#ifndef QUORATE_RAFT_GLUE_CORE_INSTALL_H
#define QUORATE_RAFT_GLUE_CORE_INSTALL_H

#include "raft_glue/core/message.h"

enum install_state { INSTALL_IDLE, INSTALL_FETCHING, INSTALL_STAGED, INSTALL_RUNNING };

struct install {
    enum install_state state;
    struct raft_message held;                    /* FETCHING, STAGED */
    char address[CONFIGURATION_ADDRESS_MAX + 1]; /* held.server_address points here */
    struct raft_snapshot_metadata snapshot;      /* STAGED */
    uint64_t snapshot_known_in; /* STAGED: a term in which the snapshot's entries were committed */
};

/* Frees the held message and snapshot. A zeroed struct is INSTALL_IDLE. */
void install_close(struct install *i);
/* Holds MESSAGE (an InstallSnapshot; its configuration is given) instead of an older one. A held message with
 * the same or a higher index stays, and only gets the new sender and term: its snapshot is committed too. A
 * staged snapshot stays if it reaches MESSAGE's index. The state must not be RUNNING. */
void install_hold(struct install *i, const struct raft_message *message);
/* Records a staged SNAPSHOT, which replaces an earlier one and must reach the held message's index. Its
 * configuration is given. KNOWN_IN is a term in which its entries were committed. The state must be FETCHING
 * or STAGED. */
void install_staged(struct install *i, const struct raft_snapshot_metadata *snapshot, uint64_t known_in);
/* True if the snapshot is staged, and the held message is of the current TERM and from a leader that is
 * certain to have the snapshot's entries. A leader has all entries that were committed in its term or
 * earlier. A leader of an earlier term may have been deposed, and the snapshot may contradict its log. */
bool install_due(const struct install *i, uint64_t term);
/* Returns the held message with the snapshot's index, term and configuration; the state becomes IDLE. The
 * configuration is given to the caller; the address stays valid until the next install_hold(). */
struct raft_message install_take(struct install *i);
/* Drops the held message and snapshot, if there are any; the state then becomes IDLE. */
void install_drop(struct install *i);
/* Record that libraft has begun, or has finished, to install. */
void install_begin(struct install *i);
void install_finish(struct install *i);
static inline bool install_running(const struct install *i)
{
    return i->state == INSTALL_RUNNING;
}

#endif
