/* batcher: puts all waiting commands into one log entry, and returns each command's result.
 *
 * It is the only way of a command into the log, and it appends an entry only if exactly these commands have
 * run on exactly the state before them:
 *
 *     queue ──> one batch runs speculatively ──> is appended ──> is applied ──> DONE
 *       ^          |    `── a command passes a limit ──> its DONE
 *       `──────────'  the other commands; all, if another entry has taken the index
 *
 * The run adds one field to the entry: its refusals (storage/command/refusals.h).
 *
 * A batch runs behind this leader's pending entries. It waits until any other entry is applied.
 *
 * A batch holds at most BATCH_COMMANDS_MAX commands and BATCH_BYTES_MAX bytes, or one larger command. A few
 * batches are in flight at a time; meanwhile commands collect in a bounded queue for the next one (group
 * commit).
 *
 * Each entry costs every node as much as ten puts, so the batcher may delay a batch. Clients that are
 * answered together tend to write again at about the same time: the first commands wait up to
 * BATCHER_GATHER_US for most of the others. The client of a transaction takes longer to write again, so its
 * COMMIT states how many commands it wants to wait for.
 *
 * A long command has an entry of its own, and no entry follows until it is applied. The commands that wait
 * meanwhile are still in the queue, so at their timeout it is known that nothing was done.
 *
 * The outcome of a command is known when an entry is applied at its index. If that entry has the batch's
 * term, it has the command's result; otherwise the command was never executed. If the node loses leadership
 * and no entry is applied at that index within a grace period, the outcome is unknown.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_BATCHER_H
#define QUORATE_RAFT_GLUE_BATCHER_H

#include "raft_glue/member/consensus.h"
#include "storage/command/batch.h"
#include "storage/engine/store.h"

struct batcher;
struct batcher_batch;

enum { BATCHER_GATHER_US = 2000, BATCHER_WAIT_MAX_US = 5000, BATCHER_TIME_MS = 60000 };

struct batcher_answer {
    struct error error; /* Q_OK: RESULT is set. Q_NOT_LEADER: nothing was done. Q_UNKNOWN: it may be done */
    const uint8_t *result; /* borrowed until done returns */
    size_t len;
    uint64_t index;
    const struct write_cost
        *over_limit; /* borrowed; NULL unless the command has passed a limit in its speculative run */
};

struct batcher_command {
    const uint8_t *bytes; /* kept until DONE */
    size_t len;
    void (*done)(struct batcher_command *, const struct batcher_answer *); /* never inside batcher_push() */
    uint64_t term;        /* it gets Q_NOT_LEADER unless its entry has this term; 0: any */
    uint64_t time_ms;     /* the limit of its speculative run; 0: BATCHER_TIME_MS */
    uint64_t allowed_ms;  /* for batcher_allowed_ms() */
    bool saves;           /* true if it needs an entry of its own with BATCH_SAVES */
    bool is_long;         /* true if applying it may take long (BATCH_LONG) */
    bool ignores_options; /* true if it needs an entry of its own, with the default limits */
    bool is_chained;      /* true if it does not count for batcher_unchained_index() */
    /* The number of commands, itself included, that the command wants in its entry; 0: any. It waits for them
     * until the last entry is twice as old as the mean time of an entry, and at most BATCHER_WAIT_MAX_US
     * old. */
    uint32_t wanted_commands;
    /* Read-only. */
    uint64_t cost; /* bytes of disk space that it needs; 0 unless it has run while the disk is short */
    /* Private. */
    bool alone;                  /* true if it needs an entry of its own */
    struct list link;            /* while it waits in the queue */
    struct batcher_batch *batch; /* its batch, while that runs or is in the log */
    uint32_t position;           /* index in its batch */
    uint64_t since_us;
};

/* An entry that must run speculatively. Its pointers are valid until batcher_ran(). */
struct batcher_run {
    struct store_entry entry;
    bool ignores_options; /* as its command */
    /* As in struct speculative_limits. */
    bool has_no_client;
    const uint64_t *command_ns;
    struct buf *refusals;
    const atomic_bool *ends;
};

struct batcher_config {
    struct env *env;
    struct consensus *consensus;
    unsigned inflight_max; /* limit of the batches that are not yet applied here */
    uint64_t queue_bytes, queue_commands;
    uint64_t grace_ms; /* time from the loss of leadership until outcomes are reported as unknown */
    uint16_t lease_ms; /* as in struct batch */
    /* Called only with MAY_REFUSE. Returns 0, or the error with which COMMAND is refused now. With
     * COMMAND NULL, returns an error if some commands may be refused. */
    int (*refuses)(void *ctx, const struct batcher_command *command, struct error *e);
    /* Called before each run; may be NULL. Returns true if it has set other conditions. */
    bool (*renews_conditions)(void *ctx);
    void (*run)(void *ctx, const struct batcher_run *run); /* starts it; the owner then calls batcher_ran() */
    uint64_t (*time_ms)(void *ctx); /* returns the Unix time of the next entry; NULL: env_wall_ms() */
    uint64_t (*instructions_max)(void *ctx); /* returns the limit of the next entry (batch.h); may be NULL */
    void *ctx;
};

/* The state of the cluster that the batcher depends on. The owner sets it whenever it may have changed. */
struct batcher_conditions {
    /* The highest command version that all members support. An entry gets the highest of this version, the
     * database's, and COMMAND_VERSION_MIN. */
    uint8_t command_version;
    bool keys_by_client; /* true if the cluster is new, and no option sets whether it enforces foreign keys */
    uint8_t pinned_sqlite; /* as in struct batch */
    bool may_refuse;       /* true if a disk may not keep a write, so that refuses() is called */
};

[[nodiscard]] int batcher_new(const struct batcher_config *config, struct batcher **ret_batcher,
                              struct error *e);
/* Pending commands get no callback. Accepts NULL. */
void batcher_free(struct batcher *b);

/* Call it before the first poll. POSITION is the database's; it is kept, and read for each entry's header. */
void batcher_set_position(struct batcher *b, const struct store_position *position);
void batcher_set_conditions(struct batcher *b, struct batcher_conditions conditions);
/* Returns the conditions that were set last. */
struct batcher_conditions batcher_conditions(const struct batcher *b);
/* Stops the run, and makes all later polls do nothing. Call it when this node must not write any more. */
void batcher_halt(struct batcher *b);

/* Queues COMMAND. Errors (nothing was queued): Q_NOT_LEADER; Q_BUSY the queue is full; Q_TOO_BIG the command
 * fits into no entry; those of refuses(), with which queued commands can fail too. */
[[nodiscard]] int batcher_push(struct batcher *b, struct batcher_command *command, struct error *e);
/* Returns the error that batcher_push() would return now, except that it ignores the length of the queue. */
[[nodiscard]] int batcher_check(struct batcher *b, const struct batcher_command *command, struct error *e);
/* Cancels the wait for a pending command: its DONE is not called, and its memory belongs to the owner again.
 * Returns the error for the client. Q_TIMEOUT: the command was still queued, and is never executed.
 * Q_UNKNOWN: it runs, or is in the log; the text states whether it is committed. */
[[nodiscard]] int batcher_cancel(struct batcher *b, struct batcher_command *command, struct error *e);

/* The index of the last entry with a command that is not chained, also if it still runs; 0 if there was none.
 */
uint64_t batcher_unchained_index(const struct batcher *b);
/* Lets the queued commands go without waiting for others, because none will come before they are applied. */
void batcher_hurry(struct batcher *b);

/* Encodes a write that changes no row. */
void batcher_put_empty_write(struct buf *command);
/* Queues an entry without a client's command, so that its header takes effect; unless one is under way. */
void batcher_write_header(struct batcher *b);
bool batcher_writes_header(const struct batcher *b);

/* The run has ended with OUTCOME, which is NULL after a failure of this node. Returns true if its entry was
 * appended. The owner polls afterwards. */
bool batcher_ran(struct batcher *b, const struct speculative_outcome *outcome);
/* True if COMMAND is the only one of the entry that runs. NULL stands for one that was cancelled. */
bool batcher_runs_alone(const struct batcher *b, const struct batcher_command *command);
/* Stops the run, and puts its commands back into the queue. Returns false if there is none. */
bool batcher_stop_run(struct batcher *b);
/* The most time that the command at POSITION of the last run may get anywhere: its TIME_MS, or its ALLOWED_MS
 * if that is more. SPECULATIVE_NO_COMMAND has all time. */
uint64_t batcher_allowed_ms(const struct batcher *b, uint32_t position);
/* Stops the run, if there is one, as if the command at POSITION had passed a limit with COST. */
void batcher_refuse_running(struct batcher *b, uint32_t position, const struct write_cost *cost);
/* The last index of the log, or that of the entry that runs. */
uint64_t batcher_last_index(const struct batcher *b);

/* Starts the batch that is due, and fails the commands that cannot succeed. Call it after a change of
 * leadership or of the applied index. After batcher_push() a timer calls it, so that commands that arrive
 * together share an entry. If commands wait for others, returns the time (env_now_us) of the next poll;
 * otherwise 0. */
uint64_t batcher_poll(struct batcher *b);
/* Completes the commands of entry INDEX of TERM, which was applied. RESULTS holds one blob for each command,
 * in order; it is empty for other kinds of entries. */
void batcher_applied(struct batcher *b, uint64_t index, uint64_t term, struct cursor results);
/* The index of the entry with BATCH_LONG that this node has written in the term in which it leads, until that
 * entry has its results; else 0. */
uint64_t batcher_long_index(const struct batcher *b);
/* True if there is such an entry, or if a long command runs. */
bool batcher_has_long(const struct batcher *b);
/* True if commands wait for the results of entry INDEX. */
bool batcher_waits_for(const struct batcher *b, uint64_t index);
/* Instead of batcher_applied(): fails the commands of entry INDEX with Q_UNKNOWN and REASON. */
void batcher_fail_unknown(struct batcher *b, uint64_t index, const char *reason);
/* Fails the commands in the log with Q_UNKNOWN, and the others with Q_NOT_LEADER. Call it when this node's
 * results cannot be trusted any more. */
void batcher_abandon(struct batcher *b);
/* Fails the commands in the log with Q_UNKNOWN, and the others with Q_CLOSED. */
void batcher_stop(struct batcher *b);

/* The number of commands that wait for their DONE. It visits each of them. */
uint64_t batcher_commands(const struct batcher *b);
/* Returns a static text that names a broken invariant, or NULL if all hold. Call it between two events. */
const char *batcher_check_state(const struct batcher *b);
void batcher_metrics(struct batcher *b, struct metrics *metrics);

#endif
