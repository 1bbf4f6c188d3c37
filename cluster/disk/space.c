#include "cluster/disk/space.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/saturating.h"
#include "base/whole_file.h"
#include "cluster/disk/compactor.h"
#include "raft_glue/applier.h"
#include "storage/sqlite/page_sum.h"

enum {
    MEASURE_MS = 1000,
    /* The pause after the ballast found no room despite free bytes (inodes, a quota). */
    GROW_AGAIN_MS = 10000,
    LACK_MS = 2000, /* the disk stays full for this long after a write lacked room */
    PIECE_MS = 50,  /* the pause between two pieces of the ballast, so that the log is not slowed down */
    PIECE_BYTES = 1024 * 1024,
    /* For the database and its WAL. A checkpoint may need more: it then gets the ballast. */
    LOW_BYTES = 32 * 1024 * 1024,
    /* The header of an SQLite file, and the offsets of its counts of all pages and of unused pages. */
    DATABASE_HEADER_BYTES = 100,
    PAGES_AT = 28,
    UNUSED_PAGES_AT = 36,
};

enum gauge { G_FREE, G_FULL, G_BALLAST };

static const struct metric gauge_table[SPACE_GAUGES] = {
    [G_FREE] = {METRIC_GAUGE, "quorate_disk_free_bytes", NULL, "Free bytes on the data disk."},
    [G_FULL] = {METRIC_GAUGE, "quorate_disk_full", NULL,
                "1 while this node refuses writes because its disk is full."},
    [G_BALLAST] = {METRIC_GAUGE, "quorate_disk_ballast_bytes", NULL, "Size of the ballast file."},
};

/* The following functions run on the worker thread, or in space_open(). */

/* The blocks become free for other files only when the removal is durable. */
static int delete_ballast(struct space *s, struct error *e)
{
    TRY(whole_file_remove(s->context->env, s->context->config->dir, "ballast", e));
    s->seen_ballast = 0;
    return env_sync_dir(s->context->env, s->context->config->dir, e);
}

static int write_piece(struct space *s, struct env_file *file, struct error *e)
{
    uint64_t left = s->context->config->ballast_bytes - s->seen_ballast;
    size_t n = left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
    static uint8_t zeros[PIECE_BYTES]; /* never written, so it takes no memory */

    TRY(env_write(s->context->env, file, s->seen_ballast, zeros, n, e));
    TRY(env_sync(s->context->env, file, e)); /* many file systems allocate the blocks only now */
    s->seen_ballast += n;
    return 0;
}

static int grow_ballast(struct space *s, struct error *e)
{
    struct env_file *file;
    bool first = s->seen_ballast == 0;
    int rv = env_open(s->context->env, s->path, ENV_WRITE, &file, e);

    if (rv == Q_NOT_FOUND) {
        rv = env_open(s->context->env, s->path, ENV_WRITE | ENV_CREATE, &file, e);
    }
    TRY(rv);
    rv = write_piece(s, file, e);
    env_close(s->context->env, file);
    TRY(rv);
    /* Without a durable name, a power loss would free the ballast's blocks. */
    return first ? env_sync_dir(s->context->env, s->context->config->dir, e) : 0;
}

/* Another program may have deleted the ballast. After an error the last size stays. */
static void measure_ballast(struct space *s)
{
    uint64_t bytes;

    if (s->seen_ballast > 0 && whole_file_size(s->context->env, s->path, 0, &bytes, NULL) == 0) {
        s->seen_ballast = bytes;
    }
}

/* A file that cannot be read counts as empty. The next read that needs the file reports the error. */
static void measure_database(struct space *s)
{
    uint8_t header[DATABASE_HEADER_BYTES] = {0};
    char wal[SPACE_PATH_BYTES];
    struct env_file *file;
    size_t n;

    s->seen_content = s->seen_unused = s->seen_wal = 0;
    if (env_open(s->context->env, s->context->database, ENV_DATABASE, &file, NULL) == 0) {
        if (env_read(s->context->env, file, 0, header, sizeof header, &n, NULL) == 0 && n == sizeof header) {
            s->seen_unused = (uint64_t)get_be32(header + UNUSED_PAGES_AT) * PAGE_BYTES;
            s->seen_content = (uint64_t)get_be32(header + PAGES_AT) * PAGE_BYTES - s->seen_unused;
        }
        env_close(s->context->env, file);
    }
    snprintf(wal, sizeof wal, "%.*s-wal", (int)sizeof wal - 8, s->context->database);
    (void)whole_file_size(s->context->env, wal, 0, &s->seen_wal, NULL);
}

static int space_measure(struct space *s, struct error *e)
{
    if (s->full || s->uses_free_pages) {
        measure_database(s);
    }
    return env_space(s->context->env, s->context->config->dir, &s->seen_free, e);
}

static void space_run(struct env_work *work)
{
    struct space *s = CONTAINER_OF(work, struct space, work);

    s->rv = 0;
    switch (s->job) {
    case JOB_MEASURE: measure_ballast(s); break;
    case JOB_GROW: s->rv = grow_ballast(s, &s->error); break;
    case JOB_DELETE: s->rv = delete_ballast(s, &s->error); break;
    }
    if (s->rv == 0) {
        s->rv = space_measure(s, &s->error);
    }
}

/* The following functions run on the loop. */

/* True if a part of this node has failed to write because the disk is full, and waits for room. */
static bool lacks_room(const struct space *s)
{
    const struct context *c = s->context;

    return !c->dead &&
           (member_files_lack_room(c->files) || applier_lacks_room(c->applier) || c->compactor->no_room);
}

/* There may be room now: retries the writes that lacked it. */
static void retry(const struct context *c)
{
    member_files_retry(c->files);
    applier_retry(c->applier);
    if (applier_position(c->applier)->index > 0) {
        compactor_make_room(c->compactor, applier_floor(c->applier));
    }
}

static void publish_measurement(struct space *s)
{
    s->free = s->seen_free;
    s->ballast = s->seen_ballast;
    s->content = s->seen_content;
    s->unused = s->seen_unused;
    s->wal = s->seen_wal;
    s->wal_before = s->wal < s->wal_before && (s->full || s->uses_free_pages) ? s->wal : s->wal_before;
    metric_set(&s->gauges[G_FREE], s->free < INT64_MAX ? (int64_t)s->free : INT64_MAX);
    metric_set(&s->gauges[G_BALLAST], (int64_t)s->ballast);
}

static void set_full(struct space *s, bool full)
{
    if (full != s->full) {
        s->full = full;
        s->wal_before = full ? UINT64_MAX : s->wal_before;
        s->next_ms = 0; /* the ballast must be deleted, or may be written again */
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

/* The free space, plus the space inside the database and the WAL that later writes reuse. */
static uint64_t room_for_writes(const struct space *s)
{
    uint64_t inside = s->unused + (s->wal > s->wal_before ? s->wal - s->wal_before : 0);

    return saturating_add(s->free, inside); /* FREE may be unlimited */
}

/* True if the unused pages are nearly used up. The free space must still be enough for deletes. */
static bool is_used_up(const struct space *s)
{
    uint64_t spare = space_spare_bytes(s);
    return s->uses_free_pages && room_for_writes(s) < spare - (spare - s->low_bytes) / 8;
}

static void space_start(struct space *s, enum space_job job)
{
    assert(!s->busy);
    s->busy = true;
    s->job = job;
    env_run(s->context->env, &s->work);
}

static void start_next(struct space *s)
{
    uint64_t now = env_now_ms(s->context->env);

    s->next_ms = now + MEASURE_MS;
    /* The configured ballast may be smaller than at the last start, or 0. */
    if (s->ballast > (s->full ? 0 : s->context->config->ballast_bytes)) {
        space_start(s, JOB_DELETE);
    } else if (!s->full && s->ballast < s->context->config->ballast_bytes && has_room_for_ballast(s) &&
               now >= s->grow_ms) {
        s->next_ms = now + PIECE_MS;
        space_start(s, JOB_GROW);
    } else {
        space_start(s, JOB_MEASURE);
    }
}

static void on_job_done(struct env_work *work)
{
    struct space *s = CONTAINER_OF(work, struct space, work);

    assert(s->busy);
    s->busy = false;
    if (s->rv == Q_NOT_FOUND) {
        return; /* the directory is gone: file_watch.h reports that, and the last measurement stays */
    }
    if (s->rv != 0 && s->rv != Q_NO_SPACE) {
        s->context->fatal(s->context, &s->error);
        return;
    }
    if (context_is_stopping(s->context)) {
        return;
    }
    publish_measurement(s);
    bool lacking = lacks_room(s);
    if (lacking) {
        s->lacked_ms = env_now_ms(s->context->env);
        retry(s->context);
    }
    if (s->rv == Q_NO_SPACE && s->job == JOB_GROW) {
        /* A real write reports its own lack of room. */
        s->grow_ms = env_now_ms(s->context->env) + GROW_AGAIN_MS;
        s->rv = 0;
    }
    if (s->rv == Q_NO_SPACE || lacking || s->free < s->low_bytes || is_used_up(s)) {
        s->uses_free_pages = false;
        set_full(s, true);
    } else if (s->full && s->job == JOB_MEASURE && room_for_writes(s) >= space_spare_bytes(s) &&
               (s->lacked_ms == 0 || env_now_ms(s->context->env) >= s->lacked_ms + LACK_MS)) {
        s->uses_free_pages = !has_room_for_ballast(s);
        /* Not right after deleting the ballast: other nodes on the same disk may delete theirs, too. */
        set_full(s, false);
    } else if (s->uses_free_pages && has_room_for_ballast(s)) {
        s->uses_free_pages = false;
    }
}

void space_tick(struct space *s)
{
    if (context_is_stopping(s->context) || s->busy) {
        return;
    }
    if (!s->full && lacks_room(s)) {
        space_start(s, JOB_MEASURE); /* otherwise the report would show the free space of a second ago */
    } else if (env_now_ms(s->context->env) >= s->next_ms) {
        start_next(s);
    }
}

void space_report_full(struct space *s)
{
    s->lacked_ms = env_now_ms(s->context->env); /* a running job may have measured the disk before */
    s->free = 0;
    s->uses_free_pages = false;
    set_full(s, true);
}

uint64_t space_floor(uint64_t space_min_bytes, uint64_t segment_bytes)
{
    return space_min_bytes > 0 ? space_min_bytes : 2 * segment_bytes + LOW_BYTES;
}

int space_open(struct space *s, struct error *e)
{
    const struct replica_config *config = s->context->config;

    s->low_bytes = space_floor(config->space_min_bytes, config->segment_bytes);
    s->wal_before = UINT64_MAX;
    s->work = (struct env_work){.run = space_run, .done = on_job_done, .thread = ENV_WORKER};
    memcpy(s->gauges, gauge_table, sizeof gauge_table);
    snprintf(s->path, sizeof s->path, "%.*s/ballast", (int)sizeof s->path - 16, config->dir);
    TRY(whole_file_size(s->context->env, s->path, 0, &s->seen_ballast, e));
    TRY(space_measure(s, e));
    if (s->seen_free < s->low_bytes) {
        s->full = true;
        TRY(delete_ballast(s, e));
        TRY(space_measure(s, e));
    }
    metric_set(&s->gauges[G_FULL], s->full);
    publish_measurement(s);
    if (s->full) {
        context_log(s->context, "disk_full free=%" PRIu64 " needed=%" PRIu64, s->free, space_needed_bytes(s));
    }
    return 0;
}

uint64_t space_needed_bytes(const struct space *s)
{
    return s->low_bytes + s->context->config->ballast_bytes;
}
