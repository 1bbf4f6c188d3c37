/* call_api: procedures (storage/stores/procedures.h) over HTTP, and what is made of them: rules, changes, the
 * audit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/data/call_sql.h"
#include "http/sql/result_json.h"
#include "storage/command/abilities.h"
#include "storage/command/batch.h"
#include "storage/stores/procedures.h"
#include "storage/stores/stores.h"

/* The ETag of a row of the table of procedures, without its quotes. */
#define ETAG_SQL "content_id(quote(parameters) || body)"

enum {
    EVENTS_RETRY_MS = 100,             /* until a client connects again */
    EVENTS_WAIT_US = 20 * 1000 * 1000, /* for an event, unless the client says for how long */
};

struct call_exchange {
    struct exchange x;
    bool several;                        /* the answer has a result for each call */
    bool changes;                        /* the rows are those of changes.read, from FROM on */
    uint64_t from;                       /* 0: the procedure knows */
    bool events;                         /* they are sent as server-sent events */
    char asked[PROCEDURES_NAME_MAX + 1]; /* of render_list: the procedure whose text is asked for; "": all */
    unsigned
        answer; /* of an administrative command: which result is the answer; the others are only to succeed */
    struct error failed; /* a statement did, and nothing was done */
    unsigned failed_at;  /* which one, from 0 */
    bool adds_rule;      /* the call is of rule.add */
    bool conditional;    /* a conflict is that of If-Match or If-None-Match */
    char etag[ETAG_MAX]; /* of the procedure that was put or asked for; "": none was */
    uint64_t rows;       /* of the answer */
    /* With `wait`: a call that finds nothing is made again when NAME.ready says so. */
    char name[PROCEDURES_NAME_MAX + 1];
    enum read_level level;
    uint64_t until_us; /* 0: it does not wait */
    bool asks;         /* NAME.ready was called */
    uint64_t ready_ms; /* what it said; UINT64_MAX: nobody knows */
    bool in_vain;      /* a call found nothing although it said so: the next one is not made at once */
};

/* ---- answers ---- */

/* That rule.add writes. Release 0.2 answers with their number. */
enum { RULE_PROCEDURES = 4 };

static uint64_t put_rows(struct json *j, struct cursor *body, const struct result_sql *item)
{
    uint64_t rows = 0;

    js_put_array(j, "rows");
    while (item->item == RESULT_ROWS && result_next_row(body)) {
        struct cursor column = item->column;

        rows++;
        js_begin_object(j);
        for (uint32_t i = 0; i < item->columns; i++) {
            struct cursor name = cursor_blob(&column);
            struct value v = value_get(body);

            cursor_blob(&column); /* the declared type */
            js_key_bytes(j, name.p, cursor_left(&name));
            result_json_value(j, &v);
        }
        js_end_object(j);
    }
    js_end_array(j);
    if (item->item == RESULT_WRITE) {
        js_put_unsigned(j, "changed", item->rows_affected);
        rows++;
    }
    return rows;
}

/* Columns: position, at, body; the last is a JSON object, whose members come after the others. Returns the
 * position. */
static int64_t put_change(struct json *j, struct cursor *body)
{
    static const char op[] = "{\"op\":";
    struct value position = value_get(body), at = value_get(body), change = value_get(body);
    size_t n = cursor_left(&change.bytes);

    js_begin_object(j);
    js_put_unsigned(j, "position", (uint64_t)position.integer);
    js_put_unsigned(j, "at", (uint64_t)at.integer);
    if (n > sizeof op - 1 && memcmp(change.bytes.p, op, sizeof op - 1) == 0) { /* without its brackets */
        buf_put_u8(j->out, ',');
        buf_put_bytes(j->out, change.bytes.p + 1, n - 2);
    }
    js_end_object(j);
    return position.integer;
}

static uint64_t put_changes(struct json *j, struct cursor *body, const struct result_sql *item, uint64_t next)
{
    uint64_t rows = 0;

    js_put_array(j, "changes");
    for (; item->item == RESULT_ROWS && item->columns == 3 && result_next_row(body); rows++) {
        next = (uint64_t)put_change(j, body) + 1;
    }
    js_end_array(j);
    js_put_unsigned(j, "next", next);
    return rows;
}

/* ---- the list of procedures ---- */

enum { NAME, PARAMETERS, BODY, EVERY, RAN_AT, ERROR, KEYS };

/* V: of a procedure, up to what is known of it. JOBS says the rest: rows of its name and what is behind BODY.
 * The object stays open. */
static void put_procedure(struct json *j, struct value v[KEYS], bool with_body, struct cursor jobs)
{
    static const char *const keys[] = {"name", "parameters", "body", "every", "ran_at", "error"};
    const struct cursor *name = &v[NAME].bytes;

    for (bool found = false; !found && result_next_row(&jobs);) {
        struct value of = value_get(&jobs);

        found = cursor_left(&of.bytes) == cursor_left(name) &&
                memcmp(of.bytes.p, name->p, cursor_left(name)) == 0;
        for (unsigned i = EVERY; i < KEYS; i++) {
            struct value one = value_get(&jobs);
            v[i] = found && v[i].type == VALUE_NULL ? one : v[i];
        }
    }
    js_begin_object(j);
    for (unsigned i = 0; i < KEYS; i++) {
        if (i != BODY || with_body) {
            js_key(j, keys[i]);
            result_json_value(j, &v[i]);
        }
    }
}

static struct value text_of(const struct stores_text *text)
{
    return (struct value){.type = VALUE_TEXT, .bytes = cursor_of(text->p, text->n)};
}

static unsigned put_stores(struct json *j, const char *asked, struct cursor jobs)
{
    struct stores_procedure one;
    unsigned count = 0;

    for (unsigned i = 0; stores_procedure(i, &one); i++) {
        struct value v[KEYS] = {text_of(&one.name), text_of(&one.parameters)};

        if (one.every.p != NULL) {
            v[EVERY] = text_of(&one.every);
        }
        if (*asked == '\0' || (strlen(asked) == one.name.n && memcmp(asked, one.name.p, one.name.n) == 0)) {
            put_procedure(j, v, false, jobs);
            if (*asked != '\0') {
                js_put_text(j, "body", one.body.p, one.body.n);
            }
            js_end_object(j);
            count++;
        }
    }
    return count;
}

static void skip_rows(struct cursor *body, uint32_t columns)
{
    while (result_next_row(body)) {
        for (uint32_t i = 0; i < columns; i++) {
            value_get(body);
        }
    }
}

/* Takes the value of ETAG_SQL out of ROW, for the answer and as a header. */
static void put_etag(struct json *j, struct cursor *row, char ret_tag[ETAG_MAX])
{
    struct value tag = value_get(row);

    js_put_text(j, "etag", tag.bytes.p, cursor_left(&tag.bytes));
    snprintf(ret_tag, ETAG_MAX, "\"%.*s\"", (int)cursor_left(&tag.bytes), (const char *)tag.bytes.p);
}

/* First the jobs; then the procedures, whose columns are name, parameters and, for one that is asked for by
 * its name, body and ETag. */
static int render_list(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    struct result_sql item;
    struct json *j = exchange_begin_json(x);
    struct cursor body;
    unsigned count = 0;
    int rc = result_open(result, n, RESULT_SQL, &body, e);

    if (rc != 0) {
        return rc;
    }
    js_put_array(j, "procedures");
    /* A failure: there is no table, as no procedure was ever made, or given an interval. */
    struct cursor jobs = cursor_of(NULL, 0);
    if (result_next_item(&body, &item) && item.item == RESULT_ROWS) {
        jobs = body;
        skip_rows(&body, item.columns);
    }
    while (result_next_item(&body, &item) && item.item == RESULT_ROWS) {
        for (; result_next_row(&body); count++) {
            struct value v[KEYS] = {{.type = VALUE_NULL}};

            for (uint32_t i = 0; i < item.columns && i <= BODY; i++) {
                v[i] = value_get(&body);
            }
            put_procedure(j, v, item.columns > BODY, jobs);
            if (item.columns > BODY) {
                put_etag(j, &body, c->etag);
            }
            js_end_object(j);
        }
    }
    count += put_stores(j, c->asked, jobs);
    js_end_array(j);
    return count > 0 || *c->asked == '\0'
               ? 0
               : error_set(e, Q_NOT_FOUND, "there is no procedure \"%s\"", c->asked);
}

/* ---- failures ---- */

/* The rule.add of older rules refuses newer parameters in the words of its release, which name no cause. */
static void explain_new_parameters(struct call_exchange *c)
{
    static const char confirm[] = "\"confirm\"", every[] = "\"every\"";
    size_t n, len = strlen(c->failed.text);
    const void *body = http_body(c->x.http, &n);

    if (c->adds_rule && c->failed.reason == Q_INVALID && n > 0 &&
        !rules_have(replica_next_rules(c->x.api->config.replica), ABILITY_CORRECTED_STORES) &&
        (memmem(body, n, confirm, sizeof confirm - 1) != NULL ||
         memmem(body, n, every, sizeof every - 1) != NULL)) {
        snprintf(c->failed.text + len, sizeof c->failed.text - len,
                 " (confirm and every are refused until all members are upgraded: see rules_wait_for_member "
                 "in /status)");
    }
}

/* Whether the call is of a store's procedure that the rules in force lack. */
static bool is_too_new(const struct call_exchange *c)
{
    uint8_t rules = replica_next_rules(c->x.api->config.replica);
    struct stores_procedure one;

    return stores_find(c->name, strlen(c->name), &one) &&
           !stores_find_by_rules(c->name, strlen(c->name), rules, &one);
}

/* Each entry of the log is executed as all members know it. */
static int call_api_fail(struct call_exchange *c, const struct result_sql *item, struct error *e)
{
    struct error why;

    statement_error(&c->failed, item->text);
    explain_new_parameters(c);
    c->x.tags = false;
    why = c->failed;
    bool too_new = why.reason == Q_NOT_FOUND && is_too_new(c);
    why.reason = too_new ? REASON_UNKNOWN_CALL : why.reason;
    return call_sql_explain(&why, too_new ? c->name : "procedures") == Q_BUSY ? error_copy(e, &why) : 0;
}

/* The changes that the client asks for are gone: it must read the table again. The number of the refusal is
 * the position to go on from. Pages that only look at changes get the reset as one of these, too. */
static void put_reset(struct call_exchange *c)
{
    long long last = (long long)c->failed.number - 1;
    unsigned long long at = env_wall_ms(c->x.api->config.env);

    for (unsigned i = 0; i < 2; i++) {
        buf_printf(&c->x.body, "%sdata: {\"position\":%lld,\"at\":%llu,\"op\":\"reset\"}\nid: %lld\n\n",
                   i == 0 ? "event: reset\n" : "", last, at, last);
    }
}

/* An answer has what is there; the client then connects again, and says which event was the last. */
static int render_events(struct call_exchange *c, struct cursor *body, struct error *e)
{
    struct buf *out = &c->x.body;
    struct result_sql item;

    buf_printf(out, "retry: %d\n\n", EVENTS_RETRY_MS);
    if (!result_next_item(body, &item)) {
        return 0;
    }
    if (item.item == RESULT_STATEMENT_ERROR) {
        return call_api_fail(c, &item, e);
    }
    for (; item.item == RESULT_ROWS && item.columns == 3 && result_next_row(body); c->rows++) {
        buf_printf(out, "data: ");
        js_init(&c->x.json, out, false);
        int64_t position = put_change(&c->x.json, body);
        buf_printf(out, "\nid: %lld\n\n", (long long)position);
    }
    return body->bad ? error_set(e, Q_CORRUPT, "the result does not follow its format") : 0;
}

static int render(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    struct result_sql item;
    struct cursor body;
    int rc = result_open(result, n, RESULT_SQL, &body, e);

    if (rc != 0) {
        return rc;
    }
    c->rows = 0;
    if (c->events) {
        return render_events(c, &body, e);
    }
    struct json *j = exchange_begin_json(x);
    if (c->several) {
        js_put_array(j, "results");
    }
    for (unsigned i = 0; result_next_item(&body, &item); i++) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            c->failed_at = i;
            return call_api_fail(c, &item, e);
        }
        if (c->several) {
            js_begin_object(j);
        }
        if (c->several || i == c->answer) {
            c->rows += c->changes ? put_changes(j, &body, &item, c->from) : put_rows(j, &body, &item);
            if (c->adds_rule && item.item == RESULT_ROWS) {
                js_put_unsigned(j, "changed", RULE_PROCEDURES);
            }
        } else if (item.item == RESULT_ROWS) {
            if (i > c->answer && result_next_row(&body)) { /* of put_definition() */
                put_etag(j, &body, c->etag);
            }
            skip_rows(&body, item.columns);
        }
        if (c->several) {
            js_end_object(j);
        }
    }
    if (c->several) {
        js_end_array(j);
    }
    return body.bad ? error_set(e, Q_CORRUPT, "the result does not follow its format") : 0;
}

static void respond_failed(struct call_exchange *c)
{
    const struct call_refusal *refusal = call_sql_refusal(&c->failed);
    struct json *j = exchange_begin_json(&c->x);

    call_sql_explain(&c->failed, "procedures");
    if (c->conditional && c->failed.code == Q_CONFLICT) {
        c->failed.reason = REASON_CONDITION_FAILED;
    }
    refusal_put(c->x.http, j, &c->failed);
    if (refusal != NULL) {
        js_put_string(j, "code", refusal->name);
    }
    if (c->several) {
        js_put_unsigned(j, "element", c->failed_at);
    }
    /* Without a refusal, reading changes fails only for what may pass, such as lack of time. */
    int status = refusal != NULL ? refusal->status : c->events ? 503 : 400;
    exchange_respond(&c->x, c->conditional && c->failed.code == Q_CONFLICT ? 412 : status);
}

static void call_api_finish(struct exchange *x, const struct replica_answer *answer)
{
    struct call_exchange *c = (struct call_exchange *)x;

    const struct call_refusal *refusal = call_sql_refusal(&c->failed);

    if (c->events && refusal != NULL && refusal->status == 410) {
        put_reset(c);
    } else if (c->failed.code != Q_OK) {
        respond_failed(c);
        return;
    }
    if (c->events) {
        http_set_header(x->http, "Cache-Control", "no-store");
        http_respond(x->http, 200, HTTP_EVENTS, &x->body);
        return;
    }
    if (exchange_fails_match(x, c->etag)) {
        return;
    }
    if (c->etag[0] != '\0') {
        http_set_header(x->http, "ETag", c->etag);
    }
    js_put_unsigned(&x->json, "index", answer->index);
    exchange_respond(x, 200);
}

/* ---- waiting for something to find ---- */

enum { PAUSE_MS = 100 }; /* after a call that found nothing although it was to */

/* NAME.ready answers with one time, or NULL. */
static int render_ready(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    struct result_sql item;
    struct cursor body;
    struct error ignored;

    c->ready_ms = UINT64_MAX; /* the call itself will say what is wrong */
    call_sql_open(result, n, &item, &body, &ignored);
    if (item.item == RESULT_STATEMENT_ERROR) {
        return call_api_fail(c, &item, e);
    }
    if (item.item == RESULT_ROWS && result_next_row(&body)) {
        struct value v = value_get(&body);
        c->ready_ms = v.type == VALUE_INTEGER ? (uint64_t)v.integer : UINT64_MAX;
    }
    return 0;
}

static int put_call(struct exchange *x, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    char name[sizeof c->name + 10];
    size_t n;
    const void *body = http_body(x->http, &n);

    c->adds_rule = stores_adds_rule(c->name, strlen(c->name));
    snprintf(name, sizeof name, "%s%s", c->name, c->asks ? ".ready" : "");
    int rv = call_sql_put_json(name, body, n, &x->command, &c->several, e);
    return rv == 0 && c->several && c->until_us != 0
               ? error_set(e, Q_INVALID, "wait is for one call, not for an array of them")
               : rv;
}

/* The call, or the question when it can find something. */
static void call_api_submit(struct call_exchange *c, bool asks)
{
    c->asks = asks;
    c->x.unkeyed = asks;
    c->x.only_rows = c->until_us != 0; /* else each later call would find nothing, too */
    c->x.render = asks ? render_ready : render;
    c->x.tags = !asks && !c->events;
    c->x.learns = asks;
    buf_clear(&c->x.command);
    buf_clear(&c->x.body);
    exchange_set_level(&c->x, asks ? READ_NONE : c->level);
    exchange_understand(&c->x, put_call, exchange_submit_if);
}

/* Whose time is over gets the answer of one more call. */
static void look_again(struct exchange *x)
{
    struct call_exchange *c = (struct call_exchange *)x;
    call_api_submit(c, env_now_us(x->api->config.env) < c->until_us);
}

/* A conflict can pass, such as when the lease of a task's owner ends: the call has found nothing yet. */
static bool can_pass(const struct error *failed)
{
    const struct call_refusal *refusal = call_sql_refusal(failed);

    return refusal != NULL && refusal->code == Q_CONFLICT;
}

static bool goes_on(struct exchange *x)
{
    struct call_exchange *c = (struct call_exchange *)x;
    struct env *env = x->api->config.env;
    uint64_t now = env_now_us(env), wall_ms = env_wall_ms(env);

    if (!c->asks && now < c->until_us && can_pass(&c->failed)) {
        c->failed.code = Q_OK;
    }
    if (c->failed.code != Q_OK || c->until_us == 0 || (!c->asks && (c->rows > 0 || now >= c->until_us))) {
        return false;
    }
    bool is_ready = c->asks && c->ready_ms <= wall_ms, pauses = !c->asks && c->in_vain;
    if (!pauses && (!c->asks || is_ready)) {
        c->in_vain = is_ready;
        call_api_submit(c, !c->asks);
        return true;
    }
    uint64_t wait_ms = pauses ? PAUSE_MS : c->ready_ms - wall_ms;
    exchange_wait(x, wait_ms <= EXCHANGE_WAIT_MAX_S * UINT64_C(1000) ? now + wait_ms * 1000 : 0, look_again);
    return true;
}

/* With If-None-Match a call that reads waits for another answer, as all reads do. */
static int read_wait(struct call_exchange *c, struct error *e)
{
    int rv = exchange_read_wait(&c->x, e);

    if (c->events && c->x.wait_until_us == 0) {
        c->x.wait_until_us = env_now_us(c->x.api->config.env) + EVENTS_WAIT_US;
    }
    if (rv != 0 || c->x.wait_until_us == 0 || http_header(c->x.http, "If-None-Match") != NULL) {
        return rv;
    }
    c->until_us = c->x.wait_until_us;
    c->x.goes_on = goes_on;
    return 0;
}

/* ---- requests ---- */

enum { CHANGES_MAX = 10000, CHANGES_DEFAULT = 100 };

/* Browsers ask for server-sent events so, and say from the second time on which one was the last. */
static void read_events(struct call_exchange *c, uint64_t *from)
{
    const char *last = http_header(c->x.http, "Last-Event-ID");

    c->events = http_wants_events(c->x.http);
    if (c->events && last != NULL && *last >= '0' && *last <= '9') {
        *from = strtoull(last, NULL, 10) + 1;
    }
}

static int read_name(struct http_request *r, char name[PROCEDURES_NAME_MAX + 1], struct error *e)
{
    return api_read_name(r, PROCEDURES_NAME_MAX, name) && strchr(name, '"') == NULL
               ? 0
               : error_set(e, Q_INVALID, "the name of a procedure has 1 to %d bytes of UTF-8, and no quotes",
                           PROCEDURES_NAME_MAX);
}

static struct call_exchange *new_exchange(struct api *api, struct http_request *r)
{
    struct call_exchange *c = exchange_new(sizeof *c, api, r, EXCHANGE_JSON);

    if (c != NULL) {
        c->x.render = render;
        c->x.finish = call_api_finish;
    }
    return c;
}

void call_api_call(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    struct error e;

    if (c == NULL) {
        return;
    }
    int rc = read_name(r, c->name, &e);
    rc = rc == 0 ? exchange_read_level(&c->x, &c->level, &e) : rc;
    rc = rc == 0 ? read_wait(c, &e) : rc;
    if (rc != 0) {
        exchange_refuse(&c->x, &e);
        return;
    }
    call_api_submit(c, false);
}

/* A call of changes.read, whose parameters are those of the URL. */
void call_api_changes(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    char table[PROCEDURES_NAME_MAX + 1];
    struct buf body;
    struct error e;
    struct json j;
    uint64_t from, max;

    if (c == NULL) {
        return;
    }
    buf_init(&body, API_BODY_MAX);
    js_init(&j, &body, false);
    int rc = read_name(r, table, &e);
    rc = rc == 0 ? exchange_read_level(&c->x, &c->level, &e) : rc;
    rc = rc == 0 ? params_number(r, "from", 0, INT64_MAX, 0, &from, &e) : rc;
    rc = rc == 0 ? params_number(r, "max", 1, CHANGES_MAX, CHANGES_DEFAULT, &max, &e) : rc;
    if (rc == 0) {
        read_events(c, &from);
        js_begin_object(&j);
        js_put_string(&j, "table", table);
        js_put_unsigned(&j, "max", max);
        if (from != 0) {
            js_put_unsigned(&j, "from", from);
        }
        if (http_param(r, "group") != NULL) {
            js_put_string(&j, "group", http_param(r, "group"));
        }
        js_end_object(&j);
        rc = buf_check(&body, "the parameters", &e);
    }
    rc = rc == 0 ? read_wait(c, &e) : rc;
    if (rc != 0) {
        buf_close(&body);
        exchange_refuse(&c->x, &e);
        return;
    }
    snprintf(c->name, sizeof c->name, "changes.read");
    c->changes = true;
    c->from = from;
    http_set_body(r, &body, NULL, NULL);
    call_api_submit(c, false);
}

/* Begins the command that changes the procedure NAME, with room for MORE statements: the first is the answer.
 * Those before them make the table, and check If-Match, with strong ETags only, or If-None-Match. */
static int begin_change(struct call_exchange *c, const char *name, unsigned more, struct error *e)
{
    static const char check[] =
        "SELECT assert(CASE WHEN ?2 IS NULL THEN tag IS NULL WHEN ?2 = '*' THEN tag IS NOT NULL"
        " ELSE instr(replace(?2, 'W/\"', ''), '\"' || tag || '\"') END, 'conflict', 'the condition does not "
        "hold: '"
        " || ifnull('the procedure has the ETag ' || tag, 'there is no such procedure'))"
        " FROM (SELECT (SELECT " ETAG_SQL " FROM " PROCEDURES_TABLE " WHERE name = ?1) AS tag)";
    const struct value values[] = {call_sql_text(name), call_sql_text(http_header(c->x.http, "If-Match"))};
    enum kv_condition condition;

    if (exchange_read_condition(c->x.http, &condition, e) != 0) {
        return (int)e->code;
    }
    c->conditional = condition != KV_ALWAYS;
    c->answer = c->conditional ? 2 : 1;
    command_put_sql(&c->x.command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, c->answer + more);
    call_sql_put_statement(&c->x.command, PROCEDURES_TABLE_SQL, NULL, 0);
    if (c->conditional) {
        call_sql_put_statement(&c->x.command, check, values, 2);
    }
    return 0;
}

/* Whether the body of R has a CALL. Rules without ABILITY_BODY_CHECKS cannot tell that from a member that
 * knows no procedures. */
static bool has_call(const struct http_request *r)
{
    struct token_statement statement;
    size_t n;
    const char *at = (const char *)http_body(r, &n), *end = n > 0 ? at + n : at;
    bool found = false;

    while (!found && token_next_statement(&at, end, &statement)) {
        found = call_statement_is(&statement);
    }
    return found;
}

/* EXPLAIN compiles the body, so that a mistake in it is told now. What runs at intervals gets no parameters:
 * with the brackets it needs none. A list of parameters that is not given stays, once the rules can tell
 * whether it fits the new body. */
static int put_definition(struct call_exchange *c, const char *name, struct error *e)
{
    static const char put[] =
        "INSERT INTO " PROCEDURES_TABLE
        "(name, parameters, body) VALUES(?1, nullif(?2, ''), ?3) ON CONFLICT(name)"
        " DO UPDATE SET parameters = iif(?4, parameters, excluded.parameters), body = excluded.body";
    struct buf *command = &c->x.command;
    const char *parameters = http_param(c->x.http, "parameters");
    bool keeps = parameters == NULL &&
                 rules_have(replica_next_rules(c->x.api->config.replica), ABILITY_KEPT_PARAMETERS);
    char check[PROCEDURES_NAME_MAX + 20];
    size_t n;
    const void *body = http_body(c->x.http, &n);
    const struct value values[] = {call_sql_text(name),
                                   call_sql_text(parameters),
                                   {.type = VALUE_TEXT, .bytes = cursor_of(body, n)},
                                   call_sql_number(keeps)};
    const struct value job[] = {values[0], call_sql_text(http_param(c->x.http, "every"))};
    bool runs = job[1].type != VALUE_NULL;

    if (begin_change(c, name, runs ? 4 : 3, e) != 0) {
        return (int)e->code;
    }
    snprintf(check, sizeof check, "EXPLAIN CALL \"%s\"%s", name, runs ? "()" : "");
    call_sql_put_statement(command, put, values, 4);
    call_sql_put_statement(command, check, NULL, 0);
    if (runs) {
        call_sql_put_statement(command, "CALL job.set(?, ?)", job, 2);
    }
    call_sql_put_statement(command, "SELECT " ETAG_SQL " FROM " PROCEDURES_TABLE " WHERE name = ?", values,
                           1);
    return 0;
}

static int put_deletion(struct call_exchange *c, const char *name, struct error *e)
{
    const struct value value = call_sql_text(name);

    if (begin_change(c, name, 1, e) != 0) {
        return (int)e->code;
    }
    call_sql_put_statement(&c->x.command, "DELETE FROM " PROCEDURES_TABLE " WHERE name = ?", &value, 1);
    return 0;
}

static void put_query(struct call_exchange *c, const char *name)
{
    const struct value value = call_sql_text(name);

    command_put_sql(&c->x.command, COMMAND_SQL_REQUEST, 0, 2);
    call_sql_put_statement(&c->x.command, "SELECT name, every, ran_at, error FROM stored_jobs", NULL, 0);
    call_sql_put_statement(&c->x.command,
                           name != NULL ? "SELECT name, parameters, body, " ETAG_SQL " FROM " PROCEDURES_TABLE
                                          " WHERE name = ?"
                                        : "SELECT name, parameters FROM " PROCEDURES_TABLE " ORDER BY name",
                           &value, name != NULL);
}

void call_api_procedures(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);

    if (c != NULL) {
        put_query(c, NULL);
        c->x.render = render_list;
        exchange_submit(&c->x);
    }
}

void call_api_procedure(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    char name[PROCEDURES_NAME_MAX + 1] = "";
    struct stores_procedure one;
    struct error e;

    if (c == NULL) {
        return;
    }
    if (read_name(r, name, &e) != 0) {
        exchange_refuse(&c->x, &e);
        return;
    }
    if (http_method(r) == HTTP_METHOD_PUT && stores_find(name, strlen(name), &one) && !one.is_new) {
        error_set(&e, Q_INVALID, "%s belongs to a store: choose another name", name);
        exchange_refuse(&c->x, &e);
        return;
    }
    if (http_method(r) == HTTP_METHOD_PUT && has_call(r)) {
        statement_error_of(&c->failed, "invalid: " PROCEDURES_NO_CALL);
        respond_failed(c);
        exchange_free(&c->x);
        return;
    }
    int rc = 0;
    if (http_method(r) == HTTP_METHOD_PUT) {
        rc = put_definition(c, name, &e);
    } else if (http_method(r) == HTTP_METHOD_DELETE) {
        rc = put_deletion(c, name, &e);
    } else {
        put_query(c, name);
        memcpy(c->asked, name, sizeof name);
        c->x.render = render_list;
    }
    exchange_submit_if(&c->x, rc, &e);
}

/* ---- rules ---- */

/* CALL of PROCEDURE with the name of a rule; "": without. */
static void put_rule_call(struct call_exchange *c, const char *procedure, const char *name)
{
    const struct value value = call_sql_text(name);

    call_sql_put(&c->x.command, COMMAND_SQL_REQUEST, procedure, &value, *name != '\0');
}

void call_api_rules(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);

    if (c != NULL) {
        put_rule_call(c, "CALL rule.list", "");
        exchange_submit(&c->x);
    }
}

void call_api_rule(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    char preview[PROCEDURES_NAME_MAX + 30];
    struct error e;
    size_t n;

    if (c == NULL) {
        return;
    }
    int rc = read_name(r, c->name, &e);
    const void *body = http_body(r, &n);
    if (rc == 0 && http_method(r) == HTTP_METHOD_PUT) {
        c->adds_rule = true;
        rc = call_sql_put_rule(c->name, body, n, &c->x.command, &e);
    } else if (rc == 0 && http_method(r) == HTTP_METHOD_DELETE) {
        put_rule_call(c, "CALL rule.delete(?)", c->name);
    } else if (rc == 0 && http_method(r) == HTTP_METHOD_POST) {
        put_rule_call(c, "CALL rule.confirm(?)", c->name);
    } else if (rc == 0) {
        snprintf(preview, sizeof preview, "CALL \"rule:%s.preview\"", c->name);
        put_rule_call(c, preview, "");
    }
    exchange_submit_if(&c->x, rc, &e);
}

/* ---- audit ---- */

static int render_audit(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    int rc = render(x, result, n, e);

    if (rc == 0 && c->failed.code != Q_OK && c->failed.reason == REASON_NO_SUCH_TABLE) {
        statement_error_of(&c->failed, "not_found: there is no audit: quorate audit --keep 365d begins it");
    }
    return rc;
}

void call_api_audit(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);

    if (c == NULL) {
        return;
    }
    const char *limit = http_param(r, "limit");
    const struct value values[] = {call_sql_text(http_param(r, "since")),
                                   call_sql_text(http_param(r, "like")),
                                   call_sql_text(limit != NULL ? limit : "100")};
    command_put_sql(&c->x.command, COMMAND_SQL_REQUEST, 0, 1);
    call_sql_put_statement(&c->x.command, "CALL audit.list(?, ?, ?)", values, 3);
    c->x.render = render_audit;
    exchange_submit(&c->x);
}
