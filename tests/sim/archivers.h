/* archivers: each node of a group runs the product's backups and its archiver, into a shared store. This
 * module starts and frees them, and records what each node reports in its status and its log. It judges
 * nothing. */
#ifndef QUORATE_TESTS_SIM_ARCHIVERS_H
#define QUORATE_TESTS_SIM_ARCHIVERS_H

#include "backup/make/backups.h"
#include "tests/sim/group.h"
#include "tests/sim/shared_store.h"

struct archivers_node {
    struct archivers *all;
    struct group_node *node;
    struct backups *backups; /* NULL: none run */
    struct shared_mount mount;
};

struct archivers {
    /* Set by the caller. The rest begins as zeros. */
    struct group *group;
    struct shared_store *store;
    const char *dir;
    uint64_t every_ms, log_every_ms; /* backup-every, backup-log-every */
    unsigned keep;
    void (*said)(void *ctx, struct group_node *node, const char *line);
    void *ctx;

    struct archivers_node nodes[GROUP_MAX];
};

/* From quorate.backup in /status. */
struct archivers_status {
    bool has_turn, is_running, has_error, has_damage;
    uint64_t last_index, complete_ms; /* of the archive */
};

/* Call it several times a second: it starts the backups of the nodes that have started. */
void archivers_poll(struct archivers *a);
/* Call it before the replica of NODE is freed. */
void archivers_stop(struct archivers *a, const struct group_node *node);
/* Returns false if NODE runs no backups. */
bool archivers_status(const struct archivers *a, const struct group_node *node,
                      struct archivers_status *ret_status);

#endif
