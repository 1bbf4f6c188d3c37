#include "cluster/disk/snapshots.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/disk/compactor.h"
#include "cluster/disk/drain.h"
#include "snapshots/chunks/sweep.h"

enum {
    SNAPSHOTS_MAGIC = 0x51c0de11,
    STEP_CHUNKS = 4, /* per piece of work, because others also wait for the worker thread */
    AGAIN_MS = 100,
    INSIST_MS = 2000, /* how long a snapshot waits for long queries; then they are restarted */
    LEFT_MS = 60000,  /* how long snapshots that are found at startup are kept */
};

enum counter { C_TAKEN, C_FAILED, C_CHUNKS_NEW, C_SWEPT, C_DAMAGED };

static const struct metric counter_table[SNAPSHOTS_COUNTERS] = {
    [C_TAKEN] = {METRIC_COUNTER, "quorate_ship_images_taken_total", NULL, "Snapshots that this node took."},
    [C_FAILED] = {METRIC_COUNTER, "quorate_ship_images_failed_total", NULL,
                  "Snapshots that failed while they were taken."},
    [C_CHUNKS_NEW] = {METRIC_COUNTER, "quorate_ship_chunks_written_total", NULL,
                      "Chunks written because a new snapshot needed them."},
    [C_SWEPT] = {METRIC_COUNTER, "quorate_ship_chunks_swept_total", NULL,
                 "Chunks deleted because no snapshot needed them."},
    [C_DAMAGED] = {METRIC_COUNTER, "quorate_ship_images_damaged_total", NULL,
                   "Snapshots found damaged on the disk."},
};

/* Kept snapshots. */

static const struct kept_snapshot *find_newest(const struct snapshots *s, uint64_t index, bool only_stored)
{
    const struct kept_snapshot *best = NULL;

    for (const struct kept_snapshot *i = s->kept.of; i < s->kept.of + s->kept.count; i++) {
        bool is_continued = i->index + 1 >= consensus_first(s->context->consensus);

        /* A backup needs no log, and a busy node may compact that right after a long snapshot. */
        if (i->index >= index && (only_stored || is_continued) && !(only_stored && i->is_in_place) &&
            (best == NULL || i->index > best->index)) {
            best = i;
        }
    }
    return best;
}

const struct kept_snapshot *snapshots_find(const struct snapshots *s, uint64_t index)
{
    return find_newest(s, index, false);
}

const struct kept_snapshot *snapshots_find_stored(const struct snapshots *s, uint64_t index)
{
    return find_newest(s, index, true);
}

struct kept_snapshot *snapshots_find_exact(struct snapshots *s, uint64_t index, uint64_t term)
{
    for (struct kept_snapshot *i = s->kept.of; i < s->kept.of + s->kept.count; i++) {
        if (i->index == index && i->term == term) {
            return i;
        }
    }
    return NULL;
}

bool snapshots_send(struct snapshots *s, uint64_t index, uint64_t term)
{
    struct kept_snapshot *snapshot = snapshots_find_exact(s, index, term);

    if (snapshot != NULL) {
        snapshot->sent_until_ms = env_now_ms(s->context->env) + SNAPSHOTS_SEND_MS;
    }
    return snapshot != NULL;
}

bool snapshots_keep(struct snapshots *s, uint64_t index, uint64_t term, uint64_t keep_ms)
{
    struct kept_snapshot *snapshot = snapshots_find_exact(s, index, term);

    snapshot = snapshot != NULL && !snapshot->is_in_place ? snapshot : NULL;
    if (snapshot != NULL) {
        snapshot->keep_ms = keep_ms > snapshot->keep_ms ? keep_ms : snapshot->keep_ms;
        uint64_t until = env_now_ms(s->context->env) + snapshot->keep_ms;
        snapshot->kept_until_ms = until > snapshot->kept_until_ms ? until : snapshot->kept_until_ms;
    }
    return snapshot != NULL;
}

static uint64_t expiry_of(const struct kept_snapshot *snapshot)
{
    return snapshot->sent_until_ms > snapshot->kept_until_ms ? snapshot->sent_until_ms
                                                             : snapshot->kept_until_ms;
}

static void drop_kept(struct snapshots *s, struct kept_snapshot *snapshot)
{
    assert(s->kept.count > 0);
    *snapshot = s->kept.of[--s->kept.count];
    s->unswept = true;
}

/* Of two snapshots with the same index and term, the stored one stays. */
static void snapshots_add(struct snapshots *s, const struct kept_snapshot *snapshot)
{
    struct kept_snapshot *first = s->kept.of,
                         *same = snapshots_find_exact(s, snapshot->index, snapshot->term);

    if (same != NULL) {
        s->unswept = s->unswept || same->is_in_place != snapshot->is_in_place;
        same->is_in_place = same->is_in_place && snapshot->is_in_place;
        same->kept_until_ms =
            snapshot->kept_until_ms > same->kept_until_ms ? snapshot->kept_until_ms : same->kept_until_ms;
        return;
    }
    if (s->kept.count == SNAPSHOTS_KEPT_MAX) {
        for (struct kept_snapshot *i = first + 1; i < s->kept.of + s->kept.count; i++) {
            first = expiry_of(i) < expiry_of(first) ? i : first;
        }
        drop_kept(s, first);
    }
    s->kept.of[s->kept.count++] = *snapshot;
}

void snapshots_damaged(struct snapshots *s, uint64_t index, uint64_t term, const struct chunk_name *name,
                       const struct error *why)
{
    struct kept_snapshot *snapshot = snapshots_find_exact(s, index, term);

    metric_add(&s->counters[C_DAMAGED], 1);
    name = snapshot != NULL && snapshot->is_in_place ? NULL
                                                     : name; /* a file of that name is another snapshot's */
    if (snapshot != NULL) {
        drop_kept(s, snapshot);
    }
    if (name != NULL && s->damaged_count < SNAPSHOTS_DAMAGED_MAX) {
        s->damaged[s->damaged_count++] = *name;
        s->unswept = true;
    }
    context_log(s->context, "image_damaged error=\"%s\" action=dropped", why->text);
}

bool snapshots_drop(struct snapshots *s)
{
    while (s->kept.count > 0) {
        drop_kept(s, s->kept.of);
    }
    return !s->unswept && s->phase != SNAPSHOTS_SWEEPING;
}

uint64_t snapshots_log_limit(const struct snapshots *s)
{
    uint64_t lowest = UINT64_MAX, now = env_now_ms(s->context->env);

    for (const struct kept_snapshot *i = s->kept.of; i < s->kept.of + s->kept.count; i++) {
        lowest = i->sent_until_ms > now && i->index < lowest ? i->index : lowest;
    }
    return lowest;
}

/* On the worker thread. */

static void hold_on_thread(struct snapshots *s)
{
    bool insists = env_now_ms(s->context->env) >= s->since_ms + INSIST_MS;

    s->rv = store_hold(s->context->store, insists, &s->held, &s->error);
    s->holds = s->rv == 0;
}

/* Checks that there is room for the next step, and for the writes that happen meanwhile. */
static int check_room(struct snapshots *s)
{
    uint64_t free;

    TRY(env_space(s->context->env, s->context->config->dir, &free, &s->error));
    if (free < s->spare + (uint64_t)STEP_CHUNKS * CHUNK_BYTES) {
        return error_set(&s->error, Q_NO_SPACE,
                         "the disk of node %" PRIu64 " has no room for a snapshot of the database: %" PRIu64
                         " bytes of it stay free for writes",
                         s->context->id, s->spare);
    }
    return 0;
}

static int copy_on_thread(struct snapshots *s)
{
    if (s->stores) {
        TRY(check_room(s));
    }
    if (s->take == NULL) {
        TRY(take_new(&s->take_config, &s->take, &s->error));
    }
    TRY(take_step(s->take, STEP_CHUNKS, &s->copied, &s->error));
    /* While the file is held, so that no page changes without being saved. */
    return s->copied && !s->stores
               ? in_place_add(s->in_place, s->held.path, &s->take->config.manifest, s->spare, &s->error)
               : 0;
}

static bool keeps_in_place(void *ctx, uint64_t index, uint64_t term)
{
    const struct snapshots *s = ctx;
    bool keep = false;

    for (const struct kept_snapshot *i = s->keep.of; i < s->keep.of + s->keep.count; i++) {
        keep = keep || (i->is_in_place && i->index == index && i->term == term);
    }
    return keep;
}

static bool should_keep(const struct snapshots *s, const struct catalog_entry *entry)
{
    bool keep = false;

    for (unsigned i = 0; i < s->keep.count; i++) {
        const struct kept_snapshot *snapshot = &s->keep.of[i];
        keep = keep || (snapshot->index == entry->index && snapshot->term == entry->term &&
                        !snapshot->is_in_place && !s->lost[i]);
    }
    return keep;
}

static void sweep_on_thread(struct snapshots *s)
{
    struct sweep sweep = {.store = s->chunks, .whole = true};

    in_place_sweep(s->in_place, keeps_in_place, s);
    s->rv = 0;
    for (unsigned i = 0; i < s->keep.count && s->rv == 0; i++) {
        struct manifest m;
        if (s->keep.of[i].is_in_place) {
            continue;
        }
        s->rv = catalog_load(s->catalog, s->keep.of[i].index, s->keep.of[i].term, &m, &s->error);
        s->lost[i] = chunk_store_is_damage(s->rv);
        if (s->rv == 0) {
            s->rv = sweep_keep(&sweep, &m, &s->error);
            manifest_close(&m);
        }
        s->rv = s->lost[i] ? 0 : s->rv;
    }
    for (unsigned i = s->catalog->count; i > 0 && s->rv == 0; i--) {
        struct catalog_entry entry = s->catalog->entry[i - 1];
        s->rv = should_keep(s, &entry) ? 0 : catalog_remove(s->catalog, entry.index, entry.term, &s->error);
    }
    s->rv = sweep_end(&sweep, s->rv, &s->swept_chunks, &s->swept_bytes, &s->error);
}

static int remove_damaged_chunks(struct snapshots *s)
{
    for (; s->remove_count > 0; s->remove_count--) {
        TRY(chunk_store_remove(s->chunks, &s->remove[s->remove_count - 1], &s->error));
    }
    return 0;
}

static void on_thread(struct env_work *work)
{
    struct snapshots *s = CONTAINER_OF(work, struct snapshots, work);

    s->rv = remove_damaged_chunks(s);
    if (s->rv != 0) {
        return;
    }
    switch (s->phase) {
    case SNAPSHOTS_IDLE:
    case SNAPSHOTS_LENT: break;
    case SNAPSHOTS_HOLDING: hold_on_thread(s); break;
    case SNAPSHOTS_COPYING: s->rv = copy_on_thread(s); break;
    case SNAPSHOTS_FINISHING: s->rv = s->stores ? take_finish(s->take, s->catalog, &s->error) : 0; break;
    case SNAPSHOTS_SWEEPING: sweep_on_thread(s); break;
    }
}

/* On the loop. */

static void start_phase(struct snapshots *s, enum snapshots_phase phase)
{
    while (s->phase == SNAPSHOTS_IDLE && s->damaged_count > 0 && s->remove_count < SNAPSHOTS_DAMAGED_MAX) {
        s->remove[s->remove_count++] = s->damaged[--s->damaged_count];
    }
    s->spare = s->config.spare(s->context);
    s->phase = phase;
    s->error = (struct error){.code = Q_OK};
    if (phase == SNAPSHOTS_HOLDING) {
        drain_run(s->context->drain, &s->work);
    } else {
        env_run(s->context->env, &s->work);
    }
}

static void snapshots_release(struct snapshots *s)
{
    if (s->holds) {
        s->holds = false;
        store_release(s->context->store);
        s->context->compactor->held = false;
    }
}

static void ignore(UNUSED struct file_loan *loan, UNUSED const struct error *failed)
{
}

/* Stands in for a loan that is returned before the file is held. */
static struct file_loan returned_loan = {.ready = ignore};

/* Returns true if a loan was pending, and false if a snapshot was wanted. */
static bool refuse_loan(struct snapshots *s, const struct error *why)
{
    struct file_loan *loan = s->loan;

    s->loan = NULL;
    if (loan != NULL) {
        loan->ready(loan, why);
    }
    return loan != NULL;
}

static void snapshots_end(struct snapshots *s, const struct error *failed)
{
    snapshots_release(s);
    take_free(s->take);
    s->take = NULL;
    s->phase = SNAPSHOTS_IDLE;
    s->is_cancelled = false;
    if (refuse_loan(s, failed)) {
        return;
    }
    s->unswept = s->unswept || failed != NULL;
    metric_add(&s->counters[failed == NULL ? C_TAKEN : C_FAILED], 1);
    s->config.done(s->context, failed);
}

static void snapshots_fail(struct snapshots *s)
{
    struct error why = s->error;

    snapshots_end(s, &why);
    if (why.code == Q_CORRUPT) {
        s->config.corrupt(s->context, &why);
    } else if (why.code == Q_IO) {
        s->context->fatal(s->context, &why);
    }
}

static void try_again(struct snapshots *s)
{
    snapshots_release(s);
    s->phase = SNAPSHOTS_IDLE;
    s->wanted = true;
    s->again_ms = env_now_ms(s->context->env) + AGAIN_MS;
}

static void lend(struct snapshots *s)
{
    struct file_loan *loan = s->loan;

    assert(s->phase == SNAPSHOTS_HOLDING);
    assert(s->holds);
    s->context->compactor->held = true;
    s->phase = SNAPSHOTS_LENT;
    if (loan == &returned_loan) {
        snapshots_return(s, loan);
        return;
    }
    loan->path = s->held.path;
    loan->bytes = s->held.bytes;
    loan->index = s->held.position.index;
    loan->ready(loan, NULL);
}

/* The file is held at HELD.POSITION until the last chunk is copied. Otherwise:
 * 1. The first chunks are copied at index 100.
 * 2. A checkpoint writes the pages of index 200 into the file.
 * 3. The snapshot mixes both states, and a node that installs it has a corrupt database. */
static void begin_copying(struct snapshots *s)
{
    const struct store_position *at = &s->held.position;
    struct take_config *config = &s->take_config;
    struct manifest *m = &config->manifest;
    struct consensus_snapshot snapshot;

    assert(s->phase == SNAPSHOTS_HOLDING);
    assert(s->holds);
    s->context->compactor->held = true;
    s->rv = consensus_snapshot_at(s->context->consensus, at->index, &snapshot, &s->error);
    if (s->rv == Q_BUSY) {
        try_again(s);
        return;
    }
    if (s->rv == 0 && snapshot.configuration_len > MANIFEST_CONFIGURATION_MAX) {
        s->rv = error_set(&s->error, Q_TOO_BIG, "the configuration of %" PRIu32 " bytes fits no manifest",
                          snapshot.configuration_len);
    }
    if (s->rv != 0) {
        snapshots_fail(s);
        return;
    }
    *config = (struct take_config){.env = s->context->env,
                                   .path = s->held.path,
                                   .bytes = s->held.bytes,
                                   .store = s->stores ? s->chunks : NULL};
    memcpy(m->cluster_id, s->context->cluster_id, sizeof m->cluster_id);
    m->history = at->history;
    m->index = at->index;
    m->term = at->term;
    m->time_ms = at->time_ms;
    m->configuration_index = snapshot.configuration_index;
    m->configuration_len = snapshot.configuration_len;
    memcpy(m->configuration, snapshot.configuration, snapshot.configuration_len);
    memcpy(m->digest, at->digest, sizeof m->digest);
    m->node = s->context->id;
    m->made_ms = env_wall_ms(s->context->env);
    _Static_assert(sizeof s->held.sqlite <= sizeof m->sqlite, "a manifest has room for it");
    snprintf(m->sqlite, sizeof m->sqlite, "%s", s->held.sqlite);
    snprintf(m->cluster_name, sizeof m->cluster_name, "%s", s->context->info.name);
    snprintf(m->semantics, sizeof m->semantics, "%s", s->context->info.semantics);
    s->copied = false;
    start_phase(s, SNAPSHOTS_COPYING);
}

static void on_taken(struct snapshots *s)
{
    const struct manifest *m = &s->take->config.manifest;
    uint64_t now = env_now_ms(s->context->env);
    const struct take_progress *progress = &s->take->progress;

    assert(s->phase == SNAPSHOTS_FINISHING);
    snapshots_add(s, &(struct kept_snapshot){.index = m->index,
                                             .term = m->term,
                                             .bytes = m->snapshot_bytes,
                                             .chunks = m->chunks,
                                             .is_in_place = !s->stores,
                                             .kept_until_ms = now + SNAPSHOTS_SEND_MS});
    metric_add(&s->counters[C_CHUNKS_NEW], (int64_t)progress->chunks_new);
    context_log(s->context,
                "image_taken index=%" PRIu64 " term=%" PRIu64 " bytes=%" PRIu64 " chunks=%" PRIu32
                " chunks_new=%" PRIu64 " bytes_new=%" PRIu64 " ms=%" PRIu64,
                m->index, m->term, m->snapshot_bytes, m->chunks, progress->chunks_new, progress->bytes_new,
                now - s->since_ms);
    snapshots_end(s, NULL);
}

static void on_swept(struct snapshots *s)
{
    struct error why = s->error;

    s->phase = SNAPSHOTS_IDLE;
    if (s->rv == Q_IO) {
        s->context->fatal(s->context, &why);
        return;
    }
    s->unswept = s->unswept || s->rv != 0;
    s->again_ms = env_now_ms(s->context->env) + AGAIN_MS;
    for (unsigned i = 0; i < s->keep.count; i++) {
        if (s->lost[i]) {
            snapshots_damaged(s, s->keep.of[i].index, s->keep.of[i].term, NULL, &why);
        }
    }
    if (s->swept_chunks > 0) {
        metric_add(&s->counters[C_SWEPT], (int64_t)s->swept_chunks);
        context_log(s->context, "swept chunks=%" PRIu64 " bytes=%" PRIu64, s->swept_chunks, s->swept_bytes);
    }
}

static void thread_done(struct env_work *work)
{
    struct snapshots *s = CAST(struct snapshots, CONTAINER_OF(work, struct snapshots, work), SNAPSHOTS_MAGIC);

    assert(s->phase != SNAPSHOTS_IDLE);
    assert(s->phase != SNAPSHOTS_LENT);
    drain_done(s->context->drain, work);
    if (s->phase == SNAPSHOTS_SWEEPING) {
        on_swept(s);
    } else if (s->is_cancelled && s->rv != Q_IO) {
        error_set(&s->error, Q_CLOSED, "the snapshot was cancelled");
        snapshots_fail(s);
    } else if (s->phase == SNAPSHOTS_HOLDING && s->rv == Q_BUSY) {
        try_again(s);
    } else if (s->rv != 0) {
        snapshots_fail(s);
    } else if (s->phase == SNAPSHOTS_HOLDING && s->loan != NULL) {
        lend(s);
    } else if (s->phase == SNAPSHOTS_HOLDING) {
        begin_copying(s);
    } else if (s->phase == SNAPSHOTS_COPYING && !s->copied) {
        s->progress = s->take->progress;
        start_phase(s, SNAPSHOTS_COPYING);
    } else if (s->phase == SNAPSHOTS_COPYING) {
        snapshots_release(s);
        start_phase(s, SNAPSHOTS_FINISHING);
    } else {
        on_taken(s);
    }
}

void snapshots_tick(struct snapshots *s)
{
    uint64_t now = env_now_ms(s->context->env);

    for (unsigned i = s->kept.count; i > 0; i--) {
        if (expiry_of(&s->kept.of[i - 1]) <= now) {
            drop_kept(s, &s->kept.of[i - 1]);
        }
    }
    if (s->phase != SNAPSHOTS_IDLE || context_is_stopping(s->context) || now < s->again_ms) {
        return;
    }
    if (s->wanted) {
        s->wanted = false;
        s->progress = (struct take_progress){.bytes_all = 0};
        start_phase(s, SNAPSHOTS_HOLDING);
    } else if (s->unswept) {
        s->unswept = false;
        s->keep = s->kept;
        memset(s->lost, 0, sizeof s->lost);
        s->swept_chunks = 0;
        start_phase(s, SNAPSHOTS_SWEEPING);
    }
}

static void request(struct snapshots *s, bool stores)
{
    if (!snapshots_taking(s) && !context_is_stopping(s->context)) {
        s->stores = stores;
        s->wanted = true;
        s->since_ms = env_now_ms(s->context->env);
        snapshots_tick(s);
    }
}

void snapshots_request(struct snapshots *s)
{
    request(s, true);
}

void snapshots_request_in_place(struct snapshots *s)
{
    request(s, false);
}

bool snapshots_taking(const struct snapshots *s)
{
    return s->wanted || s->phase == SNAPSHOTS_HOLDING || s->phase == SNAPSHOTS_LENT ||
           s->phase == SNAPSHOTS_COPYING || s->phase == SNAPSHOTS_FINISHING;
}

int snapshots_lend(struct snapshots *s, struct file_loan *loan, struct error *e)
{
    if (context_is_stopping(s->context)) {
        return error_set(e, Q_CLOSED, "this node is stopping");
    }
    if (snapshots_taking(s)) {
        return error_set(e, Q_BUSY, "another copy of the database is being made: try again");
    }
    s->loan = loan;
    snapshots_request(s);
    return 0;
}

void snapshots_return(struct snapshots *s, struct file_loan *loan)
{
    if (s->loan != loan) {
        return;
    }
    if (s->phase == SNAPSHOTS_LENT) {
        s->loan = NULL;
        snapshots_release(s);
        s->phase = SNAPSHOTS_IDLE;
    } else {
        s->loan = &returned_loan;
    }
}

void snapshots_cancel(struct snapshots *s, bool everything)
{
    s->is_cancelled =
        s->phase == SNAPSHOTS_HOLDING || s->phase == SNAPSHOTS_COPYING || s->phase == SNAPSHOTS_FINISHING;
    if (s->phase == SNAPSHOTS_LENT) {
        struct file_loan *loan = s->loan;
        snapshots_return(s, loan);
        loan->ended(loan);
    }
    if (s->wanted) {
        struct error off;
        s->wanted = false;
        error_set(&off, Q_CLOSED, "the snapshot was cancelled");
        if (!refuse_loan(s, &off)) {
            s->config.done(s->context, &off);
        }
    }
    for (unsigned i = s->kept.count; i > 0; i--) {
        if (everything || s->kept.of[i - 1].is_in_place) {
            drop_kept(s, &s->kept.of[i - 1]);
        }
    }
}

/* A transfer that was in progress when this node stopped may resume. */
static void keep_found_snapshots(struct snapshots *s)
{
    for (unsigned i = s->catalog->count; i > 0 && s->kept.count < SNAPSHOTS_KEPT_MAX; i--) {
        const struct catalog_entry *entry = &s->catalog->entry[i - 1];
        snapshots_add(s, &(struct kept_snapshot){.index = entry->index,
                                                 .term = entry->term,
                                                 .bytes = entry->snapshot_bytes,
                                                 .kept_until_ms = env_now_ms(s->context->env) + LEFT_MS,
                                                 .keep_ms = LEFT_MS});
    }
    s->unswept = true;
}

int snapshots_open(const struct snapshots_config *config, struct snapshots **ret_snapshots, struct error *e)
{
    struct snapshots *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for snapshots");
    }
    s->magic = SNAPSHOTS_MAGIC;
    s->config = *config;
    s->context = config->context;
    s->work = (struct env_work){.run = on_thread, .done = thread_done, .thread = ENV_WORKER};
    memcpy(s->counters, counter_table, sizeof counter_table);
    int rv = chunk_store_open(s->context->env, s->context->config->dir, false, &s->chunks, e);
    if (rv == 0) {
        rv = catalog_open(s->context->env, s->context->config->dir, false, &s->catalog, e);
    }
    if (rv == 0) {
        rv = in_place_new(s->context->env, s->context->config->dir, &s->in_place, e);
    }
    if (rv != 0) {
        snapshots_free(s);
        return rv;
    }
    store_watch_pages(s->context->store, in_place_before_write, s->in_place);
    keep_found_snapshots(s);
    *ret_snapshots = s;
    return 0;
}

void snapshots_free(struct snapshots *s)
{
    if (s != NULL) {
        store_watch_pages(s->context->store, NULL, NULL);
        in_place_free(s->in_place);
        take_free(s->take);
        catalog_close(s->catalog);
        chunk_store_close(s->chunks);
        s->magic = 0;
        free(s);
    }
}
