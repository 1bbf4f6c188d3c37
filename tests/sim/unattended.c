#include "tests/sim/unattended.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/membership/changes.h"
#include "cluster/replica/member_status.h"
#include "cluster/requests/request.h"
#include "tests/sim/invariants.h"
#include "tests/sim/newcomer.h"
#include "tests/sim/peek.h"
#include "tests/sim/speculation_oracle.h"
#include "tests/sim/voters.h"

enum {
    LOOK_MS = 20,
    STOP_MS = 3000,   /* for a stop or a handover without open transactions */
    NOTICE_MS = 6000, /* to notice a silent member, elect a leader, and move a vote */
    RECOVER_MS = 30000,
};

struct unattended {
    struct group group;
    struct rng rng;
    struct ledger ledger;
    struct invariants *invariants;
    struct coverage *coverage;
    uint64_t promote_after_ms;
    const char *zones[GROUP_MAX]; /* by machine; NULL: the cluster has none */
    struct group_node *pinned;    /* a voter; NULL: none */
    uint64_t lost_ids;            /* one bit for each id whose disk was lost */
    unsigned stopping;            /* one bit for each machine whose replica_step_down() has not ended */
    struct buf command;
    struct replica_request write;
    struct replica_change change;
    bool is_answered; /* the write or the change */
    struct error answer;
};

static struct unattended *owner_of(const struct group_node *node)
{
    return CONTAINER_OF(node->group, struct unattended, group);
}

static uint64_t now_ms(const struct unattended *u)
{
    return sim_now_us(u->group.sim) / 1000;
}

static uint64_t draw(struct unattended *u, uint64_t low, uint64_t high)
{
    return rng_between(&u->rng, low, high);
}

static unsigned bit_of(const struct group_node *node)
{
    return 1U << group_number(node);
}

static unsigned all_nodes(const struct unattended *u)
{
    return (1U << u->group.count) - 1;
}

/* NODES is not empty. */
static struct group_node *one_of(struct unattended *u, unsigned nodes)
{
    struct group_node *node;

    do {
        node = &u->group.nodes[draw(u, 0, u->group.count - 1)];
    } while ((nodes & bit_of(node)) == 0);
    return node;
}

/* The machines that vote in the leader's configuration; 0 without a leader. */
static unsigned voting(struct unattended *u)
{
    const struct group_node *leader = group_leader(&u->group);

    return leader != NULL ? voters_of_node(leader).voting : 0;
}

/* ---- the nodes ---- */

static void on_rejoined(void *ctx)
{
    struct group_node *node = ctx;

    node->id = replica_id(node->replica);
    coverage_path(owner_of(node)->coverage, PATH_REJOINED);
}

/* An initial member keeps its first id in its options. */
static void tune(struct group_node *node, struct replica_config *config)
{
    const struct unattended *u = owner_of(node);

    config->id = node->founder ? group_number(node) + 1 : config->id;
    config->voters = u->group.founders;
    config->promote_after_ms = u->promote_after_ms;
    config->zone = u->zones[group_number(node)];
    config->rejoins = true;
    config->rejoined = on_rejoined;
}

static void on_said(void *ctx, struct group_node *node, const char *line)
{
    static const struct {
        const char *text;
        enum path path;
    } moves[] = {{"because=silent", PATH_VOTE_OF_SILENT},
                 {"because=stop", PATH_VOTE_AT_STOP},
                 {"because=handover", PATH_VOTE_ON_REQUEST},
                 {"because=zone", PATH_VOTE_FOR_ZONE}};

    for (size_t i = 0; i < sizeof moves / sizeof moves[0]; i++) {
        if (strstr(line, "vote_moved ") == line && strstr(line, moves[i].text) != NULL) {
            coverage_path(owner_of(node)->coverage, moves[i].path);
        }
    }
}

static bool has_lost_power(const struct group_node *node)
{
    return sim_node_env(node->machine) == NULL;
}

static bool on_refused(void *ctx, struct group_node *node, const struct error *why)
{
    return has_lost_power(node);
}

static void on_broke(void *ctx, struct group_node *node)
{
    if (!has_lost_power(node)) {
        group_fail(node->group, "node %" PRIu64 " stops itself, but its disk is healthy", node->id);
    }
}

static void on_joined(void *ctx, struct group_node *node, const struct error *failed)
{
    if (failed != NULL) {
        group_fail(node->group, "%s is refused: %s", sim_node_name(node->machine), failed->text);
    }
}

static void boot(struct group_node *node)
{
    group_boot(node);
    if (node->replica != NULL) {
        node->id = replica_id(node->replica);
    }
}

static void cut(struct group_node *node, bool is_cut)
{
    for (struct group_node *other = node->group->nodes; other < node->group->nodes + node->group->count;
         other++) {
        if (other != node) {
            sim_net_cut(sim_network(node->group->sim), node->machine, other->machine, is_cut);
            sim_net_cut(sim_network(node->group->sim), other->machine, node->machine, is_cut);
        }
    }
}

static void heal(struct unattended *u, unsigned nodes)
{
    sim_net_heal(sim_network(u->group.sim));
    for (struct group_node *node = u->group.nodes; node < u->group.nodes + u->group.count; node++) {
        if ((nodes & bit_of(node)) != 0 && has_lost_power(node)) {
            boot(node);
        } else if (sim_node_paused(node->machine)) {
            sim_node_resume(node->machine);
        }
    }
}

/* ---- time ---- */

static bool look(void *ctx)
{
    struct unattended *u = ctx;

    for (struct group_node *node = u->group.nodes; node < u->group.nodes + u->group.count; node++) {
        struct peek at = {.runs = false};

        if (node->replica != NULL && has_lost_power(node)) {
            node->cut_short = true;
            group_crash(node);
        } else if (node->replica != NULL && (u->lost_ids >> node->id & 1) != 0) {
            peek(node->replica, &at);
        }
        if (at.runs) {
            group_fail(&u->group, "node %" PRIu64 " takes part in Raft with a new disk", node->id);
        }
    }
    invariants_check(u->invariants);
    return u->group.failure[0] == 0;
}

/* Returns false after a failure. */
static bool pass(struct unattended *u, uint64_t ms)
{
    sim_run_while(u->group.sim, look, u, sim_now_us(u->group.sim) + ms * 1000);
    return u->group.failure[0] == 0;
}

/* Runs until CONDITION holds. Fails with the text that follows if that takes more than LIMIT_MS. */
#define AWAIT(u, condition, limit_ms, ...)                                                                   \
    do {                                                                                                     \
        uint64_t until_ms_ = now_ms(u) + (limit_ms);                                                         \
        while (!(condition) && now_ms(u) < until_ms_ && pass(u, LOOK_MS)) {                                  \
        }                                                                                                    \
        if ((u)->group.failure[0] != 0 || !(condition)) {                                                    \
            group_fail(&(u)->group, __VA_ARGS__);                                                            \
            return;                                                                                          \
        }                                                                                                    \
    } while (0)

/* Fails if, within MS, a leader has other voters than VOTERS. */
static void expect_voters_stay(struct unattended *u, unsigned voters, uint64_t ms, const char *when)
{
    for (uint64_t until_ms = now_ms(u) + ms; now_ms(u) < until_ms && pass(u, LOOK_MS);) {
        if (voting(u) != 0 && voting(u) != voters) {
            group_fail(&u->group, "the voters change from %x to %x %s", voters, voting(u), when);
        }
    }
}

/* ---- clients ---- */

static void on_written(struct replica_request *request, const struct replica_answer *answer)
{
    struct unattended *u = CONTAINER_OF(request, struct unattended, write);

    u->is_answered = true;
    u->answer = answer->error;
}

static void expect_write(struct unattended *u, const char *when)
{
    u->answer.code = Q_UNKNOWN;
    for (unsigned tries = 0; u->answer.code != Q_OK; tries++) {
        AWAIT(u, tries < 5 && group_leader(&u->group) != NULL, RECOVER_MS, "no write succeeds %s", when);
        u->is_answered = false;
        u->write = (struct replica_request){
            .command = u->command.data, .len = u->command.len, .timeout_ms = 3000, .done = on_written};
        replica_submit(group_leader(&u->group)->replica, &u->write);
        AWAIT(u, u->is_answered, RECOVER_MS, "a write is not answered %s", when);
    }
}

static void on_changed(struct replica_change *change, const struct error *failed)
{
    struct unattended *u = CONTAINER_OF(change, struct unattended, change);

    u->is_answered = true;
    u->answer = failed != NULL ? *failed : (struct error){.code = Q_OK};
}

static void request(struct unattended *u, enum replica_verb verb, const struct group_node *node,
                    enum error_code expected)
{
    u->is_answered = false;
    u->change = (struct replica_change){.verb = verb, .id = node->id, .timeout_ms = 5000, .done = on_changed};
    replica_change_member(one_of(u, all_nodes(u))->replica, &u->change);
    AWAIT(u, u->is_answered, RECOVER_MS, "a request about node %" PRIu64 " is not answered", node->id);
    if (u->answer.code != expected) {
        group_fail(&u->group, "request %u about node %" PRIu64 " gives %s: %s", verb, node->id,
                   error_name((int)u->answer.code), u->answer.text);
    }
}

/* ---- a calm cluster ---- */

static unsigned count_in_zone(const struct unattended *u, unsigned nodes, unsigned machine)
{
    unsigned n = 0;

    for (unsigned i = 0; i < u->group.count; i++) {
        n += (nodes >> i & 1) != 0 && u->zones[i] != NULL && u->zones[i] == u->zones[machine];
    }
    return n;
}

/* True if no standby has fewer voters in its zone than an unpinned voter has beside it. */
static bool are_spread(const struct unattended *u, unsigned voters)
{
    unsigned movable = voters & ~(u->pinned != NULL ? bit_of(u->pinned) : 0);

    for (unsigned v = 0; v < u->group.count; v++) {
        for (unsigned s = 0; s < u->group.count && (movable >> v & 1) != 0; s++) {
            if ((voters >> s & 1) == 0 && count_in_zone(u, voters, s) + 1 < count_in_zone(u, voters, v)) {
                return false;
            }
        }
    }
    return true;
}

/* True if the members are exactly the machines, and all follow the leader. */
static bool is_whole(struct unattended *u)
{
    const struct group_node *leader = group_leader(&u->group);
    struct replica_status status;
    struct replica_role role;

    if (leader == NULL) {
        return false;
    }
    replica_status(leader->replica, &status);
    for (const struct group_node *node = u->group.nodes; node < u->group.nodes + u->group.count; node++) {
        const struct replica_member *m = member_status_find(&status, node->id);

        if (!group_alive(node) || m == NULL || !m->reachable || !member_status_is_settled(&status, m)) {
            return false;
        }
        replica_role(node->replica, &role);
        if (role.leader != leader->id || role.applied != status.log_last) {
            return false;
        }
    }
    return status.count == u->group.count && (unsigned)__builtin_popcount(voting(u)) >= u->group.founders;
}

static void calm_down(struct unattended *u)
{
    heal(u, all_nodes(u));
    AWAIT(u, is_whole(u), RECOVER_MS, "the cluster does not get all its members and voters back");
    if (u->zones[0] != NULL && pass(u, u->promote_after_ms + NOTICE_MS) && !are_spread(u, voting(u))) {
        group_fail(&u->group, "the voters %x are not spread over the zones", voting(u));
    }
    unsigned voters = voting(u);
    if (u->pinned != NULL && (voters & bit_of(u->pinned)) == 0) {
        group_fail(&u->group, "the pinned node %" PRIu64 " has lost its vote", u->pinned->id);
    }
    if ((unsigned)__builtin_popcount(voters) > u->group.founders + 1) {
        group_fail(&u->group, "the voters have grown to %x", voters);
    }
    expect_voters_stay(u, voters, u->promote_after_ms + 1000, "in a calm cluster");
    expect_write(u, "in a calm cluster");
    AWAIT(u, is_whole(u), RECOVER_MS, "the members do not follow in a calm cluster");
}

/* ---- acts ---- */

/* The leader in a third of the cases. */
static struct group_node *any_voter(struct unattended *u)
{
    return draw(u, 0, 2) == 0 ? group_leader(&u->group) : one_of(u, voting(u));
}

static bool is_replaced(struct unattended *u, const struct group_node *node)
{
    const struct group_node *leader = group_leader(&u->group);
    unsigned voters = voting(u);

    return leader != node && (voters & bit_of(node)) == 0 &&
           (unsigned)__builtin_popcount(voters) == u->group.founders;
}

static void act_silence(struct unattended *u)
{
    struct group_node *node = any_voter(u);
    unsigned before = voting(u);

    group_say(&u->group, "node %" PRIu64 " falls silent", node->id);
    switch (draw(u, 0, 2)) {
    case 0: group_crash(node); break;
    case 1: sim_node_pause(node->machine); break;
    default: cut(node, true); break;
    }
    expect_voters_stay(u, before, u->promote_after_ms - 200, "before promote-after has passed");
    if (node == u->pinned) {
        expect_voters_stay(u, before, NOTICE_MS, "although the silent one is pinned");
        return;
    }
    AWAIT(u, is_replaced(u, node), NOTICE_MS, "no standby takes the vote of the silent node %" PRIu64,
          node->id);
    expect_write(u, "after a vote has moved");
    unsigned voters = voting(u), alive = voters;
    for (unsigned i = 0; i < voters_survive(u->group.founders) && u->group.failure[0] == 0; i++) {
        struct group_node *next = one_of(u, alive);

        alive &= ~bit_of(next);
        group_kill(next);
    }
    expect_write(u, "after a silent voter was replaced, and others have died");
}

static void on_stepped_down(void *ctx)
{
    struct group_node *node = ctx;

    owner_of(node)->stopping &= ~bit_of(node);
}

static void begin_stop(struct unattended *u, struct group_node *node)
{
    group_say(&u->group, "node %" PRIu64 " stops", node->id);
    u->stopping |= bit_of(node);
    replica_step_down(node->replica, on_stepped_down);
}

/* Ends those of NODES that may stop. Returns true if all of them are off. */
static bool end_stopped(struct unattended *u, unsigned nodes)
{
    for (struct group_node *node = u->group.nodes; node < u->group.nodes + u->group.count; node++) {
        if ((nodes & ~u->stopping & bit_of(node)) != 0 && node->replica != NULL) {
            group_kill(node);
        }
    }
    return (nodes & u->stopping) == 0;
}

static void act_stop(struct unattended *u)
{
    struct group_node *node = any_voter(u);

    begin_stop(u, node);
    AWAIT(u, end_stopped(u, bit_of(node)), STOP_MS, "the stop of node %" PRIu64 " takes too long", node->id);
    if (node != u->pinned && !is_replaced(u, node)) {
        group_fail(&u->group, "node %" PRIu64 " has stopped without handing over its vote", node->id);
    }
    expect_write(u, "after a stop");
}

/* One after the other with the voters first, or all at about the same time. */
static void act_stop_all(struct unattended *u)
{
    unsigned before = voting(u), stopped = 0;
    bool overlaps = draw(u, 0, 2) == 0;

    while (stopped != all_nodes(u) && u->group.failure[0] == 0) {
        unsigned voters_left = overlaps ? 0 : before & ~stopped;
        struct group_node *node = one_of(u, voters_left != 0 ? voters_left : all_nodes(u) & ~stopped);

        stopped |= bit_of(node);
        begin_stop(u, node);
        AWAIT(u, end_stopped(u, stopped) || overlaps, STOP_MS, "the stop of node %" PRIu64 " takes too long",
              node->id);
        pass(u, draw(u, 0, 100));
    }
    AWAIT(u, end_stopped(u, stopped), STOP_MS, "the stop of the whole cluster takes too long");
    heal(u, before);
    expect_write(u, "after the former voters have started again");
}

static void act_hand_over(struct unattended *u)
{
    struct group_node *node = any_voter(u);

    request(u, REPLICA_HANDOVER, node, node == u->pinned ? Q_CONFLICT : Q_OK);
    if (node == u->pinned) {
        request(u, REPLICA_AUTO, node, Q_OK);
        u->pinned = NULL;
        AWAIT(u, is_whole(u), RECOVER_MS, "the members do not learn of an unpinned role");
        pass(u, 500);
        request(u, REPLICA_HANDOVER, node, Q_OK);
    }
    AWAIT(u, is_replaced(u, node), STOP_MS, "node %" PRIu64 " does not hand over", node->id);
}

/* Any node dies at any step of a handover. */
static void act_die_in_handover(struct unattended *u)
{
    struct group_node *node = any_voter(u);

    request(u, REPLICA_HANDOVER, node, node == u->pinned ? Q_CONFLICT : Q_OK);
    if (pass(u, draw(u, 0, 300))) {
        group_crash(one_of(u, all_nodes(u)));
        expect_write(u, "after a death during a handover");
        heal(u, all_nodes(u));
        pass(u, NOTICE_MS);
    }
}

static void lose_disk(struct unattended *u, struct group_node *node)
{
    group_say(&u->group, "node %" PRIu64 " loses its disk, and keeps its options", node->id);
    group_kill(node);
    sim_disk_wipe(sim_node_disk(node->machine));
    u->lost_ids |= UINT64_C(1) << node->id;
    if (node->founder) {
        node->lives++;
        boot(node);
    } else {
        newcomer_rejoin(node);
    }
}

static bool has_new_id(struct unattended *u, struct group_node *node)
{
    if (has_lost_power(node) && node->replica == NULL) {
        newcomer_stop(node);
        boot(node);
    }
    return group_alive(node) && (u->lost_ids >> node->id & 1) == 0;
}

static void act_lose_disk(struct unattended *u)
{
    struct group_node *node = one_of(u, draw(u, 0, 2) != 0 ? (1U << u->group.founders) - 1 : all_nodes(u));
    unsigned others = voting(u) & ~bit_of(node), majority = (unsigned)__builtin_popcount(voting(u)) / 2 + 1;
    bool lacks_majority = draw(u, 0, 2) == 0;

    while (lacks_majority && (unsigned)__builtin_popcount(others) >= majority) {
        struct group_node *other = one_of(u, others);

        others &= ~bit_of(other);
        group_kill(other);
    }
    lose_disk(u, node);
    if (lacks_majority && pass(u, NOTICE_MS) && has_new_id(u, node)) {
        group_fail(&u->group, "node %" PRIu64 " has rejoined without a majority", node->id);
    }
    heal(u, all_nodes(u));
    if (node->founder && draw(u, 0, 1) == 0) {
        sim_node_crash_in(node->machine, (unsigned)draw(u, 1, 30));
    }
    AWAIT(u, has_new_id(u, node) && is_whole(u), RECOVER_MS, "node %" PRIu64 " does not rejoin", node->id);
    uint64_t id = node->id;
    group_kill(node);
    sim_node_crash_in(node->machine, 0);
    boot(node);
    if (node->id != id) {
        group_fail(&u->group, "node %" PRIu64 " restarts as node %" PRIu64, id, node->id);
    }
}

/* ---- the run ---- */

static void add_standbys(struct unattended *u)
{
    for (uint64_t left = draw(u, 1, 2); left > 0; left--) {
        expect_write(u, "in a new cluster");
        newcomer_start(group_add_spare(&u->group), 0);
        AWAIT(u, is_whole(u), RECOVER_MS, "a standby does not join");
    }
    if (draw(u, 0, 2) == 0) {
        u->pinned = one_of(u, voting(u));
        request(u, REPLICA_PROMOTE, u->pinned, Q_OK);
    }
}

static void play(struct unattended *u)
{
    static void (*const acts[])(struct unattended *) = {
        act_silence,         act_stop,      act_stop_all, act_hand_over,
        act_die_in_handover, act_lose_disk, act_lose_disk};
    constexpr unsigned COUNT = sizeof acts / sizeof acts[0];

    add_standbys(u);
    calm_down(u);
    for (unsigned played = 0; played != (1U << COUNT) - 1 && u->group.failure[0] == 0;) {
        uint64_t next = draw(u, 0, COUNT - 1);

        if ((played >> next & 1) == 0) {
            played |= 1U << next;
            acts[next](u);
            calm_down(u);
        }
    }
}

void unattended_run(uint64_t seed, bool story, struct life_result *result)
{
    static const char *const zones[] = {"a", "b", "c"};
    const struct cursor name = cursor_of("key", strlen("key"));
    struct unattended *u = calloc(1, sizeof *u);
    struct sim *sim = sim_new(seed);

    if (u == NULL) {
        abort();
    }
    rng_init(&u->rng, seed ^ UINT64_C(0x554e4154));
    u->coverage = &result->coverage;
    u->promote_after_ms = draw(u, 2000, 5000);
    for (unsigned i = 0, has_zones = draw(u, 0, 2) != 0; has_zones && i < GROUP_MAX; i++) {
        u->zones[i] = zones[draw(u, 0, 2)];
    }
    buf_init(&u->command, 256);
    command_put_kv_put(&u->command, name, name, name, KV_ALWAYS, 0);
    u->group = (struct group){
        .story = story,
        .tune = tune,
        .watch = {.refused = on_refused, .broke = on_broke, .said = on_said, .joined = on_joined}};
    speculation_oracle_start(&u->group, u->coverage);
    group_init(&u->group, sim, draw(u, 0, 3) != 0 ? 3 : 5);
    u->invariants = invariants_new(&u->group, &u->ledger, u->coverage);
    play(u);
    result->hash ^= sim_hash(sim);
    result->simulated_us += sim_now_us(sim);
    result->events += sim_events(sim);
    if (u->group.failure[0] != 0) {
        result->nodes = u->group.count;
        memcpy(result->failure, u->group.failure, sizeof result->failure);
    }
    group_close(&u->group);
    invariants_free(u->invariants);
    ledger_close(&u->ledger);
    buf_close(&u->command);
    sim_free(sim);
    free(u);
}
