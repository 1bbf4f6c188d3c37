/* The files of a node get keys, new keys and none, while its log is written and its machine loses power. */
#include "env/crypt/key_rotation.h"

#include "base/object.h"
#include "base/whole_file.h"
#include "env/crypt/file_survey.h"
#include "tests/unit/crypt/encrypted_node.h"

enum { SEGMENT_BLOCKS = 8, WRITE_US = 3000, MINUTE_US = 60000000, FILE_MAX = 32 + 2 * 4120 };

static const char segment[] = "a/log/segment-2";
static const char chunk[] = "a/chunks/0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/* Each holds the byte 'A' + its number. */
static const struct {
    const char *path;
    size_t bytes;
} files[] = {
    {"a/meta", 8192},
    {"a/members", 100},
    {"a/log/spare-1", 4096},
    {"a/db.sqlite", 8192},
    {"a/stage/db.sqlite", 4096},
    {"a/before-recovery/charter", 1},
    {"a/before-recovery/db.sqlite-wal", FILE_MAX},
};

enum { FILES = sizeof files / sizeof files[0] };

struct scene {
    struct rig r;
    struct crypt_dir dir;
    struct key_rotation *rotation;
    /* The log: write number N fills block N % SEGMENT_BLOCKS with the byte N. */
    struct env_file *log;
    struct env_write write;
    struct env_timer *next_write;
    uint8_t *block;
    uint8_t acknowledged[SEGMENT_BLOCKS];
    unsigned writes;
    unsigned keys_at_drop; /* when snapshots were last dropped; 0 if the database was rewritten since */
    bool keeps_snapshots;
    struct error e;
};

static bool has_power(const struct scene *s)
{
    return sim_node_env(s->r.node) != NULL;
}

/* ---- the node ---- */

static void on_written(struct env_write *write, const struct error *failed)
{
    struct scene *s = CONTAINER_OF(write, struct scene, write);

    if (failed == NULL) {
        s->acknowledged[s->writes % SEGMENT_BLOCKS] = (uint8_t)s->writes;
        s->writes++;
        env_timer_start(s->dir.env, s->next_write, env_now_us(s->dir.env) + WRITE_US);
    }
}

static void write_next(void *ctx)
{
    struct scene *s = ctx;

    memset(s->block, (uint8_t)s->writes, ENV_BLOCK);
    s->write = (struct env_write){.file = s->log,
                                  .data = s->block,
                                  .len = ENV_BLOCK,
                                  .offset = (uint64_t)(s->writes % SEGMENT_BLOCKS) * ENV_BLOCK,
                                  .done = on_written};
    env_submit_write(s->dir.env, &s->write);
}

static int rewrite_database(void *ctx, uint64_t run, struct error *e)
{
    struct env *env = ((struct scene *)ctx)->dir.env;
    struct buf pages = {.max = FILE_MAX};
    int rv = whole_file_read(env, "a/db.sqlite", &pages, e);

    rv = rv == 0 ? whole_file_write(env, "a", "db.sqlite", pages.data, pages.len, e) : rv;
    buf_close(&pages);
    ((struct scene *)ctx)->keys_at_drop = 0;
    return rv; /* the rotation syncs the directory before it relies on it */
}

static bool drop_snapshots(void *ctx)
{
    struct scene *s = ctx;
    struct keyring_summary keys;

    keyring_summary(s->dir.ring, &keys);
    s->keys_at_drop = keys.keys;
    if (s->keeps_snapshots) {
        return false;
    }
    (void)env_unlink(s->dir.env, chunk, NULL);
    return true;
}

/* Fails only by a power loss. */
static void start(struct scene *s, enum crypt_dir_use use, const char *first, const char *second)
{
    const struct key_rotation_config config = {
        .dir = &s->dir, .rewrite_database = rewrite_database, .drop_snapshots = drop_snapshots, .ctx = s};
    struct error *e = &s->r.error;

    (void)env_unlink(s->r.env, "a/db.sqlite.new",
                     NULL); /* a power loss may have torn it in rewrite_database() */
    int rv = open_node_dir(&s->r, use, first, second, &s->dir);
    rv = rv == 0 && s->dir.ring != NULL ? key_rotation_new(&config, &s->rotation, e) : rv;
    rv = rv == 0 ? env_open(s->dir.env, segment, ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &s->log, e) : rv;
    must(has_power(s) ? rv : 0, e);
    if (rv == 0) {
        s->next_write = env_timer_new(s->dir.env, write_next, s);
        env_timer_start(s->dir.env, s->next_write, 0);
    }
    if (rv == 0 && s->rotation != NULL) {
        key_rotation_start(s->rotation);
    }
}

static void lose_power(struct scene *s)
{
    sim_node_crash(s->r.node);
    if (s->log != NULL) {
        env_close(s->dir.env, s->log);
    }
    key_rotation_stop(s->rotation);
    key_rotation_free(s->rotation);
    crypt_dir_close(&s->dir);
    s->log = NULL;
    s->rotation = NULL;
    rig_boot(&s->r);
}

static bool is_rotating(void *ctx)
{
    const struct scene *s = ctx;

    return has_power(s) && key_rotation_view(s->rotation)->running;
}

static void rotate(struct scene *s)
{
    if (s->rotation != NULL && has_power(s)) {
        key_rotation_begin(s->rotation);
        assert_true(sim_run_while(s->r.sim, is_rotating, s, sim_now_us(s->r.sim) + MINUTE_US));
    }
}

/* A plain node that is off. */
static void set_up(struct scene *s, uint64_t seed)
{
    static const char *const dirs[] = {"a/log", "a/stage", "a/chunks", "a/before-recovery"};
    uint8_t bytes[SEGMENT_BLOCKS * ENV_BLOCK] = {0};

    *s = (struct scene){.block = aligned_alloc(ENV_BLOCK, ENV_BLOCK), .writes = 1};
    rig_init(&s->r, seed);
    for (size_t i = 0; i < sizeof dirs / sizeof dirs[0]; i++) {
        must(dir_make(s->r.env, dirs[i], &s->e), &s->e);
    }
    rig_put(&s->r, segment, bytes, sizeof bytes);
    rig_put(&s->r, chunk, "AAAAAAAAAAAAAAAA", 16);
    rig_put(&s->r, "a/notes", "of the operator", 15);
    for (unsigned i = 0; i < FILES; i++) {
        memset(bytes, 'A' + (int)i, files[i].bytes);
        rig_put(&s->r, files[i].path, bytes, files[i].bytes);
    }
}

/* An encrypted node that runs. */
static void set_up_encrypted(struct scene *s, uint64_t seed)
{
    set_up(s, seed);
    start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
    rotate(s);
    rig_put(through(&s->dir, &s->r), chunk, "AAAAAAAAAAAAAAAA", 16);
}

static void tear_down(struct scene *s)
{
    lose_power(s);
    free(s->block);
    rig_done(&s->r);
}

/* ---- what is expected ---- */

static void assert_all_is_there(struct scene *s)
{
    uint8_t wanted[FILE_MAX], *found;
    size_t n;

    for (unsigned i = 0; i < FILES; i++) {
        found = rig_get(through(&s->dir, &s->r), files[i].path, &n);
        memset(wanted, 'A' + (int)i, sizeof wanted);
        assert_int_equal(n, files[i].bytes);
        assert_memory_equal(found, wanted, n);
        free(found);
    }
    found = rig_get(through(&s->dir, &s->r), segment, &n);
    for (size_t at = 0; at < n; at += 256) {
        bool in_flight = at / ENV_BLOCK == s->writes % SEGMENT_BLOCKS && found[at] == (uint8_t)s->writes;

        assert_true(found[at] == s->acknowledged[at / ENV_BLOCK] || in_flight);
    }
    assert_int_equal(n, SEGMENT_BLOCKS * ENV_BLOCK);
    free(found);
    found = rig_get(&s->r, "a/notes", &n);
    assert_memory_equal(found, "of the operator", 15);
    free(found);
}

struct stored {
    struct scene *scene;
    unsigned plain, encrypted;
    uint32_t oldest_key;
};

static void count_file(void *ctx, const char *path, uint64_t size)
{
    struct stored *stored = ctx;
    struct scene *s = stored->scene;
    struct file_identity file;

    must(file_identify(s->r.env, s->dir.ring, path, &file, &s->e), &s->e);
    stored->plain += file.kind == FILE_PLAIN && strstr(path, "keys") == NULL && strstr(path, "notes") == NULL;
    stored->encrypted += file.kind != FILE_PLAIN && file.kind != FILE_EMPTY;
    if (file.kind == FILE_ENCRYPTED && file.header.key_number < stored->oldest_key) {
        stored->oldest_key = file.header.key_number;
    }
}

static struct stored on_disk(struct scene *s)
{
    struct stored stored = {.scene = s, .oldest_key = UINT32_MAX};

    sim_disk_each_file(sim_node_disk(s->r.node), count_file, &stored);
    return stored;
}

static void assert_all_has_one_key(struct scene *s)
{
    struct keyring_summary keys;

    keyring_summary(s->dir.ring, &keys);
    assert_string_equal(key_rotation_view(s->rotation)->failure.text, "");
    assert_int_equal(key_rotation_view(s->rotation)->state, DISK_ENCRYPTED);
    assert_int_equal(keys.keys, 1);
    assert_int_equal(on_disk(s).plain, 0);
    assert_int_equal(on_disk(s).oldest_key, keys.key[0].number);
    assert_true(keys.key[0].number > 1);
}

TEST_CASE(a_rotation_deletes_saved_pages_that_belong_to_no_snapshot)
{
    struct scene s;

    set_up_encrypted(&s, 1);
    must(dir_make(s.r.env, "a/spool", &s.e), &s.e);
    rig_put(through(&s.dir, &s.r), "a/spool/pages-7", "AAAAAAAAAAAAAAAA", 16);

    rotate(&s);

    assert_false(whole_file_is_there(s.r.env, "a/spool", "pages-7"));
    assert_all_has_one_key(&s);
    tear_down(&s);
}

TEST_CASE(a_rotation_waits_for_the_files_of_a_snapshot_that_the_node_still_has)
{
    struct scene s;

    set_up_encrypted(&s, 1);
    s.keeps_snapshots = true;

    key_rotation_begin(s.rotation);
    sim_run_until(s.r.sim, sim_now_us(s.r.sim) + MINUTE_US / 10);

    assert_true(is_rotating(&s));
    assert_true(whole_file_is_there(s.dir.env, "a/chunks", strrchr(chunk, '/') + 1));
    s.keeps_snapshots = false;
    rotate(&s);
    assert_all_has_one_key(&s);
    tear_down(&s);
}

TEST_CASE(the_snapshots_of_the_replaced_database_go_before_their_key)
{
    struct scene s;

    set_up_encrypted(&s, 1);
    rotate(&s);

    assert_int_equal(s.keys_at_drop, 2);
    assert_all_has_one_key(&s);
    tear_down(&s);
}

/* ---- power losses ---- */

/* PREPARE, then CHANGE with a power loss in its first operation, its second and so on, then CHECK. */
static void lose_power_at_each_step(void (*prepare)(struct scene *, uint64_t), void (*change)(struct scene *),
                                    void (*check)(struct scene *), unsigned at_least)
{
    struct scene s;
    bool lost = true;
    unsigned step = 0;

    while (lost) {
        prepare(&s, ++step);
        sim_node_crash_in(s.r.node, step);
        change(&s);
        lost = !has_power(&s);
        lose_power(&s);
        check(&s);
        tear_down(&s);
    }
    assert_true(step > at_least);
}

static void start_and_rotate(struct scene *s)
{
    start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
    rotate(s);
}

static void check_and_complete(struct scene *s)
{
    start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
    assert_all_is_there(s);
    assert_int_equal(key_rotation_view(s->rotation)->state == DISK_ENCRYPTED, on_disk(s).plain == 0);
    rotate(s);
    assert_all_is_there(s);
    assert_all_has_one_key(s);
}

TEST_CASE(a_power_loss_at_each_step_of_the_first_encryption_loses_nothing)
{
    lose_power_at_each_step(set_up, start_and_rotate, check_and_complete, 80);
}

TEST_CASE(a_power_loss_at_each_step_of_a_rotation_loses_nothing)
{
    lose_power_at_each_step(set_up_encrypted, rotate, check_and_complete, 50);
}

static void set_up_encrypted_and_off(struct scene *s, uint64_t seed)
{
    set_up_encrypted(s, seed);
    lose_power(s);
}

static void go_back(struct scene *s)
{
    start(s, CRYPT_DIR_DECRYPT, KEY_A, NULL);
    rotate(s);
}

static void check_and_become_plain(struct scene *s)
{
    go_back(s);
    assert_all_is_there(s);
    assert_int_equal(on_disk(s).encrypted, 0);
    lose_power(s);
    assert_false(rig_exists(&s->r, "a/keys") || rig_exists(&s->r, "a/keys.2"));
    start(s, CRYPT_DIR_ENCRYPT, NULL, NULL);
    assert_all_is_there(s);
}

TEST_CASE(a_power_loss_at_each_step_of_the_way_back_loses_nothing)
{
    lose_power_at_each_step(set_up_encrypted_and_off, go_back, check_and_become_plain, 50);
}

static void add_second_master(struct scene *s)
{
    struct master_key *a = known_master_key(KEY_A), *b = known_master_key(KEY_B);

    (void)key_rotation_set_masters(s->rotation, &(struct master_keys){{a, b}}, &s->e);
    master_key_free(a);
    master_key_free(b);
}

static void set_up_with_two_masters(struct scene *s, uint64_t seed)
{
    set_up_encrypted(s, seed);
    add_second_master(s);
}

static void drop_first_master(struct scene *s)
{
    struct master_key *b = known_master_key(KEY_B);

    (void)key_rotation_set_masters(s->rotation, &(struct master_keys){{b}}, &s->e);
    master_key_free(b);
}

static void check_with_first_master(struct scene *s)
{
    start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
    assert_all_is_there(s);
}

static void check_with_second_master(struct scene *s)
{
    start(s, CRYPT_DIR_ENCRYPT, KEY_B, NULL);
    assert_all_is_there(s);
    lose_power(s);
    assert_int_equal(open_node_dir(&s->r, CRYPT_DIR_ENCRYPT, KEY_A, NULL, &s->dir), Q_DENIED);
}

TEST_CASE(after_a_power_loss_in_the_change_of_the_master_key_the_key_file_opens_everything)
{
    lose_power_at_each_step(set_up_encrypted, add_second_master, check_with_first_master, 6);
    lose_power_at_each_step(set_up_with_two_masters, drop_first_master, check_with_second_master, 6);
}

/* ---- without a power loss ---- */

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up_encrypted(s, 1), tear_down(s))

TEST_CASE_OPENED(a_key_alone_does_not_make_a_node_encrypted, struct scene, s, set_up(s, 1), tear_down(s))
{
    start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
    sim_run_until(s->r.sim, sim_now_us(s->r.sim) + 5000000);

    assert_int_equal(key_rotation_view(s->rotation)->state, DISK_PARTLY);
    assert_int_equal(key_rotation_view(s->rotation)->stale, 1);
    assert_int_equal(on_disk(s).plain, 1);
}

SCENE_TEST(a_full_disk_fails_the_rotation_and_keeps_the_old_key)
{
    sim_disk_capacity(s->r.node, sim_disk_used(sim_node_disk(s->r.node)) + 3 * ENV_BLOCK);
    rotate(s);
    assert_int_equal(key_rotation_view(s->rotation)->failure.code, Q_NO_SPACE);
    lose_power(s);

    start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
    assert_all_is_there(s);
    sim_disk_capacity(s->r.node, 0);
    rotate(s);
    assert_all_has_one_key(s);
}

SCENE_TEST(a_plain_file_that_somebody_has_put_there_is_named_and_not_touched)
{
    size_t n;

    rig_put(&s->r, "a/before-recovery/members", "plain", 5);
    rotate(s);

    assert_says(key_rotation_view(s->rotation)->failure.text, "before-recovery/members");
    assert_int_equal(key_rotation_view(s->rotation)->state, DISK_PARTLY);
    uint8_t *found = rig_get(&s->r, "a/before-recovery/members", &n);
    assert_memory_equal(found, "plain", 5);
    free(found);
}

SCENE_TEST(meta_stays_encrypted_as_long_as_another_file_is)
{
    struct file_identity meta;

    lose_power(s);
    start(s, CRYPT_DIR_DECRYPT, KEY_A, NULL);
    sim_run_until(s->r.sim, sim_now_us(s->r.sim) + 5000000);

    must(file_identify(s->r.env, s->dir.ring, "a/meta", &meta, &s->e), &s->e);
    assert_int_equal(meta.kind, FILE_ENCRYPTED);
    assert_int_equal(on_disk(s).encrypted, 2);
}

SCENE_TEST(a_failing_disk_loses_no_acknowledged_write)
{
    for (unsigned turn = 0; turn < 30; turn++) {
        sim_node_disk_faults(s->r.node, &(struct sim_disk_faults){.sync_eio = 60000});
        rotate(s);
        sim_run_until(s->r.sim, sim_now_us(s->r.sim) + 10 * WRITE_US);
        sim_node_disk_faults(s->r.node, &(struct sim_disk_faults){.sync_eio = 0});
        lose_power(s);
        start(s, CRYPT_DIR_ENCRYPT, KEY_A, NULL);
        assert_all_is_there(s);
    }
    assert_true(sim_disk_counters(sim_node_disk(s->r.node)).sync_eio > 10);
}
