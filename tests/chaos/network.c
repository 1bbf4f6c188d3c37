#include "tests/chaos/network.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/quote.h"
#include "clients/c/memory.h"
#include "env/clock.h"
#include "tests/chaos/tunswitch.h"
#include "tests/chaos/workload.h"

enum { SUBNET = 0x0a4d0000, PERCENT = 10000, FLAP_MS = 100 };

/* These addresses exist only inside our own namespaces. */
static const char *const hosts[NETWORK_NODES_MAX] = {"10.77.0.1", "10.77.0.2", "10.77.0.3", "10.77.0.4",
                                                     "10.77.0.5"};

struct network {
    unsigned nodes, count;
    struct netns ports[TUNSWITCH_PORTS]; /* of the nodes, then of the clients and the observers */
    struct tunswitch *tunswitch;
    struct buf command; /* starts a node */
};

int network_new(struct local_plan *plan, uint64_t seed, struct network **ret_network, struct error *e)
{
    struct network *n = memory_or_end(calloc(1, sizeof *n));
    int rv = 0;

    n->nodes = plan->nodes;
    buf_init(&n->command, 2 * PATH_MAX);
    while (n->count < n->nodes + 2 && (rv = netns_open(&n->ports[n->count], SUBNET + n->count + 1, e)) == 0) {
        n->count++;
    }
    if (rv != 0 || (rv = netns_enter(&n->ports[n->nodes + 1], e)) != 0) {
        network_free(n);
        return rv;
    }
    /* The shell's Nth parameter is the descriptor of node N's namespace. */
    buf_put_text(&n->command, "set --");
    for (unsigned i = 0; i < n->nodes; i++) {
        buf_printf(&n->command, " %d", n->ports[i].fd);
    }
    buf_printf(&n->command, "; exec nsenter --net=/proc/%d/fd/${{node}} %s --config {config}%c",
               (int)getpid(), quote_word(plan->quorated).text, 0);
    plan->exec = (char *)n->command.data;
    plan->hosts = hosts;
    setenv("no_proxy", "*", 1); /* libcurl would send requests for these addresses to the user's proxy */
    /* The runner forks while the switch's thread exists. That thread takes no lock that the child needs,
     * except those of malloc(), which fork() handles. */
    n->tunswitch = tunswitch_new(n->ports, n->count, seed);
    *ret_network = n;
    return 0;
}

void network_free(struct network *n)
{
    if (n != NULL) {
        tunswitch_free(n->tunswitch);
        for (unsigned i = 0; i < n->count; i++) {
            netns_close(&n->ports[i]);
        }
        buf_close(&n->command);
        free(n);
    }
}

int network_enter_clients(const struct network *n, struct error *e)
{
    return n != NULL ? netns_enter(&n->ports[n->nodes], e) : 0;
}

void network_put_counts(const struct network *n, struct buf *out)
{
    if (n != NULL) {
        struct tunswitch_counts c = tunswitch_counts(n->tunswitch);

        buf_printf(out,
                   "; packets: %" PRIu64 " delivered, %" PRIu64 " lost, %" PRIu64 " repeated, %" PRIu64
                   " corrupted",
                   c.delivered, c.lost, c.twice, c.corrupted);
    }
}

/* ---- faults ---- */

enum { IS_ON }; /* in the field `own` of a fault */

/* Returns what F does to the packets from port FROM to port TO. Port NODES is the clients'. */
typedef struct cable spoiler(const struct chaos_fault *f, unsigned nodes, unsigned from, unsigned to);

/* Each call with the same F and STREAM draws the same numbers. */
static struct rng rng_of(const struct chaos_fault *f, unsigned stream)
{
    struct rng rng;

    rng_init(&rng, f->step.at_ms * TUNSWITCH_PORTS * TUNSWITCH_PORTS + stream);
    return rng;
}

static struct cable storm(const struct chaos_fault *f, unsigned nodes, unsigned from, unsigned to)
{
    struct rng rng = rng_of(f, from * TUNSWITCH_PORTS + to);

    return (struct cable){.delay_us = (unsigned)rng_between(&rng, 0, 20000),
                          .jitter_us = (unsigned)rng_between(&rng, 0, 40000),
                          .loss = (unsigned)rng_between(&rng, 0, 20 * PERCENT),
                          .twice = (unsigned)rng_between(&rng, 0, 30 * PERCENT)};
}

/* It spares the clients: nothing above TCP guards what HTTP carries. */
static struct cable corrupt(const struct chaos_fault *f, unsigned nodes, unsigned from, unsigned to)
{
    return (struct cable){.corrupt = from < nodes && to < nodes ? (unsigned)f->step.amount : 0};
}

static struct cable slow_link(const struct chaos_fault *f, unsigned nodes, unsigned from, unsigned to)
{
    bool is_hit = from < nodes && to < nodes && ((f->nodes >> from | f->nodes >> to) & 1);

    return is_hit ? (struct cable){.bytes_per_s = (unsigned)f->step.amount, .delay_us = 5000}
                  : (struct cable){};
}

/* Between the node and the others. The clients are on either side. */
static struct cable blackhole(const struct chaos_fault *f, unsigned nodes, unsigned from, unsigned to)
{
    struct rng rng = rng_of(f, 0);
    uint64_t side = f->nodes | rng_between(&rng, 0, 1) << nodes;

    return (struct cable){.cut = (side >> from ^ side >> to) & 1};
}

/* In the order of network_faults. */
static spoiler *const spoilers[] = {storm, corrupt, slow_link, blackhole, blackhole};

/* Switches F on or off, and gives the switch the sum of all faults that are on. */
static void turn(struct chaos_run *r, struct chaos_fault *f, bool is_on)
{
    const struct network *n = ((struct workload *)r->config->ctx)->network;
    struct cables cables = {};

    f->own[IS_ON] = is_on;
    for (const struct chaos_fault *each = r->faults; each < r->faults + r->fault_count; each++) {
        for (size_t k = 0; k < sizeof spoilers / sizeof spoilers[0]; k++) {
            bool applies = each->step.kind == &network_faults[k] && each->own[IS_ON];

            for (unsigned from = 0; applies && from <= n->nodes; from++) {
                for (unsigned to = 0; to <= n->nodes; to++) {
                    struct cable cable = spoilers[k](each, n->nodes, from, to);

                    cables.from_to[from][to] = cable_join(&cables.from_to[from][to], &cable);
                }
            }
        }
    }
    tunswitch_set(n->tunswitch, &cables);
}

static bool begin(struct chaos_run *r, struct chaos_fault *f)
{
    turn(r, f, true);
    return true;
}

static void end(struct chaos_run *r, struct chaos_fault *f)
{
    turn(r, f, false);
}

static bool flaps(struct chaos_run *r, struct chaos_fault *f)
{
    turn(r, f, (clock_ms() - f->since_ms) / FLAP_MS % 2 == 0);
    return f->is_due;
}

#define ON_CABLES .begin = begin, .end = end

/* The amount of corrupt is per million packets, and that of slow-link is in bytes per second. */
const struct chaos_kind network_faults[] = {
    {"storm", 5, CHAOS_AIM_ALL, CHAOS_TAKES_NOTHING, 500, 6000, ON_CABLES},
    {"corrupt", 4, CHAOS_AIM_ALL, CHAOS_TAKES_NOTHING, 500, 6000, CHAOS_AMOUNT_COUNT, 2000, 2 * PERCENT,
     ON_CABLES},
    {"slow-link", 3, CHAOS_AIM_NODE, CHAOS_TAKES_NOTHING, 500, 6000, CHAOS_AMOUNT_COUNT, 4000, 100000,
     ON_CABLES},
    {"blackhole", 4, CHAOS_AIM_NODE, CHAOS_TAKES_VOTE, 300, 8000, ON_CABLES},
    {"flap", 3, CHAOS_AIM_NODE, CHAOS_TAKES_VOTE, 500, 4000, ON_CABLES, .is_over = flaps},
    {.name = NULL},
};
