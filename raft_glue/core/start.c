#include "raft_glue/core/start.h"

#include <limits.h>
#include <string.h>

#include "raft_glue/core/configuration.h"

static int start_check(const struct start_state *c, uint64_t first, uint64_t last, struct error *e)
{
    const struct raft_snapshot_metadata *snapshot = c->snapshot;
    uint64_t base = snapshot != NULL ? snapshot->index : 0;

    if (c->term == 0 && (c->vote != 0 || snapshot != NULL || last >= first)) {
        return error_set(e, Q_INVALID, "term 0, but there is a vote, a snapshot or a log");
    }
    if (first > base + 1 || last < base || (base > 0 && log_term(c->log, base) != snapshot->term)) {
        return error_set(e, Q_INVALID, "the log holds %llu to %llu, the snapshot's entry %llu is not in it",
                         (unsigned long long)first, (unsigned long long)last, (unsigned long long)base);
    }
    if (snapshot == NULL && last >= first && log_type(c->log, first) != LOG_CONFIGURATION) {
        return error_set(e, Q_INVALID, "the log does not begin with a configuration");
    }
    if (c->applied + 1 < first || c->applied > last) {
        return error_set(e, Q_INVALID, "the database is at %llu, the log reaches from %llu to %llu",
                         (unsigned long long)c->applied, (unsigned long long)first, (unsigned long long)last);
    }
    if (last - base > UINT_MAX || last + 1 - first > UINT_MAX) {
        return error_set(e, Q_INVALID, "the log has too many entries");
    }
    return 0;
}

/* Appends the payload of the configuration entry at INDEX to PAYLOADS, and makes it the newest
 * configuration. */
static int load_configuration(struct start *s, const struct start_state *c, uint64_t index,
                              struct raft_entry *entry, struct error *e)
{
    struct raft_configuration configuration;
    struct log_entry found;

    if (log_get(c->log, index, &found, e) != 0) {
        return error_wrap(e, "the configuration at %llu", (unsigned long long)index);
    }
    buf_put_bytes(&s->payloads, found.data, found.len);
    TRY(buf_check(&s->payloads, "the configurations in the log", e));
    if (configuration_decode(found.data, found.len, &configuration, e) != 0) {
        return error_wrap(e, "the entry at %llu", (unsigned long long)index);
    }
    entry->buf.len = found.len;
    raft_configuration_close(&s->configuration);
    s->configuration = configuration;
    return 0;
}

/* Sets the entries' pointers. The buffer of the payloads may have moved while it grew. */
static void point_at_payloads(struct start *s)
{
    uint8_t *at = s->payloads.data;
    for (unsigned i = 0; i < s->event.start.n_entries; i++) {
        struct raft_entry *entry = &s->event.start.entries[i];
        if (entry->type == RAFT_CHANGE) {
            entry->buf.base = at;
            at += entry->buf.len;
        }
    }
}

static int load_entries(struct start *s, const struct start_state *c, unsigned n, struct error *e)
{
    uint64_t first = s->event.start.start_index;
    void *batch = raft_malloc(1); /* libraft requires a batch, and frees it if it fails */
    struct raft_entry *entries = raft_calloc(n, sizeof *entries);

    s->event.start.entries = entries;
    if (batch == NULL || entries == NULL) {
        raft_free(batch);
        return error_set(e, Q_NOMEM, "out of memory for the index of the log");
    }
    s->event.start.n_entries = n;
    int rv = 0;
    for (unsigned i = 0; rv == 0 && i < n; i++) {
        entries[i].term = log_term(c->log, first + i);
        entries[i].type = (enum raft_entry_type)log_type(c->log, first + i);
        entries[i].batch = batch;
        rv = entries[i].type == RAFT_CHANGE ? load_configuration(s, c, first + i, &entries[i], e) : 0;
    }
    point_at_payloads(s);
    return rv;
}

static int load_state(struct start *s, const struct start_state *state, struct error *e)
{
    uint64_t first = log_first(state->log), last = log_last(state->log);

    TRY(start_check(state, first, last, e));
    if (state->snapshot != NULL) {
        s->event.start.metadata = &s->snapshot;
        s->snapshot = *state->snapshot;
        raft_configuration_init(&s->snapshot.configuration);
        TRY(configuration_copy(&state->snapshot->configuration, &s->snapshot.configuration, e));
        TRY(configuration_copy(&state->snapshot->configuration, &s->configuration, e));
    }
    return last >= first ? load_entries(s, state, (unsigned)(last + 1 - first), e) : 0;
}

int start_load(struct start *s, const struct start_state *state, struct error *e)
{
    memset(s, 0, sizeof *s);
    s->event.type = RAFT_START;
    s->event.start.term = state->term;
    s->event.start.voted_for = state->vote;
    s->event.start.start_index = log_first(state->log);
    buf_init(&s->payloads, SIZE_MAX);
    int rv = load_state(s, state, e);
    if (rv != 0) {
        start_close(s, false);
    }
    return rv;
}

void start_close(struct start *s, bool entries_freed)
{
    struct raft_entry *entries = s->event.start.entries;

    if (entries != NULL && !entries_freed) {
        raft_free(entries[0].batch);
        raft_free(entries);
    }
    raft_configuration_close(&s->snapshot.configuration);
    raft_configuration_close(&s->configuration);
    buf_close(&s->payloads);
    memset(s, 0, sizeof *s);
}
