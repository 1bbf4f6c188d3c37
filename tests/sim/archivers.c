#include "tests/sim/archivers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void on_log(void *ctx, const char *line)
{
    const struct archivers_node *an = ctx;

    group_say(an->all->group, "node %" PRIu64 ": %s", an->node->id, line);
    an->all->said(an->all->ctx, an->node, line);
}

static void start_backups(struct archivers *a, struct group_node *node)
{
    struct archivers_node *an = &a->nodes[group_number(node)];
    const struct backups_config config = {
        .env = node->env,
        .files_env = shared_store_mount(&an->mount, a->store, node->machine),
        .replica = node->replica,
        .dir = a->dir,
        .every_ms = a->every_ms,
        .log_every_ms = a->log_every_ms,
        .keep = a->keep,
        .log = on_log,
        .ctx = an,
    };
    struct error e;

    an->all = a;
    an->node = node;
    if (backups_new(&config, &an->backups, &e) != 0) {
        group_fail(a->group, "the backups of node %" PRIu64 " do not start: %s", node->id, e.text);
    }
}

void archivers_poll(struct archivers *a)
{
    for (unsigned i = 0; i < a->group->count; i++) {
        struct group_node *node = &a->group->nodes[i];

        if (a->nodes[i].backups == NULL && group_alive(node) && sim_node_env(node->machine) != NULL) {
            start_backups(a, node);
        }
    }
}

void archivers_stop(struct archivers *a, const struct group_node *node)
{
    struct archivers_node *an = &a->nodes[group_number(node)];

    backups_free(an->backups);
    an->backups = NULL;
}

/* Returns 0 if JSON lacks KEY. */
static uint64_t number_after(const char *json, const char *key)
{
    const char *at = strstr(json, key);

    return at != NULL ? strtoull(at + strlen(key), NULL, 10) : 0;
}

static bool has_error(const char *json)
{
    static const char key[] = "\"error\":\"";
    const char *at = strstr(json, key);

    while (at != NULL && at[strlen(key)] == '"') {
        at = strstr(at + 1, key);
    }
    return at != NULL;
}

bool archivers_status(const struct archivers *a, const struct group_node *node,
                      struct archivers_status *ret_status)
{
    const struct backups *backups = a->nodes[group_number(node)].backups;
    struct buf text;
    struct json j;

    if (backups == NULL) {
        return false;
    }
    buf_init(&text, SIZE_MAX);
    js_init(&j, &text, false);
    js_begin_object(&j);
    backups_put_status(backups, &j);
    js_end_object(&j);
    buf_put_u8(&text, 0);
    const char *json = (const char *)text.data;
    *ret_status = (struct archivers_status){
        .has_turn = strstr(json, "\"turn\":true") != NULL,
        .is_running = strstr(json, "\"running\":true") != NULL,
        .has_error = has_error(json),
        .has_damage = strstr(json, "\"damage\":\"\"") == NULL,
        .last_index = number_after(json, "\"log\":{\"last_index\":"),
        .complete_ms = number_after(json, "\"complete_ms\":"),
    };
    buf_close(&text);
    return true;
}
