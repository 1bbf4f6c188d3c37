#include "storage/engine/speculative_state.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/object.h"
#include "storage/engine/speculative_run.h"
#include "storage/row_ids/row_ids.h"
#include "storage/sqlite/speculative_vfs.h"

struct pending {
    struct list link;
    size_t payload_bytes; /* without the refusals, which the leader appends after the run */
    XXH128_hash_t payload;
    struct page_layer *layer;
    struct buf results;
    struct commit_news news;
    uint64_t elapsed_ns;
    struct row_ids_moment ids; /* when its run began */
};

struct speculative_state {
    const struct store_config *config;
    struct store_shared *shared;
    struct commit_news stored; /* of the last entry that the database has */
    struct page_writer *pages;
    struct speculative_vfs *vfs;
    struct connection_place place; /* on VFS */
    struct executor executor;      /* closed until a run needs it */
    struct list pending, layers;   /* both oldest first */
};

static struct pending *pending_of(const struct list *link)
{
    return CONTAINER_OF(link, struct pending, link);
}

static void free_pending(struct pending *p)
{
    list_remove(&p->link);
    if (p->layer != NULL) {
        list_remove(&p->layer->link);
        page_layer_free(p->layer);
    }
    buf_close(&p->results);
    free(p);
}

/* The executor has noted the row ids of pending entries, but no snapshot has their rows yet. */
static void hold_ids_clock(const struct speculative_state *s)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an entry leaves the list before it is freed */
    struct pending *first = list_empty(&s->pending) ? NULL : pending_of(s->pending.next);

    row_ids_hold_clock(s->shared->row_ids, first != NULL ? &first->ids : NULL);
}

/* The executor is closed, because its caches and digest describe a state that is dropped. */
void speculative_state_drop(struct speculative_state *s, uint64_t index)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): an entry leaves the list before it is freed */
    while (!list_empty(&s->pending) && pending_of(s->pending.prev)->news.position.index >= index) {
        executor_close(&s->executor);
        free_pending(pending_of(s->pending.prev));
        hold_ids_clock(s);
    }
}

int speculative_state_new(const struct store_config *config, const struct connection_place *place,
                          struct store_shared *shared, const struct store_position *position,
                          struct speculative_state **ret_state, struct error *e)
{
    struct speculative_state *s = malloc(sizeof *s);

    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    *s = (struct speculative_state){
        .config = config, .shared = shared, .stored.position = *position, .place = *place};
    list_init(&s->pending);
    list_init(&s->layers);
    if (page_writer_new(place, &s->pages, e) ||
        speculative_vfs_new(place->vfs, s->pages, &s->layers, connection_cache_bytes(place, CONNECTION_PAGES),
                            &s->vfs, e)) {
        speculative_state_free(s);
        return (int)e->code;
    }
    commit_news_watch_sizes(page_writer_connection(s->pages), shared);
    s->place.vfs = speculative_vfs_name(s->vfs);
    *ret_state = s;
    return 0;
}

void speculative_state_free(struct speculative_state *s)
{
    if (s != NULL) {
        speculative_state_drop(s, 0);
        executor_close(&s->executor);
        speculative_vfs_free(s->vfs);
        page_writer_free(s->pages);
        free(s);
    }
}

void speculative_state_keep_wal(struct speculative_state *s)
{
    connection_keep_wal(page_writer_connection(s->pages));
}

const struct store_position *speculative_state_position(const struct speculative_state *s)
{
    return list_empty(&s->pending) ? &s->stored.position : &pending_of(s->pending.prev)->news.position;
}

/* ---- before the entry is appended ---- */

/* Makes P the pending entry for ENTRY, which the executor has just committed to its private WAL. Returns
 * false if memory or disk space is lacking: while a layer is stored, its temporary file and the real WAL both
 * contain its pages. */
static bool keep(struct speculative_state *s, struct pending *p, const struct store_entry *entry,
                 const struct speculative_limits *limits, const struct write_cost *cost)
{
    p->layer = speculative_vfs_seal(s->vfs, s->executor.conn.db);
    if (p->layer == NULL ||
        (p->layer->spilled_bytes > 0 && p->layer->spilled_bytes + cost->bytes > limits->free_bytes)) {
        return false;
    }
    p->payload_bytes = entry->n;
    p->payload = XXH3_128bits(entry->p, entry->n);
    p->news = s->executor.news;
    p->elapsed_ns = cost->elapsed_ns;
    list_push(&s->pending, &p->link);
    hold_ids_clock(s);
    return true;
}

static int run_pending(struct speculative_state *s, struct pending *p, const struct store_entry *entry,
                       const struct speculative_limits *limits, struct speculative_outcome *outcome,
                       struct error *e)
{
    if (s->executor.conn.db == NULL) {
        TRY(executor_open(&s->executor, s->config, &s->place, s->shared, CONNECTION_ASIDE, STATE_IGNORES, e));
    }
    int rv = speculative_run_and_commit(&s->executor, entry, limits, &p->results, outcome, e);
    if (rv == 0 && outcome->end == SPECULATIVE_PASSED && keep(s, p, entry, limits, &outcome->cost)) {
        outcome->end = SPECULATIVE_PENDING;
    } else if (rv != 0 || outcome->end == SPECULATIVE_PASSED || s->executor.is_spoiled) {
        executor_close(&s->executor);
    } else {
        speculative_vfs_drop_open(s->vfs);
    }
    return rv;
}

static size_t pending_result_bytes(const struct speculative_state *s)
{
    size_t bytes = 0;

    LIST_EACH (&s->pending, link) {
        bytes += pending_of(link)->results.len;
    }
    return bytes;
}

int speculative_state_run(struct speculative_state *s, const struct store_entry *entry,
                          const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                          struct error *e)
{
    assert(entry->index == speculative_state_position(s)->index + 1);
    if (pending_result_bytes(s) > STORE_BUFFERED_RESULTS_MAX) {
        ret_outcome->end = SPECULATIVE_TOO_EARLY;
        return 0;
    }
    struct pending *p = malloc(sizeof *p);
    if (p == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    list_init(&p->link);
    buf_init(&p->results, SIZE_MAX / 2); /* each result has its own limit */
    p->layer = NULL;
    p->ids = row_ids_moment(s->shared->row_ids);
    int rv = run_pending(s, p, entry, limits, ret_outcome, e);
    page_writer_end_reads(s->pages);
    if (list_empty(&p->link)) {
        free_pending(p);
    }
    return rv;
}

/* ---- after the entry is committed ---- */

/* True if P can be stored instead of applying ENTRY. Index and term do not prove that they are the same:
 *     1. The leader runs a batch as entry 42.
 *     2. It appends a change of the configuration as entry 42, in the same term.
 * An entry must also be applied again if its new row ids were not noted, and ids are watched now. */
static bool is_run_of(const struct speculative_state *s, const struct pending *p,
                      const struct store_entry *entry)
{
    return p->news.position.index == entry->index && p->news.position.term == entry->term &&
           entry->n >= p->payload_bytes &&
           XXH128_isEqual(p->payload, XXH3_128bits(entry->p, p->payload_bytes)) &&
           !(p->news.writes_clients_tables && row_ids_may_have_missed(s->shared->row_ids, &p->ids));
}

unsigned speculative_state_count(const struct speculative_state *s, const struct store_entry *entries,
                                 unsigned count)
{
    unsigned n = 0;

    for (const struct list *link = s->pending.next;
         n < count && link != &s->pending && is_run_of(s, pending_of(link), &entries[n]); link = link->next) {
        n++;
    }
    return n;
}

static int copy_results(const struct speculative_state *s, struct store_entry *entries, unsigned count,
                        struct buf *results, struct error *e)
{
    const struct list *link = s->pending.next;

    for (struct store_entry *entry = entries; entry < entries + count; entry++, link = link->next) {
        const struct pending *p = pending_of(link);

        entry->results = results->len;
        entry->results_len = p->results.len;
        entry->after = p->news.position;
        entry->elapsed_ns = p->elapsed_ns;
        buf_put_bytes(results, p->results.data, p->results.len);
    }
    return buf_check(results, "the results of a batch", e);
}

int speculative_state_store(struct speculative_state *s, struct store_entry *entries, unsigned count,
                            struct buf *results, const struct commit_news **ret_news, struct error *e)
{
    size_t at = results->len;

    if (copy_results(s, entries, count, results, e) || page_writer_store(s->pages, &s->layers, count, e)) {
        results->len = at;
        return (int)e->code;
    }
    for (; count > 0; count--) {
        struct pending *p = pending_of(list_pop(&s->pending));

        commit_news_publish(&p->news, s->shared);
        s->stored = p->news;
        free_pending(p);
    }
    hold_ids_clock(s);
    *ret_news = &s->stored;
    return 0;
}
