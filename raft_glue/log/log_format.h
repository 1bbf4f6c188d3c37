/* log_format: the bytes of the durable log on disk: segments, groups, records and the durable mark, and the
 * rule by which a reader finds the end of the log.
 *
 * Everything is little-endian. A block is ENV_BLOCK bytes; a disk tears writes anywhere between sectors of
 * 512 bytes.
 *
 * SEGMENT: a file of a fixed size, a multiple of a block. The first block holds its header, groups follow.
 * Written and durable before the file gets the name of a segment, so no crash ever leaves a damaged one.
 *     0  8 bytes  "QRTSEGMT"
 *     8  u32      version, 1
 *    12  u32      flags; 1: the log begins here, and segments of lower sequence are ignored
 *    16  u64      sequence number, also in the file's name
 *    24  u64      cluster
 *    32  u64      size of the file in bytes
 *    40  u64      salt: random, new each time the file is recycled
 *    48  u64      where the log begins here, else 0: number of the first group
 *    56  u64        chain before it
 *    64  u64        index of the first entry
 *    72  u64        term of the entry before that
 *    80  u32      0
 *    84  u32      CRC32C of bytes 0 to 83
 *         zeros to the end of the block
 * Magic, version and checksum stay where they are in every later version. A reader refuses an unknown one.
 *
 * GROUP: the bytes of one write: a run of whole blocks, padded with zeros. All its records count, or none.
 *     0  u32      "QRTG"
 *     4  u32      size in bytes, padding included
 *     8  u64      number: one more than that of the group before
 *    16  u64      boot: random, new each time the log is opened
 *    24  u64      durable: groups up to this number were durable when this one was made
 *    32  u64      first: the index of its first record. Entries of earlier groups from this index on are
 *                 dropped; so a group without records is only a truncation
 *    40  u64      term of the entry before that
 *    48  u64      chain before this group
 *    56  u32      number of records
 *    60  u32      0
 *    64  u64      XXH3-64 of bytes 0 to 63, seeded with the segment's salt
 *
 * RECORD: follows the header or the record before without a gap. The payload follows its header.
 *     0  u32      length of the payload
 *     4  u8       type (enum log_entry_type); 3 bytes 0
 *     8  u64      index: that of the record before, plus one
 *    16  u64      term
 *    24  u64      chain, this record included
 *    32  u32      CRC32C of the payload
 *    36  u32      CRC32C of bytes 0 to 35
 *
 * CHAIN: the hash of all history. A group without records leaves the hash in its header; a record leaves
 * XXH3-64 of its payload, seeded with the XXH3-64 of its bytes 0 to 23, seeded with the chain before it.
 *
 * MARK: the file `durable` holds two blocks, each a slot. The valid one with the higher version counts.
 *     0  8 bytes  "QRTMARK1"
 *     8  u64      version: one more with each save, which overwrites the slot of the lower version
 *    16  u64      cluster
 *    24  u64      number of the highest group known to be durable, and after that group:
 *    32  u64        the chain
 *    40  u64        the index of the last entry
 *    48  u64        its term
 *    56  u64        the sequence number of the segment
 *    64  u64        the offset in it where the group ends
 *    72  u32      0
 *    76  u32      CRC32C of bytes 0 to 75
 *
 * READING. The log starts in the segment of the highest sequence that has flag 1. If none has it, the log
 * starts in the oldest segment: after the mark, if the mark lies before that segment's groups (in a segment
 * that was trimmed); otherwise with the segment's first group, which then is durable. From there, the next
 * group is the one with the next number, the chain of the previous group, a good header hash and only good
 * records. It lies where the previous group ended, or else at the start of the next segment. If neither place
 * holds it, the log ends.
 *
 * WHY THE END IS RIGHT. At most LOG_WRITES_MAX groups are in flight, and a group counts as durable only after
 * all earlier groups. So whatever a crash does to the sectors in flight, every durable group is whole and the
 * chain reaches it.
 *   - A later group that reached the disk while an earlier one did not is not read: the chain breaks at the
 *     gap.
 *   - It is not read after the gap has been written again either, even with the same entries: the boot number
 *     of the new group is in the chain.
 *   - A torn group does not become whole when the same payload is written to its place and tears too: before
 *     writing continues, the header of a torn next group is overwritten with zeros.
 *   - Bytes from an earlier use of a recycled file have another salt. A client chooses the payload, block by
 *     block, but would have to know the salt to imitate a group.
 * A damaged durable group also looks like the end. Three sources show how far the log was durable: the mark;
 * the durable field of any good group header after the end, even if the chain does not reach it; and the last
 * entry that the database has applied. The first two hold group numbers, never indexes, so a truncation does
 * not invalidate them; and a number that was once durable is never given to another group. If no source shows
 * that the next group was durable, the bytes after the end are a torn write that was never acknowledged.
 *
 * DAMAGE. If the next group was durable, the log continues after it, and the unreadable entries are a hole.
 *   - The group's header is good and continues the chain: the indexes of its records are known. If a record's
 *     payload is damaged, only that record is lost; a damaged record header hides the later records of its
 *     group. Those count only if their chain leads to the chain that the next group or the mark holds.
 *   - The group's header is bad: reading continues at the next group that certainly belongs to this log
 *     (log_scan.c), or at the mark, whichever comes first. Both hold the index and term of the preceding
 *     entry. If the log as read so far has that entry, nothing is lost: the entries of the lost groups were
 *     replaced since. Otherwise all entries up to it are a hole. A lost group may have replaced earlier
 *     entries, so the entries below the hole are certain only if the terms on both sides are equal (one
 *     leader had them all), or once another member's log shows that they belong together (log_repair.h).
 *   - A segment without a good header has no salt. Groups that continue the chain are still recognised by
 *     number, chain and whole records; after any other group the rest of the segment is lost. A missing
 *     segment is lost as a whole.
 * A damaged log is not written any more. Without a good slot of the mark, or without any segment, the length
 * of the log is unknown, and the log is refused.
 *
 * Trimming removes a segment only when both slots of the mark have reached its last group. So the mark is a
 * valid starting point, whichever slot survives. */
#ifndef QUORATE_RAFT_GLUE_LOG_LOG_FORMAT_H
#define QUORATE_RAFT_GLUE_LOG_LOG_FORMAT_H

#include "base/env.h"

enum log_entry_type : uint8_t {
    LOG_LOST = 0,          /* never on disk: the entry is damaged (log_hole()) */
    LOG_COMMANDS = 1,      /* a batch (storage/command/batch.h) */
    LOG_BARRIER = 2,       /* no payload: an entry of a new leader's own term */
    LOG_CONFIGURATION = 3, /* the members, as the consensus core encodes them */
};

struct log_entry {
    uint64_t index, term;
    enum log_entry_type type;
    const uint8_t *data; /* borrowed until the next call on this log */
    uint32_t len;
};

enum {
    FORMAT_SEGMENT_BYTES = 88,
    FORMAT_GROUP_BYTES = 72,
    FORMAT_RECORD_BYTES = 40,
    FORMAT_MARK_BYTES = 80,
    LOG_WRITES_MAX = 2, /* groups in flight */
};

/* In these three structs, the u64 fields are in the same order as on disk. */
struct format_segment {
    bool begins; /* true if the log begins here; the last four fields then hold the position */
    uint64_t sequence, cluster, bytes, salt;
    uint64_t number, chain, first, before_term;
};

struct format_group {
    uint32_t bytes, records;
    uint64_t number, boot, durable, first, before_term, chain;
};

struct format_mark {
    uint64_t version, cluster;
    uint64_t number, chain, index, term, sequence, end;
};

/* Fills BLOCK, ENV_BLOCK bytes. */
void format_segment_put(const struct format_segment *s, uint8_t *block);
/* Errors: Q_CORRUPT; Q_MISMATCH unknown version. */
[[nodiscard]] int format_segment_get(const uint8_t *block, struct format_segment *ret_segment,
                                     struct error *e);

/* Fills FORMAT_GROUP_BYTES and returns the chain after the header. */
uint64_t format_group_put(const struct format_group *g, uint64_t salt, uint8_t *p);
/* True if P, with N bytes to the end of its segment, is a group's header: its hash is good, its size is
 * within N, and its durable field is below its number. If SALT is NULL (unknown), the hash is not checked. */
bool format_group_get(const uint8_t *p, size_t n, const uint64_t *salt, struct format_group *ret_group,
                      uint64_t *ret_chain);
/* Fills FORMAT_RECORD_BYTES + ENTRY->len bytes and returns the chain after the record. */
uint64_t format_record_put(const struct log_entry *entry, uint64_t chain, uint8_t *p);
enum format_record_state { FORMAT_RECORD_GOOD, FORMAT_RECORD_BAD_PAYLOAD, FORMAT_RECORD_LOST };
/* Decodes the record at P, which has N bytes. The payload borrows from P; RET_CHAIN is the chain in the
 * record. With FORMAT_RECORD_LOST the header is damaged, and nothing is filled. */
enum format_record_state format_record_get(const uint8_t *p, size_t n, struct log_entry *ret_entry,
                                           uint64_t *ret_chain);
/* Returns the chain after ENTRY, given the CHAIN before it. */
uint64_t format_record_chain(const struct log_entry *entry, uint64_t chain);

/* Fills BLOCK, ENV_BLOCK bytes. */
void format_mark_put(const struct format_mark *m, uint8_t *block);
bool format_mark_get(const uint8_t *block, struct format_mark *ret_mark);

#endif
