/* long_readers: clients that read at any node, and most often while a long write runs or is applied. They
 * read at each level but strong, in read-only transactions, and as a feed or a dump begins: with a request
 * for only the index. long_judge.h judges the answers. */
#ifndef QUORATE_TESTS_SIM_LONG_READERS_H
#define QUORATE_TESTS_SIM_LONG_READERS_H

#include "base/rng.h"
#include "cluster/streams/stream_request.h"
#include "tests/sim/long_judge.h"

enum { LONG_READERS = 4 };

enum long_read {
    LONG_READ_NONE,
    LONG_READ_WEAK,
    LONG_READ_LINEARIZABLE,
    LONG_READ_TRANSACTION,
    LONG_READ_INDEX
};

struct long_reader {
    struct long_judge *judge; /* NULL: it was not started */
    struct rng rng;
    struct long_call call;
    enum long_read kind;
    struct long_facts before;
    uint64_t committed_long; /* the long entry that the leader had committed and not applied then; or 0 */
    bool is_last, is_done;   /* its read began after the stop; such a read was judged */
    struct replica_request request;
    struct buf command;
    struct stream_request on_stream;
    struct steps steps;
};

struct long_readers {
    struct long_reader reader[LONG_READERS];
};

/* JUDGE is kept. The other functions also accept zeroed READERS. */
void long_readers_start(struct long_readers *readers, struct long_judge *judge);
/* True if the judge is stopped, and each reader has judged a last read. */
bool long_readers_idle(const struct long_readers *readers);
/* Call it after all machines are off. */
void long_readers_close(struct long_readers *readers);

#endif
