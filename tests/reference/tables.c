/* quorate-tables: prints the tables that the programs are made of as one JSON document, for
 * scripts/reference.
 */
#include <fcntl.h>
#include <ftw.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/access/access.h"
#include "cli/terminal/command.h"
#include "clients/c/client.h"
#include "env/tls_certificate.h"
#include "http/access/accounts.h"
#include "http/api/routes.h"
#include "http/conditions/conditions.h"
#include "http/server/statuses.h"
#include "node/fault_table.h"
#include "node/options/options.h"
#include "node/quorate.h"
#include "node/report/log_events.h"
#include "tests/reference/tables.h"

json_t *must(json_t *made, const char *what)
{
    if (made == NULL) {
        fprintf(stderr, "quorate-tables: cannot make %s\n", what);
        exit(EXIT_FAILURE);
    }
    return made;
}

static json_t *daemon_options(void)
{
    static const char *const kinds[] = {[OPTION_TEXT] = "text",
                                        [OPTION_NUMBER] = "number",
                                        [OPTION_SIZE] = "size",
                                        [OPTION_TIME] = "time",
                                        [OPTION_FLAG] = "flag"};
    json_t *all = json_array();

    for (enum option i = 0; i < OPTION_COUNT; i++) {
        const struct option_row *row = options_row(i);
        json_array_append_new(
            all,
            MUST(json_pack("{s:s?, s:s, s:s, s:s, s:s, s:I, s:I, s:s, s:s}", "group", options_group(i),
                           "name", row->name, "kind", kinds[row->kind], "value", options_value(row->kind),
                           "default", row->initial, "min", (json_int_t)row->min, "max", (json_int_t)row->max,
                           "help", row->help, "change", row->change)));
    }
    return all;
}

static json_t *faults(void)
{
    json_t *all = json_array();
    char usage[FAULT_TEXT_MAX];

    for (enum fault_kind i = 0; i < FAULT_KINDS; i++) {
        fault_usage(i, usage);
        json_array_append_new(all, MUST(json_pack("{s:s, s:s}", "usage", usage, "help", fault_row(i)->help)));
    }
    return all;
}

static json_t *command_options(const struct args_option *table, unsigned count)
{
    json_t *all = json_array();

    for (unsigned i = 0; i < count; i++) {
        char letter[2] = {args_letter(table[i].name), 0};
        json_array_append_new(all, MUST(json_pack("{s:s, s:s, s:s?, s:s?, s:s}", "name", table[i].name,
                                                  "letter", letter, "value", table[i].value, "default",
                                                  table[i].initial, "help", table[i].help)));
    }
    return all;
}

static json_t *commands(void)
{
    json_t *all = json_array();

    for (unsigned i = 0; command_at(i) != NULL; i++) {
        const struct command *c = command_at(i);
        json_array_append_new(all, MUST(json_pack("{s:s, s:s, s:s, s:s?, s:o}", "name", c->name, "usage",
                                                  c->usage, "summary", c->summary, "details", c->details,
                                                  "options", command_options(c->options, c->option_count))));
    }
    return all;
}

static json_t *needs(const struct http_route *route)
{
    json_t *names = json_array();

    for (unsigned i = 0; i < RIGHTS_COUNT; i++) {
        if ((route->needs & 1U << i) != 0) {
            json_array_append_new(names, json_string(rights_table()[i].name));
        }
    }
    if (route->needs == NEEDS_CALL) {
        json_array_append_new(names, json_string(RIGHTS_CALL "NAME"));
    }
    return names;
}

static json_t *permissions(void)
{
    json_t *all = json_array();

    for (unsigned i = 0; i < RIGHTS_COUNT; i++) {
        const struct right_row *row = &rights_table()[i];
        json_array_append_new(all, MUST(json_pack("{s:s, s:s}", "name", row->name, "help", row->help)));
    }
    return all;
}

static json_t *routes(void)
{
    static const char *const names[] = {"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH", "OTHER"};
    json_t *all = json_array();
    unsigned count;
    const struct http_route *route = api_routes(&count);

    for (unsigned i = 0; i < count; i++, route++) {
        json_t *methods = json_array();
        for (unsigned m = 0; m <= HTTP_METHOD_OTHER; m++) {
            if ((route->methods & 1U << m) != 0) {
                json_array_append_new(methods, json_string(names[m]));
            }
        }
        json_array_append_new(
            all,
            MUST(json_pack("{s:s?, s:o, s:o, s:s, s:s?, s:s?, s:s?, s:s?}", "group", route->group, "methods",
                           methods, "needs", needs(route), "path", route->path, "help", route->help, "query",
                           route->query, "body", route->body, "answer", route->answer)));
    }
    return all;
}

static json_t *parameters(void)
{
    json_t *all = json_array();
    unsigned count;
    const struct route_parameter *parameter = api_parameters(&count);

    for (unsigned i = 0; i < count; i++, parameter++) {
        json_array_append_new(
            all, MUST(json_pack("{s:s, s:s}", "name", parameter->name, "help", parameter->help)));
    }
    return all;
}

static json_t *statuses(void)
{
    json_t *all = json_array();
    unsigned count;
    const struct http_status *status = statuses_all(&count);

    for (unsigned i = 0; i < count; i++, status++) {
        if (status->help != NULL) {
            json_array_append_new(all, MUST(json_pack("{s:i, s:s, s:s}", "status", status->status, "text",
                                                      status->text, "help", status->help)));
        }
    }
    return all;
}

static json_t *events(void)
{
    json_t *all = json_array();
    size_t count;
    const struct log_event *event = log_event_table(&count);

    for (size_t i = 0; i < count; i++, event++) {
        json_array_append_new(all, MUST(json_pack("{s:s, s:s, s:s, s:s?}", "name", event->name, "level",
                                                  event->level, "help", event->help, "cure", event->cure)));
    }
    return all;
}

static json_t *conditions(void)
{
    json_t *all = json_array();

    for (enum condition i = 0; i < CONDITIONS; i++) {
        const struct condition_row *row = &condition_table[i];
        json_array_append_new(
            all,
            MUST(json_pack("{s:s, s:s, s:s, s:s?, s:s, s:s, s:s, s:b}", "name", row->name, "severity",
                           row->severity, "check", row->check, "alert", row->alert, "meaning", row->meaning,
                           "why", row->why, "cure", row->cure, "of_node", i < CONDITIONS_OF_NODE)));
    }
    return all;
}

/* ---- metrics: what a node answers ---- */

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    return remove(path);
}

static void ignore_line(void *ctx, const char *line)
{
}

static bool write_file(const char *path, const struct buf *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool done = fd >= 0 && write(fd, text->data, text->len) == (ssize_t)text->len;

    return (fd < 0 || close(fd) == 0) && done;
}

/* A certificate for the node, which this process accepts. */
static bool make_certificate(const char *certificate, const char *key, struct error *e)
{
    static const char *const name = "IP:127.0.0.1";
    const struct tls_subject subject = {.names = &name, .name_count = 1, .expires = INT32_MAX};
    struct buf texts[2] = {{0}, {0}};
    struct args no_words = {0};
    bool done = tls_make_certificate(&subject, &texts[0], &texts[1], e) == 0 &&
                (write_file(certificate, &texts[0]) && write_file(key, &texts[1])
                     ? true
                     : (error_set(e, Q_IO, "cannot write %s", certificate), false)) &&
                setenv("QUORATE_CA_CERT", certificate, 1) == 0 &&
                args_parse(&no_words, NULL, 0, 0, NULL, e) == 0 && trust_take(&no_words, e) == 0;

    args_close(&no_words);
    buf_close(&texts[0]);
    buf_close(&texts[1]);
    return done;
}

/* A node of its own, on free ports of this machine. */
static struct quorate *start_node(const char *dir)
{
    char accounts[PATH_MAX], backups[PATH_MAX], certificate[PATH_MAX], key[PATH_MAX];
    const char *const options[][2] = {
        {"id", "1"},
        {"dir", dir},
        {"members", "1=127.0.0.1:7001"}, /* nobody connects to it */
        {"listen", "127.0.0.1:0"},
        {"secret", "a secret for one moment"},
        {"http", "127.0.0.1:0"},
        {"auth", accounts},
        {"http-cert", certificate},
        {"http-key", key},
        {"backup-dir", backups},
        {"backup-every", "31d"},
        {"backup-test-every", "31d"},
        {"ballast-bytes", "0"},
        {"segment-bytes", "64K"},
    };
    struct quorate_options *o = quorate_options_new();
    struct quorate *node = NULL;
    struct quorate_error e = {.code = QUORATE_OK};

    snprintf(backups, sizeof backups, "%.4000s/backups", dir);
    snprintf(accounts, sizeof accounts, "%.4000s/accounts", dir);
    FILE *f = fopen(accounts, "w");
    if (f != NULL) {
        fputs("[{\"username\":\"*\",\"perms\":[\"all\"]}]", f);
        fclose(f);
    }
    snprintf(certificate, sizeof certificate, "%.4000s/certificate", dir);
    snprintf(key, sizeof key, "%.4000s/key", dir);
    struct error why;
    if (!make_certificate(certificate, key, &why)) {
        fprintf(stderr, "quorate-tables: %s\n", why.text);
        return NULL;
    }
    for (unsigned i = 0; i < sizeof options / sizeof options[0] && e.code == QUORATE_OK; i++) {
        quorate_options_set(o, options[i][0], options[i][1], &e);
    }
    quorate_options_on_log(o, ignore_line, NULL);
    if (e.code != QUORATE_OK || quorate_start(o, &node, &e) != 0) {
        fprintf(stderr, "quorate-tables: cannot start a node: %s\n", e.text);
    }
    quorate_options_free(o);
    return node;
}

/* The text of /metrics, in the format of Prometheus; NULL, and a line on stderr, if there is none. */
static json_t *fetch_metrics(int port)
{
    struct client_request request = {.method = "GET", .target = "/metrics", .policy = CLIENT_REPEATABLE};
    struct client_response response;
    struct endpoints endpoints = {0};
    struct client *client = NULL;
    json_t *text = NULL;
    struct error e;
    char url[64];

    snprintf(url, sizeof url, "https://127.0.0.1:%d", port);
    if (endpoints_add(&endpoints, url, &e) != 0 || client_new(&endpoints, 10000, &client, &e) != 0 ||
        client_call(client, &request, &response, &e) != 0) {
        fprintf(stderr, "quorate-tables: cannot read the metrics: %s\n", e.text);
    } else {
        text = json_stringn((const char *)response.body.data, response.body.len);
        client_response_close(&response);
    }
    client_free(client);
    return text;
}

static json_t *metrics(void)
{
    const char *base = getenv("TMPDIR");
    struct quorate *node;
    json_t *text = NULL;
    char dir[PATH_MAX];

    snprintf(dir, sizeof dir, "%s/quorate-tables-XXXXXX", base != NULL ? base : "/tmp");
    if (mkdtemp(dir) == NULL) {
        perror(dir);
        return NULL;
    }
    node = start_node(dir);
    if (node != NULL) {
        text = fetch_metrics(quorate_http_port(node));
        quorate_stop(node);
    }
    nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    return text;
}

int main(void)
{
    unsigned common_count;
    const struct args_option *common = args_common_options(&common_count);
    json_t *all = MUST(json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "options", daemon_options(), "faults",
        faults(), "commands", commands(), "common", command_options(common, common_count), "routes", routes(),
        "permissions", permissions(), "parameters", parameters(), "statuses", statuses(), "codes",
        error_codes(), "events", events(), "conditions", conditions(), "metrics", MUST(metrics())));
    int rv = json_dumpf(all, stdout, JSON_INDENT(1));

    json_decref(all);
    putchar('\n');
    return rv == 0 && fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
