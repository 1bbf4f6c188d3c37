/* vfs_layer: an SQLite VFS, with its files, that forwards every call to another VFS. It is the base for
 * layers that replace a few methods. It can record the cause of a file failure: SQLite itself only reports
 * "disk I/O error", and also uses "database or disk is full" for other causes (a table that has run out of
 * row ids). */
#ifndef QUORATE_STORAGE_SQLITE_VFS_LAYER_H
#define QUORATE_STORAGE_SQLITE_VFS_LAYER_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "storage/sqlite/dispatch.h"

/* The opcodes for xFileControl() that only our layers know are above this. */
enum { VFS_LAYER_OWN_CONTROLS = 0x51000000 };
/* An opcode for xFileControl(), with a bool *: a layer that encrypts reports whether the file is
 * encrypted. */
enum { VFS_LAYER_IS_ENCRYPTED = 0x51454e43 };
/* An opcode for xFileControl(), with a bool *: the node's VFS reports whether the WAL index (`-shm`) that the
 * connections use was deleted or replaced. */
enum { VFS_LAYER_LOST_WAL_INDEX = 0x514c5749 };

/* The last failure that was returned to SQLite; RC is SQLITE_OK if there was none. */
struct file_failure {
    int rc, errno_value;
    bool no_space;         /* true if only space for new data was lacking; existing data is intact */
    uint64_t failed_reads; /* since the layer was made; never cleared */
    char text[384];        /* operation, offset, file, and the system's message */
};

/* First member of an object from vfs_layer_new(), so the object has the address of its VFS. */
struct vfs_layer {
    sqlite3_vfs vfs; /* its methods may be replaced before a connection uses it */
    sqlite3_vfs *under;
    enum which_sqlite sqlite; /* in which it is registered */
    size_t file_bytes;
    char name[48];                                  /* for sqlite3_open_v2() */
    sqlite3_io_methods with_shared_memory, without; /* for its files; chosen to match the file below */
    struct file_failure *failure;                   /* of one connection's files; NULL if not recorded */
};

/* First member of the layer's files. */
struct vfs_layer_file {
    sqlite3_file base;
    sqlite3_file *below;
    struct vfs_layer *layer;
    const char *name; /* owned by SQLite, outlives the file; NULL for a temporary file */
};

typedef int vfs_layer_opens(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                            int *ret_flags);

/* Allocates a zeroed object of BYTES that starts with a layer, and registers the layer. UNDER is the name of
 * the VFS below (NULL for SQLite's own), which must stay registered. The layer gets a unique name that
 * contains KIND. A file takes FILE_BYTES in addition to the file below. OWN has the file methods to replace;
 * those that are NULL are forwarded. Errors: Q_NOT_FOUND there is no VFS of that name; Q_NOMEM. */
[[nodiscard]] int vfs_layer_new(size_t bytes, const char *under, const char *kind, vfs_layer_opens *open,
                                size_t file_bytes, const sqlite3_io_methods *own,
                                struct vfs_layer **ret_layer, struct error *e);
/* Unregisters and frees the object; no connection may use it any more. Accepts NULL. */
void vfs_layer_free(struct vfs_layer *l);

/* Makes NAME, a VFS of the linked SQLite, known to the loaded one under the same name. Both then reach the
 * files through the same code, so neither drops the other's POSIX locks. Errors: as vfs_layer_new(). */
[[nodiscard]] int vfs_layer_new_bridge(const char *name, struct vfs_layer **ret_layer, struct error *e);

/* Creates a layer for one connection. Its clock shows the time that was set, 0 at first, and it records file
 * failures. One thread at a time may use the connection, and vfs_layer_set_clock() counts as use. The caller
 * calls vfs_layer_free(). UNDER and errors: as vfs_layer_new(). */
[[nodiscard]] int vfs_layer_new_clock(const char *under, struct vfs_layer **ret_layer, struct error *e);
/* Sets the clock to a Unix time in ms. SQLite reads it once per statement. Later times than the year 9999 are
 * clamped to its last ms, because SQLite's date functions support none. */
void vfs_layer_set_clock(struct vfs_layer *clock, uint64_t time_ms);
/* Gets and clears the last failure of DB's files; its RC is SQLITE_OK if there was none. Returns false if the
 * VFS of DB does not record failures. */
bool vfs_layer_take_failure(sqlite3 *db, struct file_failure *ret_failure);

/* Opens the file below, whose memory follows the first FILE_BYTES of FILE. */
int vfs_layer_open(struct vfs_layer *l, const char *name, struct vfs_layer_file *file, int flags,
                   int *ret_flags);
/* Opens the file below directly in the memory of FILE, so that its calls bypass the layer. */
int vfs_layer_pass(struct vfs_layer *l, const char *name, sqlite3_file *file, int flags, int *ret_flags);

/* Opens a new temporary file of VFS. Returns SQLite's code. */
int vfs_layer_open_temporary(sqlite3_vfs *vfs, sqlite3_file **ret_file);
/* Closes, deletes and frees it. Accepts NULL. */
void vfs_layer_close_temporary(sqlite3_file *file);

#endif
