/* disk_keys: the operator's part in the encryption of the nodes' files. At a start a machine may get a key,
 * or go back to plain files, and now and then a node rotates its data key. It checks that a node which calls
 * itself encrypted is so, and lets the other parts of the simulator see through the encryption. */
#ifndef QUORATE_TESTS_SIM_DISK_KEYS_H
#define QUORATE_TESTS_SIM_DISK_KEYS_H

#include "base/rng.h"
#include "env/crypt/key_rotation.h"
#include "tests/sim/coverage.h"
#include "tests/sim/group.h"

struct disk_keys_node {
    struct disk_keys *keys;
    struct group_node *node;
    bool encrypts, rotating;
    struct crypt_dir dir;
    struct key_rotation *rotation; /* NULL: it has no layer */
};

struct disk_keys {
    struct group_layer layer;
    struct group *group;
    struct coverage *coverage;
    struct rng rng;
    struct master_key *master; /* NULL: not started */
    bool over;
    struct disk_keys_node nodes[GROUP_MAX];
};

/* Before group_init(). */
void disk_keys_start(struct disk_keys *k, struct group *g, struct sim *sim, struct coverage *coverage,
                     uint64_t seed);
/* No further rotation begins. */
void disk_keys_end(struct disk_keys *k);
/* After group_close(). All zeros is fine. */
void disk_keys_close(struct disk_keys *k);

/* How many bytes of header a file has that changes in place; 0 if it is plain. */
uint64_t disk_keys_header_bytes(const struct group_node *node, const char *path);
/* Reads plain bytes of such a file from the disk, unnoticed by the node, whose replica is there. False: it
 * cannot. */
bool disk_keys_read(const struct group_node *node, const char *path, uint64_t offset, void *p, size_t n,
                    size_t *ret_n);

#endif
