#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "base/shorten.h"
#include "base/word.h"
#include "cli/access/answer_print.h"
#include "cli/setup/local_directory.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"
#include "clients/c/credentials.h"
#include "env/variable.h"

/* The command tables, in the order of --help. Commands with the same first word are adjacent. */
static const struct command *const tables[] = {
    sql_commands,     kv_commands,         kv_list_commands, blob_commands,      run_commands,
    file_commands,    call_commands,       follow_commands,  procedure_commands, rule_commands,
    audit_commands,   account_commands,    status_commands,  events_commands,    doctor_commands,
    verify_commands,  vacuum_commands,     write_commands,   member_commands,    backup_create_commands,
    backup_commands,  backup_log_commands, restore_commands, key_commands,       key_rotate_commands,
    recover_commands, copy_commands,       import_commands,  bench_commands,     setup_commands,
    local_commands,   chaos_commands,      log_commands};

const struct command *command_at(unsigned i)
{
    for (size_t t = 0; t < sizeof tables / sizeof tables[0]; t++) {
        for (const struct command *c = tables[t]; c->name != NULL; c++) {
            if (i-- == 0) {
                return c;
            }
        }
    }
    return NULL;
}

static const char default_endpoint[] = "http://127.0.0.1:4001";

int command_endpoints(const struct args *a, struct endpoints *ret_endpoints, struct error *e)
{
    const char *set = variable_get("QUORATE_ENDPOINT");
    struct endpoints list = {0};

    for (unsigned i = 0; i < a->endpoint_count; i++) {
        TRY(endpoints_add(&list, a->endpoints[i], e));
    }
    if (list.count == 0 && set == NULL && !(args_knows(a, "dir") && args_text(a, "dir") != NULL)) {
        local_directory_find_last(&list);
    }
    if (list.count == 0) {
        TRY(endpoints_add(&list, set != NULL ? set : default_endpoint, e));
    }
    for (unsigned i = 0; credentials_header() != NULL && i < a->endpoint_count; i++) {
        TRY(endpoints_check_schemes(a->endpoints[i], e));
    }
    if (credentials_header() != NULL && a->endpoint_count == 0 && set != NULL) {
        TRY(endpoints_check_schemes(set, e));
    }
    *ret_endpoints = list;
    return 0;
}

uint64_t command_leader_term(const struct args *a)
{
    return args_knows(a, "leader-term") && args_given(a, "leader-term")
               ? (uint64_t)args_number(a, "leader-term")
               : 0;
}

int command_check_fencing(const struct args *a, struct endpoints *endpoints, struct error *e)
{
    return command_leader_term(a) != 0 ? client_keep_fencing_nodes(endpoints, e) : 0;
}

int command_client(const struct args *a, struct client **ret_client, struct error *e)
{
    struct endpoints list;

    TRY(command_endpoints(a, &list, e));
    TRY(client_new(&list, (uint64_t)args_number(a, "timeout"), ret_client, e));
    (*ret_client)->leader_term = command_leader_term(a);
    (*ret_client)->reporter = progress_request_reporter();
    if (!args_given(a, "timeout")) {
        (*ret_client)->hasty = (*ret_client)->patient = true;
    }
    return 0;
}

int command_check_level(const char *level, struct error *e)
{
    if (!word_is_any(level, strlen(level), WORD_LIST("none", "weak", "linearizable", "strong"))) {
        return error_set(e, Q_INVALID, "unknown level \"%s\" (known: none, weak, linearizable, strong)",
                         level);
    }
    return 0;
}

enum { KEY_MAX = 200 };

static int check_key(const char *key, struct error *e)
{
    size_t n = strlen(key);

    if (n == 0 || n > KEY_MAX) {
        return error_set(e, Q_INVALID, "--idempotency-key takes 1 to %d bytes, this one has %zu", KEY_MAX, n);
    }
    for (size_t i = 0; i < n; i++) {
        if (key[i] <= ' ' || key[i] > '~') {
            return error_set(e, Q_INVALID, "--idempotency-key takes letters, digits and signs, no blanks");
        }
    }
    return 0;
}

/* In a command that has both options, OPTION has no effect with OTHER (or without it, if WITH is false).
 * Earlier releases accepted these combinations silently, so they cause a warning, not an error. */
static const struct {
    const char *option;
    bool with;
    const char *other;
} unused[] = {
    {"values", true, "count"},   {"interval", false, "watch"}, {"wait", true, "no-wait"},
    {"no-header", true, "json"}, {"nullvalue", true, "json"},  {"separator", true, "line"},
    {"days", true, "account"},   {"days", true, "remove"},     {"days", true, "restore"},
};

static void warn_of_unused(const struct args *a)
{
    for (size_t i = 0; i < sizeof unused / sizeof unused[0]; i++) {
        if (args_knows(a, unused[i].option) && args_knows(a, unused[i].other) &&
            args_given(a, unused[i].other) == unused[i].with) {
            command_warn_unused(a, unused[i].option, "%s --%s", unused[i].with ? "with" : "without",
                                unused[i].other);
        }
    }
}

void command_warn_unused(const struct args *a, const char *option, const char *format, ...)
{
    char why[ERROR_TEXT_MAX];
    va_list args;

    if (args_given(a, option) && !(args_knows(a, "quiet") && args_flag(a, "quiet"))) {
        va_start(args, format);
        shorten_vprintf(why, sizeof why, format, args);
        va_end(args);
        progress_note("warning: --%s has no effect %s", option, why);
    }
}

int command_check_options(const struct args *a, struct error *e)
{
    const char *key = args_knows(a, "idempotency-key") ? args_text(a, "idempotency-key") : NULL;
    int rv = args_knows(a, "level") ? command_check_level(args_text(a, "level"), e) : 0;

    warn_of_unused(a);
    if (rv == 0 && key != NULL) {
        return check_key(key, e);
    }
    return rv;
}

int command_condition(const struct args *a, const char *option, char line[COMMAND_CONDITION_MAX],
                      struct error *e)
{
    bool absent = args_knows(a, "if-absent") && args_flag(a, "if-absent"), exists = args_flag(a, "if-exists");

    line[0] = '\0';
    if (args_given(a, option) + absent + exists > 1) {
        return error_set(e, Q_INVALID, "only one of --%s, --if-absent and --if-exists can be given", option);
    }
    if (args_number(a, option) != 0) {
        snprintf(line, COMMAND_CONDITION_MAX, "If-Match: \"%" PRId64 "\"", args_number(a, option));
    } else if (args_given(a, option)) {
        snprintf(line, COMMAND_CONDITION_MAX, "If-Match: \"%s\"", args_text(a, option));
    } else if (absent || exists) {
        snprintf(line, COMMAND_CONDITION_MAX, absent ? "If-None-Match: *" : "If-Match: *");
    }
    return 0;
}

void command_print_bytes(const struct args *a, const char *path, uint64_t bytes)
{
    answer_tell(a, json_pack("{s:I}", "bytes", (json_int_t)bytes), "%s  %" PRIu64 " bytes", path, bytes);
}
