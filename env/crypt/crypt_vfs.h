/* crypt_vfs: an SQLite VFS that wraps another VFS and encrypts each file. It uses the same format as
 * crypt_env (block_file.h), so both can read the same files. The WAL's index in shared memory stays
 * unencrypted: it holds page numbers and checksums.
 *
 * Threads: any number of connections, each used by one thread at a time. */
#ifndef QUORATE_ENV_CRYPT_CRYPT_VFS_H
#define QUORATE_ENV_CRYPT_CRYPT_VFS_H

#include "env/crypt/keyring.h"
#include "storage/sqlite/vfs_layer.h"

/* Creates an encrypting VFS over the VFS named UNDER; free it with vfs_layer_free(). ENV has the same
 * files, and does not encrypt. ENV and RING must outlive the VFS. Errors: those of vfs_layer_new(). */
[[nodiscard]] int crypt_vfs_new(const char *under, struct env *env, struct keyring *ring,
                                struct vfs_layer **ret_vfs, struct error *e);

#endif
