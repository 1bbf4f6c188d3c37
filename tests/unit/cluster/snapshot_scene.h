/* snapshot_scene: a cluster whose databases are on its machines' disks, small logs, and clients that write:
 * so that whoever was away needs a snapshot. For the tests of cluster/. */
#ifndef QUORATE_TESTS_UNIT_CLUSTER_SNAPSHOT_SCENE_H
#define QUORATE_TESTS_UNIT_CLUSTER_SNAPSHOT_SCENE_H

#include "cluster/snapshot/takes.h"
#include "tests/unit/cluster/cluster.h"

enum { SNAPSHOT_ROWS = 500 };

/* Set before the start. */
struct snapshot_scene {
    uint64_t keep_bytes, rate; /* 0: the default */
    unsigned rows;
    bool verify;       /* snapshots are read as a whole before they are served */
    bool write_always; /* at any time: keep a write under way whenever the cluster runs */
    uint64_t writes;
};
extern struct snapshot_scene scene;

/* A new cluster without nodes. */
void snapshot_new(uint64_t seed);
/* The same, for CLUSTER_TEST(). */
int snapshot_set_up(void **state);

/* COUNT nodes with a table of ROWS rows, of about 500 bytes each; settled. */
void snapshot_start(unsigned count);
/* Adds, or rewrites, ROWS rows from FROM on, a hundred in a command. */
void snapshot_write(unsigned from, unsigned rows, unsigned salt);
/* Writes until the leader has compacted its log past APPLIED. */
void snapshot_write_past(uint64_t applied);
/* Settled, and all that live have the same content. */
void snapshot_settled(void);
/* A follower, off, and the others have let go of what it lacks. */
struct group_node *snapshot_send_away(void);
/* Starts three nodes with ROWS rows, one of which was away and gets a snapshot in which all rows are new,
 * RATE bytes a second; returns it when it has CHUNKS. */
struct group_node *snapshot_under_way(unsigned rows, uint64_t rate, unsigned chunks);
/* Waits until NODE has a snapshot, and all is settled. */
void snapshot_installed(const struct group_node *node);
/* All that NODE has is in the database file, its last page too. */
void snapshot_checkpointed(struct group_node *node);
/* Changes a letter of a row in the last page of NODE's database. The other: with a right checksum, while NODE
 * is off. */
void snapshot_damage_last_page(struct group_node *node);
void snapshot_change_last_page(struct group_node *node);
/* A scan of NODE finds what its digest names, and nothing else. */
void snapshot_scanned(struct group_node *node);
/* Has NODE take a snapshot for somebody else, which is kept for a minute: 0, or why there is none. */
int snapshot_take(struct group_node *node, struct replica_take *ret_take, struct error *e);
/* The same for any snapshot that has INDEX. */
int snapshot_take_at(struct group_node *node, uint64_t index, struct replica_take *ret_take, struct error *e);
/* The number behind KEY= in a line. */
uint64_t snapshot_number(const char *line, const char *key);
/* Flips a bit of each file whose path begins with PREFIX. */
void snapshot_flip(struct group_node *node, const char *prefix, uint64_t offset);
/* How many files there are whose path begins with PREFIX. */
unsigned snapshot_files(struct group_node *node, const char *prefix);

#endif
