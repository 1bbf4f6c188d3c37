#include "cli/import/writing/key_forms.h"

#include <inttypes.h>
#include <math.h>
#include <xxhash.h>

#include "base/quote.h"
#include "cli/import/records/quoting.h"
#include "clients/c/memory.h"

enum { FORMS_KEPT = 1 << 19 };

/* ---- row keys with dates as release 0.2 formatted them ---- */

/* IS_FORMER is an SQL condition that detects keys written by release 0.2. It is true if the column k contains
 * a date that is not formatted like 2024-03-05T10:00:00.000Z. */
#define DAY_PATTERN "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]"
#define IS_FORMER                                                                                            \
    "(k GLOB '*" DAY_PATTERN "T??:??:??[Z+-]*' OR k GLOB '*" DAY_PATTERN "T??:??:??.???[0-9+-]*' OR "        \
    "k GLOB '*" DAY_PATTERN "*' AND k NOT GLOB '*" DAY_PATTERN "T??:??:??.???Z*')"

static const struct insert_value *former_of(const struct record *record, const struct insert_value *value)
{
    return record_former_value(record, (unsigned)(value - record->values));
}

/* Asks the cluster whether any key has a date as release 0.2 formatted it, and caches the answer in K. The
 * buffer KEYS holds a SELECT that returns the keys in a column named k. Closes that buffer. */
static int ask_for_former(struct former_keys *k, struct import *im, struct buf *keys, const char *kind,
                          const char *name, struct error *e)
{
    json_t *results = NULL;

    int rv = import_statement(im, &results, e, "SELECT 1 FROM (%s) WHERE " IS_FORMER " LIMIT 1",
                              insert_end_text(keys));
    k->is_known = rv == 0;
    k->has = results_row(results, 0) != NULL;
    if (k->has) {
        reporter_note(im->reporter,
                      "%s %s has keys with dates as release 0.2 wrote them: dates in keys keep that form",
                      kind, name);
    }
    json_decref(results);
    buf_close(keys);
    return rv;
}

int former_keys_of_table(struct former_keys *k, struct import *im, const char *table, const char *column,
                         const struct record *record, const struct insert_value **value, struct error *e)
{
    const struct insert_value *former = former_of(record, *value);
    struct buf keys = {.max = SIZE_MAX};
    int rv = 0;

    if (former != NULL && !k->is_known) {
        insert_format(&keys, "SELECT %w AS k FROM %w", column, table);
        rv = ask_for_former(k, im, &keys, "table", table, e);
    }
    *value = former != NULL && k->has ? former : *value;
    return rv;
}

int former_keys_of_namespace(struct former_keys *k, struct import *im, const char *prefix,
                             const struct record *record, const struct insert_value **value, struct error *e)
{
    const struct insert_value *former = former_of(record, *value);
    struct buf keys = {.max = SIZE_MAX};
    int rv = 0;

    if (former != NULL && !k->is_known && im->ns_has_entries) {
        insert_format(&keys, "SELECT CAST(key AS TEXT) AS k FROM quorate_kv WHERE ns = %Q", im->ns);
        if (prefix != NULL) {
            insert_format(&keys, " AND instr(k, %Q || '/') = 1", prefix);
        }
        rv = ask_for_former(k, im, &keys, "namespace", im->ns, e);
    }
    *value = former != NULL && k->has ? former : *value;
    return rv;
}

/* ---- keys of several types ---- */

void key_forms_close(struct key_forms *k)
{
    seen_close(&k->keys);
    seen_close(&k->with_forms);
}

int key_forms_check(struct key_forms *k, const struct record *record, const char *name, bool as_text,
                    struct error *e)
{
    const struct insert_value *v = fields_value_of(record, name);
    char number[FIELDS_NUMBER_MAX], shown[QUOTING_EXCERPT_MAX];
    size_t len;

    if (v == NULL || record->forms == NULL) {
        return 0;
    }
    const char *text = fields_text(v, number, &len);
    /* The keys 1 and "1" count as different only in the field _id, where MongoDB distinguishes them. */
    bool is_number = v->text == NULL && strcmp(name, "_id") == 0;
    uint32_t form = record->forms[v - record->values] * 2 + is_number;
    uint64_t key = XXH3_64bits_withSeed(text, len, as_text ? 0 : v->type), with_form = key + form;

    k->first = k->keys.count == 0 ? form : k->first;
    if (seen_has(&k->keys, &key, sizeof key) && !seen_has(&k->with_forms, &with_form, sizeof with_form)) {
        return error_set(e, Q_INVALID,
                         "line %" PRIu64 " has the key %s, which another line has with another type: one "
                         "would replace the other (--plain-json keeps $oid and text apart)",
                         record->line, quoting_excerpt(text, len, shown));
    }
    if (k->keys.count < (form == k->first ? FORMS_KEPT : 2 * FORMS_KEPT)) {
        seen_add(&k->keys, &key, sizeof key);
        seen_add(&k->with_forms, &with_form, sizeof with_form);
    }
    return 0;
}

int key_forms_check_spelling(struct key_forms *k, const struct insert_value *key, uint64_t line,
                             const char *name, struct error *e)
{
    char shown[QUOTING_EXCERPT_MAX];

    if (key->type != INSERT_INTEGER && key->type != INSERT_REAL) {
        return 0;
    }
    /* SQLite takes 250.0 for the key 250. */
    bool is_whole = key->type == INSERT_REAL && fabs(key->real) < 0x1p63 && key->real == trunc(key->real);
    int64_t whole = is_whole ? (int64_t)key->real : key->integer;
    uint64_t number = is_whole || key->type == INSERT_INTEGER ? XXH3_64bits(&whole, sizeof whole)
                                                              : XXH3_64bits(&key->real, sizeof key->real);
    uint64_t spelled = XXH3_64bits_withSeed(key->text, key->len, number);

    if (seen_has(&k->keys, &number, sizeof number) && !seen_has(&k->with_forms, &spelled, sizeof spelled)) {
        return error_set(
            e, Q_INVALID,
            "line %" PRIu64 " has the key %s, and an earlier line has the same number in another "
            "spelling, so nothing was imported: give --type %s=text to keep both, or --type %s=real "
            "if one replaces the other",
            line, quoting_excerpt(key->text, key->len, shown), quote_word(name).text, quote_word(name).text);
    }
    if (k->keys.count < (size_t)2 * FORMS_KEPT) {
        seen_add(&k->keys, &number, sizeof number);
        seen_add(&k->with_forms, &spelled, sizeof spelled);
    }
    return 0;
}
