#include "http/data/procedure_api.h"

#include <stdio.h>
#include <string.h>

#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/routes.h"
#include "http/sql/result_json.h"
#include "storage/command/value_json.h"
#include "storage/stores/stores.h"
#include "stores/call_sql.h"

struct procedure_exchange {
    struct exchange x;
    char name[PROCEDURES_NAME_MAX + 1]; /* name of the procedure to show; "" lists all procedures */
    uint64_t version;    /* the version of the procedure to show; 0 if the request names none */
    char etag[ETAG_MAX]; /* the answer's ETag, or "" */
};

int procedure_api_read_name(struct http_request *r, char ret_name[PROCEDURES_NAME_MAX + 1], struct error *e)
{
    return api_read_name(r, PROCEDURES_NAME_MAX, ret_name) && strchr(ret_name, '"') == NULL
               ? 0
               : error_set(e, Q_INVALID, "the name of a procedure has 1 to %d bytes of UTF-8, and no quotes",
                           PROCEDURES_NAME_MAX);
}

void procedure_api_put_row(struct json *j, const struct result_sql *item, struct cursor *row)
{
    struct cursor column = item->column, name;

    for (uint32_t i = 0; i < item->columns; i++) {
        struct value v = call_sql_next_value(&column, row, &name);

        js_key_bytes(j, name.p, cursor_left(&name));
        value_json_put(j, &v);
    }
}

/* ---- showing the current definitions of procedures ---- */

/* The members of a procedure's JSON object. The first four come from the procedure's row, the others from the
 * row of its scheduled job. */
enum { NAME, PARAMETERS, BODY, VERSION, EVERY, RAN_AT, ERROR, AT, CRON, NEXT_AT, KEYS };

/* Writes a procedure as a JSON object, and leaves the object open. V has the field values known so far; the
 * procedure's row in JOBS, the list of scheduled jobs, supplies the rest. */
static void put_procedure(struct json *j, struct value v[KEYS], bool with_body, struct cursor jobs)
{
    static const struct {
        const char *name;
        unsigned value;
    } keys[KEYS] = {{"name", NAME},       {"parameters", PARAMETERS}, {"body", BODY}, {"every", EVERY},
                    {"ran_at", RAN_AT},   {"error", ERROR},           {"at", AT},     {"cron", CRON},
                    {"next_at", NEXT_AT}, {"version", VERSION}};
    const struct cursor *name = &v[NAME].bytes;

    for (bool found = false; !found && result_next_row(&jobs);) {
        struct value of = value_get(&jobs);

        found = cursor_left(&of.bytes) == cursor_left(name) &&
                /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): each procedure has a name */
                memcmp(of.bytes.p, name->p, cursor_left(name)) == 0;
        for (unsigned i = EVERY; i < KEYS; i++) {
            struct value one = value_get(&jobs);
            v[i] = found && v[i].type == VALUE_NULL ? one : v[i];
        }
    }
    js_begin_object(j);
    for (unsigned i = 0; i < KEYS; i++) {
        if (keys[i].value != BODY || with_body) {
            js_key(j, keys[i].name);
            value_json_put(j, &v[keys[i].value]);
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

/* Reads the results of two variants of one query, and returns the rows of the first that succeeded. One
 * variant uses tables that a database of an earlier release may lack. If both failed, nothing was ever
 * stored, and there are no rows. */
static struct cursor rows_of_either(struct cursor *body)
{
    struct cursor rows = cursor_of(NULL, 0);
    struct result_sql item;

    for (unsigned i = 0; i < 2 && result_next_item(body, &item); i++) {
        rows = rows.p == NULL && item.item == RESULT_ROWS ? *body : rows;
        result_skip_rows(body, &item);
    }
    return rows;
}

static int render_list(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct procedure_exchange *p = (struct procedure_exchange *)x;
    bool one = *p->name != '\0';
    struct cursor body;
    unsigned count = 0;
    TRY(result_open(result, n, RESULT_SQL, &body, e));
    struct cursor jobs = rows_of_either(&body), rows = rows_of_either(&body);
    struct json *j = exchange_begin_json(x);
    js_put_array(j, "procedures");
    for (; result_next_row(&rows); count++) {
        struct value v[KEYS] = {{.type = VALUE_NULL}};

        for (unsigned i = 0; i < EVERY; i++) {
            v[i] = value_get(&rows);
        }
        put_procedure(j, v, one, jobs);
        if (one) {
            struct cursor tag = value_get(&rows).bytes;

            js_put_text(j, "etag", tag.p, cursor_left(&tag));
            snprintf(p->etag, ETAG_MAX, "\"%.*s\"", (int)cursor_left(&tag), (const char *)tag.p);
        }
        js_end_object(j);
    }
    count += put_stores(j, p->name, jobs);
    js_end_array(j);
    return count > 0 || !one ? 0 : error_set(e, Q_NOT_FOUND, "there is no procedure \"%s\"", p->name);
}

#define SHOW(version)                                                                                        \
    "SELECT name, parameters, body, " version ", " PROCEDURE_API_ETAG " FROM " PROCEDURES_TABLE              \
    " p WHERE name = ?"
#define LIST(version) "SELECT name, parameters, NULL, " version " FROM " PROCEDURES_TABLE " p ORDER BY name"

static void ask_list(struct procedure_exchange *p)
{
    const struct value name = call_sql_text(p->name);
    struct buf *command = &p->x.command;
    bool one = *p->name != '\0';

    command_put_sql(command, COMMAND_SQL_REQUEST, 0, 4);
    call_sql_put_statement(command, PROCEDURE_API_JOBS, NULL, 0);
    call_sql_put_statement(
        command, "SELECT name, every, ran_at, error, NULL, NULL, ran_at + ms(every) FROM stored_jobs", NULL,
        0);
    call_sql_put_statement(command, one ? SHOW(PROCEDURE_API_VERSION) : LIST(PROCEDURE_API_VERSION), &name,
                           one);
    call_sql_put_statement(command, one ? SHOW("NULL") : LIST("NULL"), &name, one);
    p->x.render = render_list;
}

/* ---- showing a procedure's version history ---- */

static int render_versions(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct procedure_exchange *p = (struct procedure_exchange *)x;
    struct result_sql item;
    struct cursor rows;
    unsigned count = 0;

    if (call_sql_open(result, n, &item, &rows, e) != 0 && e->reason != REASON_NO_SUCH_TABLE) {
        return (int)e->code;
    }
    struct json *j = exchange_begin_json(x);
    js_put_array(j, "procedures");
    for (; item.item == RESULT_ROWS && result_next_row(&rows); count++) {
        js_begin_object(j);
        procedure_api_put_row(j, &item, &rows);
        js_end_object(j);
    }
    js_end_array(j);
    if (count > 0) {
        return 0;
    }
    return p->version > 0 ? error_set(e, Q_NOT_FOUND, "the procedure \"%s\" has no version %llu", p->name,
                                      (unsigned long long)p->version)
                          : error_set(e, Q_NOT_FOUND, "there are no versions of a procedure \"%s\"", p->name);
}

#define VERSIONS(more)                                                                                       \
    "SELECT name, version, put_at, parameters, " PROCEDURE_API_ETAG " AS etag" more                          \
    " FROM stored_procedure_versions p WHERE name = ?"

static void ask_versions(struct procedure_exchange *p)
{
    const struct value values[] = {call_sql_text(p->name), call_sql_number(p->version)};

    call_sql_put(&p->x.command, COMMAND_SQL_QUERY,
                 p->version > 0 ? VERSIONS(", body") " AND version = ?" : VERSIONS("") " ORDER BY version",
                 values, p->version > 0 ? 2 : 1);
    p->x.render = render_versions;
}

/* ---- handling requests to list or show procedures ---- */

static void procedure_api_finish(struct exchange *x, const struct replica_answer *answer)
{
    struct procedure_exchange *p = (struct procedure_exchange *)x;

    if (exchange_refuse_if_mismatch(x, p->etag)) {
        return;
    }
    if (p->etag[0] != '\0') {
        http_set_header(x->http, "ETag", p->etag);
    }
    js_put_unsigned(&x->json, "index", answer->index);
    exchange_respond(x, 200);
}

void procedure_api_list(void *ctx, struct http_request *r)
{
    struct procedure_exchange *p = exchange_new(sizeof *p, ctx, r, EXCHANGE_JSON);

    if (p != NULL) {
        p->x.finish = procedure_api_finish;
        ask_list(p);
        exchange_submit(&p->x);
    }
}

void procedure_api_show(void *ctx, struct http_request *r)
{
    struct procedure_exchange *p = exchange_new(sizeof *p, ctx, r, EXCHANGE_JSON);
    struct error e;

    if (p == NULL) {
        return;
    }
    p->x.finish = procedure_api_finish;
    int rv = procedure_api_read_name(r, p->name, &e);
    if (rv == 0) {
        rv = params_number(r, "version", 1, INT64_MAX, 0, &p->version, &e);
    }
    if (p->version > 0 || params_flag(r, "versions")) {
        ask_versions(p);
    } else {
        ask_list(p);
    }
    exchange_submit_if(&p->x, rv, &e);
}
