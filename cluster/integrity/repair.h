/* repair: a node whose log is damaged, until the log is whole again; and what it needs of the others. The
 * lost entries come from other members. Entries that no member has any more are skipped if the database
 * durably has what they did; else the node needs a snapshot. It does not know how a log is made whole of
 * entries (raft_glue/repair/log_repair.h, which also says what may be believed).
 *
 * Frame bodies, little-endian.
 *     Question:  u64 session, u64 number, u64 from, u64 to, u64 term of TO (0: unknown)
 *     Answer:    u64 session, u64 number, u8 verdict (enum repair_verdict),
 *                u64 first index of the source's log, u64 term of its entry FROM - 1 (0: unknown),
 *                u32 n, then n times: u64 term, u8 type, blob payload.
 *                Only ENTRIES and COMMITTED have n > 0: the entries from FROM on, at most to TO.
 *                COMPACTED goes on with what stands for them (consensus_compaction()): u64 index, u64 term,
 *                u64 configuration index, blob configuration.
 * Session and number are the head of every request (rpc.h).
 *
 * One question is under way at a time. A member that does not have the entries, or does not answer in time,
 * is followed by the next one. When none has them, all are asked again every REPAIR_AGAIN_MS, in turn for
 * the whole hole and for its beginning alone: members that are damaged themselves may have no run as long as
 * that.
 *
 * A member that runs gives what its log has, or what is committed. One that recovers itself gives only runs
 * that are good and end in the wanted term; of what is committed it knows nothing any more.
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
    REPAIR_ANSWER_MS = 1000,           /* for an answer; then the next member is asked */
    REPAIR_ANSWER_BYTES = 1024 * 1024, /* of payload, beyond which no further entry goes into an answer */
    REPAIR_ANSWER_ENTRIES = 1024,
    REPAIR_CONFIGURATION_MAX = META_CONFIGURATION_MAX + 64,
    REPAIR_COUNTERS = 3,
};

enum repair_verdict {
    REPAIR_ENTRIES = 1,   /* of a log that has, or had, the entry TO in the wanted term */
    REPAIR_COMMITTED = 2, /* committed entries */
    REPAIR_NOT_HERE = 3,
    REPAIR_COMPACTED = 4, /* FROM is below the first index of the log */
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct repair {
    struct context *context;
    int (*run)(void *ctx, struct error *e); /* the log is whole: starts consensus */

    /* To be read. */
    struct log_report report; /* what the log was opened with */
    /* Both end when a snapshot has come. */
    bool needs_snapshot; /* the others have compacted what is lost, and this database lacks it */
    bool logged;         /* that no connected member has the lost entries */
    /* Private. */
    struct { /* the log is to begin behind SNAPSHOT, once the database is durable up to there */
        struct env_work work;
        struct consensus_snapshot snapshot;
        uint8_t configuration[MANIFEST_CONFIGURATION_MAX];
        uint64_t durable;
        bool busy;
        int rc;
        struct error error;
    } skip;
    struct rpc_head last;              /* of a question */
    uint64_t asked;                    /* the member that was asked, 0: none */
    uint64_t deadline_ms;              /* for its answer, or when to begin the next round */
    unsigned next;                     /* place in the list of members */
    unsigned declined;                 /* members that were asked in this round and could not help */
    struct consensus_snapshot offered; /* as a member said in this round; index 0: none has compacted it */
    uint8_t configuration[REPAIR_CONFIGURATION_MAX]; /* of OFFERED */
    unsigned rounds;                                 /* in a row in which no member could */
    bool narrow;                                     /* ask for the beginning of the hole alone */
    struct log_want question;                        /* as it was asked */
    struct buf body;                                 /* freed by the owner */
    struct metric counters[REPAIR_COUNTERS];
    struct log_entry entries[REPAIR_ANSWER_ENTRIES];
};

void repair_init(struct repair *r);
void repair_opened(struct repair *r, const struct log_report *report);
/* The callback recovering() of consensus. */
void repair_recovering(void *ctx);

/* Asks if something is wanted and no member is being asked. Call when consensus_wanted() may have changed,
 * and about every 50 ms. */
void repair_poll(struct repair *r);
/* A member is reached: if no other is being asked, it is. */
void repair_up(struct repair *r);
/* A frame of one of the two types came. A body that does not decode, or that contradicts what is wanted, is
 * dropped: Q_CORRUPT and others of log_repair_add(). */
int repair_received(struct repair *r, uint64_t from, uint8_t type, const uint8_t *body, size_t n,
                    struct error *e);

#endif
