#include "raft_glue/log/segment_pool.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/whole_file.h"

constexpr unsigned POOL_MAGIC = 0x706f6f6c;

enum { ZERO_CHUNK = 256 * 1024 };

static const char segment_prefix[] = "segment-", spare_prefix[] = "spare-";

void segment_path(const char *dir, uint64_t sequence, char *p)
{
    snprintf(p, SEGMENT_PATH_MAX, "%.*s/%s%016" PRIx64, SEGMENT_DIR_MAX, dir, segment_prefix, sequence);
}

static void spare_path(const char *dir, uint64_t number, char *p)
{
    snprintf(p, SEGMENT_PATH_MAX, "%.*s/%s%" PRIu64, SEGMENT_DIR_MAX, dir, spare_prefix, number);
}

/* Parses the number in a file's NAME. Accepts only the exact spelling that PATH_OF produces. */
static bool name_parse(const char *name, const char *prefix, int base,
                       void (*path_of)(const char *dir, uint64_t number, char *p), uint64_t *ret_number)
{
    char path[SEGMENT_PATH_MAX];
    size_t n = strlen(prefix);
    uint64_t number = strncmp(name, prefix, n) == 0 ? strtoull(name + n, NULL, base) : 0;
    path_of("", number, path);
    if (strcmp(path + 1, name) != 0) {
        return false;
    }
    *ret_number = number;
    return true;
}

void *segment_memory(size_t bytes)
{
    void *p;
    return posix_memalign(&p, ENV_BLOCK, bytes) == 0 ? p : NULL;
}

static int fill_with_zeros(struct env *env, struct env_file *file, uint64_t bytes, struct error *e)
{
    static uint8_t zeros[ZERO_CHUNK]; /* never written, so it takes no memory */

    for (uint64_t at = 0; at < bytes; at += ZERO_CHUNK) {
        size_t n = bytes - at < ZERO_CHUNK ? (size_t)(bytes - at) : ZERO_CHUNK;
        TRY(env_write(env, file, at, zeros, n, e));
    }
    return env_sync(env, file, e);
}

static int write_zeros(struct env *env, const char *path, uint64_t bytes, struct error *e)
{
    struct env_file *file;
    TRY(env_open(env, path, ENV_CREATE | ENV_WRITE, &file, e));
    int rv = fill_with_zeros(env, file, bytes, e);
    env_close(env, file);
    return rv;
}

static int write_header(struct env *env, const char *path, const struct format_segment *head, struct error *e)
{
    uint8_t block[ENV_BLOCK];
    struct env_file *file;
    TRY(env_open(env, path, ENV_WRITE | ENV_DURABLE, &file, e));
    format_segment_put(head, block);
    int rv = env_write(env, file, 0, block, sizeof block, e);
    env_close(env, file);
    return rv;
}

/* Another program may have deleted a file that the log no longer needs. */
static int unlink_if_present(struct env *env, const char *path, struct error *e)
{
    int rv = env_unlink(env, path, e);
    return rv == Q_NOT_FOUND ? 0 : rv;
}

static void segment_free(struct env *env, struct segment *s)
{
    if (s != NULL) {
        env_close(env, s->file);
        free(s);
    }
}

void segments_free(struct env *env, struct list *segments)
{
    struct list *item;
    while ((item = list_pop(segments)) != NULL) {
        segment_free(env, CONTAINER_OF(item, struct segment, link));
    }
}

static struct segment *segment_new(const struct format_segment *head, struct error *e)
{
    struct segment *s = calloc(1, sizeof *s);
    if (s == NULL) {
        error_set(e, Q_NOMEM, "out of memory for a segment");
        return NULL;
    }
    s->head = *head;
    list_init(&s->link);
    return s;
}

/* The rename is durable before an entry is written to the segment. Otherwise:
 * 1. The log writes entry 42 to the segment, and acknowledges it.
 * 2. The machine loses power, and the file has the name of a spare again.
 * 3. The next start reads no spares, and entry 42 is gone. */
static int spare_to_segment(struct segment_pool *p, const char *from, bool zero, bool renew,
                            struct segment *s, struct error *e)
{
    char path[SEGMENT_PATH_MAX];
    segment_path(p->dir, s->head.sequence, path);
    if (renew) {
        TRY(unlink_if_present(p->env, from, e));
    }
    if (zero) {
        TRY(write_zeros(p->env, from, s->head.bytes, e));
    }
    TRY(write_header(p->env, from, &s->head, e));
    TRY(env_rename(p->env, from, path, e));
    TRY(env_sync_dir(p->env, p->dir, e));
    /* Open the file under its new name, so that later errors name a file that exists. */
    return env_open(p->env, path, ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &s->file, e);
}

/* Turns a spare into an open segment with the header HEAD, durably. If ZERO, creates the spare first. If
 * RENEW, unlinks the existing spare before that. */
static int segment_pool_prepare(struct segment_pool *p, uint64_t spare, bool zero, bool renew,
                                const struct format_segment *head, struct segment **ret_segment,
                                struct error *e)
{
    char from[SEGMENT_PATH_MAX];
    struct segment *s = segment_new(head, e);
    if (s == NULL) {
        return Q_NOMEM;
    }
    spare_path(p->dir, spare, from);
    int rv = spare_to_segment(p, from, zero, renew, s, e);
    if (rv == Q_NOT_FOUND) { /* another program has deleted the file */
        zero = true;
        rv = spare_to_segment(p, from, zero, true, s, e);
    }
    if (rv == 0) {
        *ret_segment = s;
        return 0;
    }
    if (zero) {
        (void)env_unlink(p->env, from, NULL); /* the next attempt makes another */
    }
    segment_free(p->env, s);
    return rv;
}

/* Reads the header of S. Marks S as damaged if the header is damaged or does not match the file. */
static int header_read(struct env *env, struct segment *s, struct error *e)
{
    alignas(ENV_BLOCK) uint8_t block[ENV_BLOCK];
    struct format_segment head = {0};
    uint64_t size;
    size_t n;
    TRY(env_read(env, s->file, 0, block, sizeof block, &n, e));
    TRY(env_size(env, s->file, &size, e));
    int rv = n < sizeof block ? Q_CORRUPT : format_segment_get(block, &head, e);
    if (rv == 0 && head.cluster != s->head.cluster) {
        rv = error_set(e, Q_MISMATCH, "the segment belongs to another cluster");
    }
    if (rv == Q_MISMATCH) {
        return rv;
    }
    s->damaged = rv != 0 || head.bytes != size || size % ENV_BLOCK != 0 || size > SEGMENT_BYTES_MAX ||
                 head.sequence != s->head.sequence;
    if (s->damaged) {
        s->head.bytes = size < SEGMENT_BYTES_MAX ? size / ENV_BLOCK * ENV_BLOCK : SEGMENT_BYTES_MAX;
    } else {
        s->head = head;
    }
    return 0;
}

static int segment_open(struct segment_pool *p, uint64_t sequence, bool read_only,
                        struct segment **ret_segment, struct error *e)
{
    char path[SEGMENT_PATH_MAX];
    struct segment *s = segment_new(&(struct format_segment){.sequence = sequence, .cluster = p->cluster}, e);
    if (s == NULL) {
        return Q_NOMEM;
    }
    segment_path(p->dir, sequence, path);
    int rv =
        env_open(p->env, path, read_only ? ENV_DIRECT : ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &s->file, e);
    if (rv == 0 && (rv = header_read(p->env, s, e)) != 0) {
        error_wrap(e, "%s", path);
    }
    if (rv != 0) {
        segment_free(p->env, s);
        return rv;
    }
    *ret_segment = s;
    return 0;
}

/* Renames the file of S to spare NUMBER, durably. S keeps the file open. */
static int to_spare(struct segment_pool *p, const struct segment *s, uint64_t number, struct error *e)
{
    char path[SEGMENT_PATH_MAX], spare[SEGMENT_PATH_MAX];
    segment_path(p->dir, s->head.sequence, path);
    spare_path(p->dir, number, spare);
    TRY(env_rename(p->env, path, spare, e));
    return env_sync_dir(p->env, p->dir, e);
}

void segment_pool_init(struct segment_pool *p)
{
    p->magic = POOL_MAGIC;
    list_init(&p->ready);
    list_init(&p->old);
    p->next_sequence = 1;
    p->next_spare = 1;
    p->job = POOL_IDLE;
}

void segment_pool_close(struct segment_pool *p)
{
    segments_free(p->env, &p->ready);
    segments_free(p->env, &p->old);
    if (p->job != POOL_IDLE) {
        segment_free(p->env, p->segment);
    }
    p->magic = 0;
}

/* Adds an existing file to the spares. Unlinks it instead if its size is wrong, or there are enough
 * spares. */
static int take_spare(struct segment_pool *p, uint64_t number, struct error *e)
{
    char path[SEGMENT_PATH_MAX];
    struct env_file *file;
    uint64_t size;
    spare_path(p->dir, number, path);
    TRY(env_open(p->env, path, 0, &file, e));
    int rv = env_size(p->env, file, &size, e);
    env_close(p->env, file);
    TRY(rv);
    if (number >= p->next_spare) {
        p->next_spare = number + 1;
    }
    if (size != p->bytes || p->spare_count == POOL_SPARES) {
        return env_unlink(p->env, path, e);
    }
    p->spares[p->spare_count++] = number;
    return 0;
}

/* Turns S, the last ready segment, into a spare. */
static int back_to_spare(struct segment_pool *p, struct segment *s, struct error *e)
{
    assert(p->ready_count > 0);
    uint64_t number = p->next_spare++;
    p->clean_spare = s->head.sequence < p->clean_sequence ? p->next_spare : p->clean_spare;
    list_remove(&s->link);
    p->ready_count--;
    int rv = to_spare(p, s, number, e);
    segment_free(p->env, s);
    TRY(rv);
    return take_spare(p, number, e);
}

struct found {
    bool spare;
    uint64_t number;
};

struct listing {
    struct found *files;
    size_t n, room;
    bool failed; /* out of memory */
};

static void list_name(void *ctx, const char *name)
{
    struct listing *l = ctx;
    struct found file = {.spare = false};
    if (!name_parse(name, segment_prefix, 16, segment_path, &file.number)) {
        file.spare = name_parse(name, spare_prefix, 10, spare_path, &file.number);
        if (!file.spare) {
            return;
        }
    }
    l->failed = l->failed || !array_grow(&l->files, l->n, &l->room, sizeof file);
    if (!l->failed) {
        l->files[l->n++] = file;
    }
}

/* Sorts segments before spares, each by number. */
static int compare(const void *a, const void *b)
{
    const struct found *x = a, *y = b;
    return x->spare != y->spare ? x->spare - y->spare : (x->number > y->number) - (x->number < y->number);
}

static int load_segment(struct segment_pool *p, uint64_t sequence, bool read_only, struct list *in_use,
                        struct error *e)
{
    struct segment *s;
    TRY(segment_open(p, sequence, read_only, &s, e));
    struct list *item;
    while (s->head.begins && (item = list_pop(in_use)) != NULL) {
        list_push(&p->old, item);
    }
    list_push(in_use, &s->link);
    return 0;
}

/* Calls DAMAGE for each damaged segment and each gap in the sequence. Returns true if there is any. Also sets
 * next_sequence. */
static bool check_segments(struct segment_pool *p, const struct list *in_use,
                           void (*damage)(void *ctx, const struct error *what), void *ctx)
{
    bool damaged = false;
    uint64_t before = 0;
    LIST_EACH (in_use, item) {
        const struct segment *s = CONTAINER_OF(item, struct segment, link);
        char path[SEGMENT_PATH_MAX];
        struct error e;
        if (before != 0 && s->head.sequence != before + 1) {
            segment_path(p->dir, before + 1, path);
            error_set(&e, Q_CORRUPT, "%s is missing: there are older and newer segments", path);
            damage(ctx, &e);
            damaged = true;
        }
        if (s->damaged) {
            segment_path(p->dir, s->head.sequence, path);
            error_set(&e, Q_CORRUPT,
                      "%s: offset 0: the segment's header is damaged or does not fit to the file", path);
            damage(ctx, &e);
            damaged = true;
        }
        before = s->head.sequence;
    }
    p->next_sequence = before + 1;
    return damaged;
}

static int load_files(struct segment_pool *p, struct listing *l, bool read_only, struct list *in_use,
                      void (*damage)(void *ctx, const struct error *what), void *ctx, struct error *e)
{
    size_t i = 0;
    TRY(env_list_dir(p->env, p->dir, list_name, l, e));
    if (l->failed) {
        return error_set(e, Q_NOMEM, "out of memory to list %s", p->dir);
    }
    if (l->n > 0) {
        qsort(l->files, l->n, sizeof *l->files, compare);
    }
    for (; i < l->n && !l->files[i].spare; i++) {
        TRY(load_segment(p, l->files[i].number, read_only, in_use, e));
    }
    if (check_segments(p, in_use, damage, ctx) || read_only) {
        return 0; /* no file may change */
    }
    for (; i < l->n; i++) {
        TRY(take_spare(p, l->files[i].number, e));
    }
    return 0;
}

int segment_pool_load(struct segment_pool *p, bool read_only, struct list *in_use,
                      void (*damage)(void *ctx, const struct error *what), void *ctx, struct error *e)
{
    struct listing l = {.n = 0};
    int rv = load_files(p, &l, read_only, in_use, damage, ctx, e);
    free(l.files);
    return rv;
}

int segment_pool_keep_ready(struct segment_pool *p, struct list *in_use, const struct segment *end,
                            struct error *e)
{
    unsigned fit = 0;
    bool all_fit = true;
    while (in_use->prev != &end->link) {
        struct list *item = in_use->prev;
        list_remove(item);
        list_push(p->ready.next, item);
        p->ready_count++;
    }
    LIST_EACH (&p->ready, item) {
        all_fit = all_fit && CONTAINER_OF(item, struct segment, link)->head.bytes == p->bytes;
        fit += all_fit;
    }
    while (p->ready_count > fit) {
        struct segment *s = CONTAINER_OF(p->ready.prev, struct segment, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each turn removes the last item of the list */
        p->next_sequence = s->head.sequence;
        TRY(back_to_spare(p, s, e));
    }
    return 0;
}

static void fill_head(struct segment_pool *p, uint64_t bytes, struct format_segment *head)
{
    head->sequence = p->next_sequence++;
    head->cluster = p->cluster;
    head->bytes = bytes;
    env_random(p->env, &head->salt, sizeof head->salt);
}

/* Chooses the oldest spare, because each spare keeps its old bytes until it is used again. */
static void choose_spare(struct segment_pool *p, uint64_t *ret_spare, bool *ret_zero, bool *ret_renew)
{
    *ret_renew = segment_pool_has_dirty_spare(p);
    *ret_zero = p->spare_count == 0 || *ret_renew;
    if (p->spare_count == 0) {
        *ret_spare = p->next_spare++;
    } else {
        *ret_spare = p->spares[0];
        memmove(p->spares, p->spares + 1, --p->spare_count * sizeof p->spares[0]);
    }
}

/* A full disk may have no space for a new file, so turn a ready segment into a spare. Takes the last one, to
 * leave no gap. */
static int ready_to_spare(struct segment_pool *p, struct error *e)
{
    if (p->spare_count > 0 || p->ready_count == 0 || p->job == POOL_PREPARE) {
        return 0;
    }
    struct segment *s = CONTAINER_OF(p->ready.prev, struct segment, link);
    int rv = back_to_spare(p, s, e);
    return rv == Q_NOT_FOUND ? 0 : rv; /* another program has deleted it */
}

int segment_pool_begin(struct segment_pool *p, struct format_segment *head, struct segment **ret_segment,
                       struct error *e)
{
    uint64_t spare;
    bool zero, renew;
    fill_head(p, p->bytes, head);
    head->begins = true;
    TRY(ready_to_spare(p, e));
    choose_spare(p, &spare, &zero, &renew);
    TRY(segment_pool_prepare(p, spare, zero, renew, head, ret_segment, e));
    (*ret_segment)->last_number = head->number - 1;
    LIST_EACH_SAFE (&p->ready, item) {
        list_remove(item);
        list_push(&p->old, item);
    }
    p->ready_count = 0;
    p->wanted = false;
    p->needed_bytes = 0;
    return 0;
}

struct segment *segment_pool_take(struct segment_pool *p, uint64_t bytes)
{
    struct list *item = list_pop(&p->ready);
    struct segment *s = item != NULL ? CONTAINER_OF(item, struct segment, link) : NULL;
    p->needed_bytes = s != NULL && s->head.bytes >= bytes ? 0 : bytes;
    p->again = p->again || (item == NULL && !p->wanted);
    p->wanted = item == NULL;
    if (item != NULL) {
        assert(p->ready_count > 0);
        p->ready_count--;
    }
    segment_pool_work(p);
    return s;
}

void segment_pool_retire(struct segment_pool *p, struct segment *s)
{
    assert(list_empty(&s->link));
    list_push(&p->old, &s->link);
}

bool segment_pool_waits_for_mark(const struct segment_pool *p)
{
    LIST_EACH (&p->old, item) {
        if (CONTAINER_OF(item, struct segment, link)->last_number > p->covered) {
            return true;
        }
    }
    return false;
}

/* On the worker thread. */
static void segment_pool_run(struct env_work *work)
{
    struct segment_pool *p =
        CAST(struct segment_pool, CONTAINER_OF(work, struct segment_pool, work), POOL_MAGIC);
    if (p->job == POOL_PREPARE) {
        p->rv = segment_pool_prepare(p, p->spare, p->zero, p->renew, &p->head, &p->segment, &p->error);
        return;
    }
    p->rv = to_spare(p, p->segment, p->spare, &p->error);
    if (p->rv == Q_NOT_FOUND) { /* another program has deleted it */
        p->drop = true;
        p->rv = env_sync_dir(p->env, p->dir, &p->error);
    } else if (p->rv == 0 && p->drop) {
        char path[SEGMENT_PATH_MAX];
        spare_path(p->dir, p->spare, path);
        p->rv = env_unlink(p->env, path, &p->error);
    }
    /* Closing an unlinked file frees its blocks, which is too slow for the loop. */
    segment_free(p->env, p->segment);
    p->segment = NULL;
}

static void finish_prepare(struct segment_pool *p)
{
    if (p->rv != 0) {
        /* Use this sequence number again: a gap would look like a lost segment. */
        if (p->next_sequence == p->head.sequence + 1) {
            p->next_sequence = p->head.sequence;
        }
        p->no_room = p->rv == Q_NO_SPACE;
        return;
    }
    p->no_room = false;
    if (p->next_sequence == p->head.sequence + 1) {
        list_push(&p->ready, &p->segment->link);
        p->ready_count++;
    } else {
        /* The log was reset meanwhile, into a later segment. This segment is retired first. */
        list_push(p->old.next, &p->segment->link);
    }
    p->segment = NULL;
}

static void on_job_done(struct env_work *work)
{
    struct segment_pool *p =
        CAST(struct segment_pool, CONTAINER_OF(work, struct segment_pool, work), POOL_MAGIC);
    bool prepared = p->job == POOL_PREPARE;
    assert(p->job != POOL_IDLE);
    if (prepared) {
        finish_prepare(p);
    } else if (p->rv == 0 && !p->drop) {
        assert(p->spare_count < POOL_SPARES);
        p->spares[p->spare_count++] = p->spare;
    }
    p->job = POOL_IDLE;
    /* A full disk is no failure if the job had to create a file: the log waits for space. It is a failure if
     * the file already existed. */
    bool failed = p->rv != 0 && (p->rv != Q_NO_SPACE || !prepared || !p->zero) && !p->stopped;
    p->stopped = p->stopped || failed;
    p->ended(p->ctx, failed ? &p->error : NULL);
}

static void segment_pool_start(struct segment_pool *p, enum pool_job job)
{
    assert(p->job == POOL_IDLE);
    assert(!p->stopped);
    p->job = job;
    p->rv = 0;
    p->work.thread = ENV_WORKER;
    p->work.run = segment_pool_run;
    p->work.done = on_job_done;
    env_run(p->env, &p->work);
}

static struct segment *next_to_retire(struct segment_pool *p)
{
    if (list_empty(&p->old)) {
        return NULL;
    }
    struct segment *s = CONTAINER_OF(p->old.next, struct segment, link);
    return s->writes == 0 && s->last_number <= p->covered ? s : NULL;
}

/* The size of the next segment to prepare. */
static uint64_t next_bytes(const struct segment_pool *p)
{
    LIST_EACH (&p->ready, item) {
        if (CONTAINER_OF(item, struct segment, link)->head.bytes >= p->needed_bytes) {
            return p->bytes;
        }
    }
    return p->needed_bytes > p->bytes ? p->needed_bytes : p->bytes;
}

void segment_pool_work(struct segment_pool *p)
{
    if (p->job != POOL_IDLE || p->stopped) {
        return;
    }
    struct segment *old = next_to_retire(p);
    bool short_of_ready = p->ready_count < POOL_READY && (!p->no_room || p->again || p->spare_count > 0);
    if (short_of_ready && (p->spare_count > 0 || old == NULL)) {
        p->segment = NULL;
        p->again = false;
        p->head = (struct format_segment){.begins = false};
        fill_head(p, next_bytes(p), &p->head);
        choose_spare(p, &p->spare, &p->zero, &p->renew);
        if (p->head.bytes != p->bytes && !p->zero) {
            p->zero = p->renew = true; /* the spare is too small */
        }
        segment_pool_start(p, POOL_PREPARE);
    } else if (old != NULL) {
        list_remove(&old->link);
        p->segment = old;
        p->spare = p->next_spare++;
        p->drop = p->spare_count == POOL_SPARES || old->head.bytes != p->bytes ||
                  old->head.sequence < p->clean_sequence;
        segment_pool_start(p, POOL_RETIRE);
    }
}

void segment_pool_wipe(struct segment_pool *p)
{
    p->clean_sequence = p->next_sequence;
    p->clean_spare = p->next_spare;
}

bool segment_pool_has_dirty_spare(const struct segment_pool *p)
{
    return p->spare_count > 0 && p->spares[0] < p->clean_spare; /* they are in the order of their numbers */
}

bool segment_pool_is_wiping(const struct segment_pool *p)
{
    LIST_EACH (&p->old, item) {
        if (CONTAINER_OF(item, struct segment, link)->head.sequence < p->clean_sequence) {
            return true;
        }
    }
    return p->job != POOL_IDLE;
}

/* The later segments go, too, because a gap would look like a lost segment. */
void segment_pool_renew(struct segment_pool *p)
{
    char own[SEGMENT_PATH_MAX];
    uint64_t missing = 0;

    LIST_EACH (&p->ready, item) {
        uint64_t sequence = CONTAINER_OF(item, struct segment, link)->head.sequence;
        uint64_t bytes;

        segment_path(p->dir, sequence, own);
        if (missing == 0 && whole_file_size(p->env, own, 0, &bytes, NULL) == 0 && bytes == 0) {
            missing = sequence;
        }
    }
    while (missing != 0 && p->job == POOL_IDLE && !p->stopped && p->next_sequence > missing) {
        struct segment *s = CONTAINER_OF(p->ready.prev, struct segment, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each turn removes the last item of the list */
        segment_path(p->dir, s->head.sequence, own);
        if (unlink_if_present(p->env, own, NULL) != 0 || env_sync_dir(p->env, p->dir, NULL) != 0) {
            break;
        }
        p->next_sequence = s->head.sequence;
        list_remove(&s->link);
        p->ready_count--;
        segment_free(p->env, s);
    }
    segment_pool_work(p);
}

void segment_pool_retry(struct segment_pool *p)
{
    p->again = p->no_room;
    segment_pool_work(p);
}
