/* `quorate procedure list|show|history|put|delete`: manages stored procedures (named SQL with parameters). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/percent.h"
#include "cli/access/answer_print.h"
#include "cli/common/clock.h"
#include "cli/common/text_reader.h"
#include "cli/terminal/command.h"
#include "env/text_file.h"

enum { TARGET_MAX = 64 * 1024, BODY_MAX = 64 * 1024 * 1024 };

static const char sql_ending[] = ".sql";
/* These options of a procedure are sent to the node under their own names, as URL parameters or JSON
 * members. */
static const char *const settings[] = {"parameters", "every", "at", "cron"};

/* ---- listing and showing stored procedures ---- */

/* Prints the procedures in ROOT, and releases ROOT. TIME names the column to show as a date, or is NULL. */
static int print_procedures(const struct args *a, json_t *root, const char *time, struct error *e)
{
    char date[CLOCK_DATE_MAX];
    json_t *row;
    size_t i;

    json_array_foreach(args_flag(a, "json") ? NULL : json_object_get(root, "procedures"), i, row)
    {
        clock_date(answer_number(row, "next_at"), date);
        if (date[0] != '\0') {
            json_object_set_new(row, "next_at", json_string(date));
        }
    }
    return answer_print_member(a, root, "procedures", time, "", e);
}

static int list_procedures(const struct args *a, struct client *client, struct error *e)
{
    json_t *root;
    TRY(answer_manage(client, "GET", "/v1/procedures", NULL, NULL, &root, e));
    return print_procedures(a, root, "ran_at", e);
}

/* Fetches the procedure that the first argument names. QUERY is "", or a URL query that asks for its stored
 * versions. */
static int fetch_procedure(const struct args *a, struct client *client, const char *query, json_t **ret_root,
                           struct error *e)
{
    struct buf target = {.max = TARGET_MAX};

    percent_add(&target, "/v1/procedures/", a->words[0]);
    buf_put_text(&target, query);
    const struct client_request request = {
        .method = "GET", .path = &target, .named = "the name", .policy = CLIENT_REPEATABLE};
    int rv = answer_fetch(client, &request, ret_root, e);
    if (rv == 0 && *query != '\0' &&
        json_object_get(json_array_get(json_object_get(*ret_root, "procedures"), 0), "put_at") == NULL) {
        json_decref(*ret_root);
        /* Only 0.2.0 ignores the query, and sends the current version. */
        return client_check_release(client->endpoints.url[client->current], "0.2.0", e);
    }
    return rv;
}

static const struct args_option show_options[] = {
    {"version", ARGS_NUMBER, "N", NULL, 1, INT64_MAX, "an earlier version, as procedure history lists it"},
};

static int show_procedure(const struct args *a, struct client *client, struct error *e)
{
    char query[40] = "";
    json_t *root;

    if (args_given(a, "version")) {
        snprintf(query, sizeof query, "?version=%" PRId64, args_number(a, "version"));
    }
    TRY(fetch_procedure(a, client, query, &root, e));
    if (args_flag(a, "json")) {
        return answer_print(root);
    }
    const char *body = answer_text(json_array_get(json_object_get(root, "procedures"), 0), "body");
    printf("%s%s", body, *body == '\0' || body[strlen(body) - 1] == '\n' ? "" : "\n");
    json_decref(root);
    return 0;
}

static int list_versions(const struct args *a, struct client *client, struct error *e)
{
    json_t *root;
    TRY(fetch_procedure(a, client, "?versions", &root, e));
    return print_procedures(a, root, "put_at", e);
}

/* ---- storing or deleting a single procedure ---- */

/* Sends REQUEST with the condition from the --if-* options. A conditional request gets an idempotency key,
 * since a retry would fail after the first attempt succeeded. */
static int change(const struct args *a, struct client *client, struct client_request request,
                  json_t **ret_root, struct error *e)
{
    char condition[COMMAND_CONDITION_MAX];

    if (command_condition(a, "if-etag", condition, e) != 0) {
        buf_close(request.path);
        json_decref(request.json);
        return OUTCOME_USAGE;
    }
    request.named = "the name";
    /* Send the precondition as an HTTP header, unless the request has a JSON body, which contains it. */
    request.headers[0] = condition[0] != '\0' && request.json == NULL ? condition : NULL;
    request.policy = condition[0] != '\0' ? CLIENT_KEYED : CLIENT_REPEATABLE;
    return answer_fetch(client, &request, ret_root, e);
}

#define CONDITION_OPTIONS                                                                                    \
    {"if-etag", ARGS_TEXT, "ETAG",                                                                           \
     .help = "only if it still has this etag, as procedure show --json prints it"},                          \
        {"if-exists", .help = "only if there is such a procedure"}

static const struct args_option delete_options[] = {COMMAND_LEADER_TERM, CONDITION_OPTIONS};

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
    TEXT_READER_OPTION,
    COMMAND_LEADER_TERM,
    {"parameters", ARGS_TEXT, "LIST",
     .help = "parameters with defaults, such as \"from, to, amount=1\"; \"\": all parameters in the SQL are "
             "required (default: as in the file, or unchanged)"},
    {"every", ARGS_TEXT, "DURATION",
     .help = "interval at which the leader calls it, such as 1h; 0 removes the schedule"},
    {"at", ARGS_TEXT, "TIME",
     .help = "daily time at which the leader calls it: 03:30Z, 03:30+01:00, \"03:30 localtime\""},
    {"cron", ARGS_TEXT, "FIELDS",
     .help = "times as in a crontab, such as \"*/5 * * * 1-5\"; an offset such as +01:00 may follow"},
    CONDITION_OPTIONS,
    {"if-absent", .help = "only if there is no such procedure"},
    {"dry-run", .help = "check the files, print what would change, and change nothing"},
};

/* Appends the text of the file PATH to TEXT. */
static int read_sql(const struct args *a, const char *path, struct buf *text, struct error *e)
{
    struct text_reader reader;
    int rv = text_reader_open(path, 0, &reader, e);

    if (rv == 0) {
        rv = text_reader_start(&reader, args_text(a, "encoding"), e);
    }
    if (rv == 0) {
        int failed = text_file_rest(reader.from, text);
        rv = failed != 0 ? error_errno(e, failed, "reading %s", path) : buf_check(text, path, e);
    }
    return text_reader_close(&reader, rv, e);
}

/* Stores one procedure with PUT /v1/procedures/NAME. */
static int put_named(const struct args *a, struct client *client, json_t **ret_root, struct error *e)
{
    struct buf target = {.max = TARGET_MAX}, body = {.max = BODY_MAX};
    int rv = read_sql(a, a->words[1], &body, e);

    if (rv == 0) {
        percent_add(&target, "/v1/procedures/", a->words[0]);
        percent_add(&target, "?parameters=", args_text(a, "parameters"));
        percent_add(&target, args_given(a, "parameters") ? "&every=" : "?every=", args_text(a, "every"));
        const struct client_request request = {
            .method = "PUT", .path = &target, .body = body.data, .len = body.len};
        rv = change(a, client, request, ret_root, e);
    }
    buf_close(&body);
    return rv;
}

/* ---- storing several procedures in one transaction ---- */

static bool is_sql_file(const char *path)
{
    size_t n = strlen(path);

    return n >= sizeof sql_ending && strcasecmp(path + n - strlen(sql_ending), sql_ending) == 0;
}

/* True if the arguments of `procedure put` are NAME FILE rather than a list of .sql files. NAME may end in
 * .sql if it equals the base name of FILE. */
static bool has_name(const struct args *a)
{
    return a->word_count == 2 && (!is_sql_file(a->words[0]) || !is_sql_file(a->words[1]) ||
                                  strcmp(a->words[0], basename(a->words[1])) == 0);
}

/* Sets KEY in OBJECT to TEXT, unless TEXT is NULL. Returns false if TEXT is not UTF-8. */
static bool set_text(json_t *object, const char *key, const char *text)
{
    return text == NULL || json_object_set_new(object, key, json_string(text)) == 0;
}

/* Reads a procedure from the SQL file PATH, and appends it to ARRAY. Its name is the N bytes at NAME. */
static int add_procedure(const struct args *a, json_t *array, const char *name, size_t n, const char *path,
                         struct error *e)
{
    struct buf text = {.max = BODY_MAX};
    int rv = read_sql(a, path, &text, e);
    const char *body = text.len > 0 ? (const char *)text.data : "";
    json_t *one = rv == 0 ? json_pack("{s:s%, s:s%}", "name", name, n, "body", body, text.len) : NULL;
    bool good = json_array_append_new(array, one) == 0 && set_text(one, "etag", args_text(a, "if-etag"));

    buf_close(&text);
    for (size_t i = 0; good && i < sizeof settings / sizeof settings[0]; i++) {
        good = set_text(one, settings[i], args_text(a, settings[i]));
    }
    if (good && (args_flag(a, "if-exists") || args_flag(a, "if-absent"))) {
        good = json_object_set_new(one, "exists", json_boolean(args_flag(a, "if-exists"))) == 0;
    }
    if (rv == 0 && !good) {
        return error_set(e, Q_INVALID, "%s: the name or an option is not UTF-8", path);
    }
    return rv;
}

static int check_files(const struct args *a, struct error *e)
{
    const char *option = args_given(a, "if-etag") ? "if-etag" : NULL;

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        option = args_given(a, settings[i]) ? settings[i] : option;
    }
    if (a->word_count > 1 && option != NULL) {
        return error_set(e, Q_INVALID, "--%s is for one procedure, not for %u files", option, a->word_count);
    }
    for (unsigned i = 0; i < a->word_count; i++) {
        if (!is_sql_file(a->words[i])) {
            return error_set(e, Q_INVALID, "\"%s\" does not end in .sql: give NAME FILE, or files NAME.sql",
                             a->words[i]);
        }
    }
    return 0;
}

static int add_files(const struct args *a, json_t *array, struct error *e)
{
    int rv = check_files(a, e) != 0 ? OUTCOME_USAGE : 0;

    for (unsigned i = 0; rv == 0 && i < a->word_count; i++) {
        const char *name = basename(a->words[i]);

        rv = add_procedure(a, array, name, strlen(name) - strlen(sql_ending), a->words[i], e);
    }
    return rv;
}

static int put_together(const struct args *a, struct client *client, json_t **ret_root, struct error *e)
{
    struct buf target = {.max = TARGET_MAX};
    json_t *array = json_array();
    int rv = has_name(a) ? add_procedure(a, array, a->words[0], strlen(a->words[0]), a->words[1], e)
                         : add_files(a, array, e);

    if (rv != 0) {
        json_decref(array);
        return rv;
    }
    buf_printf(&target, "/v1/procedures%s", args_flag(a, "dry-run") ? "?dry_run" : "");
    return change(a, client, (struct client_request){.method = "POST", .path = &target, .json = array},
                  ret_root, e);
}

/* Runs `procedure put`. A plain NAME FILE is sent with PUT. */
static int put_procedures(const struct args *a, struct client *client, struct error *e)
{
    bool named = has_name(a) && !args_given(a, "at") && !args_given(a, "cron") && !args_flag(a, "dry-run");
    json_t *root = NULL, *row;
    size_t i;

    if (named) {
        TRY(put_named(a, client, &root, e));
    } else {
        TRY(put_together(a, client, &root, e));
    }
    if (args_flag(a, "json")) {
        return answer_print(root);
    }
    json_array_foreach(json_object_get(root, "procedures"), i, row)
    {
        /* Drop each procedure's ETag, which would make the printed table too wide. */
        json_object_del(row, "etag");
    }
    return print_procedures(a, root, NULL, e);
}

const struct command procedure_commands[] = {
    {"procedure list", "", "list the procedures, with parameters and schedules", .ask = list_procedures},
    {"procedure show", "NAME", "print the SQL of a procedure", COMMAND_OPTIONS(show_options), .words_min = 1,
     .ask = show_procedure},
    {"procedure history", "NAME", "list the versions of a procedure", .words_min = 1, .ask = list_versions},
    {"procedure put", "NAME.sql... | NAME FILE", "create or replace procedures from SQL files, atomically",
     "FILE - is standard input. The SQL uses parameters as :name. It is one transaction, and its last\n"
     "statement gives the result. Comments before its first statement can replace options:\n"
     "  -- parameters: sku, n=1\n"
     "  -- every: 1h              (or -- at: 03:30 UTC, or -- cron: */5 * * * *)\n",
     COMMAND_OPTIONS(put_options), .words_min = 1, .words_max = UINT32_MAX, .ask = put_procedures},
    {"procedure delete", "NAME", "delete a procedure", COMMAND_OPTIONS(delete_options), .words_min = 1,
     .ask = delete_procedure},
    {.name = NULL},
};
