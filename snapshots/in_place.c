#include "snapshots/in_place.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/object.h"
#include "base/whole_file.h"
#include "storage/sqlite/page_sum.h"

enum { MEASURE_EVERY_PAGES = 256 };

struct snapshot {
    struct list link;
    struct manifest manifest;
    struct env_file *database, *saved; /* SAVED is NULL until a page changes */
    char saved_path[WHOLE_FILE_PATH_MAX];
    /* For each chunk NULL, or for each of its pages the number in SAVED, from 1; 0: it has not changed. */
    uint32_t **numbers;
    uint32_t saved_count;
    uint64_t spare;
    struct error lost; /* Q_OK: it is whole */
};

struct in_place {
    struct env *env;
    const char *dir;
    /* Guards all. A page is saved under it before it is overwritten, so a reader that holds it reads no page
     * of the database file that is being written. */
    pthread_mutex_t lock;
    struct list snapshots;
    uint64_t added;
};

static struct snapshot *snapshot_of(struct list *link)
{
    return CONTAINER_OF(link, struct snapshot, link);
}

static struct snapshot *find(struct in_place *set, uint64_t index, uint64_t term)
{
    LIST_EACH (&set->snapshots, link) {
        if (snapshot_of(link)->manifest.index == index && snapshot_of(link)->manifest.term == term) {
            return snapshot_of(link);
        }
    }
    return NULL;
}

static void delete_saved(struct in_place *set, struct snapshot *s)
{
    if (s->saved != NULL) {
        env_close(set->env, s->saved);
        env_unlink(set->env, s->saved_path, NULL);
        s->saved = NULL;
    }
}

static void remove_snapshot(struct in_place *set, struct snapshot *s)
{
    list_remove(&s->link);
    delete_saved(set, s);
    env_close(set->env, s->database);
    for (uint32_t i = 0; i < s->manifest.chunks; i++) {
        free(s->numbers[i]);
    }
    free(s->numbers);
    manifest_close(&s->manifest);
    free(s);
}

int in_place_new(struct env *env, const char *dir, struct in_place **ret_set, struct error *e)
{
    struct in_place *set = malloc(sizeof *set);

    if (set == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for snapshots");
    }
    *set = (struct in_place){.env = env, .dir = dir, .lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&set->snapshots);
    *ret_set = set;
    return 0;
}

void in_place_free(struct in_place *set)
{
    if (set != NULL) {
        LIST_EACH_SAFE (&set->snapshots, link) {
            remove_snapshot(set, snapshot_of(link));
        }
        pthread_mutex_destroy(&set->lock);
        free(set);
    }
}

int in_place_add(struct in_place *set, const char *path, struct manifest *m, uint64_t spare, struct error *e)
{
    struct snapshot *s = calloc(1, sizeof *s);
    uint32_t **numbers = calloc(m->chunks, sizeof *numbers);

    if (s == NULL || numbers == NULL || env_open(set->env, path, ENV_DATABASE, &s->database, e) != 0) {
        int rv = s != NULL && numbers != NULL ? (int)e->code
                                              : error_set(e, Q_NOMEM, "out of memory for a snapshot");

        free(s);
        free(numbers);
        return rv;
    }
    s->manifest = *m;
    m->chunk = NULL;
    s->numbers = numbers;
    s->spare = spare;
    pthread_mutex_lock(&set->lock);
    snprintf(s->saved_path, sizeof s->saved_path, "%s/spool/pages-%" PRIu64, set->dir, ++set->added);
    struct snapshot *same = find(set, m->index, m->term);
    if (same != NULL) {
        remove_snapshot(set, same);
    }
    list_push(&set->snapshots, &s->link);
    pthread_mutex_unlock(&set->lock);
    return 0;
}

void in_place_sweep(struct in_place *set, bool (*keeps)(void *ctx, uint64_t index, uint64_t term), void *ctx)
{
    pthread_mutex_lock(&set->lock);
    LIST_EACH_SAFE (&set->snapshots, link) {
        struct snapshot *s = snapshot_of(link);

        if (!keeps(ctx, s->manifest.index, s->manifest.term)) {
            remove_snapshot(set, s);
        }
    }
    pthread_mutex_unlock(&set->lock);
}

static int read_exactly(struct in_place *set, struct env_file *file, uint64_t offset, uint8_t *p, size_t n,
                        struct error *e)
{
    size_t got;

    TRY(env_read(set->env, file, offset, p, n, &got, e));
    return got == n ? 0
                    : error_set(e, Q_CORRUPT, "a file of the snapshot ends before byte %" PRIu64, offset + n);
}

/* ---- saving pages ---- */

static int create_saved(struct in_place *set, struct snapshot *s, struct error *e)
{
    char spool[WHOLE_FILE_PATH_MAX];

    TRY(whole_file_path(set->dir, "spool", spool, e));
    TRY(env_make_dir(set->env, spool, e));
    env_unlink(set->env, s->saved_path, NULL); /* a crash may have left it */
    return env_open(set->env, s->saved_path, ENV_CREATE | ENV_WRITE, &s->saved, e);
}

static int check_room(struct in_place *set, const struct snapshot *s, struct error *e)
{
    uint64_t free_bytes;

    TRY(env_space(set->env, set->dir, &free_bytes, e));
    return free_bytes >= s->spare + (uint64_t)MEASURE_EVERY_PAGES * PAGE_BYTES
               ? 0
               : error_set(e, Q_NO_SPACE,
                           "the disk has no room for the pages that changed since the snapshot");
}

static int save_page(struct in_place *set, struct snapshot *s, uint64_t offset, struct error *e)
{
    uint32_t **numbers = &s->numbers[offset / CHUNK_BYTES];
    uint8_t page[PAGE_BYTES];

    if (*numbers == NULL && (*numbers = calloc(CHUNK_PAGES, sizeof **numbers)) == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the pages that changed since the snapshot");
    }
    uint32_t *number = *numbers + offset % CHUNK_BYTES / PAGE_BYTES;
    if (*number != 0) {
        return 0;
    }
    if (s->saved == NULL) {
        TRY(create_saved(set, s, e));
    } else if (s->saved_count % MEASURE_EVERY_PAGES == 0) {
        TRY(check_room(set, s, e));
    }
    TRY(read_exactly(set, s->database, offset, page, sizeof page, e));
    TRY(env_write(set->env, s->saved, (uint64_t)s->saved_count * PAGE_BYTES, page, sizeof page, e));
    *number = ++s->saved_count;
    return 0;
}

void in_place_before_write(void *ctx, uint64_t offset)
{
    struct in_place *set = ctx;

    pthread_mutex_lock(&set->lock);
    LIST_EACH (&set->snapshots, link) {
        struct snapshot *s = snapshot_of(link);

        if (s->lost.code == Q_OK && offset < s->manifest.snapshot_bytes &&
            save_page(set, s, offset, &s->lost) != 0) {
            delete_saved(set, s);
        }
    }
    pthread_mutex_unlock(&set->lock);
}

/* ---- reading ---- */

static int not_found(struct error *e)
{
    return error_set(e, Q_NOT_FOUND, "the database file holds no such snapshot");
}

int in_place_manifest(struct in_place *set, uint64_t index, uint64_t term, struct buf *ret_bytes,
                      struct manifest *ret_m, struct error *e)
{
    struct manifest m = {.chunk = NULL};

    pthread_mutex_lock(&set->lock);
    const struct snapshot *s = find(set, index, term);
    int rv = s != NULL ? manifest_copy(&s->manifest, &m, e) : not_found(e);
    pthread_mutex_unlock(&set->lock);
    TRY(rv);
    buf_clear(ret_bytes);
    if (manifest_encode(&m, ret_bytes, e) != 0) {
        manifest_close(&m);
        return (int)e->code;
    }
    *ret_m = m;
    return 0;
}

static int read_chunk(struct in_place *set, const struct snapshot *s, uint32_t chunk, uint8_t *plain,
                      size_t n, struct error *e)
{
    const uint32_t *numbers = s->numbers[chunk];
    size_t pages = n / PAGE_BYTES;

    if (s->lost.code != Q_OK) {
        *e = s->lost;
        return (int)e->code;
    }
    for (size_t i = 0, end; i < pages; i = end) {
        end = i + 1;
        if (numbers != NULL && numbers[i] != 0) {
            TRY(read_exactly(set, s->saved, (uint64_t)(numbers[i] - 1) * PAGE_BYTES, plain + i * PAGE_BYTES,
                             PAGE_BYTES, e));
            continue;
        }
        while (end < pages && (numbers == NULL || numbers[end] == 0)) {
            end++;
        }
        TRY(read_exactly(set, s->database, (uint64_t)chunk * CHUNK_BYTES + i * PAGE_BYTES,
                         plain + i * PAGE_BYTES, (end - i) * PAGE_BYTES, e));
    }
    return 0;
}

int in_place_read(struct in_place *set, uint64_t index, uint64_t term, uint32_t chunk,
                  const struct chunk_name *name, uint8_t ret_plain[CHUNK_BYTES], size_t *ret_n,
                  struct error *e)
{
    struct chunk_name found;

    pthread_mutex_lock(&set->lock);
    const struct snapshot *s = find(set, index, term);
    bool has = s != NULL && chunk < s->manifest.chunks && chunk_name_equal(&s->manifest.chunk[chunk], name);
    size_t n = has ? manifest_chunk_bytes(&s->manifest, chunk) : 0;
    int rv = has ? read_chunk(set, s, chunk, ret_plain, n, e) : not_found(e);
    pthread_mutex_unlock(&set->lock);
    TRY(rv);
    chunk_name_of(ret_plain, n, &found);
    if (!chunk_name_equal(&found, name)) {
        return error_set(e, Q_CORRUPT,
                         "chunk %" PRIu32 " of the database file has changed since the snapshot", chunk);
    }
    *ret_n = n;
    return 0;
}
