#include "cli/setup/local_faults.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/word.h"
#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "cli/setup/local_cuts.h"
#include "cli/setup/local_programs.h"
#include "clients/c/answer.h"

enum { POLL_MS = 10, POWER_CUT_MS = 30000 };

/* ---- choosing nodes ---- */

static const struct local_node *find_leader(const struct local_cluster *c)
{
    const struct local_node *leader = NULL;
    uint64_t highest = 0, leaders_term = 0;

    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        json_t *own = local_cuts_status(c, n);
        bool counts = local_cuts_leave_majority(c, n, own);
        uint64_t term = counts ? answer_number(own, "term") : 0;

        highest = term > highest ? term : highest;
        if (counts && term == highest && answer_flag(own, "ready") &&
            strcmp(answer_text(own, "state"), "leader") == 0) {
            leader = n;
            leaders_term = term;
        }
        json_decref(own);
    }
    return leaders_term == highest ? leader : NULL;
}

int local_faults_leader(const struct local_cluster *c, uint64_t timeout_ms,
                        const struct local_node **ret_node, struct error *e)
{
    uint64_t begun_ms = clock_ms();
    const struct local_node *leader;
    struct endpoints all;

    local_cluster_endpoints(c, NULL, &all);
    while ((leader = find_leader(c)) == NULL) {
        if (local_nodes_down(c) == all.count) {
            return error_set(e, Q_NO_LEADER, "there is no leader, because no node is running");
        }
        if (clock_ms() - begun_ms >= timeout_ms) {
            return error_set(
                e, Q_NO_LEADER,
                "there is no leader after %.1f s: a majority of the voters must run and reach each other",
                (double)timeout_ms / 1000);
        }
        clock_pause(POLL_MS);
    }
    *ret_node = leader;
    return 0;
}

static int find_follower(const struct local_cluster *c, uint64_t timeout_ms,
                         const struct local_node **ret_node, struct error *e)
{
    const struct local_node *leader, *best = NULL;

    TRY(local_faults_leader(c, timeout_ms, &leader, e));
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        bool is_better = best == NULL || (local_cuts_name(c, best) && !local_cuts_name(c, n));
        json_t *own = n != leader && is_better ? local_cuts_status(c, n) : NULL;

        best = own != NULL ? n : best;
        json_decref(own);
    }
    if (best == NULL) {
        return error_set(e, Q_NOT_FOUND, "no follower is running");
    }
    *ret_node = best;
    return 0;
}

static bool is_number(const char *word)
{
    return word[0] != 0 && word[strspn(word, "0123456789")] == 0;
}

int local_faults_check_name(const char *word, struct error *e)
{
    return is_number(word) || word_is_any(word, strlen(word), WORD_LIST("leader", "follower", "all"))
               ? 0
               : error_set(e, Q_INVALID,
                           "invalid node number \"%s\": must be a number from 1, leader, follower or all",
                           word);
}

int local_faults_choose(const struct local_cluster *c, const char *word, uint64_t timeout_ms,
                        struct local_choice *ret_choice, struct error *e)
{
    TRY(local_faults_check_name(word, e));
    *ret_choice = (struct local_choice){.count = 1};
    if (is_number(word)) {
        return local_cluster_node(c, strtoll(word, NULL, 10), &ret_choice->nodes[0], e);
    }
    if (strcmp(word, "leader") == 0) {
        return local_faults_leader(c, timeout_ms, &ret_choice->nodes[0], e);
    }
    if (strcmp(word, "follower") == 0) {
        return find_follower(c, timeout_ms, &ret_choice->nodes[0], e);
    }
    ret_choice->count = 0;
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (!n->removed) {
            ret_choice->nodes[ret_choice->count++] = n;
        }
    }
    return 0;
}

/* ---- links ---- */

static int check_enabled(const struct local_cluster *c, struct error *e)
{
    return c->test_faults
               ? 0
               : error_set(
                     e, Q_DENIED,
                     "the cluster in %s accepts no faults: create one with quorate local start --test-faults",
                     c->dir);
}

/* Injects HEAL, unless it is NULL, into NODE, and then tells it the recorded cuts. Meanwhile the other end of
 * each link holds them. A node that is down, or still waits to join, has no faults. */
static int update(const struct local_cluster *c, const struct local_node *node, const struct fault *heal,
                  struct error *e)
{
    if (node->removed ||
        ((heal == NULL || local_cuts_inject(c, node, heal, e) == 0) && local_cuts_tell(c, node, e) == 0)) {
        return 0;
    }
    int rv = (int)e->code;
    return rv == Q_NOT_FOUND || node->member == 0 || local_node_check_ports(node, NULL) == 0 ? 0 : rv;
}

static int cut(struct local_cluster *c, const struct local_node *node, const struct local_node *peer,
               enum fault_kind kind, struct error *e)
{
    TRY(check_enabled(c, e));
    if (node == peer) {
        return error_set(e, Q_INVALID, "cannot cut node %u from itself", node->id);
    }
    TRY(local_cuts_need_member(c, node, e));
    TRY(peer != NULL ? local_cuts_need_member(c, peer, e) : 0);
    TRY(local_cuts_add(c, node, peer, kind, e));
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        TRY(update(c, n, NULL, e));
    }
    return 0;
}

int local_faults_cut(struct local_cluster *c, const struct local_node *node, const struct local_node *peer,
                     bool one_way, struct error *e)
{
    return cut(c, node, peer, one_way ? FAULT_CUT_TO : FAULT_CUT, e);
}

/* With PEER, heals only the link between it and NODE. */
static int heal(struct local_cluster *c, const struct local_node *node, const struct local_node *peer,
                struct error *e)
{
    TRY(check_enabled(c, e));
    TRY(local_cuts_remove(c, node, peer, e));
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        const struct local_node *other = n == node ? peer : node;
        const struct fault fault = {.kind = FAULT_HEAL, .peer = other != NULL ? other->member : 0};

        if ((peer == NULL || n == node || n == peer) && (other == NULL || other->member != 0)) {
            TRY(update(c, n, &fault, e));
        }
    }
    return 0;
}

int local_faults_heal(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    return heal(c, node, NULL, e);
}

/* ---- power and disks ---- */

/* Waits until NODE has dropped its unsynced data and died, which frees its ports. Its other processes may
 * live on. */
static int await_power_cut(const struct local_node *node, struct error *e)
{
    uint64_t begun_ms = clock_ms();

    while (local_node_check_ports(node, NULL) != 0) {
        if (clock_ms() - begun_ms > POWER_CUT_MS) {
            return error_set(e, Q_TIMEOUT, "node %u still runs after its power cut (see %s)", node->id,
                             node->log);
        }
        clock_pause(1);
    }
    return 0;
}

int local_faults_power_cut(const struct local_cluster *c, const struct local_choice *nodes, struct error *e)
{
    unsigned running = 0;

    TRY(check_enabled(c, e));
    /* One node after the other, because a wrapper may start its node again unless it is killed at once. */
    for (unsigned i = 0; i < nodes->count; i++) {
        const struct local_node *n = nodes->nodes[i];

        if (local_nodes_pid(c, n) != 0) {
            running++;
            TRY(local_programs_signal(c, n, SIGCONT, e));
            if (local_cuts_inject(c, n, &(struct fault){.kind = FAULT_POWER_CUT}, e) != 0 &&
                local_node_check_ports(n, NULL) != 0) {
                return (int)e->code;
            }
            TRY(await_power_cut(n, e));
        }
        TRY(local_programs_signal(c, n, SIGKILL, e));
    }
    if (running > 0) {
        return 0;
    }
    return nodes->count == 1 ? error_set(e, Q_NOT_FOUND, "node %u is not running", nodes->nodes[0]->id)
                             : error_set(e, Q_NOT_FOUND, "none of these nodes is running");
}

int local_faults_delete_data(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    TRY(local_programs_signal(c, node, SIGKILL, e));
    c->nodes[node - c->nodes].member = 0;
    TRY(local_cluster_save(c, e));
    return files_delete_tree(node->dir) ? 0 : error_set(e, Q_IO, "cannot delete %s", node->dir);
}

int local_faults_wipe(struct local_cluster *c, const struct local_node *node, struct work_limit limit,
                      struct error *e)
{
    int lock;

    TRY(check_enabled(c, e));
    if (local_cuts_name(c, node)) {
        return error_set(
            e, Q_CONFLICT,
            "node %u is cut, and must reach the others to rejoin: run quorate local heal %u first", node->id,
            node->id);
    }
    TRY(local_cluster_lock(c->dir, &lock, e));
    int rv = local_faults_delete_data(c, node, e);
    close(lock);
    TRY(rv);
    return local_nodes_start(c, node, limit, e);
}

int local_faults_inject(struct local_cluster *c, const struct local_node *node, const char *text,
                        struct error *e)
{
    const struct local_node *peer = NULL;
    struct fault fault;

    TRY(fault_parse(text, &fault, e));
    TRY(check_enabled(c, e));
    TRY(fault.peer != 0 ? local_cluster_node(c, (int64_t)fault.peer, &peer, e) : 0);
    if (peer == node) {
        return error_set(e, Q_INVALID, "invalid fault \"%s\": %u is this node, not a peer", text, node->id);
    }
    if (fault.kind == FAULT_CUT || fault.kind == FAULT_CUT_TO || fault.kind == FAULT_CUT_FROM) {
        return cut(c, node, peer, fault.kind, e);
    }
    if (fault.kind == FAULT_HEAL) {
        return heal(c, node, peer, e);
    }
    if (fault.kind == FAULT_POWER_CUT) {
        return local_faults_power_cut(c, &(struct local_choice){1, {node}}, e);
    }
    TRY(peer != NULL ? local_cuts_need_member(c, peer, e) : 0);
    fault.peer = peer != NULL ? peer->member : 0;
    return local_cuts_inject(c, node, &fault, e);
}
