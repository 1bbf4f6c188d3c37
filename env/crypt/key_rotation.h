/* key_rotation: brings the files of a running node to the newest data key, or makes them plain, and drops the
 * keys that no file names any more. It works in rounds while a file is stale (file_survey.h), and then costs
 * nothing.
 *
 *     survey, drop keys (ENV_SCAN) -> for each file: copy (ENV_SCAN), replace (loop) -> pause -> survey ...
 *
 * The database and the snapshots are renewed only in a rotation that was asked for. On the way back to plain,
 * `meta` is the last file, and then the keyring is removed: so no release reads a directory that it cannot.
 *
 * Threads: loop only, unless a function says otherwise. */
#ifndef QUORATE_ENV_CRYPT_KEY_ROTATION_H
#define QUORATE_ENV_CRYPT_KEY_ROTATION_H

#include "env/crypt/crypt_dir.h"

enum disk_state { DISK_PLAIN, DISK_PARTLY, DISK_ENCRYPTED };

/* As of the last survey. */
struct key_rotation_view {
    enum disk_state state;
    uint64_t stale;         /* files */
    uint64_t oldest_key_ms; /* when the oldest data key that a file names was made; 0: none does */
    bool running;           /* a rotation that was asked for */
    struct error failure;   /* of the last rotation or round; Q_OK: none */
};

struct key_rotation_config {
    const struct crypt_dir *dir; /* with a keyring; kept */
    /* Writes the database anew, once for each RUN. Q_BUSY: it is not done yet. */
    int (*rewrite_database)(void *ctx, uint64_t run, struct error *e);
    void (*drop_snapshots)(void *ctx);
    /* After each round. May be NULL. */
    void (*changed)(void *ctx);
    void *ctx;
};

struct key_rotation;

/* Blocks. Before any part of the node opens a file: renews all stale files but databases, as far as the disk
 * has room. Errors: Q_IO, Q_NOMEM. */
int key_rotation_new(const struct key_rotation_config *config, struct key_rotation **ret_rotation,
                     struct error *e);
/* The rounds begin. */
void key_rotation_start(struct key_rotation *r);
/* No callback comes any more, and work under way ends soon. The env is still there. NULL is fine. */
void key_rotation_stop(struct key_rotation *r);
/* After the stop, when the env has ended or died. NULL is fine. */
void key_rotation_free(struct key_rotation *r);

/* Begins a rotation, unless one is running: a new data key, unless the files become plain, and all files. */
void key_rotation_begin(struct key_rotation *r);
const struct key_rotation_view *key_rotation_view(const struct key_rotation *r);
/* Any thread; blocks. As keyring_set_masters(), but it does nothing once the keyring is removed. */
int key_rotation_set_masters(struct key_rotation *r, const struct master_keys *masters, struct error *e);

#endif
