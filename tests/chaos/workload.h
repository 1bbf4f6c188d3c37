/* workload: connects the clients, the watch and the verdict to the product's runner. */
#ifndef QUORATE_TESTS_CHAOS_WORKLOAD_H
#define QUORATE_TESTS_CHAOS_WORKLOAD_H

#include "tests/chaos/network.h"
#include "tests/chaos/record.h"

/* The ctx of the run's configuration. */
struct workload {
    /* The caller sets these. */
    uint64_t seed;
    unsigned client_count;
    struct network *network; /* NULL: the nodes are on loopback */
    struct record record;
    /* From the start of the run on. */
    struct chaos_run *run;
    uint64_t tables_index; /* of the entry that has created the tables, or a later one */
    struct watch *watch;
    struct clients *clients;
};

extern const struct chaos_workload workload_functions;

#endif
