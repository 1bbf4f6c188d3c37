#include "tests/unit/cluster/snapshot_scene.h"

#include <stdlib.h>

#include "base/object.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_snapshots.h"
#include "cluster/replica/replica_status.h"
#include "storage/sqlite/page_sum.h"
#include "tests/lib/sim_disk.h"

enum { WRITE_EVERY_US = 5000 };

struct snapshot_scene scene;

static uint64_t write_at_us;

static void tune(struct group_node *node, struct replica_config *config)
{
    config->log_keep_bytes = scene.keep_bytes;
    config->snapshot_rate = scene.rate;
    config->verify_installs = scene.verify;
    config->ballast_bytes = 0;
    config->space_min_bytes = 64 * 1024;
}

static void keep_writing(void)
{
    char key[16], value[200];

    if (!scene.write_always || client.d.asking || sim_now_us(cluster.sim) < write_at_us ||
        cluster_leader() == NULL) {
        return;
    }
    write_at_us = sim_now_us(cluster.sim) + WRITE_EVERY_US;
    memset(value, 'v', sizeof value - 1);
    value[sizeof value - 1] = 0;
    snprintf(key, sizeof key, "k%d", (int)(scene.writes++ % 1000));
    ask_put(&client.d, cluster_leader(), key, value);
}

void snapshot_new(uint64_t seed)
{
    scene = (struct snapshot_scene){.keep_bytes = 256 * 1024, .rows = SNAPSHOT_ROWS};
    write_at_us = 0;
    cluster_new(seed);
    cluster.undisturbed = true;
    cluster.tune = tune;
    cluster_before_step = keep_writing;
    client.a.request.timeout_ms = 20000;
}

int snapshot_set_up(void **state)
{
    snapshot_new(21);
    return 0;
}

static struct group_node *leader_of(void)
{
    CLUSTER_UNTIL(cluster_leader() != NULL);
    return cluster_leader();
}

void snapshot_write(unsigned from, unsigned rows, unsigned salt)
{
    char sql[512];

    for (unsigned at = from; at < from + rows; at += 100) {
        unsigned to = at + 100 < from + rows ? at + 100 : from + rows;
        snprintf(sql, sizeof sql,
                 "WITH RECURSIVE n(i) AS (VALUES(%u) UNION ALL SELECT i + 1 FROM n WHERE i < %u) "
                 "INSERT OR REPLACE INTO t SELECT i, %u, hex(randomblob(240)) FROM n",
                 at, to - 1, salt);
        do {
            ask_sql(&client.a, leader_of(), COMMAND_SQL_EXECUTE, sql);
            CLUSTER_UNTIL(client.a.done == 1);
        } while (client.a.code != Q_OK);
        assert_memory_equal(client.a.shown, "write", 5);
    }
}

void snapshot_start(unsigned count)
{
    group_init(&cluster, cluster.sim, count);
    cluster_settled();
    expect_done(ask_sql(&client.a, leader_of(), COMMAND_SQL_EXECUTE,
                        "CREATE TABLE t (id INTEGER PRIMARY KEY, n, v)"));
    snapshot_write(1, scene.rows, 0);
    cluster_settled();
}

void snapshot_write_past(uint64_t applied)
{
    for (unsigned i = 0; i < 400 && status_of(leader_of()).log_first <= applied + 1; i++) {
        snapshot_write(1, 100, i);
        cluster_run_ms(200);
    }
    assert_true(status_of(leader_of()).log_first > applied + 1);
}

struct group_node *snapshot_send_away(void)
{
    struct group_node *away = cluster_follower(0);
    uint64_t applied = status_of(away).applied;

    group_kill(away);
    snapshot_write_past(applied);
    return away;
}

struct group_node *snapshot_under_way(unsigned rows, uint64_t rate, unsigned chunks)
{
    scene.rows = rows;
    scene.rate = rate;
    snapshot_start(3);
    struct group_node *away = snapshot_send_away();
    snapshot_write(1, rows, 7);
    group_boot(away);
    CLUSTER_UNTIL(status_of(away).snapshot_transfer.chunks_fetched >= chunks);
    return away;
}

void snapshot_installed(const struct group_node *node)
{
    CLUSTER_UNTIL(status_of(node).installs == 1);
    snapshot_settled();
}

void snapshot_settled(void)
{
    struct group_node *leader = cluster_settled();
    struct replica_status all, one;

    replica_status(leader->replica, &all);
    for (unsigned i = 0; i < cluster.count; i++) {
        if (group_alive(&cluster.nodes[i])) {
            replica_status(cluster.nodes[i].replica, &one);
            assert_false(one.fenced);
            assert_int_equal(one.applied, all.applied);
            assert_memory_equal(one.digest, all.digest, DIGEST_BYTES);
        }
    }
    assert_string_equal(cluster.failure, "");
}

uint64_t snapshot_number(const char *line, const char *key)
{
    char wanted[64];
    const char *at;

    snprintf(wanted, sizeof wanted, " %s=", key);
    at = strstr(line, wanted);
    if (at == NULL) {
        fail_msg("\"%s\" has no %s", line, key);
    }
    return strtoull(at + strlen(wanted), NULL, 10);
}

struct search {
    struct sim_disk *disk;
    const char *prefix;
    uint64_t offset;
    unsigned found;
    bool flips;
};

static void look(void *ctx, const char *path, uint64_t size)
{
    struct search *search = ctx;
    uint64_t offset = search->offset < size ? search->offset : size / 2;

    if (size > 0 && strncmp(path, search->prefix, strlen(search->prefix)) == 0) {
        search->found++;
        assert_int_equal(search->flips ? sim_disk_flip(search->disk, path, offset, 2, NULL) : 0, 0);
    }
}

void snapshot_flip(struct group_node *node, const char *prefix, uint64_t offset)
{
    struct search search = {
        .disk = sim_node_disk(node->machine), .prefix = prefix, .offset = offset, .flips = true};

    sim_disk_each_file(search.disk, look, &search);
    assert_true(search.found > 0);
}

unsigned snapshot_files(struct group_node *node, const char *prefix)
{
    struct search search = {.prefix = prefix};

    sim_disk_each_file(sim_node_disk(node->machine), look, &search);
    return search.found;
}

/* A checkpoint comes when the log has grown; what was written before it is in the file then. */
void snapshot_checkpointed(struct group_node *node)
{
    uint64_t applied = status_of(leader_of()).applied; /* NODE may be a moment behind */

    snapshot_write_past(applied);
    for (unsigned i = 0; i < 100 && status_of(node).snapshot_index < applied; i++) {
        snapshot_write(1, 100, i); /* its checkpoints need not come when the leader's do */
        cluster_run_ms(200);
    }
    assert_true(status_of(node).snapshot_index >= applied);
    /* A reader may have kept the last one from copying all of the WAL. */
    for (unsigned i = 0; i < 50 && store_shared(node->replica->context.store)->wal_bytes > 0; i++) {
        replica_compact(node->replica);
        cluster_run_ms(100);
    }
    assert_int_equal(store_shared(node->replica->context.store)->wal_bytes, 0);
}

static void change_last_page(struct group_node *node, bool right_checksum)
{
    struct sim_disk *disk = sim_node_disk(node->machine);
    struct sim_inode *file;
    uint8_t bytes[PAGE_BYTES];
    struct error e;
    size_t n;

    assert_int_equal(sim_disk_open(disk, "/node/db.sqlite", 0, &file, &e), 0);
    uint64_t page = sim_disk_size(file) / PAGE_BYTES, at = (page - 1) * PAGE_BYTES;
    assert_int_equal(sim_disk_read(disk, file, at, bytes, sizeof bytes, &n, &e), 0);
    assert_true(page_sum_ok(bytes, page));
    bytes[PAGE_BYTES - 600] ^= 1; /* what is in the last quarter are letters of rows */
    if (right_checksum) {
        page_sum_set(bytes, page);
    }
    assert_int_equal(sim_disk_write(disk, file, at, bytes, sizeof bytes, true, &e), 0);
    sim_disk_close(disk, file);
}

void snapshot_damage_last_page(struct group_node *node)
{
    change_last_page(node, false);
}

void snapshot_change_last_page(struct group_node *node)
{
    cluster_stop(node);
    change_last_page(node, true);
    group_boot(node);
}

void snapshot_scanned(struct group_node *node)
{
    assert_true(cluster_check(node).found.ok);
}

struct taking {
    struct replica_take take;
    bool done;
    struct error failed;
};

static void on_taken(struct replica_take *take, const struct error *failed)
{
    struct taking *t = CONTAINER_OF(take, struct taking, take);

    t->done = true;
    t->failed = failed != NULL ? *failed : (struct error){.code = Q_OK};
}

int snapshot_take(struct group_node *node, struct replica_take *ret_take, struct error *e)
{
    return snapshot_take_at(node, 0, ret_take, e);
}

int snapshot_take_at(struct group_node *node, uint64_t index, struct replica_take *ret_take, struct error *e)
{
    struct taking t = {.take = {.at_least = index, .keep_ms = 60000, .done = on_taken}};

    if (replica_take(node->replica, &t.take, e) != 0) {
        return (int)e->code;
    }
    assert_false(t.done);
    CLUSTER_UNTIL(t.done);
    *ret_take = t.take;
    *e = t.failed;
    return (int)e->code;
}
