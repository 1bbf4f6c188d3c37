/* request: one client's command on its way through a node, from replica_submit() to its answer. */
#ifndef QUORATE_CLUSTER_REQUESTS_REQUEST_H
#define QUORATE_CLUSTER_REQUESTS_REQUEST_H

#include "cluster/context/context.h"
#include "cluster/context/rpc.h"
#include "cluster/requests/trials.h"
#include "raft_glue/member/consensus.h"
#include "storage/command/command.h"
#include "storage/command/result.h"

enum read_level {
    READ_NONE,         /* what this node has, at once */
    READ_WEAK,         /* what the node that thinks it leads has */
    READ_LINEARIZABLE, /* nothing older than the request: leadership confirmed by a majority */
    READ_STRONG,       /* through the log */
};

struct replica_answer {
    struct error error; /* Q_OK: there is a result. Q_SQL: a write passed a limit when it was tried, or a long
                           read was ended; Q_NO_LEADER, Q_BUSY, Q_TIMEOUT, Q_TOO_BIG: nothing was done.
                           Q_UNKNOWN: a write that may or may not be applied later. Q_CONFLICT with a REPLAY:
                           there is no answer for this idempotency key */
    /* storage/command/result.h; borrowed until done returns. NULL if FORMAT was called instead. */
    const uint8_t *result;
    size_t len;
    uint64_t index;     /* the log index that the answer reflects */
    enum replay replay; /* the request's idempotency key was used before, at INDEX */
    bool logged;        /* it went through the log */
    uint64_t served_by; /* node id: where the command ran or the read index came from */
};

/* Where a request is:
 *
 *   submit -> CLASSIFY (SQL of any mix: does it only read?)
 *      |         |   .--> SEEKING (no leader is known: it waits for an election, and comes back here)
 *      |         |
 *      +---------+--> WRITING (in the batcher)  --------------------+
 *                |--> FORWARDED (to the leader) --------------------+
 *                |--> ASKING (read index: here, or of the leader)   +--> answered
 *                |       |                                          |
 *                |       v                                          |
 *                +--> CATCHING_UP (until the index is applied here) |
 *                        |                                          |
 *                        v                                          |
 *                     READING (on a reader) ------------------------+
 *
 * A read that would wait in CATCHING_UP for long is sent to the leader, in ASKING.
 *
 * A write that is too large for one entry of the log is IN_PARTS (large.h), each of which is a request.
 *
 * WRITING, ASKING, SEEKING and CATCHING_UP end at the deadline; FORWARDED a moment later, when the leader has
 * said whether it had begun; CLASSIFY and READING end when the reader does, which the deadline stops. */
enum request_phase {
    REQUEST_CLASSIFY,
    REQUEST_WRITING,
    REQUEST_FORWARDED,
    REQUEST_ASKING_HERE,
    REQUEST_ASKING_LEADER,
    REQUEST_SEEKING,
    REQUEST_CATCHING_UP,
    REQUEST_READING,
    REQUEST_IN_PARTS,
    REQUEST_ANSWERED,
};

/* One request. The caller embeds it, fills the first part and leaves it alone until DONE, which comes exactly
 * once on the loop, never inside replica_submit(). */
struct replica_request {
    const uint8_t *command; /* storage/command/command.h, already checked; kept until DONE */
    size_t len;
    enum read_level level; /* of commands that read */
    uint64_t freshness_us; /* READ_NONE on a follower: Q_CONFLICT "stale read" if the leader was last heard of
                              longer ago; 0: any age */
    bool freshness_strict; /* also if committed entries wait here, and the last one that was applied came that
                              much later than the leader took it */
    /* Until DONE, but for REQUESTS_WITHDRAW_MS; a statement on a reader is stopped then ("query timeout"). */
    uint64_t timeout_ms;
    uint64_t index_timeout_ms; /* READ_LINEARIZABLE: until the reading begins, if that is less; 0: not */
    uint64_t sql_timeout_ms;   /* of each reading statement, if that is less; 0: not */
    bool only_index; /* of a read that does not go through the log: it ends when this node may read, without a
                        result, and INDEX is applied here */
    bool version_0; /* the command is right by COMMAND_VERSION_0 alone: it does not say what its sender may do
                     */
    bool only_here; /* Q_NOT_LEADER instead of forwarding to the leader (the caller redirects) */
    /* Optional. For answers computed on a reader: called there with the result, so that turning rows into
     * reply bytes is not the loop's work. */
    void (*format)(struct replica_request *, const uint8_t *result, size_t n);
    /* Optional, with FORMAT: takes the rows of a large read on the reader (result_spill.h). A read whose
     * result is too large for the log is repeated at READ_LINEARIZABLE, which promises the same. */
    struct result_spill *spill;
    void (*done)(struct replica_request *, const struct replica_answer *);
    /* Optional: whether its client has left. What has not begun then is taken back, and ends
     * with Q_CLOSED or Q_TIMEOUT. */
    bool (*abandoned)(const struct replica_request *);
    /* Optional, of a command in parts: takes the STEP that runs it, and calls the DONE of that step. */
    void (*submit_last_step)(struct replica_request *, struct replica_request *step);

    /* Private to requests.c and origin.c. */
    struct list link;
    enum request_phase phase;
    struct requests *owner;
    uint64_t deadline_ms, index_deadline_ms, seek_until_ms;
    bool withdrawn;      /* FORWARDED: the leader was asked not to begin any more */
    bool sent_to_leader; /* to be read there; once is enough */
    struct {             /* the read that runs while the index is asked for */
        bool begun;
        enum request_phase asking; /* the phase before and after it */
        uint64_t index;            /* of its result; 0: there is none */
        bool answered;             /* while it ran */
        uint64_t needed;           /* the index of that answer; 0: it had none */
    } early;
    struct command decoded;
    bool is_decoded; /* by origin_apply(), for the next submit */
    bool reads;      /* without the log */
    bool only_reads; /* also if it goes through the log; of SQL of any mix known only with a SPILL */
    struct trials_command writing;
    struct rpc_call call;
    struct consensus_read asking;
    struct env_work work;
    struct buf result;
    struct replica_answer answer;
};

/* A wait for the end of a vacuum (cluster/vacuum/vacuum.h). */
struct vacuum_wait {
    /* FAILED NULL: the view of the replica says how it ended for each node. Comes once, not inside
     * replica_vacuum(). Q_NO_LEADER: no leader gives the turn; Q_BUSY another node has it; Q_CLOSED. */
    void (*done)(struct vacuum_wait *, const struct error *failed);
    /* Of the first member whose file could not be rewritten; NULL: there is none. Borrowed in DONE. */
    const char *failure;
    struct list link; /* private */
};

/* Sends the parts of a large or long request as requests of their own. */
struct request_sender {
    struct context *context;
    void (*submit)(void *ctx, struct replica_request *request);
    int (*vacuum)(void *ctx, struct vacuum_wait *wait, struct error *e); /* as replica_vacuum() */
};

#endif
