/* forget_api: applies the retention rules of one subject to all of its rows now. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "http/api/exchange.h"
#include "http/api/routes.h"
#include "http/data/call_sql.h"
#include "http/sql/sql_json.h"
#include "storage/stores/procedures.h"

enum { RULES_MAX = 200, SUBJECT_MAX = 1000, FORMS_MAX = 3, FAILURE_MAX = 200 };

/* Of each rule in turn: FINDING rows on a reader, some at a time, and CHANGING those, unless it is a dry run.
 * Then the same with the recorded changes of followed tables. */
enum forget_step { LISTING, FINDING, CHANGING };

struct forget_rule {
    char name[PROCEDURES_NAME_MAX + 1];
    uint64_t rows;
    char failed[FAILURE_MAX]; /* "": it did not */
};

struct forget_exchange {
    struct exchange x;
    enum forget_step step;
    char subject[SUBJECT_MAX];
    /* A column without a type keeps 42, '42' and x'3432' apart: the subject as each of them, text first. */
    struct value form[FORMS_MAX];
    unsigned forms;
    bool dry;
    struct forget_rule rule[RULES_MAX + 1]; /* behind the last: the recorded changes */
    unsigned count, at;                     /* AT is COUNT: at those changes */
    /* What the last answer has found, besides the rows that x.body names in JSON, if there are some. */
    bool more;
    int64_t position;
};

/* ---- questions ---- */

static void put_named(struct buf *command, const char *name, struct value v)
{
    command_put_parameter(command, name, strlen(name), &v);
}

/* The next question about the rule that it is at. */
static void put_step(struct forget_exchange *f, enum forget_step step)
{
    struct buf *command = &f->x.command;
    char sql[PROCEDURES_NAME_MAX + 40];
    bool is_rule = f->at < f->count;
    unsigned forms = is_rule ? f->forms : 1; /* recorded changes are compared as text */
    size_t n = (size_t)snprintf(sql, sizeof sql, "CALL \"%s%s%s\"", is_rule ? "rule:" : "changes.forget",
                                f->rule[f->at].name, step == FINDING ? ".ready" : "");

    f->step = step;
    buf_clear(command);
    if (step == CHANGING) {
        command_put_sql(command, COMMAND_SQL_EXECUTE, 0, 1);
        command_put_statement(command, sql, n, 2);
        put_named(command, "keys",
                  (struct value){.type = VALUE_TEXT, .bytes = cursor_of(f->x.body.data, f->x.body.len)});
        put_named(command, "forget", call_sql_number(1));
        return;
    }
    command_put_sql(command, COMMAND_SQL_QUERY, COMMAND_TRANSACTION, forms);
    for (unsigned i = 0; i < forms; i++) {
        command_put_statement(command, sql, n, f->more ? 2 : 1);
        put_named(command, "subject", f->form[i]);
        if (f->more) {
            put_named(command, "position", (struct value){.type = VALUE_INTEGER, .integer = f->position});
        }
    }
}

/* ---- answers ---- */

static int take_names(struct forget_exchange *f, struct cursor *body, struct error *e)
{
    while (result_next_row(body)) {
        struct value name = value_get(body);

        if (f->count == RULES_MAX) {
            return error_set(e, Q_INVALID, "there are more than %d confirmed rules with a subject",
                             RULES_MAX);
        }
        snprintf(f->rule[f->count++].name, sizeof f->rule[0].name, "%.*s", (int)cursor_left(&name.bytes),
                 (const char *)name.bytes.p);
    }
    return 0;
}

/* The columns of the one row of rule:NAME.ready. */
enum { FOUND_AT, FOUND_KEYS, FOUND_FORGET, FOUND_POSITION, FOUND_MORE, FOUND };

/* Adds the keys that one form of the subject has found to ALL. The next search begins where the first of them
 * has stopped. False: no memory. */
static bool take_found(struct forget_exchange *f, struct cursor *body, uint32_t columns, json_t *all)
{
    struct value v[FOUND] = {{.type = VALUE_NULL}};

    while (result_next_row(body)) {
        for (uint32_t i = 0; i < columns; i++) {
            v[i % FOUND] = value_get(body);
        }
    }
    if (v[FOUND_MORE].integer != 0 && (!f->more || v[FOUND_POSITION].integer < f->position)) {
        f->more = true;
        f->position = v[FOUND_POSITION].integer;
    }
    if (v[FOUND_AT].type != VALUE_INTEGER) {
        return true;
    }
    json_t *keys =
        json_loadb((const char *)v[FOUND_KEYS].bytes.p, cursor_left(&v[FOUND_KEYS].bytes), 0, NULL);
    bool taken = json_array_extend(all, keys) == 0;
    json_decref(keys);
    return taken;
}

/* Of ALL, each row up to the position once: it is counted, or x.body names it. False: no memory. */
static bool choose_rows(struct forget_exchange *f, const json_t *all)
{
    json_t *seen = json_object(), *chosen = json_array(), *key;
    bool good = seen != NULL && chosen != NULL;
    size_t i;

    json_array_foreach(all, i, key)
    {
        json_int_t rowid = json_integer_value(json_is_array(key) ? json_array_get(key, 0) : key);
        const char *bytes = (const char *)&rowid;

        if (good && (!f->more || rowid <= f->position) &&
            json_object_getn(seen, bytes, sizeof rowid) == NULL) {
            good = json_object_setn_nocheck(seen, bytes, sizeof rowid, key) == 0 &&
                   json_array_append(chosen, key) == 0;
        }
    }
    if (f->dry) {
        f->rule[f->at].rows += json_array_size(chosen);
    } else if (good && json_array_size(chosen) > 0) {
        char *text = json_dumps(chosen, JSON_COMPACT);

        good = text != NULL;
        buf_put_text(&f->x.body, good ? text : "");
        free(text);
    }
    json_decref(seen);
    json_decref(chosen);
    return good;
}

/* The rule ends here, and the next one follows. It is no failure that there is no table, as no rule was ever
 * made, or no table followed. */
static void take_failure(struct forget_exchange *f, const struct cursor *why)
{
    char *failed = f->rule[f->at].failed;
    struct error e;

    statement_error(&e, *why);
    snprintf(failed, FAILURE_MAX, "%.*s", (int)cursor_left(why), (const char *)why->p);
    if (f->step == LISTING || (f->at == f->count && e.reason == Q_NOT_FOUND)) {
        failed[0] = '\0';
    }
    f->more = false;
}

static int render(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct forget_exchange *f = (struct forget_exchange *)x;
    json_t *found = json_array();
    struct result_sql item;
    struct cursor body;
    bool has_memory = found != NULL;
    int rc = result_open(result, n, RESULT_SQL, &body, e);

    buf_clear(&x->body);
    f->more = f->more && f->step == CHANGING;
    while (rc == 0 && result_next_item(&body, &item)) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            take_failure(f, &item.text);
            json_array_clear(found);
            break;
        }
        if (item.item == RESULT_WRITE) {
            f->rule[f->at].rows += item.rows_affected;
        } else if (item.item == RESULT_ROWS && f->step == LISTING) {
            rc = take_names(f, &body, e);
        } else if (item.item == RESULT_ROWS) {
            has_memory = take_found(f, &body, item.columns, found) && has_memory;
        }
    }
    if (rc == 0 && (!has_memory || !choose_rows(f, found))) {
        rc = error_set(e, Q_NOMEM, "out of memory for the rows of a rule");
    }
    json_decref(found);
    return rc == 0 ? buf_check(&x->body, "the rows of a rule", e) : rc;
}

static bool goes_on(struct exchange *x)
{
    struct forget_exchange *f = (struct forget_exchange *)x;

    if (http_client_left(x->http)) {
        return false;
    }
    if (f->step == FINDING && f->x.body.len > 0) {
        put_step(f, CHANGING);
    } else {
        f->at += f->step != LISTING && !f->more;
        if (f->at > f->count || f->count == 0) {
            return false;
        }
        put_step(f, FINDING);
    }
    exchange_submit(x);
    return true;
}

/* Appends which rules failed and why; nothing if none did. */
static void tell_failures(const struct forget_exchange *f, struct buf *text)
{
    for (unsigned i = 0; i <= f->count; i++) {
        const struct forget_rule *rule = &f->rule[i];

        if (rule->failed[0] != '\0') {
            buf_printf(text, "%s%s: %s; ", i < f->count ? "rule " : "recorded changes", rule->name,
                       rule->failed);
        }
    }
    if (text->len > 0) {
        buf_printf(text, "all other rules %s. Add each failed rule again, or delete it, and repeat this",
                   f->dry ? "would be applied" : "were applied");
    }
}

static void forget_api_finish(struct exchange *x, const struct replica_answer *answer)
{
    struct forget_exchange *f = (struct forget_exchange *)x;
    struct json *j = exchange_begin_json(x);
    struct buf failures = {.max = SIZE_MAX};
    uint64_t rows = f->rule[f->count].rows;

    tell_failures(f, &failures);
    bool failed = failures.len > 0 || failures.failed != Q_OK;
    if (failed) {
        js_put_text(j, "error", failures.data, failures.len);
        js_put_string(j, "reason", error_name(Q_INVALID));
    }
    buf_close(&failures);
    js_put_array(j, "rules");
    for (unsigned i = 0; i < f->count; i++) {
        js_begin_object(j);
        js_put_string(j, "name", f->rule[i].name);
        js_put_unsigned(j, "rows", f->rule[i].rows);
        if (f->rule[i].failed[0] != '\0') {
            js_put_string(j, "error", f->rule[i].failed);
        }
        js_end_object(j);
        rows += f->rule[i].rows;
    }
    js_end_array(j);
    js_put_unsigned(j, "changes", f->rule[f->count].rows);
    js_put_bool(j, "found", rows > 0);
    js_put_unsigned(j, "index", answer->index);
    exchange_respond(x, failed ? 400 : 200);
}

/* ---- the request ---- */

/* Appends a JSON number as text, and nothing for other values. */
static void put_number(struct buf *text, const json_t *number)
{
    struct json j;

    js_init(&j, text, false);
    if (json_is_integer(number)) {
        js_integer(&j, json_integer_value(number));
    } else if (json_is_real(number)) {
        js_real(&j, json_real_value(number));
    }
}

/* The subject is a number only if it is written as that number is: 042 and 4.2e1 are other subjects than 42.
 */
static void set_subject(struct forget_exchange *f, const struct buf *subject)
{
    json_t *number = json_loadb((const char *)subject->data, subject->len, JSON_DECODE_ANY, NULL);
    struct cursor bytes = cursor_of(memcpy(f->subject, subject->data, subject->len), subject->len);
    struct buf text = {.max = SUBJECT_MAX};

    f->form[f->forms++] = (struct value){.type = VALUE_TEXT, .bytes = bytes};
    f->form[f->forms++] = (struct value){.type = VALUE_BLOB, .bytes = bytes};
    put_number(&text, number);
    if (text.len == subject->len && memcmp(text.data, subject->data, text.len) == 0) {
        sql_json_scalar(number, &f->form[f->forms++]);
    }
    buf_close(&text);
    json_decref(number);
}

/* {"subject":TEXT or NUMBER, "dry_run":BOOLEAN} */
static int read_body(struct forget_exchange *f, struct error *e)
{
    size_t n;
    const void *body = http_body(f->x.http, &n);
    json_t *root = n > 0 ? json_loadb(body, n, JSON_REJECT_DUPLICATES, NULL) : NULL;
    const json_t *given = json_object_get(root, "subject"), *dry = json_object_get(root, "dry_run");
    struct buf subject = {.max = SUBJECT_MAX};
    int rc = 0;

    f->dry = json_is_true(dry);
    buf_put_bytes(&subject, json_string_value(given), json_string_length(given));
    put_number(&subject, given);
    if (subject.len == 0 || subject.failed != Q_OK || (dry != NULL && !json_is_boolean(dry))) {
        rc = error_set(e, Q_INVALID,
                       "the body must be {\"subject\":TEXT}, with 1 to %d bytes of text or a number, and "
                       "\"dry_run\":true to count only",
                       SUBJECT_MAX);
    } else {
        set_subject(f, &subject);
    }
    buf_close(&subject);
    json_decref(root);
    return rc;
}

void forget_api_forget(void *ctx, struct http_request *r)
{
    static const char rules[] =
        "SELECT r.name FROM stored_rules r JOIN stored_jobs j ON j.name = 'rule:' || r.name"
        " WHERE r.subject IS NOT NULL ORDER BY r.name";
    struct forget_exchange *f = exchange_new(sizeof *f, ctx, r, EXCHANGE_JSON);
    struct error e;

    if (f == NULL) {
        return;
    }
    if (read_body(f, &e) != 0) {
        exchange_refuse(&f->x, &e);
        return;
    }
    f->x.render = render;
    f->x.finish = forget_api_finish;
    f->x.goes_on = goes_on;
    f->x.unkeyed = true; /* repeating it is harmless */
    call_sql_put(&f->x.command, COMMAND_SQL_QUERY, rules, NULL, 0);
    exchange_submit(&f->x);
}
