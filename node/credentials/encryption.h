/* encryption: sets up the encryption of a node's files from its options. It reads the master keys, opens the
 * directory with them (env/crypt/crypt_dir.h), and reports the state of the encryption in status, metrics and
 * log.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_CREDENTIALS_ENCRYPTION_H
#define QUORATE_NODE_CREDENTIALS_ENCRYPTION_H

#include "base/metrics.h"
#include "env/env_disk.h"
#include "node/credentials/reload.h"
#include "node/options/options.h"

struct encryption;
struct replica;

struct encryption_config {
    /* DISK is the underlying file I/O layer. The encryption state is freed only when DISK is freed, because a
     * thread that hung when the node stopped may still read encrypted files. */
    struct env_disk *disk;
    /* The options must stay valid until encryption_stop() was called and no reload of the keys is running. */
    const struct options *options;
    /* The path of the data directory must stay valid until encryption_stop() was called and the env's threads
     * have finished their work. */
    const char *dir;
    /* Writes LINE, which has the form `event key=value ...`, to the node's log. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Reads the master keys and opens the directory. Blocks. Call it before any other file of the directory is
 * opened. Errors: those of master_key_read(), crypt_dir_open() and key_rotation_new(); but Q_IO if a key file
 * is missing or key-command gives no key. */
[[nodiscard]] int encryption_open(const struct encryption_config *config, struct encryption **ret_encryption,
                                  struct error *e);
/* These return the I/O interface and the SQLite VFS name through which the node accesses all its files. Both
 * encrypt, unless the data directory has no keyring. */
struct env *encryption_env(const struct encryption *c);
const char *encryption_vfs(const struct encryption *c);

/* Registers the encryption metrics, and enables key rotation if there is a keyring. Returns true if it has
 * registered the key files with RELOAD, the node's watcher of changed files. REPLICA must stay valid until
 * encryption_stop(). */
bool encryption_start(struct encryption *c, struct replica *replica, struct reload *reload,
                      struct metrics *metrics);
/* Begins a key rotation once the node is ready, if it has started with a key and unencrypted files. */
void encryption_tick(struct encryption *c);
/* Stops the key rotation. Call it before the replica stops. C may be NULL. */
void encryption_stop(struct encryption *c);

struct rotation_wait {
    /* Called once, when the key rotation ends or the node stops. FAILED is the borrowed error, or NULL on
     * success. */
    void (*done)(struct rotation_wait *, const struct error *failed);
    struct list link; /* private: links this struct into the list of callers that wait for the key rotation */
};

/* Begins a key rotation, unless one is running. WAIT may be NULL; otherwise it must stay valid until
 * wait->done is called. Errors (without that callback): Q_CONFLICT if the node has no key; Q_CLOSED. */
[[nodiscard]] int encryption_rotate(struct encryption *c, struct rotation_wait *wait, struct error *e);
/* Writes the files of the keyring again, if there is one. Blocks. Errors: those of keyring_rewrite(). */
[[nodiscard]] int encryption_rewrite_keyring(struct encryption *c, struct error *e);
/* True if a node with the options O writes no dump, which is never encrypted, unless a client asks for a
 * plain one. Any thread. */
bool encryption_forbids_dumps(const struct options *o);
/* Fails with CODE if such a node would write plain backups of encrypted files. Any thread. */
[[nodiscard]] int encryption_check_backups(const struct options *o, enum error_code code, struct error *e);
/* Appends the member "disk_encryption" to the open object of J. */
void encryption_put_status(const struct encryption *c, struct json *j);

#endif
