/* driver: runs libraft's consensus core (raft_step()) for one server. An event goes in, and one struct
 * driver_ready comes out: all that the caller has to do because of it. It reads the log and appends to it in
 * memory, but does no other I/O, reads no clock and starts no thread. Only raft_glue/ includes this header,
 * because it shows <raft.h>.
 *
 *     rv = driver_receive(d, now_ms, &message, &e);      (or driver_timeout(), driver_durable(), ...)
 *     work = driver_ready(d);                            do it, in the order of its fields
 *
 * An event whose error is not one that its comment calls soft (Q_NOT_LEADER, Q_BUSY, ...) leaves the driver
 * unusable: stop the process. Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_CORE_DRIVER_H
#define QUORATE_RAFT_GLUE_CORE_DRIVER_H

#include "raft_glue/core/guards.h"
#include "raft_glue/core/start.h"

struct driver;

/* What to do after an event, in this order. If a step fails, stop: the later ones depend on it. Pointers are
 * valid until the next event. */
struct driver_ready {
    /* 0. The leader's log has other entries from here on, though this node's were committed: the others have
     * lost what they had acknowledged. Note it before the log is written. 0: all is well. */
    uint64_t replaced;
    /* 1. Save term and vote, durably: messages promise them. */
    bool save_vote;
    uint64_t term, vote;
    /* 2. Replace the database and the log with the staged snapshot, then call driver_snapshot_installed().
     * Before step 3 it only has to be durable that this was begun. Index 0: nothing to install. */
    struct raft_snapshot_metadata install;
    /* 3. Send the messages, in this order. They may be lost. The entries of an AppendEntries are not filled
     * in: use message_encode(). */
    const struct raft_message *messages;
    unsigned n_messages;
    /* 4. The log in memory has changed: write it (log_flush()), and call driver_durable() when that is done.
     * It is not waited for: an acknowledgement of these entries is a message of that later event. */
    bool flush;
    /* 5. Fetch a snapshot at FETCH.INDEX or later from member FROM, or any other, and stage it; then call
     * driver_snapshot_staged(). Repeated as often as the leader asks. Index 0: nothing to fetch. */
    struct driver_fetch {
        uint64_t from, index, term;
    } fetch;
    /* 6. One of these has changed: driver_state(), driver_term(), driver_leader(), driver_configuration(),
     * driver_committed_configuration(). */
    bool changed;
    /* 7. driver_applicable() has changed: up to there, entries may be applied. */
    bool advanced;
};

enum driver_campaigns {
    DRIVER_CAMPAIGNS_ALWAYS,   /* the setting at first */
    DRIVER_CAMPAIGNS_IF_ASKED, /* only when the leader transfers leadership to this node */
    DRIVER_CAMPAIGNS_NEVER,
};

struct driver_config {
    uint64_t id;
    const char *address;  /* a logical name for libraft; borrowed until return */
    unsigned seed;        /* of the election timeouts; differs from node to node */
    unsigned election_ms; /* the timeout is drawn from [election_ms, 2 election_ms) */
    unsigned heartbeat_ms;
    /* Entries that may be sent to one follower and not acknowledged. Their bytes are limited separately
     * (progress.h), so thousands are fine: this and the round trip limit how fast a follower catches up. */
    unsigned inflight_max;
    /* An AppendEntries ends with the entry with which its payload passes this. With the largest entry it must
     * stay below MESSAGE_BYTES_MAX. */
    uint32_t message_bytes;
    struct start_state state; /* what is durable; the log is kept */
    uint64_t now_ms;
    unsigned guards; /* GUARD_ALL; tests switch single ones off to show that they are needed */
};

/* Starts libraft: the first event. Everything in the log counts as durable. A sole voter leads on return, in
 * a new term. Errors: Q_INVALID log, snapshot and
 * database do not fit together (the text says how; a log that does not hold the snapshot's entry must be
 * reset first), Q_CORRUPT a configuration entry cannot be read, Q_NOMEM. */
int driver_new(const struct driver_config *config, struct driver **ret_driver, struct error *e);
void driver_free(struct driver *d); /* NULL is fine */

/* What the last event asks for. Call it once after each event. */
const struct driver_ready *driver_ready(struct driver *d);

/* Events. NOW_MS is monotonic. */
/* A message as message_decode() makes it: it has checked what the core takes for granted. The entries are
 * borrowed (the fields `batch` are used as scratch), the configuration of InstallSnapshot is given. */
int driver_receive(struct driver *d, uint64_t now_ms, struct raft_message *message, struct error *e);
int driver_timeout(struct driver *d, uint64_t now_ms, struct error *e);
/* When to call driver_timeout(): monotonic ms. Changes with every event. */
uint64_t driver_deadline(const struct driver *d);
/* The log is durable up to INDEX (as log.h's callback says it). */
int driver_durable(struct driver *d, uint64_t now_ms, uint64_t index, struct error *e);
/* As leader: sends follower ID a heartbeat now, unless it has been told that INDEX is committed. */
int driver_tell_commit(struct driver *d, uint64_t now_ms, uint64_t id, uint64_t index, struct error *e);
/* Appends one entry as leader (LOG_COMMANDS or LOG_BARRIER); it gets index last + 1 and the current term.
 * Q_NOT_LEADER (also while leadership is being transferred) is soft. */
int driver_submit(struct driver *d, uint64_t now_ms, enum log_entry_type type, const void *p, uint32_t len,
                  struct error *e);
/* Proposes a configuration. Soft: Q_NOT_LEADER; Q_BUSY (another change or a catch-up is under way, or no
 * entry of the own term is committed yet); Q_INVALID (no voter, a sole voter that is not this leader, or more
 * than configuration_check_step() allows); Q_TOO_BIG (over CONFIGURATION_SERVERS_MAX or
 * META_CONFIGURATION_MAX). A server whose newest configuration, committed or not, gives it no vote never
 * campaigns. So a leader transfers leadership before it is demoted or removed: else the cluster may have to
 * wait for an election. */
int driver_change(struct driver *d, uint64_t now_ms, const struct raft_configuration *configuration,
                  struct error *e);
/* Transfers leadership to ID (0: the most advanced voter). Soft: Q_NOT_LEADER, Q_NOT_FOUND, Q_INVALID. */
int driver_transfer(struct driver *d, uint64_t now_ms, uint64_t id, struct error *e);
/* A node that does not campaign still votes, follows and acknowledges. */
void driver_let_campaign(struct driver *d, enum driver_campaigns when);
/* A leader becomes a follower in a new term, and the others elect a new one. Soft:
 * Q_NOT_LEADER. */
int driver_step_down(struct driver *d, uint64_t now_ms, struct error *e);
/* Starts measuring how fast a non-voter catches up. Soft: Q_NOT_LEADER, Q_BUSY, Q_NOT_FOUND, Q_INVALID (a
 * voter). */
int driver_catch_up(struct driver *d, uint64_t now_ms, uint64_t id, struct error *e);
/* RAFT_CATCH_UP_NONE, _RUNNING, _ABORTED or _FINISHED (promote it now); NONE for an unknown member.
 */
int driver_catch_up_status(const struct driver *d, uint64_t id);

/* The database is durable at METADATA's index: the log below may go, but for TRAILING entries. Trims nothing
 * itself: afterwards log entries up to index - TRAILING may be trimmed. The configuration (copied) is the
 * committed one as of that index: note it when the index is chosen, not later. Soft: Q_BUSY while a snapshot
 * is being installed, or the index is not known to be committed and durable yet (right after a start);
 * Q_INVALID: not above the last one or 1, another term than the log's, or a configuration from above the
 * index. */
int driver_compacted(struct driver *d, uint64_t now_ms, const struct raft_snapshot_metadata *metadata,
                     uint64_t trailing, struct error *e);
/* A snapshot is staged whose entries were committed in a term up to KNOWN_IN: it is installed in place of the
 * one that the leader named, once that leader is sure to have its entries. METADATA is copied. Ignored if
 * none is wanted any more. Soft: Q_INVALID it is older than what was to be fetched last; Q_BUSY one
 * is being installed. */
int driver_snapshot_staged(struct driver *d, uint64_t now_ms, const struct raft_snapshot_metadata *metadata,
                           uint64_t known_in, struct error *e);
/* The lowest index of a snapshot that would be installed now; 0: none. */
uint64_t driver_snapshot_wanted(const struct driver *d);
/* The snapshot is installed: the log is empty and its next entry follows METADATA's index. METADATA (copied)
 * is that of driver_ready.install. */
int driver_snapshot_installed(struct driver *d, uint64_t now_ms,
                              const struct raft_snapshot_metadata *metadata, struct error *e);

/* State. */
int driver_state(const struct driver *d); /* RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER */
uint64_t driver_term(const struct driver *d);
uint64_t driver_vote(const struct driver *d);
uint64_t driver_leader(const struct driver *d); /* 0: unknown */
uint64_t driver_commit(const struct driver *d);
/* The same, or that of the leader's last message if it is higher: this log may lack those entries. */
uint64_t driver_leader_commit(const struct driver *d);
uint64_t driver_applicable(const struct driver *d);
bool driver_own_term_committed(const struct driver *d); /* leads, and an entry of its term is committed */
/* Leads, has committed an entry of its term, and neither a change nor a catch-up is under way. */
bool driver_settled(const struct driver *d);
bool driver_transferring(const struct driver *d);
/* The newest configuration, committed or not; and the last committed one with its index. Borrowed. */
const struct raft_configuration *driver_configuration(const struct driver *d);
const struct raft_configuration *driver_committed_configuration(const struct driver *d, uint64_t *ret_index);
/* Leader only: the highest index known to be durable on member ID; 0 if unknown. */
uint64_t driver_match(const struct driver *d, uint64_t id);
/* How often each guard has acted, by bit number. */
const uint64_t *driver_guard_hits(const struct driver *d);

#endif
