/* crypt_env: a layer over any env that encrypts each file of a node. The name of a file decides its shape
 * (node_files.h), and the names of chunks are hidden (hidden_names.h). The layer can also put a copy in the
 * place of a file that is in use, without its users noticing: so the log gets a new key while it is written.
 *
 * Threads: as base/env.h. Calls on one file wait for each other. */
#ifndef QUORATE_ENV_CRYPT_CRYPT_ENV_H
#define QUORATE_ENV_CRYPT_CRYPT_ENV_H

#include "env/crypt/keyring.h"

/* BELOW and RING are kept; the state of RING neither becomes nor leaves KEYRING_DECRYPTING meanwhile. Errors:
 * Q_NOMEM. */
int crypt_env_new(struct env *below, struct keyring *ring, struct env **ret_env, struct error *e);
/* Its files are closed, and no work is under way. NULL is fine. */
void crypt_env_free(struct env *env);

/* LOCK, a lock of the env below, is given: the next env_lock() of PATH gets it, or it lasts as the layer. */
int crypt_env_keep_lock(struct env *env, const char *path, struct env_file *lock, struct error *e);

/* A count of renames, but those of chunks, for crypt_env_has_renamed(). */
uint64_t crypt_env_renames(struct env *env);
/* Whether a rename was under way at any time since crypt_env_renames() returned SINCE. */
bool crypt_env_has_renamed(struct env *env, uint64_t since);

/* From now until SOURCE is closed, the layer notes what others write to its file. One file at a time. */
void crypt_env_watch(struct env *env, struct env_file *source);

struct crypt_replacement {
    struct env_file *source; /* watched */
    const char *path;        /* of SOURCE when it was opened */
    const char *dir, *copy;  /* the directory of both; the path of the copy */
    /* Makes the copy durable with the bytes FROM to TO of SOURCE, which have changed. No write is under way.
     */
    int (*catch_up)(void *ctx, uint64_t from, uint64_t to, struct error *e);
    void *ctx;
};

/* Renames the copy to PATH, durably; those that have the file open go on with the copy. On the loop; blocks.
 * Errors: Q_BUSY the file is being used, or was renamed or removed; those of CATCH_UP and of the env. If the
 * new name may not be durable, all further writes to the file fail. */
int crypt_env_replace(struct env *env, const struct crypt_replacement *r, struct error *e);

#endif
