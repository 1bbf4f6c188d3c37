/* long_writers: clients that send writes with slow statements (slow_statements.h) to any node: single
 * requests, dry runs, changes of the schema, and migrations in open transactions. Some are patient, and some
 * leave before their answer. No request is repeated. The account of a write is its number in long_judge.h.
 *
 * In a calm cluster with the default limits, a migration without a timeout must keep the write lock. */
#ifndef QUORATE_TESTS_SIM_LONG_WRITERS_H
#define QUORATE_TESTS_SIM_LONG_WRITERS_H

#include "base/rng.h"
#include "cluster/streams/stream_request.h"
#include "tests/sim/long_judge.h"

enum { LONG_WRITERS = 2 };

struct long_writer {
    struct long_writers *all;
    struct rng rng;
    uint64_t due_us; /* of its next act */
    struct long_call call;

    /* Of its write. */
    const struct long_kind *kind; /* NULL: it has none */
    unsigned number, takes_ms;
    char account[16];
    bool is_patient;
    uint64_t timeout_ms, began_us;
    uint64_t leaves_us; /* when the client leaves */
    unsigned step;      /* on a stream: the statement that is sent next, or now */
    struct stream stream;

    struct replica_request request;
    struct buf command;
    struct stream_request on_stream;
    struct steps steps;
};

struct long_writers {
    struct long_judge *judge; /* NULL: they were not started */
    unsigned numbers;         /* that were used */
    struct long_writer writer[LONG_WRITERS];
};

/* JUDGE is kept. The other functions also accept zeroed WRITERS. */
void long_writers_start(struct long_writers *writers, struct long_judge *judge);
/* True if no write is under way. */
bool long_writers_idle(const struct long_writers *writers);
/* Call it after all machines are off. */
void long_writers_close(struct long_writers *writers);

#endif
