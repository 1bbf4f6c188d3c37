/* The header of encrypted files, and files that are written once. */
#include "env/crypt/sealed_file.h"

#include "tests/unit/crypt/known_keys.h"
#include "tests/unit/snapshots/kit.h"

enum { STORED_PIECE = 4096, CONTENT_MAX = 70 * SEALED_PIECE_BYTES };

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, rig_init(r, 1), rig_done(r))

static uint8_t content[CONTENT_MAX], got[CONTENT_MAX];

static void known_salt(struct env *env, void *p, size_t n)
{
    (void)env;
    for (size_t i = 0; i < n; i++) {
        ((uint8_t *)p)[i] = (uint8_t)(64 + i);
    }
}

static void use_known_salt(struct rig *r)
{
    static struct env_ops ops;

    ops = *r->env->ops;
    ops.random = known_salt;
    r->env->ops = &ops;
}

/* a/f gets the first N bytes of CONTENT. */
static void seal(struct rig *r, size_t n, const char *label)
{
    struct data_key key = known_data_key();
    struct sealed_file *s;
    struct env_file *file;

    for (size_t i = 0; i < n; i++) {
        content[i] = (uint8_t)(i % 251);
    }
    (void)env_unlink(r->env, "a/f", NULL);
    must(env_open(r->env, "a/f", ENV_CREATE | ENV_WRITE, &file, &r->error), &r->error);
    must(sealed_file_create(r->env, file, &key, label, &s, &r->error), &r->error);
    must(n > 0 ? sealed_file_write(s, 0, content, n, &r->error) : 0, &r->error);
    must(sealed_file_sync(s, &r->error), &r->error);
    sealed_file_free(s);
    env_close(r->env, file);
}

/* Reads a/f from OFFSET on into GOT. */
static int unseal(struct rig *r, const char *label, uint64_t offset, size_t *ret_n)
{
    struct data_key key = known_data_key();
    struct sealed_file *s = NULL;
    struct env_file *file;

    must(env_open(r->env, "a/f", 0, &file, &r->error), &r->error);
    int rv = sealed_file_open(r->env, file, &key, label, &s, &r->error);
    rv = rv == 0 ? sealed_file_read(s, offset, got, sizeof got, ret_n, &r->error) : rv;
    sealed_file_free(s);
    env_close(r->env, file);
    return rv;
}

static void assert_corrupt(struct rig *r)
{
    size_t n;

    assert_int_equal(unseal(r, "", 0, &n), Q_CORRUPT);
}

RIG_TEST(headers_of_all_shapes_are_the_known_ones)
{
    static const char *const checks[] = {
        "63310daf18dad955bc369b617ce00e66", "c8a9be4db56ba4680285ad42798a97b4",
        "d1e2e83011e39e1ef2322e4cc75f82c0", "4bdb004b85cc64031c38bf168c6f2882"};
    struct data_key key = known_data_key();
    uint8_t bytes[FILE_HEADER_BYTES];
    struct file_key made, opened;
    struct file_header header;

    use_known_salt(r);
    for (enum file_shape shape = FILE_BLOCKS; shape <= FILE_LOOSE; shape++) {
        must(file_header_make(r->env, shape, &key, bytes, &made, &r->error), &r->error);
        must(file_header_decode(bytes, sizeof bytes, &header, &r->error), &r->error);
        must(file_header_open(bytes, &key, &opened, &r->error), &r->error);

        assert_string_equal(hex_of(bytes + 48, 16), checks[shape - FILE_BLOCKS]);
        assert_int_equal(header.shape, shape);
        assert_int_equal(header.key_number, 7);
        assert_memory_equal(&made, &opened, sizeof made);
    }
    assert_string_equal(hex_of(&made, sizeof made),
                        "04f12ce9431314c78595a27413cd25908dcd33cdf447e03dcb461f8a42f78e93"
                        "282338ee3b82e97d7e3f9c0b70769000a9b85cec0a79c704cad15869b0f9e479");
}

RIG_TEST(sealed_files_are_the_known_ones)
{
    static const struct {
        size_t n;
        const char *label, *sha256;
    } rows[] = {
        {0, "", "9c24a343a5106e44bdbef7e30ac874636615b5e0ae6ef23f0d96fcf9890d02fa"},
        {5, "name", "05eee08a66e46684125192f7ce9636453182545258f648c9c821c653fdf90747"},
        {8160, "", "48ea6ca7794688927d8437c2f2b187a7d5ad8c8f7d60dad3fc9ab520982f550c"},
        {10000, "name", "25a07fad603fc62a4ee7d1f40f8ed50cb62c1201a9d63320017b0901dca64f30"},
    };
    uint8_t hash[CRYPT_HASH_BYTES];
    size_t n;

    use_known_salt(r);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        seal(r, rows[i].n, rows[i].label);
        uint8_t *stored = rig_get(r, "a/f", &n);
        must(crypt_sha256(stored, n, hash, &r->error), &r->error);
        free(stored);

        assert_string_equal(hex_of(hash, sizeof hash), rows[i].sha256);
    }
}

RIG_TEST(any_size_is_read_back_from_any_offset)
{
    static const size_t sizes[] = {0, 1, 4079, 4080, 4081, 8160, 64 * SEALED_PIECE_BYTES + 1, CONTENT_MAX};
    enum { SIZES = sizeof sizes / sizeof *sizes };

    for (size_t i = 0; i < SIZES; i++) {
        seal(r, sizes[i], "name");
        for (size_t k = 0; k < SIZES; k++) {
            size_t n, left = sizes[i] > sizes[k] ? sizes[i] - sizes[k] : 0;

            must(unseal(r, "name", sizes[k], &n), &r->error);
            assert_int_equal(n, left);
            assert_int_equal(memcmp(got, content + sizes[k], n), 0);
        }
    }
}

RIG_TEST(each_flipped_bit_of_header_content_and_tag_is_found)
{
    seal(r, 3, "");

    for (unsigned bit = 0; bit < 8 * (FILE_HEADER_BYTES + 3 + GCM_TAG_BYTES); bit++) {
        rig_flip(r, "a/f", bit / 8, bit % 8);
        assert_corrupt(r);
        rig_flip(r, "a/f", bit / 8, bit % 8);
    }
}

RIG_TEST(a_file_that_is_cut_off_or_longer_is_refused)
{
    static const size_t sizes[] = {0, 8, 63, 64, 79, 80, 64 + 4096, 64 + 4096 + 16, 64 + 8192, 64 + 12287};
    size_t n;

    seal(r, 3 * (size_t)SEALED_PIECE_BYTES, "");
    uint8_t *stored = rig_get(r, "a/f", &n);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        rig_put(r, "a/f", stored, sizes[i]);
        assert_corrupt(r);
    }
    stored[n] = 0;
    rig_put(r, "a/f", stored, n + 1);
    assert_corrupt(r);
    free(stored);
}

RIG_TEST(a_piece_from_another_place_or_another_file_is_refused)
{
    size_t n;

    seal(r, 10000, "");
    uint8_t *first = rig_get(r, "a/f", &n);
    seal(r, 10000, "");
    uint8_t *second = rig_get(r, "a/f", &n);

    memcpy(second + FILE_HEADER_BYTES, first + FILE_HEADER_BYTES, STORED_PIECE);
    rig_put(r, "a/f", second, n);
    assert_corrupt(r);

    memcpy(first + FILE_HEADER_BYTES, first + FILE_HEADER_BYTES + STORED_PIECE, STORED_PIECE);
    rig_put(r, "a/f", first, n);
    assert_corrupt(r);
    free(first);
    free(second);
}

RIG_TEST(another_label_is_refused_also_for_an_empty_file)
{
    seal(r, 0, "name");

    assert_corrupt(r);
}

RIG_TEST(after_a_failed_write_no_nonce_is_used_again)
{
    struct data_key key = known_data_key();
    struct sealed_file *s;
    struct env_file *file;

    must(env_open(r->env, "a/f", ENV_CREATE | ENV_WRITE, &file, &r->error), &r->error);
    must(sealed_file_create(r->env, file, &key, "", &s, &r->error), &r->error);
    sim_disk_capacity(r->node, 4096);
    assert_int_equal(sealed_file_write(s, 0, content, 10000, &r->error), Q_NO_SPACE);
    sim_disk_capacity(r->node, 0);

    assert_int_equal(sealed_file_write(s, 0, "other", 5, &r->error), Q_INVALID);
    assert_int_equal(sealed_file_sync(s, &r->error), Q_INVALID);
    sealed_file_free(s);
    env_close(r->env, file);
}
