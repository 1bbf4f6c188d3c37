#include "tests/sim/life.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/administrator.h"
#include "tests/sim/chain_counter.h"
#include "tests/sim/clients.h"
#include "tests/sim/disk_keys.h"
#include "tests/sim/invariants.h"
#include "tests/sim/leases.h"
#include "tests/sim/long_operator.h"
#include "tests/sim/long_readers.h"
#include "tests/sim/long_writers.h"
#include "tests/sim/new_disks.h"
#include "tests/sim/oracle.h"
#include "tests/sim/peek.h"
#include "tests/sim/sizes.h"
#include "tests/sim/slow_statements.h"
#include "tests/sim/speculation_oracle.h"
#include "tests/sim/stream_clients.h"
#include "tests/sim/survey.h"
#include "tests/sim/thread_waits.h"
#include "tests/sim/unattended.h"
#include "tests/sim/vacuums.h"
#include "tests/sim/vault.h"
#include "tests/sim/wide_client.h"
#include "tests/sim/workers.h"

enum {
    EPISODE_MAX_US = 600 * 1000 * 1000,
    UNATTENDED_IN = 16, /* one of so many seeds also has a cluster without an operator */
    RESTLESS_US = 4 * 1000 * 1000,
    HEAL_US = 60 * 1000 * 1000,   /* within which everything must be in order again, but for snapshots */
    INSTRUCTIONS_MAX = 500000,    /* of a command: one without an end takes some milliseconds here */
    REFUSED_US = 5 * 1000 * 1000, /* how long a cluster is looked at that need not come back */
};

struct life {
    struct swarm swarm;
    struct sim *sim;
    struct group group;
    struct keeper keeper;
    struct fault_map fault_map;
    struct coverage coverage;
    struct ledger ledger;
    struct invariants *invariants;
    struct clients *clients;
    struct workers *workers;        /* NULL: there are none */
    struct stream_clients *streams; /* likewise */
    struct wide_client *wide;       /* likewise */
    struct long_judge long_judge;   /* this and the next three: zeroed if there are no long writes */
    struct long_writers long_writers;
    struct long_readers long_readers;
    struct long_operator long_operator;
    struct nemesis nemesis;
    struct administrator administrator;
    struct vault vault;
    struct vacuums vacuums;
    struct disk_keys disk_keys;
    struct history history;
    uint64_t elections;
    const char *trouble; /* of the operator */
};

/* All there is to see after an event. False: something is wrong. */
static bool look(struct life *life)
{
    uint64_t elections;
    keeper_look(&life->keeper);
    invariants_check(life->invariants);
    if (life->swarm.leases) {
        leases_check(&life->group, invariants_last_led_term(life->invariants), &life->coverage);
    }
    nemesis_look(&life->nemesis);
    /* A vacuum ends a calm time, because the leader hands over. */
    life->vacuums.rests =
        life->nemesis.episode.phase != EPISODE_IDLE || sim_now_us(life->sim) < life->swarm.calm_us * 2 / 3;
    if (life->swarm.long_writes) {
        slow_statements_hurry(life->nemesis.episode.phase != EPISODE_IDLE || life->nemesis.over);
        long_judge_look(&life->long_judge);
    }
    elections = invariants_elections(life->invariants);
    if (elections != life->elections && clients_wait(life->clients)) {
        coverage_path(&life->coverage, PATH_PENDING);
    }
    life->elections = elections;
    return life->group.failure[0] == 0;
}

static bool still_fine(void *ctx)
{
    return look(ctx);
}

static bool is_in_episode(void *ctx)
{
    struct life *life = ctx;

    return look(life) && life->nemesis.episode.phase != EPISODE_IDLE;
}

static bool has_caught_up(const struct keeper_node *kn, const struct replica_role *leader)
{
    struct replica_role role;
    struct peek at;
    if (kn->given_up || (kn->node->id == 0 && kn->node->newcomer == NULL)) {
        return true;
    }
    if (kn->node->replica == NULL) {
        return false;
    }
    peek(kn->node->replica, &at);
    if (at.removed) {
        return true;
    }
    replica_role(kn->node->replica, &role);
    return role.term == leader->term && role.applied == leader->last && role.last == leader->last &&
           !role.fenced && !kn->scrubbing;
}

/* Names a client that has not finished; "" if all have. */
static const char *busy_client(struct life *life)
{
    const struct {
        bool is_idle;
        const char *text;
    } all[] = {
        {clients_idle(life->clients), "a client waits"},
        {vault_idle(&life->vault), "a backup runs"},
        {vacuums_idle(&life->vacuums), "a vacuum runs"},
        {wide_client_idle(life->wide), "the wide client waits"},
        {long_writers_idle(&life->long_writers), "a long writer waits"},
        {long_readers_idle(&life->long_readers), "a long reader waits"},
        {life->workers == NULL || workers_idle(life->workers), "a worker waits"},
        {life->streams == NULL || stream_clients_idle(life->streams), "a stream client waits"},
    };

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (!all[i].is_idle) {
            return all[i].text;
        }
    }
    return "";
}

static bool unsettled(void *ctx)
{
    struct life *life = ctx;
    struct group_node *leader;
    struct replica_role role;

    life->trouble = "";
    if (!look(life)) {
        return false;
    }
    leader = group_leader(&life->group);
    life->trouble = busy_client(life);
    if (leader == NULL || life->trouble[0] != 0 ||
        !administrator_is_content(&life->administrator, leader, &life->trouble)) {
        return true;
    }
    replica_role(leader->replica, &role);
    for (unsigned i = 0; i < life->group.count; i++) {
        if (!has_caught_up(&life->keeper.nodes[i], &role)) {
            return true;
        }
    }
    return false;
}

/* TCP never drops one frame of a live connection, but the simulated network does. A node that has forwarded a
 * stream's request in that frame waits twice the timeouts of the request and of transactions. */
static bool may_await_dropped_request(const struct life *life)
{
    bool idle = long_writers_idle(&life->long_writers) && long_readers_idle(&life->long_readers) &&
                (life->streams == NULL || stream_clients_idle(life->streams));

    return !idle && sim_net_counters(sim_network(life->sim)).dropped > 0;
}

static bool settles(struct life *life)
{
    uint64_t began_us = sim_now_us(life->sim);
    bool settled = sim_run_while(life->sim, unsettled, life, began_us + HEAL_US) ||
                   sim_run_while(life->sim, unsettled, life,
                                 began_us + HEAL_US + liveness_sending_us(&life->group, &life->swarm));

    if (!settled && may_await_dropped_request(life)) {
        settled = sim_run_while(life->sim, unsettled, life, sim_now_us(life->sim) + HEAL_US);
    }
    if (!settled) {
        group_fail(&life->group, "no leader that everybody follows %" PRIu64 " s after the last fault%s%s",
                   (sim_now_us(life->sim) - began_us) / 1000000, life->trouble[0] != 0 ? ": " : "",
                   life->trouble);
    }
    return settled && life->group.failure[0] == 0;
}

/* Everything must come back, but what was damaged for good; nothing need, where more than that was damaged.
 * Damage that nobody has met yet is looked for. */
static bool converge(struct life *life)
{
    uint64_t now = sim_now_us(life->sim);
    if (life->swarm.ruthless) {
        sim_run_while(life->sim, still_fine, life, now + REFUSED_US);
        return false;
    }
    if (settles(life)) {
        for (unsigned i = 0; i < life->group.count; i++) {
            keeper_scrub(&life->keeper, &life->group.nodes[i]);
        }
        settles(life);
    }
    return true;
}

static void judge(struct life *life, bool whole)
{
    struct final_state final = {.keys[0].version = 0};
    char why[512];
    bool known =
        whole && survey(&life->group, life->invariants, clients_setup_index(life->clients) != 0, &final);

    if (known) {
        invariants_final(life->invariants);
    }
    if (known && life->streams != NULL) {
        stream_clients_judge(life->streams, life->invariants);
    }
    if (life->group.failure[0] == 0 &&
        !history_check(&life->history, known ? &final : NULL, why, sizeof why)) {
        group_fail(&life->group, "%s", why);
    }
    if (life->group.failure[0] == 0 && !oracle_check(&life->history, &life->ledger, why, sizeof why)) {
        group_fail(&life->group, "%s", why);
    }
    final_state_close(&final);
}

static void live(struct life *life, const struct life_limits *limits)
{
    uint64_t until = limits->until_us ? limits->until_us : life->swarm.faults_us;

    sim_run_while(life->sim, still_fine, life, until);
    sim_run_while(life->sim, is_in_episode, life, until + EPISODE_MAX_US);
    if (is_in_episode(life)) {
        group_fail(&life->group, "the nodes of a healthy majority restart for ever");
    }
    if (life->group.failure[0] == 0) {
        bool whole;
        clients_stop(life->clients);
        wide_client_stop(life->wide);
        life->long_judge.is_stopped = true;
        if (life->workers != NULL) {
            workers_stop(life->workers);
        }
        if (life->streams != NULL) {
            stream_clients_stop(life->streams);
        }
        vault_end(&life->vault);
        vacuums_end(&life->vacuums);
        disk_keys_end(&life->disk_keys);
        if (life->administrator.group != NULL) {
            administrator_end(&life->administrator);
        }
        nemesis_end(&life->nemesis);
        whole = converge(life);
        if (life->group.failure[0] == 0 && whole) {
            vault_judge(&life->vault, still_fine, life);
        }
        if (life->group.failure[0] == 0 && whole && life->workers != NULL) {
            workers_judge(life->workers, life->invariants, life->nemesis.jumped_max_ms);
        }
        if (life->group.failure[0] == 0) {
            judge(life, whole);
        }
    }
}

static void measure_disk(void *ctx, struct disk_wait *ret_wait)
{
    *ret_wait = sim_node_disk_wait(((struct group_node *)ctx)->machine);
}

/* True if the last committed batch has the newest command version. */
static bool has_version_risen(const struct life *life)
{
    struct batch last = {.commands = 0};

    for (uint64_t index = life->ledger.commit; index > 0 && last.commands == 0; index--) {
        last = ledger_batch(&life->ledger, index);
    }
    return last.commands > 0 && last.command_version == COMMAND_VERSION_MAX;
}

/* True if NODE starts with the command version of the previous release. */
static bool holds_back(struct life *life, const struct group_node *node)
{
    uint64_t upgraded_at = 1 + node->id % 3;

    if (!life->swarm.upgrade || !node->founder) {
        return false;
    }
    if (life->swarm.goes_back && node->boots == upgraded_at + 1 && !has_version_risen(life)) {
        coverage_path(&life->coverage, PATH_WENT_BACK);
        return true;
    }
    return node->boots < upgraded_at;
}

static void tune(struct group_node *node, struct replica_config *config)
{
    struct life *life = CONTAINER_OF(node->group, struct life, group);
    config->disk_wait = measure_disk;
    config->election_ms = life->swarm.election_ms;
    config->heartbeat_ms = life->swarm.heartbeat_ms;
    config->batches_inflight = life->swarm.batches;
    config->segment_bytes = life->swarm.segment_bytes;
    config->cache_bytes = life->swarm.cache_bytes;
    config->compact_bytes = life->swarm.compact_bytes;
    config->log_keep_bytes = life->swarm.keep_bytes;
    config->snapshot_rate = life->swarm.snapshot_rate;
    config->transaction_turn_ms = life->swarm.has_default_lock_limit ? 0 : life->swarm.lock_limit_ms;
    config->transaction_timeout_ms = config->transaction_turn_ms * 3;
    config->transactions = life->swarm.deferred ? STREAM_BEGINS_DEFERRED : STREAM_BEGINS_EXCLUSIVE;
    config->transaction_bytes = life->swarm.transaction_bytes;
    config->preferred_leader = life->swarm.preferred;
    if (life->swarm.disagrees && (node->id + node->boots) % 3 == 0) {
        config->preferred_leader = node->boots % 4;
    }
    sizes_draw(life->swarm.seed, node, config);
    if (life->swarm.seed % 4 == 1) { /* on both sides of MEMBER_MEMORY_AMPLE, and another after each start */
        config->memory_bytes = (4 + (node->id + node->boots) % 3) << 28;
    }
    config->versions_held_back = holds_back(life, node) ? COMMAND_VERSION_MAX - COMMAND_VERSION_MIN : 0;
    node->backup_role = life->swarm.ruthless ? BACKUP_ROLE_NONE : BACKUP_ROLE_FOLLOWER;
    config->voters = life->swarm.member_request_us > 0 ? life->swarm.voters : life->swarm.nodes;
    if (life->swarm.leases) {
        leases_tune(life->swarm.seed, node, config);
    }
    if (life->swarm.long_writes) {
        sim_node_let_work_sleep(node->machine);
    }
}

static void start_long_writes(struct life *life)
{
    long_judge_init(&life->long_judge, &life->group, &life->coverage, &life->swarm);
    long_writers_start(&life->long_writers, &life->long_judge);
    long_readers_start(&life->long_readers, &life->long_judge);
    long_operator_start(&life->long_operator, &life->long_judge);
}

static void sum_up(const struct life *life, struct life_result *r)
{
    *r = (struct life_result){
        .seed = life->swarm.seed,
        .hash = sim_hash(life->sim),
        .simulated_us = sim_now_us(life->sim),
        .events = sim_events(life->sim),
        .entries = life->ledger.commit,
        .boots = life->group.boots,
        .crashes = life->group.crashes,
        .kills = life->group.kills,
        .stops = life->group.fatals,
        .elections = life->elections,
        .done = history_count(&life->history, OP_DONE) + history_count(&life->history, OP_CONFLICT),
        .refused = history_count(&life->history, OP_NOTHING),
        .unknown = history_count(&life->history, OP_UNKNOWN),
        .nodes = life->group.count,
        .clients = life->swarm.clients,
        .acts = life->nemesis.acts,
        .coverage = life->coverage,
    };
    memcpy(r->played, life->nemesis.done, sizeof r->played);
    memcpy(r->failure, life->group.failure, sizeof r->failure);
}

static void apply_limits(struct swarm *s, const struct life_limits *limits)
{
    s->nodes = limits->nodes ? limits->nodes : s->nodes;
    s->clients = limits->clients ? limits->clients : s->clients;
    s->large = s->large || limits->large;
    s->encrypted = (s->encrypted || limits->encrypted) && !limits->plain;
    s->transactions = (s->transactions || limits->transactions) && !limits->no_transactions;
    if (limits->settled || s->ruthless) {
        s->member_request_us = 0;
    } else if (limits->restless && s->member_request_us == 0) {
        s->member_request_us = RESTLESS_US;
    }
    s->deferred = s->deferred && !limits->no_deferred;
    s->leases = (s->leases || limits->leases) && !limits->no_leases;
    s->long_writes = (s->long_writes || limits->long_writes) && !limits->no_long_writes;
    if (s->long_writes) {
        swarm_draw_long_writes(s);
    }
}

static void run_attended(uint64_t seed, const struct life_limits *limits, bool story,
                         struct life_result *ret_result)
{
    struct life *life = calloc(1, sizeof *life);
    if (life == NULL) {
        abort();
    }
    swarm_draw(&life->swarm, seed);
    apply_limits(&life->swarm, limits);
    if (story) {
        swarm_print(&life->swarm);
    }
    life->sim = sim_new(seed);
    life->group.story = story;
    life->group.tune = tune;
    life->group.instructions_max = INSTRUCTIONS_MAX;
    keeper_init(&life->keeper, &life->group, &life->coverage, seed, life->swarm.ruthless);
    if (life->swarm.encrypted) {
        disk_keys_start(&life->disk_keys, &life->group, life->sim, &life->coverage, seed);
    }
    speculation_oracle_start(&life->group, &life->coverage);
    chain_counter_start(&life->coverage);
    if (life->swarm.long_writes) {
        slow_statements_start(life->sim);
        thread_waits_start(&life->group, &life->coverage);
    }
    group_init(&life->group, life->sim, life->swarm.nodes);
    if (life->swarm.member_request_us > 0) {
        administrator_start(&life->administrator, &life->group, &life->keeper, &life->coverage, &life->swarm);
    }
    fault_map_init(&life->fault_map, &life->group, life->swarm.ruthless);
    life->invariants = invariants_new(&life->group, &life->ledger, &life->coverage);
    life->clients = clients_new(&(struct clients_config){
        .group = &life->group,
        .history = &life->history,
        .ledger = &life->ledger,
        .coverage = &life->coverage,
        .count = life->swarm.clients,
        .bulk = life->swarm.large,
        .has_rushes = life->swarm.transactions,
        .think_us = life->swarm.think_us,
    });
    if (life->swarm.stores) {
        life->workers = workers_new(&life->group, &life->swarm);
    }
    if (life->swarm.transactions) {
        life->streams = stream_clients_new(&life->group, &life->ledger, &life->coverage, seed,
                                           life->swarm.lock_limit_ms, life->swarm.deferred);
    }
    life->wide = wide_client_new(&life->group, &life->coverage, seed);
    if (life->swarm.long_writes) {
        start_long_writes(life);
    }
    nemesis_start(&life->nemesis, &(struct nemesis_config){
                                      .group = &life->group,
                                      .keeper = &life->keeper,
                                      .administrator = &life->administrator,
                                      .fault_map = &life->fault_map,
                                      .coverage = &life->coverage,
                                      .swarm = &life->swarm,
                                      .only = &limits->only,
                                  });
    vault_start(&life->vault, &(struct vault_config){
                                  .group = &life->group,
                                  .ledger = &life->ledger,
                                  .coverage = &life->coverage,
                                  .seed = seed,
                              });
    vacuums_start(&life->vacuums, &life->group, seed);
    live(life, limits);
    sizes_count(&life->group, &life->ledger, &life->coverage);
    if (life->swarm.upgrade && has_version_risen(life)) {
        coverage_path(&life->coverage, PATH_VERSION_RAISED);
    }
    if (life->group.failure[0] == 0 && !life->swarm.ruthless) {
        new_disks_play(&life->group, seed);
    }
    sum_up(life, ret_result);
    group_close(&life->group);
    disk_keys_close(&life->disk_keys);
    vault_close(&life->vault);
    clients_free(life->clients);
    wide_client_free(life->wide);
    long_writers_close(&life->long_writers);
    long_readers_close(&life->long_readers);
    workers_free(life->workers);
    stream_clients_free(life->streams);
    invariants_free(life->invariants);
    nemesis_close(&life->nemesis);
    ledger_close(&life->ledger);
    history_close(&life->history);
    sim_free(life->sim);
    slow_statements_end();
    thread_waits_end();
    free(life);
}

void life_run(uint64_t seed, const struct life_limits *limits, bool story, struct life_result *ret_result)
{
    *ret_result = (struct life_result){.seed = seed};
    if (!limits->unattended) {
        run_attended(seed, limits, story, ret_result);
    }
    if (limits->unattended || (seed % UNATTENDED_IN == 0 && ret_result->failure[0] == 0)) {
        unattended_run(seed, story, ret_result);
    }
}
