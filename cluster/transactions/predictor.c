#include "cluster/transactions/predictor.h"

#include <string.h>
#include <xxhash.h>

#include "cluster/transactions/read_locks.h"
#include "storage/command/steps.h"
#include "storage/statement/sql_values.h"

enum {
    HISTORY = 64, /* bits of read_record.writers */
    GUARDED_MAX = 50 * PREDICTOR_GUARDED,
    STEPS_EXAMINED = 128, /* bounds the time on the loop */
};

/* ---- steps ---- */

static bool is_write(const struct step *step)
{
    return step_may_write(step) && step->kind != STEP_OTHER;
}

/* A ROLLBACK with a condition usually runs only after a failure, so it does not count. */
static bool ends_transaction(const struct step *step)
{
    return step->kind == STEP_COMMIT || (step->kind == STEP_ROLLBACK && cursor_left(&step->condition) == 0);
}

bool predictor_sees_write(struct cursor steps)
{
    struct step step;

    for (unsigned i = 0; i < STEPS_EXAMINED && steps_next(&steps, &step) && !ends_transaction(&step); i++) {
        if (is_write(&step)) {
            return true;
        }
    }
    return false;
}

/* ---- records ---- */

/* Finds or creates the record of KEY, and moves it to the front of its set. The pointer is valid until the
 * next call. */
static struct read_record *record_of(struct predictor *p, uint64_t key)
{
    struct read_record *set = p->record[key % PREDICTOR_SETS];
    unsigned way = 0;

    while (way < PREDICTOR_WAYS - 1 && set[way].key != key) {
        way++;
    }
    const struct read_record found = set[way].key == key ? set[way] : (struct read_record){.key = key};
    memmove(set + 1, set, way * sizeof *set);
    set[0] = found;
    return set;
}

static unsigned readers_of(const struct read_record *r)
{
    return r->seen - (unsigned)__builtin_popcountll(r->writers);
}

static enum prediction prediction_of(const struct read_record *r)
{
    if (r->guarded > 0) {
        return readers_of(r) >= PREDICTOR_MIXED_READERS ? PREDICT_RISKY : PREDICT_WRITES;
    }
    if (r->writers != 0 || r->locked > 0) {
        return readers_of(r) >= PREDICTOR_MIXED_READERS ? PREDICT_MIXED : PREDICT_WRITES;
    }
    return r->seen >= PREDICTOR_READERS ? PREDICT_READS : PREDICT_UNKNOWN;
}

static void count_transaction(struct predictor *p, const struct predictor_trace *trace, bool has_written)
{
    for (unsigned i = 0; i < trace->reads; i++) {
        struct read_record *r = record_of(p, trace->read[i].key);

        r->writers = r->writers << 1 | has_written;
        r->seen = (uint8_t)(r->seen + (r->seen < HISTORY));
        r->guarded -= r->guarded > 0;
        r->locked = (uint16_t)(r->locked - (r->locked > 0));
    }
}

/* ---- requests ---- */

static bool has_read(const struct predictor_trace *trace, uint64_t key)
{
    bool has = false;

    for (unsigned i = 0; i < trace->reads; i++) {
        has = has || trace->read[i].key == key;
    }
    return has;
}

static void add_read(struct predictor *p, struct predictor_trace *trace, const struct step *step)
{
    const uint64_t shape = sql_values_shape(read_locks_start_of(step->statement.sql)),
                   parts[] = {trace->account, trace->last_shape, shape};
    uint64_t key = XXH3_64bits(parts, sizeof parts);

    trace->last_shape = shape;
    if (!has_read(trace, key)) {
        if (trace->reads == PREDICTOR_READS_EACH) {
            return;
        }
        trace->read[trace->reads++] =
            (struct traced_read){key, shape, read_locks_table_of(read_locks_start_of(step->statement.sql))};
        trace->keeps_lock = trace->keeps_lock || readers_of(record_of(p, key)) < PREDICTOR_READERS;
    }
    if (trace->nexts < PREDICTOR_READS_EACH) {
        trace->next[trace->nexts].key = key;
        trace->next[trace->nexts++].lock = read_locks_key_of(step->bytes);
    }
}

static void add_write(struct predictor *p, struct predictor_trace *trace, const struct step *step)
{
    uint32_t table = read_locks_table_of(read_locks_start_of(step->statement.sql));

    trace->will_write = true;
    for (unsigned i = 0; table != 0 && i < trace->reads; i++) {
        if (trace->read[i].table == table) {
            record_of(p, trace->read[i].key)->locked = PREDICTOR_LOCKED;
        }
    }
}

void predictor_add_request(struct predictor *p, struct predictor_trace *trace, struct cursor steps)
{
    bool may_write = false;
    struct step step;

    trace->nexts = 0;
    for (unsigned i = 0; i < STEPS_EXAMINED && steps_next(&steps, &step); i++) {
        if (ends_transaction(&step)) {
            trace->nexts = may_write ? trace->nexts : 0; /* otherwise it is certain that it only reads */
            return;
        }
        may_write = may_write || step_may_write(&step);
        if (is_write(&step)) {
            add_write(p, trace, &step);
        } else if (step_is_statement(step.kind) && !trace->will_write) {
            add_read(p, trace, &step);
        }
    }
}

enum prediction predictor_predict(struct predictor *p, const struct predictor_trace *trace)
{
    enum prediction highest = trace->keeps_lock || trace->nexts == 0 ? PREDICT_MIXED : PREDICT_READS;

    for (unsigned i = 0; i < trace->nexts; i++) {
        enum prediction next = prediction_of(record_of(p, trace->next[i].key));

        highest = next > highest ? next : highest;
    }
    return trace->will_write ? PREDICT_WRITES : highest;
}

unsigned predictor_locks(struct predictor *p, const struct predictor_trace *trace, bool locks_new_reads,
                         uint64_t ret_keys[PREDICTOR_READS_EACH])
{
    unsigned count = 0;

    for (unsigned i = 0; i < trace->nexts; i++) {
        const struct read_record *r = record_of(p, trace->next[i].key);

        if (locks_new_reads && r->seen == 0) {
            ret_keys[count++] = r->key;
        } else if (r->locked > 0) {
            ret_keys[count++] = trace->next[i].lock;
        }
    }
    return count;
}

bool predictor_follows(const struct predictor_trace *trace, const struct predictor_trace *earlier)
{
    return !earlier->will_write && trace->reads > 0 && has_read(earlier, trace->read[trace->reads - 1].key);
}

/* ---- learning ---- */

void predictor_learn_write(struct predictor *p, struct predictor_trace *trace)
{
    trace->will_write = true;
    count_transaction(p, trace, true);
}

void predictor_learn_reader(struct predictor *p, const struct predictor_trace *trace, unsigned weight)
{
    for (; weight > 0; weight--) {
        count_transaction(p, trace, false);
    }
}

/* The later reads are guarded, too, so that none of them releases the write lock. */
void predictor_learn_conflict(struct predictor *p, const struct predictor_trace *trace, struct cursor sql)
{
    uint64_t shape = sql_values_shape(read_locks_start_of(sql));
    unsigned first = 0;

    while (first < trace->reads && trace->read[first].shape != shape) {
        first++;
    }
    for (unsigned i = first < trace->reads ? first : 0; i < trace->reads; i++) {
        struct read_record *r = record_of(p, trace->read[i].key);

        r->guarded += r->guarded < GUARDED_MAX ? PREDICTOR_GUARDED : 0;
    }
}
