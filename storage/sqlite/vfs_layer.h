/* vfs_layer: an SQLite VFS that stands on another and passes everything on, and files that do the same: the
 * ground for those that change a few of the methods. It can remember how the disk failed its files: SQLite
 * itself only says "disk I/O error", and "database or disk is full" for other things as well (a table that
 * has run out of row ids). */
#ifndef QUORATE_STORAGE_SQLITE_VFS_LAYER_H
#define QUORATE_STORAGE_SQLITE_VFS_LAYER_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

/* An opcode for xFileControl(), with a bool *: a layer that encrypts says whether the file is encrypted. */
enum { VFS_LAYER_IS_ENCRYPTED = 0x51454e43 };

/* The last failure that SQLite was told of; RC is SQLITE_OK if there was none. */
struct file_failure {
    int rc, errno_value;
    bool no_space;  /* there was no room for what is new: nothing that was there is in doubt */
    char text[384]; /* operation, place, file, and what the system said */
};

/* First member of an object that vfs_layer_new() makes; so the object is where its VFS is. */
struct vfs_layer {
    sqlite3_vfs vfs; /* its methods may be replaced before a connection uses it */
    sqlite3_vfs *under;
    size_t file_bytes;
    char name[48];                                  /* for sqlite3_open_v2() */
    sqlite3_io_methods with_shared_memory, without; /* of its files, as the file below has it */
    struct file_failure *failure;                   /* of the files of one connection; NULL: not remembered */
};

/* First member of the layer's files. */
struct vfs_layer_file {
    sqlite3_file base;
    sqlite3_file *below;
    struct vfs_layer *layer;
    const char *name; /* SQLite's, which outlives the file; NULL: a temporary one */
};

typedef int vfs_layer_opens(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                            int *ret_flags);

/* Makes an object of BYTES, zeros but for its layer, and registers that. UNDER is the name of the VFS below
 * (NULL: the default one), which must stay registered. The layer's name has KIND in it and is no other's. A
 * file takes FILE_BYTES besides the one below. OWN: the methods of its files that differ; NULL: those
 * that pass on. Errors: Q_NOT_FOUND there is no VFS of that name; Q_NOMEM. */
int vfs_layer_new(size_t bytes, const char *under, const char *kind, vfs_layer_opens *open, size_t file_bytes,
                  const sqlite3_io_methods *own, struct vfs_layer **ret_layer, struct error *e);
/* Unregisters and frees the object; no connection may use it any more. NULL is fine. */
void vfs_layer_free(struct vfs_layer *l);

/* A layer for one connection, whose clock shows the time that was set, 0 at first, and which remembers how
 * the disk failed its files. The connection may be used by one thread at a time, and vfs_layer_set_clock()
 * counts as use. vfs_layer_free() it. UNDER and errors: as vfs_layer_new(). */
int vfs_layer_new_clock(const char *under, struct vfs_layer **ret_layer, struct error *e);
/* Unix time in ms. SQLite reads it once a statement. Times after the year 9999 are taken for its last ms,
 * because SQLite's date functions know none. */
void vfs_layer_set_clock(struct vfs_layer *clock, uint64_t time_ms);
/* Takes the last failure out of the files of DB; false when none is remembered. */
bool vfs_layer_take_failure(sqlite3 *db, struct file_failure *ret_failure);

/* Opens the file below, whose memory is behind FILE_BYTES of FILE. */
int vfs_layer_open(struct vfs_layer *l, const char *name, struct vfs_layer_file *file, int flags,
                   int *ret_flags);
/* Opens the file below itself, in the memory of FILE: the layer has no part in it. */
int vfs_layer_pass(struct vfs_layer *l, const char *name, sqlite3_file *file, int flags, int *ret_flags);

#endif
