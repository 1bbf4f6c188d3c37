/* archivers: each node of a group runs the product's archiver, into the directory of the vault. That
 * directory is away now and then. The archive must have the committed entries and no others, and each of its
 * holes must have been logged. */
#ifndef QUORATE_TESTS_SIM_ARCHIVERS_H
#define QUORATE_TESTS_SIM_ARCHIVERS_H

#include "backup/archiver.h"
#include "tests/sim/group.h"
#include "tests/sim/ledger.h"
#include "tests/sim/shared_store.h"

/* The caller sets the first part; the rest begins as zeros. */
struct archivers {
    struct group *group;
    const struct ledger *ledger;
    struct rng *rng;
    struct shared_store store;
    const char *dir;

    struct {
        struct archiver *archiver; /* NULL: none runs */
        uint64_t boots;
        struct shared_mount mount;
    } nodes[GROUP_MAX];
    uint64_t change_us; /* when the directory goes away, or comes back */
    struct buf holes;   /* the last index of each hole that was logged, as u64 */
};

/* Call several times a second: follows the starts and ends of the nodes. */
void archivers_poll(struct archivers *a);
/* Whether one of them wants a backup. */
bool archivers_want_backup(const struct archivers *a);
void archivers_note_backup(struct archivers *a, uint64_t index);
/* Reads the whole archive; returns the number of its entries. */
uint64_t archivers_check(struct archivers *a);
/* After the nodes have ended. */
void archivers_close(struct archivers *a);

#endif
