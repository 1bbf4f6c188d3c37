/* Acts on disks. */
#include <inttypes.h>

#include "tests/sim/nemesis_acts.h"
#include "tests/sim/peek.h"

enum { FLIPS_MAX = 3 };

static struct sim_disk_faults *disk_of(struct nemesis *n, const struct group_node *node)
{
    return &n->disks[group_number(node)];
}

static struct errand *on_disk_for(struct nemesis *n, struct group_node *node, uint64_t low_us,
                                  uint64_t high_us, void (*end)(struct errand *))
{
    struct errand *errand = errand_new(n, nemesis_between(n, low_us, high_us), end);
    nemesis_set_disk(n, node);
    errand->node = node;
    return errand;
}

static void end_slow(struct errand *errand)
{
    disk_of(errand->nemesis, errand->node)->slow_us = 0;
    nemesis_set_disk(errand->nemesis, errand->node);
    nemesis_finish(errand->nemesis, FAULT_SLOW_DISK);
}

void act_SLOW_DISK(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    nemesis_begin(n, FAULT_SLOW_DISK);
    disk_of(n, node)->slow_us = nemesis_between(n, 1000, 200000);
    group_say(n->group, "the disk of node %" PRIu64 " is slower by up to %" PRIu64 " us", node->id,
              disk_of(n, node)->slow_us);
    on_disk_for(n, node, 500000, 10000000, end_slow);
}

static void end_stuck(struct errand *errand)
{
    disk_of(errand->nemesis, errand->node)->stuck = false;
    nemesis_set_disk(errand->nemesis, errand->node);
    nemesis_finish(errand->nemesis, FAULT_STUCK_DISK);
}

void act_STUCK_DISK(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    nemesis_begin(n, FAULT_STUCK_DISK);
    group_say(n->group, "the disk of node %" PRIu64 " is stuck", node->id);
    disk_of(n, node)->stuck = true;
    on_disk_for(n, node, 50000, 5000000, end_stuck);
}

static void end_full(struct errand *errand)
{
    struct nemesis *n = errand->nemesis;
    disk_of(n, errand->node)->capacity = 0;
    nemesis_set_disk(n, errand->node);
    keeper_disk_fails(n->keeper, errand->node, disk_of(n, errand->node)->write_eio > 0);
    nemesis_finish(n, FAULT_FULL_DISK);
    group_say(n->group, "the disk of node %" PRIu64 " has room again", errand->node->id);
}

void act_FULL_DISK(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    uint64_t left = nemesis_between(n, 0, 128) * 1024;
    nemesis_begin(n, FAULT_FULL_DISK);
    disk_of(n, node)->capacity = sim_disk_used(sim_node_disk(node->machine)) + left;
    group_say(n->group, "the disk of node %" PRIu64 " has %" PRIu64 " bytes left", node->id, left);
    keeper_disk_fails(n->keeper, node, true);
    on_disk_for(n, node, 500000, 8000000, end_full);
}

static void end_error(struct errand *errand)
{
    struct nemesis *n = errand->nemesis;
    struct sim_disk_faults *faults = disk_of(n, errand->node);
    faults->read_eio = faults->write_eio = faults->sync_eio = 0;
    nemesis_set_disk(n, errand->node);
    keeper_disk_fails(n->keeper, errand->node, faults->capacity > 0);
    nemesis_finish(n, FAULT_DISK_ERROR);
}

void act_DISK_ERROR(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    struct sim_disk_faults *faults = disk_of(n, node);
    unsigned which = (unsigned)nemesis_between(n, 1, 7);

    nemesis_begin(n, FAULT_DISK_ERROR);
    faults->read_eio = which & 1 ? (unsigned)nemesis_between(n, 1000, 200000) : 0;
    faults->write_eio = which & 2 ? (unsigned)nemesis_between(n, 1000, 200000) : 0;
    faults->sync_eio = which & 4 ? (unsigned)nemesis_between(n, 1000, 200000) : 0;
    group_say(n->group, "the disk of node %" PRIu64 " fails: read %u, write %u, sync %u in a million",
              node->id, faults->read_eio, faults->write_eio, faults->sync_eio);
    keeper_disk_fails(n->keeper, node, true);
    on_disk_for(n, node, 100000, 4000000, end_error);
}

/* The node is off while its bits flip, so that it has to find out when it starts. */
void act_FLIP(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    struct fault_map_place places[FLIPS_MAX];
    unsigned wanted = n->swarm->ruthless ? (unsigned)nemesis_between(n, 1, FLIPS_MAX) : 1, found = 0;

    while (node->replica != NULL && found < wanted &&
           fault_map_choose(n->fault_map, node, &n->rng, &places[found])) {
        found++;
    }
    if (found == 0) {
        return;
    }
    nemesis_begin(n, FAULT_FLIP);
    keeper_take_down(n->keeper, node, DOWN_KILL, nemesis_between(n, 1000, 3000000));
    for (unsigned i = 0; i < found; i++) {
        fault_map_flip(n->fault_map, node, &places[i]);
    }
    nemesis_finish(n, FAULT_FLIP);
}

static void scrub(struct errand *errand)
{
    keeper_scrub(errand->nemesis->keeper, errand->node);
}

/* Some time later an operator has the whole database read: nobody may have come upon the page before. */
void act_FLIP_PAGE(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    struct fault_map_place place;

    if (node->replica == NULL || !fault_map_choose_page(n->fault_map, node, &n->rng, &place)) {
        return;
    }
    nemesis_begin(n, FAULT_FLIP_PAGE);
    keeper_take_down(n->keeper, node, DOWN_KILL, nemesis_between(n, 1000, 3000000));
    fault_map_flip(n->fault_map, node, &place);
    errand_new(n, nemesis_between(n, 100000, 15000000), scrub)->node = node;
    nemesis_finish(n, FAULT_FLIP_PAGE);
}

void act_FLIP_SNAPSHOT(struct nemesis *n)
{
    struct group_node *node = nemesis_any(n);
    struct fault_map_place place;

    if (fault_map_choose_snapshot(node, &n->rng, &place)) {
        nemesis_begin(n, FAULT_FLIP_SNAPSHOT);
        fault_map_flip(n->fault_map, node, &place);
        nemesis_finish(n, FAULT_FLIP_SNAPSHOT);
    }
}

/* Nobody has everything, and there is no leader to ask. */
void act_FLIP_ALL(struct nemesis *n)
{
    struct fault_map_place places[GROUP_MAX];
    bool found[GROUP_MAX] = {false};

    nemesis_begin(n, FAULT_FLIP_ALL);
    for (unsigned i = 0; i < n->group->count; i++) {
        struct group_node *node = &n->group->nodes[i];
        found[i] = node->replica != NULL && !node->broken &&
                   fault_map_choose_record(n->fault_map, node, &n->rng, &places[i]);
    }
    for (unsigned i = 0; i < n->group->count; i++) {
        keeper_take_down(n->keeper, &n->group->nodes[i], DOWN_KILL, nemesis_between(n, 1000, 1000000));
        if (found[i]) {
            fault_map_flip(n->fault_map, &n->group->nodes[i], &places[i]);
        }
    }
    nemesis_finish(n, FAULT_FLIP_ALL);
}

/* Whether everybody else runs and has durably noted a life of NODE that began after the copy was taken: only
 * such a copy is promised to be found out. */
static bool others_know_better(const struct nemesis *n, const struct group_node *node)
{
    for (unsigned i = 0; i < n->group->count; i++) {
        const struct group_node *other = &n->group->nodes[i];
        if (other != node && other->id != 0 &&
            (other->replica == NULL || other->broken || other->stale ||
             peek_remembered_boots(other->replica, node->id) <= n->copied_boots[group_number(node)])) {
            return false;
        }
    }
    return true;
}

static void take_copy(struct nemesis *n, struct group_node *node)
{
    unsigned i = group_number(node);

    group_say(n->group, "a copy of the disk of node %" PRIu64 " is taken", node->id);
    sim_disk_copy_free(n->copies[i]);
    n->copies[i] = sim_disk_copy(node->machine);
    n->copied_lives[i] = node->lives;
    n->copied_boots[i] = peek_boots(node->replica);
    n->copied_bad_pages[i] = node->bad_pages;
}

/* The node is off. */
static void put_copy_back(struct nemesis *n, struct group_node *node)
{
    node->stale = true;
    node->bad_pages = n->copied_bad_pages[group_number(node)];
    sim_disk_restore(node->machine, n->copies[group_number(node)]);
    group_say(n->group, "the disk of node %" PRIu64 " is put back to the copy", node->id);
}

/* All nodes that run are killed, so that they forget the copied node's progress. That node starts first. */
static void put_files_back(struct errand *errand)
{
    struct nemesis *n = errand->nemesis;
    struct group_node *node = errand->node;

    if (node->replica == NULL || node->broken || node->stale || node->boots != errand->number ||
        !fault_map_give_up(n->fault_map, node)) {
        return;
    }
    nemesis_begin(n, FAULT_STALE);
    for (struct group_node *other = n->group->nodes; other < n->group->nodes + n->group->count; other++) {
        keeper_take_down(n->keeper, other, DOWN_KILL,
                         other == node ? 1000 : rng_between(&errand->rng, 1000, 8000000));
    }
    put_copy_back(n, node);
    node->is_copy = true;
    nemesis_finish(n, FAULT_STALE);
}

/* A minority is down while the node acknowledges entries that its copy lacks. Such a copy is made file by
 * file, so the node can tell, although no member may remember more of it. */
static void copy_files(struct nemesis *n, struct group_node *node)
{
    uint64_t after_us = nemesis_between(n, 100000, 1500000);
    unsigned minority = (peek_voters(node->replica) - 1) / 2;
    const struct group_node *leader = group_leader(n->group);

    take_copy(n, node);
    for (struct group_node *other = n->group->nodes; other < n->group->nodes + n->group->count; other++) {
        if (minority > 0 && other != node && other != leader && other->replica != NULL) {
            keeper_take_down(n->keeper, other, DOWN_KILL, after_us + 1000);
            minority--;
        }
    }
    struct errand *errand = errand_new(n, after_us, put_files_back);
    errand->node = node;
    errand->number = node->boots;
}

/* At first a copy of the disk is taken, and a later time it is put back. Where the members never change, a
 * copy of the files may take its place. */
void act_STALE(struct nemesis *n)
{
    struct group_node *node = nemesis_any(n);
    struct sim_disk_copy **copy = &n->copies[group_number(node)];

    if (node->replica == NULL || node->broken || node->stale) {
        return;
    }
    if (n->swarm->member_request_us == 0 && peek_voters(node->replica) > 2 && nemesis_between(n, 0, 1)) {
        copy_files(n, node);
        return;
    }
    if (*copy != NULL && n->copied_lives[group_number(node)] != node->lives) {
        sim_disk_copy_free(*copy); /* of another member */
        *copy = NULL;
    }
    if (*copy == NULL && peek_voters(node->replica) <= 1) {
        return; /* it would lead without a vote, and hear in time that it is old only by luck */
    }
    if (*copy == NULL) {
        take_copy(n, node);
        return;
    }
    if (!others_know_better(n, node) || !fault_map_give_up(n->fault_map, node)) {
        return;
    }
    nemesis_begin(n, FAULT_STALE);
    keeper_take_down(n->keeper, node, DOWN_KILL, nemesis_between(n, 1000, 3000000));
    put_copy_back(n, node);
    nemesis_finish(n, FAULT_STALE);
}

/* Where nobody is there to replace the member, a copy of its files is put back. */
void act_LOSE_DISK(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);

    if (node->replica == NULL || node->broken) {
        return;
    }
    if (n->swarm->member_request_us == 0) {
        if (!node->stale && peek_voters(node->replica) > 2) {
            copy_files(n, node);
        }
        return;
    }
    if (!fault_map_give_up(n->fault_map, node)) {
        return;
    }
    nemesis_begin(n, FAULT_LOSE_DISK);
    group_say(n->group, "node %" PRIu64 " loses its disk", node->id);
    keeper_lose(n->keeper, node);
    nemesis_finish(n, FAULT_LOSE_DISK);
}

static void end_misdirect(struct errand *errand)
{
    disk_of(errand->nemesis, errand->node)->misdirect = 0;
    nemesis_set_disk(errand->nemesis, errand->node);
    nemesis_finish(errand->nemesis, FAULT_MISDIRECT);
}

void act_MISDIRECT(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    nemesis_begin(n, FAULT_MISDIRECT);
    disk_of(n, node)->misdirect = (unsigned)nemesis_between(n, 10000, 500000);
    group_say(n->group, "the disk of node %" PRIu64 " misdirects %u writes in a million", node->id,
              disk_of(n, node)->misdirect);
    on_disk_for(n, node, 500000, 8000000, end_misdirect);
}
