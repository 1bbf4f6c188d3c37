/* analyze_api: shows how SQL statements would be written to the Raft log. "original" and "rewritten" are
 * equal, because the log stores statements unchanged. "from_log" lists the SQL functions, such as random(),
 * that use the time or the random seed stored in the log entry. */
#include <string.h>

#include "http/api/deferred.h"
#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "http/sql/sql_json.h"
#include "storage/command/syntax.h"
#include "storage/statement/sql_text.h"

/* The SQL functions that depend on the time or on random numbers. They use the time and the seed stored in
 * the Raft log entry, so that all nodes compute the same values. */
static const struct {
    const char *name;
    bool is_function; /* true for a function such as date(), false for a keyword such as current_date */
} from_log[] = {
    {"random", true},   {"randomblob", true},    {"date", true},          {"time", true},
    {"datetime", true}, {"julianday", true},     {"unixepoch", true},     {"strftime", true},
    {"timediff", true}, {"current_date", false}, {"current_time", false}, {"current_timestamp", false},
};

enum { FROM_LOG = sizeof from_log / sizeof from_log[0] };

struct analysis {
    struct deferred x;
    uint64_t started_us;
    struct buf command, body;
    struct json json;
};

static void put_from_log(struct json *j, const char *sql, size_t n)
{
    const struct sql_text text = sql_text_of(sql, n);
    bool found[FROM_LOG], any = false;

    for (unsigned i = 0; i < FROM_LOG; i++) {
        found[i] = from_log[i].is_function ? sql_text_has_call(text, from_log[i].name, false)
                                           : sql_text_has(text, from_log[i].name);
        any = any || found[i];
    }
    if (!any) {
        return;
    }
    js_put_array(j, "from_log");
    for (unsigned i = 0; i < FROM_LOG; i++) {
        if (found[i]) {
            js_string(j, from_log[i].name);
        }
    }
    js_end_array(j);
}

static void put_statement(struct json *j, const char *sql, size_t n)
{
    struct error e;

    js_begin_object(j);
    js_put_text(j, "original", sql, n);
    if (syntax_check(sql, n, &e) != 0) {
        js_put_string(j, "error", e.text);
    } else {
        js_put_text(j, "rewritten", sql, n);
        put_from_log(j, sql, n);
    }
    js_end_object(j);
}

/* Builds a command from the statements in the body of a POST, or otherwise in the parameter q. */
static int read_statements(struct analysis *a, struct command *ret_command, struct error *e)
{
    uint32_t count = 1;
    size_t n;

    if (http_method(a->x.http) == HTTP_METHOD_POST) {
        const void *body = http_body(a->x.http, &n);
        TRY(sql_json_parse(body, n, SQL_JSON_TEXT_STRINGS, COMMAND_SQL_REQUEST, 0, &a->command, &count, e));
    } else {
        const char *q = http_param_bytes(a->x.http, "q", &n);
        if (q == NULL) {
            return error_set(e, Q_INVALID, "query not specified");
        }
        command_put_sql(&a->command, COMMAND_SQL_REQUEST, 0, 1);
        command_put_statement(&a->command, q, n, 0);
    }
    if (count == 0) {
        return error_set(e, Q_INVALID, "no statements");
    }
    TRY(buf_check(&a->command, "the statements", e));
    return command_decode(a->command.data, a->command.len, ret_command, e);
}

static int analyze(void *x, struct error *e)
{
    struct analysis *a = x;
    struct command command = {.statements = 0};
    struct cursor next;
    TRY(read_statements(a, &command, e));
    js_begin_object(&a->json);
    js_put_array(&a->json, "results");
    next = command.statement;
    for (uint32_t i = 0; i < command.statements && a->body.failed == Q_OK; i++) {
        struct cursor sql = command_statement(&next).sql;
        put_statement(&a->json, (const char *)sql.p, cursor_left(&sql));
    }
    js_end_array(&a->json);
    return 0;
}

static void analyzed(void *x, const struct error *failed)
{
    struct analysis *a = x;

    if (failed != NULL) {
        refuse_text(a->x.http, failed->code == Q_NOT_FOUND ? 400 : refusal_status(failed->code), failed);
    } else {
        if (params_flag(a->x.http, "timings")) {
            js_key(&a->json, "time");
            js_real(&a->json, (double)(env_now_us(a->x.api->config.env) - a->started_us) / 1e6);
        }
        api_respond_json(a->x.http, 200, &a->json);
    }
    buf_close(&a->command);
    buf_close(&a->body);
    deferred_free(&a->x);
}

void analyze_api_handle(void *ctx, struct http_request *r)
{
    struct analysis *a = deferred_new(sizeof *a, ctx, r, NULL);

    if (a != NULL) {
        a->started_us = env_now_us(a->x.api->config.env);
        buf_init(&a->command, a->x.api->config.command_max);
        buf_init(&a->body, a->x.api->config.reply_max);
        js_init(&a->json, &a->body, params_flag(r, "pretty"));
        deferred_run(&a->x, analyze, analyzed);
    }
}
