#include "storage/sqlite/wal_locks.h"

#include <stddef.h>

/* The writer's lock and the checkpoint's are the first two (https://www.sqlite.org/walformat.html). SQLite
 * takes them only exclusively. */
enum { HELD_LOCKS = 2 };

void wal_locks_join(struct wal_locks *l, struct wal_locks_user *u)
{
    u->locks = l;
}

static void release(struct wal_locks_user *u, unsigned bits)
{
    atomic_fetch_and(&u->locks->taken, ~(bits & u->taken));
    u->taken &= ~bits;
}

void wal_locks_leave(struct wal_locks_user *u)
{
    release(u, u->taken);
    u->locks = NULL;
}

static int take(struct wal_locks_user *u, unsigned bits)
{
    unsigned taken = atomic_load(&u->locks->taken);

    do {
        if ((taken & bits & ~u->taken) != 0) {
            return SQLITE_BUSY;
        }
    } while (!atomic_compare_exchange_weak(&u->locks->taken, &taken, taken | bits));
    u->taken |= bits;
    return SQLITE_OK;
}

/* A recovery of the WAL takes the checkpoint's lock and the next one in one call. */
int wal_locks_change(struct wal_locks_user *u, sqlite3_file *file, int first, int n, int flags)
{
    if (u->locks == NULL || first >= HELD_LOCKS) {
        return file->pMethods->xShmLock(file, first, n, flags);
    }
    unsigned bits = (((1U << n) - 1) << first) & ((1U << HELD_LOCKS) - 1);
    bool locks = (flags & SQLITE_SHM_LOCK) != 0;
    int rc = locks ? take(u, bits) : SQLITE_OK;

    if (rc == SQLITE_OK && first + n > HELD_LOCKS) {
        rc = file->pMethods->xShmLock(file, HELD_LOCKS, first + n - HELD_LOCKS, flags);
    }
    if (!locks || rc != SQLITE_OK) {
        release(u, bits);
    }
    return rc;
}
