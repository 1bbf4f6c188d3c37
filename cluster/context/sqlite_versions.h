/* sqlite_versions: which SQLite each member runs, and which members may lead while they differ.
 *
 * Another SQLite can apply an entry with another result, and a node whose content differs from the majority's
 * is rebuilt. So while versions differ:
 *
 *   - Only a node with the leading version leads. That is the version of most voters. At a tie it is the
 *     version of most voters that will remain voters, and then the older version. An absent voter counts with
 *     its last known version.
 *   - If no such node is elected, because another node has entries that they lack, the other node campaigns.
 *     It accepts no writes, and transfers leadership when its log is replicated.
 *   - A write is answered when a majority has the same content after it (cluster/replica/confirmations.h).
 *   - A new cluster elects no leader.
 *
 * A node with the pinned SQLite reports the SQLite that its database has now, and also the pinned one. Once
 * all members have reported the same pinned one, the leader's entries name it, and each database changes to
 * it there (storage/engine/sqlite_choice.h). Members that have not applied that entry yet do not differ. The
 * first batch of a cluster names it unless a member is known to lack it.
 *
 * Each node sends its whole table on each new connection, and when a version in it changes. Otherwise two
 * nodes that disagree about an absent third node could each leave the leadership to the other. Of two reports
 * about a member, the report from the member's later start counts.
 *
 * The table is saved when it names another version than this node's. A member without a row counts with this
 * node's version. Before this node adopts a database of another SQLite, such members get a row with that
 * SQLite.
 *
 * Table, little-endian: u8 version 1, then for each member u64 id, u64 number of its start (0: the version is
 * assumed, not reported), u32 and u64 of its struct build_id. The table is the body of FRAME_SQLITE; there, a
 * row with id 0 has the sender's pinned SQLite, and in place of the number of a start 1 if its disk has room
 * for the change. The file DIR/sqlite-versions has the table and its u32 CRC32C; a damaged file is treated as
 * missing.
 *
 * Threads: loop only. A change of a version blocks for a small write. */
#ifndef QUORATE_CLUSTER_CONTEXT_SQLITE_VERSIONS_H
#define QUORATE_CLUSTER_CONTEXT_SQLITE_VERSIONS_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/context/member_slots.h"
#include "storage/sql/build.h"

enum { SQLITE_GAUGE_DIFFERS, SQLITE_GAUGE_PINNED, SQLITE_GAUGE_KEPT, SQLITE_GAUGES };

/* The owner provides the memory, which starts zeroed, and sets the first two fields. */
struct sqlite_versions {
    struct context *context;
    uint64_t (*next_leader)(void *ctx); /* 0: no other member can lead now */

    /* Read-only for other modules. */
    struct metric gauges[SQLITE_GAUGES];
    /* Private. */
    struct build_id own, pinned; /* PINNED is zero in a build without one */
    enum which_sqlite which;     /* of OWN */
    struct member_slots slots;
    struct member_version {
        uint64_t id, boots;
        struct build_id build;
        bool heard;      /* true if the member reported it, and is still connected */
        bool has_pinned; /* true if its last report named PINNED */
        bool has_room;   /* for the change to it */
    } rows[PEERS_MAX];   /* by slot */
    bool lacks_room;     /* for the change to PINNED */
    bool may_change; /* true if the first batch may give each member the SQLite of its system, unreported */
    enum { FIRST_BATCH_UNSEEN, FIRST_BATCH_PINNED, FIRST_BATCH_OTHER } first_batch; /* its SQLite */
    bool unsaved, has_file;
    uint64_t connected_ms;  /* when the last member was connected */
    uint64_t leaderless_ms; /* since when this node knows no leader; 0: it knows one */
    uint64_t transfer_ms;   /* when this node last began a leadership transfer */
    uint32_t logged;        /* checksum of the last description in the log */
};

/* Blocking: reads the file. Call when the members are known, before the database is opened. Errors: Q_NOMEM,
 * Q_IO. */
[[nodiscard]] int sqlite_versions_open(struct sqlite_versions *v, struct error *e);
/* Writes the file again, if there has been one. Errors: those of the disk. */
[[nodiscard]] int sqlite_versions_rewrite(struct sqlite_versions *v, struct error *e);
/* Takes this node's version from its store, and tells the members of a change. Call it when the store is
 * open, and before the conditions of writes are computed. ROOM: the bytes that writes may take on the disk.
 */
void sqlite_versions_follow_store(struct sqlite_versions *v, uint64_t room);
/* Decides whether this node may lead, and begins a transfer. Call it about every 50 ms. */
void sqlite_versions_tick(struct sqlite_versions *v);

/* Sends the table to member ID, whose connection has come up. */
void sqlite_versions_up(struct sqlite_versions *v, uint64_t id);
/* Reports that a connection with member ID has ended. The member may come back with another SQLite. */
void sqlite_versions_down(struct sqlite_versions *v, uint64_t id);
/* Handles a FRAME_SQLITE from member FROM. Errors: Q_CORRUPT, Q_MISMATCH (the table has another format). */
[[nodiscard]] int sqlite_versions_received(struct sqlite_versions *v, uint64_t from, const uint8_t *body,
                                           size_t n, struct error *e);

/* Returns the pinned SQLite that the next entry names, as in struct batch. */
uint8_t sqlite_versions_pinned(const struct sqlite_versions *v);
/* True if this node runs the pinned SQLite, and its log still begins with the cluster's first entries, which
 * ran on another SQLite. A new member may lack that one, so it must get a snapshot in their place. */
bool sqlite_versions_has_old_log(struct sqlite_versions *v);
/* True if a majority may get other results than this node: a member has another SQLite, or too few voters
 * have reported their version. */
bool sqlite_versions_may_differ(const struct sqlite_versions *v);
/* Returns 0 if member ID may lead, else Q_CONFLICT. E may be NULL. */
[[nodiscard]] int sqlite_versions_check_leader(const struct sqlite_versions *v, uint64_t id, struct error *e);
/* True if the cluster is new, and does not begin because versions differ. RET_WHY then gets "leader not
 * found: ...". */
bool sqlite_versions_block_bootstrap(const struct sqlite_versions *v, struct error *ret_why);
/* True if versions differ in a cluster that has begun. RET_TEXT then lists the version of each member, and
 * the leading version. */
bool sqlite_versions_describe(const struct sqlite_versions *v, char ret_text[ERROR_TEXT_MAX]);

#endif
