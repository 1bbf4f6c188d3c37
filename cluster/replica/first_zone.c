#include "cluster/replica/first_zone.h"

#include <string.h>

#include "cluster/context/command_version.h"
#include "cluster/requests/requests.h"
#include "raft_glue/applier.h"
#include "storage/functions/zone_rules.h"

enum { ZONE_WRITE_MS = 10000, ZONE_RETRY_MS = 1000 };

static void on_zone_written(struct replica_request *request, UNUSED const struct replica_answer *answer)
{
    CONTAINER_OF(request, struct first_zone, request)->is_writing = false;
}

static void write_nothing(struct first_zone *f, struct context *c)
{
    struct buf command = {.max = sizeof f->command};

    batcher_put_empty_write(&command);
    f->retry_ms = env_now_ms(c->env) + ZONE_RETRY_MS;
    f->is_writing = command.failed == Q_OK;
    if (f->is_writing) {
        memcpy(f->command, command.data, command.len);
        f->request = (struct replica_request){
            .command = f->command, .len = command.len, .timeout_ms = ZONE_WRITE_MS, .done = on_zone_written};
        requests_submit(c->requests, &f->request);
    }
    buf_close(&command);
}

static void log_zone(struct first_zone *f, const struct context *c, const struct zone_id *zone)
{
    if (zone->hash != f->logged) {
        f->logged = zone->hash;
        context_log(c, "time_zone name=%s", zone->name);
    }
}

void first_zone_tick(struct first_zone *f, struct context *c)
{
    const struct store_position *at = applier_position(c->applier);

    if (!f->has_ticked) {
        f->has_ticked = true;
        f->logged = at->zone.hash;
    }
    if (at->zone.hash != ZONE_UNSET) {
        log_zone(f, c, &at->zone);
        return;
    }
    if (store_time_zone(c->store, at).hash != ZONE_PENDING || at->term != c->raft->term ||
        c->raft->leader == 0 || context_is_stopping(c) ||
        !command_version_has(command_version_next(c), ABILITY_TIME_ZONE)) {
        return;
    }
    bool leads = c->raft->leads;
    if (leads) {
        const struct zone_id own = zone_rules_id(c->config->time_zone);

        log_zone(f, c, &own);
    }
    if ((leads || at->time_ms == 0) && !zone_rules_are_utc(c->config->time_zone) && !f->is_writing &&
        env_now_ms(c->env) >= f->retry_ms) {
        write_nothing(f, c);
    }
}
