#include "snapshots/stage.h"

#include <assert.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "storage/sqlite/page_sum.h"

enum { NAME_MAX_BYTES = 64 };
enum state { MISSING, REUSED, FETCHED };

static const char database_name[] = "db.sqlite"; /* in DIR and in DIR/stage */

static bool stage_has(const struct stage *s, uint32_t i)
{
    return s->state[i] != MISSING;
}

static uint64_t place_of(uint32_t i)
{
    return (uint64_t)i * CHUNK_BYTES;
}

static void marker(uint64_t index, uint64_t term, const char *end, char ret_name[NAME_MAX_BYTES])
{
    snprintf(ret_name, NAME_MAX_BYTES, "%" PRIu64 "-%" PRIu64 ".%s", index, term, end);
}

static bool is_no_marker(UNUSED void *ctx, const char *name)
{
    return fnmatch("*.ready", name, 0) != 0 && fnmatch("*.done", name, 0) != 0;
}

/* Unlinks what KEEP does not want; durable. */
static int clear(struct env *env, const char *stage, bool (*keep)(void *ctx, const char *name),
                 struct error *e)
{
    TRY(dir_list(env, stage, false, keep, NULL, e));
    return env_sync_dir(env, stage, e);
}

/* The file that is there, or a new one. One that is longer than the snapshot cannot be made shorter. */
static int open_file(struct stage *s, struct error *e)
{
    uint64_t size;
    int rc = env_open(s->env, s->path, ENV_WRITE, &s->file, e);
    if (rc == 0) {
        if ((rc = env_size(s->env, s->file, &size, e)) != 0 || size <= s->manifest.snapshot_bytes) {
            return rc;
        }
        env_close(s->env, s->file);
        s->file = NULL;
        rc = env_unlink(s->env, s->path, e);
    }
    if (rc != 0 && rc != Q_NOT_FOUND) {
        return rc;
    }
    rc = env_open(s->env, s->path, ENV_CREATE | ENV_WRITE, &s->file, e);
    return rc != 0 ? rc : env_sync_dir(s->env, s->stage, e);
}

int stage_open(const struct stage_config *config, const struct manifest *m, struct stage **ret_stage,
               struct error *e)
{
    struct error of_own; /* a database that cannot be read has no chunks to reuse, that is all */
    struct stage *s = calloc(1, sizeof *s);
    if (s == NULL || (s->state = calloc(m->chunks, 1)) == NULL) {
        free(s);
        return error_set(e, Q_NOMEM, "out of memory for staging a snapshot of %u chunks", m->chunks);
    }
    s->env = config->env;
    s->store = config->store;
    s->progress.chunks_all = m->chunks;
    buf_init(&s->encoded, CHUNK_ENCODED_MAX);
    int rc = manifest_copy(m, &s->manifest, e);
    rc = rc == 0 ? whole_file_path(config->dir, "stage", s->stage, e) : rc;
    rc = rc == 0 ? whole_file_path(s->stage, database_name, s->path, e) : rc;
    rc = rc == 0 ? dir_make(s->env, s->stage, e) : rc;
    rc = rc == 0 ? clear(s->env, s->stage, is_no_marker, e) : rc;
    rc = rc == 0 ? open_file(s, e) : rc;
    if (rc != 0) {
        stage_close(s);
        return rc;
    }
    if (config->own_path != NULL && env_open(s->env, config->own_path, ENV_DATABASE, &s->own, &of_own) != 0) {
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
        buf_close(&s->encoded);
        free(s->state);
        free(s);
    }
}

/* ---- a chunk is there ---- */

static int check_pages(const struct stage *s, uint32_t chunk, size_t n, struct error *e)
{
    uint64_t bad = page_sum_find_bad(s->plain, n, place_of(chunk) / PAGE_BYTES + 1);

    return bad == 0 ? 0
                    : error_set(e, Q_MISMATCH, "page %llu of the snapshot of index %llu fails its checksum",
                                (unsigned long long)bad, (unsigned long long)s->manifest.index);
}

static void mark(struct stage *s, uint32_t chunk, bool came)
{
    s->state[chunk] = came ? FETCHED : REUSED;
    *(came ? &s->progress.chunks_fetched : &s->progress.chunks_reused) += 1;
}

/* It is missing again; a scan may find it elsewhere. */
static void unmark(struct stage *s, uint32_t chunk)
{
    *(s->state[chunk] == FETCHED ? &s->progress.chunks_fetched : &s->progress.chunks_reused) -= 1;
    s->state[chunk] = MISSING;
    s->scanned = chunk < s->scanned ? chunk : s->scanned;
    s->verified = 0;
}

/* After a failed one the page cache may show what the disk will never have, and the next one would say that
 * all is well: what was written since the last good one does not count. */
static int sync_file(struct stage *s, struct error *e)
{
    int rc = env_sync(s->env, s->file, e);
    for (unsigned i = 0; rc != 0 && i < s->unsynced_count; i++) {
        if (stage_has(s, s->unsynced[i])) {
            unmark(s, s->unsynced[i]);
        }
    }
    s->unsynced_count = 0;
    return rc;
}

/* PLAIN is the chunk, whose name is right. */
static int accept(struct stage *s, uint32_t chunk, size_t n, bool came, struct error *e)
{
    if (n != manifest_chunk_bytes(&s->manifest, chunk)) {
        return error_set(e, Q_MISMATCH, "chunk %u of the snapshot of index %llu has %zu bytes", chunk,
                         (unsigned long long)s->manifest.index, n);
    }
    int rc = check_pages(s, chunk, n, e);
    if (rc == 0 && (rc = env_write(s->env, s->file, place_of(chunk), s->plain, n, e)) == 0) {
        mark(s, chunk, came);
        s->unsynced[s->unsynced_count++] = chunk;
        rc = s->unsynced_count == STAGE_SYNC_CHUNKS ? sync_file(s, e) : 0;
    }
    return rc;
}

/* ---- what is there already ---- */

/* Whether FILE holds the chunk in its place; it is in PLAIN then. A place that cannot be read does not. */
static bool holds(struct stage *s, struct env_file *file, uint32_t chunk)
{
    size_t n = manifest_chunk_bytes(&s->manifest, chunk), got;
    struct chunk_name name;
    struct error unreadable;
    if (env_read(s->env, file, place_of(chunk), s->plain, n, &got, &unreadable) != 0 || got != n) {
        return false;
    }
    chunk_name_of(s->plain, n, &name);
    return chunk_name_equal(&name, &s->manifest.chunk[chunk]);
}

/* The store's chunk, into PLAIN. Q_NOT_FOUND: it has none. One that is damaged or lost goes: it is written
 * anew when it is taken or put again. */
static int read_stored(struct stage *s, uint32_t chunk, size_t *ret_n, struct error *e)
{
    const struct chunk_name *name = &s->manifest.chunk[chunk];
    struct error why;
    if (s->store == NULL || !chunk_store_has(s->store, name)) {
        return Q_NOT_FOUND;
    }
    for (; s->expected < s->manifest.chunks && s->expected < chunk + CHUNK_STORE_AHEAD; s->expected++) {
        chunk_store_expect(s->store, &s->manifest.chunk[s->expected]);
    }
    int rc = chunk_store_get(s->store, name, &s->encoded, &why);
    if (rc == Q_CLOSED || chunk_store_is_away(s->store, rc)) {
        return error_copy(e, &why);
    }
    if (rc == 0) {
        rc = chunk_decode(s->encoded.data, s->encoded.len, name, s->plain, ret_n, &why);
    }
    if (rc == Q_CORRUPT || rc == Q_NOT_FOUND || rc == Q_IO) {
        chunk_store_remove(s->store, name, &why);
    }
    return rc == 0 ? 0 : Q_NOT_FOUND;
}

static int scan(struct stage *s, uint32_t chunk, struct error *e)
{
    size_t n = manifest_chunk_bytes(&s->manifest, chunk);
    if (stage_has(s, chunk)) {
        return 0;
    }
    bool staged = holds(s, s->file, chunk);
    int rc = staged || (s->own != NULL && holds(s, s->own, chunk)) ? 0 : read_stored(s, chunk, &n, e);
    if (rc != 0) {
        return rc == Q_NOT_FOUND ? 0 : rc;
    }
    return accept(s, chunk, n, false, e);
}

int stage_step(struct stage *s, unsigned chunks_max, bool *ret_scanned, struct error *e)
{
    int rc = 0;
    for (unsigned i = 0; rc == 0 && i < chunks_max && s->scanned < s->manifest.chunks; i++) {
        rc = scan(s, s->scanned, e);
        s->scanned += rc == 0;
    }
    if (rc == 0) {
        *ret_scanned = s->scanned == s->manifest.chunks;
    }
    return rc;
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

/* ---- what comes ---- */

static int check_chunk(const struct stage *s, uint32_t chunk, struct error *e)
{
    return chunk < s->manifest.chunks ? 0
                                      : error_set(e, Q_INVALID, "there is no chunk %u in a snapshot of %u",
                                                  chunk, s->manifest.chunks);
}

/* Reads up to N bytes of the chunk's place in FILE; zeros where it ends or cannot be read. */
static void read_place(struct stage *s, struct env_file *file, uint32_t chunk, uint8_t *p, size_t n)
{
    struct error unreadable;
    size_t got = 0;
    if (file == NULL || env_read(s->env, file, place_of(chunk), p, n, &got, &unreadable) != 0) {
        got = 0;
    }
    memset(p + got, 0, n - got);
}

static bool is_zero(const uint8_t *p, size_t n)
{
    return p[0] == 0 && memcmp(p, p + 1, n - 1) == 0;
}

/* BASE becomes what stands here: page by page what was staged, or else the own database's. The same as long
 * as neither is written to. False: nothing stands here. */
static bool load_base(struct stage *s, uint32_t chunk, size_t n)
{
    read_place(s, s->file, chunk, s->base, n);
    read_place(s, s->own, chunk, s->plain, n);
    for (size_t at = 0; at < n; at += PAGE_BYTES) {
        if (is_zero(s->base + at, PAGE_BYTES)) {
            memcpy(s->base + at, s->plain + at, PAGE_BYTES);
        }
    }
    return !is_zero(s->base, n);
}

int stage_base_sums(struct stage *s, uint32_t chunk, uint8_t ret_sums[DELTA_SUMS_BYTES], bool *ret_has_base,
                    struct error *e)
{
    TRY(check_chunk(s, chunk, e));
    size_t n = manifest_chunk_bytes(&s->manifest, chunk);
    *ret_has_base = load_base(s, chunk, n);
    delta_sums(s->base, n, &s->manifest.chunk[chunk], ret_sums);
    return 0;
}

int stage_put(struct stage *s, uint32_t chunk, bool is_delta, const void *p, size_t n, struct error *e)
{
    size_t plain;
    int rc = check_chunk(s, chunk, e);
    if (rc != 0 || stage_has(s, chunk)) {
        return rc;
    }
    const struct chunk_name *name = &s->manifest.chunk[chunk];
    if (is_delta) {
        size_t base_n = manifest_chunk_bytes(&s->manifest, chunk);
        load_base(s, chunk, base_n);
        rc = delta_apply(p, n, s->base, base_n, chunk, name, s->plain, &plain, e);
    } else {
        rc = chunk_decode(p, n, name, s->plain, &plain, e);
    }
    rc = rc == 0 ? accept(s, chunk, plain, true, e) : rc;
    s->progress.bytes_fetched += rc == 0 ? n : 0;
    return rc;
}

/* ---- the end ---- */

static int verify(struct stage *s, uint32_t chunk, struct error *e)
{
    if (holds(s, s->file, chunk)) {
        return 0;
    }
    unmark(s, chunk);
    return error_set(e, Q_CORRUPT, "chunk %u of %.300s reads back differently than it was written", chunk,
                     s->path);
}

int stage_verify(struct stage *s, unsigned chunks_max, bool *ret_verified, struct error *e)
{
    unsigned missing = s->manifest.chunks - s->progress.chunks_fetched - s->progress.chunks_reused;
    int rc = 0;
    if (missing > 0) {
        return error_set(e, Q_CONFLICT, "%u chunks of the snapshot are missing", missing);
    }
    for (unsigned i = 0; rc == 0 && i < chunks_max && s->verified < s->manifest.chunks; i++) {
        rc = verify(s, s->verified, e);
        s->verified += rc == 0;
    }
    if (rc == 0) {
        *ret_verified = s->verified == s->manifest.chunks;
    }
    return rc;
}

int stage_finish(struct stage *s, struct error *e)
{
    char name[NAME_MAX_BYTES];
    bool verified;
    int rc = stage_verify(s, s->manifest.chunks, &verified, e);
    if (rc != 0 || (rc = sync_file(s, e)) != 0) {
        return rc;
    }
    marker(s->manifest.index, s->manifest.term, "ready", name);
    rc = whole_file_write(s->env, s->stage, name, NULL, 0, e);
    return rc != 0 ? rc : env_sync_dir(s->env, s->stage, e);
}

int stage_clear(struct env *env, const char *dir, struct error *e)
{
    char stage[WHOLE_FILE_PATH_MAX];
    int rc = whole_file_path(dir, "stage", stage, e);
    rc = rc == 0 ? clear(env, stage, NULL, e) : rc;
    return rc == Q_NOT_FOUND ? 0 : rc;
}

/* ---- the swap ---- */

int stage_unlink_database(struct env *env, const char *path, bool itself, struct error *e)
{
    static const char *const ends[] = {"-wal", "-shm", "-journal", ""};
    char name[WHOLE_FILE_PATH_MAX + 16];
    int rc = 0;
    for (unsigned i = 0; rc == 0 && i < 3u + itself; i++) {
        snprintf(name, sizeof name, "%s%s", path, ends[i]);
        rc = env_unlink(env, name, e);
        rc = rc == Q_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

int stage_replace_database(struct env *env, const char *dir, const char *from, struct error *e)
{
    char to[WHOLE_FILE_PATH_MAX];
    TRY(whole_file_path(dir, database_name, to, e));
    TRY(stage_unlink_database(env, to, false, e));
    TRY(env_sync_dir(env, dir, e));
    if (from != NULL) {
        TRY(env_rename(env, from, to, e));
    }
    return env_sync_dir(env, dir, e);
}

static int check_snapshot(struct env *env, const char *dir, uint64_t index, uint64_t term, struct error *e)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct env_file *file;
    int rc = whole_file_path(dir, database_name, path, e);
    if (rc == 0 && (rc = env_open(env, path, 0, &file, e)) == 0) {
        env_close(env, file);
    }
    return rc == 0 ? 0 : error_wrap(e, "the snapshot of index %" PRIu64 ", term %" PRIu64, index, term);
}

/* What the stage holds of the snapshot that is asked for. */
struct staged {
    char ready[NAME_MAX_BYTES], done[NAME_MAX_BYTES];
    bool is_ready, is_done, has_snapshot;
};

static void see(void *ctx, const char *name)
{
    struct staged *s = ctx;
    s->is_ready |= strcmp(name, s->ready) == 0;
    s->is_done |= strcmp(name, s->done) == 0;
    s->has_snapshot |= strcmp(name, database_name) == 0;
}

/* An earlier attempt has renamed the snapshot if it is not in the stage any more. */
int stage_swap(struct env *env, const char *dir, uint64_t index, uint64_t term, struct error *e)
{
    char stage[WHOLE_FILE_PATH_MAX], snapshot[WHOLE_FILE_PATH_MAX];
    struct staged s = {.is_ready = false};
    marker(index, term, "ready", s.ready);
    marker(index, term, "done", s.done);
    int rc = whole_file_path(dir, "stage", stage, e);
    rc = rc == 0 ? whole_file_path(stage, database_name, snapshot, e) : rc;
    rc = rc == 0 ? env_list_dir(env, stage, see, &s, e) : rc;
    if (rc == 0 && !s.is_ready && !s.is_done) {
        return error_set(e, Q_NOT_FOUND, "%.300s holds no snapshot of index %" PRIu64 ", term %" PRIu64,
                         stage, index, term);
    }
    rc = rc == 0 && !s.has_snapshot ? check_snapshot(env, dir, index, term, e) : rc;
    if (rc != 0 || !s.is_ready) {
        return rc;
    }
    rc = stage_replace_database(env, dir, s.has_snapshot ? snapshot : NULL, e);
    rc = rc == 0 ? env_sync_dir(env, stage, e) : rc;
    return rc == 0 ? dir_rename(env, stage, s.ready, s.done, e) : rc;
}
