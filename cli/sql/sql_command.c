/* `quorate sql`: runs statements from the command line, files, standard input or an interactive shell. */
#include <string.h>
#include <unistd.h>

#include "cli/access/interrupt.h"
#include "cli/common/text_reader.h"
#include "cli/sql/sql_dots.h"
#include "cli/terminal/command.h"
#include "storage/command/statement_error.h"

static const struct args_option options[] = {
    {"file", ARGS_TEXTS, "FILE", .help = "run the statements of this file first; repeatable"},
    TEXT_READER_OPTION,
    {"param", ARGS_TEXTS, "NAME=TEXT",
     .help = "value of :NAME, or of the first ? if NAME is 1; NAME:=5 for numbers, null, JSON and x'00ff'; "
             "repeatable"},
    {"csv", .help = "the same as --mode csv"},
    {"list", .help = "the same as --mode list"},
    {"line", .help = "the same as --mode line"},
    {"mode", ARGS_TEXT, "MODE", "table", 0, 0,
     "table, csv, spreadsheet (CSV that keeps codes and has no formulas), json (an array), list (1|Ada) or "
     "line (a value a "
     "line)"},
    {"no-header", .help = "leave out the column names"},
    {"nullvalue", ARGS_TEXT, "TEXT", .help = "text to print for NULL"},
    {"separator", ARGS_TEXT, "TEXT", .help = "text between the values of csv and list"},
    {"level", ARGS_TEXT, "LEVEL", "linearizable", 0, 0, "read level: none, weak, linearizable or strong"},
    {"wait", ARGS_TIME, "TIME", NULL, 1000, 86400000,
     "for reads: if there is no row, wait up to this long for one"},
    {"transaction", .help = "run all statements of a file, or none"},
    {"bail", .help = "commit the arguments one by one: after an error, earlier ones stay"},
    {"interactive", .help = "treat standard input as a terminal: BEGIN opens a transaction at once, and "
                            "an error skips only the rest of its line"},
    {"dry-run", .help = "print the result, but change nothing"},
    {"timer", .help = "print how long each statement took"},
    COMMAND_KEY,
    COMMAND_LEADER_TERM,
};

/* True if the user probably forgot to quote a statement: there are several words, none with a space. */
static bool are_one_statement(const struct args *a, unsigned first, unsigned end)
{
    for (unsigned i = first; i < end; i++) {
        if (strpbrk(a->words[i], " \t\n") != NULL) {
            return false;
        }
    }
    return end - first > 1;
}

/* Runs the arguments from FIRST up to the next dot command in one request. Each is a statement, with or
 * without a semicolon. RET_NEXT is the index of the first argument that was not included. */
static int run_statements(struct sql_session *s, const struct args *a, unsigned first, unsigned *ret_next,
                          struct error *e)
{
    struct buf text;
    unsigned i = first;
    int rv;

    buf_init(&text, CLIENT_BODY_MAX);
    for (; i < a->word_count && !sql_dots_begin(a->words[i]); i++) {
        buf_printf(&text, "%s\n;", a->words[i]);
    }
    s->is_at_end = i == a->word_count;
    rv = buf_check(&text, "the statements", e);
    if (rv == 0) {
        rv = sql_session_run(s, (const char *)text.data, text.len, e);
    }
    buf_close(&text);
    if (rv == (int)Q_SQL && are_one_statement(a, first, i)) {
        error_append(e, " (put the whole statement into quotes: quorate sql \"SELECT ...\")");
    }
    *ret_next = i;
    return rv;
}

static int run_words(struct sql_session *s, const struct args *a, struct error *e)
{
    int rv = 0;

    for (unsigned i = 0; rv == 0 && i < a->word_count && !s->left;) {
        if (sql_dots_begin(a->words[i])) {
            rv = sql_dots_run(s, a->words[i], strlen(a->words[i]), e);
            i++;
        } else {
            rv = run_statements(s, a, i, &i, e);
        }
    }
    return rv;
}

static int set_format(struct sql_session *s, const struct args *a, struct error *e)
{
    static const char *const names[] = {"csv", "list", "line"};
    const char *mode = args_text(a, "mode"), *null_text = args_text(a, "nullvalue"),
               *separator = args_text(a, "separator");
    unsigned given = args_given(a, "mode") + args_flag(a, "json");

    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        given += args_flag(a, names[i]);
        mode = args_flag(a, names[i]) ? names[i] : mode;
    }
    if (given > 1) {
        return error_set(e, Q_INVALID, "only one of --json, --csv, --list, --line and --mode can be given");
    }
    s->format.header = args_flag(a, "no-header") ? SQL_HEADER_OFF : SQL_HEADER_AUTO;
    s->format.times = args_flag(a, "timer");
    s->format.all_or_none = s->transaction;
    s->format.has_null_text = null_text != NULL;
    if (null_text != NULL) {
        TRY(sql_dots_set_text(s->format.null_text, "--nullvalue", null_text, e));
    }
    if (separator != NULL) {
        TRY(sql_dots_set_text(s->format.separator, "--separator", separator, e));
    }
    return sql_mode_parse(mode, &s->format.mode, e);
}

static int set_parameters(struct sql_session *s, const struct args *a, struct error *e)
{
    const char *option;
    int rv = 0;

    for (unsigned i = 0; rv == 0 && (option = args_value(a, "param", i)) != NULL; i++) {
        json_t *before = json_copy(s->parameters.values);

        rv = parameters_set_option(&s->parameters, option, e);
        if (rv == 0 && json_object_size(before) == json_object_size(s->parameters.values) &&
            !json_equal(before, s->parameters.values)) {
            rv = error_set(e, Q_INVALID, "--param gives two values to %.*s",
                           (int)strcspn(option + 1, ":=") + 1, option);
        }
        json_decref(before);
    }
    return rv;
}

static int run_all(struct sql_session *s, const struct args *a, struct error *e)
{
    bool given = a->word_count > 0 || args_given(a, "file");
    const char *path;
    int rv = 0;

    for (unsigned i = 0; rv == 0 && !s->left && (path = args_value(a, "file", i)) != NULL; i++) {
        rv = sql_dots_run_path(s, path, e);
    }
    if (rv == 0) {
        rv = run_words(s, a, e);
    }
    if (rv == 0 && (args_flag(a, "interactive") || (!given && isatty(STDIN_FILENO)))) {
        sql_session_shell(s);
        return 0;
    }
    return given ? rv : sql_dots_run_path(s, "-", e);
}

/* Reports that the statements left a transaction open, which was rolled back. RV is their result. */
static int say_rolled_back(const struct sql_stream *stream, int rv, struct error *e)
{
    if (rv == 0) {
        return statement_error_of(e, "the transaction was rolled back: COMMIT is missing");
    }
    if (stream->told_outcome || e->code == Q_UNKNOWN) {
        return rv;
    }
    return error_append(e, " (the transaction was rolled back)");
}

static int sql_command_run(const struct args *a, struct client *client, struct error *e)
{
    struct sql_stream stream = {.client = client};
    struct sql_session s = {
        .client = client,
        .stream = &stream,
        .args = a,
        .hints = true,
        .level = args_text(a, "level"),
        .key = args_text(a, "idempotency-key"),
        .json = args_flag(a, "json"),
        .transaction = args_flag(a, "transaction"),
        .bails = args_flag(a, "bail"),
        .dry = args_flag(a, "dry-run"),
        .wait_ms = (uint64_t)args_number(a, "wait"),
        .out = stdout,
    };
    struct error closing;

    interrupt_catch(client);
    bool is_valid = set_format(&s, a, e) == 0 && set_parameters(&s, a, e) == 0;
    int rv = is_valid ? run_all(&s, a, e) : OUTCOME_USAGE;
    if (sql_stream_close(&stream)) {
        rv = say_rolled_back(&stream, rv, e);
    }
    parameters_close(&s.parameters);
    if (sql_session_output(&s, stdout, &closing) != 0 && rv == 0) {
        rv = error_copy(e, &closing);
    }
    return interrupt_end(rv == 0 && s.left_out ? OUTCOME_SILENT : rv, e);
}

const struct command sql_commands[] = {
    {"sql", "[STATEMENT...]", "run SQL statements, or open an SQL shell",
     "Runs the statements as one transaction and prints their results. If one fails, nothing changes.\n"
     "Without statements: opens a shell on a terminal, or runs the statements of standard input one\n"
     "by one, up to the first that fails.\n\n"
     "In the shell, BEGIN opens a transaction, and leaving it without COMMIT rolls it back.\n\n"
     "Commands such as .tables and .schema work everywhere; quorate sql .help lists them. --json\n"
     "prints the node's response.\n",
     COMMAND_OPTIONS(options), .words_max = 1000, .ask = sql_command_run},
    {.name = NULL},
};
