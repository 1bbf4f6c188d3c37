#include "tests/unit/snapshots/take.h"

#include <assert.h>
#include <stdlib.h>

#include "storage/sqlite/page_sum.h"

int take_new(const struct take_config *config, struct take **ret_take, struct error *e)
{
    uint64_t chunks = manifest_chunks_of(config->bytes);
    if (config->bytes == 0 || config->bytes % PAGE_BYTES != 0) {
        return error_set(e, Q_INVALID, "%.300s: %llu bytes are no whole number of pages", config->path,
                         (unsigned long long)config->bytes);
    }
    if (chunks > MANIFEST_CHUNKS_MAX) {
        return error_set(e, Q_TOO_BIG, "%.300s: %llu bytes are more than a manifest can name", config->path,
                         (unsigned long long)config->bytes);
    }
    struct take *t = calloc(1, sizeof *t);
    struct chunk_name *names = calloc(chunks, sizeof *names);
    if (t == NULL || names == NULL) {
        free(t);
        free(names);
        return error_set(e, Q_NOMEM, "out of memory for a snapshot of %u chunks", (unsigned)chunks);
    }
    t->config = *config;
    t->config.manifest.page_bytes = PAGE_BYTES;
    t->config.manifest.snapshot_bytes = t->progress.bytes_all = config->bytes;
    t->config.manifest.chunks = 0;
    t->config.manifest.chunk = names;
    t->chunks_all = (uint32_t)chunks;
    buf_init(&t->encoded, CHUNK_ENCODED_MAX);
    int rv = env_open(config->env, config->path, ENV_DATABASE, &t->file, e);
    if (rv != 0) {
        take_free(t);
        return rv;
    }
    *ret_take = t;
    return 0;
}

void take_free(struct take *t)
{
    if (t != NULL) {
        env_close(t->config.env, t->file);
        manifest_close(&t->config.manifest);
        buf_close(&t->encoded);
        free(t);
    }
}

static int store_chunk(struct take *t, const struct chunk_name *name, size_t n, struct error *e)
{
    if (chunk_store_has(t->config.store, name)) {
        return 0;
    }
    buf_clear(&t->encoded);
    TRY(chunk_encode(t->plain, n, &t->encoded, e));
    TRY(chunk_store_put(t->config.store, name, t->encoded.data, t->encoded.len, e));
    t->progress.chunks_new++;
    t->progress.bytes_new += t->encoded.len;
    return 0;
}

static int take_chunk(struct take *t, struct error *e)
{
    struct chunk_name *name = &t->config.manifest.chunk[t->config.manifest.chunks];
    uint64_t offset = t->progress.bytes_done, left = t->config.manifest.snapshot_bytes - offset;
    size_t n = left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES, got;
    assert(offset < t->config.manifest.snapshot_bytes);
    TRY(env_read(t->config.env, t->file, offset, t->plain, n, &got, e));
    if (got < n) {
        return error_set(e, Q_CORRUPT, "%.300s ends before byte %llu", t->config.path,
                         (unsigned long long)t->config.manifest.snapshot_bytes);
    }
    TRY(page_sum_check(t->plain, n, offset, t->config.path, e));
    chunk_name_of(t->plain, n, name);
    TRY(store_chunk(t, name, n, e));
    t->config.manifest.chunks++;
    t->progress.bytes_done += n;
    return 0;
}

int take_step(struct take *t, unsigned chunks_max, bool *ret_copied, struct error *e)
{
    for (unsigned i = 0; i < chunks_max && t->config.manifest.chunks < t->chunks_all; i++) {
        TRY(take_chunk(t, e));
    }
    *ret_copied = t->config.manifest.chunks == t->chunks_all;
    if (*ret_copied) {
        env_close(t->config.env, t->file);
        t->file = NULL;
    }
    return 0;
}

int take_finish(struct take *t, struct catalog *catalog, struct error *e)
{
    assert(t->config.manifest.chunks == t->chunks_all);
    /* The chunks are durable before the manifest. Otherwise:
     * 1. The manifest is saved, and the snapshot counts as complete.
     * 2. The power fails before the names of its chunks reach the disk.
     * 3. The catalog lists a snapshot that cannot be read. */
    TRY(chunk_store_sync(t->config.store, e));
    return catalog_save(catalog, &t->config.manifest, false, e);
}
