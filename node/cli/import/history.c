#include "node/cli/import/history.h"

#include <inttypes.h>
#include <string.h>

#include "node/cli/memory.h"

enum { DELETED_AT_ONCE = 4000, COMPARED_SHOWN = 4096 };

/* An earlier import into the table. Texts are borrowed. */
struct entry {
    int64_t number, owner;
    uint64_t records, types;
    const char *digest, *time, *path, *content, *options;
    struct fingerprint_sample sample;
    bool described; /* in _import_files; else it has only the fields of _imports */
    bool stopped, located;
    /* Compared with this file: */
    bool begins;     /* it begins with these records */
    bool same_types; /* and reads them as the same values */
    unsigned shared; /* a bit for each hash of the sample that it has */
    bool goes;       /* --replace */
};

struct entries {
    json_t *results;
    struct entry *entry; /* sorted by their records */
    size_t count;
    int64_t last; /* number */
};

/* ---- the tables ---- */

/* A table that was emptied wants its files again. A rowid above the highest one will be given to another row.
 */
static int prepare(const struct history *h, struct error *e)
{
    const char *table = h->table->im->table;
    struct buf body = {.max = INSERT_BODY_MAX};
    int rv = insert_statement(
        &body, e,
        "CREATE TABLE IF NOT EXISTS _imports (tbl TEXT COLLATE NOCASE, n INTEGER, records INTEGER, digest "
        "TEXT, "
        "time TEXT, PRIMARY KEY (tbl, n)) WITHOUT ROWID; "
        "CREATE TABLE IF NOT EXISTS _import_files (tbl TEXT COLLATE NOCASE, n INTEGER, digest TEXT, time "
        "TEXT, "
        "owner INTEGER, path TEXT, content TEXT, options TEXT, types INTEGER, sample TEXT, stopped INTEGER, "
        "located "
        "INTEGER, PRIMARY KEY (tbl, n)) WITHOUT ROWID; "
        "CREATE TABLE IF NOT EXISTS _import_rows (tbl TEXT COLLATE NOCASE, n INTEGER, first INTEGER, last "
        "INTEGER, "
        "PRIMARY KEY (tbl, n, first)) WITHOUT ROWID; "
        "DELETE FROM _imports WHERE tbl = %Q AND NOT EXISTS (SELECT 1 FROM %w); "
        "DELETE FROM _import_files WHERE tbl = %Q AND (n, digest, time) NOT IN (SELECT n, digest, time FROM "
        "_imports "
        "WHERE tbl = %Q); "
        "DELETE FROM _import_rows WHERE tbl = %Q AND n NOT IN (SELECT n FROM _import_files WHERE tbl = %Q)",
        table, table, table, table, table, table);

    if (rv == 0 && h->facts.rowid != NULL) {
        rv = insert_statement(
            &body, e,
            "UPDATE _import_rows SET last = (SELECT max(%s) FROM %w) WHERE tbl = %Q AND last > "
            "(SELECT max(%s) FROM %w); DELETE FROM _import_rows WHERE tbl = %Q AND first > last",
            h->facts.rowid, table, table, h->facts.rowid, table, table);
    }
    if (rv == 0 && h->facts.never_reuses && h->table->line >= 0) {
        rv = insert_statement(
            &body, e,
            "DELETE FROM sqlite_sequence WHERE name = %Q COLLATE NOCASE AND NOT EXISTS (SELECT 1 FROM %w)",
            table, table);
    }
    rv = rv == 0 ? import_ask(h->table->im, &body, NULL, NULL, e) : rv;
    buf_close(&body);
    return rv;
}

static struct entry entry_of(const json_t *row)
{
    bool described = json_is_integer(json_array_get(row, 4));

    return (struct entry){.number = import_integer_at(row, 0),
                          .records = (uint64_t)import_integer_at(row, 1),
                          .digest = import_text_at(row, 2),
                          .time = import_text_at(row, 3),
                          .described = described,
                          .owner = import_integer_at(row, described ? 4 : 0),
                          .path = import_text_at(row, 5),
                          .content = import_text_at(row, 6),
                          .options = import_text_at(row, 7),
                          .types = (uint64_t)import_integer_at(row, 8),
                          .sample = fingerprint_sample_read(import_text_at(row, 9)),
                          .stopped = import_integer_at(row, 10) != 0,
                          .located = import_integer_at(row, 11) != 0};
}

static int read_entries(const struct history *h, struct entries *all, struct error *e)
{
    int rv = import_statement(
        h->table->im, &all->results, e,
        "SELECT n, records, digest, time, owner, path, content, options, types, sample, stopped, "
        "located FROM _imports LEFT JOIN _import_files USING (tbl, n, digest, time) WHERE tbl = "
        "%Q ORDER BY records, n",
        h->table->im->table);

    while (rv == 0 && import_result_row(all->results, all->count) != NULL) {
        all->count++;
    }
    all->entry = memory_or_end(calloc(all->count + 1, sizeof *all->entry));
    for (size_t i = 0; i < all->count; i++) {
        all->entry[i] = entry_of(import_result_row(all->results, i));
        all->last = all->entry[i].number > all->last ? all->entry[i].number : all->last;
    }
    return rv;
}

/* ---- which file this is ---- */

/* A hash of a sample, and where it stands. */
struct sampled {
    uint64_t hash;
    struct entry *entry;
    unsigned bit;
};

static int compare_sampled(const void *a, const void *b)
{
    const struct sampled *x = a, *y = b;
    return x->hash < y->hash ? -1 : x->hash > y->hash;
}

static struct sampled *sort_samples(const struct entries *all, size_t *ret_count)
{
    struct sampled *list = memory_or_end(calloc(all->count * FINGERPRINT_SAMPLE + 1, sizeof *list));
    size_t count = 0;

    for (struct entry *one = all->entry; one < all->entry + all->count; one++) {
        for (unsigned i = 0; i < one->sample.count; i++) {
            list[count++] = (struct sampled){one->sample.hash[i], one, 1U << i};
        }
    }
    qsort(list, count, sizeof *list, compare_sampled);
    *ret_count = count;
    return list;
}

static void mark_shared(const struct sampled *list, size_t count, uint64_t hash)
{
    const struct sampled *at =
        bsearch(&(struct sampled){.hash = hash}, list, count, sizeof *list, compare_sampled);

    while (at != NULL && at > list && at[-1].hash == hash) {
        at--;
    }
    for (; at != NULL && at < list + count && at->hash == hash; at++) {
        at->entry->shared |= at->bit;
    }
}

/* Reads the file from *AT on, and compares each entry with it. RET_LONGEST: the last one that it begins with,
 * or NULL; *AT moves behind its records. */
static int compare(const struct history *h, struct entries *all, struct history_position *at,
                   struct entry **ret_longest, struct error *e)
{
    struct entry *next = all->entry, *end = all->entry + all->count;
    struct fingerprint print = at->print;
    char digest[FINGERPRINT_TEXT];
    struct progress progress;
    struct record record;
    bool ended = false;
    size_t count;
    struct sampled *samples = sort_samples(all, &count);
    int rv = records_return(h->from, &at->place, e);

    progress_begin(&progress, "records", "compared");
    while (rv == 0 && (rv = records_next(h->from, &record, &ended, e)) == 0 && !ended) {
        mark_shared(samples, count, fingerprint_add(&print, &record));
        for (; next < end && next->records <= print.records; next++) {
            fingerprint_digest(&print, digest);
            next->begins = strcmp(next->digest, digest) == 0;
            next->same_types = next->types == print.types;
            if (next->begins) {
                *ret_longest = next;
                *at = (struct history_position){.place = h->from->place, .print = print};
                at->place.at = ftello(h->from->from);
            }
        }
        if (print.records % COMPARED_SHOWN == 0) {
            progress_step(&progress, print.records, (uint64_t)h->from->before.at, h->table->im->bytes_total);
        }
    }
    progress_end(&progress);
    free(samples);
    return rv == (int)Q_INVALID ? 0 : rv; /* a record that cannot be read is behind the limit */
}

static bool has_path(const struct history *h, const struct entry *one)
{
    return one->path[0] != 0 && strcmp(one->path, h->table->im->path) == 0;
}

/* An earlier release has noted no options. */
static bool has_other_options(const struct history *h, const struct entry *one)
{
    return strcmp(one->options, h->table->im->options) != 0;
}

/* Whether it was this file, and the options made other rows of it. */
static bool was_read_otherwise(const struct history *h, const struct entry *one)
{
    if (!has_other_options(h, one)) {
        return false;
    }
    if (one->begins) {
        return one->described
                   ? !one->same_types
                   : h->table->line >= 0 && destination_text_for_numbers(h->table, h->from) != NULL;
    }
    return strcmp(one->content, h->content) == 0 ||
           (one->records == h->records && (has_path(h, one) || !one->described));
}

/* Whether it was this file before some of its rows were changed, or before a --replace that did not end.
 * Under another name more must speak for it. */
static bool was_corrected(const struct history *h, const struct entry *one)
{
    unsigned shared = (unsigned)__builtin_popcount(one->shared), all = one->sample.count;
    uint64_t apart = h->records > one->records ? h->records - one->records : one->records - h->records;

    if (one->begins) {
        return false;
    }
    if (strcmp(one->content, h->content) == 0 && one->digest[0] == 0) {
        return true;
    }
    return has_path(h, one) ? one->stopped || (shared > 0 && shared * 2 >= all)
                            : all >= 4 && shared * 4 >= all * 3 && apart <= one->records / 4;
}

/* The latest entry whose rows would be there twice, or be mixed with rows of other options, if the file went
 * on behind LONGEST. NULL: none. */
static struct entry *find_conflict(const struct history *h, const struct entries *all, struct entry *longest)
{
    uint64_t present = longest != NULL ? longest->records : 0;
    struct entry *found = NULL;

    if (longest != NULL && was_read_otherwise(h, longest)) {
        return longest;
    }
    for (struct entry *one = all->entry; present < h->records && one < all->entry + all->count; one++) {
        if (one->records > present && (was_read_otherwise(h, one) || was_corrected(h, one)) &&
            (found == NULL || one->number > found->number)) {
            found = one;
        }
    }
    return found;
}

static int refuse_conflict(const struct history *h, const struct entry *one, struct error *e)
{
    static const char advice[] =
        "nothing was changed: repeat the command with --replace to replace these rows, or "
        "with --append to add all beside them";
    const char *table = h->table->im->table;

    if (!was_read_otherwise(h, one)) {
        return error_set(e, Q_CONFLICT,
                         "table %s has %" PRIu64 " rows of an earlier state of this file (%.80s%s%s UTC); %s",
                         table, one->records, one->path, one->path[0] != 0 ? ", " : "", one->time, advice);
    }
    return error_set(e, Q_CONFLICT,
                     "table %s %s %" PRIu64 " rows of this file, read with other options (%.80s, %s UTC); %s",
                     table, one->described || one->begins ? "has" : "may have", one->records,
                     !one->described        ? "not noted"
                     : one->options[0] != 0 ? one->options
                                            : "none",
                     one->time, advice);
}

/* ---- --replace ---- */

static struct entry *entry_numbered(const struct entries *all, int64_t number)
{
    for (struct entry *one = all->entry; one < all->entry + all->count; one++) {
        if (one->number == number) {
            return one;
        }
    }
    return NULL;
}

/* Marks the entries whose rows this file brought: by their records, else the latest of its name. */
static bool mark_going(const struct history *h, const struct entries *all, struct entry *longest)
{
    struct entry *conflict = find_conflict(h, all, longest), *named = NULL;
    bool any = false;

    for (struct entry *one = all->entry; one < all->entry + all->count; one++) {
        one->goes = one->begins || one == conflict ||
                    (one->described && was_read_otherwise(h, one) && strcmp(one->content, h->content) == 0) ||
                    (one->digest[0] == 0 && was_corrected(h, one));
        any = any || one->goes;
        if (has_path(h, one) && one->owner == one->number && (named == NULL || one->number > named->number)) {
            named = one;
        }
    }
    if (!any && named != NULL) {
        named->goes = true;
    }
    return any || named != NULL;
}

/* An earlier release has noted no rowids. In a table that import has created they follow from the numbers of
 * records, if nothing else has added rows. RET_FIRST: of the rows of ONE; 0: it has none of its own. */
static bool locate_by_counts(const struct history *h, const struct entries *all, const struct entry *one,
                             int64_t *ret_first)
{
    const struct entry *longest = &all->entry[all->count - 1];
    uint64_t sum = 0, before = 0;
    bool all_go = true, known = h->table->line >= 0 && h->facts.rowid != NULL;

    for (const struct entry *other = all->entry; other <= longest; other++) {
        sum += other->records;
        before += other->number < one->number ? other->records : 0;
        all_go = all_go && other->goes;
    }
    if (all_go && longest->records == (uint64_t)h->facts.last) { /* one file, and its shorter states */
        *ret_first = one == longest;
        return known;
    }
    *ret_first = (int64_t)before + 1;
    return known && sum == (uint64_t)h->facts.last;
}

static int unlocated(const struct history *h, struct error *e)
{
    return error_set(
        e, Q_CONFLICT,
        "it is not known which rows of table %s this file brought; nothing was changed: give --key FIELD "
        "in place of --replace, or delete the rows and give --append",
        h->table->im->table);
}

/* Appends what makes ONE the entry of rows that are being deleted: no file begins with it, and this one is
 * told of it. */
static int put_going(const struct history *h, const struct entries *all, const struct entry *one,
                     struct buf *body, struct error *e)
{
    const struct import *im = h->table->im;
    int64_t first = 0, n = one->number;
    int rv = 0;

    if (!one->located && !locate_by_counts(h, all, one, &first)) {
        return unlocated(h, e);
    }
    for (int64_t left = first > 0 ? (int64_t)one->records : 0; rv == 0 && left > 0; left -= DELETED_AT_ONCE) {
        rv = insert_statement(body, e, "REPLACE INTO _import_rows VALUES (%Q, %d, %d, %d)", im->table, n,
                              first, first + (left < DELETED_AT_ONCE ? left : DELETED_AT_ONCE) - 1);
        first += DELETED_AT_ONCE;
    }
    return rv == 0 ? insert_statement(
                         body, e,
                         "DELETE FROM _imports WHERE tbl = %Q AND n <> %d AND n IN (SELECT n FROM "
                         "_import_files WHERE tbl = %Q AND owner = %d); UPDATE _imports SET digest = '' "
                         "WHERE tbl = %Q AND n = %d; REPLACE INTO _import_files VALUES (%Q, %d, '', %Q, "
                         "%d, %Q, %Q, %Q, 0, '', 1, 1)",
                         im->table, n, im->table, n, im->table, n, im->table, n, one->time, n, im->path,
                         h->content, one->options)
                   : rv;
}

/* The rows of a file that a longer one has continued are that one's. */
static int mark_owners(const struct history *h, const struct entries *all, struct error *e)
{
    for (struct entry *one = all->entry; one < all->entry + all->count; one++) {
        struct entry *owner = one->goes && one->owner != one->number ? entry_numbered(all, one->owner) : one;

        if (owner != one && (owner == NULL || !(owner->goes || has_path(h, owner)))) {
            return owner == NULL
                       ? unlocated(h, e)
                       : error_set(e, Q_CONFLICT,
                                   "the rows of this file are the first of %.200s, which was imported into "
                                   "table %s later; nothing was changed: give --replace for that file",
                                   owner->path[0] != 0 ? owner->path : "a longer file", h->table->im->table);
        }
        owner->goes = owner->goes || one->goes;
        one->goes = one->goes && owner == one;
    }
    return 0;
}

/* A rowid that two files claim was free in between. */
static int check_apart(const struct history *h, const struct entries *all, const struct entry *one,
                       struct error *e)
{
    const char *table = h->table->im->table;
    const json_t *row;
    json_t *results;
    int rv = import_statement(
        h->table->im, &results, e,
        "SELECT DISTINCT b.n FROM _import_rows AS a, _import_rows AS b WHERE a.tbl = %Q AND a.n = "
        "%d AND b.tbl = %Q AND b.n > a.n AND a.first <= b.last AND b.first <= a.last",
        table, one->number, table);

    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; rv == 0 && (row = import_result_row(results, i)) != NULL; i++) {
        const struct entry *other = entry_numbered(all, import_integer_at(row, 0));
        rv = other != NULL && !other->goes ? unlocated(h, e) : 0;
    }
    json_decref(results);
    return rv;
}

/* Deletes the rows of the next RANGES from *AT on, as many as a batch had, together with these. */
static int delete_some(const struct history *h, int64_t number, const json_t *ranges, size_t *at,
                       struct error *e)
{
    struct import *im = h->table->im;
    struct buf body = {.max = INSERT_BODY_MAX};
    json_t *results = NULL;
    const json_t *row;
    uint64_t rows = 0;
    int rv = 0;

    for (; rv == 0 && rows < DELETED_AT_ONCE && (row = import_result_row(ranges, *at)) != NULL; ++*at) {
        int64_t first = import_integer_at(row, 0), last = import_integer_at(row, 1);

        rows += (uint64_t)last - (uint64_t)first + 1;
        rv = insert_statement(
            &body, e,
            "DELETE FROM _import_rows WHERE tbl = %Q AND n = %d AND first = %d; DELETE FROM %w WHERE %s "
            "BETWEEN %d AND %d",
            im->table, number, first, im->table, h->facts.rowid, first, last);
    }
    rv = rv == 0 ? import_ask(im, &body, &results, NULL, e) : rv;
    for (size_t i = 0; i < json_array_size(results); i++) {
        im->replaced +=
            (uint64_t)json_integer_value(json_object_get(json_array_get(results, i), "rows_affected"));
    }
    json_decref(results);
    buf_close(&body);
    return rv;
}

static int delete_rows(const struct history *h, const struct entry *one, struct error *e)
{
    struct import *im = h->table->im;
    struct progress progress;
    json_t *ranges = NULL;
    int rv =
        import_statement(im, &ranges, e, "SELECT first, last FROM _import_rows WHERE tbl = %Q AND n = %d",
                         im->table, one->number);

    progress_note("the rows that %s brought at %s UTC are replaced",
                  one->path[0] != 0 ? one->path : "this file", one->time);
    progress_begin(&progress, "rows", "deleted");
    for (size_t at = 0; rv == 0 && import_result_row(ranges, at) != NULL;) {
        rv = delete_some(h, one->number, ranges, &at, e);
        progress_step(&progress, im->replaced, 0, 0);
    }
    progress_end(&progress);
    json_decref(ranges);
    return rv;
}

/* Nothing is changed before all is known to be possible. The entries stay to the end, so that the command can
 * be repeated. */
static int delete_going(struct history *h, const struct entries *all, bool *ret_other_options,
                        struct error *e)
{
    struct buf body = {.max = INSERT_BODY_MAX};
    const struct entry *end = all->entry + all->count;
    int rv = h->facts.rowid == NULL ? unlocated(h, e) : destination_check_unreferenced(h->table, e);

    rv = rv == 0 ? mark_owners(h, all, e) : rv;
    for (const struct entry *one = all->entry; rv == 0 && one < end; one++) {
        if (one->goes) {
            *ret_other_options = *ret_other_options || has_other_options(h, one) || !one->described;
            rv = check_apart(h, all, one, e);
            rv = rv == 0 ? put_going(h, all, one, &body, e) : rv;
        }
    }
    rv = rv == 0 ? import_ask(h->table->im, &body, NULL, NULL, e) : rv;
    for (const struct entry *one = all->entry; rv == 0 && one < end; one++) {
        rv = one->goes ? delete_rows(h, one, e) : 0;
    }
    buf_close(&body);
    return rv;
}

static bool has_undescribed(const struct entries *all)
{
    for (size_t i = 0; i < all->count; i++) {
        if (!all->entry[i].described) {
            return true;
        }
    }
    return false;
}

static int replace(struct history *h, const struct entries *all, struct entry *longest, struct error *e)
{
    struct import *im = h->table->im;
    bool other_options = false;
    int rv = 0;

    if (mark_going(h, all, longest)) {
        rv = delete_going(h, all, &other_options, e);
        rv = rv == 0 ? destination_look(h->table, &h->facts, e) : rv;
    } else if (has_undescribed(all)) {
        rv = unlocated(h, e);
    } else if (h->facts.has_rows) {
        progress_note("table %s has no rows of this file to replace: all its rows are added", im->table);
    }
    rv = rv == 0 && (other_options || !h->facts.has_rows) ? destination_refit(h->table, h->from, e) : rv;
    for (const struct entry *one = all->entry; rv == 0 && one < all->entry + all->count; one++) {
        rv = one->goes ? import_statement(im, NULL, e, "DELETE FROM _imports WHERE tbl = %Q AND n = %d",
                                          im->table, one->number)
                       : 0;
    }
    return rv == 0 ? prepare(h, e) : rv;
}

/* ---- the begin ---- */

/* A table has the column _line and rows, and no entries. The first release took JSON alone, and wrote
 * no _imports; the entries of a table that was renamed stand under a name that no table has. */
static int explain_unknown_rows(const struct history *h, bool *ret_by_line, struct error *e)
{
    struct import *im = h->table->im;
    json_t *results;
    int rv = import_statement(
        im, &results, e,
        "SELECT tbl FROM _imports WHERE tbl NOT IN (SELECT name FROM sqlite_schema) GROUP BY tbl "
        "HAVING %d BETWEEN max(records) AND sum(records)",
        h->facts.last);

    if (rv != 0) {
        return rv;
    }
    *ret_by_line = import_result_row(results, 0) == NULL && !h->facts.never_reuses && h->table->line == 0 &&
                   h->from->columns.count == 0;
    json_decref(results);
    return *ret_by_line
               ? 0
               : error_set(e, Q_CONFLICT,
                           "table %s has rows of an import, and _imports does not tell of which file (was it "
                           "renamed, or filled by release 0.1?): use --append to add all rows of this one",
                           im->table);
}

static void go_on_with(struct history *h, const struct entry *one, const struct history_position *at)
{
    struct import *im = h->table->im;

    h->number = one->number;
    h->continues = true;
    h->located = one->located && one->owner == one->number;
    snprintf(h->digest, sizeof h->digest, "%s", one->digest);
    im->present_bytes = (uint64_t)at->place.at;
    im->present = one->records < im->limit ? one->records : im->limit;
    progress_note("%" PRIu64
                  " records of this file were added to table %s before (%s UTC): only others are added now "
                  "(--replace replaces them, --append adds all again)",
                  one->records, im->table, one->time);
}

static int choose(struct history *h, struct entries *all, struct history_position *at, struct error *e)
{
    struct import *im = h->table->im;
    struct history_position behind = *at;
    struct entry *longest = NULL;
    int rv = all->count > 0 && !im->append ? compare(h, all, &behind, &longest, e) : 0;

    if (rv != 0 || im->replace) {
        return rv != 0 ? rv : replace(h, all, longest, e);
    }
    const struct entry *conflict = im->append ? NULL : find_conflict(h, all, longest);
    if (conflict != NULL) {
        return refuse_conflict(h, conflict, e);
    }
    if (longest != NULL) {
        *at = behind;
        go_on_with(h, longest, at);
    } else if (all->count > 0) {
        progress_note("table %s has rows already: all rows of this file are added", im->table);
    }
    return 0;
}

int history_begin(struct history *h, struct history_position *at, bool *ret_by_line, struct error *e)
{
    struct entries all = {.results = NULL};
    int rv = h->content[0] == 0 ? fingerprint_content(h->from->from, h->content, e) : 0;

    /* The rows are looked at before the entries: an import at the same time writes both at once. */
    rv = rv == 0 ? destination_look(h->table, &h->facts, e) : rv;
    rv = rv == 0 ? prepare(h, e) : rv;
    rv = rv == 0 ? read_entries(h, &all, e) : rv;
    *ret_by_line = h->continues = false;
    h->number = all.last + 1;
    h->digest[0] = 0;
    h->located = h->facts.rowid != NULL;
    if (rv == 0 && all.count == 0 && h->facts.has_rows && h->table->line >= 0 && !h->table->im->append) {
        rv = explain_unknown_rows(h, ret_by_line, e);
    } else if (rv == 0) {
        rv = choose(h, &all, at, e);
    }
    json_decref(all.results);
    free(all.entry);
    return rv;
}

/* ---- batches ---- */

void history_note_rowid(struct history_rowids *ids, const struct insert_value *value)
{
    if (value->type == INSERT_NULL) {
        return;
    }
    ids->given++;
    if (value->type != INSERT_INTEGER || ids->ranges > HISTORY_RANGES_MAX) {
        ids->ranges = HISTORY_RANGES_MAX + 1;
    } else if (ids->ranges > 0 && value->integer > INT64_MIN &&
               ids->range[ids->ranges - 1].last == value->integer - 1) {
        ids->range[ids->ranges - 1].last++;
    } else if (ids->ranges++ < HISTORY_RANGES_MAX) {
        ids->range[ids->ranges - 1].first = ids->range[ids->ranges - 1].last = value->integer;
    }
}

static bool stays_located(const struct history *h, unsigned rows, const struct history_rowids *ids)
{
    return h->located && (ids->given == 0 || (ids->given == rows && ids->ranges <= HISTORY_RANGES_MAX));
}

int history_put_before(const struct history *h, const struct fingerprint *to, struct buf *body,
                       struct error *e)
{
    const char *table = h->table->im->table;
    char digest[FINGERPRINT_TEXT];
    int rv = 0;

    fingerprint_digest(to, digest);
    if (h->continues) { /* the shorter file may come again, too */
        rv = insert_statement(
            body, e,
            "REPLACE INTO _import_files SELECT tbl, (SELECT max(n) + 1 FROM _imports WHERE tbl = %Q), "
            "digest, time, owner, path, content, options, types, sample, 0, located FROM "
            "_import_files WHERE tbl = %Q AND n = %d; INSERT INTO _imports SELECT tbl, (SELECT max(n) "
            "+ 1 FROM _imports WHERE tbl = %Q), records, digest, time FROM _imports WHERE tbl = %Q AND "
            "n = %d",
            table, table, h->number, table, table, h->number);
    }
    /* n cannot be NULL. */
    return rv == 0 ? insert_statement(
                         body, e,
                         "INSERT INTO _imports (tbl, n, records, digest, time) VALUES (%Q, CASE WHEN "
                         "ifnull((SELECT digest FROM _imports WHERE tbl = %Q AND n = %d), '') = %Q THEN %d "
                         "END, %d, %Q, datetime()) ON CONFLICT (tbl, n) DO UPDATE SET records = "
                         "excluded.records, digest = excluded.digest, time = excluded.time",
                         table, table, h->number, h->digest, h->number, (int64_t)to->records, digest)
                   : rv;
}

/* No statement here has a loop: the leader need not try the batch before it writes it. */
int history_put_behind(const struct history *h, const struct fingerprint *to, unsigned rows,
                       const struct history_rowids *ids, struct buf *body, struct error *e)
{
    const struct import *im = h->table->im;
    char digest[FINGERPRINT_TEXT], sample[FINGERPRINT_SAMPLE_TEXT];
    bool located = stays_located(h, rows, ids);
    int rv = 0;

    if (located && ids->given == 0) {
        rv = insert_statement(
            body, e,
            "REPLACE INTO _import_rows VALUES (%Q, %d, last_insert_rowid() - %d + 1, last_insert_rowid())",
            im->table, h->number, (int64_t)rows);
    }
    for (unsigned i = 0; rv == 0 && located && i < ids->ranges; i++) {
        rv = insert_statement(body, e, "REPLACE INTO _import_rows VALUES (%Q, %d, %d, %d)", im->table,
                              h->number, ids->range[i].first, ids->range[i].last);
    }
    fingerprint_digest(to, digest);
    fingerprint_sample_write(&to->sample, sample);
    return rv == 0 ? insert_statement(body, e,
                                      "REPLACE INTO _import_files VALUES (%Q, %d, %Q, datetime(), %d, %Q, "
                                      "%Q, %Q, %d, %Q, 0, %d)",
                                      im->table, h->number, digest, h->number, im->path, h->content,
                                      im->options, (int64_t)to->types, sample, (int64_t)located)
                   : rv;
}

bool history_has_moved(const struct error *e)
{
    return e->code == Q_SQL && strstr(e->text, "_imports.n") != NULL;
}

int history_is_at(const struct history *h, const struct fingerprint *to, bool *ret_is, struct error *e)
{
    char digest[FINGERPRINT_TEXT];
    json_t *results;
    int rv =
        import_statement(h->table->im, &results, e, "SELECT digest FROM _imports WHERE tbl = %Q AND n = %d",
                         h->table->im->table, h->number);

    if (rv == 0) {
        fingerprint_digest(to, digest);
        *ret_is = strcmp(import_text_at(import_result_row(results, 0), 0), digest) == 0;
        json_decref(results);
    }
    return rv;
}

void history_advance(struct history *h, const struct fingerprint *to, unsigned rows,
                     const struct history_rowids *ids)
{
    h->continues = false;
    h->located = stays_located(h, rows, ids);
    fingerprint_digest(to, h->digest);
}

int history_stop(const struct history *h, struct error *e)
{
    return import_statement(h->table->im, NULL, e,
                            "UPDATE _import_files SET stopped = 1 WHERE tbl = %Q AND n = %d",
                            h->table->im->table, h->number);
}
