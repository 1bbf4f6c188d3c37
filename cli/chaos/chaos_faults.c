#include "cli/chaos/chaos_faults.h"

#include <signal.h>

#include "cli/chaos/chaos_run.h"
#include "cli/setup/local_faults.h"
#include "cli/setup/local_programs.h"
#include "clients/c/answer.h"

enum { WIPE_VOTERS_MIN = 3 };

static bool signal_nodes(struct chaos_run *r, const struct chaos_fault *f, int signal_number)
{
    struct error e;

    for (unsigned i = 0; i < r->cluster.count; i++) {
        if (f->nodes >> i & 1) {
            chaos_run_must(r, local_programs_signal(&r->cluster, &r->cluster.nodes[i], signal_number, &e),
                           &e);
        }
    }
    return true;
}

static bool begin_kill(struct chaos_run *r, struct chaos_fault *f)
{
    return signal_nodes(r, f, SIGKILL);
}

static bool begin_stop(struct chaos_run *r, struct chaos_fault *f)
{
    return signal_nodes(r, f, SIGTERM);
}

static bool begin_pause(struct chaos_run *r, struct chaos_fault *f)
{
    return signal_nodes(r, f, SIGSTOP);
}

static void end_pause(struct chaos_run *r, struct chaos_fault *f)
{
    signal_nodes(r, f, SIGCONT);
}

/* A user's program may outlive its node, and an idle node may not have synced yet. */
static void end_disk_error(struct chaos_run *r, struct chaos_fault *f)
{
    signal_nodes(r, f, SIGKILL);
}

static bool begin_transfer(struct chaos_run *r, struct chaos_fault *f)
{
    chaos_link_post(&r->nodes[f->node].link, "/v1/cluster/transfer", "");
    return true;
}

/* It waits for a node that is starting, which accepts no fault yet. */
static bool begin_power_cut(struct chaos_run *r, struct chaos_fault *f)
{
    struct local_choice choice = {};
    struct error e;

    for (unsigned i = 0; i < r->cluster.count; i++) {
        if (f->nodes >> i & 1) {
            if (r->nodes[i].link.status == NULL) {
                return false;
            }
            choice.nodes[choice.count++] = &r->cluster.nodes[i];
        }
    }
    chaos_run_must(r, local_faults_power_cut(&r->cluster, &choice, &e), &e);
    return true;
}

/* True if the node of STATUS is ready, and knows enough voters for a majority without one of them. */
static bool survives_a_wipe(const json_t *status)
{
    const json_t *members = json_object_get(status, "members");
    unsigned voters = 0;

    for (size_t i = 0; i < json_array_size(members); i++) {
        voters += answer_flag(json_array_get(members, i), "voter");
    }
    return answer_flag(status, "ready") && voters >= WIPE_VOTERS_MIN;
}

/* Only one disk is lost at a time: a wiped node is ready again only when it has its data and its vote. */
static bool begin_wipe(struct chaos_run *r, struct chaos_fault *f)
{
    const char *lost_disk = local_flags_value(r->cluster.flags, "--lost-disk");
    bool is_safe = f->nodes == 1U << f->node && chaos_run_taken(r, CHAOS_TAKES_VOTE) == 0 &&
                   (lost_disk == NULL || strcmp(lost_disk, "rejoin") == 0);
    struct error e;

    for (unsigned i = 0; i < r->cluster.count; i++) {
        is_safe &= survives_a_wipe(r->nodes[i].link.status);
    }
    if (is_safe) {
        chaos_run_must(r, local_faults_delete_data(&r->cluster, &r->cluster.nodes[f->node], &e), &e);
    }
    return is_safe;
}

#define IN_NODE .is_in_node = true

/* Most durations are near the election timeout: a longer fault shows little more, and takes the time of
 * others. Lost responses are the most frequent, because no other test reaches that branch of a service. */
const struct chaos_kind chaos_faults[] = {
    {"kill", 8, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 50, 1500, .begin = begin_kill},
    {"kill-all", 1, CHAOS_AIM_ALL, CHAOS_TAKES_PROCESS, 50, 500, .begin = begin_kill},
    {"stop", 3, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 50, 1000, .begin = begin_stop},
    {"pause", 12, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 400, 2500, .begin = begin_pause, .end = end_pause},
    {"transfer", 8, CHAOS_AIM_LEADER, .nodes_min = 2, .begin = begin_transfer},
    {"cut", 6, CHAOS_AIM_LINKS, CHAOS_TAKES_VOTE, 300, 2500, .nodes_min = 2, IN_NODE},
    {"cut-to", 2, CHAOS_AIM_LINKS, CHAOS_TAKES_VOTE, 300, 2000, .nodes_min = 2, IN_NODE},
    {"cut-from", 3, CHAOS_AIM_LINKS, CHAOS_TAKES_VOTE, 300, 2000, .nodes_min = 2, IN_NODE},
    {"delay", 3, CHAOS_AIM_LINKS, CHAOS_TAKES_NOTHING, 300, 2000, CHAOS_AMOUNT_TIME, 5, 300, 2, IN_NODE},
    {"disk-full", 2, CHAOS_AIM_NODE, CHAOS_TAKES_VOTE, 300, 2000, IN_NODE},
    {"disk-error", 2, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 300, 1000, IN_NODE, .end = end_disk_error},
    {"slow-disk", 2, CHAOS_AIM_NODE, CHAOS_TAKES_NOTHING, 300, 2000, CHAOS_AMOUNT_TIME, 5, 200, IN_NODE},
    {"power-cut", 3, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 50, 1000, .begin = begin_power_cut},
    {"power-cut-all", 2, CHAOS_AIM_ALL, CHAOS_TAKES_PROCESS, 50, 500, .begin = begin_power_cut},
    {"wipe", 2, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 50, 500, .nodes_min = WIPE_VOTERS_MIN,
     .begin = begin_wipe},
    {"lose-response", 14, CHAOS_AIM_NODE, CHAOS_TAKES_NOTHING, 400, 1500, CHAOS_AMOUNT_COUNT, 1, 3, IN_NODE},
    {"lose-request", 4, CHAOS_AIM_NODE, CHAOS_TAKES_NOTHING, 400, 1500, CHAOS_AMOUNT_COUNT, 1, 3, IN_NODE},
    {"abort-transaction", 3, CHAOS_AIM_NODE, CHAOS_TAKES_NOTHING, 400, 1500, CHAOS_AMOUNT_COUNT, 1, 3,
     IN_NODE},
    {"clock", 2, CHAOS_AIM_NODE, CHAOS_TAKES_NOTHING, 300, 2000, CHAOS_AMOUNT_OFFSET, 1000, 600000, IN_NODE},
    {.name = NULL},
};
