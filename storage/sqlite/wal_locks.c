#include "storage/sqlite/wal_locks.h"

#include <assert.h>
#include <stdbool.h>

#include "storage/sqlite/wal_index.h"

/* The writer's lock and the checkpoint's are the first two (https://www.sqlite.org/walformat.html). SQLite
 * takes them only exclusively. */
enum { HELD_LOCKS = 2 };

void wal_locks_init(struct wal_locks *l, sqlite3_file *holder)
{
    *l = (struct wal_locks){.holder = holder};
    pthread_mutex_init(&l->lock, NULL);
}

void wal_locks_close(struct wal_locks *l)
{
    assert(l->users == 0);
    pthread_mutex_destroy(&l->lock);
}

static int hold(sqlite3_file *holder)
{
    void volatile *region;
    int rc = holder->pMethods->xShmMap(holder, 0, WAL_INDEX_REGION_BYTES, 0, &region);

    if (rc == SQLITE_OK) {
        rc = holder->pMethods->xShmLock(holder, 0, HELD_LOCKS, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE);
    }
    if (rc != SQLITE_OK) {
        holder->pMethods->xShmUnmap(holder, 0);
    }
    /* After a plain SQLITE_BUSY of xShmMap(), SQLite would report an error of its locking protocol. */
    return rc == SQLITE_BUSY ? SQLITE_BUSY_RECOVERY : rc;
}

int wal_locks_join(struct wal_locks *l, struct wal_locks_user *u)
{
    if (u->locks != NULL) {
        return SQLITE_OK;
    }
    pthread_mutex_lock(&l->lock);
    int rc = l->users == 0 ? hold(l->holder) : SQLITE_OK;
    if (rc == SQLITE_OK) {
        l->users++;
        u->locks = l;
    }
    pthread_mutex_unlock(&l->lock);
    return rc;
}

static void release(struct wal_locks_user *u, unsigned bits)
{
    atomic_fetch_and(&u->locks->taken, ~(bits & u->taken));
    u->taken &= ~bits;
}

/* The holder leaves the shared memory before the last connection, which can then delete its file. */
void wal_locks_leave(struct wal_locks_user *u)
{
    struct wal_locks *l = u->locks;

    if (l == NULL) {
        return;
    }
    release(u, u->taken);
    u->locks = NULL;
    pthread_mutex_lock(&l->lock);
    if (--l->users == 0) {
        l->holder->pMethods->xShmLock(l->holder, 0, HELD_LOCKS, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
        l->holder->pMethods->xShmUnmap(l->holder, 0);
    }
    pthread_mutex_unlock(&l->lock);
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
