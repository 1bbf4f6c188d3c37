#include "snapshots/stage.h"

#include <assert.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/object.h"
#include "snapshots/chunks/difference.h"
#include "storage/sqlite/page_hash.h"
#include "storage/sqlite/page_sum.h"

enum { NAME_MAX_BYTES = 64 };
enum state { MISSING, REUSED, FETCHED };

static const char database_name[] = "db.sqlite"; /* in DIR and in DIR/stage */

static bool stage_has(const struct stage *s, uint32_t i)
{
    return s->state[i] != MISSING;
}

static uint64_t offset_of(uint32_t i)
{
    return (uint64_t)i * CHUNK_BYTES;
}

static void marker_name(uint64_t index, uint64_t term, const char *end, char ret_name[NAME_MAX_BYTES])
{
    snprintf(ret_name, NAME_MAX_BYTES, "%" PRIu64 "-%" PRIu64 ".%s", index, term, end);
}

static bool is_no_marker(UNUSED void *ctx, const char *name)
{
    return fnmatch("*.ready", name, 0) != 0 && fnmatch("*.done", name, 0) != 0;
}

/* Durably unlinks the files in STAGE for which KEEP returns false, or all files if KEEP is NULL. */
static int clear(struct env *env, const char *stage, bool (*keep)(void *ctx, const char *name),
                 struct error *e)
{
    TRY(dir_list(env, stage, false, keep, NULL, e));
    return env_sync_dir(env, stage, e);
}

/* Opens the existing staging file, or creates one. A file that is longer than the snapshot is replaced,
 * because it cannot be truncated. */
static int open_file(struct stage *s, struct error *e)
{
    uint64_t size;
    int rv = env_open(s->env, s->path, ENV_WRITE, &s->file, e);
    if (rv == 0) {
        if ((rv = env_size(s->env, s->file, &size, e)) != 0 || size <= s->manifest.snapshot_bytes) {
            s->has_leftovers = true;
            return rv;
        }
        env_close(s->env, s->file);
        s->file = NULL;
        rv = env_unlink(s->env, s->path, e);
    }
    if (rv != 0 && rv != Q_NOT_FOUND) {
        return rv;
    }
    TRY(env_open(s->env, s->path, ENV_CREATE | ENV_WRITE, &s->file, e));
    return env_sync_dir(s->env, s->stage, e);
}

static int prepare_directory(struct stage *s, const char *dir, const struct manifest *m, struct error *e)
{
    TRY(manifest_copy(m, &s->manifest, e));
    TRY(whole_file_path(dir, "stage", s->stage, e));
    TRY(whole_file_path(s->stage, database_name, s->path, e));
    TRY(dir_make(s->env, s->stage, e));
    /* The markers are durably gone before the staging file changes. Otherwise a crash could leave a .ready
     * marker beside a file that mixes two snapshots. */
    TRY(clear(s->env, s->stage, is_no_marker, e));
    return open_file(s, e);
}

int stage_open(const struct stage_config *config, const struct manifest *m, struct stage **ret_stage,
               struct error *e)
{
    struct error ignored; /* an unreadable database only means that it has no chunks to reuse */
    struct stage *s = calloc(1, sizeof *s);
    if (s == NULL || (s->state = calloc(m->chunks, 1)) == NULL ||
        (s->checks = calloc(m->chunks, sizeof *s->checks)) == NULL) {
        free(s != NULL ? s->state : NULL);
        free(s);
        return error_set(e, Q_NOMEM, "out of memory for staging a snapshot of %u chunks", m->chunks);
    }
    s->env = config->env;
    s->store = config->store;
    s->progress.chunks_all = m->chunks;
    int rv = prepare_directory(s, config->dir, m, e);
    if (rv != 0) {
        stage_close(s);
        return rv;
    }
    if (config->own_path != NULL &&
        env_open(s->env, config->own_path, ENV_DATABASE, &s->own, &ignored) != 0) {
        s->own = NULL;
    }
    *ret_stage = s;
    return 0;
}

void stage_close(struct stage *s)
{
    if (s != NULL) {
        env_close(s->env, s->own);
        env_close(s->env, s->file);
        manifest_close(&s->manifest);
        free(s->state);
        free(s->checks);
        free(s);
    }
}

/* ---- staging a chunk ---- */

static int check_pages(const struct stage *s, uint32_t chunk, const uint8_t *plain, size_t n, struct error *e)
{
    uint64_t bad = page_sum_find_bad(plain, n, offset_of(chunk) / PAGE_BYTES + 1);

    return bad == 0 ? 0
                    : error_set(e, Q_MISMATCH, "page %llu of the snapshot of index %llu fails its checksum",
                                (unsigned long long)bad, (unsigned long long)s->manifest.index);
}

static void mark(struct stage *s, uint32_t chunk, bool fetched)
{
    assert(!stage_has(s, chunk));
    s->state[chunk] = fetched ? FETCHED : REUSED;
    *(fetched ? &s->progress.chunks_fetched : &s->progress.chunks_reused) += 1;
}

/* Marks CHUNK as missing again. A scan may find it elsewhere. */
static void unmark(struct stage *s, uint32_t chunk)
{
    assert(stage_has(s, chunk));
    *(s->state[chunk] == FETCHED ? &s->progress.chunks_fetched : &s->progress.chunks_reused) -= 1;
    s->state[chunk] = MISSING;
    s->scanned = chunk < s->scanned ? chunk : s->scanned;
    s->verified = 0;
    s->has_leftovers = true;
}

/* After a failed sync, all chunks that were written since the last good sync count as missing. Otherwise:
 * 1. The kernel marks the pages as clean, although the disk does not have them.
 * 2. The verification reads them from the page cache, and the next sync succeeds.
 * 3. The snapshot is installed, and after a restart the database lacks those pages. */
static int sync_file(struct stage *s, struct error *e)
{
    int rv = env_sync(s->env, s->file, e);
    for (unsigned i = 0; rv != 0 && i < s->unsynced_count; i++) {
        if (stage_has(s, s->unsynced[i])) {
            unmark(s, s->unsynced[i]);
        }
    }
    s->unsynced_count = 0;
    return rv;
}

/* Checks and writes the N bytes at PLAIN, which hash to the name of CHUNK. */
static int accept(struct stage *s, uint32_t chunk, const uint8_t *plain, size_t n, bool fetched,
                  struct error *e)
{
    if (n != manifest_chunk_bytes(&s->manifest, chunk)) {
        return error_set(e, Q_MISMATCH, "chunk %u of the snapshot of index %llu has %zu bytes", chunk,
                         (unsigned long long)s->manifest.index, n);
    }
    TRY(check_pages(s, chunk, plain, n, e));
    s->checks[chunk] = page_hash(plain, n, 0);
    TRY(env_write(s->env, s->file, offset_of(chunk), plain, n, e));
    mark(s, chunk, fetched);
    assert(s->unsynced_count < STAGE_SYNC_CHUNKS);
    s->unsynced[s->unsynced_count++] = chunk;
    return s->unsynced_count == STAGE_SYNC_CHUNKS ? sync_file(s, e) : 0;
}

/* ---- reusing local chunks ---- */

/* Reads the bytes that FILE has in the place of CHUNK. False if some are missing or unreadable. */
static bool read_whole(struct stage *s, struct env_file *file, uint32_t chunk, uint8_t *ret_plain)
{
    size_t n = manifest_chunk_bytes(&s->manifest, chunk), got;
    struct error unreadable;

    return env_read(s->env, file, offset_of(chunk), ret_plain, n, &got, &unreadable) == 0 && got == n;
}

/* Stages the missing chunks from FIRST to before END that FILE has at their offsets. FILE may be NULL. */
static int reuse_from(struct stage *s, struct env_file *file, uint32_t first, uint32_t end, struct error *e)
{
    struct chunk_batch *b = &s->batch;

    b->count = 0;
    for (uint32_t chunk = first; file != NULL && chunk < end; chunk++) {
        if (!stage_has(s, chunk) && read_whole(s, file, chunk, b->plain[b->count])) {
            chunk_batch_add(b, chunk, manifest_chunk_bytes(&s->manifest, chunk));
        }
    }
    chunk_batch_name(b);
    for (unsigned i = 0; i < b->count; i++) {
        if (chunk_name_equal(&b->of[i].name, &s->manifest.chunk[b->of[i].number])) {
            TRY(accept(s, b->of[i].number, b->plain[i], b->of[i].bytes, false, e));
        }
    }
    return 0;
}

/* Reads CHUNK from the chunk store into S->plain. Returns Q_NOT_FOUND if the store has no usable copy. A
 * damaged or lost chunk is removed from the store, so that the next take or put writes it again. */
static int read_stored(struct stage *s, uint32_t chunk, size_t *ret_n, struct error *e)
{
    const struct chunk_name *name = &s->manifest.chunk[chunk];
    struct error why;
    if (s->store == NULL || (!s->store->is_shared && !chunk_store_has(s->store, name))) {
        return Q_NOT_FOUND;
    }
    for (; s->expected < s->manifest.chunks && s->expected < chunk + CHUNK_STORE_AHEAD; s->expected++) {
        chunk_store_prefetch(s->store, &s->manifest.chunk[s->expected]);
    }
    int rv = difference_load(s->store, name, s->plain, ret_n, &why);
    if (rv == Q_CLOSED || chunk_store_is_unavailable(s->store, rv)) {
        return error_copy(e, &why);
    }
    if (rv == Q_CORRUPT || rv == Q_NOT_FOUND || rv == Q_IO) {
        (void)chunk_store_remove(s->store, name, &why);
    }
    return rv == 0 ? 0 : Q_NOT_FOUND;
}

/* Looks for the chunks in the staged file, in this node's database and in the chunk store, in that order. */
static int find_locally(struct stage *s, uint32_t first, uint32_t end, struct error *e)
{
    TRY(reuse_from(s, s->has_leftovers ? s->file : NULL, first, end, e));
    TRY(reuse_from(s, s->own, first, end, e));
    for (uint32_t chunk = first; chunk < end; chunk++) {
        size_t n = 0;
        int rv = stage_has(s, chunk) ? Q_NOT_FOUND : read_stored(s, chunk, &n, e);

        if (rv != Q_NOT_FOUND) {
            TRY(rv);
            TRY(accept(s, chunk, s->plain, n, false, e));
        }
    }
    return 0;
}

int stage_step(struct stage *s, unsigned chunks_max, bool *ret_scanned, struct error *e)
{
    uint32_t last = s->scanned + MIN(chunks_max, s->manifest.chunks - s->scanned);

    while (s->scanned < last) {
        uint32_t end = MIN(last, s->scanned + CHUNK_BATCH_MAX);

        TRY(find_locally(s, s->scanned, end, e));
        s->scanned = end;
    }
    *ret_scanned = s->scanned == s->manifest.chunks;
    return 0;
}

bool stage_missing(const struct stage *s, uint32_t from, uint32_t *ret_chunk)
{
    for (uint32_t i = from; i < s->manifest.chunks; i++) {
        if (!stage_has(s, i)) {
            *ret_chunk = i;
            return true;
        }
    }
    return false;
}

/* ---- receiving chunks ---- */

static int check_chunk(const struct stage *s, uint32_t chunk, struct error *e)
{
    return chunk < s->manifest.chunks ? 0
                                      : error_set(e, Q_INVALID, "there is no chunk %u in a snapshot of %u",
                                                  chunk, s->manifest.chunks);
}

/* Reads N bytes at the offset of CHUNK in FILE. Bytes that are missing or unreadable become zeros. */
static void read_at_chunk(struct stage *s, struct env_file *file, uint32_t chunk, uint8_t *p, size_t n)
{
    struct error unreadable;
    size_t got = 0;
    if (file == NULL || env_read(s->env, file, offset_of(chunk), p, n, &got, &unreadable) != 0) {
        got = 0;
    }
    memset(p + got, 0, n - got);
}

/* Fills S->base with the local data at the offset of CHUNK. Each page comes from the staging file or, if it
 * is zeros there, from the node's database. The result is the same until one of the files is written. Returns
 * false if all pages are zeros. */
static bool load_base(struct stage *s, uint32_t chunk, size_t n)
{
    if (!s->has_leftovers) {
        read_at_chunk(s, s->own, chunk, s->base, n);
        return !is_all_zero(s->base, n);
    }
    read_at_chunk(s, s->file, chunk, s->base, n);
    read_at_chunk(s, s->own, chunk, s->plain, n);
    for (size_t at = 0; at < n; at += PAGE_BYTES) {
        if (is_all_zero(s->base + at, PAGE_BYTES)) {
            memcpy(s->base + at, s->plain + at, PAGE_BYTES);
        }
    }
    return !is_all_zero(s->base, n);
}

int stage_base_sums(struct stage *s, uint32_t chunk, uint8_t ret_sums[DELTA_SUMS_BYTES], bool *ret_has_base,
                    struct error *e)
{
    TRY(check_chunk(s, chunk, e));
    size_t n = manifest_chunk_bytes(&s->manifest, chunk);
    *ret_has_base = load_base(s, chunk, n);
    delta_sums(s->base, *ret_has_base ? n : 0, &s->manifest.chunk[chunk], ret_sums);
    return 0;
}

int stage_put(struct stage *s, uint32_t chunk, bool is_delta, const void *p, size_t n, struct error *e)
{
    size_t plain;
    TRY(check_chunk(s, chunk, e));
    if (stage_has(s, chunk)) {
        return 0;
    }
    const struct chunk_name *name = &s->manifest.chunk[chunk];
    if (is_delta) {
        size_t base_n = manifest_chunk_bytes(&s->manifest, chunk);
        load_base(s, chunk, base_n);
        TRY(delta_apply(p, n, s->base, base_n, chunk, name, s->plain, &plain, e));
    } else {
        TRY(chunk_decode(p, n, name, s->plain, &plain, e));
    }
    TRY(accept(s, chunk, s->plain, plain, true, e));
    s->progress.bytes_fetched += n;
    return 0;
}

/* ---- verifying and finishing ---- */

static int verify(struct stage *s, uint32_t chunk, struct error *e)
{
    if (read_whole(s, s->file, chunk, s->plain) &&
        page_hash(s->plain, manifest_chunk_bytes(&s->manifest, chunk), 0) == s->checks[chunk]) {
        return 0;
    }
    unmark(s, chunk);
    return error_set(e, Q_CORRUPT, "chunk %u of %s reads back differently than it was written", chunk,
                     s->path);
}

int stage_verify(struct stage *s, unsigned chunks_max, bool *ret_verified, struct error *e)
{
    unsigned missing = s->manifest.chunks - s->progress.chunks_fetched - s->progress.chunks_reused;
    if (missing > 0) {
        return error_set(e, Q_CONFLICT, "%u chunks of the snapshot are missing", missing);
    }
    for (unsigned i = 0; i < chunks_max && s->verified < s->manifest.chunks; i++) {
        TRY(verify(s, s->verified, e));
        s->verified++;
    }
    *ret_verified = s->verified == s->manifest.chunks;
    return 0;
}

int stage_finish(struct stage *s, struct error *e)
{
    char name[NAME_MAX_BYTES];
    bool verified;
    TRY(stage_verify(s, s->manifest.chunks, &verified, e));
    assert(verified);
    /* The file is durable before it is marked as ready. Otherwise:
     * 1. The file replaces the database, and the log is emptied.
     * 2. The power fails before the file's pages reach the disk.
     * 3. The node has neither its old state nor the snapshot. */
    TRY(sync_file(s, e));
    /* Another program may have deleted the file. stage_swap() would take it for one that is renamed already.
     */
    TRY(whole_file_find(s->env, s->stage, database_name, e));
    marker_name(s->manifest.index, s->manifest.term, "ready", name);
    TRY(whole_file_write(s->env, s->stage, name, NULL, 0, e));
    return env_sync_dir(s->env, s->stage, e);
}

int stage_clear(struct env *env, const char *dir, struct error *e)
{
    char stage[WHOLE_FILE_PATH_MAX];
    int rv = whole_file_path(dir, "stage", stage, e);
    if (rv == 0) {
        rv = clear(env, stage, NULL, e);
    }
    return rv == Q_NOT_FOUND ? 0 : rv;
}

/* ---- the swap ---- */

int stage_unlink_database(struct env *env, const char *path, bool itself, struct error *e)
{
    /* The WAL index goes first, so that no other program gets a new WAL with the old index. */
    static const char *const ends[] = {"-shm", "-wal", "-journal", ""};
    char name[WHOLE_FILE_PATH_MAX + 16];
    for (unsigned i = 0; i < 3u + itself; i++) {
        snprintf(name, sizeof name, "%s%s", path, ends[i]);
        int rv = env_unlink(env, name, e);
        if (rv != 0 && rv != Q_NOT_FOUND) {
            return rv;
        }
    }
    return 0;
}

int stage_replace_database(struct env *env, const char *dir, const char *from, struct error *e)
{
    char to[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, database_name, to, e));
    /* The old WAL is durably gone before the rename. Otherwise:
     * 1. The power fails, and the disk has kept the rename but not the unlink.
     * 2. SQLite opens the new file, and recovers the old WAL into it.
     * 3. The database mixes pages of two databases. */
    TRY(stage_unlink_database(env, to, false, e));
    TRY(env_sync_dir(env, dir, e));
    if (from != NULL) {
        TRY(env_rename(env, from, to, e));
    }
    return env_sync_dir(env, dir, e);
}

/* The files that the stage has of the requested snapshot. */
struct staged {
    char ready[NAME_MAX_BYTES], done[NAME_MAX_BYTES];
    bool is_ready, is_done, has_snapshot;
};

static void note_staged_file(void *ctx, const char *name)
{
    struct staged *s = ctx;
    s->is_ready |= strcmp(name, s->ready) == 0;
    s->is_done |= strcmp(name, s->done) == 0;
    s->has_snapshot |= strcmp(name, database_name) == 0;
}

/* If the snapshot is ready but no longer in the stage, an earlier attempt has renamed it. */
int stage_swap(struct env *env, const char *dir, uint64_t index, uint64_t term, struct error *e)
{
    char stage[WHOLE_FILE_PATH_MAX], snapshot[WHOLE_FILE_PATH_MAX];
    struct staged s = {.is_ready = false};
    marker_name(index, term, "ready", s.ready);
    marker_name(index, term, "done", s.done);
    TRY(whole_file_path(dir, "stage", stage, e));
    TRY(whole_file_path(stage, database_name, snapshot, e));
    TRY(env_list_dir(env, stage, note_staged_file, &s, e));
    if (!s.is_ready && !s.is_done) {
        return error_set(e, Q_NOT_FOUND, "%s holds no snapshot of index %" PRIu64 ", term %" PRIu64, stage,
                         index, term);
    }
    if (!s.has_snapshot && whole_file_find(env, dir, database_name, e) != 0) {
        return error_wrap(e, "the snapshot of index %" PRIu64 ", term %" PRIu64, index, term);
    }
    if (!s.is_ready) {
        return 0;
    }
    TRY(stage_replace_database(env, dir, s.has_snapshot ? snapshot : NULL, e));
    TRY(env_sync_dir(env, stage, e));
    return dir_rename(env, stage, s.ready, s.done, e);
}
