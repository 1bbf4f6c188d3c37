/* call, procedure list, show, put, delete: SQL with a name and parameters, which the cluster keeps. And
 * audit. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/common/command.h"
#include "cli/common/input.h"
#include "cli/net/answer.h"
#include "storage/command/json.h"

enum { TARGET_MAX = 64 * 1024, BODY_MAX = 64 * 1024 * 1024 };

static const struct args_option call_options[] = {
    COMMAND_QUIET,
    {"level", ARGS_TEXT, "LEVEL", "linearizable", 0, 0, "read level: none, weak, linearizable or strong"},
    {"dry-run", .help = "print what it would answer, and change nothing"},
    COMMAND_KEY,
};

/* NULL: it is not JSON. Objects and arrays become their text, as in the node. */
static json_t *call_parse(const char *text)
{
    struct buf nested;
    json_t *value = NULL;

    text += strspn(text, " \t\r\n");
    if (*text != '{' && *text != '[') {
        return json_loads(text, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    }
    buf_init(&nested, BODY_MAX);
    size_t n = js_copy(&nested, text, strlen(text));
    if (n > 0 && text[n + strspn(text + n, " \t\r\n")] == '\0' && nested.failed == Q_OK) {
        value = json_stringn((const char *)nested.data, nested.len);
    }
    buf_close(&nested);
    return value;
}

/* NAME=TEXT, or NAME:=JSON. */
static int add_parameter(json_t *parameters, const char *word, struct error *e)
{
    const char *equals = strchr(word, '=');

    if (equals == NULL || equals == word) {
        return error_set(e, Q_INVALID, "\"%s\" is not NAME=TEXT or NAME:=JSON", word);
    }
    bool is_json = equals[-1] == ':';
    size_t n = (size_t)(equals - word) - is_json;
    json_t *value = is_json ? call_parse(equals + 1) : json_string(equals + 1);
    if (value == NULL) {
        return error_set(e, Q_INVALID,
                         is_json ? "%.*s: \"%s\" is not JSON: write NAME=TEXT for text"
                                 : "%.*s: \"%s\" is not UTF-8",
                         (int)n, word, equals + 1);
    }
    return json_object_setn_new(parameters, word, n, value) != 0
               ? error_set(e, Q_NOMEM, "out of memory for the parameters")
               : 0;
}

static int call(const struct args *a, struct client *client, struct error *e)
{
    json_t *parameters = json_object(), *root = NULL;
    struct buf target;

    for (unsigned i = 1; i < a->word_count; i++) {
        if (add_parameter(parameters, a->words[i], e) != 0) {
            json_decref(parameters);
            return OUTCOME_USAGE;
        }
    }
    buf_init(&target, TARGET_MAX);
    percent_add(&target, "/v1/call/", a->words[0]);
    buf_printf(&target, "?level=%s%s", args_text(a, "level"), args_flag(a, "dry-run") ? "&dry_run" : "");
    const struct client_request request = {.method = "POST",
                                           .path = &target,
                                           .named = "the name",
                                           .json = parameters,
                                           .policy = CLIENT_KEYED,
                                           .key = args_text(a, "idempotency-key")};
    int rv = answer_fetch(client, &request, &root, e);
    return rv == 0 ? answer_print_member(a, root, "rows", NULL, "NULL", e) : rv;
}

/* ---- procedure ... ---- */

static int call_list(const struct args *a, struct client *client, struct error *e)
{
    json_t *root;
    int rv = answer_manage(client, "GET", "/v1/procedures", NULL, NULL, &root, e);

    return rv == 0 ? answer_print_member(a, root, "procedures", "ran_at", "", e) : rv;
}

static int show(const struct args *a, struct client *client, struct error *e)
{
    json_t *root;
    int rv = answer_manage(client, "GET", "/v1/procedures/", a->words[0], NULL, &root, e);

    if (rv != 0 || args_flag(a, "json")) {
        return rv != 0 ? rv : answer_print_member(a, root, "procedures", NULL, "", e);
    }
    const json_t *procedure = json_array_get(json_object_get(root, "procedures"), 0);
    if (json_object_get(procedure, "body") != NULL) {
        puts(answer_text(procedure, "body"));
    }
    json_decref(root);
    return 0;
}

/* Sends REQUEST with the condition that the options make. A second attempt under a condition would fail after
 * the first has succeeded, so it has an idempotency key. */
static int change(const struct args *a, struct client *client, struct client_request request,
                  json_t **ret_root, struct error *e)
{
    char condition[COMMAND_CONDITION_MAX];

    if (command_condition(a, "if-etag", condition, e) != 0) {
        buf_close(request.path);
        return OUTCOME_USAGE;
    }
    request.named = "the name";
    request.headers[0] = condition[0] != '\0' ? condition : NULL;
    request.policy = condition[0] != '\0' ? CLIENT_KEYED : CLIENT_REPEATABLE;
    return answer_fetch(client, &request, ret_root, e);
}

#define CONDITION_OPTIONS                                                                                    \
    {"if-etag", ARGS_TEXT, "ETAG",                                                                           \
     .help = "only if it is still as procedure show --json told with this etag"},                            \
    {                                                                                                        \
        "if-exists", .help = "only if there is such a procedure"                                             \
    }

static const struct args_option delete_options[] = {CONDITION_OPTIONS};

static int delete_procedure(const struct args *a, struct client *client, struct error *e)
{
    struct buf target = {.max = TARGET_MAX};
    json_t *root = NULL;

    percent_add(&target, "/v1/procedures/", a->words[0]);
    int rv = change(a, client, (struct client_request){.method = "DELETE", .path = &target}, &root, e);
    if (rv == 0 && answer_number(root, "changed") == 0) {
        rv = error_set(e, Q_NOT_FOUND, "there is no procedure \"%s\" (quorate procedure list shows them)",
                       a->words[0]);
    }
    json_decref(root);
    return rv;
}

static const struct args_option put_options[] = {
    COMMAND_QUIET,
    {"parameters", ARGS_TEXT, "LIST",
     .help = "parameters with defaults, such as \"from, to, amount=1\"; \"\": those of the SQL, all required "
             "(default: as before)"},
    {"every", ARGS_TEXT, "DURATION", .help = "interval at which the leader calls it, such as 1h; 0: no more"},
    CONDITION_OPTIONS,
    {"if-absent", .help = "only if there is no such procedure"},
};

static int call_put(const struct args *a, struct client *client, struct error *e)
{
    struct buf target = {.max = TARGET_MAX}, body = {.max = BODY_MAX};
    json_t *root = NULL;

    int rv = input_read_file(a->words[1], &body, e);
    rv = rv == 0 ? buf_check(&body, "the file", e) : rv;
    if (rv == 0) {
        percent_add(&target, "/v1/procedures/", a->words[0]);
        percent_add(&target, "?parameters=", args_text(a, "parameters"));
        percent_add(&target, args_given(a, "parameters") ? "&every=" : "?every=", args_text(a, "every"));
        const struct client_request request = {
            .method = "PUT", .path = &target, .body = body.data, .len = body.len};
        rv = change(a, client, request, &root, e);
    }
    if (rv == 0 && args_flag(a, "json")) {
        answer_print(json_incref(root));
    }
    json_decref(root);
    buf_close(&body);
    return rv;
}

static const struct args_option audit_options[] = {
    {"since", ARGS_TEXT, "TIME", .help = "only writes of the last TIME"},
    {"like", ARGS_TEXT, "PATTERN", .help = "only writes with a text like this, such as %DROP TABLE%"},
    {"limit", ARGS_NUMBER, "N", "100", 1, 10000, "at most the newest N"},
    {"keep", ARGS_TEXT, "TIME", .help = "begin the audit, and keep its rows for TIME; 0 ends it"},
};

static int begin_audit(const struct args *a, struct client *client, struct error *e)
{
    const struct client_request request = {.method = "POST",
                                           .target = "/v1/call/audit.configure",
                                           .json = json_pack("{s:s}", "keep", args_text(a, "keep")),
                                           .policy = CLIENT_KEYED};
    json_t *root = NULL;
    int rv = request.json != NULL ? answer_fetch(client, &request, &root, e)
                                  : error_set(e, Q_INVALID, "--keep is not UTF-8");

    if (rv == 0 && args_flag(a, "json")) {
        answer_print(json_incref(root));
    }
    json_decref(root);
    return rv;
}

static int audit(const struct args *a, struct client *client, struct error *e)
{
    struct buf target;
    json_t *root;

    if (args_given(a, "keep")) {
        return begin_audit(a, client, e);
    }
    buf_init(&target, TARGET_MAX);
    buf_printf(&target, "/v1/audit?limit=%" PRId64, args_number(a, "limit"));
    percent_add(&target, "&since=", args_text(a, "since"));
    percent_add(&target, "&like=", args_text(a, "like"));
    const struct client_request request = {
        .method = "GET", .path = &target, .named = "the name", .policy = CLIENT_REPEATABLE};
    int rv = answer_fetch(client, &request, &root, e);
    return rv == 0 ? answer_print_member(a, root, "rows", "at", "NULL", e) : rv;
}

const struct command call_commands[] = {
    {"call", "PROCEDURE [NAME=TEXT | NAME:=JSON]...", "run a procedure of a store, or your own",
     "quorate call queue.put queue=mail body=hello\n"
     "quorate call queue.take queue=mail max:=10\n",
     COMMAND_OPTIONS(call_options), .words_min = 1, .words_max = UINT32_MAX, .ask = call},
    {.name = NULL},
};

const struct command procedure_commands[] = {
    {"procedure list", "", "list the procedures, with parameters and intervals", .ask = call_list},
    {"procedure show", "NAME", "print the SQL of a procedure", .words_min = 1, .ask = show},
    {"procedure put", "NAME FILE", "make or replace a procedure from a file of SQL",
     "FILE - is standard input. The SQL uses parameters as :name. It is one transaction, and its last\n"
     "statement gives the answer.\n",
     COMMAND_OPTIONS(put_options), .words_min = 2, .ask = call_put},
    {"procedure delete", "NAME", "delete a procedure", COMMAND_OPTIONS(delete_options), .words_min = 1,
     .ask = delete_procedure},
    {.name = NULL},
};

const struct command audit_commands[] = {
    {"audit", "", "show who changed what",
     "quorate audit --keep 365d         # begins it: from now on each write has a row\n"
     "quorate audit --since 2h --like '%accounts%'\n",
     COMMAND_OPTIONS(audit_options), .ask = audit},
    {.name = NULL},
};
