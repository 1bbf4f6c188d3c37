/* open_reads: the queries that threads of the host program have left open between two batches of rows
 * (readers.h). If one is in the way of a checkpoint or a swap, or the node stops, this module's own thread
 * drains it into a buffer, from which the program takes the remaining rows later.
 *
 *     IDLE <--> BUSY --> ENDED
 *
 * Only the thread that has made a read BUSY uses its query. An ENDED read holds nothing in the store.
 *
 * Threads: any, unless a function says otherwise; one at a time for each read. */
#ifndef QUORATE_NODE_HOST_OPEN_READS_H
#define QUORATE_NODE_HOST_OPEN_READS_H

#include "node/host/caller_files.h"

enum { OPEN_READS_BATCH_BYTES = 16 * 1024 }; /* it fits the processor's first cache */

struct open_query;

struct open_reads {
    _Atomic uint64_t disk_needed; /* the owner keeps this up to date, for caller_file_new() */

    /* Private. */
    struct caller_files *files;
    pid_t process;
    _Atomic uint64_t end_by_ms; /* when the node stops: the deadline for all reads; otherwise 0 */
    pthread_mutex_t lock;       /* guards what follows, and the state of each read */
    pthread_cond_t work, drained;
    struct list reads; /* those that have not ENDED */
    bool has_thread;
    pthread_t thread;
};

/* FILES is kept. */
void open_reads_init(struct open_reads *all, struct caller_files *files);
void open_reads_close(struct open_reads *all);
/* Call it when readers_must_drain() has become true for a query. */
void open_reads_wake(struct open_reads *all);
/* Ends all reads, within about a second. Each keeps up to 4 MiB of further rows in memory. No call of
 * open_read_new() may run or follow. Call it before caller_files_end(). */
void open_reads_end(struct open_reads *all);

struct open_read;

/* Takes QUERY and the bytes of its COMMAND. TIMEOUT_MS limits each batch. Without memory or a thread, it
 * closes QUERY, leaves COMMAND, and returns NULL. */
struct open_read *open_read_new(struct open_reads *all, struct open_query *query, struct buf *command,
                                uint64_t timeout_ms);
/* Discards the remaining rows. Accepts NULL. Call it before open_reads_close(). */
void open_read_free(struct open_read *read);

struct open_rows {
    struct buf bytes;         /* rows and their end (result.h); empty after the last batch */
    struct caller_file *file; /* that BYTES refer to (result_spill.h), or NULL */
    int code;                 /* SQLite's, with the error Q_SQL */
};

/* Returns the next batch, or ALL_ROWS that remain; the caller owns them. It stops if *CANCEL is set; CANCEL
 * may be NULL. Errors: Q_SQL; Q_TIMEOUT it was cancelled; Q_CLOSED; Q_BUSY the database was replaced;
 * failures of this node. */
[[nodiscard]] int open_read_next(struct open_read *read, bool all_rows, const volatile int *cancel,
                                 struct open_rows *ret_rows, struct error *e);

#endif
