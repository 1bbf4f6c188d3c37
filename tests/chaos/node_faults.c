#include "tests/chaos/node_faults.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "cli/chaos/chaos_faults.h"
#include "cli/setup/local_programs.h"
#include "cli/setup/process.h"
#include "env/clock.h"
#include "tests/chaos/ask.h"

enum { STOP_MS = 40000, EXIT_MS = 20000, ASK_MS = 300, SKIP_MAX = 14, TEXT_MAX = 96 };

static struct process_tree tree_of(const struct chaos_run *r, unsigned i)
{
    return (struct process_tree){.pid_file = r->cluster.nodes[i].pid_file};
}

void node_faults_stop(struct chaos_run *r, unsigned i)
{
    char failure[TEXT_MAX];
    struct error e;

    if (process_tree_end(tree_of(r, i), SIGTERM, STOP_MS, &e) != 0) {
        chaos_run_fail(r, "node %u does not stop after SIGTERM: %s", i + 1, e.text);
    } else if (process_tree_failure(tree_of(r, i), failure, sizeof failure)[0] != 0) {
        chaos_run_fail(r, "node %u has failed after SIGTERM%s", i + 1, failure);
    }
}

static bool begin_stop(struct chaos_run *r, struct chaos_fault *f)
{
    node_faults_stop(r, f->node);
    return true;
}

/* ---- one write or sync fails, or the process is killed in the middle of it ---- */

enum { PART, DUE_MS }; /* in the field `own` of a fault */

static const char *const parts[] = {"", "", "/log/", "/log/", "/db.sqlite", "/db.sqlite", "/meta"};

static bool kills(const struct chaos_fault *f)
{
    return strcmp(f->step.kind->name, "disk-kill") == 0;
}

/* It is often one of the first calls, because some files are hardly ever written. */
static bool arm(struct chaos_run *r, struct chaos_fault *f)
{
    uint64_t skip = rng_between(&f->rng, 0, rng_between(&f->rng, 0, SKIP_MAX));
    const char *part = parts[f->own[PART] = rng_between(&f->rng, 0, sizeof parts / sizeof parts[0] - 1)];
    char text[TEXT_MAX];

    snprintf(text, sizeof text, "disk-error%s%s calls=%s skip=%" PRIu64 "%s", part[0] != 0 ? " file=" : "",
             part, kills(f) || rng_between(&f->rng, 0, 1) ? "ws" : "s", skip, kills(f) ? " kill" : "");
    chaos_run_note(r, "node %u gets %s", f->node + 1, text);
    chaos_link_fault(&r->nodes[f->node].link, text);
    return true;
}

/* Returns the line of the fatal error in TAIL, the end of a log, or "". Other lines may follow it. */
static const char *find_fatal(char *tail)
{
    const char *fatal = "";

    for (const char *line; (line = strsep(&tail, "\n")) != NULL;) {
        if (strstr(line, " fault_injected ") != NULL) {
            fatal = ""; /* it belongs to an earlier run of the node */
        } else if (strstr(line, " fatal error=") != NULL) {
            fatal = line;
        }
    }
    return fatal;
}

/* After an error, the log must name the file and the cause. */
static void check_exit(struct chaos_run *r, const struct chaos_fault *f)
{
    const struct local_node *node = &r->cluster.nodes[f->node];
    char tail[LOCAL_LOG_TAIL + 1], failure[TEXT_MAX];

    local_programs_tail(node->log, tail);
    const char *line = find_fatal(tail);
    bool explains = strstr(line, node->dir) != NULL && strstr(line, parts[f->own[PART]]) != NULL &&
                    strstr(line, strerror(EIO)) != NULL;

    process_tree_failure(tree_of(r, f->node), failure, sizeof failure);
    if (kills(f) ? strcmp(failure, " (signal=9)") != 0 : strcmp(failure, " (status=1)") != 0 || !explains) {
        chaos_run_fail(r, "node %u exited wrongly%s after %s: %s", node->id, failure, f->step.kind->name,
                       line);
    }
}

/* False also if the node does not respond, as while it exits. */
static bool has_missed(const struct chaos_run *r, const struct chaos_fault *f)
{
    struct asker *asker = asker_new(&r->cluster, &r->cluster.nodes[f->node]);
    const struct ask_response *response = ask(asker, (struct ask){"GET", "/faults", .timeout_ms = ASK_MS});
    const char *row = strstr(response->body, "\"disk-error"), *hits = row ? strstr(row, "\"hits\":") : NULL;
    bool is_missed = hits != NULL && strtoul(hits + strlen("\"hits\":"), NULL, 10) == 0;

    asker_free(asker);
    return is_missed;
}

static bool has_exited(struct chaos_run *r, struct chaos_fault *f)
{
    struct error e;

    if (process_tree_pid(tree_of(r, f->node)) == 0) {
        check_exit(r, f);
        return true;
    }
    if (!f->is_due) {
        return false;
    }
    f->own[DUE_MS] = f->own[DUE_MS] != 0 ? f->own[DUE_MS] : clock_ms();
    if (has_missed(r, f)) { /* it is killed, because the fault may hit just before a heal */
        chaos_run_must(r, local_programs_signal(&r->cluster, &r->cluster.nodes[f->node], SIGKILL, &e), &e);
        return true;
    }
    if (clock_ms() > f->own[DUE_MS] + EXIT_MS) {
        chaos_run_fail(r, "node %u continues after a disk error", f->node + 1);
    }
    return false;
}

/* ---- the table ---- */

static const struct chaos_kind checking[] = {
    {"stop", 3, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 50, 2000, .begin = begin_stop},
    {"disk-error", 4, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 300, 2000, .begin = arm, .is_over = has_exited},
    {"disk-kill", 4, CHAOS_AIM_NODE, CHAOS_TAKES_PROCESS, 300, 1000, .begin = arm, .is_over = has_exited},
    {.name = NULL},
};

static const struct {
    const char *name;
    unsigned weight;
    uint64_t most_ms;
} changes[] = {
    {"kill", 8, 4000},          {"pause", 9, 20000},       {"transfer", 3, 0},     {"cut", 6, 8000},
    {"cut-to", 3, 8000},        {"cut-from", 3, 8000},     {"disk-full", 3, 8000}, {"slow-disk", 3, 8000},
    {"lose-response", 2, 1500}, {"lose-request", 1, 1500},
};

void node_faults_add(struct chaos_kinds *kinds)
{
    static struct chaos_kind table[CHAOS_KINDS_MAX];
    struct chaos_kind *row = table;

    for (const struct chaos_kind *kind = chaos_faults; kind->name != NULL; kind++) {
        if (strcmp(kind->name, "abort-transaction") == 0) { /* the clients open none */
            continue;
        }
        *row = *kind;
        for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
            if (strcmp(kind->name, changes[i].name) == 0) {
                row->weight = changes[i].weight;
                row->most_ms = changes[i].most_ms;
            }
        }
        row++;
    }
    chaos_kinds_add(kinds, table);
    chaos_kinds_add(kinds, checking);
}
