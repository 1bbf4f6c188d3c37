/* crypt_dir: opens the directory of a node with its master key, and provides the env and the SQLite VFS for
 * its files. For a plain directory these are the caller's own env and VFS, without an encrypting layer.
 *
 * The key is checked under the directory's lock, before any file changes. The encrypting env keeps that lock,
 * and hands it over to the first caller of env_lock() on DIR/lock.
 *
 * Threads: one at a time for each object; calls block. */
#ifndef QUORATE_ENV_CRYPT_CRYPT_DIR_H
#define QUORATE_ENV_CRYPT_CRYPT_DIR_H

#include "env/crypt/keyring.h"

enum crypt_dir_use {
    /* Opens the directory for a command on a stopped node. If the directory is unencrypted, the master key is
     * ignored. */
    CRYPT_DIR_AS_IT_IS,
    /* Opens the directory to run a node. If a master key is given, the directory and its keyring are created
     * if necessary, and afterwards only the given master keys open it. */
    CRYPT_DIR_ENCRYPT,
    CRYPT_DIR_DECRYPT, /* Opens the directory to turn encryption off: new files are plain. */
    /* This mode opens a data directory that a restore has just created and locked. It allows reading
     * unencrypted files, inside or outside of that directory. */
    CRYPT_DIR_NEW,
};

struct crypt_dir_config {
    /* The underlying I/O interface, which does not encrypt. It must outlive the struct crypt_dir. */
    struct env *env;
    /* VFS names the SQLite VFS to wrap, or is NULL for the default. The string is not copied. */
    const char *vfs;
    const char *dir; /* The path of the data directory must outlive the struct crypt_dir. */
    struct master_keys masters;
    enum crypt_dir_use use;
};

/* An opened directory. The caller allocates this struct, and only reads it. A zeroed struct can be closed. */
struct crypt_dir {
    struct env *env;
    const char *vfs;
    const char *dir;
    struct env *below;
    /* The directory's keyring; NULL if the directory is unencrypted and needs no encrypting layer. */
    struct keyring *ring;
    struct vfs_layer *layer;
};

/* Opens a node's directory. These errors leave it unchanged: Q_DENIED if the master key is missing or wrong;
 * Q_MISMATCH if the keyring is lost, damaged or another directory's, or a plain database was put there;
 * Q_CONFLICT if the directory is in use. Other errors: Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int crypt_dir_open(const struct crypt_dir_config *config, struct crypt_dir *ret_dir,
                                 struct error *e);
/* Closes the directory. All files and SQLite connections that use D must be closed before. */
void crypt_dir_close(struct crypt_dir *d);

#endif
