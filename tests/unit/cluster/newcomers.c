#include "tests/unit/cluster/newcomers.h"

#include <inttypes.h>

#include "cluster/directory/cluster_info.h"
#include "cluster/replica/replica_status.h"

enum { KEYS_MAX = 256, ATTEMPTS = 16 };

struct newcomers newcomers;

static struct joining joining[GROUP_MAX]; /* by group_number() */

/* Of the node that starts as a new member now; else NULL. */
static const struct joining *joined;

/* A write that may still be under way; key 0: none. */
static struct write_attempt {
    struct asker asker;
    struct group_node *node;
    unsigned key;
} attempts[ATTEMPTS];
static unsigned keys; /* that were ever written or tried */
static bool acknowledged[KEYS_MAX];

static void tune(struct group_node *node, struct replica_config *config)
{
    config->voters = newcomers.voters;
    config->memory_bytes = newcomers.memory_bytes[node - cluster.nodes];
    config->redial_wait_ms = newcomers.redial_wait_ms;
    config->elsewhere = newcomers.elsewhere;
    config->elsewhere_count = newcomers.elsewhere_count;
    config->advertise = newcomers.quiet ? NULL : node->address;
    if (newcomers.space_min_bytes != 0) {
        config->space_min_bytes = newcomers.space_min_bytes;
    }
    if (joined != NULL) {
        config->id = joined->answer.id;
        config->incarnation = joined->ask.incarnation;
        config->joined = &joined->answer;
    }
}

static void on_broke(void *ctx, struct group_node *node)
{
    assert_true(newcomers.may_break);
}

/* Nobody hears what becomes of attempts with a node that is gone. */
static void on_vanished(void *ctx, struct group_node *node)
{
    for (unsigned i = 0; i < ATTEMPTS; i++) {
        if (attempts[i].node == node) {
            attempts[i].asker.asking = false;
            attempts[i].key = 0;
        }
    }
}

void newcomers_begin(uint64_t seed, unsigned founders)
{
    cluster_new(seed);
    cluster.tune = tune;
    cluster.watch.broke = on_broke;
    group_init(&cluster, cluster.sim, founders);
    cluster.vanished = on_vanished;
    while (cluster.count < GROUP_MAX) {
        group_add_spare(&cluster);
    }
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        struct join_ask *ask = &joining[i].ask;

        cluster.nodes[i].founder = false;
        joining[i] = (struct joining){.join = NULL};
        snprintf(ask->cluster_name, sizeof ask->cluster_name, "%s", GROUP_NAME);
        cluster_semantics(false, 0, ask->semantics);
        join_ask_set_command_version(ask, COMMAND_VERSION_MAX);
    }
    for (unsigned i = 0; i < ATTEMPTS; i++) {
        attempts[i] = (struct write_attempt){.key = 0};
        asker_init(&attempts[i].asker);
    }
    memset(acknowledged, 0, sizeof acknowledged);
    keys = 0;
}

void newcomers_start(uint64_t seed, unsigned founders)
{
    newcomers_begin(seed, founders);
    CLUSTER_UNTIL(members_settled());
    put_key(cluster_leader());
    CLUSTER_UNTIL(members_settled());
}

int newcomers_tear_down(void **state)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        machine_kill(&cluster.nodes[i]);
    }
    for (unsigned i = 0; i < ATTEMPTS; i++) {
        asker_close(&attempts[i].asker);
    }
    newcomers = (struct newcomers){.voters = 0};
    return cluster_tear_down(state);
}

struct group_node *machine(uint64_t number)
{
    return &cluster.nodes[number - 1];
}

struct joining *joining_of(const struct group_node *node)
{
    return &joining[group_number(node)];
}

static void on_joined(void *ctx, const struct join_answer *answer, const struct error *failed)
{
    struct group_node *node = ctx;
    struct joining *j = joining_of(node);

    j->refused = failed != NULL ? *failed : (struct error){.code = Q_OK};
    j->answer = *answer;
    join_free(j->join);
    j->join = NULL;
    if (j->refused.code != Q_OK) {
        return;
    }
    node->id = j->answer.id;
    joined = j;
    group_boot_joined(node);
    joined = NULL;
    assert_string_equal(cluster.failure, "");
}

void machine_join_again(struct group_node *node, const struct group_node *at)
{
    struct joining *j = joining_of(node);
    const char *address = at->address;
    struct join_config config = {
        .env = sim_node_boot(node->machine),
        .addresses = &address,
        .count = 1,
        .secrets = &group_secrets,
        .ask = &j->ask,
        .deadline_ms = UINT64_MAX,
        .done = on_joined,
        .ctx = node,
    };

    j->refused.code = Q_OK;
    snprintf(j->ask.address, sizeof j->ask.address, "%s", node->address);
    assert_int_equal(join_new(&config, &j->join, NULL), 0);
}

void machine_join(struct group_node *node, const struct group_node *at, uint64_t id, uint64_t replaces)
{
    struct join_ask *ask = &joining_of(node)->ask;

    ask->id = id;
    ask->replaces = replaces;
    ask->incarnation = sim_random(cluster.sim, 1, UINT64_MAX);
    machine_join_again(node, at);
}

void machine_joins(unsigned number, unsigned at)
{
    machine_join(machine(number), machine(at), 0, 0);
    CLUSTER_UNTIL(machine(number)->replica != NULL);
}

void machine_restart(struct group_node *node)
{
    group_boot(node);
    assert_string_equal(cluster.failure, "");
}

void machine_kill(struct group_node *node)
{
    struct joining *j = joining_of(node);

    if (sim_node_env(node->machine) != NULL) {
        group_kill(node);
    }
    join_free(j->join);
    j->join = NULL;
}

uint64_t machine_id(const struct group_node *node)
{
    return node->replica != NULL ? status_of(node).id : 0;
}

void expect_refused(struct group_node *node, enum error_code code, const char *text)
{
    const struct error *refused = &joining_of(node)->refused;

    CLUSTER_UNTIL(refused->code != Q_OK);
    assert_says(refused->text, text);
    assert_int_equal(refused->code, code);
}

static bool is_member(const struct group_node *node, const struct replica_status *leader)
{
    uint64_t id = machine_id(node);

    for (unsigned i = 0; i < leader->count && id != 0; i++) {
        if (leader->members[i].id == id) {
            return true;
        }
    }
    return false;
}

/* Whether NODE, if it is a member, knows what the leader knows. */
static bool follows(const struct group_node *node, const struct replica_status *leader)
{
    if (!is_member(node, leader)) {
        return true;
    }
    struct replica_status s = status_of(node);
    return s.leader == leader->id && s.applied == leader->log_last && s.count == leader->count && s.ready;
}

static bool as_wanted(const struct replica_member *m)
{
    return m->wanted == MEMBER_AUTO || (m->wanted == MEMBER_VOTER && m->role == ROLE_VOTER) ||
           (m->wanted == MEMBER_STANDBY && m->role == ROLE_STANDBY);
}

/* A cluster never grows from one voter to two. So a member that is to vote waits forever if all others are to
 * be standbys. */
static bool waits_for_third(const struct replica_status *leader)
{
    return strstr(leader->reconciler, "a cluster of two voters stops when") != NULL;
}

bool members_settled(void)
{
    const struct group_node *leader = cluster_leader();

    if (leader == NULL) {
        return false;
    }
    struct replica_status s = status_of(leader);
    for (unsigned i = 0; i < s.count; i++) {
        if ((!as_wanted(&s.members[i]) && !waits_for_third(&s)) || s.members[i].role == ROLE_OUT) {
            return false;
        }
    }
    if (!leader->replica->context.raft->settled) {
        return false;
    }
    for (unsigned i = 0; i < cluster.count; i++) {
        if (!follows(&cluster.nodes[i], &s)) {
            return false;
        }
    }
    return true;
}

const char *members_shown(void)
{
    static char text[256];
    size_t n = 0;

    if (cluster_leader() == NULL) {
        return "no leader";
    }
    struct replica_status s = status_of(cluster_leader());
    for (unsigned i = 0; i < s.count; i++) {
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%" PRIu64 "%c%s", i > 0 ? " " : "",
                              s.members[i].id, "OSV"[s.members[i].role], s.members[i].reachable ? "" : "-");
    }
    return text;
}

void expect_members(const char *members)
{
    uint64_t deadline = sim_now_us(cluster.sim) + 60 * (uint64_t)SECOND;

    while (!(members_settled() && strcmp(members_shown(), members) == 0)) {
        if (!cluster_step(deadline)) {
            fail_msg("\"%s\" instead of \"%s\": %s", members_shown(), members,
                     cluster_leader() != NULL ? status_of(cluster_leader()).reconciler : "");
        }
    }
}

struct changing {
    struct replica_change change;
    struct error failed;
    bool done;
};

static void on_changed(struct replica_change *change, const struct error *failed)
{
    struct changing *c = CONTAINER_OF(change, struct changing, change);

    c->done = true;
    c->failed = failed != NULL ? *failed : (struct error){.code = Q_OK};
}

struct error change_member(struct group_node *node, struct replica_change change)
{
    struct changing c = {.change = change};

    c.change.done = on_changed;
    replica_change_member(node->replica, &c.change);
    assert_false(c.done);
    CLUSTER_UNTIL(c.done);
    return c.failed;
}

const char *members_change(struct group_node *node, enum replica_verb verb, uint64_t id)
{
    static char text[ERROR_TEXT_MAX + 32];
    struct replica_change change = {.verb = verb, .id = id, .timeout_ms = 10000};

    if (verb == REPLICA_ADD) {
        snprintf(change.address, sizeof change.address, "node%" PRIu64 ":7000", id);
    }
    struct error failed = change_member(node, change);
    snprintf(text, sizeof text, failed.code == Q_OK ? "done" : "%s: %s", error_name((int)failed.code),
             failed.text);
    return text;
}

static const char *key_of(unsigned i)
{
    static char text[24];

    snprintf(text, sizeof text, "k%u", i);
    return text;
}

void put_key(struct group_node *node)
{
    acknowledged[++keys] = true;
    client.a.code = Q_UNKNOWN;
    for (unsigned tries = 0; client.a.code != Q_OK; tries++) {
        cluster_run_ms(tries > 0 ? 100 : 0);
        ask_put(&client.a, node, key_of(keys), "v");
        CLUSTER_UNTIL(client.a.done == 1);
        if (tries == 20) {
            fail_msg("%s", client.a.text);
        }
    }
}

/* Whether no attempt may still become a write. */
static bool attempts_ended(void)
{
    bool ended = true;

    for (unsigned i = 0; i < ATTEMPTS; i++) {
        struct write_attempt *a = &attempts[i];
        if (a->key != 0 && !a->asker.asking) {
            acknowledged[a->key] = a->asker.code == Q_OK;
            a->key = 0;
        }
        ended = ended && a->key == 0;
    }
    return ended;
}

void try_key(struct group_node *node)
{
    unsigned i = 0;

    attempts_ended();
    while (i < ATTEMPTS && attempts[i].key != 0) {
        i++;
    }
    if (node != NULL && i < ATTEMPTS && keys + 1 < KEYS_MAX) {
        attempts[i].node = node;
        attempts[i].key = ++keys;
        attempts[i].asker.request.timeout_ms = 3000;
        ask_put(&attempts[i].asker, node, key_of(keys), "v");
    }
}

unsigned expect_all_keys(void)
{
    unsigned count = 0;

    CLUSTER_UNTIL(attempts_ended() && members_settled()); /* else one is acknowledged while this looks */
    struct replica_status leader = status_of(cluster_leader());
    client.a.request.level = READ_NONE;
    for (unsigned key = 1; key <= keys; key++) {
        count += acknowledged[key];
        for (unsigned i = 0; i < cluster.count && acknowledged[key]; i++) {
            if (is_member(&cluster.nodes[i], &leader)) {
                expect_shown(ask_get(&client.a, &cluster.nodes[i], key_of(key)), "v1 v");
            }
        }
    }
    client.a.request.level = READ_LINEARIZABLE;
    return count;
}
