/* long_judge: what the clients of long writes have learned, and what must follow from it.
 *
 * Each long write has a number, and leaves it in the database: as a row of heavy_log, together with an update
 * of all rows of heavy, or as the name of an index. A read returns all numbers. The rules:
 *   - Once any node could show an index or has shown a write, a linearizable read that begins later has it.
 *   - No node applies an entry that its leader's reads lack, until a later term has a leader.
 *   - A write that was refused is in no read. None is done twice or in part.
 *   - A write that the operator has ended is in no read, unless a later leader may have got a repeat.
 *   - While the cluster is calm, no read takes longer than LONG_JUDGE_READ_MS.
 * The cluster is calm until the first fault, handover or election. life.h demands that held entries are
 * applied in the end. */
#ifndef QUORATE_TESTS_SIM_LONG_JUDGE_H
#define QUORATE_TESTS_SIM_LONG_JUDGE_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"
#include "tests/sim/swarm.h"

enum { LONG_JUDGE_WRITES = 200, LONG_JUDGE_ROWS = 100, LONG_JUDGE_READ_MS = 500 };

/* Its first row is the sum of all updates. The number of an index is negated. */
#define LONG_JUDGE_READ                                                                                      \
    "SELECT sum(times) FROM heavy UNION ALL SELECT number FROM heavy_log UNION ALL"                          \
    " SELECT -substr(name, 13) FROM sqlite_schema WHERE name GLOB 'heavy_index_*'"

enum long_fate { LONG_FATE_UNKNOWN, LONG_FATE_DONE, LONG_FATE_NOTHING };

/* What was known at some moment. */
struct long_facts {
    uint64_t index;
    uint8_t fate[LONG_JUDGE_WRITES + 1]; /* enum long_fate, by number */
};

struct long_judge {
    struct group *group;
    struct coverage *coverage;
    const struct swarm *swarm;
    bool is_stopped;   /* the clients begin no further write */
    uint64_t ready_us; /* when the tables were made; 0: not yet */
    unsigned writing;  /* long writes that are under way */
    struct long_facts known;

    /* Private. */
    uint64_t first_term;       /* at READY_US */
    uint64_t last_term;        /* the highest in which a node has led */
    uint64_t last_logged_term; /* the highest of any entry */
    uint64_t ended_in_term[LONG_JUDGE_WRITES + 1];
    bool changes_leader;
    bool leader_applied_twice; /* in a key rotation, which does not hand over; reads may wait then */
    struct long_node {
        uint64_t boots, held, held_in_term;
        bool is_applying, hides;
    } nodes[GROUP_MAX];
};

/* A request of a client to one node. */
struct long_call {
    struct group_node *node; /* NULL: none is under way */
    uint64_t boots, began_us;
};

/* All are kept. */
void long_judge_init(struct long_judge *j, struct group *g, struct coverage *coverage,
                     const struct swarm *swarm);
/* Call it after each event. */
void long_judge_look(struct long_judge *j);
bool long_judge_is_calm(const struct long_judge *j);
/* Records what a client was told about the write NUMBER. */
void long_judge_tell(struct long_judge *j, unsigned number, enum long_fate fate);
/* Records that the operator has ended the write NUMBER, at the leader of TERM. */
void long_judge_tell_ended(struct long_judge *j, unsigned number, uint64_t term);
/* Judges the answer of a read, which reflects INDEX. BEFORE was known when a linearizable read began, and is
 * NULL for another read. ITEMS is the result of LONG_JUDGE_READ, or empty. */
void long_judge_read(struct long_judge *j, const struct long_facts *before, uint64_t index,
                     struct cursor items);

struct long_call long_call_begin(struct group_node *node);
/* True if the call is under way. Forgets it if its node has gone down, because it gets no answer then. */
bool long_call_waits(struct long_call *call);

#endif
