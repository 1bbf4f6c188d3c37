/* crypt_env: wraps any env (base/env.h), and encrypts each file of a node. The name of a file decides its
 * encrypted format (node_files.h), and the names of snapshot chunks are encrypted, too (hidden_names.h). This
 * layer can also replace an open file with a copy, without its users noticing. That is how the log gets a new
 * key while it is written.
 *
 * Threads: as base/env.h. Calls on one file wait for each other. */
#ifndef QUORATE_ENV_CRYPT_CRYPT_ENV_H
#define QUORATE_ENV_CRYPT_CRYPT_ENV_H

#include "env/crypt/keyring.h"

/* Creates an encrypting layer over the env BELOW. BELOW and RING must outlive the layer, and RING must
 * neither enter nor leave KEYRING_DECRYPTING meanwhile. Errors: Q_NOMEM. */
[[nodiscard]] int crypt_env_new(struct env *below, struct keyring *ring, struct env **ret_env,
                                struct error *e);
/* Frees the encrypting layer ENV. Call it when all files are closed, and no work is in progress. ENV may be
 * NULL. */
void crypt_env_free(struct env *env);

/* Hands LOCK, a file lock taken through the underlying env, over to the encrypting layer ENV. The next
 * env_lock() of PATH returns that lock. Without such a call, it is held until ENV is freed. */
[[nodiscard]] int crypt_env_keep_lock(struct env *env, const char *path, struct env_file *lock,
                                      struct error *e);

/* Returns how many file renames have completed, not counting snapshot chunks. Pass the number to
 * crypt_env_has_renamed() later. */
uint64_t crypt_env_renames(struct env *env);
/* True if a file rename was in progress at any time after the call of crypt_env_renames() that returned
 * SINCE. */
bool crypt_env_has_renamed(struct env *env, uint64_t since);

/* Starts to record which byte range of the file SOURCE is written, through any handle, so that a copy can be
 * brought up to date. Recording ends when SOURCE is closed. Only one file can be watched at a time. */
void crypt_env_watch(struct env *env, struct env_file *source);

struct crypt_replacement {
    struct env_file *source; /* the file to replace, already passed to crypt_env_watch() */
    const char *path;        /* the path of the file to replace, as it was opened */
    /* COPY is the path of the replacement file. DIR is the directory that contains it and the original. */
    const char *dir, *copy;
    /* Before a file is replaced by its copy, this callback durably updates the copy between the offsets FROM
     * and TO, where the file has changed since copying began. No write is in progress meanwhile. */
    int (*catch_up)(void *ctx, uint64_t from, uint64_t to, struct error *e);
    void *ctx;
};

/* Replaces an open file with a copy: durably renames r->copy to r->path, and switches the file's open handles
 * to the copy. Loop only; blocks. Errors: Q_BUSY if the file is in use, or was renamed or removed; those of
 * CATCH_UP and of the env. If the directory cannot be synced after the rename, all further writes to the file
 * fail. */
[[nodiscard]] int crypt_env_replace(struct env *env, const struct crypt_replacement *r, struct error *e);

#endif
