/* capacity: decides whether the disks of a majority have room for writes. While its own disk is full
 * (space.h), a node announces that once a second (FRAME_SPACE: u8 1 if full, u64 bytes that deletes may use).
 * If a majority has room, a node with a full or nearly full disk is unfit to lead
 * (cluster/context/fitness.h), and refuses no write until another node has taken over. Otherwise the leader
 * refuses writes. Reads, votes and forwarding continue, and writes that were accepted earlier wait for room.
 *
 * Deletes continue in the space that the ballast has freed. The leader runs them first, and accepts
 * those that leave the reserve free, which is half of the space that writes need: there must always be room
 * to apply a committed entry. So that a DROP TABLE needs little space, SQLite does not overwrite freed pages
 * while a disk is full.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_DISK_CAPACITY_H
#define QUORATE_CLUSTER_DISK_CAPACITY_H

#include "cluster/context/context.h"
#include "cluster/context/member_slots.h"
#include "cluster/directory/members.h"
#include "cluster/disk/space.h"
#include "raft_glue/batcher.h"
#include "storage/engine/store.h"

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct capacity {
    struct context *context;
    struct space *space;

    /* Private. */
    uint64_t told_ms; /* when this node last announced the state of its disk */
    struct member_slots slots;
    struct {
        uint64_t until_ms, room;
    } full[PEERS_MAX]; /* by slot: the member has announced a full disk until UNTIL_MS; ROOM is for deletes */
};

void capacity_tick(struct capacity *c); /* call about every 50 ms */
/* Call when space->full has changed: logs the change and announces it to the members. */
void capacity_changed(void *ctx);
void capacity_on_connected(struct capacity *c, uint64_t id); /* member ID has connected */
/* Handles a FRAME_SPACE. Errors: Q_CORRUPT. */
[[nodiscard]] int capacity_received(struct capacity *c, uint64_t from, const uint8_t *body, size_t n,
                                    struct error *e);

/* True if this node's disk is full or nearly so, and a voter that has room takes over. */
bool capacity_hands_over(const struct capacity *c);
bool capacity_member_is_full(const struct capacity *c, uint64_t id);
/* The refuses() of struct batcher_config. Returns 0 or Q_NO_SPACE. A NULL COMMAND stands for any write. */
[[nodiscard]] int capacity_refuses(void *ctx, const struct batcher_command *command, struct error *e);
/* True if COMMAND, which may be NULL, is a membership change. */
bool capacity_changes_members(const struct batcher_command *command);
/* Returns the bytes that one write may use; with BY_OPTION at most write-disk-max. RET_FULL is true if only
 * deletes are allowed. */
uint64_t capacity_for_write(void *ctx, bool by_option, bool *ret_full);
/* The free bytes beyond those that must stay free. CTX is the context. */
uint64_t capacity_room(void *ctx);
/* The bytes of the disk that a copy of the database must leave free. On a full disk no writes need them, so a
 * copy that an operator requests to save the data (SAVES) may use the space that the ballast has freed. */
uint64_t capacity_spare_bytes(const struct capacity *c, bool saves);
/* The same for the new file of a vacuum. */
uint64_t capacity_spare_for_vacuum(const struct capacity *c);

#endif
