/* sealed: master keys, keyrings, headers and sealed files (env/crypt/) of any content. What was written is
 * read back; after any damage, also under a checksum that was put right, the result is the same or a refusal.
 */
#include <string.h>

#include "env/crypt/block_header.h"
#include "env/crypt/keyring_format.h"
#include "env/crypt/sealed_file.h"
#include "tests/fuzz/machine.h"

#define KEY "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

static const struct data_key data_key = {.number = 1, .bytes = {1}};

static void check_master_key(const uint8_t *p, size_t n)
{
    struct master_key *key = NULL;
    struct error e;
    int rv = master_key_parse(p, n, "the input", &key, &e);

    FUZZ_CHECK(rv == Q_INVALID || (rv == 0 && n >= MASTER_KEY_TEXT - 2), "a short text is no key");
    master_key_free(key);
}

static void check_keyring(struct machine *m, struct cursor *input)
{
    struct keyring_content was = {
        .summary = {.state = KEYRING_ENCRYPTED, .keys = 2, .key = {{1, 0}, {2, 0}}}};
    struct keyring_content now;
    struct master_key *key;
    struct buf bytes;
    struct error e;

    buf_init(&bytes, KEYRING_FILE_MAX);
    env_random(m->env, was.secret, 3 * sizeof was.secret[0]);
    FUZZ_CHECK(master_key_parse(KEY, strlen(KEY), "", &key, &e) == 0 &&
                   keyring_format_add_master(m->env, &was, key, &e) == 0 &&
                   keyring_format_encode(m->env, &was, &bytes, &e) == 0,
               "a keyring is written");
    size_t summed = bytes.len - CRYPT_HASH_BYTES;
    bool damaged = machine_damage(input, bytes.data, summed);
    (void)crypt_sha256(bytes.data, summed, bytes.data + summed, &e);

    int rv = keyring_format_decode(bytes.data, bytes.len, key, &now, &e);
    FUZZ_CHECK(rv == 0 ? now.summary.state == KEYRING_ENCRYPTED && now.summary.keys == 2 &&
                             memcmp(now.secret, was.secret, 3 * sizeof was.secret[0]) == 0
                       : damaged && (rv == Q_CORRUPT || rv == Q_MISMATCH || rv == Q_DENIED),
               "a keyring is read as it was, or refused");
    master_key_free(key);
    buf_close(&bytes);
}

static void check_block_header(struct machine *m, struct cursor *input)
{
    uint8_t was[BLOCK_HEADER_BYTES], now[BLOCK_HEADER_BYTES];
    struct block_header_reading read;
    struct master_key *master;
    struct keyring *ring = NULL;
    struct file_key key;
    struct error e;

    FUZZ_CHECK(master_key_parse(KEY, strlen(KEY), "", &master, &e) == 0 &&
                   keyring_create(&(struct keyring_path){.env = m->env, .dir = "data"},
                                  &(struct master_keys){.key = {master}}, KEYRING_ENCRYPTED, 1, &ring,
                                  &e) == 0 &&
                   block_header_make(m->env, ring, FILE_BLOCKS, was, &key, &e) == 0,
               "a header is made");
    memcpy(now, was, sizeof now);
    machine_damage(input, now, sizeof now);
    bool one_is_intact =
        memcmp(now, was, ENV_BLOCK) == 0 || memcmp(now + ENV_BLOCK, was + ENV_BLOCK, ENV_BLOCK) == 0;

    FUZZ_CHECK(block_header_read(ring, now, sizeof now, &read, &e) == 0, "any header is classified");
    FUZZ_CHECK(read.identity.kind == FILE_ENCRYPTED
                   ? memcmp(&read.key, &key, sizeof key) == 0 && memcmp(now, was, FILE_HEADER_BYTES) == 0
                   : !one_is_intact,
               "a header gives the key that it was made with, if one copy is intact");
    keyring_close(ring);
    master_key_free(master);
}

/* Returns whether STORED is accepted. It must then have the content WAS. */
static bool read_sealed(struct machine *m, const uint8_t *stored, size_t len, struct cursor was)
{
    static uint8_t plain[FUZZ_INPUT_MAX];
    struct sealed_file *s = NULL;
    struct env_file *file;
    struct error e;
    size_t n = 0;

    machine_put(m, "data/read", stored, len);
    FUZZ_CHECK(env_open(m->env, "data/read", 0, &file, &e) == 0, "the file is there");
    int rv = sealed_file_open(m->env, file, &data_key, "name", &s, &e);
    rv = rv == 0 ? sealed_file_read(s, 0, plain, sizeof plain, &n, &e) : rv;
    struct cursor got = cursor_of(plain, n);
    FUZZ_CHECK(rv == Q_CORRUPT || (rv == 0 && cursor_equal(&got, &was)),
               "a file is read as it was, or refused");
    sealed_file_free(s);
    env_close(m->env, file);
    return rv == 0;
}

static void check_sealed_file(struct machine *m, struct cursor *input, const uint8_t *p, size_t n)
{
    struct sealed_file *s;
    struct env_file *file;
    struct error e;
    size_t len;

    FUZZ_CHECK(env_open(m->env, "data/written", ENV_CREATE | ENV_WRITE, &file, &e) == 0 &&
                   sealed_file_create(m->env, file, &data_key, "name", &s, &e) == 0 &&
                   sealed_file_write(s, 0, p, n, &e) == 0,
               "any content is sealed");
    sealed_file_free(s);
    env_close(m->env, file);

    uint8_t *stored = machine_get(m, "data/written", &len);
    FUZZ_CHECK(read_sealed(m, stored, len, cursor_of(p, n)), "an intact file is read");
    FUZZ_CHECK(!read_sealed(m, stored, input_range(input, 0, (uint32_t)len - 1), cursor_of(p, n)),
               "a file that is cut off is refused");
    machine_damage(input, stored, len);
    read_sealed(m, stored, len, cursor_of(p, n));
    free(stored);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct keyring_summary summary;
    struct machine m;

    machine_init(&m);
    check_master_key(p, n);
    (void)keyring_format_summary(p, n, &summary, NULL);
    check_keyring(&m, &input);
    check_sealed_file(&m, &input, p, n);
    input = cursor_of(p, n);
    check_block_header(&m, &input);
    machine_stop(&m);
    machine_close(&m);
}

static void seeds(struct seeds *s, struct buf *b)
{
    seeds_add_literal(s, "key", "\xef\xbb\xbf" KEY "\r\n");
    put_choices(b, 1, 0, 17, 1, 9); /* damage of the number of master keys */
    buf_put_zeros(b, SEALED_PIECE_BYTES);
    seeds_take(s, "two_pieces", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 30};
