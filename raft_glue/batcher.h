/* batcher: puts all waiting commands into one log entry, and returns each command's result.
 *
 * A batch holds at most BATCH_COMMANDS_MAX commands and BATCH_BYTES_MAX bytes, or one larger command. A few
 * batches are on their way at once; while they are, commands gather for the next (group commit). Clients that
 * are answered together write again together, but not at once: the first of them wait up to BATCHER_GATHER_US
 * for most of the others, as each entry costs every node as much as ten puts. The client of a transaction
 * takes longer to write again, so its COMMIT says for how many others it would wait. The queue in front is
 * bounded.
 *
 * A command's end is known exactly when an entry is applied at its index: of the same term, it is that
 * command's result; of another term, the command was never done. When leadership is lost and no entry decides
 * it within a grace time, its outcome is unknown.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_BATCHER_H
#define QUORATE_RAFT_GLUE_BATCHER_H

#include "raft_glue/member/consensus.h"
#include "storage/command/batch.h"
#include "storage/engine/store.h"

/* Why a command of COMMAND_VERSION_0 fails. */
#define BATCHER_OTHER_VERSION "a member has just been connected: try again; nothing was done"

struct batcher;
struct batcher_flight;

enum { BATCHER_GATHER_US = 2000, BATCHER_COMPANY_US = 5000 };

struct batcher_answer {
    struct error error;    /* Q_OK: RESULT holds the result. Q_NOT_LEADER: nothing was done. Q_UNKNOWN */
    const uint8_t *result; /* borrowed until done returns */
    size_t len;
    uint64_t index;
};

struct batcher_command {
    const uint8_t *bytes; /* kept until DONE */
    size_t len;
    void (*done)(struct batcher_command *, const struct batcher_answer *); /* never inside batcher_push() */
    uint8_t budget; /* what it may take (storage/command/batch.h), 0: as much as any; its entry allows what
                       one of its commands needs most */
    bool alone;     /* in an entry of its own */
    bool version_0; /* only in an entry of COMMAND_VERSION_0; else it fails with Q_BUSY */
    uint64_t cost;  /* bytes that it takes on the disk; 0: not known */
    /* 0, or how many commands it would like in its entry, with itself. It waits for them until the last entry
     * is twice as old as an entry takes, and at most BATCHER_COMPANY_US old. */
    uint32_t company;
    /* Private. */
    struct list link;              /* while it waits in the queue */
    struct batcher_flight *flight; /* while it is on its way */
    uint32_t position;             /* in its batch */
    uint64_t since_us;
};

struct batcher_config {
    struct env *env;
    struct consensus *consensus;
    unsigned inflight_max; /* batches that are not yet applied here */
    unsigned backlog_max;  /* entries that are not yet applied here: beyond it commands wait */
    uint64_t queue_bytes, queue_commands;
    uint64_t grace_ms; /* after losing leadership, until outcomes are called unknown */
    /* Asked only while room is short: whether a command is refused now, and with which error: 0 or its code.
     * NULL: any command at all. */
    int (*refuses)(void *ctx, const struct batcher_command *command, struct error *e);
    void *ctx;
};

/* What the batcher needs to know of the cluster. The owner sets it whenever it may have changed. */
struct batcher_conditions {
    uint8_t
        command_version; /* that all members know. An entry gets these, or those in force if they are later */
    bool keys_by_client; /* the cluster is new, and no option says whether it enforces foreign keys */
    bool short_of_room;  /* refuses() may refuse */
};

int batcher_new(const struct batcher_config *config, struct batcher **ret_batcher, struct error *e);
/* Pending commands get no callback. NULL is fine. */
void batcher_free(struct batcher *b);

/* Before the first poll: where the database is. POSITION is kept, and read for the header of each entry. */
void batcher_follow(struct batcher *b, const struct store_position *position);
void batcher_set_conditions(struct batcher *b, struct batcher_conditions conditions);
/* As they were set last. */
struct batcher_conditions batcher_conditions(const struct batcher *b);
/* This node must not write any more: polls do nothing from now on. */
void batcher_halt(struct batcher *b);

/* Errors (nothing was taken): Q_NOT_LEADER; Q_BUSY the queue is full; Q_TOO_BIG the command fits into no
 * entry; those of refuses(), which also end what waits already. */
int batcher_push(struct batcher *b, struct batcher_command *command, struct error *e);
/* Whether batcher_push() would take it now, but for the length of the queue. The same errors. */
int batcher_may(struct batcher *b, const struct batcher_command *command, struct error *e);
/* Forgets a pending command whose owner waits no longer: its DONE will not be called and its memory is free.
 * Returns what the owner can be told: Q_TIMEOUT: the command had not begun: nothing was done, nor will be;
 * Q_UNKNOWN: it is on its way, and the text says how far. */
int batcher_give_up(struct batcher *b, struct batcher_command *command, struct error *e);

/* Submits what may go, and fails what cannot succeed. Call after a change of leadership or of the applied
 * index; after batcher_push() a timer does, so that commands that arrive together share an entry. Returns 0,
 * or the time (env_now_us) at which the timer fires again: commands wait for others that will share their
 * entry. */
uint64_t batcher_poll(struct batcher *b);
/* Entry INDEX of TERM was applied; RESULTS holds one blob a command, in order (empty for other kinds of
 * entries). */
void batcher_applied(struct batcher *b, uint64_t index, uint64_t term, struct cursor results);
/* Whether commands wait for the results of entry INDEX. */
bool batcher_waits_for(const struct batcher *b, uint64_t index);
/* In place of batcher_applied(): the outcome of the commands in entry INDEX is unknown, for REASON. */
void batcher_doubt(struct batcher *b, uint64_t index, const char *reason);
/* What this node answers is not to be trusted any more: queued commands fail with Q_NOT_LEADER, those on
 * their way with Q_UNKNOWN. */
void batcher_abandon(struct batcher *b);
/* Fails everything: queued commands with Q_CLOSED, those on their way with Q_UNKNOWN. */
void batcher_stop(struct batcher *b);

/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *batcher_check_state(const struct batcher *b);
void batcher_metrics(struct batcher *b, struct metrics *metrics);

#endif
