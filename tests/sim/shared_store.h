/* shared_store: the disk of one machine as a file server for the others. It may be away, slow, or hang.
 * A call takes effect at once, so the caller's machine never ends in the middle of one. Its time is added to
 * the piece of work that makes it. */
#ifndef QUORATE_TESTS_SIM_SHARED_STORE_H
#define QUORATE_TESTS_SIM_SHARED_STORE_H

#include "base/env_layer.h"
#include "tests/lib/sim.h"

struct shared_store {
    struct sim_node *machine; /* switched on */
    bool away;                /* each call with a path fails with Q_IO */
    struct sim *sim;          /* NULL: calls take no time */
    uint64_t delay_us;        /* of each call with a path */
    uint64_t hangs_until_us;  /* no call returns earlier */
    uint64_t last_answer_us;  /* read-only: when the last delayed call returns */
    struct sim_node *holder;  /* private: it took the only lock last */
};

/* Work that a dead process has left may use it until sim_free(). */
struct shared_mount {
    struct env_layer layer;
    struct shared_store *store;
    struct sim_node *client;
    uint64_t answer_us; /* when its last delayed call returns */
};

/* The files of STORE for CLIENT, which is switched on. The store's machine may start again meanwhile. */
struct env *shared_store_mount(struct shared_mount *m, struct shared_store *store, struct sim_node *client);
/* True while a client holds the lock. */
bool shared_store_is_locked(const struct shared_store *store);

#endif
