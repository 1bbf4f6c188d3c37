#include "cluster/directory/replay.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/result.h"
#include "storage/engine/checkpointer.h"
#include "storage/engine/store.h"

enum {
    RUN_ENTRIES = 64, /* limit of the entries that wait to be applied together */
    RUN_BYTES = 1024 * 1024,
    POSITIONS = 1024, /* how far back the leader's digest may lie */
    WAL_BYTES = 32 * 1024 * 1024,
};

struct replayer {
    struct store *store;
    bool compares;
    struct replay_left_out *left;
    unsigned next_left;                  /* the number of entries that were left out so far */
    struct store_entry run[RUN_ENTRIES]; /* the entries that wait */
    unsigned count;
    struct buf payloads; /* the payloads of RUN, concatenated */
    struct buf results;
    struct store_position confirmed;
    struct store_position own[POSITIONS]; /* by index modulo POSITIONS */
};

int replay_left_out_add(struct replay_left_out *left, uint64_t index, struct error *e)
{
    unsigned at = 0;

    while (at < left->count && left->entry[at].index < index) {
        at++;
    }
    if (at < left->count && left->entry[at].index == index) {
        return 0;
    }
    if (left->count == REPLAY_LEFT_OUT_MAX) {
        return error_set(e, Q_INVALID, "at most %d entries can be left out", REPLAY_LEFT_OUT_MAX);
    }
    memmove(&left->entry[at + 1], &left->entry[at], (left->count++ - at) * sizeof left->entry[0]);
    left->entry[at].index = index;
    left->failed.max = SIZE_MAX / 2;
    buf_init(&left->entry[at].bytes, SIZE_MAX / 2);
    return 0;
}

int replay_left_out_check(const struct replay_left_out *left, uint64_t applied, uint64_t last,
                          struct error *e)
{
    if (left == NULL || left->count == 0) {
        return 0;
    }
    if (left->entry[0].index <= applied) {
        return error_set(e, Q_INVALID,
                         "entry %" PRIu64 " cannot be left out: the database has all entries up to %" PRIu64,
                         left->entry[0].index, applied);
    }
    if (left->entry[left->count - 1].index > last) {
        return error_set(e, Q_INVALID, "entry %" PRIu64 " cannot be left out: the last entry is %" PRIu64,
                         left->entry[left->count - 1].index, last);
    }
    return 0;
}

void replay_left_out_close(struct replay_left_out *left)
{
    for (unsigned i = 0; i < left->count; i++) {
        buf_close(&left->entry[i].bytes);
    }
    buf_close(&left->failed);
}

int replay_new(struct store *store, bool compares, struct replay_left_out *left, struct replayer **ret_replay,
               struct error *e)
{
    struct replayer *r = calloc(1, sizeof *r);

    if (r == NULL) {
        return error_set(e, Q_NOMEM, "out of memory to apply log entries");
    }
    r->store = store;
    r->compares = compares;
    r->left = left;
    buf_init(&r->payloads, SIZE_MAX / 2);
    buf_init(&r->results, SIZE_MAX / 2);
    store_position(store, &r->confirmed);
    r->own[r->confirmed.index % POSITIONS] = r->confirmed;
    *ret_replay = r;
    return 0;
}

void replay_free(struct replayer *r)
{
    if (r != NULL) {
        buf_close(&r->payloads);
        buf_close(&r->results);
        free(r);
    }
}

/* True if the database at INDEX lacks an entry that the cluster had. */
static bool has_left_out(const struct replayer *r, uint64_t index)
{
    return r->left != NULL && r->next_left > 0 && r->left->entry[0].index <= index;
}

int replay_compare(struct replayer *r, const struct batch *batch, struct error *e)
{
    const struct store_position *own = &r->own[batch->digest_index % POSITIONS];

    if (!r->compares || batch->digest_index == 0 || own->index != batch->digest_index ||
        has_left_out(r, own->index)) {
        return 0;
    }
    if (memcmp(own->digest, batch->digest, DIGEST_BYTES) != 0) {
        return error_set(e, Q_MISMATCH,
                         "at index %" PRIu64 " the digest differs from the one that the leader had",
                         own->index);
    }
    if (own->index > r->confirmed.index) {
        r->confirmed = *own;
    }
    return 0;
}

const struct store_position *replay_confirmed(const struct replayer *r)
{
    return &r->confirmed;
}

static int compare_entry(struct replayer *r, const struct store_entry *entry, struct error *e)
{
    struct batch batch;

    if (entry->n == 0) {
        return 0;
    }
    TRY(batch_decode(entry->p, entry->n, &batch, e));
    return replay_compare(r, &batch, e);
}

static bool is_failure(struct cursor result)
{
    struct error why, ignored;
    enum result_kind kind = RESULT_ERROR;

    (void)result_decode(&result, &kind, &why, &ignored);
    if (kind == RESULT_KV_PUT || kind == RESULT_KV_DELETE) {
        return cursor_u8(&result) == 0; /* its condition does not hold */
    }
    return kind == RESULT_SQL ? result_has_statement_error(result) : kind == RESULT_ERROR;
}

/* The write may have failed in the cluster, too. */
static int note_failure(const struct replayer *r, const struct store_entry *entry, struct error *e)
{
    struct cursor results = cursor_of(r->results.data + entry->results, entry->results_len);

    while (cursor_left(&results) > 0 && !results.bad) {
        if (is_failure(cursor_blob(&results))) {
            buf_put_u64(&r->left->failed, entry->index);
            break;
        }
    }
    return buf_check(&r->left->failed, "the list of failed writes", e);
}

static int note_applied(struct replayer *r, const struct store_entry *entry, struct error *e)
{
    int rv = compare_entry(r, entry, e);

    r->own[entry->index % POSITIONS] = entry->after;
    if (has_left_out(r, entry->index) && entry->results_len > 0) {
        TRY(note_failure(r, entry, e));
    }
    return rv;
}

/* Applies the entry at *NEXT, and the following entries that can share its transaction. */
static int apply_some(struct replayer *r, unsigned *next, struct error *e)
{
    struct store_entry *first = &r->run[*next];
    unsigned applied = 0;

    assert(*next < r->count);
    buf_clear(&r->results);
    if (store_apply_some(r->store, first, r->count - *next, &r->results, &applied, e) != 0) {
        error_wrap(e, "entry %" PRIu64, first->index);
        if (e->code == Q_NOMEM) {
            error_append(e, "; use a machine with more memory, or leave the entry out (--leave-out)");
        }
        return (int)e->code;
    }
    for (unsigned i = 0; i < applied; i++) {
        TRY(note_applied(r, &first[i], e));
    }
    *next += applied;
    return 0;
}

int replay_finish(struct replayer *r, struct error *e)
{
    size_t at = 0;
    uint64_t durable;
    int rv = 0;

    for (unsigned i = 0; i < r->count; i++) {
        r->run[i].p = r->run[i].n > 0 ? r->payloads.data + at : NULL;
        at += r->run[i].n;
    }
    for (unsigned next = 0; rv == 0 && next < r->count;) {
        rv = apply_some(r, &next, e);
    }
    r->count = 0;
    buf_clear(&r->payloads);
    TRY(rv);
    return store_shared(r->store)->wal_bytes >= WAL_BYTES
               ? checkpointer_run(store_checkpointer(r->store), &durable, e)
               : 0;
}

/* After an entry that is left out, the database is not the one that the leader has checked. Returns the
 * length of the entry at P without its refusals, so that the checks run here. */
static size_t without_refusals(const uint8_t *p, size_t n)
{
    struct batch batch;

    bool has_refusals = batch_decode(p, n, &batch, NULL) == 0 && batch.has_refusals;
    return has_refusals ? n - sizeof(uint32_t) - cursor_left(&batch.refusals) : n;
}

int replay_add(struct replayer *r, uint64_t index, uint64_t term, const void *p, size_t n, struct error *e)
{
    assert(r->count < RUN_ENTRIES);
    if (r->left != NULL && r->next_left < r->left->count && r->left->entry[r->next_left].index == index) {
        struct buf *kept = &r->left->entry[r->next_left++].bytes;

        if (n == 0) {
            return error_set(e, Q_INVALID, "entry %" PRIu64 " has no writes that could be left out", index);
        }
        buf_put_bytes(kept, p, n);
        TRY(buf_check(kept, "a log entry", e));
        n = 0;
    }
    if (n > 0) {
        n = has_left_out(r, index) ? without_refusals(p, n) : n;
        buf_put_bytes(&r->payloads, p, n);
    }
    TRY(buf_check(&r->payloads, "a log entry", e));
    r->run[r->count++] = (struct store_entry){.index = index, .term = term, .n = n, .is_unawaited = true};
    return r->count == RUN_ENTRIES || r->payloads.len >= RUN_BYTES ? replay_finish(r, e) : 0;
}
