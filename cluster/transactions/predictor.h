/* predictor: learns which reads of deferred transactions are followed by a write. A transaction that will
 * write should take the write lock before it reads, because it then cannot have a conflict (early_lock.h).
 *
 *     read     identified by its account, its text without values, and that of the read before it. So
 *              transactions that begin with the same reads are told apart where they differ
 *     reader   a transaction that has ended without a write
 *     locked   a read needs a read lock, because a transaction has recently written to its table afterwards
 *     guarded  a read needs the write lock, because it has recently had a conflict
 *
 * Correctness does not depend on a prediction: the first write validates the earlier reads
 * (storage/transactions/open_transaction.h).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_PREDICTOR_H
#define QUORATE_CLUSTER_TRANSACTIONS_PREDICTOR_H

#include "base/buf.h"

enum {
    PREDICTOR_READERS = 8,        /* readers that must have run a new read before it counts as known */
    PREDICTOR_MIXED_READERS = 16, /* the same, among the last 64, if some of those have written */
    PREDICTOR_LOCKED = 1000,      /* a read stays locked for this many transactions */
    PREDICTOR_GUARDED = 20000,    /* a read stays guarded for this many transactions per conflict */
    PREDICTOR_READS_EACH = 64,    /* further different reads of a transaction have no prediction */
    PREDICTOR_SETS = 4096,
    PREDICTOR_WAYS = 4,
};

/* What the leader expects of a transaction. Of several reads, the highest value counts. */
enum prediction {
    PREDICT_READS,   /* it only reads: it releases the write lock if it holds it */
    PREDICT_MIXED,   /* many like it only read: it neither takes nor releases the write lock */
    PREDICT_UNKNOWN, /* it takes the write lock, unless it would wait long */
    PREDICT_RISKY,   /* MIXED, but guarded: it takes the lock, unless it would wait for a long statement */
    PREDICT_WRITES,  /* it takes the write lock */
};

/* Private. Starts zeroed. A new read replaces the least recently used one of its set. */
struct predictor {
    struct read_record {
        uint64_t key;
        uint64_t writers; /* a bit for each of the last SEEN transactions: set if it has written */
        uint32_t guarded; /* counts down PREDICTOR_GUARDED */
        uint16_t locked;  /* counts down PREDICTOR_LOCKED */
        uint8_t seen;
    } record[PREDICTOR_SETS][PREDICTOR_WAYS];
};

/* The reads of one transaction before its first write. Starts zeroed, except for ACCOUNT.
 */
struct predictor_trace {
    uint64_t account;

    /* Private. */
    struct traced_read {
        uint64_t key, shape; /* SHAPE: a hash of its text without values */
        uint32_t table;
    } read[PREDICTOR_READS_EACH];
    struct {
        uint64_t key, lock;
    } next[PREDICTOR_READS_EACH]; /* the reads of the current request */
    unsigned reads, nexts;
    uint64_t last_shape;
    bool will_write; /* true once a request has contained a write */
    bool keeps_lock; /* true once it has run a read that too few readers have run */
};

/* True if STEPS (steps.h) have a write before their transaction ends. */
bool predictor_sees_write(struct cursor steps);

/* Call once for each request of the transaction, with its remaining STEPS. */
void predictor_add_request(struct predictor *p, struct predictor_trace *trace, struct cursor steps);
/* The prediction for the current request. It can change while the request waits. */
enum prediction predictor_predict(struct predictor *p, const struct predictor_trace *trace);
/* Returns how many reads of the current request need a read lock, and their keys (read_locks.h). With
 * LOCKS_NEW_READS, a read that was never seen has one lock for all its values, so that others wait until the
 * first transaction has shown whether a write follows. */
unsigned predictor_locks(struct predictor *p, const struct predictor_trace *trace, bool locks_new_reads,
                         uint64_t ret_keys[PREDICTOR_READS_EACH]);
/* True if EARLIER has not written, and has run the latest new read of TRACE. Its end will then show whether
 * that read leads to a write. */
bool predictor_follows(const struct predictor_trace *trace, const struct predictor_trace *earlier);

/* Call at the first write of the transaction. */
void predictor_learn_write(struct predictor *p, struct predictor_trace *trace);
/* Call when the client has ended a transaction that only read. It counts as WEIGHT transactions. */
void predictor_learn_reader(struct predictor *p, const struct predictor_trace *trace, unsigned weight);
/* Call after a conflict. SQL is the read whose result has changed, or empty if that is not known. */
void predictor_learn_conflict(struct predictor *p, const struct predictor_trace *trace, struct cursor sql);

#endif
