/* encrypted_node: the directory "a" of a simulated machine, opened as a node opens it. */
#ifndef QUORATE_TESTS_UNIT_CRYPT_ENCRYPTED_NODE_H
#define QUORATE_TESTS_UNIT_CRYPT_ENCRYPTED_NODE_H

#include "env/crypt/crypt_dir.h"
#include "tests/unit/crypt/known_keys.h"
#include "tests/unit/snapshots/kit.h"

/* FIRST and SECOND are the texts of master keys, or NULL. */
static inline int open_node_dir(struct rig *r, enum crypt_dir_use use, const char *first, const char *second,
                                struct crypt_dir *ret_dir)
{
    struct master_key *keys[] = {first != NULL ? known_master_key(first) : NULL,
                                 second != NULL ? known_master_key(second) : NULL};
    const struct crypt_dir_config config = {
        .env = r->env, .vfs = sim_node_vfs(r->node), .dir = "a", .masters = {{keys[0], keys[1]}}, .use = use};
    int rv = crypt_dir_open(&config, ret_dir, &r->error);

    master_key_free(keys[0]);
    master_key_free(keys[1]);
    return rv;
}

/* R, but with the files of DIR as the node sees them: for rig_put() and rig_get(). */
static inline struct rig *through(const struct crypt_dir *dir, const struct rig *r)
{
    static struct rig above;

    above = *r;
    above.env = dir->env;
    return &above;
}

#endif
