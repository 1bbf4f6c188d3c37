/* capacity: whether the disks of a majority have room for writes. While its own disk is full (space.h), a
 * node tells the others so once a second (FRAME_SPACE: u8 1 if full, u64 bytes that deletes may take). A
 * leader refuses writes then, and transfers leadership to a member that has room. Reads, votes and forwarding
 * go on, and what was accepted before waits for room.
 *
 * Deletes go on in what the ballast gave up: the leader tries them (trials.h), and takes those that leave the
 * reserve, half of the space that writes need: a committed entry must always find room to be applied. So that
 * a DROP TABLE needs little, SQLite does not overwrite the pages that it frees then.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DISK_CAPACITY_H
#define QUORATE_CLUSTER_DISK_CAPACITY_H

#include "cluster/context/context.h"
#include "cluster/directory/members.h"
#include "cluster/disk/space.h"
#include "raft_glue/batcher.h"
#include "storage/engine/store.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct capacity {
    struct context *context;
    struct space *space;
    uint64_t (*next_leader)(void *ctx); /* to which this node would transfer leadership; 0: none */

    /* Private. */
    uint64_t told_ms; /* when the members were last told of this node's disk */
    struct {
        uint64_t id, until_ms, room;
    } full[PEERS_MAX]; /* members whose disk is full, as they said, for so long; ROOM: for deletes */
};

void capacity_tick(struct capacity *c); /* about every 50 ms */
/* space->full has changed: tells the operator and the members. */
void capacity_changed(void *ctx);
void capacity_up(struct capacity *c, uint64_t id); /* member ID has connected */
/* FRAME_SPACE. Errors: Q_CORRUPT. */
int capacity_received(struct capacity *c, uint64_t from, const uint8_t *body, size_t n, struct error *e);

bool capacity_member_is_full(const struct capacity *c, uint64_t id);
/* As struct batcher_config's refuses(): 0 or Q_NO_SPACE; COMMAND NULL: any write. */
int capacity_refuses(void *ctx, const struct batcher_command *command, struct error *e);
/* Bytes that one write may take; RET_FULL: only deletes are allowed. */
uint64_t capacity_for_write(void *ctx, bool *ret_full);
/* Bytes of the disk that a copy of the database has to leave free. On a full disk no writes need them, and a
 * copy that an operator requests (SAVES), to save the data, may take what the ballast gave up. */
uint64_t capacity_spare_bytes(const struct capacity *c, bool saves);

#endif
