/* `quorate follow`: prints changes to a table, keys or an event log as they happen, or waits for a queue. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "base/json.h"
#include "base/json_scan.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "cli/common/json_text.h"
#include "cli/terminal/command.h"
#include "clients/c/answer.h"

enum { TARGET_MAX = 64 * 1024, WAIT_MS = 20000, AT_ONCE = 1000 };

static const struct args_option options[] = {
    {"enable", .help = "begin to record the changes of the table, or of the namespace"},
    {"exec", ARGS_TEXT, "COMMAND",
     .help = "pass the changes to this shell command in batches, instead of printing them"},
    {"from", ARGS_TEXT, "POSITION",
     .help = "first change to print, or latest for those from now on (default: after the group's saved "
             "position, or the beginning)"},
    {"group", ARGS_TEXT, "NAME",
     .help =
         "save the position after each change is printed or COMMAND succeeds, and resume there next time"},
    {"keys", .help = "NAME is a namespace of keys"},
    {"log", .help = "NAME is a log"},
    {"no-wait", .help = "exit when there are no more changes"},
    {"prefix", ARGS_TEXT, "TEXT", .help = "with --keys: only keys that begin with this"},
    {"queue", .help = "NAME is a queue: wait until it has a message to take; without --exec, then exit"},
};

enum kind { TABLE, KEYS, LOG, QUEUE, KINDS };

static const struct {
    const char *flag, *path;
    /* This parameter names the followed source in the stored procedure that saves a consumer group's
     * position. */
    const char *parameter;
} kinds[KINDS] = {
    [TABLE] = {NULL, "/v1/follow/tables/", "table"},
    [KEYS] = {"keys", "/v1/follow/keys/", "ns"},
    [LOG] = {"log", "/v1/follow/logs/", "log"},
    [QUEUE] = {"queue", "/v1/follow/queues/", NULL},
};

struct follow {
    const struct args *args;
    struct client *client;
    enum kind kind;
    const char *name, *group;
    bool latest;  /* true with --from latest, until a node has reported the position to start at */
    bool skips;   /* true with --from NUMBER, until the first response */
    int64_t from; /* The position of the next change to fetch; 0 lets the node choose where to start. */
    /* The last response: its changes as lines of JSON, the position behind them, and whether more follow. */
    struct buf lines;
    int64_t next;
    bool more;
};

/* Ends the batch before CHANGE, which json_text_check() has refused with E. Fails if it is the first. */
static int stop_before(struct follow *f, struct cursor change, struct error *e)
{
    struct cursor position;

    f->more = JSON_SCAN_MEMBERS(change, {"position", &position}) && json_scan_integer(position, &f->next);
    if (f->more && f->lines.len > 0) {
        return 0;
    }
    error_wrap(e, "change %lld", (long long)f->next);
    return error_append(e, ", then continue with --from %llu", (unsigned long long)f->next + 1);
}

static int take_changes(struct follow *f, const struct client_response *response, struct error *e)
{
    struct buf root = {.max = SIZE_MAX};
    struct cursor changes, change, next, more;
    bool is_exact = true;
    bool is_valid = utf8_valid(response->body.data, response->body.len) &&
                    js_copy(&root, response->body.data, response->body.len) > 0 && root.failed == Q_OK &&
                    JSON_SCAN_MEMBERS(cursor_of(root.data, root.len), {"changes", &changes}, {"next", &next},
                                      {"more", &more}) &&
                    json_scan_elements(changes, &changes);

    buf_clear(&f->lines);
    while (is_valid && json_scan_next(&changes, &change) && (is_exact = json_text_check(change, e) == 0)) {
        json_text_put_view(&f->lines, change);
        buf_put_u8(&f->lines, '\n');
    }
    f->more = is_valid && json_scan_is(more, "true");
    if (!is_valid || !json_scan_integer(next, &f->next)) {
        f->next = 0;
    }
    int rv = buf_check(root.failed != Q_OK ? &root : &f->lines, "the changes", e);
    if (rv == 0 && !is_exact) {
        rv = stop_before(f, change, e);
    }
    buf_close(&root);
    return rv != 0 || is_valid ? rv
                               : error_set(e, Q_CORRUPT, "%s: the response is not JSON", response->endpoint);
}

/* Fetches the next changes. */
static int read_changes(struct follow *f, struct error *e)
{
    struct client_response response;
    struct buf target;
    bool waits = !args_flag(f->args, "no-wait") && !f->latest;

    buf_init(&target, TARGET_MAX);
    percent_add(&target, kinds[f->kind].path, f->name);
    buf_printf(&target, "?max=%d", AT_ONCE);
    if (f->latest) {
        buf_printf(&target, "&from=latest");
    } else if (f->from != 0) {
        buf_printf(&target, "&from=%lld", (long long)f->from);
    }
    percent_add(&target, "&group=", f->group);
    percent_add(&target, "&prefix=", args_text(f->args, "prefix"));
    const struct client_request request = {.method = "GET",
                                           .path = &target,
                                           .named = f->kind == TABLE ? "the name of the table" : "the name",
                                           .policy = CLIENT_REPEATABLE,
                                           .wait_ms = waits ? WAIT_MS : 0};
    TRY(client_ask(f->client, &request, &response, e));
    int rv = take_changes(f, &response, e);
    client_response_close(&response);
    return rv;
}

static int write_to(FILE *to, const struct buf *changes, struct error *e)
{
    fwrite(changes->data, 1, changes->len, to);
    return fflush(to) != 0 || ferror(to) ? error_errno(e, errno, "writing changes") : 0;
}

/* Pipes CHANGES to the shell COMMAND. Only its exit status counts: it need not read all of them. */
static int give_to(const char *command, const struct buf *changes, struct error *e)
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
    if (status == 0) {
        return 0;
    }
    if (WIFEXITED(status)) {
        return error_set(e, Q_IO, "%s: exit status %d", command, WEXITSTATUS(status));
    }
    return error_set(e, Q_IO, "%s: killed by signal %d", command, WTERMSIG(status));
}

/* Stores the last delivered position, f->from - 1, for the consumer group. A group that is already further
 * ahead keeps its position. */
static int commit(struct follow *f, struct error *e)
{
    json_t *position = json_pack("{s:s, s:s, s:I}", kinds[f->kind].parameter, f->name, "group", f->group,
                                 "position", (json_int_t)f->from - 1);
    int rv = answer_manage(f->client, "POST", "/v1/call/", f->kind == LOG ? "log.commit" : "changes.commit",
                           position, NULL, e);

    if (rv != 0 && f->kind == LOG && error_reason(e) == Q_CONFLICT) {
        return 0;
    }
    return rv;
}

/* Delivers the changes of the last response, then saves the consumer group's position. The position also
 * advances over changes that --from skips or --prefix filters out. Otherwise the next run would return to
 * them, or fall behind the oldest change that the cluster still stores. */
static int hand_over(struct follow *f, struct error *e)
{
    const struct buf *changes = &f->lines;
    const char *command = args_text(f->args, "exec");
    bool has_skipped = f->skips || (args_given(f->args, "prefix") && f->next != f->from);

    f->latest = f->skips = false;
    f->from = f->next;
    if (changes->len == 0) {
        return f->group != NULL && has_skipped ? commit(f, e) : 0;
    }
    TRY(command != NULL ? give_to(command, changes, e) : write_to(stdout, changes, e));
    if (f->group != NULL) {
        return commit(f, e);
    }
    return 0;
}

static int read_from(struct follow *f, struct error *e)
{
    const char *from = args_text(f->args, "from");
    char *end;

    f->latest = from != NULL && strcmp(from, "latest") == 0;
    if (from == NULL || f->latest) {
        return 0;
    }
    errno = 0;
    f->from = strtoll(from, &end, 10);
    f->skips = f->from > 1;
    return *end == '\0' && errno == 0 && f->from >= 1
               ? 0
               : error_set(e, Q_INVALID, "--from: \"%s\" is not a number from 1, or latest", from);
}

static int read_options(struct follow *f, struct error *e)
{
    static const struct {
        const char *option, *needs;
        unsigned kinds;
    } limited[] = {
        {"enable", "a table or --keys", 1U << TABLE | 1U << KEYS},
        {"from", "a table, --keys or --log", ~(1U << QUEUE)},
        {"group", "a table, --keys or --log", ~(1U << QUEUE)},
        {"prefix", "--keys", 1U << KEYS},
    };

    for (enum kind kind = KEYS; kind < KINDS; kind++) {
        if (args_flag(f->args, kinds[kind].flag)) {
            if (f->kind != TABLE) {
                return error_set(e, Q_INVALID, "give only one of --keys, --log and --queue");
            }
            f->kind = kind;
        }
    }
    for (size_t i = 0; i < sizeof limited / sizeof limited[0]; i++) {
        if (args_given(f->args, limited[i].option) && (limited[i].kinds & 1U << f->kind) == 0) {
            return error_set(e, Q_INVALID, "--%s is only for %s", limited[i].option, limited[i].needs);
        }
    }
    return read_from(f, e);
}

/* True if `quorate follow` should poll again after the last response. Without --exec, it stops once a queue
 * has a message, because nothing would consume that message. */
static bool goes_on(const struct follow *f)
{
    if (f->lines.len > 0) {
        return f->kind != QUEUE || args_given(f->args, "exec");
    }
    return !args_flag(f->args, "no-wait") || f->more;
}

static int follow(const struct args *a, struct client *client, struct error *e)
{
    struct follow f = {.args = a,
                       .client = client,
                       .name = a->words[0],
                       .group = args_text(a, "group"),
                       .lines = {.max = SIZE_MAX}};
    bool more = true;
    int rv = 0;

    if (read_options(&f, e) != 0) {
        return OUTCOME_USAGE;
    }
    if (args_flag(a, "enable")) {
        rv = answer_manage(client, "POST", "/v1/call/",
                           f.kind == KEYS ? "changes.enable_keys" : "changes.enable",
                           json_pack("{s:s}", kinds[f.kind].parameter, f.name), NULL, e);
    }
    while (rv == 0 && more) {
        rv = read_changes(&f, e);
        if (rv == 0) {
            rv = hand_over(&f, e);
        }
        more = goes_on(&f);
    }
    buf_close(&f.lines);
    return rv;
}

const struct command follow_commands[] = {
    {"follow", "NAME", "print the changes of a table, of keys or of a log as they happen, as lines of JSON",
     "quorate follow users --enable\n"
     "quorate follow users --group search --exec 'curl -sf --data-binary @- http://127.0.0.1:9200/'\n"
     "quorate follow app --keys --prefix flags/ --from latest\n"
     "A change {\"op\":\"reset\"} says: read the whole table, or all keys, again.\n",
     COMMAND_OPTIONS(options), .words_min = 1, .ask = follow},
    {.name = NULL},
};
