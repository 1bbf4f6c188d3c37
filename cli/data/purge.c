#include "cli/data/purge.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/common/clock.h"
#include "cli/common/local_files.h"
#include "cli/common/progress.h"
#include "cli/data/log_filler.h"
#include "cli/net/answer.h"
#include "snapshots/backup.h"
#include "storage/command/abilities.h"

enum { PROBE_MS = 10000, LOOK_MS = 100 };

/* ---- the nodes ---- */

/* Leaves the members in VIEW. Errors: one of them cannot take part; all such are named. */
static int check_members(struct cluster_view *view, struct error *e)
{
    struct buf text = {.max = SIZE_MAX};
    unsigned count = 0;

    for (unsigned i = 0; i < view->count; i++) {
        const struct node_view *node = &view->nodes[i];

        if (node->id == 0 || node->removed) {
            continue;
        }
        if (!node->answered || answer_number(node->own, "segment_bytes") == 0 ||
            !rules_have((unsigned)answer_number(node->own, "rules_next"), ABILITY_STORE_ADDITIONS)) {
            buf_printf(&text, "node %" PRIu64 " %s; ", node->id,
                       node->answered ? "runs in memory, or with an older release or its rules" : "is away");
        }
        view->nodes[count++] = *node;
    }
    view->count = count;
    int rv = text.len == 0 && text.failed == Q_OK && count > 0
                 ? 0
                 : error_set(e, Q_BUSY, "%.*sall members must take part", (int)text.len,
                             text.len > 0 ? (const char *)text.data : "");
    buf_close(&text);
    return rv;
}

static int ask_node(struct client *client, const char *url, const char *method, const char *target,
                    json_t **ret_root, struct error *e)
{
    const struct client_request request = {
        .method = method, .target = target, .policy = CLIENT_REPEATABLE, .endpoint = url};

    return answer_fetch(client, &request, ret_root, e);
}

/* Asks the node at URL until FLAG of its answer is VALUE. */
static int ask_until(struct client *client, const char *url, const char *method, const char *target,
                     const char *flag, bool value, uint64_t until_ms, json_t **ret_root, struct error *e)
{
    while (ask_node(client, url, method, target, ret_root, e) == 0) {
        if (answer_flag(*ret_root, flag) == value) {
            return 0;
        }
        json_decref(*ret_root);
        *ret_root = NULL;
        if (clock_ms() > until_ms) {
            return error_set(e, Q_TIMEOUT, "%s %s does not end", method, target);
        }
        clock_pause(LOOK_MS);
    }
    return (int)e->code;
}

static int check_vacuum(const json_t *state, struct error *e)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(state, "nodes"), i, node)
    {
        if (strcmp(answer_text(node, "state"), "done") != 0 && answer_text(state, "error")[0] == '\0') {
            return error_set(e, Q_BUSY, "the vacuum of node %" PRIu64 ": %s: %s", answer_number(node, "node"),
                             answer_text(node, "state"), answer_text(node, "reason"));
        }
    }
    if (answer_text(state, "error")[0] != '\0' || i == 0) {
        return error_set(e, Q_BUSY, "the vacuum has ended early: %s", answer_text(state, "error"));
    }
    return 0;
}

/* A new database file has neither unused pages nor the old WAL. A run that is under way began too early. */
static int vacuum_nodes(struct client *client, const struct node_view *node, struct error *e)
{
    json_t *state = NULL;
    int rv = ask_until(client, node->url, "GET", "/v1/vacuum", "running", false, UINT64_MAX, &state, e);

    json_decref(state);
    state = NULL;
    rv = rv == 0 ? ask_node(client, node->url, "POST", "/v1/vacuum", NULL, e) : rv;
    rv = rv == 0 ? ask_until(client, node->url, "GET", "/v1/vacuum", "running", false, UINT64_MAX, &state, e)
                 : rv;
    if (rv != 0) {
        error_wrap(e, "node %" PRIu64, node->id);
    }
    rv = rv == 0 ? check_vacuum(state, e) : rv;
    json_decref(state);
    return rv;
}

static int purge_nodes(struct client *client, const struct cluster_view *view, uint64_t index,
                       uint64_t patience_ms, struct error *e)
{
    progress_note("replacing the log files");
    int rv = log_filler_run(client, view, index, patience_ms, e);

    if (rv == 0) {
        progress_note("rewriting the database files, one node after the other");
        rv = vacuum_nodes(client, &view->nodes[0], e);
    }
    for (unsigned i = 0; rv == 0 && i < view->count; i++) {
        json_t *root = NULL;

        progress_note("deleting the snapshots of node %" PRIu64, view->nodes[i].id);
        rv = ask_until(client, view->nodes[i].url, "DELETE", "/v1/snapshots", "deleted", true,
                       clock_ms() + patience_ms, &root, e);
        if (rv != 0) {
            error_wrap(e, "node %" PRIu64, view->nodes[i].id);
        }
        json_decref(root);
    }
    return rv;
}

/* ---- the backups ---- */

/* Appends to ALL what DIR has from before INDEX. */
static int add_directory(struct env *env, const char *dir, uint64_t index, json_t *all, struct error *e)
{
    struct backup *backup;
    int rv = backup_open(env, dir, BACKUP_READ, &backup, e);

    if (rv != 0) {
        return rv;
    }
    json_t *names = json_array();
    for (unsigned i = 0; i < backup->catalog->count && backup->catalog->entry[i].index < index; i++) {
        const struct catalog_entry *entry = &backup->catalog->entry[i];

        json_array_append_new(names, json_sprintf("%" PRIu64 "-%" PRIu64, entry->index, entry->term));
    }
    backup_close(backup);
    json_t *one =
        json_pack("{s:s,s:b,s:O}", "dir", dir, "clean", json_array_size(names) == 0, "older", names);
    json_decref(names);
    return json_array_append_new(all, one) == 0 ? 0 : error_set(e, Q_INVALID, "--backups is not UTF-8");
}

static int add_directories(const struct args *a, uint64_t index, json_t *all, struct error *e)
{
    struct env *env = local_files_open(e);
    const char *dir;
    int rv = 0;

    if (env == NULL) {
        return (int)e->code;
    }
    for (unsigned i = 0; rv == 0 && (dir = args_value(a, "backups", i)) != NULL; i++) {
        rv = add_directory(env, dir, index, all, e);
    }
    local_files_close();
    return rv;
}

/* A node knows its directory as of its last look, once in its interval. */
static void add_node_directories(const struct cluster_view *view, uint64_t index, json_t *all)
{
    for (const struct node_view *node = view->nodes; node < view->nodes + view->count; node++) {
        const json_t *backup = json_object_get(node->own, "backup");
        uint64_t oldest = answer_number(backup, "oldest_index");
        bool known = json_object_get(backup, "oldest_index") != NULL &&
                     answer_text(backup, "error")[0] == '\0' &&
                     (oldest != 0 || !answer_flag(backup, "running"));

        if (backup != NULL) {
            json_array_append_new(all, json_pack("{s:s,s:I,s:b,s:I}", "dir", answer_text(backup, "dir"),
                                                 "node", (json_int_t)node->id, "clean",
                                                 known && (oldest == 0 || oldest >= index), "oldest_index",
                                                 (json_int_t)oldest));
        }
    }
}

static void print_directory(const json_t *one, uint64_t index)
{
    const json_t *name;
    size_t i;

    printf("backups in %s", answer_text(one, "dir"));
    if (answer_number(one, "node") != 0) {
        printf(" of node %" PRIu64, answer_number(one, "node"));
    }
    if (answer_flag(one, "clean")) {
        puts(": none is older");
        return;
    }
    printf(": those before index %" PRIu64 " may still have it", index);
    json_array_foreach(json_object_get(one, "older"), i, name)
    {
        printf("%s %s", i == 0 ? ":" : ",", json_string_value(name));
    }
    puts("; make a new one, then: quorate backup prune DIR --keep 1");
}

int purge_check(const struct args *a, struct error *e)
{
    json_t *all = json_array();
    int rv = add_directories(a, 0, all, e);

    json_decref(all);
    return rv;
}

int purge_run(const struct args *a, struct client *client, json_t *forgotten, struct error *e)
{
    uint64_t index = answer_number(forgotten, "index");
    json_t *backups = json_array(), *one;
    struct cluster_view view;
    size_t i;
    int rv = cluster_view_fetch(client, PROBE_MS, &view, e);

    rv = rv == 0 ? check_members(&view, e) : rv;
    rv = rv == 0 ? purge_nodes(client, &view, index, (uint64_t)args_number(a, "timeout"), e) : rv;
    json_object_set_new(forgotten, "purged", json_boolean(rv == 0));
    if (rv != 0) {
        error_wrap(e, "not purged, repeat the command");
    } else {
        if (!args_flag(a, "json")) {
            printf("purged: logs, database files and snapshots of %u node%s\n", view.count,
                   view.count == 1 ? "" : "s");
        }
        add_node_directories(&view, index, backups);
        rv = add_directories(a, index, backups, e);
        json_object_set(forgotten, "backups", backups);
    }
    json_array_foreach(args_flag(a, "json") ? NULL : backups, i, one)
    {
        print_directory(one, index);
    }
    json_decref(backups);
    cluster_view_close(&view);
    return rv;
}
