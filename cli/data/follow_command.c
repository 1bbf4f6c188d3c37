/* follow: prints the changes of a table as they happen. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#include "cli/common/command.h"
#include "cli/common/json_text.h"
#include "cli/net/answer.h"

enum { TARGET_MAX = 64 * 1024, WAIT_S = 20, AT_ONCE = 1000 };

static const struct args_option options[] = {
    {"enable", .help = "begin to record the changes of the table"},
    {"exec", ARGS_TEXT, "COMMAND",
     .help = "give the changes to this shell command, some at a time, in place of printing them"},
    {"from", ARGS_NUMBER, "POSITION", NULL, 1, INT64_MAX,
     "first change to print (default: behind what the group has committed, or the first)"},
    {"group", ARGS_TEXT, "NAME",
     .help = "commit each printed position, or that after which COMMAND succeeded, and continue there the "
             "next time"},
    {"no-wait", .help = "end when there are no more changes"},
};

struct follow {
    const struct args *args;
    struct client *client;
    const char *table, *group;
    int64_t from; /* 0: the node knows */
};

/* Takes PARAMETERS. */
static int call(struct follow *f, const char *target, json_t *parameters, struct error *e)
{
    const struct client_request request = {
        .method = "POST", .target = target, .json = parameters, .policy = CLIENT_REPEATABLE};
    return answer_fetch(f->client, &request, NULL, e);
}

static int read_changes(struct follow *f, json_t **ret_root, struct error *e)
{
    struct buf target;
    bool waits = !args_flag(f->args, "no-wait");

    buf_init(&target, TARGET_MAX);
    percent_add(&target, "/v1/changes/", f->table);
    buf_printf(&target, "?max=%d", AT_ONCE);
    if (waits) {
        buf_printf(&target, "&wait=%ds", WAIT_S);
    }
    if (f->from != 0) {
        buf_printf(&target, "&from=%lld", (long long)f->from);
    }
    percent_add(&target, "&group=", f->group);
    const struct client_request request = {.method = "GET",
                                           .path = &target,
                                           .named = "the name of the table",
                                           .policy = CLIENT_REPEATABLE,
                                           .timeout_ms = (uint64_t)args_number(f->args, "timeout") +
                                                         (waits ? WAIT_S * 1000 : 0)};
    return answer_fetch(f->client, &request, ret_root, e);
}

/* One line for each. */
static int write_to(FILE *to, const json_t *changes, struct error *e)
{
    json_t *change;
    size_t i;

    json_array_foreach(changes, i, change)
    {
        char *text = json_text(change);
        fprintf(to, "%s\n", text);
        free(text);
    }
    return fflush(to) != 0 ? error_errno(e, errno, "writing changes") : 0;
}

/* A command may end before it has read all: its exit status decides. */
static int give_to(const char *command, const json_t *changes, struct error *e)
{
    void (*before)(int) = signal(SIGPIPE, SIG_IGN);
    FILE *to = popen(command, "w");

    if (to != NULL) {
        write_to(to, changes, e);
    }
    int status = to != NULL ? pclose(to) : -1;
    signal(SIGPIPE, before);
    if (status == -1) {
        return error_errno(e, errno, "running %s", command);
    }
    return status == 0         ? 0
           : WIFEXITED(status) ? error_set(e, Q_IO, "%s: exit status %d", command, WEXITSTATUS(status))
                               : error_set(e, Q_IO, "%s: ended by signal %d", command, WTERMSIG(status));
}

/* Then they count as read. */
static int hand_over(struct follow *f, const json_t *root, struct error *e)
{
    const json_t *changes = json_object_get(root, "changes");
    const char *command = args_text(f->args, "exec");

    if (json_array_size(changes) == 0) {
        return 0;
    }
    int rv = command != NULL ? give_to(command, changes, e) : write_to(stdout, changes, e);
    if (rv != 0) {
        return rv;
    }
    f->from = json_integer_value(json_object_get(root, "next"));
    return f->group != NULL ? call(f, "/v1/call/changes.commit",
                                   json_pack("{s:s, s:s, s:I}", "table", f->table, "group", f->group,
                                             "position", (json_int_t)f->from - 1),
                                   e)
                            : 0;
}

static int follow(const struct args *a, struct client *client, struct error *e)
{
    struct follow f = {.args = a,
                       .client = client,
                       .table = a->words[0],
                       .group = args_text(a, "group"),
                       .from = args_number(a, "from")};
    bool more = true;
    int rv = 0;

    if (args_flag(a, "enable")) {
        rv = call(&f, "/v1/call/changes.enable", json_pack("{s:s}", "table", f.table), e);
    }
    while (rv == 0 && more) {
        json_t *root = NULL;

        rv = read_changes(&f, &root, e);
        rv = rv == 0 ? hand_over(&f, root, e) : rv;
        more = !args_flag(a, "no-wait") || json_array_size(json_object_get(root, "changes")) > 0;
        json_decref(root);
    }
    return rv;
}

const struct command follow_commands[] = {
    {"follow", "TABLE", "print the changes of a table as they happen, as lines of JSON",
     "quorate follow users --enable\n"
     "quorate follow users --group search --exec 'curl -sf --data-binary @- http://127.0.0.1:9200/'\n"
     "A change {\"op\":\"reset\"} says: read the whole table again.\n",
     COMMAND_OPTIONS(options), .words_min = 1, .ask = follow},
    {.name = NULL},
};
