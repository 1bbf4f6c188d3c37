#include "backup/format/claims.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "base/shorten.h"
#include "snapshots/catalog.h"
#include "snapshots/chunks/difference_name.h"

enum {
    MAGIC_BYTES = 8,
    CLAIM_BYTES_MAX = MAGIC_BYTES + 2 * MANIFEST_CHUNKS_MAX * CHUNK_NAME_BYTES,
    CLAIMS_MAX = 100000,
    CLAIM_FILE_MAX = sizeof "claims/" + CLAIMS_NAME_MAX,
};

static const char claim_magic[] = "QRTCLAI1";

struct claim {
    char name[CLAIMS_NAME_MAX];
    uint64_t made_ms, index, random;
    bool is_keep; /* true for a backup's claim, false for a prune's */
};

/* ---- the files ---- */

static void name_claim(struct claim *claim)
{
    snprintf(claim->name, sizeof claim->name, "%" PRIu64 "-%" PRIu64 "-%016" PRIx64 ".%s", claim->made_ms,
             claim->index, claim->random, claim->is_keep ? "keep" : "remove");
}

/* The path of the claim NAME below the backup directory. */
static void claim_file(const char *name, char ret_file[CLAIM_FILE_MAX])
{
    snprintf(ret_file, CLAIM_FILE_MAX, "claims/%s", name);
}

static int write_claim_file(const struct claims *c, const char *name, const struct buf *bytes,
                            struct error *e)
{
    char dir[WHOLE_FILE_PATH_MAX];

    TRY(buf_check(bytes, "a claim", e));
    TRY(whole_file_path(c->dir, "claims", dir, e));
    TRY(env_make_dir(c->env, dir, e));
    TRY(whole_file_write(c->env, dir, name, bytes->data, bytes->len, e));
    return env_sync_dir(c->env, dir, e);
}

/* Sets the name of CLAIM, also after a failure. The file is durable on return. */
static int write_claim(const struct claims *c, struct claim *claim, const void *names, size_t count,
                       struct error *e)
{
    struct buf bytes;

    claim->made_ms = env_wall_ms(c->env);
    env_random(c->env, &claim->random, sizeof claim->random);
    name_claim(claim);
    buf_init(&bytes, CLAIM_BYTES_MAX);
    buf_put_text(&bytes, claim_magic);
    buf_put_bytes(&bytes, names, count * CHUNK_NAME_BYTES);
    int rv = write_claim_file(c, claim->name, &bytes, e);
    buf_close(&bytes);
    return rv;
}

/* The removal is durable on return. A missing file is not an error. */
static int unlink_claim(const struct claims *c, const char *name, struct error *e)
{
    char file[CLAIM_FILE_MAX], dir[WHOLE_FILE_PATH_MAX];

    claim_file(name, file);
    TRY(whole_file_remove(c->env, c->dir, file, e));
    TRY(whole_file_path(c->dir, "claims", dir, e));
    return env_sync_dir(c->env, dir, e);
}

/* No chunk has a name of zeros, so zeros stand where a name was lost. */
static bool is_intact(const struct buf *bytes)
{
    static const uint8_t zeros[CHUNK_NAME_BYTES];
    bool is_valid =
        bytes->len % CHUNK_NAME_BYTES == MAGIC_BYTES && memcmp(bytes->data, claim_magic, MAGIC_BYTES) == 0;

    for (size_t at = MAGIC_BYTES; is_valid && at < bytes->len; at += CHUNK_NAME_BYTES) {
        is_valid = memcmp(bytes->data + at, zeros, sizeof zeros) != 0;
    }
    return is_valid;
}

/* Calls APPLY for each chunk of CLAIM. A claim that was dropped since it was listed has no chunks. */
static int apply_claim(const struct claims *c, const struct claim *claim,
                       int (*apply)(struct name_set *, const struct chunk_name *, struct error *),
                       struct name_set *names, struct error *e)
{
    char file[CLAIM_FILE_MAX], path[WHOLE_FILE_PATH_MAX];
    struct buf bytes = {.max = CLAIM_BYTES_MAX};

    claim_file(claim->name, file);
    TRY(whole_file_path(c->dir, file, path, e));
    int rv = whole_file_read(c->env, path, &bytes, e);
    if (rv == 0 && !is_intact(&bytes)) {
        rv = error_set(e, Q_CORRUPT, "%s is damaged: delete it when no backup or prune runs",
                       shorten_whole_or(path, file));
    }
    for (size_t at = MAGIC_BYTES; rv == 0 && at < bytes.len; at += CHUNK_NAME_BYTES) {
        rv = apply(names, (const struct chunk_name *)(bytes.data + at), e);
    }
    buf_close(&bytes);
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* Accepts a name only if formatting its numbers gives the same name. */
static void on_claim_listed(void *ctx, const char *name)
{
    struct claim claim = {.is_keep = strstr(name, ".keep") != NULL};
    char *end;

    claim.made_ms = strtoull(name, &end, 10);
    claim.index = strtoull(end + (*end == '-'), &end, 10);
    claim.random = strtoull(end + (*end == '-'), &end, 16);
    name_claim(&claim);
    if (strcmp(name, claim.name) == 0) {
        buf_put_bytes(ctx, &claim, sizeof claim);
    }
}

/* The caller frees *RET_CLAIMS, also after a failure. */
static int list_claims(const struct claims *c, struct claim **ret_claims, size_t *ret_count, struct error *e)
{
    char dir[WHOLE_FILE_PATH_MAX];
    struct buf found;

    buf_init(&found, CLAIMS_MAX * sizeof(struct claim));
    int rv = whole_file_path(c->dir, "claims", dir, e);
    if (rv == 0) {
        rv = env_list_dir(c->env, dir, on_claim_listed, &found, e);
    }
    if (rv == 0 || rv == Q_NOT_FOUND) {
        rv = buf_check(&found, "the list of claims", e);
    }
    *ret_claims = (struct claim *)(void *)buf_detach(&found, ret_count);
    *ret_count /= sizeof(struct claim);
    return rv;
}

static bool has_expired(const struct claims *c, const struct claim *claim)
{
    uint64_t now = env_wall_ms(c->env),
             apart = now > claim->made_ms ? now - claim->made_ms : claim->made_ms - now;

    return apart > (claim->is_keep ? CLAIMS_KEEP_MS : CLAIMS_REMOVE_MS);
}

/* ---- a backup ---- */

static int subtract_file(struct name_set *names, const struct chunk_name *name, UNUSED struct error *e)
{
    name_set_remove(names, name);
    return 0;
}

static int check_no_prune(const struct claims *c, const struct chunk_name *names, size_t name_count,
                          struct error *e)
{
    struct name_set needed = {.count = 0};
    struct claim *claims;
    size_t count;
    int rv = list_claims(c, &claims, &count, e);

    for (size_t i = 0; rv == 0 && i < name_count; i++) {
        rv = name_set_add(&needed, &names[i], e);
    }
    size_t all = needed.count;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        rv = claims[i].is_keep || has_expired(c, &claims[i])
                 ? 0
                 : apply_claim(c, &claims[i], subtract_file, &needed, e);
        if (rv == 0 && needed.count < all) {
            rv = error_set(e, Q_BUSY,
                           "a prune is removing chunks that this backup needs: try again; if that prune was "
                           "killed, wait an hour or delete claims/%s",
                           claims[i].name);
        }
    }
    name_set_close(&needed);
    free(claims);
    return rv;
}

int claims_keep(struct claims *c, uint64_t index, const struct chunk_name *names, size_t count,
                struct error *e)
{
    struct claim claim = {.is_keep = true, .index = index};

    claims_drop(c);
    int rv = write_claim(c, &claim, names, count, e);
    memcpy(c->own, claim.name, sizeof c->own);
    if (rv != 0) {
        return rv;
    }
    TRY(check_no_prune(c, names, count, e));
    return chunk_store_list(c->store, e);
}

int claims_check(const struct claims *c, struct error *e)
{
    char file[CLAIM_FILE_MAX];

    claim_file(c->own, file);
    int rv = whole_file_find(c->env, c->dir, file, e);
    if (rv == Q_NOT_FOUND) {
        return error_set(e, Q_BUSY,
                         "the unfinished backup was removed by a purge, or after a day by a prune");
    }
    return rv;
}

void claims_drop(struct claims *c)
{
    struct error ignored;

    if (c->own[0] != '\0') {
        unlink_claim(c, c->own, &ignored);
        c->own[0] = '\0';
    }
}

/* ---- a prune ---- */

static int subtract_chunk(struct name_set *names, const struct chunk_name *chunk, struct error *e)
{
    struct chunk_name file;

    while (difference_name_find_file(names, chunk, &file)) {
        name_set_remove(names, &file);
    }
    return subtract_file(names, chunk, e);
}

/* Removes the files that backups have claimed from NAMES. Adds those that prunes have claimed to LEAVING. */
static int read_claims(const struct claims *c, uint64_t drop_before, struct name_set *names,
                       struct name_set *leaving, struct error *e)
{
    struct claim *claims;
    size_t count;
    int rv = list_claims(c, &claims, &count, e);

    for (size_t i = 0; rv == 0 && i < count; i++) {
        if (has_expired(c, &claims[i]) || (claims[i].is_keep && claims[i].index < drop_before)) {
            rv = unlink_claim(c, claims[i].name, e);
        } else if (claims[i].is_keep) {
            rv = apply_claim(c, &claims[i], subtract_chunk, names, e);
        } else {
            rv = apply_claim(c, &claims[i], name_set_add, leaving, e);
        }
    }
    free(claims);
    return rv;
}

static void subtract_each(void *ctx, const struct chunk_name *name)
{
    name_set_remove(ctx, name);
}

/* Removes the files that claims or manifests need from NAMES. Reads the claims first, because a backup writes
 * its manifest before it drops its claim. If IS_FINAL, lists the files after that: only their names tell
 * which bases a new manifest needs. */
static int subtract_needed(const struct claims *c, uint64_t drop_before, bool is_final,
                           struct name_set *names, struct error *e)
{
    struct name_set leaving = {.count = 0}, named = {.count = 0}, needed = {.count = 0};
    int rv = read_claims(c, drop_before, names, &leaving, e);

    if (rv == 0 && names->count > 0) {
        rv = catalog_add_names(c->env, c->dir, &named, e);
    }
    if (rv == 0 && is_final) {
        rv = chunk_store_list(c->store, e);
    }
    if (rv == 0) {
        rv = difference_name_needed(&c->store->names, &named, &leaving, &needed, e);
    }
    name_set_each(&named, subtract_each, names);
    name_set_each(&needed, subtract_each, names);
    name_set_close(&leaving);
    name_set_close(&named);
    name_set_close(&needed);
    return rv;
}

/* Appends NAME to the batch, unless the batch already fills a claim. */
static void put_name(void *ctx, const struct chunk_name *name)
{
    struct buf *batch = ctx;

    if (batch->len < batch->max) {
        buf_put_bytes(batch, name, sizeof *name);
    }
}

/* Claims and removes the chunks of BATCH. Takes the removed chunks, and those that are needed by now, out of
 * UNNAMED. After a failure the claim stays, because a removal may still take effect. */
static int remove_batch(struct claims *c, const struct buf *batch, struct name_set *unnamed,
                        struct reporter *reporter, uint64_t *chunks, struct error *e)
{
    const struct chunk_name *names = (const struct chunk_name *)batch->data;
    size_t count = batch->len / sizeof *names;
    uint64_t began_ms = env_now_ms(c->env);
    struct claim claim = {.is_keep = false};

    TRY(write_claim(c, &claim, names, count, e));
    TRY(subtract_needed(c, 0, true, unnamed, e));
    for (size_t i = 0; i < count && env_now_ms(c->env) - began_ms < CLAIMS_REMOVING_MS; i++) {
        if (name_set_has(unnamed, &names[i])) {
            TRY(chunk_store_remove(c->store, &names[i], e));
            name_set_remove(unnamed, &names[i]);
            ++*chunks;
            chunk_report(reporter, "removed", *chunks, *chunks + unnamed->count);
        }
    }
    TRY(chunk_store_sync(c->store, e));
    return unlink_claim(c, claim.name, e);
}

/* UNNAMED and BATCH are empty working memory, which the caller frees. */
static int sweep_in_batches(struct claims *c, uint64_t drop_before, struct name_set *unnamed,
                            struct buf *batch, struct reporter *reporter, uint64_t *chunks, struct error *e)
{
    TRY(name_set_copy(&c->store->names, unnamed, e));
    TRY(subtract_needed(c, drop_before, false, unnamed, e));
    while (unnamed->count > 0) {
        size_t before = unnamed->count;

        buf_clear(batch);
        name_set_each(unnamed, put_name, batch);
        TRY(buf_check(batch, "the list of chunks to remove", e));
        TRY(remove_batch(c, batch, unnamed, reporter, chunks, e));
        if (unnamed->count == before) {
            return error_set(e, Q_IO, "the manifests could not be read in %d minutes",
                             CLAIMS_REMOVING_MS / 60000);
        }
    }
    return 0;
}

int claims_sweep(struct claims *c, uint64_t drop_before, struct reporter *reporter, uint64_t *chunks,
                 struct error *e)
{
    struct name_set unnamed = {.count = 0};
    struct buf batch;

    buf_init(&batch, CLAIM_BYTES_MAX - MAGIC_BYTES);
    int rv = sweep_in_batches(c, drop_before, &unnamed, &batch, reporter, chunks, e);
    name_set_close(&unnamed);
    buf_close(&batch);
    return rv;
}
