#include "http/api/unsupported.h"

#include <string.h>

#include "base/spelling.h"
#include "base/text.h"
#include "base/word.h"
#include "http/api/params.h"
#include "http/api/path_form.h"
#include "http/api/routes.h"
#include "storage/command/rights.h"

enum { NAME_BYTES = 40 };

/* Clients add these to any request. A route that ignores one still does what the client has asked for. */
static const char harmless[] = "timeout patient pretty redirect level freshness freshness_strict "
                               "linearizable_timeout db_timeout wait export timings raft_index transaction "
                               "associative leader_term dry_run dry-run retries trailing_logs";

/* True if NAME is one of the WORDS, which are separated by blanks. */
static bool has_word(const char *words, const char *name)
{
    size_t n = strlen(name);

    for (const char *at = words; n > 0 && at != NULL && (at = strstr(at, name)) != NULL; at++) {
        if ((at == words || at[-1] == ' ') && (at[n] == ' ' || at[n] == '\0')) {
            return true;
        }
    }
    return false;
}

/* Returns the parameter of any route that NAME is or resembles, or NULL. */
static const char *nearest_name(const char *name)
{
    char lower[NAME_BYTES] = "";
    struct spelling meant = {.word = lower, .n = strnlen(name, sizeof lower - 1)};
    unsigned count;
    const struct route_parameter *known = api_parameters(&count);

    for (size_t i = 0; i < meant.n; i++) {
        lower[i] = text_lower(name[i]);
    }
    for (unsigned i = 0; i < count; i++) {
        if (strcmp(known[i].name, name) == 0) {
            return known[i].name;
        }
        spelling_try(&meant, known[i].name);
    }
    /* Ignoring an abbreviation of these two would change data. */
    if (word_matches_any(lower, WORD_LIST("dry*"))) {
        return "dry_run";
    }
    return word_matches_any(lower, WORD_LIST("trans*", "tx", "txn")) ? "transaction" : meant.best;
}

static int check_name(struct http_request *r, const char *name, struct error *e)
{
    const char *meant = nearest_name(name);

    if (meant != NULL && strcmp(meant, name) != 0) {
        return error_set(e, Q_INVALID, "unknown query parameter \"%.*s\": did you mean %s?", NAME_BYTES, name,
                         meant);
    }
    if (!http_is_get(r) && path_form_is_v1(r)) {
        return error_set(e, Q_INVALID,
                         "this route has no query parameter \"%.*s\": remove it; nothing was done",
                         NAME_BYTES, name);
    }
    return 0;
}

static bool has_etags(const struct http_route *route)
{
    return word_matches_any(route->path, WORD_LIST("/v1/kv/*", "/v1/blobs/*", "/v1/procedures*"));
}

/* A route that only reads may ignore the term. */
static bool obeys_leader_term(const struct http_route *route)
{
    return has_word(route->query, "leader_term") || route->needs == RIGHT_QUERY;
}

int unsupported_check(struct http_request *r, struct error *e)
{
    const struct http_route *route = http_route_of(r);
    bool writes = !http_is_get(r);
    size_t at = 0;

    if (writes && params_dry_run(r) && (route == NULL || !route->dry)) {
        return error_set(e, Q_INVALID, "dry_run is for SQL and procedures: nothing was done");
    }
    if (writes && params_leader_term(r) != 0 && route != NULL && !obeys_leader_term(route)) {
        return error_set(e, Q_INVALID, "leader_term is for writes of data: remove it; nothing was done");
    }
    if (route == NULL || route->query == NULL || (writes && (route->methods & 1U << http_method(r)) == 0)) {
        return 0;
    }
    if (writes && http_header(r, "If-Match") != NULL && !has_etags(route)) {
        return error_set(
            e, Q_INVALID,
            "If-Match is for writes of keys, blobs and procedures: put the condition into the SQL; "
            "nothing was done");
    }
    for (const char *name; (name = http_param_name(r, &at)) != NULL;) {
        TRY(has_word(route->query, name) || has_word(harmless, name) ? 0 : check_name(r, name, e));
    }
    return 0;
}
