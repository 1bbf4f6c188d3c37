/* The files of a node through the layers over the simulator's env and VFS. */
#include <openssl/evp.h>
#include <sqlite3.h>

#include "base/whole_file.h"
#include "env/crypt/block_file.h"
#include "snapshots/in_place.h"
#include "storage/sqlite/page_vfs.h"
#include "tests/unit/crypt/encrypted_node.h"

enum { MODEL_BYTES = 300000, FRAME = 4120, SECTOR = 512 };

struct scene {
    struct rig r;
    struct crypt_dir dir;
    struct env_file *file;
    struct error e;
    uint8_t model[MODEL_BYTES], got[MODEL_BYTES];
};

static void open_dir(struct scene *s)
{
    must(open_node_dir(&s->r, CRYPT_DIR_ENCRYPT, KEY_A, NULL, &s->dir), &s->r.error);
}

static void close_dir(struct scene *s)
{
    env_close(s->dir.env, s->file);
    s->file = NULL;
    crypt_dir_close(&s->dir);
}

static void set_up(struct scene *s)
{
    static const char *const dirs[] = {"a/log", "a/spool", "a/chunks"};

    rig_init(&s->r, 1);
    open_dir(s);
    for (size_t i = 0; i < sizeof dirs / sizeof dirs[0]; i++) {
        must(dir_make(s->r.env, dirs[i], &s->e), &s->e);
    }
    must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTED, &s->e), &s->e);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, set_up(s), (close_dir(s), rig_done(&s->r)))

static void open_file(struct scene *s, const char *path, unsigned flags)
{
    env_close(s->dir.env, s->file);
    must(env_open(s->dir.env, path, flags, &s->file, &s->e), &s->e);
}

/* Into GOT; returns how many. */
static size_t read_at(struct scene *s, uint64_t offset, size_t n)
{
    must(env_read(s->dir.env, s->file, offset, s->got, n, &n, &s->e), &s->e);
    return n;
}

/* The first N bytes of the model become random, and the content of PATH. */
static void put_random(struct scene *s, const char *path, size_t n)
{
    env_random(s->r.env, s->model, n);
    rig_put(through(&s->dir, &s->r), path, s->model, n);
}

static void assert_unreadable(const struct scene *s, size_t n)
{
    assert_true(n > 0);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(s->got[i], UNREADABLE_BYTE);
    }
}

/* ---- content ---- */

/* Writes that grow the file end at a multiple of STEP behind FIRST. Some leave holes. */
static void play_with(struct scene *s, const char *path, size_t first, size_t step)
{
    size_t size = 0;

    memset(s->model, 0, sizeof s->model);
    open_file(s, path, ENV_CREATE | ENV_WRITE);
    for (unsigned turn = 1; turn <= 150; turn++) {
        size_t limit = (size_t)turn * (MODEL_BYTES - FRAME - first) / 150;
        size_t at = sim_random(s->r.sim, 0, limit - 1),
               most = turn % 3 == 0 || limit - at < 40 ? limit - at : 40;
        size_t end = at + sim_random(s->r.sim, 1, most);
        uint64_t found;

        while (end > size && (end < first || (end - first) % step != 0)) {
            end++;
        }
        size = end > size ? end : size;
        env_random(s->r.env, s->model + at, end - at);
        must(env_write(s->dir.env, s->file, at, s->model + at, end - at, &s->e), &s->e);
        open_file(s, path, ENV_WRITE);

        at = sim_random(s->r.sim, 0, size);
        assert_int_equal(read_at(s, at, MODEL_BYTES - at), size - at);
        assert_memory_equal(s->got, s->model + at, size - at);
        must(env_size(s->dir.env, s->file, &found, &s->e), &s->e);
        assert_int_equal(found, size);
    }
    assert_int_equal(read_at(s, 0, MODEL_BYTES), size);
    assert_memory_equal(s->got, s->model, size);
    assert_int_equal(read_at(s, size + 7, 100), 0);
}

SCENE_TEST(each_shape_reads_back_writes_at_any_offset)
{
    play_with(s, "a/spool/1", 0, 1);
    play_with(s, "a/db.sqlite", 0, ENV_BLOCK);
    play_with(s, "a/db.sqlite-wal", 32, FRAME);
}

/* As block_header.h and block_layout.h describe it, without their code. */
static void assert_unit(struct scene *s, const char *path, size_t stored_at, uint8_t tweak, size_t plain_at,
                        int n)
{
    const uint8_t iv[16] = {tweak};
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    struct data_key data_key;
    struct file_key key;
    size_t size;
    uint8_t *stored = rig_get(&s->r, path, &size);
    int padded = (n + 15) / 16 * 16;

    keyring_newest(s->dir.ring, &data_key);
    must(file_header_open(stored + 4096, &data_key, &key, &s->e), &s->e);
    assert_memory_equal(stored + (strstr(path, "-wal") != NULL ? 32 : 0), stored + 4096, FILE_HEADER_BYTES);
    assert_true(EVP_DecryptInit_ex(cipher, EVP_aes_256_xts(), NULL, key.bytes, iv));
    assert_true(EVP_DecryptUpdate(cipher, s->got, &padded, stored + 8192 + stored_at, padded));
    assert_memory_equal(s->got, s->model + plain_at, (size_t)n);
    EVP_CIPHER_CTX_free(cipher);
    free(stored);
}

SCENE_TEST(each_unit_is_stored_at_its_place_with_its_own_tweak)
{
    put_random(s, "a/db.sqlite", 12288);
    assert_unit(s, "a/db.sqlite", 0, 0, 0, 4096);
    assert_unit(s, "a/db.sqlite", 8192, 2, 8192, 4096);

    put_random(s, "a/spool/1", 4099);
    assert_unit(s, "a/spool/1", 4096, 1, 4096, 3);

    put_random(s, "a/db.sqlite-wal", 32 + 2 * FRAME);
    assert_unit(s, "a/db.sqlite-wal", 0, 0, 0, 32);
    assert_unit(s, "a/db.sqlite-wal", 32 + 4128, 3, 32 + FRAME, 24);
    assert_unit(s, "a/db.sqlite-wal", 64 + 4128, 4, 56 + FRAME, 4096);
}

static void never_done(struct env_write *write, const struct error *failed)
{
    fail();
}

SCENE_TEST(a_torn_write_leaves_each_sector_old_or_new)
{
    static alignas(ENV_BLOCK) uint8_t fresh[16 * ENV_BLOCK];
    struct env_write write = {.data = fresh, .len = sizeof fresh, .done = never_done};
    unsigned kept = 0;

    put_random(s, "a/log/segment-1", sizeof fresh);
    env_random(s->r.env, fresh, sizeof fresh);
    for (unsigned tries = 0; kept == 0 || kept == sizeof fresh / SECTOR; tries++) {
        assert_true(tries < 20);
        rig_put(through(&s->dir, &s->r), "a/log/segment-1", s->model, sizeof fresh);
        open_file(s, "a/log/segment-1", ENV_WRITE | ENV_DURABLE | ENV_DIRECT);
        write.file = s->file;
        env_submit_write(s->dir.env, &write);
        rig_crash(&s->r);
        close_dir(s);
        open_dir(s);

        open_file(s, "a/log/segment-1", 0);
        assert_int_equal(read_at(s, 0, MODEL_BYTES), sizeof fresh);
        kept = 0;
        for (size_t at = 0; at < sizeof fresh; at += SECTOR) {
            bool is_new = memcmp(s->got + at, fresh + at, SECTOR) == 0;

            assert_memory_equal(s->got + at, (is_new ? fresh : s->model) + at, SECTOR);
            kept += is_new;
        }
    }
}

SCENE_TEST(synced_content_outlasts_a_power_loss_after_the_sync_of_its_header_has_failed)
{
    static const char *const paths[] = {"a/db.sqlite-wal", "a/log/segment-1"};

    env_random(s->r.env, s->model, ENV_BLOCK);
    for (unsigned round = 0; round < 32; round++) { /* a failed sync may save some sectors */
        const char *path = paths[round % 2];

        open_file(s, path, ENV_CREATE | ENV_WRITE);
        must(env_sync_dir(s->r.env, "a", &s->e), &s->e);
        must(env_sync_dir(s->r.env, "a/log", &s->e), &s->e);
        sim_node_disk_faults(s->r.node, &(struct sim_disk_faults){.sync_eio = 1000000});
        assert_int_equal(env_write(s->dir.env, s->file, 0, s->model, 32, &s->e), Q_IO);
        sim_node_disk_faults(s->r.node, &(struct sim_disk_faults){0});

        open_file(s, path, ENV_WRITE);
        must(env_write(s->dir.env, s->file, 0, s->model, 32, &s->e), &s->e);
        must(env_sync(s->dir.env, s->file, &s->e), &s->e);
        rig_crash(&s->r);
        close_dir(s);
        open_dir(s);

        open_file(s, path, 0);
        assert_int_equal(read_at(s, 0, 32), 32);
        assert_memory_equal(s->got, s->model, 32);
        rig_unlink(&s->r, path);
    }
}

/* ---- damage ---- */

SCENE_TEST(a_flipped_bit_in_one_copy_of_the_header_is_repaired)
{
    size_t size;

    put_random(s, "a/meta", ENV_BLOCK);
    uint8_t *before = rig_get(&s->r, "a/meta", &size);
    for (unsigned i = 0; i < 2 * FILE_HEADER_BYTES; i++) {
        rig_flip(&s->r, "a/meta", i / FILE_HEADER_BYTES * ENV_BLOCK + i % FILE_HEADER_BYTES, i % 8);
        open_file(s, "a/meta", ENV_WRITE);

        assert_int_equal(read_at(s, 0, ENV_BLOCK), ENV_BLOCK);
        assert_memory_equal(s->got, s->model, ENV_BLOCK);
        uint8_t *after = rig_get(&s->r, "a/meta", &size);
        assert_memory_equal(after, before, size);
        free(after);
    }
    free(before);
}

SCENE_TEST(a_file_without_an_intact_header_is_unreadable_until_it_is_written_again)
{
    put_random(s, "a/log/spare-1", ENV_BLOCK);
    rig_flip(&s->r, "a/log/spare-1", 20, 0);
    rig_flip(&s->r, "a/log/spare-1", ENV_BLOCK + 30, 0);
    open_file(s, "a/log/spare-1", ENV_WRITE);
    assert_unreadable(s, read_at(s, 0, ENV_BLOCK));

    must(env_write(s->dir.env, s->file, 0, s->model, ENV_BLOCK, &s->e), &s->e);
    open_file(s, "a/log/spare-1", 0);
    assert_int_equal(read_at(s, 0, ENV_BLOCK), ENV_BLOCK);
    assert_memory_equal(s->got, s->model, ENV_BLOCK);
}

SCENE_TEST(a_flipped_bit_anywhere_in_a_sealed_file_makes_it_unreadable)
{
    put_random(s, "a/members", 10);
    for (unsigned at = 0; at < FILE_HEADER_BYTES + 10 + GCM_TAG_BYTES; at++) {
        rig_flip(&s->r, "a/members", at, at % 8);
        open_file(s, "a/members", 0);
        assert_unreadable(s, read_at(s, 0, 100));
        rig_flip(&s->r, "a/members", at, at % 8);
    }
}

SCENE_TEST(a_plain_file_is_read_only_while_the_directory_is_being_encrypted)
{
    static const char *const paths[] = {"a/members", "a/log/segment-1"};

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        rig_put(&s->r, paths[i], s->model, 20000);
        must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTING, &s->e), &s->e);
        open_file(s, paths[i], 0);
        assert_int_equal(read_at(s, 0, MODEL_BYTES), 20000);
        assert_memory_equal(s->got, s->model, 20000);

        must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTED, &s->e), &s->e);
        open_file(s, paths[i], 0);
        assert_unreadable(s, read_at(s, 0, 100));
    }
}

/* Takes a snapshot of a database that AUTHOR writes, and deletes the file, as a vacuum does. Then
 * the keyring keeps only a new key, and demands encryption. */
static void expect_snapshot_to_outlast_its_file(struct scene *s, struct rig *author)
{
    static uint8_t chunk[CHUNK_BYTES];
    struct snapshot content = snapshot_make(5, 1);
    struct in_place *set;
    struct data_key old;
    uint64_t number;
    size_t n;

    must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTING, &s->e), &s->e);
    rig_put(author, "a/db.sqlite", content.p, snapshot_bytes(&content));
    must(in_place_new(s->dir.env, "a", &set, &s->e), &s->e);
    must(in_place_add(set, "a/db.sqlite", snapshot_bytes(&content), 0, &number, &s->e), &s->e);

    in_place_before_write(set, PAGE_VFS_WHOLE_FILE);
    rig_unlink(&s->r, "a/db.sqlite");
    keyring_newest(s->dir.ring, &old);
    must(keyring_add_key(s->dir.ring, &s->e), &s->e);
    must(keyring_drop_key(s->dir.ring, old.number, &s->e), &s->e);
    must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTED, &s->e), &s->e);

    must(in_place_read_pages(set, number, 0, chunk, &n, &s->e), &s->e);
    assert_memory_equal(chunk, content.p, snapshot_bytes(&content));
    in_place_close(set);
    snapshot_close(&content);
}

SCENE_TEST(a_snapshot_outlasts_the_vacuum_that_encrypts_its_database)
{
    expect_snapshot_to_outlast_its_file(s, &s->r);
}

SCENE_TEST(a_snapshot_outlasts_the_data_key_of_its_replaced_database)
{
    expect_snapshot_to_outlast_its_file(s, through(&s->dir, &s->r));
}

SCENE_TEST(a_plain_database_in_an_encrypted_directory_is_refused)
{
    rig_put(&s->r, "a/db.sqlite", "SQLite format 3", 16);
    close_dir(s);

    must_fail(open_node_dir(&s->r, CRYPT_DIR_ENCRYPT, KEY_A, NULL, &s->dir), &s->r.error, Q_MISMATCH,
              "plain");
    rig_unlink(&s->r, "a/db.sqlite");
    open_dir(s);
}

/* ---- SQLite ---- */

/* Of VFS, with the database in WAL mode. */
static sqlite3 *connect_to(const char *vfs)
{
    sqlite3 *db;

    assert_int_equal(sqlite3_open_v2("a/db.sqlite", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, vfs), 0);
    assert_int_equal(sqlite3_exec(db, "PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t(x)", 0, 0, 0),
                     0);
    return db;
}

/* Returns the rows of the table afterwards. */
static int run(sqlite3 *db, const char *sql)
{
    sqlite3_stmt *count;

    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, "SELECT count(*) FROM t", -1, &count, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(count), SQLITE_ROW);
    int rows = sqlite3_column_int(count, 0);
    sqlite3_finalize(count);
    return rows;
}

/* One that was open before the truncation reads what a newer one writes. */
static void share_a_truncated_wal(const struct scene *s, int rows)
{
    sqlite3 *older = connect_to(s->dir.vfs);

    assert_int_equal(run(older, "INSERT INTO t VALUES (1); PRAGMA wal_checkpoint(TRUNCATE)"), rows + 1);
    sqlite3 *newer = connect_to(s->dir.vfs);
    assert_int_equal(run(newer, "INSERT INTO t VALUES (2)"), rows + 2);
    assert_int_equal(run(older, ""), rows + 2);
    sqlite3_close(newer);
    sqlite3_close(older);
}

SCENE_TEST(connections_agree_on_an_encrypted_wal_after_its_truncation)
{
    share_a_truncated_wal(s, 0);
}

SCENE_TEST(connections_agree_on_a_plain_wal_after_its_truncation)
{
    sqlite3 *plain = connect_to(sim_node_vfs(s->r.node));

    must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTING, &s->e), &s->e);
    run(plain, "INSERT INTO t VALUES (0)");
    rig_kill(&s->r);
    sqlite3_close(plain);
    close_dir(s);
    open_dir(s);

    share_a_truncated_wal(s, 1);
}

/* SQLite without the layer, as in sqlite3, tries the files of a killed node. */
static void expect_plain_sqlite_to_leave_the_wal(struct scene *s)
{
    sqlite3 *own = connect_to(s->dir.vfs), *other;

    run(own, "INSERT INTO t VALUES (1)");
    rig_kill(&s->r);
    sqlite3_close(own);
    close_dir(s);

    assert_int_equal(sqlite3_open_v2("a/db.sqlite", &other, SQLITE_OPEN_READWRITE, sim_node_vfs(s->r.node)),
                     0);
    assert_int_equal(sqlite3_exec(other, "SELECT * FROM t", NULL, NULL, NULL), SQLITE_CANTOPEN);
    sqlite3_close(other);

    open_dir(s);
    own = connect_to(s->dir.vfs);
    assert_int_equal(run(own, ""), 1);
    sqlite3_close(own);
}

SCENE_TEST(plain_sqlite_leaves_the_wal_of_an_encrypted_database)
{
    expect_plain_sqlite_to_leave_the_wal(s);
}

SCENE_TEST(plain_sqlite_leaves_the_wal_of_a_database_that_is_not_yet_encrypted)
{
    sqlite3_close(connect_to(sim_node_vfs(s->r.node)));
    must(keyring_set_state(s->dir.ring, KEYRING_ENCRYPTING, &s->e), &s->e);

    expect_plain_sqlite_to_leave_the_wal(s);
}

SCENE_TEST(plain_sqlite_leaves_the_wal_of_a_database_that_is_not_yet_decrypted)
{
    sqlite3_close(connect_to(s->dir.vfs));
    must(keyring_set_state(s->dir.ring, KEYRING_DECRYPTING, &s->e), &s->e);

    expect_plain_sqlite_to_leave_the_wal(s);
}

TEST_CASE(without_a_key_there_is_no_layer)
{
    struct crypt_dir dir;
    struct rig r;

    rig_init(&r, 1);
    rig_put(&r, "a/keys", "of the operator", 15);
    must(open_node_dir(&r, CRYPT_DIR_ENCRYPT, NULL, NULL, &dir), &r.error);

    assert_ptr_equal(dir.env, r.env);
    assert_string_equal(dir.vfs, sim_node_vfs(r.node));
    crypt_dir_close(&dir);
    rig_done(&r);
}
