#include "tests/sim/disk_keys.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/replica/replica_snapshots.h"
#include "cluster/vacuum/vacuum.h"
#include "env/crypt/block_file.h"
#include "env/crypt/node_files.h"

enum { ROTATE_US = 4000000, SWITCH_IN = 4 /* starts */ };

static const char master_text[] = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

/* ---- seeing through it ---- */

struct raw {
    struct sim_disk *disk;
    struct sim_inode *inode;
};

static int raw_size(void *raw, uint64_t *ret_size, struct error *e)
{
    *ret_size = sim_disk_size(((struct raw *)raw)->inode);
    return 0;
}

static int raw_read(void *raw, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e)
{
    const struct raw *r = raw;

    return sim_disk_read(r->disk, r->inode, offset, p, n, ret_n, e);
}

uint64_t disk_keys_header_bytes(const struct group_node *node, const char *path)
{
    struct raw raw = {.disk = sim_node_disk(node->machine)};
    uint8_t bytes[BLOCK_HEADER_BYTES] = {0};
    struct error e;
    size_t n;

    if (node->group->layer == NULL || node_files_find(path)->shape == FILE_SEALED ||
        sim_disk_open(raw.disk, path, 0, &raw.inode, &e) != 0) {
        return 0;
    }
    while (raw_read(&raw, 0, bytes, sizeof bytes, &n, &e) != 0) {
        /* the disk fails only some reads */
    }
    sim_disk_close(raw.disk, raw.inode);
    return file_header_has_magic(bytes, ENV_BLOCK) || file_header_has_magic(bytes + ENV_BLOCK, ENV_BLOCK)
               ? BLOCK_HEADER_BYTES
               : 0;
}

bool disk_keys_read(const struct group_node *node, const char *path, uint64_t offset, void *p, size_t n,
                    size_t *ret_n)
{
    static const struct raw_file_ops ops = {.size = raw_size, .read = raw_read};
    struct raw raw = {.disk = sim_node_disk(node->machine)};
    struct block_file file = {.ops = &ops, .raw = &raw, .shape = FILE_BLOCKS};
    struct error e;

    if (node->group->layer != NULL) {
        file.ring =
            CONTAINER_OF(node->group->layer, struct disk_keys, layer)->nodes[group_number(node)].dir.ring;
    }
    if (sim_disk_open(raw.disk, path, 0, &raw.inode, &e) != 0) {
        return false;
    }
    int rv = file.ring != NULL ? block_file_read(&file, offset, p, n, ret_n, &e)
                               : raw_read(&raw, offset, p, n, ret_n, &e);
    block_file_close(&file);
    sim_disk_close(raw.disk, raw.inode);
    return rv == 0;
}

/* ---- what a node says of its files ---- */

static void check_file(void *ctx, const char *path, uint64_t size)
{
    const struct disk_keys_node *kn = ctx;
    enum disk_state state = key_rotation_view(kn->rotation)->state;
    enum file_shape shape = node_files_find(path)->shape;

    if ((shape == FILE_BLOCKS || shape == FILE_WAL) && size > BLOCK_HEADER_BYTES && state != DISK_PARTLY &&
        (disk_keys_header_bytes(kn->node, path) > 0) != (state == DISK_ENCRYPTED)) {
        group_fail(kn->node->group, "node %" PRIu64 " calls its files %s, and %s is not", kn->node->id,
                   state == DISK_ENCRYPTED ? "encrypted" : "plain", path);
    }
}

static void on_changed(void *ctx)
{
    struct disk_keys_node *kn = ctx;
    const struct key_rotation_view *view = key_rotation_view(kn->rotation);

    sim_disk_each_file(sim_node_disk(kn->node->machine), check_file, kn);
    if (kn->rotating && !view->running) {
        kn->rotating = false;
        group_say(kn->node->group, "node %" PRIu64 " has rotated its key: %s", kn->node->id,
                  view->failure.code == Q_OK ? "ok" : view->failure.text);
        kn->node->has_failed_sync = kn->node->has_failed_sync || view->failure.code == Q_IO;
        if (view->failure.code == Q_OK) {
            coverage_path(kn->keys->coverage, view->state == DISK_PLAIN ? PATH_DECRYPTED : PATH_ROTATED);
        }
    }
}

/* ---- the layer ---- */

static int rewrite_database(void *ctx, uint64_t run, struct error *e)
{
    return replica_rewrite(((struct disk_keys_node *)ctx)->node->replica, run, e);
}

static bool drop_snapshots(void *ctx)
{
    return replica_drop_snapshots(((struct disk_keys_node *)ctx)->node->replica);
}

static struct disk_keys_node *node_of(const struct group_node *node)
{
    return &CONTAINER_OF(node->group->layer, struct disk_keys, layer)->nodes[group_number(node)];
}

static int open_layer(struct group_node *node, struct replica_config *config, struct error *e)
{
    struct disk_keys_node *kn = node_of(node);

    kn->node = node;
    kn->encrypts = kn->encrypts != (rng_between(&kn->keys->rng, 1, SWITCH_IN) == 1);
    const struct crypt_dir_config dir = {.env = config->env,
                                         .vfs = config->vfs,
                                         .dir = config->dir,
                                         .masters = {{kn->keys->master}},
                                         .use = kn->encrypts ? CRYPT_DIR_ENCRYPT : CRYPT_DIR_DECRYPT};
    const struct key_rotation_config rotation = {.dir = &kn->dir,
                                                 .rewrite_database = rewrite_database,
                                                 .drop_snapshots = drop_snapshots,
                                                 .changed = on_changed,
                                                 .ctx = kn};
    group_say(node->group, "node %" PRIu64 " starts with encrypt = %d", node->id, kn->encrypts);
    int rv = crypt_dir_open(&dir, &kn->dir, e);
    if (rv != 0 || kn->dir.ring == NULL || (rv = key_rotation_new(&rotation, &kn->rotation, e)) != 0) {
        return rv;
    }
    config->env = kn->dir.env;
    config->vfs = kn->dir.vfs;
    key_rotation_start(kn->rotation);
    on_changed(kn);
    return 0;
}

static void close_layer(struct group_node *node)
{
    struct disk_keys_node *kn = node_of(node);

    if (kn->rotating) {
        coverage_path(kn->keys->coverage, PATH_ROTATION_DOWN);
    }
    key_rotation_stop(kn->rotation);
    key_rotation_free(kn->rotation);
    crypt_dir_close(&kn->dir);
    kn->rotation = NULL;
    kn->rotating = false;
}

/* ---- the operator ---- */

static void rotate_one(void *ctx)
{
    struct disk_keys *k = ctx;
    struct disk_keys_node *kn = &k->nodes[rng_between(&k->rng, 0, k->group->count - 1)];

    if (k->over) {
        return;
    }
    sim_call(k->group->sim, sim_now_us(k->group->sim) + rng_between(&k->rng, 1, ROTATE_US * 2), rotate_one,
             k);
    if (kn->rotation != NULL && group_alive(kn->node)) {
        group_say(k->group, "node %" PRIu64 " rotates its key", kn->node->id);
        kn->rotating = true;
        key_rotation_begin(kn->rotation);
    }
}

void disk_keys_start(struct disk_keys *k, struct group *g, struct sim *sim, struct coverage *coverage,
                     uint64_t seed)
{
    *k = (struct disk_keys){.layer = {open_layer, close_layer}, .group = g, .coverage = coverage};
    rng_init(&k->rng, seed ^ UINT64_C(0x4b455953));
    if (master_key_parse(master_text, strlen(master_text), "the simulator's key", &k->master, NULL) != 0) {
        abort();
    }
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        k->nodes[i] = (struct disk_keys_node){.keys = k, .encrypts = true};
    }
    g->layer = &k->layer;
    sim_call(sim, ROTATE_US, rotate_one, k);
}

void disk_keys_end(struct disk_keys *k)
{
    k->over = true;
}

void disk_keys_close(struct disk_keys *k)
{
    master_key_free(k->master);
}
