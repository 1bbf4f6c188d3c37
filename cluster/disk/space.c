#include "cluster/disk/space.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/disk/compactor.h"
#include "raft_glue/applier.h"
#include "storage/sqlite/page_sum.h"

enum {
    LOOK_MS = 1000,
    GROW_AGAIN_MS = 10000, /* after the ballast found no room, though bytes are free: inodes, or a quota */
    LACK_MS = 2000,        /* since a write lacked room, until the disk counts as one that has some */
    PIECE_MS = 50,         /* between two pieces of the ballast: a log that is written to must not feel it */
    PIECE_BYTES = 1024 * 1024,
    /* For the database and its WAL. A checkpoint may need more: it then gets the ballast. */
    LOW_BYTES = 32 * 1024 * 1024,
    /* Of an SQLite file: how many pages it has, and how many of them are unused. */
    DATABASE_HEADER_BYTES = 100,
    PAGES_AT = 28,
    UNUSED_PAGES_AT = 36,
};

enum gauge { G_FREE, G_FULL, G_BALLAST };

static const struct metric gauge_table[SPACE_GAUGES] = {
    [G_FREE] = {METRIC_GAUGE, "quorate_disk_free_bytes", NULL, "Free bytes on the disk of the data."},
    [G_FULL] = {METRIC_GAUGE, "quorate_disk_full", NULL,
                "1 while this node refuses writes because its disk is full."},
    [G_BALLAST] = {METRIC_GAUGE, "quorate_disk_ballast_bytes", NULL, "Size of the ballast file."},
};

/* What follows runs on the worker thread, or while opening. */

/* 0 where there is no file. */
static int size_of(const struct space *s, const char *path, uint64_t *ret_size, struct error *e)
{
    struct env_file *file;
    int rc = env_open(s->context->env, path, 0, &file, e);

    *ret_size = 0;
    if (rc == 0) {
        rc = env_size(s->context->env, file, ret_size, e);
        env_close(s->context->env, file);
    }
    return rc == Q_NOT_FOUND ? 0 : rc;
}

/* The blocks are free for all only when the removal is on the disk. */
static int space_give_up(struct space *s, struct error *e)
{
    int rc = env_unlink(s->context->env, s->path, e);

    if (rc != 0 && rc != Q_NOT_FOUND) {
        return rc;
    }
    s->seen_ballast = 0;
    return env_sync_dir(s->context->env, s->context->config->dir, e);
}

static int write_piece(struct space *s, struct env_file *file, struct error *e)
{
    uint64_t left = s->context->config->ballast_bytes - s->seen_ballast;
    size_t n = left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
    uint8_t *zeros = calloc(1, n);
    int rc = zeros != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for a piece of %s", s->path);

    rc = rc == 0 ? env_write(s->context->env, file, s->seen_ballast, zeros, n, e) : rc;
    free(zeros);
    if (rc == 0) {
        rc = env_sync(s->context->env, file, e); /* many file systems find their blocks only now */
    }
    s->seen_ballast += rc == 0 ? n : 0;
    return rc;
}

static int space_grow(struct space *s, struct error *e)
{
    struct env_file *file;
    bool first = s->seen_ballast == 0;
    int rc = env_open(s->context->env, s->path, ENV_WRITE, &file, e);

    if (rc == Q_NOT_FOUND) {
        rc = env_open(s->context->env, s->path, ENV_WRITE | ENV_CREATE, &file, e);
    }
    if (rc == 0) {
        rc = write_piece(s, file, e);
        env_close(s->context->env, file);
    }
    /* Without a durable name, a power loss would free its blocks. */
    return rc == 0 && first ? env_sync_dir(s->context->env, s->context->config->dir, e) : rc;
}

/* Of the file's first page: a big-endian number of pages. */
static uint64_t pages_at(const uint8_t *header, unsigned at)
{
    return (uint64_t)header[at] << 24 | (uint64_t)header[at + 1] << 16 | (uint64_t)header[at + 2] << 8 |
           header[at + 3];
}

/* What cannot be read counts as nothing: the read that needs it reports that. */
static void weigh_database(struct space *s)
{
    uint8_t header[DATABASE_HEADER_BYTES] = {0};
    char wal[SPACE_PATH_BYTES];
    struct env_file *file;
    size_t n;

    s->seen_content = s->seen_unused = s->seen_wal = 0;
    if (env_open(s->context->env, s->context->database, 0, &file, NULL) == 0) {
        if (env_read(s->context->env, file, 0, header, sizeof header, &n, NULL) == 0 && n == sizeof header) {
            s->seen_unused = pages_at(header, UNUSED_PAGES_AT) * PAGE_BYTES;
            s->seen_content = pages_at(header, PAGES_AT) * PAGE_BYTES - s->seen_unused;
        }
        env_close(s->context->env, file);
    }
    snprintf(wal, sizeof wal, "%.*s-wal", (int)sizeof wal - 8, s->context->database);
    size_of(s, wal, &s->seen_wal, NULL);
}

static int space_look(struct space *s, struct error *e)
{
    if (s->full || s->lent) {
        weigh_database(s);
    }
    return env_space(s->context->env, s->context->config->dir, &s->seen_free, e);
}

static void space_run(struct env_work *work)
{
    struct space *s = CONTAINER_OF(work, struct space, work);

    s->rc = 0;
    switch (s->job) {
    case JOB_LOOK: break;
    case JOB_GROW: s->rc = space_grow(s, &s->error); break;
    case JOB_GIVE_UP: s->rc = space_give_up(s, &s->error); break;
    }
    s->rc = s->rc == 0 ? space_look(s, &s->error) : s->rc;
}

/* From here on the loop. */

/* Whether a part of this node was told that the disk is full, and waits. */
static bool lacks_room(const struct space *s)
{
    const struct context *c = s->context;

    return !c->dead &&
           (consensus_lacks_room(c->consensus) || applier_lacks_room(c->applier) || c->compactor->no_room);
}

/* There may be room now: what failed for lack of it is tried again. */
static void retry(const struct context *c)
{
    consensus_retry(c->consensus);
    applier_retry(c->applier);
    if (applier_position(c->applier)->index > 0) {
        compactor_make_room(c->compactor, applier_floor(c->applier));
    }
}

static void space_take(struct space *s)
{
    s->free = s->seen_free;
    s->ballast = s->seen_ballast;
    s->content = s->seen_content;
    s->unused = s->seen_unused;
    s->wal = s->seen_wal;
    s->wal_before = s->wal < s->wal_before && (s->full || s->lent) ? s->wal : s->wal_before;
    metric_set(&s->gauges[G_FREE], s->free < INT64_MAX ? (int64_t)s->free : INT64_MAX);
    metric_set(&s->gauges[G_BALLAST], (int64_t)s->ballast);
}

static void set_full(struct space *s, bool full)
{
    if (full != s->full) {
        s->full = full;
        s->wal_before = full ? UINT64_MAX : s->wal_before;
        s->next_ms = 0; /* the ballast has to go, or may come back */
        metric_set(&s->gauges[G_FULL], full);
        s->changed(s->context);
    }
}

uint64_t space_spare_bytes(const struct space *s)
{
    bool missing = s->ballast < s->context->config->ballast_bytes;
    return s->low_bytes + (missing ? s->context->config->ballast_bytes - s->ballast : 0);
}

static bool has_room_for_ballast(const struct space *s)
{
    return s->free >= space_spare_bytes(s);
}

/* What later writes find. */
static uint64_t room_for_writes(const struct space *s)
{
    uint64_t inside = s->unused + (s->wal > s->wal_before ? s->wal - s->wal_before : 0);

    return s->free + inside < s->free ? UINT64_MAX : s->free + inside; /* a disk without a known end */
}

/* The unused pages are nearly used up: what is free must still do for deletes. */
static bool is_used_up(const struct space *s)
{
    uint64_t spare = space_spare_bytes(s);
    return s->lent && room_for_writes(s) < spare - (spare - s->low_bytes) / 8;
}

static void space_start(struct space *s, enum space_job job)
{
    s->busy = true;
    s->job = job;
    env_run(s->context->env, &s->work);
}

static void start_next(struct space *s)
{
    uint64_t now = env_now_ms(s->context->env);

    s->next_ms = now + LOOK_MS;
    if (s->ballast >
        (s->full ? 0 : s->context->config->ballast_bytes)) { /* it may be smaller than before, or none */
        space_start(s, JOB_GIVE_UP);
    } else if (!s->full && s->ballast < s->context->config->ballast_bytes && has_room_for_ballast(s) &&
               now >= s->grow_ms) {
        s->next_ms = now + PIECE_MS;
        space_start(s, JOB_GROW);
    } else {
        space_start(s, JOB_LOOK);
    }
}

static void done(struct env_work *work)
{
    struct space *s = CONTAINER_OF(work, struct space, work);

    s->busy = false;
    if (s->rc != 0 && s->rc != Q_NO_SPACE) {
        s->context->fatal(s->context, &s->error);
        return;
    }
    if (context_ends(s->context)) {
        return;
    }
    space_take(s);
    bool lacking = lacks_room(s);
    if (lacking) {
        s->lacked_ms = env_now_ms(s->context->env);
        retry(s->context);
    }
    if (s->rc == Q_NO_SPACE && s->job == JOB_GROW) {
        s->grow_ms = env_now_ms(s->context->env) + GROW_AGAIN_MS; /* a part that needs room says so */
        s->rc = 0;
    }
    if (s->rc == Q_NO_SPACE || lacking || s->free < s->low_bytes || is_used_up(s)) {
        s->lent = false;
        set_full(s, true);
    } else if (s->full && s->job == JOB_LOOK && room_for_writes(s) >= space_spare_bytes(s) &&
               (s->lacked_ms == 0 || env_now_ms(s->context->env) >= s->lacked_ms + LACK_MS)) {
        s->lent = !has_room_for_ballast(s);
        set_full(s, false); /* not at once after giving up: others may give up theirs on the same disk */
    } else if (s->lent && has_room_for_ballast(s)) {
        s->lent = false;
    }
}

void space_tick(struct space *s)
{
    if (context_ends(s->context) || s->busy) {
        return;
    }
    if (!s->full && lacks_room(s)) {
        space_start(s, JOB_LOOK); /* what was free a second ago would be told otherwise */
    } else if (env_now_ms(s->context->env) >= s->next_ms) {
        start_next(s);
    }
}

int space_open(struct space *s, struct error *e)
{
    const struct replica_config *config = s->context->config;

    s->low_bytes =
        config->space_min_bytes > 0 ? config->space_min_bytes : 2 * config->segment_bytes + LOW_BYTES;
    s->wal_before = UINT64_MAX;
    s->work = (struct env_work){.run = space_run, .done = done, .thread = ENV_WORKER};
    memcpy(s->gauges, gauge_table, sizeof gauge_table);
    snprintf(s->path, sizeof s->path, "%.*s/ballast", (int)sizeof s->path - 16, config->dir);
    int rc = size_of(s, s->path, &s->seen_ballast, e);
    rc = rc == 0 ? space_look(s, e) : rc;
    if (rc == 0 && s->seen_free < s->low_bytes) {
        s->full = true;
        rc = space_give_up(s, e);
        rc = rc == 0 ? space_look(s, e) : rc;
    }
    if (rc == 0) {
        metric_set(&s->gauges[G_FULL], s->full);
        space_take(s);
    }
    if (rc == 0 && s->full) {
        context_log(s->context, "disk_full free=%" PRIu64 " needed=%" PRIu64, s->free, space_needed_bytes(s));
    }
    return rc;
}

uint64_t space_needed_bytes(const struct space *s)
{
    return s->low_bytes + s->context->config->ballast_bytes;
}
