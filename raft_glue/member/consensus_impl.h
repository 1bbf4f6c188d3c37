/* consensus_impl: the struct of consensus.c, for it and for the simulator, which looks inside. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_IMPL_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_IMPL_H

#include "base/object.h"
#include "raft_glue/core/driver.h"
#include "raft_glue/core/message.h"
#include "raft_glue/log/meta.h"
#include "raft_glue/member/consensus_types.h"
#include "raft_glue/member/read_index.h"

enum {
    CONSENSUS_MAGIC = 0x51c0de01,
    CONSENSUS_DIR_MAX = 4096,
    /* Of entries in one AppendEntries message: it is cut after the entry that passes this, so the largest one
     * has to fit into what a message may have besides. */
    CONSENSUS_APPEND_BYTES = 1024 * 1024,
    CONSENSUS_HEADERS_BYTES = 64 * 1024, /* of a message and its entries */
    CONSENSUS_ENTRY_MAX = MESSAGE_BYTES_MAX - CONSENSUS_APPEND_BYTES - CONSENSUS_HEADERS_BYTES,
};

enum consensus_counter {
    C_ELECTIONS,
    C_TERM_CHANGES,
    C_LEADER_CHANGES,
    C_MESSAGES_SENT,
    C_MESSAGES_RECEIVED,
    C_MESSAGES_REFUSED,
    C_READ_ROUNDS,
    C_READS,
    G_TERM,
    G_IS_LEADER,
    G_COMMIT,
    G_LAST,
    G_LOG_BYTES,
    G_LOG_WRITES,
    G_COLD_READS,
    CONSENSUS_COUNTERS
};

/*             consensus_start()            the log is durable, and the members
 *     OPENED ------------------> STARTING ------------------------------------> RUNNING
 *       |                           |        that it waits for have come           |
 *       +---------------------------+---------------> FAILED <---------------------+
 *                                                 die()
 *
 * While OPENED, a damaged log is repaired (consensus_recovering()). From RUNNING on there is a driver.
 * Whether the member was removed, or installs a snapshot, is durable, and so beside the phase: meta has both.
 */
enum consensus_phase { PHASE_OPENED, PHASE_STARTING, PHASE_RUNNING, PHASE_FAILED };

struct consensus {
    OBJECT_MAGIC;
    enum consensus_phase phase;
    struct error cause; /* of PHASE_FAILED */
    struct consensus_config config;
    char dir[CONSENSUS_DIR_MAX];
    struct meta *meta;
    struct log *log;
    uint64_t known_index, known_term; /* what the database held at consensus_open() */
    struct log_repair *repair;        /* while recovering */
    struct driver *driver;            /* NULL before PHASE_RUNNING */
    struct bootstrap bootstrap;
    uint64_t word_due_ms; /* until then a sole voter waits for others to know its disk; 0: it does not */
    uint64_t applied;     /* what the database held at consensus_start() */
    struct env_timer *timer;
    struct read_index reads;
    uint64_t read_deadline_ms;
    struct buf out;
    struct buf snapshot;       /* the configuration of consensus_snapshot_at() */
    struct driver_fetch fetch; /* for the callback; index 0: nothing */
    bool install_due;          /* the commit point is passed, and the callback is still to come */
    bool removed;              /* as meta says; it takes part in nothing */
    enum consensus_claim claim;
    bool campaigns_fenced; /* consensus_let_campaign() */
    /* State of the callbacks. */
    bool dirty, settling, unsettled;
    enum consensus_role role;
    uint64_t term, leader;
    struct metric counters[CONSENSUS_COUNTERS];
};

static inline struct consensus *consensus_of(void *ctx)
{
    return CAST(struct consensus, ctx, CONSENSUS_MAGIC);
}

#endif
