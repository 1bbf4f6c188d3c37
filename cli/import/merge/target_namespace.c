/* Merges an imported file into a key-value namespace, by implementing target.h. Two values are equal if they
 * have the same bytes or parse to the same JSON. If both are JSON objects, the report of differences lists
 * their members as it would list a table's columns. */
#include <inttypes.h>
#include <string.h>

#include "cli/import/merge/target.h"
#include "cli/import/writing/key_forms.h"
#include "clients/c/memory.h"
#include "storage/command/command.h"

struct entries {
    /* This member must be first, because the target's callbacks cast its pointer to the enclosing struct. */
    struct target target;
    const char *field;
    int ttl_at;
    struct buf key; /* The key, including its prefix, that was built for the most recent record. */
    struct former_keys former;
};

/* Builds in x->key the key under which RECORD is stored: the user's key prefix and a slash, if there is a
 * prefix, and then the record's key field. */
static int survey(struct target *t, const struct record *record, struct error *e)
{
    struct entries *x = (struct entries *)t;
    char number[FIELDS_NUMBER_MAX];
    const struct insert_value *value;
    size_t len;

    TRY(fields_key(record, x->field, &value, e));
    TRY(former_keys_of_namespace(&x->former, t->im, t->prefix, record, &value, e));
    const char *key = fields_text(value, number, &len);
    buf_clear(&x->key);
    if (t->prefix != NULL) {
        buf_printf(&x->key, "%s/", t->prefix);
    }
    buf_put_bytes(&x->key, key, len);
    return x->key.len > 0 && x->key.failed == Q_OK
               ? 0
               : error_set(e, Q_INVALID, "line %" PRIu64 ": a key has 1 to %d bytes", record->line,
                           KV_KEY_MAX);
}

static int put_given(struct target *t, const struct record *record, struct insert *rows, struct error *e)
{
    const struct entries *x = (const struct entries *)t;
    struct insert_value former = {.type = INSERT_NULL};
    int rv = survey(t, record, e);

    if (t->takes_former && record->former != NULL) {
        former = (struct insert_value){
            .type = INSERT_TEXT, .text = record->former->text, .len = record->former->text_len};
    }
    if (rv == 0) {
        insert_add_text(rows, (const char *)x->key.data, x->key.len);
        insert_add_text(rows, record->text, record->text_len);
        insert_add_value(rows, &former);
    }
    return rv;
}

/* Builds two SELECTs: one compares the imported file's entries with the stored ones, and one lists the stored
 * keys. The first returns the file's value only if it differs from the stored one, and otherwise NULL. A
 * stored value that differs only by the date format of release 0.2 counts as equal. */
static void put_selects(struct target *t, struct buf *before, struct buf *behind, struct buf *keys)
{
    buf_put_text(
        before,
        "SELECT hex(given.column2), given.column2, CAST(here.version AS TEXT), iif(CAST(here.value "
        "AS BLOB) <> "
        "CAST(given.column3 AS BLOB) AND CAST(here.value AS BLOB) IS NOT CAST(given.column4 AS BLOB), "
        "given.column3, NULL), CAST(nullif(CAST(here.value AS BLOB), "
        "CAST(given.column3 AS BLOB)) AS TEXT) FROM (");
    insert_format(behind,
                  ") AS given LEFT JOIN quorate_kv AS here ON here.ns = %Q AND here.key = CAST(given.column2 "
                  "AS BLOB) ORDER BY given.column1",
                  t->name);
    insert_format(keys, "SELECT hex(key), CAST(key AS TEXT) FROM quorate_kv WHERE ns = %Q", t->name);
    /* Select the keys that begin with "prefix/". They sort before "prefix0", as '0' follows '/' in ASCII. */
    if (t->prefix != NULL) {
        insert_format(keys, " AND key >= CAST(%Q || '/' AS BLOB) AND key < CAST(%Q || '0' AS BLOB)",
                      t->prefix, t->prefix);
    }
}

/* Parses TEXT; returns NULL if it is not JSON. Clears *IS_EXACT if different values could parse as equal:
 * integers beyond 64 bits, and bytes that are not UTF-8, which the node sends as U+FFFD. */
static json_t *target_namespace_parse(const json_t *text, bool *is_exact)
{
    const char *p = json_string_value(text);
    size_t n = json_string_length(text), flags = JSON_DECODE_ANY | JSON_ALLOW_NUL;
    json_t *value = json_loadb(p, n, flags, NULL);

    *is_exact = *is_exact && value != NULL && memmem(p, n, "\xef\xbf\xbd", 3) == NULL;
    return value != NULL ? value : json_loadb(p, n, flags | JSON_DECODE_INT_AS_REAL, NULL);
}

/* Appends to NAMES the member names of the JSON object A that the object B lacks. If ALL is true, also
 * appends those whose values differ. */
static void add_members(json_t *names, json_t *a, const json_t *b, bool all)
{
    for (void *at = json_object_iter(a); at != NULL && json_is_object(b); at = json_object_iter_next(a, at)) {
        const json_t *other = json_object_get(b, json_object_iter_key(at));

        if (other == NULL || (all && !json_equal(json_object_iter_value(at), other))) {
            done_or_end(json_array_append_new(names, json_string(json_object_iter_key(at))) == 0);
        }
    }
}

static void read_difference(const struct target *t, const json_t *row, size_t at,
                            struct target_difference *ret_difference)
{
    struct target_difference d = {.columns = memory_or_end(json_array())};
    bool is_exact = true;

    if (json_is_string(json_array_get(row, at))) {
        json_t *file = target_namespace_parse(json_array_get(row, at), &is_exact),
               *cluster = target_namespace_parse(json_array_get(row, at + 1), &is_exact);

        d.differs = !is_exact || !json_equal(file, cluster);
        add_members(d.columns, file, cluster, true);
        add_members(d.columns, cluster, file, false);
        if (t->time != NULL) {
            d.file_time = json_incref(json_object_get(file, t->time));
            d.cluster_time = json_incref(json_object_get(cluster, t->time));
        }
        json_decref(file);
        json_decref(cluster);
    }
    *ret_difference = d;
}

static int write_entry(struct target *t, const struct record *record, const char *guard, struct error *e)
{
    const struct entries *x = (const struct entries *)t;
    struct import_put put = {.input_bytes = record->bytes,
                             .ttl_ms = x->ttl_at >= 0 ? (uint64_t)record->values[x->ttl_at].integer : 0};

    if (guard == NULL || t->time != NULL) {
        snprintf(put.condition, sizeof put.condition,
                 guard == NULL ? "If-None-Match: *" : "If-Match: \"%.*s\"", 20, guard);
    }
    TRY(survey(t, record, e));
    return import_put(t->im, x->key.data, x->key.len, record->text, record->text_len, &put, e);
}

static int target_namespace_flush(struct target *t, struct error *e)
{
    return import_drain(t->im, e);
}

static void entries_free(struct target *t)
{
    buf_close(&((struct entries *)t)->key);
    free(t);
}

struct target *target_open_namespace(struct import *im, const char *prefix, const char *key, int ttl_at,
                                     const char *time)
{
    struct entries *x = memory_or_end(calloc(1, sizeof *x));

    x->target = (struct target){.im = im,
                                .kind = "namespace",
                                .name = im->ns,
                                .prefix = prefix,
                                .time = time,
                                .key_count = 1,
                                .survey = survey,
                                .put_selects = put_selects,
                                .put_given = put_given,
                                .read_difference = read_difference,
                                .write = write_entry,
                                .flush = target_namespace_flush,
                                .free = entries_free};
    x->field = key;
    x->ttl_at = ttl_at;
    buf_init(&x->key, KV_KEY_MAX);
    return &x->target;
}
