/* lease: the right of one connection to write a file. A background thread renews the lease during a long
 * transaction. The cluster checks the lease with each write, so no clock decides what is committed.
 *
 *     none ── take ──> held ── commit ──> kept ── 50 ms ──> none
 *       ^───── end ─────'│^───── take ─────'
 *                        `── rest ──> idle ── 5 s, or another writer asks ──> none
 *
 * A connection whose transactions follow each other closely keeps the lease between them, and so needs one
 * log entry for each, not two. After two empty transactions it keeps the lease *idle*, and further ones need
 * no entry. They only read that the lease is still idle: another writer must first mark it as asked for, and
 * then wait 10 s. The thread waits for that mark, and then ends the lease, or renews it in a transaction.
 *
 * A child of fork() has no lease. One thread at a time, except lease_stop(). */
#ifndef QUORATE_CLIENTS_FILE_LEASE_H
#define QUORATE_CLIENTS_FILE_LEASE_H

#include <pthread.h>

#include "clients/file/calls.h"

/* What a commit does with the write lease: releases it, keeps it briefly in case another transaction follows,
 * or holds it until the connection releases it. The numbers are the values of `keep` in store.sql. */
enum lease_keep { LEASE_END, LEASE_KEEP, LEASE_HOLD };

/* The lease of one connection. Initialize it with zeros, and set the field CALLS. */
struct lease {
    struct calls *calls;
    /* The random id under which this connection last requested the write lease. Other modules may read it. */
    int64_t last;
    /* ADVICE is LEASE_KEEP if this transaction began soon after the previous commit: another will probably
     * follow, so the commit should not release the write lease. Other modules may read this field. */
    enum lease_keep advice;
    unsigned generation;
    /* The lease was last taken at TAKEN_MS, and the last commit ended at ENDED_MS. To give other writers a
     * turn, the connection does not request the lease before YIELD_MS. */
    uint64_t taken_ms, ended_ms, yield_ms;
    uint64_t sure_ms; /* Until this time, the connection trusts its write lease without asking the cluster. */
    uint64_t rested_ms; /* when the last transaction ended, if it was empty; otherwise 0 */
    bool can_be_idle;   /* false if the file has the procedures of 0.6.0 or earlier */
    pthread_t thread;
    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t changed;
    /* IS_KEPT is true if the connection has the lease, but no transaction. IS_IDLE stays true during a
     * transaction, until that writes to the cluster. */
    bool runs, stops, is_kept, is_idle;
    unsigned idle_uses;     /* how many transactions the idle lease has served */
    uint64_t idle_again_ms; /* Before this time the lease does not become idle, because others want it. */
    /* True if the cluster may have uncommitted pages, which are discarded if the write lease ends. */
    bool has_sent;
    /* OWNER is the id under which the connection has the write lease, or 0 if it has no lease. */
    int64_t owner, tag;
    /* The lease must be renewed or ended at DUE_MS. The renewal thread sleeps until WAKE_MS. */
    uint64_t due_ms, wake_ms;
};

/* Acquires the write lease for a transaction that has read the file as of the commit TAG. If the connection
 * still holds the lease, confirms it, and releases it if that fails. Errors: Q_BUSY if another writer has the
 * lease; Q_CONFLICT if there is a newer commit; those of calls_send(). */
[[nodiscard]] int lease_take(struct lease *l, int64_t tag, struct error *e);
/* Call this before sending pages to the cluster. Acquires the write lease again if lease_stop() has released
 * it at exit, because a later exit handler of the program may still commit. Errors: those of lease_take(). */
[[nodiscard]] int lease_use(struct lease *l, int64_t tag, struct error *e);
/* True if the connection can rely on its write lease without asking the cluster: either the last commit
 * reserved the lease for the next transaction, or the cluster has confirmed the lease recently. */
bool lease_is_sure(struct lease *l);
/* Updates the write lease L after a commit. TAG is the commit's random id. L->calls must still contain the
 * cluster's response to the commit. */
void lease_committed(struct lease *l, enum lease_keep asked, int64_t tag);
/* Updates L from the response of the procedure read.head in L->calls, whose request began at SENT_MS. */
void lease_confirm(struct lease *l, uint64_t sent_ms);
/* Ends a transaction that has sent no pages: releases the lease, or keeps it idle. */
void lease_rest(struct lease *l);
/* Releases the write lease, if the connection has it. If no node answers, the lease expires by itself. */
void lease_end(struct lease *l);
/* Stops the thread that renews the write lease, and releases the lease. If the transaction has sent pages,
 * the lease is left to expire instead, so that the transaction can still commit. */
void lease_stop(struct lease *l);

#endif
