#include "tests/sim/long_judge.h"

#include <inttypes.h>

#include "storage/command/result.h"
#include "tests/sim/peek.h"

void long_judge_init(struct long_judge *j, struct group *g, struct coverage *coverage,
                     const struct swarm *swarm)
{
    *j = (struct long_judge){.group = g, .coverage = coverage, .swarm = swarm};
}

static enum path release_path(const struct long_node *was, const struct replica_role *role)
{
    if (role->leads) {
        return PATH_LONG_INHERITED;
    }
    return role->term > was->held_in_term ? PATH_LONG_RELEASED_LATER : PATH_LONG_RELEASED;
}

static void look_at(struct long_judge *j, const struct group_node *node, struct long_node *was)
{
    struct peek_long now = peek_long(node->replica);
    struct replica_role role;
    struct peek at;

    replica_role(node->replica, &role);
    if (now.applied > j->known.index) {
        peek(node->replica, &at);
        j->known.index = at.answers ? now.applied : j->known.index;
    }
    if (was->held != 0 && now.held != was->held && now.is_applying) {
        coverage_path(j->coverage, release_path(was, &role));
    }
    if (now.held != 0 && now.held != was->held) {
        coverage_path(j->coverage, PATH_LONG_HELD);
        was->held_in_term = peek_term(node->replica, now.held);
    }
    was->held = now.held;
    was->is_applying = now.is_applying;
    was->hides = now.hidden != 0;
    uint64_t logged_term = peek_term(node->replica, role.last); /* its leader may have died in that event */
    j->last_logged_term = logged_term > j->last_logged_term ? logged_term : j->last_logged_term;
    j->last_term = role.leads && role.term > j->last_term ? role.term : j->last_term;
    if (j->ready_us != 0 && role.leads && j->first_term == 0) {
        j->first_term = role.term;
    }
    j->leader_applied_twice = j->leader_applied_twice || (role.leads && now.applies_to_copy);
    j->changes_leader =
        j->changes_leader || (j->first_term != 0 && (role.term > j->first_term || now.hands_over));
}

/* Finds an entry that is applied too early also if no client happens to read then. */
static void judge_release(const struct long_judge *j, const struct group_node *leader)
{
    uint64_t entry = peek_long(leader->replica).hidden;
    struct replica_role role;

    replica_role(leader->replica, &role);
    for (unsigned i = 0; i < j->group->count && role.term >= j->last_logged_term; i++) {
        const struct group_node *node = &j->group->nodes[i];

        if (node == leader || node->replica == NULL || node->broken) {
            continue;
        }
        struct peek_long at = peek_long(node->replica);
        if (at.applied + at.is_applying >= entry) {
            group_fail(j->group,
                       "node %" PRIu64 " applies entry %" PRIu64 ", which the reads of node %" PRIu64 " lack",
                       node->id, entry, leader->id);
        }
    }
}

void long_judge_look(struct long_judge *j)
{
    for (unsigned i = 0; i < j->group->count; i++) {
        const struct group_node *node = &j->group->nodes[i];

        if (node->replica == NULL || node->boots != j->nodes[i].boots) {
            j->coverage->paths[PATH_LONG_DOWN] += j->nodes[i].is_applying;
            j->nodes[i] = (struct long_node){.boots = node->boots};
        }
        j->nodes[i].hides = false;
        if (node->replica != NULL && !node->broken) {
            look_at(j, node, &j->nodes[i]);
        }
    }
    for (unsigned i = 0; i < j->group->count; i++) {
        if (j->nodes[i].hides) {
            judge_release(j, &j->group->nodes[i]);
        }
    }
}

bool long_judge_is_calm(const struct long_judge *j)
{
    return sim_now_us(j->group->sim) < j->swarm->calm_us && !j->is_stopped && !j->changes_leader &&
           !j->leader_applied_twice;
}

static void judge_ended(const struct long_judge *j, unsigned number)
{
    if (j->known.fate[number] == LONG_FATE_DONE && j->ended_in_term[number] == j->last_term) {
        group_fail(j->group, "long write %u is done, although it was ended", number);
    }
}

void long_judge_tell(struct long_judge *j, unsigned number, enum long_fate fate)
{
    if (fate == LONG_FATE_UNKNOWN) {
        return;
    }
    if (j->known.fate[number] != LONG_FATE_UNKNOWN && j->known.fate[number] != fate) {
        group_fail(j->group, "long write %u is done, although it was refused", number);
    }
    j->known.fate[number] = (uint8_t)fate;
    judge_ended(j, number);
}

void long_judge_tell_ended(struct long_judge *j, unsigned number, uint64_t term)
{
    j->ended_in_term[number] = term;
    judge_ended(j, number);
}

/* Sets RET_HAS for each write in ROWS. */
static void judge_rows(struct long_judge *j, struct cursor rows, bool ret_has[LONG_JUDGE_WRITES + 1])
{
    int64_t sum = result_next_row(&rows) ? value_get(&rows).integer : -1, updates = 0;

    while (result_next_row(&rows)) {
        int64_t value = value_get(&rows).integer, number = value < 0 ? -value : value;

        if (number < 1 || number > LONG_JUDGE_WRITES || ret_has[number]) {
            group_fail(j->group, "long write %" PRId64 " is done twice, or was never sent", number);
            return;
        }
        ret_has[number] = true;
        updates += value > 0;
        long_judge_tell(j, (unsigned)number, LONG_FATE_DONE);
    }
    if (sum != updates * LONG_JUDGE_ROWS) {
        group_fail(j->group, "a long write is done in part: %" PRId64 " have updated %" PRId64 " rows",
                   updates, sum);
    }
}

void long_judge_read(struct long_judge *j, const struct long_facts *before, uint64_t index,
                     struct cursor items)
{
    bool has[LONG_JUDGE_WRITES + 1] = {false};
    struct result_sql item;

    if (before != NULL && index < before->index) {
        group_fail(j->group, "a linearizable read has index %" PRIu64 ", after a node has shown %" PRIu64,
                   index, before->index);
    }
    j->known.index = index > j->known.index ? index : j->known.index;
    if (!result_next_item(&items, &item) || item.item != RESULT_ROWS) {
        return;
    }
    judge_rows(j, items, has);
    for (unsigned number = 1; before != NULL && number <= LONG_JUDGE_WRITES; number++) {
        if (before->fate[number] == LONG_FATE_DONE && !has[number]) {
            group_fail(j->group, "a linearizable read lacks long write %u, which a client has seen before",
                       number);
        }
    }
}

struct long_call long_call_begin(struct group_node *node)
{
    return (struct long_call){.node = node, .boots = node->boots, .began_us = sim_now_us(node->group->sim)};
}

bool long_call_waits(struct long_call *call)
{
    if (call->node != NULL && (call->node->replica == NULL || call->node->boots != call->boots)) {
        call->node = NULL;
    }
    return call->node != NULL;
}
