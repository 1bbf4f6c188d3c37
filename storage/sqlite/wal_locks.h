/* wal_locks: keeps other programs from writing to a database in WAL mode. They can still read it.
 *
 * SQLite has one lock for the writer of a WAL and one for its checkpoint, and takes each only for a moment.
 * This module holds both for as long as any connection of this process uses the WAL, so another program gets
 * "database is locked". Among the connections of this process it keeps the two locks in memory, which also
 * saves two system calls for each commit.
 *
 * Threads: any; one at a time for each user. */
#ifndef QUORATE_STORAGE_SQLITE_WAL_LOCKS_H
#define QUORATE_STORAGE_SQLITE_WAL_LOCKS_H

#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>

/* Memory of the caller; the fields are private. */
struct wal_locks {
    sqlite3_file *holder;
    atomic_uint taken;    /* by any user; a bit for each lock */
    pthread_mutex_t lock; /* guards USERS, and the shared memory of HOLDER */
    unsigned users;
};

/* One connection. Memory of the caller, zeros at first; the fields are private. */
struct wal_locks_user {
    struct wal_locks *locks; /* NULL until it has joined */
    unsigned taken;
};

/* HOLDER is the database file, opened by a Unix VFS for no connection. It is kept. */
void wal_locks_init(struct wal_locks *l, sqlite3_file *holder);
void wal_locks_close(struct wal_locks *l); /* all users have left */

/* Call it before each xShmMap(). Returns SQLite's code: a kind of SQLITE_BUSY while another program writes.
 */
int wal_locks_join(struct wal_locks *l, struct wal_locks_user *u);
/* Call it before xShmUnmap(). U need not have joined. */
void wal_locks_leave(struct wal_locks_user *u);
/* In place of xShmLock() of FILE, the database file of U. U need not have joined. */
int wal_locks_change(struct wal_locks_user *u, sqlite3_file *file, int first, int n, int flags);

#endif
