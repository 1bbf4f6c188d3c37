#include "cli/import/once/earlier.h"

#include <string.h>

#include "clients/c/memory.h"

/* The number of records compared between two updates of the progress display. */
enum { COMPARED_SHOWN = 4096 };

/* ---- reading the history tables ---- */

int earlier_prepare(const struct history *h, struct error *e)
{
    const char *table = h->table->im->table;
    struct buf body = {.max = INSERT_BODY_MAX};
    int rv = insert_statement(
        &body, e,
        "CREATE TABLE IF NOT EXISTS _imports (tbl TEXT COLLATE NOCASE, n INTEGER, records INTEGER, "
        "digest TEXT, time TEXT, PRIMARY KEY (tbl, n)) WITHOUT ROWID; "
        "CREATE TABLE IF NOT EXISTS _import_files (tbl TEXT COLLATE NOCASE, n INTEGER, digest TEXT, "
        "time TEXT, owner INTEGER, path TEXT, content TEXT, options TEXT, types INTEGER, sample TEXT, "
        "stopped INTEGER, located INTEGER, last_row TEXT, PRIMARY KEY (tbl, n)) WITHOUT ROWID; "
        "CREATE TABLE IF NOT EXISTS _import_rows (tbl TEXT COLLATE NOCASE, n INTEGER, first INTEGER, "
        "last INTEGER, PRIMARY KEY (tbl, n, first)) WITHOUT ROWID; "
        "DELETE FROM _imports WHERE tbl = %Q AND NOT EXISTS (SELECT 1 FROM %w); "
        "DELETE FROM _import_files WHERE tbl = %Q AND (n, digest, time) NOT IN "
        "(SELECT n, digest, time FROM _imports WHERE tbl = %Q); "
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
    if (rv == 0) {
        rv = import_ask(h->table->im, &body, NULL, NULL, e);
    }
    buf_close(&body);
    return rv;
}

static struct earlier entry_of(const json_t *row)
{
    bool described = json_is_integer(json_array_get(row, 4));

    return (struct earlier){.number = results_integer(row, 0),
                            .records = (uint64_t)results_integer(row, 1),
                            .digest = results_text(row, 2),
                            .time = results_text(row, 3),
                            .described = described,
                            .owner = results_integer(row, described ? 4 : 0),
                            .path = results_text(row, 5),
                            .content = results_text(row, 6),
                            .options = results_text(row, 7),
                            .types = (uint64_t)results_integer(row, 8),
                            .sample = fingerprint_sample_read(results_text(row, 9)),
                            .stopped = results_integer(row, 10) != 0,
                            .located = results_integer(row, 11) != 0,
                            .last_row = results_text(row, 12)};
}

int earlier_read(const struct history *h, struct earlier_list *all, struct error *e)
{
    int rv = import_statement(
        h->table->im, &all->results, e,
        "SELECT n, records, digest, time, owner, path, content, options, types, sample, stopped, "
        "located, last_row FROM _imports LEFT JOIN _import_files USING (tbl, n, digest, time) "
        "WHERE tbl = %Q ORDER BY records, n",
        h->table->im->table);

    while (rv == 0 && results_row(all->results, all->count) != NULL) {
        all->count++;
    }
    all->entry = memory_or_end(calloc(all->count + 1, sizeof *all->entry));
    for (size_t i = 0; i < all->count; i++) {
        all->entry[i] = entry_of(results_row(all->results, i));
        all->entry[i].alone = all->count == 1;
        all->last = all->entry[i].number > all->last ? all->entry[i].number : all->last;
    }
    return rv;
}

void earlier_close(struct earlier_list *all)
{
    json_decref(all->results);
    free(all->entry);
}

int earlier_keeps_rowids(const struct history *h, const struct earlier *one, bool *ret_keeps, struct error *e)
{
    char now[FINGERPRINT_TEXT];
    bool is_noted = one->last_row[0] != 0 && h->facts.rowid != NULL;
    int rv = is_noted ? history_hash_last_row(h, one->number, now, e) : 0;

    *ret_keeps = rv == 0 && (!is_noted || strcmp(now, one->last_row) == 0);
    return rv;
}

/* ---- recognizing the file ---- */

/* The hash of one record of an earlier import; the import history stores a few for each import. If the
 * current file has the same record, the bit BIT is set in the mask entry->shared. */
struct sampled {
    uint64_t hash;
    struct earlier *entry;
    unsigned bit;
};

static int compare_sampled(const void *a, const void *b)
{
    const struct sampled *x = a, *y = b;
    return x->hash < y->hash ? -1 : x->hash > y->hash;
}

static struct sampled *sort_samples(const struct earlier_list *all, size_t *ret_count)
{
    struct sampled *list = memory_or_end(calloc(all->count * FINGERPRINT_SAMPLE + 1, sizeof *list));
    size_t count = 0;

    for (struct earlier *one = all->entry; one < all->entry + all->count; one++) {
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

int earlier_compare(const struct history *h, struct earlier_list *all, struct history_position *at,
                    struct earlier **ret_longest, struct error *e)
{
    struct earlier *next = all->entry, *end = all->entry + all->count;
    struct fingerprint print = at->print;
    char digest[FINGERPRINT_TEXT];
    struct record record;
    bool ended = false;
    size_t count;
    struct sampled *samples = sort_samples(all, &count);
    int rv = records_return(h->from, &at->place, e);

    while (rv == 0 && (rv = records_next(h->from, &record, &ended, e)) == 0 && !ended) {
        mark_shared(samples, count, fingerprint_add(&print, &record));
        for (; next < end && next->records <= print.records; next++) {
            fingerprint_digest(&print, digest);
            next->begins = strcmp(next->digest, digest) == 0;
            next->same_types = next->types == print.types;
            if (next->begins) {
                *ret_longest = next;
                *at = (struct history_position){.place = records_here(h->from), .print = print};
            }
        }
        if (print.records % COMPARED_SHOWN == 0) {
            reporter_step(h->table->im->reporter,
                          (struct reporter_step){.unit = "records",
                                                 .done = "compared",
                                                 .units = print.records,
                                                 .bytes = (uint64_t)h->from->before.at,
                                                 .bytes_total = h->table->im->bytes_total});
        }
    }
    reporter_end(h->table->im->reporter);
    free(samples);
    /* Ignore a malformed record. It lies beyond --limit, because all records up to the limit were already
     * checked. */
    return rv == (int)Q_INVALID ? 0 : rv;
}

bool earlier_has_path(const struct history *h, const struct earlier *one)
{
    return one->path[0] != 0 && strcmp(one->path, h->table->im->path) == 0;
}

bool earlier_has_other_options(const struct history *h, const struct earlier *one)
{
    return strcmp(one->options, h->table->im->options) != 0;
}

bool earlier_was_read_otherwise(const struct history *h, const struct earlier *one)
{
    if (!earlier_has_other_options(h, one)) {
        return false;
    }
    if (one->begins) {
        return one->described
                   ? !one->same_types
                   : h->table->line >= 0 && destination_text_for_numbers(h->table, h->from) != NULL;
    }
    return strcmp(one->content, h->content) == 0 ||
           (one->records == h->records && (earlier_has_path(h, one) || (!one->described && one->alone)));
}

bool earlier_was_corrected(const struct history *h, const struct earlier *one)
{
    unsigned shared = (unsigned)__builtin_popcount(one->shared), all = one->sample.count;
    uint64_t apart = h->records > one->records ? h->records - one->records : one->records - h->records;

    if (one->begins) {
        return false;
    }
    if (strcmp(one->content, h->content) == 0 && one->digest[0] == 0) {
        return true;
    }
    return earlier_has_path(h, one) ? one->stopped || (shared > 0 && shared * 2 >= all)
                                    : all >= 4 && shared * 4 >= all * 3 && apart <= one->records / 4;
}

struct earlier *earlier_find_conflict(const struct history *h, const struct earlier_list *all,
                                      struct earlier *longest)
{
    uint64_t present = longest != NULL ? longest->records : 0;
    struct earlier *found = NULL;

    if (longest != NULL && earlier_was_read_otherwise(h, longest)) {
        return longest;
    }
    for (struct earlier *one = all->entry; present < h->records && one < all->entry + all->count; one++) {
        if (one->records > present && (earlier_was_read_otherwise(h, one) || earlier_was_corrected(h, one)) &&
            (found == NULL || one->number > found->number)) {
            found = one;
        }
    }
    return found;
}
