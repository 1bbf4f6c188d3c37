#include "cli/import/once/replace.h"

#include <string.h>

/* The approximate number of rows that --replace deletes in one transaction. */
enum { DELETED_AT_ONCE = 4000 };

static struct earlier *entry_numbered(const struct earlier_list *all, int64_t number)
{
    for (struct earlier *one = all->entry; one < all->entry + all->count; one++) {
        if (one->number == number) {
            return one;
        }
    }
    return NULL;
}

/* Marks the earlier imports whose rows --replace deletes: those that match this file's records or, if none
 * does, the latest import from this file's path. */
static bool mark_going(const struct history *h, const struct earlier_list *all, struct earlier *longest)
{
    struct earlier *conflict = earlier_find_conflict(h, all, longest), *named = NULL;
    bool any = false;

    for (struct earlier *one = all->entry; one < all->entry + all->count; one++) {
        one->goes =
            one->begins || one == conflict ||
            (one->described && earlier_was_read_otherwise(h, one) && strcmp(one->content, h->content) == 0) ||
            (one->digest[0] == 0 && earlier_was_corrected(h, one));
        any = any || one->goes;
        if (earlier_has_path(h, one) && one->owner == one->number &&
            (named == NULL || one->number > named->number)) {
            named = one;
        }
    }
    if (!any && named != NULL) {
        named->goes = true;
    }
    return any || named != NULL;
}

/* Older releases did not record which rowids an import added. This computes the first rowid of such an
 * import, ONE, from the record counts of all imports. RET_FIRST is 0 if a later import resumed ONE, and so
 * includes ONE's rows in its own count. Returns false unless imports created the table and added all its
 * rows. */
static bool locate_by_counts(const struct history *h, const struct earlier_list *all,
                             const struct earlier *one, int64_t *ret_first)
{
    const struct earlier *longest = &all->entry[all->count - 1];
    uint64_t sum = 0, before = 0;
    bool all_go = true, known = h->table->line >= 0 && h->facts.rowid != NULL;

    for (const struct earlier *other = all->entry; other <= longest; other++) {
        sum += other->records;
        before += other->number < one->number ? other->records : 0;
        all_go = all_go && other->goes;
    }
    /* If the largest import's record count equals the table's highest rowid, that count covers all rows of
     * the table: the imports read the same growing file, and each resumed the previous one. */
    if (all_go && longest->records == (uint64_t)h->facts.last) {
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
        "it is not known which rows of table %s this file brought; nothing was changed: delete the rows and "
        "give --append, or give --key FIELD in place of --replace if the table has it as a unique column",
        h->table->im->table);
}

/* Appends to BODY the statements that mark the earlier import ONE as being deleted. They clear ONE's digest,
 * so that no import resumes ONE. They also store the current file's hash with ONE, so that importing that
 * file again finds the unfinished deletion. */
static int put_going(const struct history *h, const struct earlier_list *all, const struct earlier *one,
                     struct buf *body, struct error *e)
{
    const struct import *im = h->table->im;
    int64_t first = 0, n = one->number;

    if (!one->located && !locate_by_counts(h, all, one, &first)) {
        return unlocated(h, e);
    }
    for (int64_t left = first > 0 ? (int64_t)one->records : 0; left > 0; left -= DELETED_AT_ONCE) {
        TRY(insert_statement(body, e, "REPLACE INTO _import_rows VALUES (%Q, %d, %d, %d)", im->table, n,
                             first, first + (left < DELETED_AT_ONCE ? left : DELETED_AT_ONCE) - 1));
        first += DELETED_AT_ONCE;
    }
    return insert_statement(body, e,
                            "DELETE FROM _imports WHERE tbl = %Q AND n <> %d AND n IN (SELECT n FROM "
                            "_import_files WHERE tbl = %Q AND owner = %d); UPDATE _imports SET digest = '' "
                            "WHERE tbl = %Q AND n = %d; REPLACE INTO _import_files VALUES (%Q, %d, '', %Q, "
                            "%d, %Q, %Q, %Q, 0, '', 1, 1, NULL)",
                            im->table, n, im->table, n, im->table, n, im->table, n, one->time, n, im->path,
                            h->content, one->options);
}

/* If a file grew and a later import resumed an earlier one, the rowids of both are recorded under the later
 * import. So if the earlier import is marked for deletion, this moves the mark to the later one. */
static int mark_owners(const struct history *h, const struct earlier_list *all, struct error *e)
{
    for (struct earlier *one = all->entry; one < all->entry + all->count; one++) {
        struct earlier *owner =
            one->goes && one->owner != one->number ? entry_numbered(all, one->owner) : one;

        if (owner != one && (owner == NULL || !(owner->goes || earlier_has_path(h, owner)))) {
            if (owner == NULL) {
                return unlocated(h, e);
            }
            return error_set(e, Q_CONFLICT,
                             "the rows of this file are the first of %s, which was imported into "
                             "table %s later; nothing was changed: give --replace for that file",
                             owner->path[0] != 0 ? owner->path : "a longer file", h->table->im->table);
        }
        owner->goes = owner->goes || one->goes;
        one->goes = one->goes && owner == one;
    }
    return 0;
}

/* Fails if deleting the rowids recorded for the import ONE could delete unrelated rows. SQLite may have
 * reused the rowids if the last row of ONE has changed, or if a later import recorded some of them, too. */
static int check_apart(const struct history *h, const struct earlier_list *all, const struct earlier *one,
                       struct error *e)
{
    const char *table = h->table->im->table;
    const json_t *row;
    json_t *results;
    bool keeps;

    TRY(earlier_keeps_rowids(h, one, &keeps, e));
    if (!keeps) {
        return unlocated(h, e);
    }
    TRY(import_statement(
        h->table->im, &results, e,
        "SELECT DISTINCT b.n FROM _import_rows AS a, _import_rows AS b WHERE a.tbl = %Q AND a.n = "
        "%d AND b.tbl = %Q AND b.n > a.n AND a.first <= b.last AND b.first <= a.last",
        table, one->number, table));
    int rv = 0;
    for (size_t i = 0; rv == 0 && (row = results_row(results, i)) != NULL; i++) {
        const struct earlier *other = entry_numbered(all, results_integer(row, 0));
        rv = other != NULL && !other->goes ? unlocated(h, e) : 0;
    }
    json_decref(results);
    return rv;
}

/* Deletes about DELETED_AT_ONCE imported rows in one transaction. RANGES is an array of their rowid ranges,
 * and *AT the index to start at. Also removes the deleted ranges from the table _import_rows. */
static int delete_some(const struct history *h, int64_t number, const json_t *ranges, size_t *at,
                       struct error *e)
{
    struct import *im = h->table->im;
    struct buf body = {.max = INSERT_BODY_MAX};
    json_t *results = NULL;
    const json_t *row;
    uint64_t rows = 0;
    int rv = 0;

    for (; rv == 0 && rows < DELETED_AT_ONCE && (row = results_row(ranges, *at)) != NULL; ++*at) {
        int64_t first = results_integer(row, 0), last = results_integer(row, 1);

        rows += (uint64_t)last - (uint64_t)first + 1;
        rv = insert_statement(
            &body, e,
            "DELETE FROM _import_rows WHERE tbl = %Q AND n = %d AND first = %d; DELETE FROM %w WHERE %s "
            "BETWEEN %d AND %d",
            im->table, number, first, im->table, h->facts.rowid, first, last);
    }
    if (rv == 0) {
        rv = import_ask(im, &body, &results, NULL, e);
    }
    im->replaced += results_changes(results);
    json_decref(results);
    buf_close(&body);
    return rv;
}

static int delete_rows(const struct history *h, const struct earlier *one, struct error *e)
{
    struct import *im = h->table->im;
    json_t *ranges = NULL;
    int rv =
        import_statement(im, &ranges, e, "SELECT first, last FROM _import_rows WHERE tbl = %Q AND n = %d",
                         im->table, one->number);

    reporter_note(im->reporter, "the rows that %s brought at %s UTC are replaced",
                  one->path[0] != 0 ? one->path : "this file", one->time);
    for (size_t at = 0; rv == 0 && results_row(ranges, at) != NULL;) {
        rv = delete_some(h, one->number, ranges, &at, e);
        reporter_step(im->reporter,
                      (struct reporter_step){.unit = "rows", .done = "deleted", .units = im->replaced});
    }
    reporter_end(im->reporter);
    json_decref(ranges);
    return rv;
}

/* Checks that it is safe to delete the rows of the earlier imports that --replace has selected. Appends to
 * the request BODY the SQL statements that record the start of the deletion. */
static int plan_deletion(struct history *h, const struct earlier_list *all, struct buf *body,
                         bool *ret_other_options, struct error *e)
{
    if (h->facts.rowid == NULL) {
        return unlocated(h, e);
    }
    TRY(destination_check_unreferenced(h->table, e));
    TRY(mark_owners(h, all, e));
    for (const struct earlier *one = all->entry; one < all->entry + all->count; one++) {
        if (one->goes) {
            *ret_other_options = *ret_other_options || earlier_has_other_options(h, one) || !one->described;
            TRY(check_apart(h, all, one, e));
            TRY(put_going(h, all, one, body, e));
        }
    }
    return 0;
}

/* Deletes the rows of the imports marked for --replace, after checking that all can be deleted. Their history
 * entries remain until the end, so that an interrupted command can be repeated. */
static int delete_going(struct history *h, const struct earlier_list *all, bool *ret_other_options,
                        struct error *e)
{
    struct buf body = {.max = INSERT_BODY_MAX};
    const struct earlier *end = all->entry + all->count;
    int rv = plan_deletion(h, all, &body, ret_other_options, e);

    if (rv == 0) {
        rv = import_ask(h->table->im, &body, NULL, NULL, e);
    }
    for (const struct earlier *one = all->entry; rv == 0 && one < end; one++) {
        rv = one->goes ? delete_rows(h, one, e) : 0;
    }
    buf_close(&body);
    return rv;
}

static bool has_undescribed(const struct earlier_list *all)
{
    for (size_t i = 0; i < all->count; i++) {
        if (!all->entry[i].described) {
            return true;
        }
    }
    return false;
}

int replace_rows(struct history *h, const struct earlier_list *all, struct earlier *longest, struct error *e)
{
    struct import *im = h->table->im;
    bool other_options = false;

    if (mark_going(h, all, longest)) {
        TRY(delete_going(h, all, &other_options, e));
        TRY(destination_look(h->table, &h->facts, e));
    } else if (has_undescribed(all)) {
        return unlocated(h, e);
    } else if (h->facts.has_rows) {
        reporter_note(im->reporter, "table %s has no rows of this file to replace: all its rows are added",
                      im->table);
    }
    if (other_options || !h->facts.has_rows) {
        TRY(destination_refit(h->table, h->from, e));
    }
    for (const struct earlier *one = all->entry; one < all->entry + all->count; one++) {
        if (one->goes) {
            TRY(import_statement(im, NULL, e, "DELETE FROM _imports WHERE tbl = %Q AND n = %d", im->table,
                                 one->number));
        }
    }
    return earlier_prepare(h, e);
}
