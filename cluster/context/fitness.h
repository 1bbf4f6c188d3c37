/* fitness: keeps leadership away from a node whose disk, clock or memory is worse than another voter's.
 *
 * Other modules find the reasons why this node is unfit to lead, and the node announces them. While a fitter
 * voter answers:
 *
 *   - As a leader, the node transfers leadership to that voter. If it cannot write, or has a wrong clock, it
 *     accepts no write meanwhile. Otherwise it first gives its open transactions time to end (handover.h).
 *   - As a follower, it does not campaign. If no other node is elected, because this node has entries that
 *     they lack, it campaigns, and transfers leadership when its log is replicated.
 *
 * Without a fitter voter it leads as usual. Leadership only moves to a lower sum of reasons, so it never
 * moves in a circle.
 *
 * FRAME_FITNESS, little-endian: u8 reasons, u32 disk_wait_ms, u8 lags, u64 memory_bytes, the table of
 * member_memory.h, u64 preferred_leader, u8 state and u8 connections of struct candidacy, u8 is_unsafe_guard,
 * u8 stops, u8 yields, blob zone (0.6.0 omits these four); further bytes are ignored. A node sends it on each
 * new connection, and after each change to the members that have sent one. A member counts as fit until its
 * first frame arrives.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_FITNESS_H
#define QUORATE_CLUSTER_CONTEXT_FITNESS_H

#include "cluster/context/context.h"
#include "cluster/context/member_memory.h"
#include "cluster/context/member_slots.h"

/* Bits. Of two sums, the higher one is worse. */
enum unfit_reason {
    UNFIT_DISK_SLOW = 1,
    UNFIT_DISK_NEARLY_FULL = 2, /* this and the next only while a majority has room */
    UNFIT_DISK_FULL = 4,
    UNFIT_CLOCK = 8,
    UNFIT_NO_MAJORITY = 16, /* it lacks a majority without the voters whose disks hang */
    UNFIT_DISK_HANGS = 32,
    UNFIT_FILES_MISSING = 64, /* see cluster/disk/file_watch.h */
    UNFIT_NO_MEMORY = 128,    /* see cluster/replica/memory_pressure.h */
};

/* Marks a member that lags, in the policy's view. It is no reason: it only ranks equally fit successors. */
enum { FITNESS_LAGS = 256 };

/* What a node that prefers itself as the leader announces (preference.h). An unknown state is not ready. */
enum candidacy_state { CANDIDACY_NOT_READY = 0, CANDIDACY_READY = 1, CANDIDACY_RESIGNED = 2 };
struct candidacy {
    uint8_t state;
    uint8_t connections; /* to other members */
};

struct member_fitness {
    unsigned reasons;
    uint32_t disk_wait_ms;     /* see cluster/disk/disk_watch.h */
    bool lags;                 /* true if it applies committed entries late */
    uint64_t preferred_leader; /* the option of another member; 0: none */
    struct candidacy candidacy;
    bool is_unsafe_guard;            /* see cluster/membership/bootstrap_guard.h */
    bool stops, yields;              /* see cluster/membership/departure.h */
    bool moves_votes;                /* of another member: false if it runs 0.6.0, which ignores YIELDS */
    char zone[REPLICA_ZONE_MAX + 1]; /* the option of another member */
};

/* The owner provides the memory, which starts zeroed, and sets the first two fields. */
struct fitness {
    struct context *context;
    uint64_t (*fitter_voter)(void *ctx); /* the next leader, if it is fitter than this node; else 0 */

    /* Read-only for other modules. */
    struct member_fitness own;
    uint64_t successor; /* the voter to which this node leaves leadership; 0: none */
    struct member_slots slots;
    struct member_fitness members[PEERS_MAX]; /* by slot: what they have announced last */
    struct member_memory memory;              /* the owner opens it */
    /* Private. */
    uint64_t changed_ms;    /* when the reasons last changed */
    uint64_t leaderless_ms; /* since when this node knows no leader; 0: it knows one */
    uint64_t transfer_term; /* of the last transfer, which began at TRANSFER_MS */
    uint64_t transfer_ms;
    uint64_t goal, goal_ms; /* a commit index, and since when this node knows it */
};

/* Sets or clears a reason of this node. */
void fitness_set(struct fitness *f, enum unfit_reason reason, bool applies);
void fitness_set_disk_wait(struct fitness *f, uint32_t ms);
void fitness_set_candidacy(struct fitness *f, struct candidacy candidacy);
void fitness_set_unsafe_guard(struct fitness *f, bool is_unsafe);
void fitness_set_departure(struct fitness *f, bool stops, bool yields);
void fitness_tick(struct fitness *f); /* call about every 50 ms */

/* The reasons of member ID, which may be this node. */
unsigned fitness_of(const struct fitness *f, uint64_t id);
/* What another member has announced; NULL if it has not, or is not connected. */
const struct member_fitness *fitness_announced(const struct fitness *f, uint64_t id);
/* As fitness_announced(), but ID may be this node. */
const struct member_fitness *fitness_member(const struct fitness *f, uint64_t id);
/* The zone of member ID, which may be this node; "" if it has none, or is not connected. Borrowed. */
const char *fitness_zone(const struct fitness *f, uint64_t id);
/* The worst of REASONS, which is not 0, as the end of a sentence: "its disk hangs". */
const char *fitness_explain(unsigned reasons);

static inline bool fitness_disk_hangs(const struct fitness *f)
{
    return (f->own.reasons & UNFIT_DISK_HANGS) != 0;
}

/* True if this node's disk hangs, and another node leads. */
bool fitness_is_left_behind(const struct fitness *f);

/* Sends this node's state to member ID, whose connection has come up. */
void fitness_up(struct fitness *f, uint64_t id);
/* Handles a FRAME_FITNESS. Errors: Q_CORRUPT. */
[[nodiscard]] int fitness_received(struct fitness *f, uint64_t from, const uint8_t *body, size_t n,
                                   struct error *e);

#endif
