/* member_memory: remembers which other members have little memory, also while they are down, and over a
 * restart of this node. A member is *small* if it has less than MEMBER_MEMORY_AMPLE bytes.
 *
 * Each member reports its own memory, and passes on its table of small members, so a node also learns
 * of one that is down (fitness.h has the frame). A member's own report replaces its row. A report by another
 * member counts only if it is lower, and if this node has no connection to that member.
 *
 * Table, little-endian: u8 rows, then for each small member u64 id, u64 bytes. The file DIR/member-memory has
 * u8 version 1, the table, and the u32 CRC32C of both. It exists once a member was small. A damaged file, or
 * one of another version, is treated as missing.
 *
 * Threads: loop only. A change of the table blocks for a small write. */
#ifndef QUORATE_CLUSTER_CONTEXT_MEMBER_MEMORY_H
#define QUORATE_CLUSTER_CONTEXT_MEMBER_MEMORY_H

#include "cluster/context/context.h"
#include "cluster/context/member_slots.h"

enum {
    MEMBER_MEMORY_AMPLE = 1536 * 1024 * 1024,
    MEMBER_MEMORY_TABLE_MAX = 1 + PEERS_MAX * 16, /* bytes */
};

/* The owner provides the memory, which starts zeroed. The fields are private. */
struct member_memory {
    struct context *context;
    struct member_slots slots;
    uint64_t bytes[PEERS_MAX]; /* by slot */
    bool is_unsaved;
};

/* Reads the file. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int member_memory_open(struct member_memory *m, struct context *context, struct error *e);
/* Writes the file again, if a member is small. Errors: those of the disk. */
[[nodiscard]] int member_memory_rewrite(const struct member_memory *m, struct error *e);
/* Takes the report of member FROM: its own BYTES, or 0 if it does not know them, and its TABLE. Returns true
 * if this node's table has changed. A failure of the disk is fatal, unless the disk is only full. */
bool member_memory_merge(struct member_memory *m, uint64_t from, uint64_t bytes, struct cursor table);
/* Returns the length of the table. */
size_t member_memory_encode(const struct member_memory *m, uint8_t ret_table[MEMBER_MEMORY_TABLE_MAX]);
/* Moves C past the table at which it points. */
void member_memory_skip(struct cursor *c);
/* The least memory of this node, the voters and the standbys, and at most MEMBER_MEMORY_AMPLE. */
uint64_t member_memory_least(const struct member_memory *m);

#endif
