#include "raft_glue/log/segment_pool.h"

#include <assert.h>
#include <inttypes.h>
#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"

#define POOL_MAGIC 0x706f6f6cu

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

/* Whether NAME is the last part of what PATH_OF makes of a number: no other spelling of it is taken. */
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

static int write_zeros(struct env *env, const char *path, uint64_t bytes, struct error *e)
{
    uint8_t *zeros = calloc(1, ZERO_CHUNK);
    struct env_file *file;
    int rc = zeros != NULL ? env_open(env, path, ENV_CREATE | ENV_WRITE, &file, e)
                           : error_set(e, Q_NOMEM, "out of memory for a zero-filled segment");
    if (rc == 0) {
        for (uint64_t at = 0; rc == 0 && at < bytes; at += ZERO_CHUNK) {
            size_t n = bytes - at < ZERO_CHUNK ? (size_t)(bytes - at) : ZERO_CHUNK;
            rc = env_write(env, file, at, zeros, n, e);
        }
        rc = rc == 0 ? env_sync(env, file, e) : rc;
        env_close(env, file);
    }
    free(zeros);
    return rc;
}

static int write_header(struct env *env, const char *path, const struct format_segment *head, struct error *e)
{
    uint8_t block[ENV_BLOCK];
    struct env_file *file;
    int rc = env_open(env, path, ENV_WRITE | ENV_DURABLE, &file, e);
    if (rc == 0) {
        format_segment_put(head, block);
        rc = env_write(env, file, 0, block, sizeof block, e);
        env_close(env, file);
    }
    return rc;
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

/* Gives a spare, which has to be made first if ZERO (RENEW: in place of one), the header HEAD and the name of
 * its segment, durably, and opens it. */
static int segment_pool_prepare(struct segment_pool *p, uint64_t spare, bool zero, bool renew,
                                const struct format_segment *head, struct segment **ret_segment,
                                struct error *e)
{
    char from[SEGMENT_PATH_MAX], path[SEGMENT_PATH_MAX];
    struct segment *s = segment_new(head, e);
    if (s == NULL) {
        return Q_NOMEM;
    }
    spare_path(p->dir, spare, from);
    segment_path(p->dir, head->sequence, path);
    int rc = renew ? env_unlink(p->env, from, e) : 0;
    rc = rc == 0 && zero ? write_zeros(p->env, from, head->bytes, e) : rc;
    rc = rc == 0 ? write_header(p->env, from, head, e) : rc;
    rc = rc == 0 ? env_rename(p->env, from, path, e) : rc;
    rc = rc == 0 ? env_sync_dir(p->env, p->dir, e) : rc;
    /* Opened again under its own name, so that errors do not speak of a file that is not there any more. */
    rc = rc == 0 ? env_open(p->env, path, ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &s->file, e) : rc;
    if (rc == 0) {
        *ret_segment = s;
        return 0;
    }
    if (zero) {
        env_unlink(p->env, from, NULL); /* the next attempt makes another */
    }
    segment_free(p->env, s);
    return rc;
}

/* A header that is damaged, or does not fit to the file, makes a damaged segment. */
static int header_read(struct env *env, struct segment *s, struct error *e)
{
    alignas(ENV_BLOCK) uint8_t block[ENV_BLOCK];
    struct format_segment head = {0};
    uint64_t size;
    size_t n;
    int rc = env_read(env, s->file, 0, block, sizeof block, &n, e);
    rc = rc == 0 ? env_size(env, s->file, &size, e) : rc;
    if (rc != 0) {
        return rc;
    }
    rc = n < sizeof block ? Q_CORRUPT : format_segment_get(block, &head, e);
    if (rc == 0 && head.cluster != s->head.cluster) {
        rc = error_set(e, Q_MISMATCH, "the segment belongs to another cluster");
    }
    if (rc == Q_MISMATCH) {
        return rc;
    }
    s->damaged = rc != 0 || head.bytes != size || size % ENV_BLOCK != 0 || size > SEGMENT_BYTES_MAX ||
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
    int rc =
        env_open(p->env, path, read_only ? ENV_DIRECT : ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &s->file, e);
    if (rc == 0 && (rc = header_read(p->env, s, e)) != 0) {
        error_wrap(e, "%s", path);
    }
    if (rc != 0) {
        segment_free(p->env, s);
        return rc;
    }
    *ret_segment = s;
    return 0;
}

/* Takes the name of S away, durably. The open file stays the segment's. */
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

/* A file that was found. One of a wrong size, or a surplus one, is unlinked. */
static int take_spare(struct segment_pool *p, uint64_t number, struct error *e)
{
    char path[SEGMENT_PATH_MAX];
    struct env_file *file;
    uint64_t size;
    spare_path(p->dir, number, path);
    int rc = env_open(p->env, path, 0, &file, e);
    if (rc == 0) {
        rc = env_size(p->env, file, &size, e);
        env_close(p->env, file);
    }
    if (rc != 0) {
        return rc;
    }
    if (number >= p->next_spare) {
        p->next_spare = number + 1;
    }
    if (size != p->bytes || p->spare_count == POOL_SPARES) {
        return env_unlink(p->env, path, e);
    }
    p->spares[p->spare_count++] = number;
    return 0;
}

/* S, the last ready one, loses its name. */
static int back_to_spare(struct segment_pool *p, struct segment *s, struct error *e)
{
    uint64_t number = p->next_spare++;
    p->clean_spare = s->head.sequence < p->clean_sequence ? p->next_spare : p->clean_spare;
    list_remove(&s->link);
    p->ready_count--;
    int rc = to_spare(p, s, number, e);
    segment_free(p->env, s);
    return rc != 0 ? rc : take_spare(p, number, e);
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

/* Segments come first. */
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

/* Tells of segments that cannot be read, and of those that are not there, between those that are. Returns
 * whether there are any. */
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

int segment_pool_load(struct segment_pool *p, bool read_only, struct list *in_use,
                      void (*damage)(void *ctx, const struct error *what), void *ctx, struct error *e)
{
    struct listing l = {.n = 0};
    size_t i = 0;
    int rc = env_list_dir(p->env, p->dir, list_name, &l, e);
    rc = rc == 0 && l.failed ? error_set(e, Q_NOMEM, "out of memory to list %s", p->dir) : rc;
    if (l.n > 0) {
        qsort(l.files, l.n, sizeof *l.files, compare);
    }
    for (; rc == 0 && i < l.n && !l.files[i].spare; i++) {
        rc = load_segment(p, l.files[i].number, read_only, in_use, e);
    }
    bool changes = rc == 0 && !check_segments(p, in_use, damage, ctx) && !read_only;
    for (; rc == 0 && changes && i < l.n; i++) {
        rc = take_spare(p, l.files[i].number, e);
    }
    free(l.files);
    return rc;
}

int segment_pool_keep_ready(struct segment_pool *p, struct list *in_use, const struct segment *end,
                            struct error *e)
{
    unsigned fit = 0;
    bool all_fit = true;
    int rc = 0;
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
    while (rc == 0 && p->ready_count > fit) {
        struct segment *s = CONTAINER_OF(p->ready.prev, struct segment, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each turn removes the last item of the list */
        p->next_sequence = s->head.sequence;
        rc = back_to_spare(p, s, e);
    }
    return rc;
}

static void fill_head(struct segment_pool *p, uint64_t bytes, struct format_segment *head)
{
    head->sequence = p->next_sequence++;
    head->cluster = p->cluster;
    head->bytes = bytes;
    env_random(p->env, &head->salt, sizeof head->salt);
}

/* The one that has waited longest: each still holds what it had, until it is written anew. */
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

/* A full disk may not hold one more file, so take one that was ready; the last, to leave no hole. */
static int ready_to_spare(struct segment_pool *p, struct error *e)
{
    if (p->spare_count > 0 || p->ready_count == 0 || p->job == POOL_PREPARE) {
        return 0;
    }
    struct segment *s = CONTAINER_OF(p->ready.prev, struct segment, link);
    return back_to_spare(p, s, e);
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
        p->ready_count--;
    }
    segment_pool_work(p);
    return s;
}

void segment_pool_retire(struct segment_pool *p, struct segment *s)
{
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
        p->rc = segment_pool_prepare(p, p->spare, p->zero, p->renew, &p->head, &p->segment, &p->error);
        return;
    }
    p->rc = to_spare(p, p->segment, p->spare, &p->error);
    if (p->rc == 0 && p->drop) {
        char path[SEGMENT_PATH_MAX];
        spare_path(p->dir, p->spare, path);
        p->rc = env_unlink(p->env, path, &p->error);
    }
    /* Closing an unlinked file frees its blocks: not on the loop. */
    segment_free(p->env, p->segment);
    p->segment = NULL;
}

static void prepare_done(struct segment_pool *p)
{
    if (p->rc != 0) {
        /* The same sequence again: a hole would look like a lost segment. */
        if (p->next_sequence == p->head.sequence + 1) {
            p->next_sequence = p->head.sequence;
        }
        p->no_room = p->rc == Q_NO_SPACE;
        return;
    }
    p->no_room = false;
    if (p->next_sequence == p->head.sequence + 1) {
        list_push(&p->ready, &p->segment->link);
        p->ready_count++;
    } else {
        /* The log has begun anew behind it in the meantime. It goes before what it precedes. */
        list_push(p->old.next, &p->segment->link);
    }
    p->segment = NULL;
}

static void done(struct env_work *work)
{
    struct segment_pool *p =
        CAST(struct segment_pool, CONTAINER_OF(work, struct segment_pool, work), POOL_MAGIC);
    bool prepared = p->job == POOL_PREPARE;
    if (prepared) {
        prepare_done(p);
    } else if (p->rc == 0 && !p->drop) {
        p->spares[p->spare_count++] = p->spare;
    }
    p->job = POOL_IDLE;
    /* A disk that has no room for one more file is no failure: the log waits until there is some. One that
     * has none for a file that is there already is. */
    bool failed = p->rc != 0 && (p->rc != Q_NO_SPACE || !prepared || !p->zero) && !p->stopped;
    p->stopped = p->stopped || failed;
    p->ended(p->ctx, failed ? &p->error : NULL);
}

static void segment_pool_start(struct segment_pool *p, enum pool_job job)
{
    p->job = job;
    p->rc = 0;
    p->work.thread = ENV_WORKER;
    p->work.run = segment_pool_run;
    p->work.done = done;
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

void segment_pool_retry(struct segment_pool *p)
{
    p->again = p->no_room;
    segment_pool_work(p);
}
