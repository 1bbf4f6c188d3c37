#include "raft_glue/log/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/whole_file.h"
#include "raft_glue/log/log_scan.h"
#include "raft_glue/log/log_table.h"
#include "raft_glue/log/meta.h"
#include "raft_glue/log/segment_pool.h"

enum { GROUP_BYTES_MAX = 1 << 20, MARK_SLOTS = 2, MARK_DELAY_US = 50 * 1000 };
enum { MEMORY_RETRY_US = 10 * 1000, MEMORY_RETRIES_MAX = 3000 };
/* The bytes of a segment with one entry, without its payload and padding. */
enum { HEADERS_BYTES = ENV_BLOCK + FORMAT_GROUP_BYTES + FORMAT_RECORD_BYTES };

constexpr unsigned LOG_MAGIC = 0x6c6f6720;

/* One write. Its buffer is used again for the next. */
struct group {
    struct log *log;
    struct env_write write;
    uint8_t *bytes;
    size_t capacity;
    struct segment *segment;
    bool busy;             /* true from the submission until its entries count as durable */
    bool done;             /* true if it is written, but an earlier group is not */
    uint64_t last;         /* highest index that it makes durable, lowered by truncations */
    struct format_mark at; /* the value of the durable mark once this group is durable */
};

/* The file `durable`. It is written after the log, with a delay, and is never ahead of it. A mark that lags
 * only distinguishes less damage from a torn tail. A crash during a save leaves the other slot intact. */
struct mark {
    struct env_file *file;
    uint8_t *block;                       /* of the slot that is being written */
    struct format_mark slots[MARK_SLOTS]; /* as they are on disk; zero when not valid */
    struct format_mark saving;
    struct env_write write;
    bool writing;
    struct env_timer *timer;
    bool due; /* true while the timer runs */
};

struct log {
    OBJECT_MAGIC;
    struct env *env;
    char dir[SEGMENT_DIR_MAX];
    uint64_t cluster, cache_bytes;
    void (*durable_call)(void *ctx, uint64_t index);
    void (*failed_call)(void *ctx, const struct error *why);
    void *ctx;

    struct log_table table;
    struct segment_pool pool; /* its `stopped` also stops the log */
    uint64_t wiped_index;     /* the highest index for which log_wipe() has begun */
    struct mark mark;

    struct list segments; /* in use, oldest first; groups are appended to the last */
    struct group groups[LOG_WRITES_MAX];
    uint64_t position;      /* in the last segment */
    uint64_t number, chain; /* of the last group made */
    uint64_t boot;
    uint64_t next;         /* index of the first entry that waits */
    bool truncated;        /* true if the next group must record a truncation at NEXT */
    struct format_mark at; /* the position after the last durable group */
    uint64_t writes, written_bytes;
    struct env_timer *retry; /* runs while the next group has no memory */
    unsigned retries;        /* in a row */

    uint64_t durable;  /* highest index that is durable */
    uint64_t reported; /* highest index that was reported as durable */
    bool failed;       /* true if a fatal error was reported */
    bool closing;      /* true after log_close(), until the I/O in progress has ended */
    bool damaged;      /* see log.h */
    bool frozen;       /* true if damaged or read-only: no file is changed */
    uint8_t *cold;     /* the last record that was read back */
    size_t cold_bytes;
    uint64_t cold_reads;
};

static uint64_t whole_blocks(uint64_t bytes)
{
    return (bytes + ENV_BLOCK - 1) / ENV_BLOCK * ENV_BLOCK;
}

static void free_log(struct log *l)
{
    env_timer_free(l->env, l->mark.timer);
    env_timer_free(l->env, l->retry);
    env_close(l->env, l->mark.file);
    free(l->mark.block);
    segment_pool_close(&l->pool);
    segments_free(l->env, &l->segments);
    for (unsigned i = 0; i < LOG_WRITES_MAX; i++) {
        free(l->groups[i].bytes);
    }
    log_table_close(&l->table);
    free(l->cold);
    l->magic = 0;
    free(l);
}

static bool has_io_in_progress(const struct log *l)
{
    bool writes = false;
    for (unsigned i = 0; i < LOG_WRITES_MAX; i++) {
        writes = writes || (l->groups[i].busy && !l->groups[i].done);
    }
    return writes || l->mark.writing || l->pool.job != POOL_IDLE;
}

/* True if the env has ended, so that no callback comes any more. */
static bool env_is_gone(struct log *l)
{
    uint64_t size;
    return env_size(l->env, l->mark.file, &size, NULL) == Q_CLOSED;
}

static void close_if_last(struct log *l)
{
    if (l->closing && !has_io_in_progress(l)) {
        free_log(l);
    }
}

static void log_fail(struct log *l, const struct error *why)
{
    if (!l->failed && !l->closing) {
        l->failed = true;
        l->pool.stopped = true;
        l->failed_call(l->ctx, why);
    }
}

/* The durable mark */

static unsigned newest_slot(const struct log *l)
{
    return l->mark.slots[1].version > l->mark.slots[0].version;
}

/* The slot with the higher version. */
static const struct format_mark *newest_mark(const struct log *l)
{
    return &l->mark.slots[newest_slot(l)];
}

/* The number of the last group that both slots have reached. */
static uint64_t covered(const struct log *l)
{
    const struct format_mark *slots = l->mark.slots;
    return slots[0].number < slots[1].number ? slots[0].number : slots[1].number;
}

static void on_mark_saved(struct env_write *write, const struct error *failed);

/* Prepares the write that stores AT in the older slot. */
static void prepare_mark(struct log *l, const struct format_mark *at)
{
    struct mark *m = &l->mark;
    assert(!m->writing);
    unsigned slot = !newest_slot(l);
    m->saving = *at;
    m->saving.version = newest_mark(l)->version + 1;
    format_mark_put(&m->saving, m->block);
    m->write = (struct env_write){
        .file = m->file,
        .data = m->block,
        .len = ENV_BLOCK,
        .offset = slot * (uint64_t)ENV_BLOCK,
        .done = on_mark_saved,
    };
}

static int save_mark_blocking(struct log *l, const struct format_mark *at, struct error *e)
{
    struct mark *m = &l->mark;
    prepare_mark(l, at);
    TRY(env_write(l->env, m->file, m->write.offset, m->block, ENV_BLOCK, e));
    m->slots[m->write.offset / ENV_BLOCK] = m->saving;
    return 0;
}

static void save_mark(struct log *l)
{
    if (!l->failed && !l->closing && !l->mark.writing) {
        prepare_mark(l, &l->at);
        l->mark.writing = true;
        env_submit_write(l->env, &l->mark.write);
    }
}

static void mark_timer_fired(void *owner)
{
    struct log *l = CAST(struct log, owner, LOG_MAGIC);
    l->mark.due = false;
    save_mark(l);
}

static void schedule_mark(struct log *l)
{
    if (!l->mark.due && newest_mark(l)->number < l->at.number) {
        l->mark.due = true;
        env_timer_start(l->env, l->mark.timer, env_now_us(l->env) + MARK_DELAY_US);
    }
}

/* Saves the mark now if old segments wait for both of its slots to pass them. */
static void save_mark_for_trim(struct log *l)
{
    if (segment_pool_waits_for_mark(&l->pool) && covered(l) < l->at.number) {
        save_mark(l);
    }
}

static void on_mark_saved(struct env_write *write, const struct error *failed)
{
    struct log *l = CAST(struct log, CONTAINER_OF(write, struct log, mark.write), LOG_MAGIC);
    assert(l->mark.writing);
    l->mark.writing = false;
    if (failed != NULL) {
        log_fail(l, failed);
    } else {
        l->mark.slots[write->offset / ENV_BLOCK] = l->mark.saving;
        l->pool.covered = covered(l);
        segment_pool_work(&l->pool);
        save_mark_for_trim(l);
        schedule_mark(l);
    }
    close_if_last(l);
}

static void mark_path(const struct log *l, char *p)
{
    snprintf(p, SEGMENT_PATH_MAX, "%.*s/durable", SEGMENT_DIR_MAX, l->dir);
}

/* Reads the slots. Sets *RET_FOUND if one is valid; otherwise make_mark() must follow. */
static int open_mark(struct log *l, bool *ret_found, struct error *e)
{
    struct mark *m = &l->mark;
    char path[SEGMENT_PATH_MAX];
    m->block = segment_memory(ENV_BLOCK);
    if (m->block == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the log's durable mark");
    }
    mark_path(l, path);
    int rv =
        env_open(l->env, path, l->frozen ? ENV_DIRECT : ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &m->file, e);
    if (rv == Q_NOT_FOUND) {
        return 0;
    }
    TRY(rv);
    for (unsigned i = 0; i < MARK_SLOTS; i++) {
        size_t n = 0;
        TRY(env_read(l->env, m->file, (uint64_t)i * ENV_BLOCK, m->block, ENV_BLOCK, &n, e));
        memset(m->block + n, 0, ENV_BLOCK - n); /* a shortened file may still have the slot's first bytes */
        if (!format_mark_get(m->block, &m->slots[i])) {
            continue;
        }
        if (m->slots[i].cluster != l->cluster) {
            return error_set(e, Q_MISMATCH, "the log's durable mark belongs to another cluster");
        }
        *ret_found = true;
    }
    return 0;
}

/* Creates the file if it is missing, and writes two empty slots. */
static int make_mark(struct log *l, struct error *e)
{
    struct format_mark nothing = {.cluster = l->cluster};
    char path[SEGMENT_PATH_MAX];
    mark_path(l, path);
    if (l->mark.file == NULL) {
        TRY(env_open(l->env, path, ENV_CREATE | ENV_WRITE | ENV_DURABLE | ENV_DIRECT, &l->mark.file, e));
    }
    for (unsigned i = 0; i < MARK_SLOTS; i++) {
        TRY(save_mark_blocking(l, &nothing, e));
    }
    return env_sync_dir(l->env, l->dir, e);
}

void log_close(struct log *l)
{
    if (l == NULL) {
        return;
    }
    (void)CAST(struct log, l, LOG_MAGIC);
    assert(!l->closing);
    l->closing = true;
    if (!l->failed && !l->frozen && !l->mark.writing && l->at.number > newest_mark(l)->number) {
        save_mark_blocking(l, &l->at, NULL);
    }
    l->pool.stopped = true;
    env_timer_stop(l->env, l->mark.timer);
    env_timer_stop(l->env, l->retry);
    if (!has_io_in_progress(l) || env_is_gone(l)) {
        free_log(l);
    }
}

/* Writing
 *
 * A group holds all entries that are waiting when a write can start, up to GROUP_BYTES_MAX (or one larger
 * entry) and up to the rest of the segment. At most LOG_WRITES_MAX writes are in flight. They may complete in
 * any order, but count as durable in the order of their numbers. A group that does not fit goes to the next
 * segment; if none is ready, it waits for the next log_flush().
 *
 * An entry that is too large for a normal segment gets a larger one. That segment follows those that are
 * already prepared, and each of those gets a group without records, because a reader stops at an empty
 * segment. */

static void release_group(struct group *g)
{
    g->busy = g->done = false;
    if (g->capacity > GROUP_BYTES_MAX) {
        free(g->bytes);
        g->bytes = NULL;
        g->capacity = 0;
    }
}

/* Continues writing after AT, which is in the last segment in use. All entries in the table are durable. */
static void continue_after(struct log *l, const struct format_mark *at)
{
    l->at = *at;
    l->position = at->end;
    l->number = at->number;
    l->chain = at->chain;
    l->next = l->table.last + 1;
    l->truncated = false;
    l->durable = l->table.last;
    for (unsigned i = 0; i < LOG_WRITES_MAX; i++) {
        if (l->groups[i].done) {
            release_group(&l->groups[i]); /* it waited for an earlier one, which no longer counts */
        }
    }
}

static struct segment *active_segment(struct log *l)
{
    return CONTAINER_OF(l->segments.prev, struct segment, link);
}

/* Returns how many waiting entries fit into a group of at most LIMIT bytes, and the size of that group. The
 * first entry may exceed GROUP_BYTES_MAX. */
static uint32_t choose_records(const struct log *l, uint64_t limit, uint64_t *ret_bytes)
{
    uint64_t bytes = FORMAT_GROUP_BYTES;
    uint32_t n = 0;
    for (uint64_t i = l->next; i <= l->table.last; i++, n++) {
        uint64_t with = bytes + FORMAT_RECORD_BYTES + log_table_at(&l->table, i)->len;
        if (with > limit || (n > 0 && with > GROUP_BYTES_MAX)) {
            break;
        }
        bytes = with;
    }
    *ret_bytes = whole_blocks(bytes);
    return n;
}

static bool reserve_group_buffer(struct group *g, size_t bytes)
{
    if (bytes <= g->capacity) {
        return true;
    }
    size_t capacity = bytes > GROUP_BYTES_MAX ? bytes : GROUP_BYTES_MAX;
    free(g->bytes);
    g->bytes = segment_memory(capacity);
    g->capacity = g->bytes != NULL ? capacity : 0;
    return g->bytes != NULL;
}

static void encode_group(struct log *l, struct group *g, uint32_t records, uint64_t bytes)
{
    struct segment *s = active_segment(l);
    struct format_group head = {
        .bytes = (uint32_t)bytes,
        .records = records,
        .number = l->number + 1,
        .boot = l->boot,
        .durable = l->at.number,
        .first = l->next,
        .before_term = log_term(l, l->next - 1),
        .chain = l->chain,
    };
    assert(!g->busy);
    assert(bytes <= g->capacity);
    l->chain = format_group_put(&head, s->head.salt, g->bytes);
    l->number = head.number;
    size_t at = FORMAT_GROUP_BYTES;
    for (uint32_t i = 0; i < records; i++, l->next++) {
        struct log_slot *slot = log_table_at(&l->table, l->next);
        struct log_entry entry = {.index = l->next,
                                  .term = slot->term,
                                  .type = slot->type,
                                  .data = slot->payload,
                                  .len = slot->len};
        slot->segment = s;
        slot->offset = l->position + at;
        l->chain = format_record_put(&entry, l->chain, g->bytes + at);
        at += FORMAT_RECORD_BYTES + slot->len;
    }
    memset(g->bytes + at, 0, bytes - at);
    l->truncated = false;
}

static void on_group_written(struct env_write *write, const struct error *failed);

static void submit_group(struct log *l, struct group *g, uint64_t bytes)
{
    struct segment *s = active_segment(l);
    uint64_t last = l->next - 1;
    assert(!l->pool.stopped);
    s->last_number = l->number;
    s->last_index = last > s->last_index ? last : s->last_index;
    s->writes++;
    g->segment = s;
    g->busy = true;
    g->last = last;
    g->write = (struct env_write){
        .file = s->file, .data = g->bytes, .len = bytes, .offset = l->position, .done = on_group_written};
    l->position += bytes;
    g->at = (struct format_mark){
        .cluster = l->cluster,
        .number = l->number,
        .chain = l->chain,
        .index = last,
        .term = log_term(l, last),
        .sequence = s->head.sequence,
        .end = l->position,
    };
    l->writes++;
    l->written_bytes += bytes;
    env_submit_write(l->env, &g->write);
}

/* Finds space for the next group, in a new segment if necessary. Returns false if no segment is ready. */
static bool find_room(struct log *l, uint32_t *ret_records, uint64_t *ret_bytes)
{
    for (;;) {
        uint64_t rest = active_segment(l)->head.bytes - l->position;
        *ret_records = choose_records(l, rest, ret_bytes);
        bool bare = l->truncated && l->next > l->table.last;
        if (*ret_bytes <= rest && (*ret_records > 0 || bare)) {
            l->pool.needed_bytes = 0;
            return true;
        }
        if (l->position == ENV_BLOCK && !active_segment(l)->head.begins) {
            return true; /* the segment is too small for the entry, but must not stay empty */
        }
        uint64_t len = bare ? 0 : log_table_at(&l->table, l->next)->len;
        struct segment *s = segment_pool_take(&l->pool, whole_blocks(HEADERS_BYTES + len));
        if (s == NULL) {
            return false;
        }
        list_push(&l->segments, &s->link);
        l->position = ENV_BLOCK;
    }
}

static struct group *find_free_group(struct log *l)
{
    for (unsigned i = 0; i < LOG_WRITES_MAX; i++) {
        if (!l->groups[i].busy) {
            return &l->groups[i];
        }
    }
    return NULL;
}

static void retry_flush(void *owner)
{
    struct log *l = CAST(struct log, owner, LOG_MAGIC);

    l->retries++;
    log_flush(l);
}

/* Clients free their memory when their requests end, so the entries wait as for a slow disk. */
static void wait_for_memory(struct log *l, uint64_t bytes)
{
    struct error e;

    if (l->retries < MEMORY_RETRIES_MAX) {
        env_timer_start(l->env, l->retry, env_now_us(l->env) + MEMORY_RETRY_US);
        return;
    }
    error_set(&e, Q_NOMEM, "out of memory for a write of %" PRIu64 " bytes to the log", bytes);
    log_fail(l, &e);
}

void log_flush(struct log *l)
{
    struct group *g;
    uint32_t records;
    uint64_t bytes;
    while (!l->pool.stopped && (l->next <= l->table.last || l->truncated) &&
           (g = find_free_group(l)) != NULL && find_room(l, &records, &bytes)) {
        if (!reserve_group_buffer(g, bytes)) {
            wait_for_memory(l, bytes);
            return;
        }
        l->retries = 0;
        encode_group(l, g, records, bytes);
        submit_group(l, g, bytes);
    }
}

/* Advances the durable index over the completed groups, in the order of their numbers. Otherwise:
 * 1. Group 8 completes before group 7, and its entries are acknowledged.
 * 2. The node crashes, and group 7 is torn.
 * 3. The next start stops reading at group 7, and the acknowledged entries are gone. */
static void count_done_groups(struct log *l)
{
    for (unsigned i = 0; i < LOG_WRITES_MAX * LOG_WRITES_MAX; i++) {
        struct group *g = &l->groups[i % LOG_WRITES_MAX];
        if (g->done && g->at.number == l->at.number + 1) {
            l->at = g->at;
            l->durable = g->last > l->durable ? g->last : l->durable;
            release_group(g);
        }
    }
}

static void on_group_written(struct env_write *write, const struct error *failed)
{
    struct group *g = CONTAINER_OF(write, struct group, write);
    struct log *l = CAST(struct log, g->log, LOG_MAGIC);
    assert(g->busy);
    assert(!g->done);
    assert(g->segment->writes > 0);
    g->segment->writes--;
    if (failed != NULL || l->pool.stopped || g->at.number <= l->at.number) {
        /* The last condition: the log was reset after this write was submitted. */
        release_group(g);
    } else {
        g->done = true;
        count_done_groups(l);
    }
    if (failed != NULL && !l->pool.stopped) {
        log_fail(l, failed);
    } else if (!l->pool.stopped) {
        log_flush(l);
        log_table_evict(&l->table, l->cache_bytes, l->durable);
        segment_pool_work(&l->pool);
        schedule_mark(l);
        if (l->durable > l->reported) {
            l->reported = l->durable;
            l->durable_call(l->ctx, l->reported);
        }
    }
    close_if_last(l);
}

static void on_pool_job_done(void *ctx, const struct error *failed)
{
    struct log *l = CAST(struct log, ctx, LOG_MAGIC);
    if (failed != NULL) {
        log_fail(l, failed);
    } else {
        log_flush(l);
        segment_pool_work(&l->pool);
    }
    close_if_last(l);
}

/* Open */

static int new_log(const struct log_config *config, struct log **ret_log, struct error *e)
{
    struct log *l;
    if (config->segment_bytes < SEGMENT_BYTES_MIN || config->segment_bytes > SEGMENT_BYTES_MAX ||
        config->segment_bytes % ENV_BLOCK != 0) {
        return error_set(e, Q_INVALID, "log segments of %" PRIu64 " bytes: from %d to %d, in steps of %d",
                         config->segment_bytes, SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX, ENV_BLOCK);
    }
    const char *name = config->name != NULL ? config->name : "log";
    if (strlen(config->dir) + strlen(name) + sizeof "/" > SEGMENT_DIR_MAX) {
        return error_set(e, Q_TOO_BIG, "the path of the data directory is longer than %d bytes",
                         SEGMENT_DIR_MAX);
    }
    assert(config->first_index > 0);
    l = calloc(1, sizeof *l);
    if (l == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the log");
    }
    l->magic = LOG_MAGIC;
    l->env = config->env;
    l->cluster = config->cluster;
    l->cache_bytes = config->cache_bytes;
    l->durable_call = config->durable;
    l->failed_call = config->failed;
    l->ctx = config->ctx;
    l->frozen = config->read_only;
    snprintf(l->dir, sizeof l->dir, "%s/%s", config->dir, name);
    log_table_init(&l->table, config->first_index, config->before_term);
    l->pool = (struct segment_pool){
        .env = l->env,
        .dir = l->dir,
        .bytes = config->segment_bytes,
        .cluster = l->cluster,
        .ended = on_pool_job_done,
        .ctx = l,
    };
    segment_pool_init(&l->pool);
    list_init(&l->segments);
    env_random(l->env, &l->boot, sizeof l->boot);
    for (unsigned i = 0; i < LOG_WRITES_MAX; i++) {
        l->groups[i].log = l;
    }
    l->mark.timer = env_timer_new(l->env, mark_timer_fired, l);
    l->retry = env_timer_new(l->env, retry_flush, l);
    *ret_log = l;
    return 0;
}

static void retire_segments(struct log *l)
{
    struct list *segments = &l->segments;
    while (segments->next != segments->prev) {
        struct segment *s = CONTAINER_OF(segments->next, struct segment, link);
        if (s->last_index >= l->table.first) {
            break;
        }
        list_remove(&s->link);
        segment_pool_retire(&l->pool, s);
    }
    segment_pool_work(&l->pool);
    save_mark_for_trim(l);
    schedule_mark(l);
}

static int restart_log(struct log *l, uint64_t next, uint64_t before_term, struct error *e)
{
    /* Skip one group number, so that no earlier mark refers to the new beginning of the log. */
    struct format_segment head = {.number = l->number + 2, .first = next, .before_term = before_term};
    struct segment *s;
    env_random(l->env, &head.chain, sizeof head.chain);
    TRY(segment_pool_begin(&l->pool, &head, &s, e));
    struct list *segments = &l->segments, *item;
    while ((item = list_pop(segments)) != NULL) {
        struct segment *before = CONTAINER_OF(item, struct segment, link);
        before->last_number = 0; /* it need not wait for the mark */
        segment_pool_retire(&l->pool, before);
    }
    list_push(segments, &s->link);
    log_table_restart(&l->table, next, before_term);
    continue_after(l, &(struct format_mark){
                          .cluster = l->cluster,
                          .number = head.number - 1,
                          .chain = head.chain,
                          .index = next - 1,
                          .term = before_term,
                          .sequence = s->head.sequence,
                          .end = ENV_BLOCK,
                      });
    l->reported = l->durable;
    return 0;
}

/* A log that is being opened. */
struct opening {
    struct log *log;
    const struct log_config *config;
    struct log_report report;
};

static void on_damage(void *ctx, const struct error *what)
{
    struct opening *o = ctx;
    if (!o->log->damaged) {
        o->log->damaged = o->log->frozen = true;
        o->report.damage = *what;
    }
    if (o->config->damage != NULL) {
        o->config->damage(o->config->ctx, what);
    }
}

static int restart_after_snapshot(struct log *l, const struct log_config *config, struct error *e)
{
    if (l->damaged) {
        return error_set(e, Q_CORRUPT,
                         "%s: the log is damaged and does not fit to the snapshot at index %" PRIu64, l->dir,
                         config->first_index - 1);
    }
    if (config->read_only) {
        log_table_restart(&l->table, config->first_index, config->before_term);
        return 0;
    }
    return restart_log(l, config->first_index, config->before_term, e);
}

/* Drops the entries that the snapshot replaces. Restarts the log if it does not match the snapshot. */
static int fit_to_snapshot(struct log *l, const struct log_config *config, struct error *e)
{
    struct log_table *t = &l->table;
    uint64_t first = config->first_index;
    if (t->last + 1 < first || log_table_term(t, first - 1) != config->before_term) {
        struct log_slot *slot = log_table_at(t, first - 1);
        if (slot == NULL || slot->type != LOG_LOST || slot->term != 0) {
            return restart_after_snapshot(l, config, e);
        }
        slot->term = config->before_term; /* the snapshot has the term of this lost entry */
    }
    log_table_trim(t, first);
    return 0;
}

/* Prepares the log for writing at the position where the scan ended. */
static int continue_log(struct log *l, const struct log_scan *r, struct error *e)
{
    TRY(segment_pool_keep_ready(&l->pool, &l->segments, r->end, e));
    continue_after(l, &r->at);
    /* This also repairs a damaged slot. */
    return covered(l) < r->at.number ? save_mark_blocking(l, &r->at, e) : 0;
}

static int read_log(struct opening *o, struct error *e)
{
    struct log *l = o->log;
    struct format_mark mark = *newest_mark(l);
    struct log_scan r = {
        .env = l->env,
        .dir = l->dir,
        .segments = &l->segments,
        .mark = &mark,
        .table = &l->table,
        .cache_bytes = l->cache_bytes,
        .known_index = o->config->known_index,
        .known_term = o->config->known_term,
        .frozen = l->frozen,
        .damage = on_damage,
        .ctx = o,
    };
    TRY(log_scan(&r, e));
    o->report.torn_bytes = r.torn_bytes;
    if (l->frozen) {
        continue_after(l, &r.at);
    } else {
        TRY(continue_log(l, &r, e));
    }
    return fit_to_snapshot(l, o->config, e);
}

/* Begins a log in a directory without segments. Fails if the mark shows that there was a log. */
static int begin_empty_log(struct opening *o, bool marked, struct error *e)
{
    struct log *l = o->log;
    if (marked && newest_mark(l)->number > 0) {
        return error_set(e, Q_CORRUPT,
                         "%s: all segments are missing: the log was durable up to index %" PRIu64
                         ", so this node "
                         "must not vote any more: " META_REPLACE_IT,
                         l->dir, newest_mark(l)->index);
    }
    if (l->frozen) {
        return 0;
    }
    if (!marked) {
        TRY(make_mark(l, e));
    }
    return restart_log(l, o->config->first_index, o->config->before_term, e);
}

static int log_load(struct opening *o, struct error *e)
{
    struct log *l = o->log;
    bool marked = false;
    if (!l->frozen) {
        TRY(dir_make(l->env, l->dir, e));
    }
    TRY(open_mark(l, &marked, e));
    TRY(segment_pool_load(&l->pool, l->frozen, &l->segments, on_damage, o, e));
    if (list_empty(&l->segments)) {
        return begin_empty_log(o, marked, e);
    }
    if (!marked) {
        return error_set(
            e, Q_CORRUPT,
            "%s/durable is missing or damaged: nothing tells how far the log was durable, so this "
            "node must not vote any more: " META_REPLACE_IT,
            l->dir);
    }
    return read_log(o, e);
}

static uint64_t count_list(const struct list *list)
{
    uint64_t n = 0;
    LIST_EACH (list, item) {
        n++;
    }
    return n;
}

static void report_log(struct opening *o)
{
    struct log *l = o->log;
    struct log_report *report = &o->report;
    struct log_hole hole = {0};
    report->first = l->table.first;
    report->last = l->table.last;
    report->segments = count_list(&l->segments);
    report->damaged = l->damaged;
    report->lost = l->table.lost;
    for (uint64_t i = 0; log_hole(l, i, &hole); i = hole.last + 1) {
        report->lost_first = report->lost_first != 0 ? report->lost_first : hole.first;
        report->lost_last = hole.last;
    }
}

int log_open(const struct log_config *config, struct log **ret_log, struct log_report *ret_report,
             struct error *e)
{
    struct opening o = {.config = config};
    TRY(new_log(config, &o.log, e));
    int rv = log_load(&o, e);
    if (rv != 0) {
        free_log(o.log);
        return rv;
    }
    o.log->reported = o.log->durable;
    report_log(&o);
    if (!o.log->frozen) {
        o.log->pool.covered = covered(o.log);
        retire_segments(o.log);
    }
    *ret_log = o.log;
    *ret_report = o.report;
    return 0;
}

/* Read */

uint32_t log_entry_max(const struct log *l)
{
    return (uint32_t)(l->pool.bytes - HEADERS_BYTES);
}

uint64_t log_first(const struct log *l)
{
    return l->table.first;
}

uint64_t log_last(const struct log *l)
{
    return l->table.last;
}

uint64_t log_durable(const struct log *l)
{
    return l->durable;
}

uint64_t log_term(const struct log *l, uint64_t index)
{
    return log_table_term(&l->table, index);
}

enum log_entry_type log_type(const struct log *l, uint64_t index)
{
    const struct log_slot *slot = log_table_at(&l->table, index);
    assert(slot != NULL);
    return slot->type;
}

uint64_t log_bytes_from(const struct log *l, uint64_t index)
{
    return log_table_bytes_from(&l->table, index);
}

uint64_t log_index_within(const struct log *l, uint64_t bytes)
{
    const struct list *segments = &l->segments;
    uint64_t kept = 0, index = l->table.first;
    for (const struct list *item = segments->prev; item != segments; item = item->prev) {
        const struct segment *s = CONTAINER_OF(item, struct segment, link);
        kept += s->head.bytes;
        if (kept > bytes && item != segments->prev) {
            index = s->last_index + 1 > index ? s->last_index + 1 : index;
            break;
        }
    }
    return index <= l->durable + 1 ? index : l->durable + 1;
}

static int reserve_cold_buffer(struct log *l, size_t bytes, struct error *e)
{
    if (bytes > l->cold_bytes) {
        free(l->cold);
        l->cold = segment_memory(bytes);
        l->cold_bytes = l->cold != NULL ? bytes : 0;
    }
    return l->cold != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory to read a log entry back");
}

/* Reads and verifies the record of SLOT from its segment. */
static int read_back(struct log *l, uint64_t index, const struct log_slot *slot, struct log_entry *ret_entry,
                     struct error *e)
{
    uint64_t from = slot->offset / ENV_BLOCK * ENV_BLOCK,
             end = slot->offset + FORMAT_RECORD_BYTES + slot->len;
    size_t bytes = (size_t)((end - from + ENV_BLOCK - 1) / ENV_BLOCK * ENV_BLOCK), n, skip;
    struct log_entry entry;
    uint64_t chain;
    TRY(reserve_cold_buffer(l, bytes, e));
    TRY(env_read(l->env, slot->segment->file, from, l->cold, bytes, &n, e));
    l->cold_reads++;
    skip = (size_t)(slot->offset - from);
    if (n < bytes || format_record_get(l->cold + skip, n - skip, &entry, &chain) != FORMAT_RECORD_GOOD ||
        entry.index != index || entry.term != slot->term || entry.type != slot->type ||
        entry.len != slot->len) {
        char path[SEGMENT_PATH_MAX];
        segment_path(l->dir, slot->segment->head.sequence, path);
        return error_set(e, Q_CORRUPT, "%s: offset %" PRIu64 ": the record of index %" PRIu64 " is damaged",
                         path, slot->offset, index);
    }
    *ret_entry = entry;
    return 0;
}

int log_get(struct log *l, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    static const uint8_t nothing[1];
    const struct log_slot *slot = log_table_at(&l->table, index);
    if (slot == NULL) {
        return error_set(e, Q_NOT_FOUND, "no log entry %" PRIu64 ": there are %" PRIu64 " to %" PRIu64, index,
                         l->table.first, l->table.last);
    }
    if (slot->type == LOG_LOST) {
        return error_set(e, Q_CORRUPT, "the log entry %" PRIu64 " is lost", index);
    }
    if (index < l->table.cached_from) {
        return read_back(l, index, slot, ret_entry, e);
    }
    *ret_entry = (struct log_entry){
        .index = index,
        .term = slot->term,
        .type = slot->type,
        .data = slot->payload != NULL ? slot->payload : nothing,
        .len = slot->len,
    };
    return 0;
}

int log_append(struct log *l, uint64_t term, enum log_entry_type type, const void *p, uint32_t len,
               struct error *e)
{
    assert(!l->frozen);
    assert(type >= LOG_COMMANDS && type <= LOG_CONFIGURATION);
    if (len > SEGMENT_BYTES_MAX - HEADERS_BYTES) {
        return error_set(e, Q_TOO_BIG, "a log entry of %" PRIu32 " bytes is too large (at most %d)", len,
                         SEGMENT_BYTES_MAX - HEADERS_BYTES);
    }
    struct log_entry entry = {.index = l->table.last + 1, .term = term, .type = type, .data = p, .len = len};
    return log_table_push(&l->table, &entry, e);
}

void log_truncate(struct log *l, uint64_t index)
{
    assert(!l->frozen);
    assert(index >= l->table.first);
    if (index > l->table.last) {
        return;
    }
    if (index < l->next) {
        l->next = index;
        l->truncated = true;
    }
    /* A write in flight no longer counts for the dropped indexes. Otherwise:
     * 1. Entry 42 is being written, and a new leader replaces it.
     * 2. The old write completes, and this node acknowledges the new entry 42.
     * 3. The node crashes, and restarts with the old entry 42. */
    for (unsigned i = 0; i < LOG_WRITES_MAX; i++) {
        if (l->groups[i].last >= index) {
            l->groups[i].last = index - 1;
        }
    }
    if (l->durable >= index) {
        l->durable = index - 1;
    }
    log_table_truncate(&l->table, index);
    if (l->reported >= index) {
        l->reported = index - 1;
    }
}

void log_stop(struct log *l)
{
    l->pool.stopped = true;
}

void log_trim(struct log *l, uint64_t first)
{
    assert(first <= l->durable + 1);
    log_table_trim(&l->table, first);
    if (!l->failed && !l->frozen) {
        retire_segments(l);
    }
}

/* Damage */

bool log_damaged(const struct log *l)
{
    return l->damaged;
}

uint64_t log_lost(const struct log *l)
{
    return l->table.lost;
}

static bool is_lost(const struct log *l, uint64_t index)
{
    const struct log_slot *slot = log_table_at(&l->table, index);
    return slot != NULL && slot->type == LOG_LOST;
}

bool log_hole(const struct log *l, uint64_t index, struct log_hole *ret_hole)
{
    uint64_t first = index > l->table.first ? index : l->table.first, last;
    if (l->table.lost == 0) {
        return false;
    }
    while (first <= l->table.last && !is_lost(l, first)) {
        first++;
    }
    if (first > l->table.last) {
        return false;
    }
    for (last = first; is_lost(l, last + 1); last++) {
    }
    *ret_hole = (struct log_hole){
        .first = first,
        .last = last,
        .term = log_table_term(&l->table, last),
        .detached = log_table_at(&l->table, first)->detached,
    };
    return true;
}

void log_lose(struct log *l, uint64_t index)
{
    log_table_lose(&l->table, index);
    l->damaged = l->frozen = true;
}

void log_skip(struct log *l, uint64_t index, uint64_t term)
{
    struct log_slot *slot = log_table_at(&l->table, index);
    assert(l->damaged);
    assert(slot != NULL);
    slot->term = term;
    log_table_trim(&l->table, index + 1);
}

bool log_linked(const struct log *l, uint64_t first, uint64_t last)
{
    for (uint64_t i = first + 1; i <= last; i++) {
        const struct log_slot *slot = log_table_at(&l->table, i);
        if (slot == NULL || (slot->type == LOG_LOST && slot->detached)) {
            return false;
        }
    }
    return true;
}

int log_reset(struct log *l, uint64_t next, uint64_t before_term, struct error *e)
{
    if (l->failed) {
        return error_set(e, Q_CLOSED, "the log has failed");
    }
    TRY(restart_log(l, next, before_term, e));
    retire_segments(l);
    return 0;
}

bool log_lacks_room(const struct log *l)
{
    return l->pool.no_room;
}

void log_retry(struct log *l)
{
    segment_pool_retry(&l->pool);
}

enum log_wipe log_wipe(struct log *l, uint64_t index)
{
    if (l->frozen || list_empty(&l->segments) || l->durable < index) {
        return LOG_WIPE_NEEDS_TIME;
    }
    if (index > l->wiped_index) {
        l->wiped_index = index;
        segment_pool_wipe(&l->pool);
    }
    const struct segment *oldest = CONTAINER_OF(l->segments.next, struct segment, link);
    const struct segment *newest = CONTAINER_OF(l->segments.prev, struct segment, link);
    if (newest->head.sequence < l->pool.clean_sequence || segment_pool_has_dirty_spare(&l->pool)) {
        return LOG_WIPE_NEEDS_ENTRIES;
    }
    if (oldest->head.sequence < l->pool.clean_sequence) {
        return LOG_WIPE_NEEDS_COMPACTION;
    }
    return segment_pool_is_wiping(&l->pool) ? LOG_WIPE_NEEDS_TIME : LOG_WIPED;
}

void log_renew_segments(struct log *l)
{
    if (!l->frozen) {
        segment_pool_renew(&l->pool);
    }
}

bool log_idle(const struct log *l)
{
    return !has_io_in_progress(l) && l->durable == l->table.last;
}

int log_seal(struct log *l, struct error *e)
{
    assert(log_idle(l));
    assert(!l->frozen);
    assert(!l->failed);
    while (covered(l) < l->at.number) {
        TRY(save_mark_blocking(l, &l->at, e));
    }
    return 0;
}

/* The lower of the indexes in the two slots on disk. An index whose entry was replaced counts as 0. */
static uint64_t marked_index(const struct log *l)
{
    uint64_t least = UINT64_MAX;
    for (unsigned i = 0; i < MARK_SLOTS; i++) {
        const struct format_mark *slot = &l->mark.slots[i];
        uint64_t index = log_term(l, slot->index) == slot->term ? slot->index : 0;
        least = index < least ? index : least;
    }
    return least;
}

uint64_t log_file_bytes(const struct log *l)
{
    uint64_t bytes = 0;
    LIST_EACH (&l->segments, item) {
        bytes += CONTAINER_OF(item, struct segment, link)->head.bytes;
    }
    return bytes;
}

void log_stats(const struct log *l, struct log_stats *ret_stats)
{
    *ret_stats = (struct log_stats){
        .writes = l->writes,
        .written_bytes = l->written_bytes,
        .cached_bytes = l->table.cached_bytes,
        .cold_reads = l->cold_reads,
        .cached_from = l->table.cached_from,
        .reported = l->reported,
        .marked = marked_index(l),
    };
}

bool log_locate(const struct log *l, uint64_t index, struct log_location *ret_location)
{
    const struct log_slot *slot = log_table_at(&l->table, index);
    if (slot == NULL || slot->segment == NULL) {
        return false;
    }
    *ret_location = (struct log_location){
        .dir = l->dir,
        .sequence = slot->segment->head.sequence,
        .offset = slot->offset,
        .len = FORMAT_RECORD_BYTES + slot->len,
    };
    return true;
}
