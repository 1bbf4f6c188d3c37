/* call_api: calls of procedures (storage/stores/procedures.h) over HTTP, and the routes that are built on
 * them: retention rules, changes and the audit log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/data/procedure_api.h"
#include "storage/command/batch.h"
#include "storage/stores/procedures.h"
#include "storage/stores/stores.h"
#include "stores/call_sql.h"
#include "stores/work_wait.h"

enum {
    EVENTS_RETRY_MS = 100, /* how long a client of server-sent events waits before it reconnects */
    /* How long a request for server-sent events waits for one by default. */
    EVENTS_WAIT_US = 20 * 1000 * 1000,
};

struct call_exchange {
    struct exchange x;
    bool several; /* true if the request makes several calls, each with its own result */
    bool changes; /* true if the result is a batch of changes from the procedure changes.read */
    /* Position in the change log at which to start reading; 0 lets the procedure changes.read choose. */
    uint64_t from;
    bool events;         /* true if the result rows are sent as server-sent events */
    struct error failed; /* the error of a failed SQL statement; if set, the request has changed nothing */
    unsigned failed_at;  /* index of the statement that failed */
    bool adds_rule;      /* true if the called procedure is rule.add */
    uint64_t rows;       /* number of rows in the answer */
    char name[PROCEDURES_NAME_MAX + 1]; /* of the called procedure */
    enum read_level level;
    /* For a call that waits for work, or that needs no log entry if it finds none. */
    struct work_wait wait;
};

/* ---- responses to procedure calls ---- */

/* The number of stored procedures that make up one retention rule. The response to rule.add reports it
 * as "changed". */
enum { RULE_PROCEDURES = 4 };

static uint64_t put_rows(struct json *j, struct cursor *body, const struct result_sql *item)
{
    uint64_t rows = 0;

    js_put_array(j, "rows");
    while (item->item == RESULT_ROWS && result_next_row(body)) {
        rows++;
        js_begin_object(j);
        procedure_api_put_row(j, item, body);
        js_end_object(j);
    }
    js_end_array(j);
    if (item->item == RESULT_WRITE) {
        js_put_unsigned(j, "changed", item->rows_affected);
        rows++;
    }
    return rows;
}

/* Writes one change as a JSON object, and returns its position. The change is read from a row with the
 * columns `position`, `at` and `body`. The output has "position" and "at", followed by the members of the
 * JSON object in `body`. */
static int64_t put_change(struct json *j, struct cursor *body)
{
    static const char op[] = "{\"op\":";
    struct value position = value_get(body), at = value_get(body), change = value_get(body);
    size_t n = cursor_left(&change.bytes);

    js_begin_object(j);
    js_put_unsigned(j, "position", (uint64_t)position.integer);
    js_put_unsigned(j, "at", (uint64_t)at.integer);
    if (n > sizeof op - 1 && memcmp(change.bytes.p, op, sizeof op - 1) == 0) {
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

/* ---- failed procedure calls ---- */

/* Records the error of the failed statement ITEM in C. */
static void call_api_fail(struct call_exchange *c, const struct result_sql *item)
{
    statement_error(&c->failed, item->text);
    c->x.tags = false;
}

/* Writes a reset event: the requested changes are gone, so the client must read the table again.
 * c->failed.number is the position at which to continue. The reset is also sent as an unnamed event, for web
 * pages that listen only for changes. */
static void put_reset(struct call_exchange *c)
{
    long long last = (long long)c->failed.number - 1;
    unsigned long long at = env_wall_ms(c->x.api->config.env);

    for (unsigned i = 0; i < 2; i++) {
        buf_printf(&c->x.body, "%sdata: {\"position\":%lld,\"at\":%llu,\"op\":\"reset\"}\nid: %lld\n\n",
                   i == 0 ? "event: reset\n" : "", last, at, last);
    }
}

/* Renders the available changes as server-sent events. The answer then ends, and the client reconnects with
 * Last-Event-ID. */
static int render_events(struct call_exchange *c, struct cursor *body, struct error *e)
{
    struct buf *out = &c->x.body;
    struct result_sql item;

    buf_printf(out, "retry: %d\n\n", EVENTS_RETRY_MS);
    if (!result_next_item(body, &item)) {
        return 0;
    }
    if (item.item == RESULT_STATEMENT_ERROR) {
        call_api_fail(c, &item);
        return 0;
    }
    for (; item.item == RESULT_ROWS && item.columns == 3 && result_next_row(body); c->rows++) {
        buf_printf(out, "data: ");
        js_init(&c->x.json, out, false);
        int64_t position = put_change(&c->x.json, body);
        buf_printf(out, "\nid: %lld\n\n", (long long)position);
    }
    return result_check(body, e);
}

static int render(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    struct result_sql item;
    struct cursor body;
    TRY(result_open(result, n, RESULT_SQL, &body, e));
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
            call_api_fail(c, &item);
            return 0;
        }
        if (c->several) {
            js_begin_object(j);
        }
        c->rows += c->changes ? put_changes(j, &body, &item, c->from) : put_rows(j, &body, &item);
        if (c->adds_rule && item.item == RESULT_ROWS) {
            js_put_unsigned(j, "changed", RULE_PROCEDURES);
        }
        if (c->several) {
            js_end_object(j);
        }
    }
    if (c->several) {
        js_end_array(j);
    }
    return result_check(&body, e);
}

static void respond_failed(struct call_exchange *c)
{
    const struct call_refusal *refusal = call_sql_refusal(&c->failed);
    struct json *j = exchange_begin_json(&c->x);

    call_sql_explain(&c->failed);
    refusal_put(c->x.http, j, &c->failed);
    if (refusal != NULL) {
        js_put_string(j, "code", refusal->name);
    }
    if (c->several) {
        js_put_unsigned(j, "element", c->failed_at);
    }
    /* An error without an HTTP status of its own gets 400. A read for server-sent events gets 503 instead,
     * because there such errors, for example a timeout, are temporary. */
    int status = c->events ? 503 : 400;
    exchange_respond(&c->x, refusal != NULL ? refusal->status : status);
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
    js_put_unsigned(&x->json, "index", answer->index);
    exchange_respond(x, 200);
}

/* ---- waiting until a call finds something ---- */

static int render_ready(struct exchange *x, const uint8_t *result, size_t n, struct error *)
{
    struct call_exchange *c = (struct call_exchange *)x;

    work_wait_read_ready(&c->wait, result, n, &c->failed);
    return 0;
}

static int put_call(struct exchange *x, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;
    char name[sizeof c->name + 10];
    size_t n;
    const void *body = http_body(x->http, &n);

    c->adds_rule = stores_adds_rule(c->name, strlen(c->name));
    snprintf(name, sizeof name, "%s%s", c->name, work_wait_asks(&c->wait) ? ".ready" : "");
    TRY(call_sql_put_json(name, body, n, &x->command, &c->several, e));
    if (c->several && c->wait.until_us != 0) {
        return error_set(e, Q_INVALID, "wait is for one call, not for an array of them");
    }
    return 0;
}

/* Submits the current step of C: a call of its procedure, or of the companion <name>.ready. */
static void call_api_submit(struct call_exchange *c)
{
    const enum work_step step = c->wait.step;
    const bool asks = work_wait_asks(&c->wait);

    c->failed.code = Q_OK;
    c->x.unkeyed = asks;
    c->x.is_dry = step == WORK_DRY_RUN;
    /* A call that waits for rows must not store an empty answer under its idempotency key, or each repetition
     * would get that empty answer. */
    c->x.only_rows = c->wait.until_us != 0;
    c->x.render = asks ? render_ready : render;
    c->x.tags = step == WORK_CALL && !c->events;
    c->x.records_tables = step == WORK_ASK;
    buf_clear(&c->x.command);
    buf_clear(&c->x.body);
    exchange_set_level(&c->x, step == WORK_CONFIRM ? READ_LINEARIZABLE : c->level);
    if (step == WORK_ASK) {
        exchange_set_level(&c->x, READ_NONE);
    }
    exchange_parse_body(&c->x, put_call, exchange_submit_if);
}

static void look_again(struct exchange *x)
{
    struct call_exchange *c = (struct call_exchange *)x;

    work_wait_wake(&c->wait);
    call_api_submit(c);
}

static bool continues(struct exchange *x)
{
    struct call_exchange *c = (struct call_exchange *)x;

    work_wait_next(&c->wait, &c->failed, c->rows > 0);
    if (c->wait.step == WORK_RESPOND) {
        return false;
    }
    if (c->wait.step == WORK_SLEEP) {
        exchange_wait(x, c->wait.due_us, look_again);
    } else {
        call_api_submit(c);
    }
    return true;
}

static void call_api_begin(struct call_exchange *c)
{
    struct http_request *r = c->x.http;

    c->wait.all = c->x.api->waiting;
    c->wait.has_companion =
        c->wait.until_us != 0 && work_wait_has_built_in_companion(c->name, strlen(c->name));
    if (work_wait_can_idle(c->name, strlen(c->name)) && http_header(r, "Idempotency-Key") == NULL &&
        !params_dry_run(r)) {
        size_t n;
        const void *body = http_body(r, &n);

        c->wait.idle_hash = XXH3_64bits_withSeed(body, n, XXH3_64bits(c->name, strlen(c->name)));
    }
    if (c->wait.until_us != 0 || c->wait.idle_hash != 0) {
        c->x.continues = continues;
    }
    work_wait_begin(&c->wait);
    call_api_submit(c);
}

/* Sets up long polling from the query parameter `wait`. With If-None-Match, a read-only procedure call waits
 * until its response changes, like any other read. */
static int read_wait(struct call_exchange *c, struct error *e)
{
    int rv = exchange_read_wait(&c->x, e);

    if (c->events && c->x.wait_until_us == 0) {
        c->x.wait_until_us = env_now_us(c->x.api->config.env) + EVENTS_WAIT_US;
    }
    if (rv != 0 || c->x.wait_until_us == 0 || http_header(c->x.http, "If-None-Match") != NULL) {
        return rv;
    }
    c->wait.until_us = c->x.wait_until_us;
    return 0;
}

/* ---- parsing and handling requests ---- */

enum { CHANGES_MAX = 10000, CHANGES_DEFAULT = 100 };

/* Detects a request for server-sent events. If a browser reconnects with Last-Event-ID, sets c->from to the
 * position after that event. */
static void read_events(struct call_exchange *c)
{
    const char *last = http_header(c->x.http, "Last-Event-ID");

    c->events = http_wants_events(c->x.http);
    if (c->events && last != NULL && *last >= '0' && *last <= '9') {
        c->from = strtoull(last, NULL, 10) + 1;
    }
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

static int read_call_request(struct call_exchange *c, struct error *e)
{
    TRY(procedure_api_read_name(c->x.http, c->name, e));
    TRY(exchange_read_level(&c->x, &c->level, e));
    return read_wait(c, e);
}

void call_api_call(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    struct error e;

    if (c == NULL) {
        return;
    }
    if (read_call_request(c, &e) != 0) {
        exchange_refuse(&c->x, &e);
        return;
    }
    call_api_begin(c);
}

/* Reads the request, and writes the parameters of changes.read to BODY as JSON. */
static int read_changes_request(struct call_exchange *c, struct buf *body, struct error *e)
{
    struct http_request *r = c->x.http;
    char table[PROCEDURES_NAME_MAX + 1];
    struct json j;
    uint64_t max;

    js_init(&j, body, false);
    TRY(procedure_api_read_name(r, table, e));
    TRY(exchange_read_level(&c->x, &c->level, e));
    TRY(params_number(r, "from", 0, INT64_MAX, 0, &c->from, e));
    TRY(params_number(r, "max", 1, CHANGES_MAX, CHANGES_DEFAULT, &max, e));
    read_events(c);
    js_begin_object(&j);
    js_put_string(&j, "table", table);
    js_put_unsigned(&j, "max", max);
    if (c->from != 0) {
        js_put_unsigned(&j, "from", c->from);
    }
    if (http_param(r, "group") != NULL) {
        js_put_string(&j, "group", http_param(r, "group"));
    }
    js_end_object(&j);
    TRY(buf_check(body, "the parameters", e));
    return read_wait(c, e);
}

/* Calls changes.read with the parameters of the URL. */
void call_api_changes(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    struct buf body;
    struct error e;

    if (c == NULL) {
        return;
    }
    buf_init(&body, API_BODY_MAX);
    if (read_changes_request(c, &body, &e) != 0) {
        buf_close(&body);
        exchange_refuse(&c->x, &e);
        return;
    }
    snprintf(c->name, sizeof c->name, "changes.read");
    c->changes = true;
    http_set_body(r, &body, NULL, NULL);
    call_api_begin(c);
}

/* ---- the routes for retention rules ---- */

/* Builds the CALL statement PROCEDURE. Its one parameter is the rule's NAME, unless that is "". */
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

/* Builds the command that the HTTP method asks for. */
static int put_rule_command(struct call_exchange *c, struct error *e)
{
    struct http_request *r = c->x.http;
    char preview[PROCEDURES_NAME_MAX + 30];
    size_t n;

    TRY(procedure_api_read_name(r, c->name, e));
    if (http_method(r) == HTTP_METHOD_PUT) {
        const void *body = http_body(r, &n);
        c->adds_rule = true;
        return call_sql_put_rule(c->name, body, n, &c->x.command, e);
    }
    if (http_method(r) == HTTP_METHOD_DELETE) {
        put_rule_call(c, "CALL rule.delete(?)", c->name);
    } else if (http_method(r) == HTTP_METHOD_POST) {
        put_rule_call(c, "CALL rule.confirm(?)", c->name);
    } else {
        snprintf(preview, sizeof preview, "CALL \"rule:%s.preview\"", c->name);
        put_rule_call(c, preview, "");
    }
    return 0;
}

void call_api_rule(void *ctx, struct http_request *r)
{
    struct call_exchange *c = new_exchange(ctx, r);
    struct error e;

    if (c != NULL) {
        exchange_submit_if(&c->x, put_rule_command(c, &e), &e);
    }
}

/* ---- the route for the audit log ---- */

static int render_audit(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct call_exchange *c = (struct call_exchange *)x;

    TRY(render(x, result, n, e));
    if (c->failed.code != Q_OK && c->failed.reason == REASON_NO_SUCH_TABLE) {
        statement_error_of(&c->failed, "not_found: there is no audit: quorate audit --keep 365d begins it");
    }
    return 0;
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
