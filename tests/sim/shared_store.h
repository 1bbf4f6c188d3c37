/* shared_store: the disk of one machine as a file server for the others. It may be away.
 * A call takes no time, so the machine of the caller never ends in the middle of one. */
#ifndef QUORATE_TESTS_SIM_SHARED_STORE_H
#define QUORATE_TESTS_SIM_SHARED_STORE_H

#include "base/env_layer.h"
#include "tests/lib/sim.h"

struct shared_store {
    struct sim_node *machine; /* switched on */
    bool away;                /* each call with a path fails with Q_IO */
    struct sim_node *holder;  /* private: it took the only lock last */
};

/* Work that a dead process has left may use it until sim_free(). */
struct shared_mount {
    struct env_layer layer;
    struct shared_store *store;
    struct sim_node *client;
};

/* The files of STORE for CLIENT, which is switched on. The store's machine may start again meanwhile. */
struct env *shared_store_mount(struct shared_mount *m, struct shared_store *store, struct sim_node *client);

#endif
