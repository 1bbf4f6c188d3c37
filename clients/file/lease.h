/* lease: the right of one connection to write a file. A thread of its own renews the lease during a long
 * transaction. The cluster checks the lease with each write, so no clock decides what is committed.
 *
 *     none ── take ──> held ── commit ──> kept ── 50 ms ──> none
 *       ^───── end ─────' ^───── take ─────'
 *
 * A connection whose transactions follow each other closely keeps the lease between them, and so needs one
 * log entry for each, not two. A child of fork() has no lease. One thread at a time, but for lease_stop(). */
#ifndef QUORATE_CLIENTS_FILE_LEASE_H
#define QUORATE_CLIENTS_FILE_LEASE_H

#include <pthread.h>

#include "clients/file/calls.h"

/* What a commit asks for; the numbers are those of store.sql. */
enum lease_keep { LEASE_END, LEASE_KEEP, LEASE_HOLD };

/* Begins as zeros with CALLS set. */
struct lease {
    struct calls *calls;
    int64_t last;           /* to be read: the owner that the last lease_take() has drawn or kept */
    enum lease_keep advice; /* to be read: LEASE_KEEP if its transaction closely follows a commit */
    unsigned generation;
    uint64_t taken_ms, ended_ms, yield_ms; /* no lease is asked for before YIELD_MS */
    uint64_t sure_ms;                      /* until when a lease that is held needs no confirmation */
    pthread_t thread;
    pthread_mutex_t mutex; /* for the rest */
    pthread_cond_t changed;
    bool runs, stops, is_kept;
    int64_t owner, tag;       /* OWNER 0: there is no lease */
    uint64_t due_ms, wake_ms; /* when to renew or end it; until when the thread waits */
};

/* For a transaction on the state TAG. A lease that is still held is confirmed, or ends. Errors: Q_BUSY
 * another writer has it; Q_CONFLICT there is a newer state; those of calls_send(). */
int lease_take(struct lease *l, int64_t tag, struct error *e);
/* True if the lease is kept, or held and lately confirmed. */
bool lease_is_sure(struct lease *l);
/* After the commit of TAG, whose answer CALLS still has. */
void lease_committed(struct lease *l, enum lease_keep asked, int64_t tag);
/* Ends a lease that is held or kept. If no node answers, it runs out. */
void lease_end(struct lease *l);
/* Ends the thread, and a lease that is kept. A lease that is held stays, without renewals. */
void lease_stop(struct lease *l);

#endif
