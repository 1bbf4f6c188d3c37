/* chaos_kind: the kinds of faults that a schedule can have. A kind is a row of a table: how it is drawn, what
 * its line in a schedule has, and how it begins and ends. A caller may add tables of its own. */
#ifndef QUORATE_CLI_CHAOS_CHAOS_KIND_H
#define QUORATE_CLI_CHAOS_CHAOS_KIND_H

#include <stdint.h>

#include "base/error.h"

struct chaos_run;
struct chaos_fault;

/* The nodes that a kind is drawn for. */
enum chaos_aim {
    CHAOS_AIM_NODE,   /* mostly the leader, else a follower; now and then all, if it takes nothing */
    CHAOS_AIM_LINKS,  /* the same, and sometimes only the link to one peer */
    CHAOS_AIM_LEADER, /* always the leader */
    CHAOS_AIM_ALL,    /* always all nodes, so its line names none */
};

/* What the cluster loses while the fault lasts. A drawn schedule mostly leaves it a majority. */
enum chaos_takes {
    CHAOS_TAKES_NOTHING,
    CHAOS_TAKES_VOTE,    /* the node runs, but cannot help to commit */
    CHAOS_TAKES_PROCESS, /* no other fault begins on the node, and its exit is no failure */
};

enum chaos_amount {
    CHAOS_AMOUNT_NONE,
    CHAOS_AMOUNT_COUNT,
    CHAOS_AMOUNT_TIME,   /* milliseconds */
    CHAOS_AMOUNT_OFFSET, /* milliseconds, with either sign */
};

struct chaos_kind {
    const char *name;
    unsigned weight; /* how often it is drawn, relative to the others */
    enum chaos_aim aim;
    enum chaos_takes takes;
    uint64_t least_ms, most_ms; /* the range of its drawn duration; 0 if it has none */
    enum chaos_amount amount;
    uint64_t least, most; /* the range of its drawn amount */
    unsigned nodes_min;   /* smaller clusters do not get it */
    /* If true, the name is also a fault of the node. The runner keeps that in force while the fault lasts,
     * with the amount and the peer, also after a restart of the node. */
    bool is_in_node;

    /* Each function may be NULL. They run on the runner's thread, so they should not block for long. A
     * function that finds the cluster at fault calls chaos_run_fail(). */

    /* Returns false, and changes nothing, if the fault cannot begin now. The runner retries for a while. */
    bool (*begin)(struct chaos_run *r, struct chaos_fault *f);
    /* Polled until it returns true. Without it, a fault is over when f->is_due. */
    bool (*is_over)(struct chaos_run *r, struct chaos_fault *f);
    /* Afterwards, the runner starts each node that the fault has taken, unless it runs. */
    void (*end)(struct chaos_run *r, struct chaos_fault *f);
};

enum { CHAOS_KINDS_MAX = 64 };

struct chaos_kinds {
    unsigned count;
    const struct chaos_kind *kind[CHAOS_KINDS_MAX];
};

/* Adds the rows of TABLE, which is kept and ends with a NULL name. A row replaces one of the same name. */
void chaos_kinds_add(struct chaos_kinds *kinds, const struct chaos_kind *table);
/* Finds the kind NAME for a cluster of that many NODES. Errors: Q_INVALID, with the valid names. */
[[nodiscard]] int chaos_kinds_find(const struct chaos_kinds *kinds, const char *name, unsigned nodes,
                                   const struct chaos_kind **ret_kind, struct error *e);
/* Selects the kinds in ONLY, a list with commas. If ONLY is NULL, selects all that suit that many NODES.
 * Errors: as chaos_kinds_find(). */
[[nodiscard]] int chaos_kinds_select(const struct chaos_kinds *kinds, const char *only, unsigned nodes,
                                     struct chaos_kinds *ret_kinds, struct error *e);

#endif
