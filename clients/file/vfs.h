/* vfs: makes SQLite open a database file stored in the cluster when it is given a link, a local text file
 * that names that database (link.h). The URI parameter quorate=NAME does the same without a link. The unix
 * VFS still handles all other files. It is patched in place, so the change survives sqlite3_shutdown(), and
 * no symbol of SQLite is replaced.
 *
 *     SQLite                       pages.h
 *     SHARED lock                  begin
 *     RESERVED lock or higher      reserve
 *     second phase of a commit     commit
 *     back to SHARED or none       roll back
 *
 * SQLite holds no lock between transactions, even with locking_mode = EXCLUSIVE. With a lock it would read
 * its own cache without calling the VFS, even after the connection has lost its lease, the right to write the
 * file (lease.h). In that mode the connection keeps the lease instead.
 *
 * The journal is a temporary file: only its own connection ever needs it. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_VFS_H
#define QUORATE_CLIENTS_FILE_VFS_H

#include "clients/file/vfs_host.h"

/* Patches the unix VFS of the SQLite library that HOST describes. *HOST need not outlive the call. A second
 * call for the same SQLite does nothing. Returns false if the process has too many copies of SQLite, or this
 * one has no unix VFS. */
bool vfs_install(const struct vfs_host *host);

#endif
