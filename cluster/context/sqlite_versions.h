/* sqlite_versions: which SQLite each member runs, and which members may lead while they differ.
 *
 * Another SQLite can apply an entry with another result, and a node whose content differs from the majority's
 * is rebuilt. So while versions differ:
 *
 *   - Only a node with the leading version leads: that of most voters. At a tie it is that of most voters
 *     that are to stay voters, and then the older one. An absent voter counts with its last version.
 *   - If no such node is elected, because another one has entries that they lack, that one campaigns after
 *     all. It takes no writes, and transfers leadership when its log is replicated.
 *   - A leader of an older release knows none of this. A node with the leading version asks it to hand over.
 *     If it hands over to a node that may not lead, that node accepts, and transfers leadership on.
 *   - A write is answered when a majority has the same content after it (cluster/replica/confirmations.h).
 *   - A new cluster elects no leader.
 *
 * Each node sends its whole table on each new connection, and when a version in it changes: two nodes that
 * disagreed about an absent third could each leave the leadership to the other. Of two reports about a member
 * the one of its later start counts.
 *
 * The table is saved when it names another version than this node's. A member without a row, such as one of a
 * release that sends none, counts with this node's version. Before this node adopts a database of another
 * SQLite, those members get a row with that one.
 *
 * Table, little-endian: u8 version 1, then for each member u64 id, u64 number of its start (0: assumed, it
 * has not said so), u32 and u64 of its struct build_id. It is the body of FRAME_SQLITE. The file
 * DIR/sqlite-versions has it, and a u32 CRC32C of it; a damaged file counts as none.
 *
 * Threads: loop only. A change of a version blocks for a small write. */
#ifndef QUORATE_CLUSTER_CONTEXT_SQLITE_VERSIONS_H
#define QUORATE_CLUSTER_CONTEXT_SQLITE_VERSIONS_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/context/rpc.h"
#include "storage/sql/build.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct sqlite_versions {
    struct context *context;
    uint64_t (*next_leader)(void *ctx); /* 0: no other member can lead now */

    /* To be read. */
    struct metric gauge;
    /* Private. */
    struct build_id own;
    struct member_version {
        uint64_t id, boots; /* id 0: a free row */
        struct build_id build;
        bool heard; /* from the member itself, which is still connected */
    } rows[PEERS_MAX];
    bool unsaved;
    uint64_t connected_ms;   /* when the last member was connected */
    uint64_t leaderless_ms;  /* since when this node knows no leader; 0: it knows one */
    uint64_t transfer_ms;    /* when it last tried to transfer leadership, or asked for it */
    struct rpc_call request; /* for leadership */
    bool asks;               /* REQUEST waits for its reply */
    uint32_t logged;         /* checksum of the last description in the log */
};

/* Blocking: reads the file. Call when the members are known, before the database is opened. Errors: Q_NOMEM,
 * Q_IO. */
int sqlite_versions_open(struct sqlite_versions *v, struct error *e);
/* Decides whether this node leads. Call about every 50 ms. */
void sqlite_versions_tick(struct sqlite_versions *v);

/* The connection to member ID is up: sends the table. */
void sqlite_versions_up(struct sqlite_versions *v, uint64_t id);
/* A connection with member ID has ended: it may come back with another SQLite. */
void sqlite_versions_down(struct sqlite_versions *v, uint64_t id);
/* FRAME_SQLITE from member FROM. Errors: Q_CORRUPT; Q_MISMATCH a newer version of the table. */
int sqlite_versions_received(struct sqlite_versions *v, uint64_t from, const uint8_t *body, size_t n,
                             struct error *e);

/* Whether a majority may get other results than this node: a member has another SQLite, or too few voters
 * have said which one they have. */
bool sqlite_versions_may_differ(const struct sqlite_versions *v);
/* 0 if member ID may lead, else Q_CONFLICT. E may be NULL. */
int sqlite_versions_check_leader(const struct sqlite_versions *v, uint64_t id, struct error *e);
/* Whether this node's cluster is new, and does not begin; RET_WHY: "leader not found: ...". */
bool sqlite_versions_hold_back(const struct sqlite_versions *v, struct error *ret_why);
/* Whether versions differ. Then RET_TEXT says which member has which, and which may lead. */
bool sqlite_versions_describe(const struct sqlite_versions *v, char ret_text[ERROR_TEXT_MAX]);

#endif
