/* Encrypted backups in the directory "backups" of the simulator's disk. */
#include "backup/sealed/sealed_backups.h"

#include <inttypes.h>
#include <unistd.h>

#include "backup/format/backup.h"
#include "backup/place/place_keys.h"
#include "backup/sealed/backup_keys.h"
#include "backup/sealed/sealed_env.h"
#include "base/env_layer.h"
#include "tests/unit/crypt/known_keys.h"
#include "tests/unit/snapshots/kit.h"

#define CHUNK       "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define OTHER_CHUNK "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

enum { LAYERS_MAX = 8, PATH_BYTES = 200 };

struct scene {
    struct rig r;
    char a[32], b[32]; /* key files */
    struct env *layer[LAYERS_MAX];
    unsigned layers;
    struct error e;
};

static void write_key(const char *path, const char *key)
{
    FILE *file = fopen(path, "w");

    fputs(key, file);
    fclose(file);
}

static void set_up(struct scene *s, uint64_t seed)
{
    *s = (struct scene){.a = "/tmp/quorate-key-XXXXXX", .b = "/tmp/quorate-key-XXXXXX"};
    rig_init(&s->r, seed);
    close(mkstemp(s->a));
    close(mkstemp(s->b));
    write_key(s->a, KEY_A);
    write_key(s->b, KEY_B);
}

static void tear_down(struct scene *s)
{
    while (s->layers > 0) {
        sealed_env_free(s->layer[--s->layers]);
    }
    unlink(s->a);
    unlink(s->b);
    rig_done(&s->r);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s, 1), tear_down(s))

/* The layer is the last one of S. */
static int try_open(struct scene *s, struct env *below, const char *key_file, bool creates)
{
    const struct sealed_backups_config config = {
        .below = below, .dir = "backups", .key_file = key_file, .creates = creates, .writes = creates};
    struct env *layer = NULL;
    int rv = sealed_backups_open(&config, &layer, &s->e);

    if (rv == 0) {
        s->layer[s->layers++] = layer;
    }
    return rv;
}

static struct env *open_layer(struct scene *s, const char *key_file)
{
    must(try_open(s, s->r.env, key_file, true), &s->e);
    return s->layer[s->layers - 1];
}

/* The file backups/FOLDER/NAME gets its name as its content. */
static int try_put(struct scene *s, struct env *env, const char *folder, const char *name)
{
    char dir[PATH_BYTES];

    snprintf(dir, sizeof dir, "backups/%s", folder);
    int rv = dir_make(env, dir, &s->e);
    rv = rv == 0 ? whole_file_write(env, dir, name, name, strlen(name), &s->e) : rv;
    return rv == 0 ? env_sync_dir(env, dir, &s->e) : rv;
}

static void put(struct scene *s, struct env *env, const char *folder, const char *name)
{
    must(try_put(s, env, folder, name), &s->e);
}

static int get(struct scene *s, struct env *env, const char *path)
{
    const char *name = strrchr(path, '/') + 1;
    struct buf content;

    buf_init(&content, PATH_BYTES);
    int rv = whole_file_read(env, path, &content, &s->e);
    if (rv == 0) {
        assert_int_equal(content.len, strlen(name));
        assert_memory_equal(content.data, name, content.len);
    }
    buf_close(&content);
    return rv;
}

static void append_name(void *ctx, const char *name)
{
    size_t n = strlen(ctx);

    snprintf((char *)ctx + n, 1000 - n, "%s%s", n > 0 ? " " : "", name);
}

/* With blanks between them; static until the next call. */
static const char *names_in(struct scene *s, struct env *env, const char *dir)
{
    static char names[1000];

    names[0] = '\0';
    must(env_list_dir(env, dir, append_name, names, &s->e), &s->e);
    return names;
}

static uint32_t key_number_of(struct scene *s, const char *path)
{
    struct file_header header;
    size_t n;
    uint8_t *bytes = rig_get(&s->r, path, &n);

    must(file_header_decode(bytes, n, &header, &s->e), &s->e);
    free(bytes);
    return header.key_number;
}

/* Static until the next call. */
static const char *keyring_of(uint32_t number, const char *end)
{
    static char path[PATH_BYTES];

    snprintf(path, sizeof path, "backups/keys/%08" PRIx32 "%s", number, end);
    return path;
}

static void remove_keyring(struct scene *s, uint32_t number)
{
    rig_unlink(&s->r, keyring_of(number, ""));
    rig_unlink(&s->r, keyring_of(number, ".2"));
}

static int change_key(struct scene *s, const char *from, const char *to, bool keeps_old)
{
    static struct backup_keys keys;
    struct master_key *old = known_master_key(from), *fresh = known_master_key(to);

    must(backup_keys_init(&keys, s->r.env, "backups", &s->e), &s->e);
    int rv = backup_keys_change(&keys, old, fresh, keeps_old, &s->e);
    backup_keys_close(&keys);
    master_key_free(old);
    master_key_free(fresh);
    return rv;
}

SCENE_TEST(a_chunk_is_listed_read_and_removed_by_a_name_that_is_not_stored)
{
    struct env *env = open_layer(s, s->a);

    put(s, env, "chunks", CHUNK);

    assert_null(strstr(names_in(s, s->r.env, "backups/chunks"), "e3b0c442"));
    assert_string_equal(names_in(s, env, "backups/chunks"), CHUNK);
    assert_string_equal(names_in(s, env, "backups"), "chunks");
    must(get(s, env, "backups/chunks/" CHUNK), &s->e);
    must(env_unlink(env, "backups/chunks/" CHUNK, &s->e), &s->e);
    assert_int_equal(get(s, env, "backups/chunks/" CHUNK), Q_NOT_FOUND);
    assert_int_equal(env_unlink(env, "backups/chunks/" CHUNK, &s->e), Q_NOT_FOUND);
}

SCENE_TEST(a_file_under_the_name_of_another_is_damaged)
{
    struct env *env = open_layer(s, s->a);

    put(s, env, "log", "1");
    assert_int_equal(env_rename(env, "backups/log/1", "backups/log/2", &s->e), Q_INVALID);
    must(env_rename(s->r.env, "backups/log/1", "backups/log/2", &s->e), &s->e);

    assert_true(whole_file_is_there(env, "backups/log", "2"));
    must_fail(get(s, env, "backups/log/2"), &s->e, Q_CORRUPT, "backups/log/2");
}

SCENE_TEST(each_flipped_bit_of_a_header_is_damage_and_no_missing_key)
{
    struct env *env = open_layer(s, s->a);

    put(s, env, "log", "1");
    for (unsigned bit = 0; bit < 8 * FILE_HEADER_BYTES; bit++) {
        rig_flip(&s->r, "backups/log/1", bit / 8, bit % 8);
        assert_int_equal(get(s, env, "backups/log/1"), Q_CORRUPT);
        rig_flip(&s->r, "backups/log/1", bit / 8, bit % 8);
    }
}

SCENE_TEST(a_lost_keyring_is_no_damage_of_the_files_that_need_it)
{
    struct backup *b;

    put(s, open_layer(s, s->a), "chunks", CHUNK);
    must(change_key(s, KEY_A, KEY_B, false), &s->e);
    put(s, open_layer(s, s->b), "manifests", "5-1.manifest");

    remove_keyring(s, key_number_of(s, "backups/manifests/5-1.manifest"));

    must_fail(backup_open(open_layer(s, s->b), "backups", BACKUP_WRITE, &b, &s->e), &s->e, Q_CLOSED,
              "keyring");
}

SCENE_TEST(a_damaged_keyring_is_no_damage_of_the_file_that_is_being_written)
{
    struct env *writer = open_layer(s, s->a);

    put(s, writer, "log", "1");
    uint32_t number = key_number_of(s, "backups/log/1");

    rig_flip(&s->r, keyring_of(number, ""), 40, 0);
    rig_flip(&s->r, keyring_of(number, ".2"), 40, 0);

    must_fail(try_put(s, writer, "chunks", CHUNK), &s->e, Q_CLOSED, "backups/keys");
    must_fail(try_put(s, writer, "log", "2"), &s->e, Q_CLOSED, "backups/keys");
}

SCENE_TEST(encrypted_files_without_any_keyring_are_not_taken_for_plain_or_new)
{
    put(s, open_layer(s, s->a), "manifests", "5-1.manifest");

    remove_keyring(s, key_number_of(s, "backups/manifests/5-1.manifest"));
    assert_int_equal(try_open(s, s->r.env, s->a, true), Q_CORRUPT);
    rig_unlink(&s->r, "backups/meta");

    assert_int_equal(try_open(s, s->r.env, s->a, true), Q_CORRUPT);
    assert_int_equal(try_open(s, s->r.env, NULL, true), Q_CORRUPT);
}

SCENE_TEST(plain_and_encrypted_files_are_not_mixed)
{
    must(dir_make(s->r.env, "backups", &s->e), &s->e);
    put(s, s->r.env, "log", "1");
    must_fail(try_open(s, s->r.env, s->a, true), &s->e, Q_DENIED, "not encrypted");
    assert_null(open_layer(s, NULL));

    rig_unlink(&s->r, "backups/log/1");
    struct env *env = open_layer(s, s->a);
    must_fail(try_open(s, s->r.env, NULL, true), &s->e, Q_DENIED, KEY_A_ID);

    put(s, s->r.env, "chunks", CHUNK);
    must_fail(dir_list(env, "backups/chunks", true, NULL, NULL, &s->e), &s->e, Q_DENIED, "not encrypted");
}

SCENE_TEST(a_reader_writes_nothing)
{
    assert_int_equal(try_open(s, s->r.env, s->a, false), Q_NOT_FOUND);
    put(s, open_layer(s, s->a), "log", "1");
    rig_unlink(&s->r, "backups/meta");
    rig_unlink(&s->r, keyring_of(key_number_of(s, "backups/log/1"), ".2"));
    sim_node_wall_jump(s->r.node, 3600000);

    sim_node_crash_in(s->r.node, 1);
    must(try_open(s, s->r.env, s->a, false), &s->e);
    must(get(s, s->layer[1], "backups/log/1"), &s->e);
}

SCENE_TEST(a_writer_restores_a_lost_copy_of_a_keyring)
{
    put(s, open_layer(s, s->a), "log", "1");
    uint32_t number = key_number_of(s, "backups/log/1");
    rig_unlink(&s->r, keyring_of(number, ""));
    sim_node_wall_jump(s->r.node, 3600000);

    open_layer(s, s->a);

    assert_true(rig_exists(&s->r, keyring_of(number, "")));
}

/* ---- two processes begin the directory at the same moment ---- */

static struct {
    struct env_layer layer;
    struct scene *scene;
    struct env *rival; /* NULL: it has not begun */
} race;

/* The first process has found the directory new. Before it makes anything, the second one runs. */
static int make_dir_after_rival(struct env *env, const char *path, struct error *e)
{
    (void)env;
    if (race.rival == NULL) {
        race.rival = open_layer(race.scene, race.scene->a);
        put(race.scene, race.rival, "chunks", CHUNK);
        put(race.scene, race.rival, "log", "1");
    }
    return env_make_dir(race.layer.below, path, e);
}

static struct env *lose_race(struct scene *s)
{
    env_layer_init(&race.layer, s->r.env);
    race.layer.ops.make_dir = make_dir_after_rival;
    race.scene = s;
    race.rival = NULL;
    must(try_open(s, &race.layer.env, s->a, true), &s->e);
    return s->layer[1];
}

TEST_CASE(two_processes_that_begin_a_directory_read_the_files_of_each_other)
{
    for (uint64_t seed = 1; seed <= 8; seed++) { /* either may draw the lower number */
        struct scene scene, *s = &scene;

        set_up(s, seed);
        struct env *loser = lose_race(s);
        put(s, loser, "chunks", OTHER_CHUNK);
        put(s, loser, "chunks", CHUNK);
        put(s, loser, "log", "2");
        open_layer(s, s->a);

        assert_int_equal(strlen(names_in(s, s->r.env, "backups/keys")),
                         strlen("12345678 12345678.2 ") * 2 - 1);
        for (unsigned i = 0; i < s->layers; i++) {
            must(get(s, s->layer[i], "backups/chunks/" OTHER_CHUNK), &s->e);
            must(get(s, s->layer[i], "backups/chunks/" CHUNK), &s->e);
            must(get(s, s->layer[i], "backups/log/1"), &s->e);
            must(get(s, s->layer[i], "backups/log/2"), &s->e);
        }
        must(env_unlink(race.rival, "backups/chunks/" CHUNK, &s->e), &s->e);
        assert_string_equal(names_in(s, race.rival, "backups/chunks"), OTHER_CHUNK);
        tear_down(s);
    }
}

TEST_CASE(a_directory_whose_beginning_lost_power_is_begun_again)
{
    for (unsigned operations = 1, done = false; !done; operations++) {
        struct scene scene, *s = &scene;

        set_up(s, operations);
        sim_node_crash_in(s->r.node, operations);
        done = try_open(s, s->r.env, s->a, true) == 0;
        (done ? rig_crash : rig_boot)(&s->r);

        put(s, open_layer(s, s->a), "log", "1");
        rig_crash(&s->r);

        assert_true(rig_exists(&s->r, "backups/meta"));
        must(get(s, open_layer(s, s->a), "backups/log/1"), &s->e);
        tear_down(s);
    }
}

/* ---- changing the key ---- */

SCENE_TEST(after_a_change_of_the_key_files_get_a_new_data_key_and_chunks_keep_their_names)
{
    struct env *running = open_layer(s, s->a);
    char stored[PATH_BYTES];

    put(s, running, "log", "1");
    put(s, running, "chunks", CHUNK);
    snprintf(stored, sizeof stored, "%s", names_in(s, s->r.env, "backups/chunks"));

    must(change_key(s, KEY_A, KEY_B, true), &s->e);
    put(s, running, "log", "2");
    write_key(s->a, KEY_B);
    must(change_key(s, KEY_A, KEY_B, false), &s->e);
    put(s, running, "log", "3");

    struct env *later = open_layer(s, s->b);
    put(s, later, "chunks", CHUNK);
    assert_int_not_equal(key_number_of(s, "backups/log/3"), key_number_of(s, "backups/log/2"));
    assert_string_equal(names_in(s, s->r.env, "backups/chunks"), stored);
    must(get(s, later, "backups/log/1"), &s->e);
    must(get(s, later, "backups/log/3"), &s->e);
}

SCENE_TEST(a_running_writer_stops_when_its_key_or_its_keyring_is_gone)
{
    struct env *first = open_layer(s, s->a);

    put(s, first, "log", "1");
    must(change_key(s, KEY_A, KEY_B, false), &s->e);
    must_fail(try_put(s, first, "log", "2"), &s->e, Q_CLOSED, KEY_B_ID);

    struct env *second = open_layer(s, s->b);
    put(s, second, "log", "2");
    remove_keyring(s, key_number_of(s, "backups/log/2"));
    must_fail(try_put(s, second, "log", "3"), &s->e, Q_CLOSED, "missing");
}

SCENE_TEST(no_chunk_goes_to_storage_that_has_replaced_the_directory)
{
    put(s, open_layer(s, s->a), "chunks", CHUNK);
    must(env_rename(s->r.env, "backups", "mounted", &s->e), &s->e);
    struct env *on_mount_point = open_layer(s, s->a);
    must(env_rename(s->r.env, "backups", "mount-point", &s->e), &s->e);
    must(env_rename(s->r.env, "mounted", "backups", &s->e), &s->e);

    must_fail(try_put(s, on_mount_point, "chunks", OTHER_CHUNK), &s->e, Q_CLOSED, "missing");
    assert_string_equal(names_in(s, open_layer(s, s->a), "backups/chunks"), CHUNK);

    must(env_rename(s->r.env, "backups", "mounted", &s->e), &s->e);
    must(env_make_dir(s->r.env, "backups", &s->e), &s->e);
    must_fail(try_put(s, s->layer[0], "chunks", OTHER_CHUNK), &s->e, Q_CLOSED, "missing");
    must(try_open(s, s->r.env, s->a, true), &s->e);
}

TEST_CASE(power_loss_in_a_change_of_the_key_leaves_one_key_that_opens_all)
{
    for (unsigned operations = 1, done = false; !done; operations++) {
        struct scene scene, *s = &scene;

        set_up(s, operations);
        put(s, lose_race(s), "log", "2");
        sim_node_crash_in(s->r.node, operations);
        done = change_key(s, KEY_A, KEY_B, false) == 0;
        (done ? rig_crash : rig_boot)(&s->r);

        assert_true(try_open(s, s->r.env, s->a, false) == 0 || try_open(s, s->r.env, s->b, false) == 0);
        must(get(s, s->layer[s->layers - 1], "backups/log/1"), &s->e);
        must(done ? 0 : change_key(s, KEY_A, KEY_B, false), &s->e);
        assert_int_equal(try_open(s, s->r.env, s->a, false), Q_DENIED);
        must(get(s, open_layer(s, s->b), "backups/log/2"), &s->e);
        tear_down(s);
    }
}

static void count_keyring(void *count, const struct keyring_summary *)
{
    ++*(unsigned *)count;
}

SCENE_TEST(the_keys_of_a_place_are_listed_without_a_key_and_changed_with_it)
{
    unsigned keyrings = 0;
    const struct place_keys keys = {
        .config = {.env = s->r.env, .dir = "backups", .key_file = s->a, .as_stored = true},
        .keyring = count_keyring,
        .ctx = &keyrings};
    bool is_node = true;

    assert_int_equal(place_keys_change(&keys, s->b, false, &s->e), Q_NOT_FOUND);
    must(try_open(s, s->r.env, s->a, true), &s->e);
    must(place_keys_inspect(&keys, NULL, &is_node, &s->e), &s->e);
    assert_false(is_node);
    assert_int_equal(keyrings, 1);
    assert_int_equal(place_keys_inspect(&keys, s->b, &is_node, &s->e), Q_DENIED);

    must(place_keys_change(&keys, s->b, false, &s->e), &s->e);

    must(place_keys_inspect(&keys, s->b, &is_node, &s->e), &s->e);
    assert_int_equal(place_keys_inspect(&keys, s->a, &is_node, &s->e), Q_DENIED);
}
