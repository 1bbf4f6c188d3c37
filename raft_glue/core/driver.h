/* driver: runs libraft's consensus core (raft_step()) for one server. Each event produces one struct
 * driver_ready, which lists all that the caller must do because of it. The driver reads the log and appends
 * to it in memory, but does no other I/O, reads no clock and starts no thread. Only raft_glue/ includes this
 * header, because it shows <raft.h>.
 *
 *     rv = driver_receive(d, now_ms, &message, &e);      (or driver_timeout(), driver_durable(), ...)
 *     work = driver_ready(d);                            do it, in the order of its fields
 *
 * A "soft" error (Q_NOT_LEADER, Q_BUSY, ...) refuses an event and changes nothing; each function lists its
 * own. After any other error the driver is unusable, and the process must stop. Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_CORE_DRIVER_H
#define QUORATE_RAFT_GLUE_CORE_DRIVER_H

#include "raft_glue/core/guards.h"
#include "raft_glue/core/start.h"

struct driver;

/* How long arriving bytes can replace whole messages. A leader whose link only trickles then loses its place.
 */
enum { DRIVER_ARRIVING_MS = 60000 };

/* What to do after an event, in this order. If a step fails, stop: the later ones depend on it. Pointers are
 * valid until the next event. */
struct driver_ready {
    /* 0. If not 0: from this index on, the leader's entries replace entries that were committed here. The
     *    other members have lost entries that they acknowledged. Record this before the log is written. */
    uint64_t replaced;
    /* 1. Save term and vote durably. The messages depend on them. */
    bool save_vote;
    uint64_t term, vote;
    /* 2. Replace the database and the log with the staged snapshot, then call driver_snapshot_installed().
     * Only the start of the install must be durable before step 3. Index 0: nothing to install. */
    struct raft_snapshot_metadata install;
    /* 3. Send the messages, in this order. They may be lost. The entries of an AppendEntries are not filled
     * in: use message_encode(). */
    const struct raft_message *messages;
    unsigned n_messages;
    /* 4. The log in memory has changed: write it (log_flush()), and call driver_durable() when that is done.
     * Do not wait for the write: that later event produces the acknowledgement of these entries. */
    bool flush;
    /* 5. Fetch a snapshot at FETCH.INDEX or later from member FROM, or any other, and stage it; then call
     * driver_snapshot_staged(). Repeated as often as the leader asks. Index 0: nothing to fetch. */
    struct driver_fetch {
        uint64_t from, index, term;
    } fetch;
    /* 6. One of these has changed: driver_state(), driver_term(), driver_leader(), driver_configuration(),
     * driver_committed_configuration(). */
    bool changed;
    /* 7. driver_applicable() has changed. Entries up to that index may be applied. */
    bool advanced;
};

enum driver_campaigns {
    DRIVER_CAMPAIGNS_ALWAYS,   /* the default */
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
    /* An AppendEntries ends with the entry that takes its payload past this size. This size plus the largest
     * entry must stay below MESSAGE_BYTES_MAX. */
    uint32_t message_bytes;
    struct start_state state; /* the durable state; its log is kept */
    uint64_t now_ms;
    unsigned guards; /* GUARD_ALL; tests switch single ones off to show that they are needed */
};

/* Starts libraft; this is the first event. The whole log counts as durable. A sole voter leads on return, in
 * a new term. Errors: Q_INVALID log, snapshot and database are inconsistent (the text explains how; a log
 * that lacks the snapshot's entry must be reset first), Q_CORRUPT a configuration entry cannot be read,
 * Q_NOMEM. */
[[nodiscard]] int driver_new(const struct driver_config *config, struct driver **ret_driver, struct error *e);
void driver_free(struct driver *d); /* accepts NULL */

/* Returns the work that the last event requires. Call it once after each event. */
const struct driver_ready *driver_ready(struct driver *d);

/* Events. NOW_MS is monotonic. */
/* MESSAGE must come from message_decode(), which checks what libraft assumes. Its entries are borrowed (their
 * `batch` fields are overwritten). The configuration of an InstallSnapshot is given. */
[[nodiscard]] int driver_receive(struct driver *d, uint64_t now_ms, struct raft_message *message,
                                 struct error *e);
/* Reports that a part of a message of any kind has arrived from member FROM. Its heartbeats or results wait
 * behind that message, so the part counts as one of them. That delays elections, but acknowledges and commits
 * nothing. ADDRESS is borrowed until the next event. */
[[nodiscard]] int driver_arriving(struct driver *d, uint64_t now_ms, uint64_t from, const char *address,
                                  struct error *e);
[[nodiscard]] int driver_timeout(struct driver *d, uint64_t now_ms, struct error *e);
/* When to call driver_timeout(): monotonic ms. Changes with every event. */
uint64_t driver_deadline(const struct driver *d);
/* Reports that the log is durable up to INDEX. Call it from the callback of log.h. */
[[nodiscard]] int driver_durable(struct driver *d, uint64_t now_ms, uint64_t index, struct error *e);
/* As leader: sends follower ID a heartbeat now, unless it was already sent a commit index of INDEX or
 * more. */
[[nodiscard]] int driver_send_commit(struct driver *d, uint64_t now_ms, uint64_t id, uint64_t index,
                                     struct error *e);
/* Appends one entry as leader (LOG_COMMANDS or LOG_BARRIER); it gets index last + 1 and the current term.
 * Q_NOT_LEADER (also while leadership is being transferred) is soft. */
[[nodiscard]] int driver_submit(struct driver *d, uint64_t now_ms, enum log_entry_type type, const void *p,
                                uint32_t len, struct error *e);
/* Proposes a configuration. Soft: Q_NOT_LEADER; Q_BUSY (another change or a catch-up is in progress, or no
 * entry of the current term is committed yet); Q_INVALID (no voter, a sole voter that is not this leader, or
 * more than configuration_check_step() allows); Q_TOO_BIG (over CONFIGURATION_SERVERS_MAX or
 * META_CONFIGURATION_MAX). A server never campaigns if it is no voter in its newest configuration, committed
 * or not. So a leader transfers leadership before it is demoted or removed; otherwise the cluster may have to
 * wait for an election. */
[[nodiscard]] int driver_change(struct driver *d, uint64_t now_ms,
                                const struct raft_configuration *configuration, struct error *e);
/* Transfers leadership to ID (0: the most advanced voter). Soft: Q_NOT_LEADER, Q_NOT_FOUND, Q_INVALID. */
[[nodiscard]] int driver_transfer(struct driver *d, uint64_t now_ms, uint64_t id, struct error *e);
/* A node that does not campaign still votes, follows and acknowledges. */
void driver_let_campaign(struct driver *d, enum driver_campaigns when);
/* A leader becomes a follower in a new term, and the others elect a new one. Soft:
 * Q_NOT_LEADER. */
[[nodiscard]] int driver_step_down(struct driver *d, uint64_t now_ms, struct error *e);
/* Starts measuring how fast a non-voter catches up. Soft: Q_NOT_LEADER, Q_BUSY, Q_NOT_FOUND, Q_INVALID (a
 * voter). */
[[nodiscard]] int driver_catch_up(struct driver *d, uint64_t now_ms, uint64_t id, struct error *e);
/* RAFT_CATCH_UP_NONE, _RUNNING, _ABORTED or _FINISHED (promote it now); NONE for an unknown member.
 */
int driver_catch_up_status(const struct driver *d, uint64_t id);

/* Reports that the database is durable at METADATA's index. The driver trims nothing: afterwards the caller
 * may trim the entries up to index - TRAILING. The configuration (copied) must be the committed one as of
 * that index, so read it when the index is chosen, not later. Soft: Q_BUSY a snapshot is being installed, or
 * the index is not yet known to be committed and durable (right after a start); Q_INVALID the index is 1 or
 * not above the last compaction, the term differs from the log's, or the configuration is from above the
 * index. */
[[nodiscard]] int driver_compacted(struct driver *d, uint64_t now_ms,
                                   const struct raft_snapshot_metadata *metadata, uint64_t trailing,
                                   struct error *e);
/* Reports that a snapshot is staged whose entries were committed in term KNOWN_IN or earlier. It is installed
 * instead of the snapshot that the leader named, once that leader is certain to have its entries. METADATA is
 * copied. Does nothing if no snapshot is wanted any more. Soft: Q_INVALID the snapshot is older than the last
 * fetch requested; Q_BUSY another snapshot is being installed. */
[[nodiscard]] int driver_snapshot_staged(struct driver *d, uint64_t now_ms,
                                         const struct raft_snapshot_metadata *metadata, uint64_t known_in,
                                         struct error *e);
/* The lowest index of a snapshot that would be installed now; 0: none. */
uint64_t driver_snapshot_wanted(const struct driver *d);
/* Reports that the snapshot is installed: the log is empty and its next entry follows METADATA's index.
 * METADATA (copied) is that of driver_ready.install. */
[[nodiscard]] int driver_snapshot_installed(struct driver *d, uint64_t now_ms,
                                            const struct raft_snapshot_metadata *metadata, struct error *e);

/* State. */
int driver_state(const struct driver *d); /* RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER */
uint64_t driver_term(const struct driver *d);
uint64_t driver_vote(const struct driver *d);
uint64_t driver_leader(const struct driver *d); /* 0: unknown */
uint64_t driver_commit(const struct driver *d);
/* The higher of driver_commit() and the commit index in the leader's last message. This log may lack those
 * entries. */
uint64_t driver_leader_commit(const struct driver *d);
uint64_t driver_leader_commit_ms(const struct driver *d); /* when that message arrived; 0: never */
uint64_t driver_applicable(const struct driver *d);
/* True if this node leads, and an entry of its term is committed. */
bool driver_own_term_committed(const struct driver *d);
/* True if driver_own_term_committed(), and no membership change or catch-up is in progress. */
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
