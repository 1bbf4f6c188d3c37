/* read_stop: stops a statement at its next read of a file. No progress handler runs inside one instruction of
 * SQLite, and some instructions read much and write nothing: count(*), DROP TABLE without secure_delete, the
 * merge of a sort, and the rollback of a statement.
 *
 * The read fails with SQLITE_IOERR_READ, and SQLite rolls the whole transaction back. The caller knows that
 * it has asked for the stop, and must not take that error for a fault of the disk.
 *
 * Threads: each has a condition of its own, and none at first. */
#ifndef QUORATE_STORAGE_SQLITE_READ_STOP_H
#define QUORATE_STORAGE_SQLITE_READ_STOP_H

/* Until read_stop_end(), this thread's reads fail if ENDS returns true. Once it has, it must go on so. */
void read_stop_begin(bool (*ends)(void *ctx), void *ctx);
void read_stop_end(void);
/* Call before a read. True if it must fail. */
bool read_stop_is_due(void);

#endif
