#include "http/api/refusal.h"

#include <ctype.h>
#include <string.h>

#include "cluster/requests/write_lock.h"
#include "http/api/api.h"
#include "http/api/path_form.h"

#define REASON_HEADER "X-Quorate-Reason"

int refusal_status(enum error_code code)
{
    /* A read that is too stale fails with Q_CONFLICT. That maps to 503, so that the client tries another
     * node. */
    static const short statuses[Q_CODES] = {
        [Q_INVALID] = 400,  [Q_DENIED] = 401,  [Q_NOT_FOUND] = 404, [Q_TOO_BIG] = 413,    [Q_NO_SPACE] = 507,
        [Q_CONFLICT] = 503, [Q_NOMEM] = 503,   [Q_NO_LEADER] = 503, [Q_NOT_LEADER] = 503, [Q_BUSY] = 503,
        [Q_TIMEOUT] = 503,  [Q_UNKNOWN] = 503, [Q_CLOSED] = 503,    [Q_SQL] = 400,
    };

    return statuses[code] != 0 ? statuses[code] : 500;
}

int refusal_status_of_write(const struct error *why)
{
    return error_reason(why) == REASON_DEPOSED ? 409 : refusal_status(why->code);
}

const struct error *refusal_without_leader(const struct error *why)
{
    static const struct error plain = {.code = Q_NO_LEADER, .text = "leader not found"};

    return strncmp(why->text, plain.text, strlen(plain.text)) == 0 ? why : &plain;
}

void refusal_mark(struct http_request *r, const struct error *why)
{
    http_set_header(r, REASON_HEADER, error_name(error_reason(why)));
    if (error_number(why) != 0) {
        http_set_number(r, "X-Quorate-Number", error_number(why));
    }
}

void refusal_put(struct http_request *r, struct json *j, const struct error *why)
{
    refusal_mark(r, why);
    js_put_string(j, "error", why->text);
    js_put_string(j, "reason", error_name(error_reason(why)));
    if (error_number(why) != 0) {
        js_put_unsigned(j, "number", error_number(why));
    }
}

void refusal_put_results(struct json *j, const char *text)
{
    js_begin_array(j);
    if (text != NULL) {
        js_begin_object(j);
        js_put_string(j, "error", text);
        js_end_object(j);
    }
    js_end_array(j);
}

void refusal_complete(struct http_request *r)
{
    int status = http_answer_status(r);

    if (status >= 400 && !http_header_is_set(r, REASON_HEADER)) {
        http_set_header(r, REASON_HEADER, error_name(error_of_status(status)));
    }
}

void refuse_text(struct http_request *r, int status, const struct error *why)
{
    why = error_lacks_leader(why->code) ? refusal_without_leader(why) : why;
    refusal_mark(r, why);
    http_respond_text(r, status, why->text);
}

void refuse_json(struct http_request *r, int status, const struct error *why)
{
    struct buf body = {.max = (size_t)8 * ERROR_TEXT_MAX};
    struct json j;

    js_init(&j, &body, false);
    js_begin_object(&j);
    refusal_put(r, &j, why);
    api_respond_json(r, status, &j);
}

void refuse_condition(struct http_request *r, const char *text)
{
    struct error why;

    error_set(&why, Q_CONFLICT, "%s", text);
    error_because(&why, REASON_CONDITION_FAILED, 0);
    refuse_json(r, 412, &why);
}

/* Tells the client whether it may retry: adds "outcome":"unknown" or Retry-After, if WHY calls for it. */
static void advise(struct http_request *r, struct json *j, const struct error *why)
{
    if (why->code == Q_UNKNOWN) {
        js_put_string(j, "outcome", "unknown");
    }
    if (why->code == Q_BUSY) {
        http_set_header(r, "Retry-After", "1");
    }
}

void refuse_change(struct http_request *r, const struct error *why)
{
    struct error told = *why;
    struct buf body;
    struct json j;

    if (http_method(r) != HTTP_METHOD_GET && why->code == Q_NO_LEADER) {
        error_append(&told, ": nothing was done");
    }
    api_begin_json(r, &body, &j);
    refusal_put(r, &j, &told);
    js_put_string(&j, "code", error_name((int)why->code));
    advise(r, &j, why);
    api_respond_json(r, why->code == Q_CONFLICT ? 409 : refusal_status(why->code), &j);
}

/* True if WHY says that the request gave up waiting for other writes to release the database. */
static bool is_locked(const struct error *why)
{
    return why->code == Q_BUSY && strncmp(why->text, WRITE_LOCK_BUSY, strlen(WRITE_LOCK_BUSY)) == 0;
}

void refuse_hrana(struct http_request *r, int status, const struct error *why)
{
    char code[32] = "";
    struct buf body;
    struct json j;

    for (size_t i = 0; i < sizeof code - 1 && error_name((int)why->code)[i] != '\0'; i++) {
        code[i] = (char)toupper(error_name((int)why->code)[i]);
    }
    refusal_mark(r, why);
    api_begin_json(r, &body, &j);
    js_put_string(&j, "message", why->text);
    js_put_string(&j, "code", is_locked(why) ? "SQLITE_BUSY" : code);
    js_put_string(&j, "error", why->text); /* the Go client of libSQL shows only the member "error" */
    if (error_reason(why) == REASON_ALREADY_DONE) {
        /* Say in the body that the write was applied, because libSQL's clients do not show headers. */
        js_put_string(&j, "outcome", "done");
    }
    advise(r, &j, why);
    js_end_object(&j);
    http_respond(r, status, API_HRANA_JSON, &body);
}

void refuse_request(struct http_request *r, const struct error *why)
{
    switch (path_form(r)) {
    case FORM_CHANGE: refuse_change(r, why); break;
    case FORM_V1: refuse_json(r, refusal_status(why->code), why); break;
    case FORM_HRANA: refuse_hrana(r, refusal_status(why->code), why); break;
    case FORM_RQLITE: refuse_text(r, refusal_status(why->code), why); break;
    }
}

bool refuse_websocket(struct http_request *r)
{
    const char *upgrade = http_header(r, "Upgrade");

    if (upgrade == NULL || strcasestr(upgrade, "websocket") == NULL) {
        return false;
    }
    refuse_hrana(
        r, 400,
        ERROR_OF(Q_INVALID, "WebSockets are not supported: give the client a URL with http:// or https://"));
    return true;
}
