/* restores: lists the moments that the storage of the backups offers, as `quorate backup list` does, and
 * restores them on a machine of its own. The restored rows must have the digest that the ledger has for that
 * index, and a cluster of one node that is made of them must lead. */
#ifndef QUORATE_TESTS_SIM_RESTORES_H
#define QUORATE_TESTS_SIM_RESTORES_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"
#include "tests/sim/ledger.h"

#define RESTORES_BACKUP_DIR "/backups"

struct restores {
    /* Set by the caller, and kept. The rest begins as zeros. */
    struct group *group;
    struct ledger *ledger;
    struct coverage *coverage;
    struct rng *rng;
    struct sim_node *storage, *lab; /* switched on; switched off */
    /* Read-only. */
    struct replica *restored; /* NULL: no restored node runs */
    /* Private. */
    uint64_t restored_index, deadline_us;
};

/* Indexes that the listing calls restorable; 0: none. */
struct restores_reach {
    uint64_t oldest_backup, backup, moment; /* the last two are the newest ones */
    bool has_folder; /* the nodes took the directory for another history's, and made a folder in it */
};
struct restores_reach restores_reach(const struct restores *r);

/* Restores the newest listed moment, or with ANY a random one. Does nothing if none is listed. No restored
 * node may be running. */
void restores_begin(struct restores *r, bool any);
/* Restores the rows of each backup, and of the last moment that begins with it, so each listed entry is
 * replayed. Some seeds also restore each of the first 100 moments after a backup. No restored node may be
 * running. */
void restores_try_all(struct restores *r);
/* Call it several times a second. It ends the restored node when that leads. */
void restores_poll(struct restores *r);
void restores_close(struct restores *r);

#endif
