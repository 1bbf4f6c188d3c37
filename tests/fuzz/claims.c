/* claims: backup/format/claims.h with a claim of any name and content, and the names of differences. A prune
 * removes no file that a backup has claimed, and a backup does not begin with a file that a prune has
 * claimed. */
#include "backup/format/claims.h"

#include <inttypes.h>

#include "snapshots/chunks/difference_name.h"
#include "tests/fuzz/machine.h"

/* The first byte of an input. With ANY_NAME, the name and a zero precede the content. */
enum { KEEP, REMOVE, ANY_NAME };
enum { MAGIC_BYTES = 8, FILES = 3 };

/* Two chunks, and a difference of the first over the second. */
static void name_files(struct chunk_name ret_files[FILES])
{
    chunk_name_of("a", 1, &ret_files[0]);
    chunk_name_of("b", 1, &ret_files[1]);
    ret_files[2] = difference_name_of(&ret_files[0], &ret_files[1]);
}

static bool is_claimed(struct cursor claim, const struct chunk_name *name)
{
    for (cursor_bytes(&claim, MAGIC_BYTES); cursor_left(&claim) >= sizeof *name;) {
        if (memcmp(cursor_bytes(&claim, sizeof *name), name, sizeof *name) == 0) {
            return true;
        }
    }
    return false;
}

static void put_claim(struct machine *m, unsigned kind, struct cursor *input)
{
    char path[WHOLE_FILE_PATH_MAX];

    snprintf(path, sizeof path, "data/claims/%" PRIu64 "-5-0123456789abcdef.%s", env_wall_ms(m->env),
             kind == KEEP ? "keep" : "remove");
    if (kind == ANY_NAME) {
        char *name = input_text(input);

        name[strcspn(name, "/")] = '\0';
        snprintf(path, sizeof path, "data/claims/1%.99s", name);
        free(name);
    }
    FUZZ_CHECK(env_make_dir(m->env, "data/claims", NULL) == 0, "a directory can be made");
    machine_put(m, path, input->p, cursor_left(input));
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    unsigned kind = input_range(&input, KEEP, ANY_NAME);
    struct chunk_name files[FILES];
    struct machine m;
    struct error e;
    uint64_t removed = 0;

    machine_init(&m);
    struct claims c = {.env = m.env, .dir = "data"};
    name_files(files);
    FUZZ_CHECK(env_make_dir(m.env, "data/manifests", &e) == 0, e.text);
    FUZZ_CHECK(chunk_store_open(m.env, "data", false, &c.store, &e) == 0, e.text);
    for (unsigned i = 0; i < FILES; i++) {
        FUZZ_CHECK(chunk_store_put_file(c.store, &files[i], "x", 1, &e) == 0 &&
                       chunk_store_sync(c.store, &e) == 0,
                   e.text);
    }
    put_claim(&m, kind, &input);

    int rv = claims_keep(&c, 9, files, 1, &e);
    FUZZ_CHECK(rv == 0 || rv == Q_BUSY || rv == Q_CORRUPT, e.text);
    FUZZ_CHECK(kind == ANY_NAME || rv == Q_CORRUPT ||
                   (rv == Q_BUSY) == (kind == REMOVE && is_claimed(input, files)),
               "a backup yields to a prune of its chunk, and only to that");
    claims_drop(&c);

    rv = claims_sweep(&c, 0, NULL, &removed, &e);
    FUZZ_CHECK(rv == 0 || (rv == Q_CORRUPT && removed == 0), e.text);
    FUZZ_CHECK(kind == ANY_NAME || rv != 0 || !is_claimed(input, &(struct chunk_name){{0}}),
               "zeros are damage");
    for (unsigned i = 0; kind == KEEP && i < FILES; i++) {
        bool is_needed = is_claimed(input, &files[i]) || (i == 2 && is_claimed(input, files));

        FUZZ_CHECK(!is_needed || name_set_has(&c.store->names, &files[i]),
                   "a claimed chunk and its difference stay");
    }
    chunk_store_close(c.store);
    machine_stop(&m);
    machine_close(&m);
}

static void seeds(struct seeds *s, struct buf *b)
{
    struct chunk_name files[FILES];

    name_files(files);
    for (unsigned kind = KEEP; kind <= REMOVE; kind++) {
        put_choices(b, (uint8_t)kind);
        buf_put_text(b, "QRTCLAI1");
        buf_put_bytes(b, files, sizeof files);
        seeds_take(s, kind == KEEP ? "keep" : "remove", b);
    }
    seeds_add_literal(s, "name", "\2-18446744073709551615-0123456789abcdef.keep\0QRTCLAI1");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 4};
