/* long_writes: the writes and migrations that take long on the leader. Every node can list them, and an
 * operator can end one until it is in the log.
 *
 * While there are any, the leader sends the list to all members several times a second. A node that has
 * forwarded such a write learns in this way that it should continue to wait.
 *
 * FRAME_LONG_WRITES, little-endian. A u8 count, then for each write:
 * u64 id, u8 stage, u64 age_ms, u8 is_inherited, blob account, blob sql. Then, to the end of the frame, the
 * u64 numbers of the receiver's calls that are long writes or their retries.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_LONG_WRITES_H
#define QUORATE_CLUSTER_REQUESTS_LONG_WRITES_H

#include "cluster/context/rpc.h"

enum {
    LONG_WRITES_MAX = 8,
    LONG_WRITES_CALLS_MAX = 256,
    LONG_WRITE_ACCOUNT_MAX = 72,
    LONG_WRITE_SQL_MAX = 200
};

enum long_write_stage {
    LONG_WRITE_WAITING,     /* for another long write, or for the write lock */
    LONG_WRITE_TRIAL,       /* the leader tries it; it delays only large writes */
    LONG_WRITE_TRANSACTION, /* in an open transaction, which has the write lock */
    LONG_WRITE_APPLYING,    /* it runs speculatively, or is in the log; other writes wait */
    LONG_WRITE_STAGES
};

/* "waiting", "trial", "transaction" or "applying". */
const char *long_write_stage_name(enum long_write_stage stage);

struct long_write_view {
    uint64_t id; /* below 2^53, and not 0 */
    enum long_write_stage stage;
    uint64_t age_ms;                      /* since it arrived at the leader, or since its BEGIN */
    char account[LONG_WRITE_ACCOUNT_MAX]; /* empty if there are no accounts */
    char sql[LONG_WRITE_SQL_MAX];         /* its statement, without values; a truncated text ends with ... */
    bool is_inherited;                    /* true if an earlier leader has written it to the log */
};

/* A long write on the leader. The caller embeds it, starts it zeroed, and sets the first part. */
struct long_write {
    enum long_write_stage (*stage)(struct long_write *);
    /* Ends the write, so that nothing of it is done. Returns false if it is too late for that. */
    bool (*end)(struct long_write *);
    uint64_t since_ms;
    uint64_t from, call; /* the node and the request that forwarded it; else 0 */
    uint64_t key;        /* a hash of its idempotency key and its request; 0 if it has no key */
    bool is_retry;       /* true if it waits for the write with its key; it is not shown */
    bool is_inherited;   /* as in struct long_write_view */

    /* Private. */
    struct list link;
    uint64_t id;
    char account[LONG_WRITE_ACCOUNT_MAX], sql[LONG_WRITE_SQL_MAX];
};

/* The owner provides the memory and sets CONTEXT; the rest starts zeroed. */
struct long_writes {
    struct context *context;

    /* Private. */
    struct list own;  /* struct long_write, oldest first */
    uint64_t last_id; /* 0 until the first write */
    uint64_t sent_ms; /* when a list was last sent that was not empty; 0 after an empty one */
    struct {          /* the last list of the leader */
        struct long_write_view write[LONG_WRITES_MAX];
        uint64_t call[LONG_WRITES_CALLS_MAX];
        unsigned count, calls;
        uint64_t leader, at_ms;
    } heard;
    struct metric gauge;
};

/* Call once the context has its rpc. */
void long_writes_init(struct long_writes *l);
void long_writes_metrics(struct long_writes *l, struct metrics *metrics);
void long_writes_tick(struct long_writes *l); /* call about every 50 ms */
/* Handles a FRAME_LONG_WRITES. Errors: Q_CORRUPT. */
[[nodiscard]] int long_writes_received(struct long_writes *l, uint64_t from, const uint8_t *body, size_t n,
                                       struct error *e);

/* Adds W to the list, unless it is there. ACCOUNT is copied. */
void long_writes_add(struct long_writes *l, struct long_write *w, struct cursor account);
/* Sets the statement of W, which is in the list. SQL is copied without its values. */
void long_write_set_sql(struct long_write *w, struct cursor sql);
/* TO, which is not in the list, takes the place and the content of FROM. */
void long_writes_move(struct long_write *from, struct long_write *to);
/* Removes W from the list, if it is there. */
void long_writes_remove(struct long_write *w);
static inline bool long_write_is_listed(const struct long_write *w)
{
    return w->id != 0;
}

/* True if another write in this node's own list has the key of W, and is not a retry. */
bool long_writes_has_first_of(const struct long_writes *l, const struct long_write *w);

/* The age of the oldest write in this node's own list, or 0. */
uint64_t long_writes_oldest_ms(const struct long_writes *l);

/* On any node: copies the leader's long writes, and returns their number. Those that make others wait come
 * first. */
unsigned long_writes_list(const struct long_writes *l, struct long_write_view ret_writes[LONG_WRITES_MAX]);
/* On any node: asks the leader to end the write with this ID. CALL needs its DONE and its TIMEOUT_MS, and
 * ends as after rpc_send(). Errors in its reply: Q_NOT_FOUND there is no such write; Q_CONFLICT it is in the
 * log; Q_NO_LEADER, Q_NOT_LEADER, Q_TIMEOUT, Q_UNKNOWN. */
void long_writes_end(struct long_writes *l, uint64_t id, struct rpc_call *call);
/* True if the leader runs the request that this node has sent as CALL, and it is a long write. */
bool long_writes_has_call(const struct long_writes *l, const struct rpc_call *call);
/* If a long write makes other writes wait, sets RET_WHY to Q_BUSY with its statement, account and age, and
 * returns true. WAITED_MS is how long the refused request has waited. */
bool long_writes_explain_wait(const struct long_writes *l, uint64_t waited_ms, struct error *ret_why);
/* The same for a long write, which also waits while another one is tried. */
bool long_writes_explain_trial(const struct long_writes *l, uint64_t waited_ms, struct error *ret_why);

/* True if a long write makes other writes wait. */
bool long_writes_delay_others(const struct long_writes *l);
/* True if the leader applies a long write of an earlier leader. */
bool long_writes_has_inherited(const struct long_writes *l);
/* True if the leader applies a long write, so that nothing else gets into the log. */
bool long_writes_block_log(const struct long_writes *l);

/* The time that a long write may run without a limit that somebody has chosen: ten minutes, and a second for
 * each megabyte of the database. */
uint64_t long_writes_patience_ms(const struct context *c);

#endif
