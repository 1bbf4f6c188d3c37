/* dispatch: selects the SQLite that the calls of this folder reach, for each thread.
 *
 * Beside the built-in SQLite, a process can load the system's, which has written the databases and log
 * entries of earlier releases (docs/internals/decisions/0046-two-sqlites.md). So <sqlite3.h> turns each call
 * of storage/ into a call through a table (dispatch_table.h). Other folders reach only the linked SQLite.
 *
 * An object of one SQLite must never reach the other. So the owner of a connection remembers its SQLite, and
 * selects it around each use. Outside of those uses, a thread has the linked SQLite.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_SQLITE_DISPATCH_H
#define QUORATE_STORAGE_SQLITE_DISPATCH_H

#include "base/error.h"

enum which_sqlite {
    LINKED_SQLITE, /* the built-in one */
    LOADED_SQLITE, /* the system's */
    SQLITES,
};

/* Loads the system's SQLite, once, for the rest of the process. Errors: Q_NOT_FOUND there is none, it lacks a
 * function, or the program exports a part of another copy. */
[[nodiscard]] int dispatch_load(struct error *e);

enum which_sqlite dispatch_current(void);
/* Returns the previous selection. LOADED_SQLITE needs a successful dispatch_load(). */
enum which_sqlite dispatch_select(enum which_sqlite which);

static inline void dispatch_restore(const enum which_sqlite *before)
{
    dispatch_select(*before);
}

/* Selects WHICH until the end of the block. */
#define WITH_SQLITE(which)                                                                                   \
    __attribute__((cleanup(dispatch_restore), unused)) const enum which_sqlite selected_before =             \
        dispatch_select(which)

/* Returns the address of NAME, which the selected SQLite may export beside its interface, or NULL. */
void *dispatch_find(const char *name);

#endif
