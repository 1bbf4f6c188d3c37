#include "cli/import/merge/comparison.h"

#include <inttypes.h>
#include <string.h>

#include "cli/import/merge/digest_set.h"
#include "cli/import/records/moment.h"
#include "cli/import/records/quoting.h"
#include "cli/terminal/progress.h"
#include "clients/c/memory.h"

enum { SHOWN_EVERY = 4096 }; /* The number of records compared between two updates of the progress display. */

struct comparison_run {
    const struct comparison *c;
    struct target *target;
    struct digest_set keys; /* the keys of the records read from the imported file */
    struct buf before, behind, all_keys;
    struct value_rows rows;
    /* For each row of the batch that is being compared, its line number in the input file. */
    uint64_t lines[VALUE_ROWS_MAX];
    unsigned sent, answered;
};

/* Returns the key values in ROW as an array, which the caller releases. */
static json_t *key_of(const struct comparison_run *r, const json_t *row)
{
    json_t *key = memory_or_end(json_array());

    for (unsigned i = 0; i < r->target->key_count; i++) {
        json_array_append(key, json_array_get(row, TARGET_KEY_AT + i));
    }
    return key;
}

/* Writes an excerpt of VALUE as JSON to TO, and returns TO. FLAGS are additional flags for json_dumps(). */
static const char *show(const json_t *value, size_t flags, char to[QUOTING_EXCERPT_MAX])
{
    char *text = memory_or_end(
        json_dumps(value != NULL ? value : json_null(), JSON_COMPACT | JSON_ENCODE_ANY | flags));

    quoting_excerpt(text, strlen(text), to);
    free(text);
    return to;
}

/* Compares a row's timestamps in the file and in the cluster, which are both in D. RET_ORDER is above 0 if
 * the file's is newer. */
static int compare_times(const struct target *t, const struct target_difference *d, const json_t *key,
                         int *ret_order, struct error *e)
{
    char shown[3][QUOTING_EXCERPT_MAX];
    struct moment file, cluster;

    if (d->file_time == NULL && d->cluster_time == NULL) {
        return error_set(
            e, Q_INVALID,
            "key %s is different, and the file has no column or member %s that tells which is newer",
            show(key, JSON_EMBED, shown[0]), t->time);
    }
    if (moment_read(d->file_time, &file) && moment_read(d->cluster_time, &cluster) &&
        moment_compare(&file, &cluster, ret_order)) {
        return 0;
    }
    return error_set(e, Q_INVALID,
                     "key %s: %s is %s in the file and %s in the cluster; both must be numbers, or times "
                     "such as 2024-03-05T10:00:00Z",
                     show(key, JSON_EMBED, shown[0]), t->time, show(d->file_time, 0, shown[1]),
                     show(d->cluster_time, 0, shown[2]));
}

/* Names the side whose row is kept when the imported file and the cluster differ: "file" if ORDER > 0,
 * "cluster" if ORDER < 0, or else "neither". Returns NULL if such a difference makes the merge fail. */
static const char *winner_name(const struct comparison *c, int order)
{
    if (c->rule == CONFLICT_FAIL) {
        return NULL;
    }
    if (order == 0) {
        return "neither";
    }
    return order > 0 ? "file" : "cluster";
}

/* For a key that is in both the imported file and the cluster, counts the two rows as equal or different, and
 * reports a difference. Sets RET_REPLACES if the file's row is to replace the cluster's. */
static int comparison_judge(const struct comparison_run *r, const json_t *row, json_t *key,
                            bool *ret_replaces, struct error *e)
{
    const struct comparison *c = r->c;
    struct target_difference d;
    int order = c->rule == CONFLICT_REPLACE ? 1 : -1, rv = 0;

    r->target->read_difference(r->target, row, TARGET_KEY_AT + r->target->key_count + 1, &d);
    c->counts->rows[d.differs ? DIFFERENT : EQUAL]++;
    if (d.differs) {
        rv = c->rule == CONFLICT_NEWER ? compare_times(r->target, &d, key, &order, e) : 0;
        if (rv == 0) {
            rv = differences_add(c->report, c->counts, DIFFERENT, key, d.columns, winner_name(c, order), e);
        }
    }
    *ret_replaces = d.differs && order > 0;
    c->counts->replaced += *ret_replaces;
    json_decref(d.columns);
    json_decref(d.file_time);
    json_decref(d.cluster_time);
    return rv;
}

static int on_compared(void *ctx, const json_t *row, struct error *e)
{
    struct comparison_run *r = ctx;
    const struct comparison *c = r->c;
    const char *guard = json_string_value(json_array_get(row, TARGET_KEY_AT + r->target->key_count));
    char shown[QUOTING_EXCERPT_MAX];
    bool is_twice = false, replaces = false;

    if (r->answered == r->sent) {
        return error_set(e, Q_CONFLICT, "a key of the file finds several rows");
    }
    uint64_t line = r->lines[r->answered++];
    json_t *key = key_of(r, row);
    int rv = digest_set_find(&r->keys, import_text_at(row, TARGET_IDENTITY_AT), true, &is_twice, e);
    if (rv == 0 && is_twice) {
        rv = error_set(e, Q_INVALID, "line %" PRIu64 " has the key %s a second time", line,
                       show(key, JSON_EMBED, shown));
    } else if (rv == 0 && guard == NULL) {
        c->counts->rows[ONLY_IN_FILE]++;
        rv = differences_add(c->report, c->counts, ONLY_IN_FILE, key, NULL, NULL, e);
    } else if (rv == 0) {
        rv = comparison_judge(r, row, key, &replaces, e);
    }
    if (guard == NULL) {
        fprintf(c->decisions, "%c\n", DECISION_ADD);
    } else if (replaces) {
        fprintf(c->decisions, "%c%s\n", DECISION_REPLACE, guard);
    } else {
        fprintf(c->decisions, "%c\n", DECISION_NONE);
    }
    json_decref(key);
    return rv;
}

static int compare_rows(struct comparison_run *r, struct error *e)
{
    struct buf body = {.max = INSERT_BODY_MAX};

    r->sent = r->rows.count;
    r->answered = 0;
    int rv = value_rows_finish(&r->rows, &r->before, &r->behind, &body, e);
    if (rv == 0) {
        rv = import_select(r->target->im, &body, on_compared, r, e);
    }
    buf_close(&body);
    if (rv == 0 && r->answered < r->sent) {
        return error_set(e, Q_CORRUPT, "the answer compares %u of %u rows", r->answered, r->sent);
    }
    return rv;
}

static int survey(struct comparison_run *r, struct records *from, struct error *e)
{
    struct records_place begin = from->place;
    struct progress progress;
    struct record record;
    uint64_t count = 0, bytes = 0;
    bool end = false;
    int rv = 0;

    begin.at = ftello(from->from);
    progress_begin(&progress, "records", "checked");
    while (rv == 0 && (rv = records_next(from, &record, &end, e)) == 0 && !end) {
        bytes += record.bytes;
        rv = r->target->survey(r->target, &record, e);
        if (++count % SHOWN_EVERY == 0) {
            progress_step(&progress, count, bytes, 0);
        }
    }
    progress_end(&progress);
    if (rv != 0) {
        return rv;
    }
    TRY(digest_set_init(&r->keys, count, e));
    return records_return(from, &begin, e);
}

static int compare_records(struct comparison_run *r, struct records *from, struct error *e)
{
    struct progress progress;
    struct record record;
    uint64_t count = 0, bytes = 0;
    bool end = false;
    int rv = 0;

    progress_begin(&progress, "records", "compared");
    while (rv == 0 && (rv = records_next(from, &record, &end, e)) == 0 && !end) {
        r->lines[r->rows.count] = record.line;
        bytes += record.bytes;
        value_rows_begin(&r->rows);
        value_rows_put_integer(&r->rows, (int64_t)++count);
        rv = r->target->put_given(r->target, &record, &r->rows, e);
        if (rv == 0 && value_rows_is_full(&r->rows)) {
            rv = compare_rows(r, e);
            progress_step(&progress, count, bytes, 0);
        }
    }
    progress_end(&progress);
    if (rv == 0 && r->rows.count > 0) {
        return compare_rows(r, e);
    }
    return rv;
}

static int on_key(void *ctx, const json_t *row, struct error *e)
{
    struct comparison_run *r = ctx;
    bool in_file;
    int rv = digest_set_find(&r->keys, import_text_at(row, TARGET_IDENTITY_AT), false, &in_file, e);

    if (rv == 0 && !in_file) {
        json_t *key = key_of(r, row);

        r->c->counts->rows[ONLY_IN_CLUSTER]++;
        rv = differences_add(r->c->report, r->c->counts, ONLY_IN_CLUSTER, key, NULL, NULL, e);
        json_decref(key);
    }
    return rv;
}

static int compare_keys(struct comparison_run *r, struct error *e)
{
    struct buf body = {.max = INSERT_BODY_MAX};

    buf_put_u8(&r->all_keys, 0);
    done_or_end(r->all_keys.failed == Q_OK);
    int rv = insert_statement(&body, e, "%s", (const char *)r->all_keys.data);
    if (rv == 0) {
        rv = import_select(r->target->im, &body, on_key, r, e);
    }
    buf_close(&body);
    return rv;
}

int comparison_run(const struct comparison *c, struct records *from, struct error *e)
{
    struct comparison_run r = {.c = c,
                               .target = c->target,
                               .before = {.max = SIZE_MAX},
                               .behind = {.max = SIZE_MAX},
                               .all_keys = {.max = SIZE_MAX}};
    int rv = survey(&r, from, e);

    if (rv == 0) {
        /* A stored date that release 0.2 formatted differently still equals the file's date. With
         * --on-conflict replace it counts as different, so that it is rewritten in the current format. */
        c->target->takes_former = c->rule != CONFLICT_REPLACE;
        c->target->put_selects(c->target, &r.before, &r.behind, &r.all_keys);
        rv = compare_records(&r, from, e);
    }
    if (rv == 0 && !c->target->is_new) {
        rv = compare_keys(&r, e);
    }
    digest_set_close(&r.keys);
    value_rows_close(&r.rows);
    buf_close(&r.before);
    buf_close(&r.behind);
    buf_close(&r.all_keys);
    return rv;
}
