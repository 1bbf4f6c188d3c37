/* meta: the small durable state of a node: identity, term and vote, position of the snapshot, fence, and what
 * is known of its peers. It is saved before any message that depends on it is sent.
 *
 * File DIR/meta, two slots of META_SLOT_BYTES at offsets 0 and META_SLOT_BYTES. A save overwrites both, one
 * after the other, each durably, and reads them back: so one slot that goes bad later never takes the last
 * vote with it. The valid slot with the higher version counts; the other one is repaired first, so that one
 * is good at any time.
 *
 * Slot, little-endian:
 *    8 bytes  "QRTMETA3"
 *    u64      version: grows by one with each save
 *   16 bytes  cluster id
 *    u64      node id
 *    u64      incarnation: random, made with the directory, so a new directory has another one
 *    u64 u64  term, vote; vote 0: none in this term
 *    u64 u64  snapshot index, snapshot term
 *    u64      configuration index; 0 before the first compaction
 *    u32      configuration length (at most META_CONFIGURATION_MAX), bytes, as the consensus core encodes it
 *    u32      peers (at most META_PEERS_MAX), each u64 node id, u64 incarnation
 *    u64      boots: how often this incarnation was started, this time included
 *    META_MARKS u32: a random number for each of the last boots, that of boot B at B modulo META_MARKS
 *    u32      retired: 1 if this disk was found to be an old copy of its node's: it is not started any more
 *    u32      fence (enum meta_fence), u64 fence index: the database is not served
 *    for each peer, in the same order: u64 boots, u32 mark of that boot, u64 term, u64 index, u64 its term:
 *             the latest state seen of that peer. The entry is committed and was durable there, so the
 *             peer's log always has it, or has compacted it
 *    u32      flags. 1: first member, 2: begun, 4: removed, 8: superseded
 *   32 bytes  origin
 *    u64 u64  first index that the log keeps, term of the entry before it
 *    u32      installing (enum meta_installing), u64 u64 index and term of the snapshot
 *    u64 u64  minimum index and term for reads. Older releases ignore them, and write zeros
 *             zeros up to META_SLOT_BYTES - 4
 *    u32      CRC32C of all before it
 * "QRTMETA2" ends after the marks and entries seen of the peers, "QRTMETA1" after the peers' ids. Both are
 * read. Missing fields are 0, with two exceptions: flag 1 is set, and the log keeps no entry up
 * to the snapshot's index. The next save writes the newest format. A slot with a good checksum and another
 * magic is refused. So a program that knows only QRTMETA1 refuses a newer file, and cannot lose a fence that
 * it cannot see.
 *
 * Threads: loop only; meta_save() blocks for two small durable writes (terms change rarely). */
#ifndef QUORATE_RAFT_GLUE_LOG_META_H
#define QUORATE_RAFT_GLUE_LOG_META_H

#include "base/env.h"

enum { META_SLOT_BYTES = 8192, META_CONFIGURATION_MAX = 4096, META_PEERS_MAX = 64, META_MARKS = 32 };
enum { CLUSTER_ID_BYTES = 16, META_ORIGIN_BYTES = 32 };

/* For the operator of a node that has forgotten what it promised. ID: a text, or a conversion of printf(). */
#define META_REPLACE(id)                                                                                     \
    "keep its directory, which may be the last copy of some data, and replace it: quorate setup DIR "        \
    "--replace " id ", or quorated --join HOST:PORT --replace " id " --dir NEW"
#define META_REPLACE_IT META_REPLACE("ID")
/* Where two directories claim one id. */
#define META_KEEP_BOTH "Delete neither: one may be the last copy of older data (docs/run/recovery.md)"
/* The same where the node itself may be well, and this a copy that was started beside it. Takes its id twice.
 */
#define META_OLD_COPY                                                                                        \
    "it must not vote any more. If that node runs elsewhere, leave that one alone. If not, put its newest "  \
    "disk back, or " META_REPLACE("%" PRIu64)

/* Why the database of this node is not served any more, at the index where it was found wrong. The numbers
 * are on disk. */
enum meta_fence {
    META_NO_FENCE = 0,
    META_FENCE_MAJORITY = 1, /* a majority of the members has another digest there */
    META_FENCE_LEADER = 2,   /* the leader has another digest, and it is not known yet which is right */
    META_FENCE_SCAN = 3,     /* a scan found content that its own digest does not name */
    META_FENCE_PAGE = 4,     /* it cannot be read: a page fails its checksum, or worse */
    /* The others have lost entries that were applied here. On disk it is META_FENCE_LEADER, which older
     * releases know, with HISTORY_BIT in the index. */
    META_FENCE_HISTORY,
};

/* A snapshot that is taking the database's place. The numbers are on disk. */
enum meta_installing {
    META_NOT_INSTALLING = 0,
    META_INSTALLING_LOG = 1,      /* and the log begins anew behind it: it is the snapshot named above */
    META_INSTALLING_DATABASE = 2, /* and the log stays, from the first index that it keeps on */
};

/* The most that is known of one life of a node: see consensus_describe(). */
struct meta_peer {
    uint64_t id, incarnation;
    uint64_t boots;
    uint32_t mark; /* of that boot */
    uint64_t term, durable_index, durable_term;
};

struct meta_state {
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint64_t node_id, incarnation;
    uint64_t term, vote;
    uint64_t snapshot_index, snapshot_term, configuration_index;
    uint32_t configuration_len;
    uint8_t configuration[META_CONFIGURATION_MAX];
    uint32_t peers;
    struct meta_peer peer[META_PEERS_MAX];
    uint64_t boots;
    uint32_t marks[META_MARKS];
    bool retired;
    enum meta_fence fence;
    uint64_t fence_index;
    bool founder; /* began with the first configuration; else it came to a cluster that existed */
    bool begun;   /* no founder: its log has held an entry durably, so an empty one is a lost one */
    bool removed; /* from its cluster: it takes part in nothing any more */
    /* A member remembers an earlier directory of this node. This one is new, and takes no part: see
     * bootstrap.h. */
    bool superseded;
    uint8_t origin[META_ORIGIN_BYTES]; /* what its cluster was restored from; zeros */
    uint64_t log_first, log_before_term;
    enum meta_installing installing;
    uint64_t installing_index, installing_term;
    uint64_t min_read_index, min_read_term; /* see consensus_set_min_read() */
};

struct meta;

/* Blocking. Opens the file and reads the state. A slot that is damaged, or behind, is repaired from the
 * other. Errors: Q_NOT_FOUND there is no file; Q_CORRUPT both slots are damaged (the node must not vote any
 * more: it has to be replaced as a new member); Q_MISMATCH unknown format; Q_IO. */
int meta_open(struct env *env, const char *dir, struct meta **ret_meta, struct error *e);
/* The same, but nothing is repaired and the file is left alone. */
int meta_read(struct env *env, const char *dir, struct meta_state *ret_state, struct error *e);
/* Blocking. Makes the file, both slots and its directory entry durable. Errors: Q_CONFLICT it exists; Q_IO,
 * Q_NO_SPACE. */
int meta_create(struct env *env, const char *dir, const struct meta_state *state, struct meta **ret_meta,
                struct error *e);
void meta_close(struct meta *m); /* NULL is fine */

/* The current state; change it through meta_save() only. */
const struct meta_state *meta_state(const struct meta *m);
/* Makes STATE durable, with what was observed of the peers; on return it is the current one. An error is
 * final, as in all that save: the caller stops the process. */
int meta_save(struct meta *m, const struct meta_state *state, struct error *e);

/* What this node observes of the other members: start count, term and durable entries. They use it to tell a
 * member that its disk is an old copy. */
/* With what is not saved yet. NULL: never met. */
const struct meta_peer *meta_find_peer(const struct meta *m, uint64_t id);
/* Raises what is known of SEEN->id to what SEEN says; it is durable with the next save. Zeros say nothing;
 * the incarnation is not looked at. */
void meta_observe(struct meta *m, const struct meta_peer *seen);
/* Saves what was observed since the last save, if there is something. */
int meta_save_observed(struct meta *m, struct error *e);
/* Makes durable that member ID has the directory INCARNATION. Errors: Q_CONFLICT it has another one;
 * Q_TOO_BIG there is no place; those of a save. */
int meta_admit(struct meta *m, uint64_t id, uint64_t incarnation, struct error *e);
/* Drops what is known of ID, durably. */
int meta_forget(struct meta *m, uint64_t id, struct error *e);

#endif
