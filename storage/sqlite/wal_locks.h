/* wal_locks: the locks for the writer of a WAL and for its checkpoint, among the connections of this process.
 *
 * SQLite takes each of the two only for a moment. A node holds both in the file for as long as it runs
 * (env/database_guard.h), so its connections keep them in memory. That also saves two system calls for each
 * commit.
 *
 * Threads: any; one at a time for each user. */
#ifndef QUORATE_STORAGE_SQLITE_WAL_LOCKS_H
#define QUORATE_STORAGE_SQLITE_WAL_LOCKS_H

#include <sqlite3.h>
#include <stdatomic.h>

/* Memory of the caller, zeros at first; the fields are private. */
struct wal_locks {
    atomic_uint taken; /* by any user; a bit for each lock */
};

/* One connection. Memory of the caller, zeros at first. */
struct wal_locks_user {
    struct wal_locks *locks; /* read-only; NULL until it has joined */
    unsigned taken;          /* private */
};

/* Call it before the first xShmMap(). */
void wal_locks_join(struct wal_locks *l, struct wal_locks_user *u);
/* Call it at xShmUnmap(), if U has joined. */
void wal_locks_leave(struct wal_locks_user *u);
/* In place of xShmLock() of FILE, the database file of U. U need not have joined. */
int wal_locks_change(struct wal_locks_user *u, sqlite3_file *file, int first, int n, int flags);

#endif
