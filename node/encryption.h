/* encryption: sets up the encryption of a node's files from its options. It reads the master keys, opens the
 * directory with them (env/crypt/crypt_dir.h), and reports the state of the encryption in status, metrics and
 * log.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_ENCRYPTION_H
#define QUORATE_NODE_ENCRYPTION_H

#include "base/metrics.h"
#include "env/env_disk.h"
#include "node/options/options.h"
#include "node/reload.h"

struct encryption;
struct replica;

struct encryption_config {
    struct env_disk
        *disk; /* the object is freed when this ends: a thread that was left may still read files */
    const struct options *options; /* kept until encryption_stop() and the end of the reload's work */
    const char *dir;               /* kept until encryption_stop() and the end of the env's work */
    /* One line for the operator: `event key=value ...`. */
    void (*log)(void *ctx, const char *line);
    void *ctx;
};

/* Blocks. Before any other file of the directory is opened. Errors: those of master_key_read(),
 * crypt_dir_open() and key_rotation_new(); but Q_IO if a key file is missing or key-command gives no key. */
int encryption_open(const struct encryption_config *config, struct encryption **ret_encryption,
                    struct error *e);
/* For all files of the node. Without a keyring they are those of the disk itself. */
struct env *encryption_env(const struct encryption *c);
const char *encryption_vfs(const struct encryption *c);

/* REPLICA is kept until encryption_stop(). True: RELOAD now watches the key files. */
bool encryption_start(struct encryption *c, struct replica *replica, struct reload *reload,
                      struct metrics *metrics);
/* Before the replica stops. NULL is fine. */
void encryption_stop(struct encryption *c);

struct rotation_wait {
    /* Once, when the rotation is over or the node stops. FAILED is NULL on success; borrowed. */
    void (*done)(struct rotation_wait *, const struct error *failed);
    struct list link; /* private */
};

/* Begins a rotation, unless one is running. WAIT is kept until DONE, and may be NULL. Errors, without DONE:
 * Q_CONFLICT the node has no key; Q_CLOSED. */
int encryption_rotate(struct encryption *c, struct rotation_wait *wait, struct error *e);
/* Whether the node has a key for its files or for backups. */
bool encryption_is_used(const struct encryption *c);
/* The node makes backups: logs a warning if they are plain although its files are not. */
void encryption_check_backups(const struct encryption *c);
/* Appends the member "disk_encryption" to the open object of J. */
void encryption_put_status(const struct encryption *c, struct json *j);

#endif
