/* key_rotation: encrypts the files of a running node with the newest data key, or decrypts them, and drops
 * the keys that no file uses any more. It works in rounds while a survey of the file headers finds files to
 * convert (file_survey.h), and is idle otherwise.
 *
 *     survey, drop keys (ENV_SCAN) -> for each file: copy (ENV_SCAN), replace (loop) -> pause -> survey ...
 *
 * The database and the snapshots are converted only after key_rotation_begin(). When the directory is
 * decrypted, `meta` is the last file, and then the keyring is removed. A release without encryption refuses a
 * directory whose `meta` is encrypted, so it never opens one that is only partly decrypted.
 *
 * Threads: loop only, unless a function says otherwise. */
#ifndef QUORATE_ENV_CRYPT_KEY_ROTATION_H
#define QUORATE_ENV_CRYPT_KEY_ROTATION_H

#include "env/crypt/crypt_dir.h"

enum disk_state { DISK_PLAIN, DISK_PARTLY, DISK_ENCRYPTED };

/* The encryption state of the node's files, as of the last scan of their headers. */
struct key_rotation_view {
    enum disk_state state;
    uint64_t stale;         /* This many files must still be re-encrypted or decrypted. */
    uint64_t oldest_key_ms; /* when the oldest data key in use was made; 0: none is in use */
    bool running;           /* true while a rotation requested with key_rotation_begin() is running */
    struct error failure;   /* the error of the last key rotation or pass over the files; Q_OK: none */
};

struct key_rotation_config {
    /* The directory must have a keyring, and must outlive the struct key_rotation. */
    const struct crypt_dir *dir;
    /* Rewrites the database file, and returns Q_BUSY until that is done. RUN identifies the key rotation:
     * repeated calls with the same RUN start only one rewrite. */
    int (*rewrite_database)(void *ctx, uint64_t run, struct error *e);
    /* Returns true once the node has no snapshot. The rotation then deletes the files that they have left. */
    bool (*drop_snapshots)(void *ctx);
    /* Called after each round of checking and re-encrypting or decrypting the node's files. May be NULL. */
    void (*changed)(void *ctx);
    void *ctx;
};

struct key_rotation;

/* Brings the encryption of all files except databases up to date, as far as the disk has room. Blocks. Call
 * it before any part of the node opens a file. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int key_rotation_new(const struct key_rotation_config *config,
                                   struct key_rotation **ret_rotation, struct error *e);
/* Starts to rewrite, in the background, files that do not use the newest data key, or that are still
 * encrypted while encryption is being turned off. */
void key_rotation_start(struct key_rotation *r);
/* Stops the key rotation R, which may be NULL. No more callbacks are called, and background work ends soon.
 * Call it while the env still exists. */
void key_rotation_stop(struct key_rotation *r);
/* Frees the rotation. Call it after key_rotation_stop(), when the env has ended. R may be NULL. */
void key_rotation_free(struct key_rotation *r);

/* Begins a key rotation, unless one is running: adds a data key, and re-encrypts all files with it. If
 * encryption is being turned off, decrypts all files instead. */
void key_rotation_begin(struct key_rotation *r);
const struct key_rotation_view *key_rotation_view(const struct key_rotation *r);
/* Makes MASTERS the only keys that open the keyring, like keyring_set_masters(). Does nothing if the keyring
 * was deleted because encryption is off. Any thread; blocks. */
[[nodiscard]] int key_rotation_set_masters(struct key_rotation *r, const struct master_keys *masters,
                                           struct error *e);

#endif
