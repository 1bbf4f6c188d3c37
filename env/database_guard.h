/* database_guard: holds SQLite's locks on the files of a node's database, also while no connection is open,
 * so that other programs can read the database and do nothing else.
 *
 * SQLite locks the database file and the *WAL index* (`-shm`), but opens and deletes the WAL and its index by
 * name. So the guard holds:
 *
 *   1. A shared lock on the database file. No other program is then the last connection, which checkpoints
 *      and deletes the WAL and its index when it closes.
 *   2. The locks for writing and for checkpoints in the WAL index. Another program gets "database is locked".
 *      The node's own connections keep these two locks in memory (storage/sqlite/wal_locks.h).
 *   3. The same locks on a file that replaces one of the two, before it gets the name.
 *   4. The same locks on a file that has lost its name, until no program uses it. Such a program may have the
 *      present WAL open.
 *
 * The locks belong to the guard's descriptors (F_OFD_SETLK), so no other close() releases them.
 *
 * Functions that return an int return 0 or an errno; EAGAIN means that another program holds the lock.
 *
 * Threads: any. Calls block on the disk, but never wait for another program. */
#ifndef QUORATE_ENV_DATABASE_GUARD_H
#define QUORATE_ENV_DATABASE_GUARD_H

#include <limits.h>
#include <pthread.h>

#include "base/list.h"

struct guarded_file;

/* Memory of the caller; the fields are private. */
struct database_guard {
    const char *dir;
    pthread_mutex_t lock;
    char index_path[PATH_MAX + sizeof "-shm"];
    struct list files;
    unsigned users;                    /* the node's connections that use the WAL index */
    const struct guarded_file *mapped; /* the WAL index that they use */
    bool bars_others;                  /* true while no locked index has the name */
};

/* DIR is kept, and may be filled in later. */
void database_guard_init(struct database_guard *g, const char *dir);
void database_guard_close(struct database_guard *g);
/* Releases all locks. No connection may be open. */
void database_guard_release(struct database_guard *g);

/* Locks DIR/db.sqlite and its WAL index, which it creates if necessary. */
int database_guard_take(struct database_guard *g);
/* Call these before a connection maps the WAL index, and when it has unmapped it. The first connection
 * rebuilds the index from the WAL, because another program may have left an outdated one. */
int database_guard_join(struct database_guard *g);
void database_guard_leave(struct database_guard *g);
/* Call these before a connection of the node asks for the exclusive lock, and before it gives up its shared
 * lock afterwards. */
void database_guard_suspend(struct database_guard *g);
void database_guard_resume(struct database_guard *g);

/* Locks the file at PATH, which the caller then renames to DIR/db.sqlite. */
int database_guard_add_database(struct database_guard *g, const char *path);
/* Replaces the WAL index by an empty, locked file. No connection may be open. Delete the WAL after this call:
 * a program that has an earlier index then also has the earlier WAL. */
int database_guard_replace_index(struct database_guard *g);

/* True if the node's connections use a WAL index that is no longer at its path. Another program may then have
 * written to the WAL. */
bool database_guard_index_is_lost(struct database_guard *g);
/* Keeps other programs from opening the database while the index at its path is missing or not locked. Call
 * it as soon as a file of DIR is deleted or renamed. Does nothing while another thread uses G. */
void database_guard_check_index(struct database_guard *g);
/* As database_guard_check_index(); call it periodically. It also creates and locks the index. Returns true if
 * the connections must be reopened to use that one. */
bool database_guard_renew_index(struct database_guard *g);
/* Closes the files that have lost their name and are not in use. Freeing their blocks takes time. */
void database_guard_sweep(struct database_guard *g);

#endif
