/* repair: fetches the lost entries of a damaged log from other members, and answers such requests. Entries
 * that no member has any more are skipped if the database has applied them durably; otherwise the node needs
 * a snapshot. raft_glue/repair/log_repair.h builds the new log, and defines which entries can be trusted.
 *
 * Frame bodies, little-endian.
 *     Question:  u64 session, u64 number, u64 from, u64 to, u64 term of TO (0: unknown)
 *     Answer:    u64 session, u64 number, u8 verdict (enum repair_verdict),
 *                u64 first index of the source's log, u64 term of its entry FROM - 1 (0: unknown),
 *                u32 n, then n times: u64 term, u8 type, blob payload.
 *                Only ENTRIES and COMMITTED have n > 0: the entries from FROM on, at most to TO.
 *                COMPACTED is followed by the snapshot position (compaction_last()):
 *                u64 index, u64 term, u64 configuration index, blob configuration.
 * Session and number are the head of every request (rpc.h).
 *
 * One question is pending at a time. If a member lacks the entries or does not answer in time, the next
 * member is asked. If no member has them, all are asked again every REPAIR_AGAIN_MS. These rounds ask
 * alternately for the whole hole and for its beginning only, because members with damaged logs may have only
 * a part of it.
 *
 * A healthy member sends entries that match the wanted term, or that are committed. A member that is
 * repairing its own log does not know its commit index, so it sends only undamaged runs that end in the
 * wanted term.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_INTEGRITY_REPAIR_H
#define QUORATE_CLUSTER_INTEGRITY_REPAIR_H

#include "cluster/context/context.h"
#include "cluster/context/rpc.h"
#include "cluster/directory/members.h"
#include "raft_glue/applier.h"
#include "raft_glue/member/consensus.h"
#include "snapshots/chunks/manifest.h"

enum {
    REPAIR_AGAIN_MS = 1000,
    REPAIR_ANSWER_MS = 1000,           /* timeout of an answer; then the next member is asked */
    REPAIR_ANSWER_BYTES = 1024 * 1024, /* payload limit of an answer with several entries */
    REPAIR_ANSWER_ENTRIES = 1024,
    REPAIR_CONFIGURATION_MAX = META_CONFIGURATION_MAX + 64,
    REPAIR_COUNTERS = 3,
};

enum repair_verdict {
    REPAIR_ENTRIES = 1,   /* entries of a log that has, or had, the entry TO in the wanted term */
    REPAIR_COMMITTED = 2, /* committed entries */
    REPAIR_NOT_HERE = 3,
    REPAIR_COMPACTED = 4, /* FROM is below the first index of the log */
};

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct repair {
    struct context *context;
    int (*run)(void *ctx, struct error *e); /* starts consensus once the log is repaired */

    /* Read-only for other modules. */
    struct log_report report; /* the state of the log when it was opened */
    /* The installer clears both fields after it has installed a snapshot. */
    bool needs_snapshot; /* true if the lost entries are compacted elsewhere, and not applied here */
    bool logged;         /* true if log_repair_waits was logged */
    /* Private. */
    struct { /* restarts the log after SNAPSHOT, once the database is durable up to that index */
        struct env_work work;
        struct consensus_snapshot snapshot;
        uint8_t configuration[MANIFEST_CONFIGURATION_MAX];
        uint64_t durable;
        bool busy;
        int rv;
        struct error error;
    } skip;
    struct rpc_head last;              /* of the last question */
    uint64_t asked;                    /* the member that was asked, 0: none */
    uint64_t deadline_ms;              /* for the answer, or the start of the next round */
    unsigned next;                     /* position in the member list */
    unsigned declined;                 /* members that were asked in this round and could not help */
    struct consensus_snapshot offered; /* lowest compaction reported in this round; index 0: none */
    uint8_t configuration[REPAIR_CONFIGURATION_MAX]; /* of OFFERED */
    unsigned rounds;                                 /* consecutive rounds in which no member could help */
    bool narrow;                                     /* true: ask only for the beginning of the hole */
    struct log_want question;                        /* the last question */
    struct buf body;                                 /* freed by the owner */
    struct metric counters[REPAIR_COUNTERS];
    struct log_entry entries[REPAIR_ANSWER_ENTRIES];
};

void repair_init(struct repair *r);
void repair_opened(struct repair *r, const struct log_report *report);
/* The callback recovering() of consensus. */
void repair_recovering(void *ctx);

/* Sends a question if entries are missing and no question is pending. Call it when log_recovery_wanted() may
 * have changed, and about every 50 ms. */
void repair_poll(struct repair *r);
/* Call it when a member connects. Starts a new round at once, unless a question is pending. */
void repair_up(struct repair *r);
/* Handles a question or an answer. A body that does not decode, or that contradicts the question, is dropped.
 * Errors: Q_CORRUPT, and those of log_repair_add(). */
[[nodiscard]] int repair_received(struct repair *r, uint64_t from, uint8_t type, const uint8_t *body,
                                  size_t n, struct error *e);

#endif
