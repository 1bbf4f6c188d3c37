/* extension_copy: gives an SQLite an instance of an extension that it shares with no other.
 *
 * An extension keeps the functions of the SQLite that has loaded it last in a global variable, which it even
 * shares with other extensions. In a process with several SQLites, it would call one with the objects of
 * another. So it is loaded from a copy in memory, whose symbols bind only to the copy itself.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_SQLITE_EXTENSION_COPY_H
#define QUORATE_STORAGE_SQLITE_EXTENSION_COPY_H

/* Reports that this process is a host program, which may load extensions into an SQLite of its own. */
void extension_copy_expect_host(void);
/* True if the selected SQLite (dispatch.h) needs copies. */
bool extension_copy_is_needed(void);
/* As dlopen(). The connections of the selected SQLite share the copy, which stays until the process ends. */
void *extension_copy_open(const char *name);
/* True if the extension NAME registers its functions by direct calls of the system's SQLite, and not through
 * the table that it gets from the SQLite that loads it. */
bool extension_copy_calls_directly(const char *name);

#endif
