/* chaos_run: runs one schedule on a new local cluster, heals everything, and checks the result.
 *
 * The run *fails* if the cluster or the user's service misbehaves: a program exits by itself, the healed
 * nodes do not become ready, their digests differ, or a check objects. It stops at the first failure. An
 * *error* means that the test itself could not be carried out.
 *
 * Besides the files of the cluster (local_cluster.h), its directory gets:
 *     schedule    as chaos_schedule.h writes it
 *     timeline    a line for each fault, restart and leader, and the output of the check
 *     check.log   that output, whole
 *
 * No process outlives the run, even if this process is killed. The user's programs and check get the
 * directory in QUORATE_LOCAL_DIR.
 *
 * Threads: one run at a time, and no other thread when it begins. Any thread may call chaos_run_fail() and
 * chaos_run_note(). */
#ifndef QUORATE_CLI_CHAOS_CHAOS_RUN_H
#define QUORATE_CLI_CHAOS_CHAOS_RUN_H

#include <stdatomic.h>

#include "base/rng.h"
#include "cli/chaos/chaos_link.h"
#include "cli/chaos/chaos_schedule.h"
#include "cli/setup/local_cluster.h"

/* Clients that work during the faults, on threads of their own. */
struct chaos_workload {
    /* The cluster is ready. The other functions get RET_STATE, which must be set even after an error. */
    int (*start)(struct chaos_run *r, void **ret_state, struct error *e);
    void (*stop)(void *state);
    /* The last step of a run that has not failed so far. It may call chaos_run_fail(), and stop nodes. */
    void (*check)(void *state);
    void (*put_counts)(void *state, struct buf *out); /* for the progress and the result */
    void (*free)(void *state);
};

struct chaos_config {
    struct local_plan plan;                /* the runner sets test_faults */
    const struct chaos_workload *workload; /* may be NULL */
    const char *check;                     /* a shell command; may be NULL */
    uint64_t check_ms;                     /* its timeout */
    uint64_t ready_ms;                     /* for the nodes, at the start and after the healing */
    uint64_t deadline_ms;                  /* on clock_ms(); the run is then abandoned. 0: none */
    struct reporter *reporter;             /* gets the progress as notes; may be NULL */
    void *ctx;                             /* for the caller's kinds and workload */
};

enum { CHAOS_COUNTS_MAX = 256 };

struct chaos_result {
    char dir[PATH_MAX];           /* absolute */
    char failure[ERROR_TEXT_MAX]; /* "" if the run has passed */
    const char *cause;            /* the format of FAILURE, which is the same for failures of one sort */
    uint64_t elapsed_ms;          /* from the beginning of the schedule to the failure, or to the end */
    unsigned faults, skipped, leader_changes;
    char counts[CHAOS_COUNTS_MAX]; /* these and the counts of the workload, as a phrase */
};

/* Runs SCHEDULE in a new directory NAME in PARENT, or NAME.2 and so on if that exists. After a pass it
 * deletes the files that it has made. Errors: Q_TIMEOUT at the deadline; those of local_directory_create()
 * and the workload; Q_IO. RET_RESULT->dir is set also after an error, or is "" if no file is left. */
[[nodiscard]] int chaos_run(const struct chaos_config *config, const struct chaos_schedule *schedule,
                            const char *parent, const char *name, struct chaos_result *ret_result,
                            struct error *e);
/* Deletes the files that a run has left in DIR, and DIR unless it has others. */
void chaos_run_delete(const char *dir);

/* ---- for kinds and workloads. A node is named by its position in the cluster, from 0. ---- */

/* A step that is due or in force. */
struct chaos_fault {
    struct chaos_step step;
    unsigned nodes; /* a bit for each node that the step's role has resolved to */
    unsigned node;  /* the first of them */
    int peer;       /* -1: none */
    bool has_begun;
    uint64_t since_ms; /* when it has begun; before that, when it became due */
    bool is_due;       /* its time is over, or the run is healing */
    struct rng rng;    /* depends only on the step; for the kind's own choices */
    uint64_t own[4];   /* for the kind; 0 at first */
};

struct chaos_node {
    struct chaos_link link;
    uint64_t member;   /* its latest Raft id */
    bool needs_faults; /* it must be healed, and told the faults in force */
    bool needs_beside; /* the program beside it starts when it is ready */
};

enum { CHAOS_FAULTS_MAX = 32 };

struct chaos_run {
    const struct chaos_config *config;
    struct local_cluster cluster;
    struct chaos_node nodes[LOCAL_FIRST_MAX];
    struct chaos_fault faults[CHAOS_FAULTS_MAX]; /* in the order of their steps */
    unsigned fault_count;
    /* The remaining fields are private to this module. */
    struct chaos_result *result;
    FILE *timeline;
    void *workload;
    uint64_t begun_ms, checked_ms, shown_ms;
    uint64_t term; /* the highest that has had a leader */
    unsigned leader;
    atomic_bool has_failed;
    struct error error;
};

/* Adds a line to the timeline. */
[[gnu::format(printf, 2, 3)]] void chaos_run_note(struct chaos_run *r, const char *format, ...);
/* Fails the run. Only the first failure counts. FORMAT is kept. */
[[gnu::format(printf, 2, 3)]] void chaos_run_fail(struct chaos_run *r, const char *format, ...);
/* If RV is not 0, stops the run with the error E. */
void chaos_run_must(struct chaos_run *r, int rv, const struct error *e);
/* Returns a bit for each node of which a fault in force takes at least TAKES. */
unsigned chaos_run_taken(const struct chaos_run *r, enum chaos_takes takes);

#endif
