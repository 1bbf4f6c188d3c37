/* kit: a machine with a directory "a" that snapshots are taken in and one "b" that they are staged in, and
 * snapshots with right page sums. It does not know what a test expects. */
#ifndef QUORATE_TESTS_UNIT_SNAPSHOTS_KIT_H
#define QUORATE_TESTS_UNIT_SNAPSHOTS_KIT_H

#include "snapshots/stage.h"
#include "storage/sqlite/page_sum.h"
#include "tests/lib/sim.h"
#include "tests/unit/errors.h"
#include "tests/unit/snapshots/take.h"

struct rig {
    struct sim *sim;
    struct sim_node *node;
    struct env *env;
    struct error error; /* for calls whose failure the test expects */
};

void rig_init(struct rig *r, uint64_t seed);
void rig_done(struct rig *r);
/* Power loss, and a new process. */
void rig_crash(struct rig *r);
/* The process died in some operation: a new one. */
void rig_boot(struct rig *r);
/* A process ends, a new one starts: what was written is there, what was synced is not known. */
void rig_kill(struct rig *r);

/* A database file: pages that LZ4 makes shorter, with their sums. */
struct snapshot {
    uint8_t *p;
    size_t pages;
};

struct snapshot snapshot_make(size_t pages, unsigned seed);
/* Page NUMBER, from 1, gets other content, and its sum. */
void snapshot_change(struct snapshot *snapshot, size_t number, unsigned seed);
size_t snapshot_bytes(const struct snapshot *snapshot);
void snapshot_close(struct snapshot *snapshot);

/* Makes or replaces a file, durably. */
void rig_put(struct rig *r, const char *path, const void *p, size_t n);
/* All of a file; returned (caller frees). NULL if there is none. */
uint8_t *rig_get(struct rig *r, const char *path, size_t *ret_n);
void rig_unlink(struct rig *r, const char *path);
/* Bit BIT of byte AT becomes another, behind the node's back. */
void rig_flip(struct rig *r, const char *path, uint64_t at, unsigned bit);
/* From now on nothing more fits the disk. sim_disk_capacity(r->node, 0) makes room. */
void rig_fill_disk(struct rig *r);
/* Where the node's directory DIR has a chunk. Static until the call after the next. */
const char *rig_chunk_path(const char *dir, const struct chunk_name *name);
/* Empties RET_ENCODED, and reads the file of the chunk NAME in DIR into it. */
int rig_read_chunk(struct rig *r, const char *dir, const struct chunk_name *name, struct buf *ret_encoded,
                   struct error *e);
/* The chunk NAME in DIR becomes a difference to the chunk BASE there, as earlier releases stored it. */
void rig_make_difference(struct rig *r, const char *dir, const struct chunk_name *name,
                         const struct chunk_name *base);
bool rig_exists(struct rig *r, const char *path);
/* Whether the file is the snapshot and nothing else. */
bool rig_holds(struct rig *r, const char *path, const struct snapshot *snapshot);

/* The configuration of a take of a/db.sqlite, all of it. */
struct take_config rig_take_config(struct rig *r, struct chunk_store *store, const struct snapshot *snapshot,
                                   uint64_t index);
/* SNAPSHOT becomes a/db.sqlite and is taken in "a", in term 1: chunks, manifest and all. *RET_M, if not NULL,
 * is the caller's to close. */
void rig_take(struct rig *r, const struct snapshot *snapshot, uint64_t index, struct manifest *ret_m);

/* Opens a stage in "b", whose own database is b/db.sqlite. STORE may be NULL. */
struct stage *rig_stage(struct rig *r, const struct manifest *m, struct chunk_store *store);
void rig_scan(struct rig *r, struct stage *s);
/* Puts what is missing, up to MAX chunks, from the store of "a". Returns how many. */
unsigned rig_fetch(struct rig *r, struct stage *s, const struct manifest *m, unsigned max);

#endif
