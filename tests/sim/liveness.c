#include "tests/sim/liveness.h"

#include <inttypes.h>
#include <string.h>

#include "tests/sim/peek.h"

enum {
    RECONNECT_MS = 7000,
    HANDOVER_MS = 10000,
    ELECTIONS = 6,
    UNFIT_ELECTIONS = 4,
    REQUEST_MS = 3000,
    SOURCE_MS = 13000, /* until a receiver leaves a silent source of a snapshot */
    PAUSE_US = 400000, /* between two rounds */
};

static uint64_t now_of(const struct liveness *l)
{
    return sim_now_us(l->group->sim);
}

static bool is_in(unsigned set, const struct group_node *node)
{
    return (set >> group_number(node) & 1) != 0;
}

/* A write waits for one open transaction at most. */
static uint64_t request_ms(const struct liveness *l)
{
    return REQUEST_MS + (l->swarm->transactions || l->swarm->long_writes ? l->swarm->lock_limit_ms : 0);
}

uint64_t liveness_sending_us(const struct group *g, const struct swarm *swarm)
{
    uint64_t most = 0;

    if (swarm->snapshot_rate == 0) {
        return 0;
    }
    for (unsigned i = 0; i < g->count; i++) {
        uint64_t bytes = group_alive(&g->nodes[i]) ? peek_database_bytes(g->nodes[i].replica) : 0;

        most = bytes > most ? bytes : most;
    }
    return (g->count - 1) * most * 1000000 / swarm->snapshot_rate;
}

/* ---- probes ---- */

static const char *const step_names[] = {
    [PROBE_PUTS] = "write of a key", [PROBE_EXECUTES] = "write in SQL", [PROBE_GETS] = "read"};

static uint64_t version_of(struct cursor result)
{
    cursor_u8(&result); /* done, or found */
    return cursor_u64(&result);
}

static void end_step(struct probe *p, struct cursor result)
{
    struct liveness *l = p->judge;

    if (p->step == PROBE_PUTS) {
        p->version = version_of(result);
    } else if (p->step == PROBE_GETS && version_of(result) < p->version) {
        group_fail(l->group, "node %" PRIu64 " reads version %" PRIu64 " of a key after version %" PRIu64,
                   p->node->id, version_of(result), p->version);
    } else if (p->step == PROBE_GETS) {
        p->since_us = l->since_us = now_of(l);
        p->next_us = now_of(l) + PAUSE_US;
    }
    p->step = p->step == PROBE_GETS ? PROBE_PUTS : p->step + 1;
}

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct probe *p = CONTAINER_OF(request, struct probe, request);
    struct cursor c = cursor_of(answer->result, answer->len);
    enum result_kind kind = RESULT_ERROR;

    p->waits = false;
    p->failed = answer->error;
    if (p->failed.code == Q_OK && result_decode(&c, &kind, &p->failed, &p->failed) == 0 &&
        kind != RESULT_ERROR) {
        end_step(p, c);
    } else {
        group_say(p->judge->group, "probe: a %s at node %" PRIu64 " fails: %s", step_names[p->step],
                  p->node->id, p->failed.text);
    }
}

static void ask(struct probe *p)
{
    static const char sql[] = "DROP TABLE IF EXISTS probe"; /* needs the write lock, and changes nothing */
    struct cursor name = cursor_of("probe", strlen("probe"));

    buf_clear(&p->command);
    if (p->step == PROBE_PUTS) {
        command_put_kv_put(&p->command, name, name, name, KV_ALWAYS, 0);
    } else if (p->step == PROBE_EXECUTES) {
        command_put_sql(&p->command, COMMAND_SQL_EXECUTE, 0, 1);
        command_put_statement(&p->command, sql, strlen(sql), 0);
    } else {
        command_put_kv_get(&p->command, name, name);
    }
    p->waits = true;
    p->boots = p->node->boots;
    p->request = (struct replica_request){.command = p->command.data,
                                          .len = p->command.len,
                                          .level = READ_LINEARIZABLE,
                                          .timeout_ms = request_ms(p->judge),
                                          .done = on_answer};
    replica_submit(p->node->replica, &p->request);
}

/* ---- the judge ---- */

static bool runs(const struct group_node *node)
{
    return node->replica != NULL && !node->broken;
}

static bool core_restarts(const struct liveness *l)
{
    for (const struct group_node *node = l->group->nodes; node < l->group->nodes + l->group->count; node++) {
        if (is_in(l->core, node) && node->id != 0 && node->newcomer == NULL && !runs(node)) {
            return true;
        }
    }
    return false;
}

static bool is_cut_off(const struct liveness *l, const struct group_node *node)
{
    const struct group_node *leader = group_leader(l->group);

    return leader != NULL && !sim_net_is_clear(sim_network(l->group->sim), leader->machine, node->machine);
}

/* True if a node of the core lacks entries that another node has compacted. */
static bool core_needs_snapshot(const struct liveness *l)
{
    uint64_t first = 0, last = UINT64_MAX;

    for (const struct group_node *node = l->group->nodes; node < l->group->nodes + l->group->count; node++) {
        struct peek at;

        if (runs(node)) {
            peek(node->replica, &at);
            first = at.first > first ? at.first : first;
            last = is_in(l->core, node) && at.last < last ? at.last : last;
        }
    }
    return first > 0 && last < first - 1;
}

static void report(const struct liveness *l, const struct probe *p)
{
    const struct group_node *leader = group_leader(l->group);

    group_fail(l->group,
               "node %" PRIu64 " of a healthy majority has completed no %s for %" PRIu64 " s (leader %" PRIu64
               "%s): %.250s",
               p->node->id, step_names[p->step], l->limit_us / 1000000, leader != NULL ? leader->id : 0,
               leader != NULL && !is_in(l->core, leader) ? ", outside of it" : "",
               p->failed.code != Q_OK ? p->failed.text : "no answer");
}

uint64_t liveness_look(struct liveness *l, unsigned members)
{
    bool restarts = core_restarts(l);
    uint64_t now = now_of(l), shown_us = now;

    l->since_us = restarts ? now : l->since_us;
    if (l->snapshots_us > 0 && core_needs_snapshot(l)) {
        l->limit_us += l->snapshots_us + liveness_sending_us(l->group, l->swarm);
        l->snapshots_us = 0;
    }
    for (struct probe *p = l->probes; p < l->probes + l->group->count; p++) {
        p->waits = p->waits && p->node->replica != NULL && p->node->boots == p->boots;
        if (!is_in(l->core & members, p->node) || restarts) {
            p->since_us = now;
            continue;
        }
        if (is_cut_off(l, p->node) && l->since_us > p->since_us) {
            p->since_us = l->since_us;
        }
        if (now - p->since_us > l->limit_us) {
            report(l, p);
        }
        if (!p->waits && now >= p->next_us && runs(p->node)) {
            ask(p);
        }
        shown_us = p->since_us < shown_us ? p->since_us : shown_us;
    }
    return restarts ? 0 : shown_us;
}

void liveness_begin(struct liveness *l, unsigned core, unsigned slow_clocks)
{
    uint64_t election_ms = l->swarm->election_ms;
    uint64_t ms = RECONNECT_MS + ELECTIONS * election_ms + 3 * request_ms(l);

    l->core = core;
    l->snapshots_us = SOURCE_MS * UINT64_C(1000);
    l->since_us = now_of(l);
    for (struct probe *p = l->probes; p < l->probes + l->group->count; p++) {
        p->since_us = l->since_us;
        if (!is_in(core, p->node) && runs(p->node)) {
            ms += (HANDOVER_MS + UNFIT_ELECTIONS * election_ms) * (is_in(slow_clocks, p->node) ? 2 : 1);
            l->snapshots_us += SOURCE_MS * UINT64_C(1000);
        }
    }
    l->limit_us = ms * 1000;
}

void liveness_init(struct liveness *l, struct group *g, const struct swarm *swarm)
{
    *l = (struct liveness){.group = g, .swarm = swarm};
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        l->probes[i] = (struct probe){.judge = l, .node = &g->nodes[i]};
        buf_init(&l->probes[i].command, 1024);
    }
}

void liveness_close(struct liveness *l)
{
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        buf_close(&l->probes[i].command);
    }
}
