/* backup_judge: the promises of docs/run/backup.md, judged by the nodes' reports, the files on the storage,
 * and the faults that the test has made.
 *
 * 1. An archive that a node calls complete has each entry that the node had applied at that time, and the
 *    listing calls its end restorable (restores.h restores it). After the storage has lost files, the node
 *    with the turn gets two intervals of the archive and some seconds to notice that.
 * 2. The archive has only committed entries. Each hole is logged, unless lost files made it.
 * 3. No node leaves a hole that another node can fill.
 * 4. The nodes take the directory for their own, unless a clock is wrong. */
#ifndef QUORATE_TESTS_SIM_BACKUP_JUDGE_H
#define QUORATE_TESTS_SIM_BACKUP_JUDGE_H

#include "tests/sim/archivers.h"
#include "tests/sim/outages.h"
#include "tests/sim/restores.h"

enum { BACKUP_JUDGE_POLL_US = 200000, BACKUP_JUDGE_SAMPLES = 128 };

/* Of one process. */
struct backup_judge_node {
    uint64_t boots;
    struct backup_judge_sample {
        uint64_t at_us, wall_ms, applied, log_first;
    } samples[BACKUP_JUDGE_SAMPLES]; /* a ring, one for each poll */
    uint64_t polls;
    int64_t clock_ahead_ms; /* of the storage's clock, at the first poll */
    bool has_jumped;        /* since then, its clock has been set, or its applied index has fallen */
    bool has_read_error;    /* of its log */
    uint64_t unable_us;     /* the last time at which it could not look for lost files */
    uint64_t damaged_us;    /* when it last logged backup_damaged; 0: never */
    uint64_t judged_index, judged_us;
};

struct backup_judge {
    /* Set by the caller, and kept. The rest begins as zeros. */
    struct group *group;
    const struct ledger *ledger;
    struct coverage *coverage;
    const struct archivers *archivers;
    const struct outages *outages;
    const struct restores *restores;
    /* Private. */
    struct backup_judge_node nodes[GROUP_MAX];
    bool has_wrong_clock;
    uint64_t disturbed_us; /* the last time at which a running node, the network or the storage had a fault */
    uint64_t lost_us;      /* as in OUTAGES, at the last poll */
    uint64_t lost_index;   /* no lost file had a later entry */
    uint64_t last_in_holes; /* the highest index of the logged holes */
};

/* Call it every BACKUP_JUDGE_POLL_US. */
void backup_judge_poll(struct backup_judge *j);
/* Call it with each line that the backups of NODE log. */
void backup_judge_said(struct backup_judge *j, const struct group_node *node, const char *line);
/* True if the node with the turn reports damage, and the storage lost files again after the node had logged
 * that damage. A node makes only one backup for damage that does not end. */
bool backup_judge_excuses_damage(const struct backup_judge *j);
/* Reads the whole archive. */
void backup_judge_read_archive(struct backup_judge *j);

#endif
